//! Lists the privileges that a role lacks for a dump. `pg_dump` stops at the first, and does not say what to grant.

use engine::repo::snapshot::attachment::ContributeError;

use crate::client::DumpSource;

/// Fragments of the server's permission errors.
const DENIAL_MESSAGES: [&str; 3] = ["permission denied", "row-level security", "must be "];

/// One line for each kind of privilege, with the first objects.
const QUERY: &str = r#"
WITH own AS (SELECT c.oid, relkind, relrowsecurity, relforcerowsecurity, relowner, n.oid AS schema, nspname,
    format('%I.%I', nspname, relname) AS name
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p', 'S', 'm') AND nspname <> 'information_schema' AND left(nspname, 3) <> 'pg_'),
lacks(what, name) AS (
  SELECT 'USAGE on the schemas', quote_ident(nspname) FROM own WHERE NOT has_schema_privilege(schema, 'USAGE')
  UNION SELECT 'SELECT on the ' || CASE relkind WHEN 'S' THEN 'sequences' ELSE 'tables' END, name
    FROM own WHERE NOT has_table_privilege(oid, 'SELECT')
  UNION SELECT 'the attribute BYPASSRLS, for', name FROM own WHERE row_security_active(oid)
  UNION SELECT 'SELECT on the large objects', oid::text FROM pg_largeobject_metadata m
    WHERE NOT pg_has_role(lomowner, 'USAGE') AND NOT EXISTS (SELECT FROM aclexplode(lomacl)
      WHERE privilege_type = 'SELECT' AND (grantee = 0 OR pg_has_role(grantee, 'USAGE'))))
SELECT format('the role %I lacks %s %s%s', current_user, what,
  array_to_string((array_agg(name ORDER BY name))[1:5], ', '),
  CASE WHEN count(*) > 5 THEN format(' and %s more', count(*) - 5) END)
FROM lacks GROUP BY what ORDER BY what"#;

impl DumpSource {
    /// Adds to `error` what the role lacks in `database`, if the server has refused something.
    pub(super) fn with_missing_privileges(&self, database: &str, error: ContributeError) -> ContributeError {
        let is_refusal = DENIAL_MESSAGES.iter().any(|refusal| error.0.contains(refusal));
        let missing =
            is_refusal.then(|| self.long_lived_session(database)?.query(QUERY)).and_then(Result::ok);
        match missing.filter(|lacking| !lacking.is_empty()) {
            Some(lacking) => ContributeError(format!(
                "{error}\nin {database}, {}\nsince version 14, GRANT pg_read_all_data gives USAGE and SELECT on all \
                 schemas, tables and sequences; `options = [\"--enable-row-security\"]` dumps the rows that the role sees",
                lacking.replace('\n', "; ")
            )),
            None => error,
        }
    }
}
