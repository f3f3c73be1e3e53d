# shellcheck shell=bash disable=SC2034,SC2154 # It shares its variables with `run`.
# PostgreSQL for `run`. The managed server is imitated: a database that is closed, and an administrator who is no superuser.

cells=({superuser,admin,owner}:{contrib,postgis,pg_cron})
owned=$(cat "$(dirname "$0")/../suite/corpus_postgres/owned.sql")
socket=/mnt/server

sql() { PGOPTIONS='-c client_min_messages=error' psql -XqAt -v ON_ERROR_STOP=1 -h $socket -U postgres -d "$1" <<< "$2"; }
as_account() { PGPASSWORD=sesame "$1" -h $socket -U "${account/superuser/postgres}" "${@:2}"; }
control() { runuser -u postgres -- pg_ctl -s -w -D $socket/data -l $socket/log -o "-k $socket -c fsync=off -c wal_level=logical -c listen_addresses= ${2:-}" "$1"; }

start_server() {
  install -d -o postgres $socket
  runuser -u postgres -- initdb -N -A trust -E UTF8 --locale=C -D $socket/data > /dev/null
  printf '%s\n' 'local all postgres trust' 'local shop owner,guest md5' 'local all admin md5' > $socket/data/pg_hba.conf
  control start
  sql postgres "CREATE DATABASE rdsadmin; REVOKE ALL ON DATABASE rdsadmin FROM PUBLIC;
    UPDATE pg_settings SET setting = 1 WHERE name = 'scram_iterations' \\g /dev/null
    CREATE USER admin CREATEDB CREATEROLE PASSWORD 'sesame' IN ROLE pg_monitor; ALTER DATABASE postgres OWNER TO admin;
    SET ROLE admin; CREATE USER owner PASSWORD 'sesame'; GRANT owner TO admin; CREATE USER guest PASSWORD 'sesame';"
}

# The superuser provides the extension, as a provider does.
prepare() {
  local preloaded=
  [ "$extension" != pg_cron ] || preloaded=pg_cron
  [ "$(sql postgres 'SHOW shared_preload_libraries')" = "$preloaded" ] ||
    control restart "-c shared_preload_libraries=$preloaded -c cron.database_name=shop"
  sql postgres 'DROP DATABASE IF EXISTS shop (FORCE)'
  [ "$1" != missing ] || return 0
  sql postgres 'CREATE DATABASE shop OWNER owner'
  sql shop "$(case $extension in
    postgis) echo 'CREATE EXTENSION postgis' ;;
    pg_cron) echo 'CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO owner; GRANT SELECT ON ALL SEQUENCES IN SCHEMA cron TO owner' ;;
  esac)"
  [ "$1" != empty ] || return 0
  sql shop "SET ROLE owner; ${owned/now()/\'2020-01-01Z\'}
    CREATE TABLE bulk AS SELECT n, md5(n::text) FROM generate_series(1, 20000) n; $(case $extension in
    contrib) echo "CREATE EXTENSION hstore; CREATE EXTENSION pg_trgm; CREATE TABLE tags AS SELECT 'a=>b'::hstore;
      CREATE INDEX ON words USING gin (column1 gin_trgm_ops)" ;;
    postgis) echo 'CREATE TABLE places AS SELECT st_point(1, 2, 4326) AS at; CREATE INDEX ON places USING gist (at)' ;;
    pg_cron) echo "SET ROLE ${account/superuser/owner}; SELECT cron.schedule('0 3 30 2 *', 'VACUUM')" ;;
  esac)" > /dev/null
  [ "$1" = filled ] || change
}

