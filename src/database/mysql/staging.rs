//! The names that tables and their constraints have while they wait beside the live ones.

use engine::base::hex;
use machine::action::dump_filter::TableStaging;

use crate::mysql::literal;
use crate::mysql::table::{mask_quoted, parse_identifier, quoted};

/// The marker table. It exists once all of a dump has been read, and its comment has the errors of the load.
pub(crate) const LOADED_MARKER: &str = "lifeboat_loaded";
/// Its name after the tables have been moved into place.
pub(crate) const PLACED_MARKER: &str = "lifeboat_placed";
/// `spec::is_temporary` as a pattern for `REGEXP`.
pub(crate) const TEMPORARY_PATTERN: &str = "'_lifeboat_x?[0-9a-f]{8}$'";

/// A temporary name for `name`, short enough for constraint suffixes. Backups skip tables with such names.
fn temporary_name(name: &str, kind: &str, salt: &str) -> String {
    let prefix: String = name.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '_').take(30).collect();
    let hash = blake3::hash(format!("{salt}\n{name}").as_bytes());
    format!("{}_lifeboat_{kind}{}", prefix.to_lowercase(), hex::encode(&hash.as_bytes()[..4]))
}

/// The name of a replaced table until it is dropped.
pub(crate) fn old_name(table: &str) -> String {
    temporary_name(table, "x", "")
}

/// A row of the marker table, which says how something gets its real name.
pub(crate) struct PendingRename {
    pub temporary_name: String,
    pub is_table: bool,
    /// A table's name, or the statement that recreates a constraint.
    pub text: Vec<u8>,
}

impl PendingRename {
    pub(crate) fn to_sql_values(&self) -> String {
        format!("{}, {}, x'{}'", literal(&self.temporary_name), self.is_table, hex::encode(&self.text))
    }
}

/// The names in SQL of what a load stages.
pub(crate) trait StagedNames {
    fn database(&self) -> &str;

    fn staged_name(&self, name: &str) -> String;

    /// The staged name qualified with its database, as SQL.
    fn qualified_name(&self, name: &str) -> String;

    /// `statement` with the temporary name in place of its first quoted one; `None` if it has none.
    fn with_staged_name(&self, statement: &[u8]) -> Option<Vec<u8>>;

    /// The `definition` of `table` with other names for its foreign keys, which are unique in a database. So are MySQL's checks.
    fn rename_constraints(
        &self,
        table: &str,
        definition: &[u8],
        is_mariadb: bool,
        pending_renames: &mut Vec<PendingRename>,
    ) -> Vec<u8>;
}

impl StagedNames for TableStaging {
    fn database(&self) -> &str {
        if self.is_within { &self.scope.to } else { &self.staged }
    }

    fn staged_name(&self, name: &str) -> String {
        if self.is_within { temporary_name(name, "", &self.staged) } else { name.to_owned() }
    }

    fn qualified_name(&self, name: &str) -> String {
        format!("{}.{}", quoted(self.database()), quoted(&self.staged_name(name)))
    }

    fn with_staged_name(&self, statement: &[u8]) -> Option<Vec<u8>> {
        let at = statement.iter().position(|byte| *byte == b'`')?;
        let (name, len) = parse_identifier(&statement[at..])?;
        Some([&statement[..at], quoted(&self.staged_name(&name)).as_bytes(), &statement[at + len..]].concat())
    }

    fn rename_constraints(
        &self,
        table: &str,
        definition: &[u8],
        is_mariadb: bool,
        pending_renames: &mut Vec<PendingRename>,
    ) -> Vec<u8> {
        const START: &str = "  CONSTRAINT ";
        let (mut out, mut rest) = (Vec::new(), definition);
        for masked in mask_quoted(definition).split_inclusive('\n') {
            let line;
            (line, rest) = rest.split_at(masked.len());
            let kind = if masked.contains("` FOREIGN KEY ") { "FOREIGN KEY" } else { "CHECK" };
            let identifier = line.strip_prefix(START.as_bytes()).and_then(parse_identifier);
            let Some((name, len)) = identifier.filter(|_| !(is_mariadb && kind == "CHECK")) else {
                out.extend_from_slice(line);
                continue;
            };
            // MySQL renames its own names of checks with their table. Adding a check would copy the table.
            let temporary_name = match name
                .strip_prefix(table)
                .filter(|end| kind == "CHECK" && end.starts_with("_chk_"))
            {
                Some(end) => self.staged_name(table) + end,
                None => {
                    let temporary_name = self.staged_name(&format!("{name} {kind} {table}"));
                    let start =
                        format!("ALTER TABLE {} DROP {kind} {}, ADD", quoted(table), quoted(&temporary_name));
                    let text =
                        [start.as_bytes(), &line[..masked.trim_end_matches([',', '\n']).len()]].concat();
                    pending_renames.push(PendingRename {
                        temporary_name: temporary_name.clone(),
                        is_table: false,
                        text,
                    });
                    temporary_name
                }
            };
            out.extend(
                [START.as_bytes(), quoted(&temporary_name).as_bytes(), &line[START.len() + len..]].concat(),
            );
        }
        out
    }
}
