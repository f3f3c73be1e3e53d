# shellcheck shell=bash disable=SC2034,SC2154 # It shares its variables with `run`.
# MariaDB and MySQL for `run`. The managed server is imitated: a binary log, and an administrator without SUPER.

cells=({superuser,admin,owner}:none)
socket=/mnt/server/socket

sql() { mysql --no-defaults -NB --default-character-set=utf8mb4 -S $socket -u root <<< "$1"; }

as_account() {
  local login=(-u root)
  [ "$account" = superuser ] || login=(-u "$account" -psesame)
  "$1" --no-defaults -S $socket "${login[@]}" "${@:2}"
}

start_server() {
  local server=$bin/mysqld options=(--no-defaults --user=nobody --datadir=/mnt/server/data --tmpdir=/mnt/server)
  install -d -o nobody /mnt/server
  if [ -x "$bin/mariadb-install-db" ]; then
    server=/usr/sbin/mariadbd
    mariadb-install-db "${options[@]}" --skip-test-db
  else
    "$server" "${options[@]}" --initialize-insecure
  fi &> server.log
  "$server" "${options[@]}" --socket=$socket --skip-networking --loose-mysqlx=OFF --log-bin --log-bin-trust-function-creators &> server.log &
  await sql 'SELECT 1'
  sql "CREATE USER owner@localhost IDENTIFIED BY 'sesame', admin@localhost IDENTIFIED BY 'sesame', rdsadmin@localhost;
    GRANT ALL ON shop.* TO owner@localhost; GRANT ALL ON *.* TO rdsadmin@localhost WITH GRANT OPTION;
    GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER, SHOW DATABASES, CREATE TEMPORARY TABLES,
      LOCK TABLES, EXECUTE, REPLICATION SLAVE, REPLICATION CLIENT, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, CREATE USER,
      EVENT, TRIGGER ON *.* TO admin@localhost WITH GRANT OPTION"
}

prepare() {
  sql 'DROP DATABASE IF EXISTS shop'
  [ "$1" != missing ] || return 0
  sql 'CREATE DATABASE shop CHARACTER SET utf8mb4'
  [ "$1" != empty ] || return 0
  as_account mysql --default-character-set=utf8mb4 shop 2> log <<'SQL'
CREATE TABLE customer (id INT AUTO_INCREMENT PRIMARY KEY, boss INT, age INT, CHECK (age >= 0), KEY own (boss),
  FOREIGN KEY (boss) REFERENCES customer (id) ON DELETE SET NULL);
CREATE TABLE `größe of an order` (id INT PRIMARY KEY, customer INT, note TEXT, KEY own (customer), CONSTRAINT short CHECK (note <> 'a, b'),
  CONSTRAINT buyer FOREIGN KEY (customer) REFERENCES customer (id) ON UPDATE CASCADE);
CREATE TABLE log (id INT, KEY own (id));
CREATE TABLE old (id INT, KEY (id)) ENGINE = MyISAM;
INSERT INTO old VALUES (2), (1);
CREATE TABLE bulk (id INT PRIMARY KEY, body TEXT, at TIMESTAMP DEFAULT '2020-01-01');
INSERT INTO customer VALUES (1, NULL, 7), (2, 1, 8);
INSERT INTO `größe of an order` VALUES (1, 2, 'COMMIT; 🙂');
INSERT INTO bulk (id, body) WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 900) SELECT n, REPEAT(n, 2500) FROM r;
/*M! CREATE SEQUENCE ticket */;
/*M! CREATE TABLE queue (id INT DEFAULT NEXTVAL(ticket)) */;
CREATE TRIGGER noted AFTER INSERT ON `customer` FOR EACH ROW INSERT INTO log VALUES (NEW.id);
CREATE FUNCTION seven() RETURNS INT DETERMINISTIC RETURN 7;
CREATE PROCEDURE tidy() DELETE FROM log;
CREATE VIEW young AS SELECT id FROM customer WHERE age = seven();
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO CALL tidy();
SQL
  [ "$1" = filled ] || change
}

is_expected() { true; }
change() { sql 'INSERT INTO shop.customer (age) VALUES (9)'; }
hold() { sql 'BEGIN; SELECT * FROM shop.customer; DO SLEEP(1)' > /dev/null & }
is_idle() { ! pgrep -x 'sh|mysql|mariadb' && [ "$(sql 'SHOW PROCESSLIST' | grep -c Query)" = 1 ]; }
leftovers() { sql "SHOW DATABASES LIKE '%lifeboat%'; SHOW TABLES FROM shop LIKE '%lifeboat%'"; }

# A killed load may leave tables of its own.
state() {
  local ignored
  mapfile -t ignored < <(leftovers | sed 's/^/--ignore-table=shop./')
  mysqldump --no-defaults -S $socket -u root --skip-comments --routines --events --loose-set-gtid-purged=OFF "${ignored[@]}" -B shop 2> /dev/null |
    sed '/^(/b; /^INSERT /b; s/ *\*\/;;$//; /^ *$/d; s/ *$//' | fold -w 200
}

stock_dump() { as_account mysqldump --no-tablespaces --routines --events --loose-set-gtid-purged=OFF -B shop > dump; }
stock_load() { as_account mysql < dump; }

# vanishes PATTERN OPTION…: a restore whose loaded tables with such names are dropped after their comparison.
vanishes() {
  local program
  mkdir -p thief
  for program in mysql mariadb; do
    cat > thief/$program <<END
#!/bin/bash
root() { MYSQL_PWD= $bin/mysql --no-defaults -NB -S $socket -u root; }
! grep -q 'complete it with' $work/log || root <<< "SELECT CONCAT('DROP TABLE ', table_schema, '.', table_name, ';')
  FROM information_schema.tables WHERE table_name LIKE '$1'" | root
exec $bin/mysql "\$@"
END
    chmod +x thief/$program
  done
  ! restore --bin-dir "$work/thief" "${@:2}"
}

