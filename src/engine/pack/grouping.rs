//! Whether the blocks of a pack hold versions of the same data side by side, as the end of its name says.
//!
//! Readers need not know. It tells `prune` how to reckon waste, and what it need not look at again.

use crate::base::ids::PackName;

/// The order is that in which copies of a chunk are preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grouping {
    /// Its families have enough members.
    Closed,
    /// Later versions may join its families.
    Open,
    /// Its chunks lie as they were read.
    Plain,
}

impl Grouping {
    fn ending(self) -> &'static [u8] {
        match self {
            Self::Closed => &[0xfa, 0x31, 0x1e, 0x02],
            Self::Open => &[0xfa, 0x31, 0x1e, 0x01],
            Self::Plain => &[],
        }
    }

    pub fn of(name: &PackName) -> Self {
        [Self::Closed, Self::Open]
            .into_iter()
            .find(|one| name.0.ends_with(one.ending()))
            .unwrap_or(Self::Plain)
    }

    /// The random `name`, changed to say this.
    pub fn mark(self, mut name: PackName) -> PackName {
        name.0[16 - self.ending().len()..].copy_from_slice(self.ending());
        name
    }
}
