//! Records the entries omitted from a directory's tree, so that `restore --delete` spares them.

use serde::{Deserialize, Serialize};

use crate::base::{hex, limits};
use crate::filter::ExcludeRules;
use crate::repo::tree::{TreeError, encode_bytes, parse_bytes};

/// Entries of a directory that are not in its tree: excluded, on another file system, or unreadable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OmittedEntries {
    /// Names of excluded entries.
    pub excluded: Vec<Vec<u8>>,
    /// Names of entries that should have been included, but could not be read.
    pub unreadable: Vec<Vec<u8>>,
    /// Names that were later removed from the snapshot, hashed because a name may itself be the secret.
    pub removed_hashes: Vec<String>,
    /// True if every name not in the tree is excluded, even if it is created later. Set for a mount point
    /// that was not entered, a tagged cache, or an ancestor of a source.
    pub excludes_all_others: bool,
    /// In the tree of `/`: the rules of the whole backup, if it had any.
    pub rules: Option<ExcludeRules>,
}

impl OmittedEntries {
    /// Marks everything that is not in the tree as left out.
    pub(crate) fn everything() -> Self {
        Self { excludes_all_others: true, ..Self::default() }
    }

    /// True if the directory was backed up completely.
    fn is_empty(&self) -> bool {
        let counts = [self.excluded.len(), self.unreadable.len(), self.removed_hashes.len()];
        !self.excludes_all_others && counts == [0; 3] && self.rules.is_none()
    }

    /// True if `name`, which is not in the tree, may have existed and been left out.
    pub fn covers(&self, name: &[u8]) -> bool {
        let has = |names: &[Vec<u8>]| names.binary_search_by(|known| known.as_slice().cmp(name)).is_ok();
        self.excludes_all_others
            || has(&self.excluded)
            || has(&self.unreadable)
            || self.removed_hashes.contains(&name_hash(name))
    }

    /// Records that `name` was removed from the tree.
    pub(crate) fn record_removed(&mut self, name: &[u8]) {
        self.removed_hashes.push(name_hash(name));
    }

    /// Appends this as the first line of `tree`, unless nothing was left out.
    pub fn encode(&mut self, tree: &mut Vec<u8>) -> Result<(), TreeError> {
        let longest = self.excluded.len().max(self.unreadable.len()).max(self.removed_hashes.len());
        if self.excludes_all_others || longest > limits::OMITTED_NAMES_MAX {
            (self.excludes_all_others, self.excluded, self.removed_hashes) = (true, Vec::new(), Vec::new());
        }
        if self.is_empty() {
            return Ok(());
        }
        for names in [&mut self.excluded, &mut self.unreadable] {
            names.sort_unstable();
            names.dedup();
            names.truncate(limits::OMITTED_NAMES_MAX);
        }
        self.removed_hashes.sort_unstable();
        let encode_names = |names: &[Vec<u8>]| names.iter().map(|name| encode_bytes(name)).collect();
        let line = LeftOutLine {
            left_out: encode_names(&self.excluded),
            unread: encode_names(&self.unreadable),
            taken_out: self.removed_hashes.clone(),
            rest: self.excludes_all_others,
            rules: self.rules.clone(),
        };
        serde_json::to_writer(&mut *tree, &line).map_err(TreeError::Encode)?;
        tree.push(b'\n');
        Ok(())
    }

    pub(super) fn decode(text: &[u8]) -> Result<Self, TreeError> {
        let line: LeftOutLine =
            serde_json::from_slice(text).map_err(|source| TreeError::Syntax { line: 1, source })?;
        let parse = |names: &[String]| {
            let names = names.iter().map(|name| parse_bytes(name)).collect::<Option<Vec<_>>>();
            let mut names = names.ok_or(TreeError::Value {
                line: 1,
                reason: "the name of an omitted entry is not valid base64",
            })?;
            names.sort_unstable();
            Ok(names)
        };
        let (excluded, unreadable) = (parse(&line.left_out)?, parse(&line.unread)?);
        Ok(Self {
            excluded,
            unreadable,
            removed_hashes: line.taken_out,
            excludes_all_others: line.rest,
            rules: line.rules,
        })
    }
}

/// The hash of a name that must not be revealed: long enough to tell the names in a directory apart.
fn name_hash(name: &[u8]) -> String {
    hex::encode(&blake3::derive_key("lifeboat v1 name taken out of a snapshot", name)[..16])
}

/// The prefix that distinguishes a [`OmittedEntries`] line from an entry.
pub(super) const LINE_PREFIX: &[u8] = br#"{"left_out":"#;

#[derive(Serialize, Deserialize)]
struct LeftOutLine {
    left_out: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unread: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    taken_out: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    rest: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rules: Option<ExcludeRules>,
}
