//! Whether the blocks of a pack group versions of the same data together. A suffix of the pack's name encodes this.
//!
//! Readers can ignore it. `prune` uses it to estimate waste, and to skip packs that need no regrouping.

use crate::base::ids::PackName;

/// Variants are ordered by preference, for choosing among copies of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PackGrouping {
    /// Its groups of versions are large enough.
    Closed,
    /// Later versions may be added to its groups.
    Open,
    /// Its chunks are in the order in which they were read.
    Plain,
}

impl PackGrouping {
    fn suffix(self) -> &'static [u8] {
        match self {
            Self::Closed => &[0xfa, 0x31, 0x1e, 0x02],
            Self::Open => &[0xfa, 0x31, 0x1e, 0x01],
            Self::Plain => &[],
        }
    }

    pub(crate) fn of(name: &PackName) -> Self {
        [Self::Closed, Self::Open]
            .into_iter()
            .find(|one| name.0.ends_with(one.suffix()))
            .unwrap_or(Self::Plain)
    }

    /// Encodes this grouping in the random `name`.
    pub(crate) fn encode_in_name(self, mut name: PackName) -> PackName {
        name.0[16 - self.suffix().len()..].copy_from_slice(self.suffix());
        name
    }
}
