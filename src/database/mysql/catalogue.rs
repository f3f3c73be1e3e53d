//! Parts of the queries by which a load finds things in the server's catalogue.

use crate::mysql::literal;

/// A condition that `column` is `name`. The catalogue compares without case and accents, and would mistake
/// `Shop` for `shop` even where both exist.
pub(crate) fn name_equals(column: &str, name: &str) -> String {
    let name = literal(name);
    format!(
        "({column} = {name} AND (@@lower_case_table_names > 0 OR CAST({column} AS BINARY) = CAST({name} AS BINARY)))"
    )
}

/// Like [`name_equals`], for any of `names`.
pub(crate) fn name_among(column: &str, names: &[String]) -> String {
    if names.is_empty() {
        return "FALSE".into();
    }
    let names = Vec::from_iter(names.iter().map(|name| literal(name))).join(", ");
    format!(
        "({column} IN ({names}) AND (@@lower_case_table_names > 0 OR CAST({column} AS BINARY) IN ({names})))"
    )
}

/// An SQL expression that quotes the value of `column` as an identifier.
pub(crate) fn quote_identifier_sql(column: &str) -> String {
    format!("CONCAT('`', REPLACE({column}, '`', '``'), '`')")
}

/// A query that generates statements to point the foreign keys that meet `condition` at the table `target`, an
/// expression. These keys still reference the old table after it was renamed. The default rule is omitted, because
/// MariaDB would record it as a different rule. The server would replace an index that it has made for a key, under the
/// key's name, unless that index has been renamed once.
pub(crate) fn retarget_foreign_keys_query(condition: &str, target: &str) -> String {
    let default_rule = "IF(@@version LIKE '%MariaDB%', 'RESTRICT', 'NO ACTION')";
    let list =
        |column: &str| format!("GROUP_CONCAT({} ORDER BY ordinal_position)", quote_identifier_sql(column));
    format!(
        "SET SESSION group_concat_max_len = 1073741824; \
         SELECT CONCAT('SET FOREIGN_KEY_CHECKS = 0; ALTER TABLE ', {schema}, '.', {table}, \
         ' DROP FOREIGN KEY ', {key}, COALESCE((SELECT GROUP_CONCAT(' /*!50700 , RENAME INDEX ', {index}, ' TO ', {index}, \
         ' */ /*M!100502 , RENAME INDEX ', {index}, ' TO ', {index}, ' */' SEPARATOR '') FROM information_schema.statistics s \
         WHERE CAST(s.table_schema AS BINARY) = key_column_usage.table_schema AND CAST(s.table_name AS BINARY) = key_column_usage.table_name \
         AND seq_in_index = 1 AND non_unique AND index_type = 'BTREE'), ''), '; ALTER TABLE ', {schema}, '.', {table}, \
         ' ADD CONSTRAINT ', {key}, ' FOREIGN KEY (', \
         {columns}, ') REFERENCES ', {target}, ' (', {referenced_columns}, ')', \
         IF(delete_rule = {default_rule}, '', CONCAT(' ON DELETE ', delete_rule)), \
         IF(update_rule = {default_rule}, '', CONCAT(' ON UPDATE ', update_rule)), ';') \
         FROM information_schema.key_column_usage \
         JOIN information_schema.referential_constraints \
         USING (constraint_schema, constraint_name, table_name) \
         WHERE {condition} \
         GROUP BY table_schema, table_name, constraint_name, \
         key_column_usage.referenced_table_name, delete_rule, update_rule",
        schema = quote_identifier_sql("table_schema"),
        table = quote_identifier_sql("table_name"),
        index = quote_identifier_sql("index_name"),
        key = quote_identifier_sql("constraint_name"),
        columns = list("column_name"),
        referenced_columns = list("referenced_column_name"),
    )
}