# Only a superuser creates PostGIS and pg_cron, and loads the jobs of that.
is_expected() { case $cell:$1 in superuser:* | admin:contrib:*) ;; *:missing | *:pg_cron:empty) false ;; esac; }
change() { sql shop "INSERT INTO words VALUES ('later')"; }
hold() { as_account psql -X -d shop -c 'SELECT pg_sleep(600) FROM words' &> /dev/null & }
is_idle() { ! pgrep -x 'sh|psql|pg_restore'; }
leftovers() { sql postgres "SELECT datname FROM pg_database WHERE datname ~ 'lifeboat'"; }
state() { pg_dump -h $socket -U postgres --create shop | grep -Ev '^\\(un)?restrict '; }
stock_dump() { as_account pg_dump -Fc --enable-row-security shop > dump; }

# pg_restore goes on after errors, so only the result counts.
stock_load() {
  case $1 in
    missing) as_account pg_restore --create -d postgres dump ;;
    empty) as_account pg_restore -d shop dump ;;
    used) as_account pg_restore --clean --if-exists -d shop dump ;;
  esac || true
}

# A provider has made an extension there, and the administrator a table.
common_database() {
  sql postgres 'CREATE EXTENSION pg_buffercache; SET ROLE admin; CREATE TABLE note AS SELECT 1 AS n'
  lifeboat backup files &> log && sql postgres 'DELETE FROM note' &&
    lifeboat database restore latest --only postgres --replace &> log &&
    [ "$(sql postgres 'TABLE note; DROP TABLE note; DROP EXTENSION pg_buffercache')" = 1 ]
}

superusers_session() {
  change
  sql shop 'SELECT pg_sleep(600)' &> /dev/null &
  restore --replace && is_as saved && [ -z "$(leftovers)" ]
}

provisioned() {
  prepare empty
  sql shop 'SET ROLE owner; CREATE SCHEMA later; ALTER DEFAULT PRIVILEGES IN SCHEMA later GRANT SELECT ON TABLES TO guest'
  restore && state | grep 'SCHEMA later GRANT SELECT' > /dev/null
}

# What the options leave out is in no backup. It refers to a table that is replaced, and has a sequence, a type and a function that the dump has.
selective() {
  sed -i "s/^engine = /options = ['--schema=public', '--exclude-table=visits']\n&/" lifeboat.toml
  prepare empty
  sql shop "SET ROLE owner; CREATE TABLE words (word text PRIMARY KEY); INSERT INTO words VALUES ('a');
    CREATE TYPE mood AS ENUM (); CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
    CREATE TABLE visits (id serial, word text REFERENCES words, mood mood); CREATE SCHEMA other CREATE TABLE kept ();
    CREATE TRIGGER touched BEFORE UPDATE ON visits FOR EACH ROW EXECUTE FUNCTION touch()"
  lifeboat backup files &> log || return
  sql shop "INSERT INTO visits (word) VALUES ('a')" && state > saved && change
  restore --replace && grep -q 'use them: public.mood' log && is_as saved && restore --as twin && sql postgres 'DROP DATABASE twin'
}

# A partition would go with its parent. Nor may a load that an earlier attempt has left be swapped in.
selective_partition() {
  prepare empty
  sql shop 'SET ROLE owner; CREATE TABLE events (n int) PARTITION BY LIST (n); CREATE TABLE visits PARTITION OF events DEFAULT;
    CREATE TABLE one PARTITION OF events FOR VALUES IN (1); INSERT INTO events VALUES (1), (2)' && state > saved
  lifeboat backup files &> log && ! restore --replace --accept && grep -q 'partitions.*visits' log && is_as saved || return
  sql shop 'ALTER TABLE events DETACH PARTITION visits' && state > saved
  sql postgres 'ALTER DATABASE shop RENAME TO aside'
  meddle 'place:*' 'exit 1'
  ! restore --bin-dir "$work/meddler" && [ -n "$(leftovers)" ] && sql postgres 'ALTER DATABASE aside RENAME TO shop' &&
    sql shop 'DELETE FROM one' && restore --replace && is_as saved && [ -z "$(leftovers)" ]
}