# Keys point to the table that the job leaves out, and from it.
selective() {
  prepare empty
  sql 'USE shop; CREATE TABLE a (id INT PRIMARY KEY); CREATE TABLE b (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES a (id));
    CREATE TABLE c (id INT PRIMARY KEY, twice INT AS (id * 2), FOREIGN KEY (id) REFERENCES b (id));
    INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); INSERT INTO c (id) VALUES (1)'
  sed "s/^engine = /options = ['--ignore-table=shop.b']\n&/" lifeboat.toml > selective.toml
  state > whole
  lifeboat backup --config selective.toml files &> log && sql 'INSERT INTO shop.a VALUES (2)' && restore --replace && is_as whole
}

# Debian has only MariaDB's programs, whichever server they talk to. The owner may not restore the users of this dump.
debians_programs() {
  sed -i "/^bin_dir/d; s|^engine = |bin_dir = '/usr/bin'\n&|" lifeboat.toml
  lifeboat backup files &> log && sql 'DELETE FROM shop.c' &&
    restore --replace --to owner@$socket --password-file files/password && grep -q 'may not create users' log && is_as whole || return
  sed "s/^engine = /options = ['--where=1']\n&/" lifeboat.toml > selective.toml
  [ ! -x "$bin/mysqld" ] || { lifeboat backup --config selective.toml files &> log; grep -q 'shop.c (twice)' log; }
}

# The owner cannot read a routine of another account. Then the dump of the programs fails altogether.
incomplete() {
  sql 'CREATE DEFINER = admin@localhost PROCEDURE shop.closed() DO 0' && state > whole
  ! lifeboat backup files &> log && grep -q 'GRANT S' log && change && restore --replace && is_as whole || return
  printf '%s\n' '#!/bin/sh' 'case $* in *--add-drop-trigger*) exit 2 ;; esac' "exec $bin/mysqldump \"\$@\"" > thief/mysqldump
  chmod +x thief/mysqldump
  sed "/^bin_dir/d; s|^engine = |bin_dir = '$work/thief'\n&|" lifeboat.toml > failing.toml
  ! lifeboat backup --config failing.toml files &> log && snapshot=$(lifeboat snapshots | grep -oE '^[0-9a-f]{8}' | tail -1) &&
    ! lifeboat database restore "$snapshot" --bin-dir "$bin" --replace &> log && grep -qx noted log && is_as whole
}

# Drupal's grants. What root adds later is not in that dump, and must survive it.
few_rights() {
  prepare empty
  sql "CREATE USER drupal@localhost IDENTIFIED BY 'sesame'; CREATE TABLE shop.node AS SELECT 1 AS n;
    GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, INDEX, ALTER, CREATE TEMPORARY TABLES ON shop.* TO drupal@localhost"
  sed -i "s/'owner'/'drupal'/" lifeboat.toml
  state > saved
  lifeboat backup files &> log && grep -q 'GRANT TRIGGER' log && sql 'DELETE FROM shop.node' && restore --replace && is_as saved || return
  sql 'CREATE PROCEDURE shop.later() DO 0' && state > saved
  sql 'CREATE TRIGGER shop.unsaved BEFORE INSERT ON shop.node FOR EACH ROW DO 0'
  ! restore --to root@$socket --replace && grep -q unsaved log && sql 'DROP TRIGGER shop.unsaved' &&
    restore --to root@$socket --replace && is_as saved
}

more_cases() {
  sql 'CREATE TABLE shop.visit (who INT, FOREIGN KEY (who) REFERENCES shop.customer (id))' && state > used
  sql 'UPDATE shop.customer SET age = 0'
  { restore --table customer --replace && is_as used; } || fault 'a single table'
  [ "$account" = owner ] || { restore --as twin && grep -q 'ENABLE.*nightly' log && sql 'DROP DATABASE twin'; } || fault 'the events of a copy'
  change && state > used
  { vanishes 'lifeboat_loaded%' --replace && grep -q 'are gone' log && is_as used; } || fault 'a load that is gone'
  if [ "$account" != owner ]; then
    selective || fault 'a table that the job leaves out'
    debians_programs || fault "Debian's programs"
    return
  fi
  { vanishes 'bulk_lifeboat%' --replace && grep -q 'bulk_lifeboat.*exist' log && is_as used; } || fault 'a loaded table that is gone'
  prepare used
  sql 'ALTER USER owner@localhost WITH MAX_USER_CONNECTIONS 5'
  { restore --replace --jobs 16 && is_as saved; } || fault 'a limit on connections'
  if [ -x "$bin/mysqld" ]; then
    sql 'SET GLOBAL log_bin_trust_function_creators = 0' && change && state > used
    { ! restore --replace && grep -q 'trigger noted' log && is_as used; } || fault 'a trigger that cannot be created'
    sql 'SET GLOBAL log_bin_trust_function_creators = 1'
    { lifeboat backup files &> log && restore --replace && is_as used && [ -z "$(leftovers)" ]; } || fault 'a backup after a refusal'
  fi
  # shellcheck disable=SC2016
  state | sed 's/`owner`@/`admin`@/' > saved
  { restore --to admin@$socket --password-file files/password --replace && grep -q 'may not set DEFINER' log && is_as saved; } || fault 'another definer'
  prepare filled
  incomplete || fault 'a dump that lacks programs'
  selective || fault 'a table that the job leaves out'
  few_rights || fault 'an application that may make only tables'
}
