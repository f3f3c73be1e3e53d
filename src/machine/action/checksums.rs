//! Checksums of a database's contents, used to compare a loaded database with its dump.
//!
//! A table's checksum is the sum of the hashes of its rows, so their order does not matter and a repeated row
//! counts twice. It is taken from the text of the dump, so snapshots of every release can be compared. The
//! loaded database is printed in the same format, and read by the same code.
//!
//! A backup may also record checksums of the data on the server itself. They expose a dump that was wrong from
//! the start, which would load faithfully. They are stored, so the hash of a row must never change.

pub mod postgres;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};

use serde::{Deserialize, Serialize};

use crate::action::task::{FailureCause, MISMATCH_HEADING};

/// Maximum number of differences that are listed.
const LISTED_MISMATCHES_MAX: usize = 20;

/// The text format in which an engine prints its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataFormat {
    Postgres,
}

impl DataFormat {
    /// Fails if the text is truncated.
    pub fn read(self, text: &mut dyn BufRead) -> io::Result<DatabaseChecksums> {
        match self {
            DataFormat::Postgres => postgres::read(text),
        }
    }
}

/// The checksum of a set of rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowChecksum {
    pub rows: u64,
    /// The first 16 bytes of each row's BLAKE3 hash, little-endian, added modulo 2^128.
    #[serde(with = "digits")]
    pub sum: u128,
}

impl RowChecksum {
    pub fn add(&mut self, row: &[u8]) {
        let mut hash_prefix = [0; 16];
        hash_prefix.copy_from_slice(&blake3::hash(row).as_bytes()[..16]);
        self.merge(RowChecksum { rows: 1, sum: u128::from_le_bytes(hash_prefix) });
    }

    fn merge(&mut self, other: RowChecksum) {
        self.rows += other.rows;
        self.sum = self.sum.wrapping_add(other.sum);
    }
}

/// Serialises the sum as a string, because JSON has no 128-bit numbers.
mod digits {
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(sum: &u128, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format!("{sum:032x}"))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u128, D::Error> {
        u128::from_str_radix(&String::deserialize(deserializer)?, 16).map_err(D::Error::custom)
    }
}

/// The checksums of a database's tables and large objects, and the state of its sequences.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DatabaseChecksums {
    /// Checksums by table name, including empty tables.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tables: BTreeMap<String, RowChecksum>,
    /// The state of each sequence, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sequences: BTreeMap<String, String>,
    /// All large objects, as rows of id, position and bytes; `None` if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub large_objects: Option<RowChecksum>,
    /// Tables whose rows are written in a form that the reader does not know.
    #[serde(skip)]
    pub unread: BTreeSet<String>,
}

/// How one table, one sequence or the large objects differ.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ChecksumMismatch {
    description: String,
    is_absent: bool,
}

impl DatabaseChecksums {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Merges the checksums computed by another connection.
    pub fn merge(&mut self, part: DatabaseChecksums) {
        part.tables.into_iter().for_each(|(name, sum)| self.tables.entry(name).or_default().merge(sum));
        part.large_objects.into_iter().for_each(|sum| self.large_objects.get_or_insert_default().merge(sum));
        self.sequences.extend(part.sequences);
    }

    /// The parts of `self` that are not the same in `actual`. Extra objects in `actual` are ignored: a database may be
    /// filled in place, and a dump may leave tables out.
    fn mismatches_in(&self, actual: &DatabaseChecksums) -> BTreeMap<String, ChecksumMismatch> {
        let mismatch = |how: String| ChecksumMismatch { description: how, is_absent: false };
        let tables = self.tables.iter().filter_map(|(name, sum)| {
            let difference = match actual.tables.get(name) {
                None => ChecksumMismatch { description: "it is missing".into(), is_absent: true },
                Some(other) if other == sum => return None,
                Some(other) if other.rows == sum.rows => mismatch("the values in its rows differ".into()),
                Some(other) => mismatch(format!("expected {} rows, found {}", sum.rows, other.rows)),
            };
            Some((format!("table {name}"), difference))
        });
        let sequences = self.sequences.iter().filter_map(|(name, state)| {
            let other = actual.sequences.get(name).map_or("nothing", String::as_str);
            let description = (other != state).then(|| format!("expected {state}, found {other}"))?;
            Some((format!("sequence {name}"), mismatch(description)))
        });
        let large_objects = self.large_objects.filter(|sum| actual.large_objects != Some(*sum));
        let large_objects =
            large_objects.map(|_| ("large objects".to_owned(), mismatch("their ids or bytes differ".into())));
        tables.chain(sequences).chain(large_objects).collect()
    }
}

/// A comparison of a dump with the database that was loaded from it.
#[derive(Debug)]
pub struct ChecksumComparison {
    expected: DatabaseChecksums,
    /// Differences between the dump and the checksums recorded from the server.
    dump_mismatches: BTreeMap<String, ChecksumMismatch>,
    /// The parts that no pass over the loaded database has matched yet; `None` before the first pass.
    unmatched: Option<BTreeMap<String, ChecksumMismatch>>,
}

