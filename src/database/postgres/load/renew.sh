# shellcheck shell=sh disable=SC2034,SC2154
# Drops only what the entries $wanted create anew, inside a transaction. The rest of the database may be in no backup.

# The foreign keys to those tables go first. Their own constraints go with them: a partition's cannot be dropped alone.
# The dump's partitions are dropped before their parent. Others would go with it, so they stop a dump that $IS_SELECTIVE.
renewing() {
  echo "SET lifeboat.is_selective = '$IS_SELECTIVE';"
  cat <<'SQL'
CREATE TEMP TABLE unhooked (id oid, name name, definition text, is_valid bool) ON COMMIT DROP;
CREATE FUNCTION pg_temp.unhook(target text) RETURNS void LANGUAGE plpgsql AS $$ DECLARE one record; BEGIN
  SELECT string_agg(inhrelid::regclass::text, ', ') AS names INTO one FROM pg_inherits WHERE inhparent = to_regclass(target);
  IF one.names <> '' AND current_setting('lifeboat.is_selective') <> '' THEN
    RAISE 'cannot drop table %, unless you detach these partitions: %', target, one.names;
  END IF;
  FOR one IN INSERT INTO unhooked SELECT conrelid, conname, pg_get_constraintdef(oid), convalidated FROM pg_constraint
    WHERE confrelid IN (to_regclass(target), (SELECT max(inhparent) FROM pg_inherits WHERE inhrelid = to_regclass(target)))
      AND conparentid = 0 RETURNING * LOOP
    EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I', one.id::regclass, one.name);
  END LOOP;
END $$;
SQL
  # shellcheck disable=SC2016
  as_sql "$(printf '%s\n' "$wanted" | grep -Ev "$ENTRY(TABLE DATA|BLOBS|INDEX ATTACH|CONSTRAINT) ")" --clean --if-exists | for_any_server |
    sed -e '/^-- \(Data for \)*Name: /,$d' -e '/^\\/d' -e 's/^DROP TABLE IF EXISTS \(.*\);$/SELECT pg_temp.unhook($lifeboat$\1$lifeboat$); &/'
}

# Gives the tables that have stayed their keys back. With --accept, one that no longer holds stays as NOT VALID.
REHOOK="SELECT format('ALTER TABLE %s ADD CONSTRAINT %I %s %s', id::regclass, name, definition, CASE WHEN is_valid AND relkind = 'r' THEN 'NOT VALID' END),
  CASE WHEN is_valid THEN format('ALTER TABLE %s VALIDATE CONSTRAINT %I', id::regclass, name) END
FROM pg_temp.unhooked JOIN pg_class c ON c.oid = id \\gexec"
