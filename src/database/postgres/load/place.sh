# shellcheck shell=sh disable=SC2034,SC2154
# Gives the database $2, or else $3, the name $1. Clients are disconnected, and again if they were quick enough
# to come back. $5 says what becomes of a database that has the name: with `replace`, it is called $4 in the same
# transaction and then dropped; with `keep`, it stays and the loaded one is dropped.
name=$1 old=$4 replace=0
[ "$5" != replace ] || replace=1
loaded=$(first_of "$2" "$3") || exit 1
if [ "$5" = keep ] && [ -n "$loaded" ] && [ -n "$(first_of "$name")" ]; then
  drop_all "$loaded"
  exit
fi
# If the loaded database is gone, the load was direct, or an earlier attempt has renamed it; `commit.sh` makes sure of that.
tries=0
while [ -n "$loaded" ]; do
  said=$(sql "$lobby" -v "name=$name" -v "loaded=$loaded" -v "old=$old" -v "sessions=$SESSIONS" \
    -v "replace=$replace" -v VERBOSITY=verbose 2>&1 <<'END'
SELECT pg_terminate_backend(pid) FROM :sessions
WHERE (datname = :'loaded' OR datname = :'name' AND :replace = 1) AND pid <> pg_backend_pid();
BEGIN;
SELECT format('ALTER DATABASE %I RENAME TO %I', datname, :'old')
FROM pg_database WHERE datname = :'name' AND :replace = 1 \gexec
ALTER DATABASE :"loaded" RENAME TO :"name";
COMMIT;
END
  ) && break
  tries=$((tries + 1))
  case $tries:$said in ?:*55006*) sleep 0.3 ;; *) fail 1 "$said" ;; esac
done
slots=$(echo "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE database = :'old'" | sql "$lobby" -v "old=$old")
admitted=$(sql "$lobby" -v "name=$name" -v "old=$old" <<'END'
SELECT string_agg(r.rolname, ', ' ORDER BY r.rolname) FROM pg_roles r, pg_database n, pg_database o
WHERE n.datname = :'name' AND o.datname = :'old' AND r.rolcanlogin
  AND has_database_privilege(r.oid, n.oid, 'CONNECT') > has_database_privilege(r.oid, o.oid, 'CONNECT');
END
)
drop_all "$old" || exit 1
[ -z "$admitted" ] || remark "these roles could not connect to $name, and can again, as at the backup: $admitted"
[ -z "$slots" ] || remark "these replication slots are gone with the replaced database; set up their consumers anew: $slots"