impl ChecksumComparison {
    /// `recorded` is what the backup read from the server; it is empty in older snapshots.
    pub fn new(mut dumped: DatabaseChecksums, recorded: &DatabaseChecksums) -> Self {
        for name in std::mem::take(&mut dumped.unread) {
            match recorded.tables.get(&name) {
                Some(sum) => _ = dumped.tables.insert(name, *sum),
                None => _ = dumped.unread.insert(name),
            }
        }
        let mut dump_mismatches = recorded.mismatches_in(&dumped);
        // Only some of the dump's tables may have been read. The manifest's counts detect a missing table.
        dump_mismatches.retain(|_, difference| !difference.is_absent);
        Self { expected: dumped, dump_mismatches, unmatched: None }
    }

    /// The tables that cannot be compared.
    pub fn unparsed_tables(&self) -> &BTreeSet<String> {
        &self.expected.unread
    }

    /// Whether another pass over the loaded database could change the result.
    pub fn has_unmatched(&self) -> bool {
        self.unmatched.as_ref().is_none_or(|open| !open.is_empty())
    }

    /// Adds the checksums from one pass over the loaded database. A server can print the same values in several
    /// formats, and the dump does not record which it used, so a part is equal if any pass matches it.
    pub fn add_pass(&mut self, loaded: &DatabaseChecksums) {
        let mismatches = self.expected.mismatches_in(loaded);
        match &mut self.unmatched {
            Some(open) => open.retain(|part, _| mismatches.contains_key(part)),
            None => self.unmatched = Some(mismatches),
        }
    }

    /// Whether `loaded` alone would pass.
    pub fn is_met_by(&self, loaded: &DatabaseChecksums) -> bool {
        self.expected.mismatches_in(loaded).is_empty()
    }

    /// Fails with the differences, one per line.
    pub fn finish(self) -> Result<(), (FailureCause, String)> {
        let unmatched =
            self.unmatched.unwrap_or_else(|| self.expected.mismatches_in(&DatabaseChecksums::default()));
        let dump_lines = self.dump_mismatches.iter().map(|(part, difference)| {
            format!(
                "{part}: the dump differs from the server's data at backup time: {}",
                difference.description
            )
        });
        let mut lines: Vec<String> = dump_lines
            .chain(unmatched.iter().map(|(part, one)| format!("{part}: {}", one.description)))
            .collect();
        if lines.is_empty() {
            return Ok(());
        }
        if lines.len() > LISTED_MISMATCHES_MAX {
            let omitted_count = lines.split_off(LISTED_MISMATCHES_MAX).len();
            lines.push(format!("and {omitted_count} more"));
        }
        let cause = if unmatched.values().any(|one| one.is_absent) {
            FailureCause::TableAbsent
        } else {
            FailureCause::Differs
        };
        Err((cause, format!("{MISMATCH_HEADING}\n{}", lines.join("\n"))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(rows: &[&str]) -> DatabaseChecksums {
        let mut sum = RowChecksum::default();
        rows.iter().for_each(|row| sum.add(row.as_bytes()));
        DatabaseChecksums { tables: [("t".to_owned(), sum)].into(), ..DatabaseChecksums::default() }
    }

    fn cause(
        recorded: &DatabaseChecksums,
        dumped: &[&str],
        readings: &[DatabaseChecksums],
    ) -> Option<FailureCause> {
        let mut comparison = ChecksumComparison::new(table(dumped), recorded);
        readings.iter().for_each(|loaded| comparison.add_pass(loaded));
        comparison.finish().err().map(|(cause, _)| cause)
    }

    #[test]
    fn the_order_of_rows_does_not_matter_and_everything_else_does() {
        let none = DatabaseChecksums::default();
        assert_eq!(cause(&none, &["a", "b"], &[table(&["b", "a"])]), None);
        assert_eq!(cause(&none, &["a", "a"], &[table(&["b", "b"])]), Some(FailureCause::Differs));
        assert_eq!(cause(&none, &["a"], &[table(&["b"]), table(&["a"])]), None);
        assert_eq!(cause(&none, &[], &[DatabaseChecksums::default()]), Some(FailureCause::TableAbsent));
        assert_eq!(cause(&none, &["a"], &[]), Some(FailureCause::TableAbsent));
        assert_eq!(cause(&table(&["b"]), &["a"], &[table(&["a"])]), Some(FailureCause::Differs));
    }

    #[test]
    fn a_stored_checksum_keeps_its_meaning() {
        // BLAKE3 of nothing begins with af1349b9f5f9a1a6a0404dea36dcc949.
        let stored = r#"{"tables":{"t":{"rows":1,"sum":"49c9dc36ea4d40a0a6a1f9f5b94913af"}}}"#;
        assert_eq!(serde_json::to_string(&table(&[""])).unwrap(), stored);
        assert_eq!(serde_json::from_str::<DatabaseChecksums>(stored).unwrap(), table(&[""]));
    }
}