# meddle PATTERN COMMAND: programs whose psql first runs COMMAND, if its arguments match. They follow `place:` once the comparison is over.
meddle() {
  mkdir -p meddler
  ln -sf "$bin/pg_restore" meddler
  cat > meddler/psql <<END
#!/bin/bash
root() { $bin/psql -XqAt -h $socket -U postgres postgres; }
case \$(grep -q 'elif is_held' /proc/\$PPID/cmdline && echo place):\$* in $1) $2 ;; esac
exec $bin/psql "\$@"
END
  chmod +x meddler/psql
}

# Another restore removes what this one has loaded.
vanished() {
  change && state > used
  meddle 'place:*' "root <<< \"SELECT 'DROP DATABASE ' || datname FROM pg_database WHERE datname ~ 'lifeboat'\" | root"
  ! restore --replace --bin-dir "$work/meddler" && grep -q 'is gone' log && is_as used
}

# resumed METHOD: a plan is killed when the database has its name. What is written to that must stay.
resumed() {
  local apply=(lifeboat plan apply plan.toml --confirm "$(hostname)")
  printf '%s\n' "schema = 'lifeboat.plan-file/1'" "name = '$1'" '[target]' "kind = 'running-system'" '[component.all]' \
    "kind = 'databases'" "databases = ['shop']" "method = '$1'" > plan.toml
  rm -f $socket/renamed && touch $socket/held
  "${apply[@]}" &> log &
  await test -e $socket/renamed && kill -KILL $! && rm $socket/held && await is_idle && is_as saved || return
  change && state > used && "${apply[@]}" &> log && is_as used
}

# The machine has no client but that of the job.
plans() {
  [ ! -d /usr/share/postgresql-common ] || mount -t tmpfs none /usr/share/postgresql-common
  meddle '*-v\ old=*old' "touch $socket/renamed; while [ -e $socket/held ]; do sleep 0.1; done"
  ln -sf "$bin"/pg_dump* meddler
  sed "/^bin_dir/d; s|^engine = |bin_dir = '$work/meddler'\n&|" lifeboat.toml > meddled.toml
  prepare filled
  lifeboat backup --config meddled.toml files &> log && change && resumed replace && prepare missing && resumed keep
}

more_cases() {
  if [ "$cell" = superuser:pg_cron ]; then
    { restore --as twin && grep -q 'neither pg_cron' log && sql postgres 'DROP DATABASE twin'; } || fault 'a copy'
  fi
  [ "$extension" = contrib ] || return 0
  # The first has a materialized view. The live database's default privileges must not apply to the second.
  sql shop 'UPDATE orders SET sum = 0; DROP TABLE bulk'
  { restore --table orders --replace && grep -q 'only the rows' log && restore --table bulk && is_as saved; } || fault 'single tables'
  if [ "$account" != owner ]; then
    sql shop "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')" > /dev/null
    { restore --replace && grep -q 'anew: feed' log; } || fault 'a replication slot'
    vanished || fault 'a load that is gone'
    plans || fault 'a plan that is resumed'
    superusers_session || fault "a superuser's session"
    common_database || fault 'the database postgres'
    selective || fault 'tables that the job leaves out'
    selective_partition || fault 'a partition that the job leaves out'
    return
  fi
  sql shop 'CREATE PUBLICATION feed FOR ALL TABLES; CREATE PUBLICATION few' && state > used && change
  sql shop 'ALTER PUBLICATION few ADD TABLE orders'
  { restore --replace && grep -q 'public.orders in few' log && is_as used; } || fault "the superuser's publication"
  provisioned || fault 'an empty database with schemas and default privileges'
  sql postgres 'DROP DATABASE shop (FORCE); CREATE DATABASE shop OWNER guest'
  sed -i -E 's/(OWNER TO|Owner:|FOR ROLE) owner/\1 guest/' saved
  sed -i '/DEFAULT PRIVILEGES/d; /^--/d; /^$/d' saved
  { restore --to guest@$socket --password-file files/password && grep -q 'now owns' log &&
    state | sed '/^--/d; /^$/d' | diff saved - >> log; } || fault 'another owner'
}
