# shellcheck shell=sh disable=SC2154,SC2016
# A rollback would empty the server's data directory, and with it a table whose rows are in no backup.
export SERVERS=mariadb
mkdir shop
cat > shop/compose.yml <<END
services:
  maria:
    image: localhost/databases
    command: [sh, /entry/mariadb]
    environment: [MARIADB_ROOT_PASSWORD=sesame]
    network_mode: none
    container_name: maria
    volumes: ['tables:/var/lib/mysql']
volumes: {tables: {}}
END
maria() { docker exec maria mariadb -psesame -Ne "$1"; }
start old
up
soon maria 'CREATE DATABASE shop; CREATE TABLE shop.orders SELECT 1 AS id; CREATE TABLE shop.visits SELECT 2 AS id'
set_up shop
# A paused project's files would have those rows.
sed -i "/^pause = /d; s/^engine = /options = ['--ignore-table-data=shop.visits']\n&/" lifeboat.toml
ends 0 "$LB" backup shop
maria 'DELETE FROM shop.orders'
if "$LB" rescue shop --target / --replace --confirm "$(uname -n)" > told 2>&1; then exit 1; fi
tr -s ' \n' ' ' < told | grep 'leaves tables or rows out'
test "$(maria 'SELECT id FROM shop.visits')" = 2
ends 0 "$LB" database restore shop/mariadb --replace
test "$(maria 'SELECT orders.id + visits.id FROM shop.orders, shop.visits')" = 3
