//! Decodes a tree that arrives in parts, which may end anywhere in a line.

use std::io::BufRead as _;

use crate::base::limits;
use crate::repo::tree::{OmittedEntries, TreeEntry, TreeError, decode_entry, left_out};

#[derive(Default)]
pub(crate) struct TreeDecoder {
    /// The beginning of a line whose end has not come yet.
    partial_line: Vec<u8>,
    line_count: usize,
    bytes: u64,
    last_name: Vec<u8>,
    omitted: OmittedEntries,
}

impl TreeDecoder {
    /// Returns the entries that end in `part`, sorted and checked.
    pub(crate) fn push(&mut self, mut part: &[u8]) -> Result<Vec<TreeEntry>, TreeError> {
        self.bytes += part.len() as u64;
        if self.bytes > limits::TREE_MAX_BYTES {
            return Err(TreeError::Value {
                line: self.line_count + 1,
                reason: "the directory exceeds the size limit",
            });
        }
        let (mut entries, mut line) = (Vec::new(), std::mem::take(&mut self.partial_line));
        // Reading from memory cannot fail.
        while part.read_until(b'\n', &mut line).is_ok() && line.ends_with(b"\n") {
            entries.extend(self.decode_line(&line)?);
            line.clear();
        }
        self.partial_line = line;
        Ok(entries)
    }

    /// Returns the names that were left out; fails if the last line is incomplete.
    pub(crate) fn finish(mut self) -> Result<OmittedEntries, TreeError> {
        let partial_line = std::mem::take(&mut self.partial_line);
        if !partial_line.is_empty() {
            self.decode_line(&partial_line)?;
        }
        Ok(self.omitted)
    }

    fn decode_line(&mut self, text: &[u8]) -> Result<Option<TreeEntry>, TreeError> {
        self.line_count += 1;
        if self.line_count == 1 && text.starts_with(left_out::LINE_PREFIX) {
            self.omitted = OmittedEntries::decode(text)?;
            return Ok(None);
        }
        let entry = decode_entry(text, self.line_count)?;
        if self.last_name >= entry.name {
            return Err(TreeError::Value {
                line: self.line_count,
                reason: "names are not in ascending order",
            });
        }
        self.last_name.clone_from(&entry.name);
        Ok(Some(entry))
    }
}
