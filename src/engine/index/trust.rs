//! Decides which publishers a backup trusts when a segment says that a chunk is already stored.
//!
//! A segment says which chunks a pack contains, but a stolen key can sign anything. So a backup relies only on packs
//! published by its own key, by keys in its own trust group, and by restorers, who publish only what they have read.
//! Readers need no such rule: they verify each chunk against its id, and try every location in the index.

use std::collections::HashSet;

use crate::base::ids::SegmentName;

pub(crate) const PUBLISHER_BYTES: usize = 48;

/// The key that published packs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Publisher {
    pub key: [u8; 32],
    pub trust_group: TrustGroup,
}

/// Keys that rely on each other's packs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TrustGroup([u8; 16]);

impl TrustGroup {
    /// The group of a key that no other key relies on.
    pub(crate) const ALONE: TrustGroup = TrustGroup([0; 16]);
    /// The group of restorer keys, which every key relies on.
    pub(crate) const ALL: TrustGroup = TrustGroup([0xff; 16]);

    pub(crate) fn of_group(name: &str) -> Self {
        let mut group = [0; 16];
        group.copy_from_slice(&blake3::hash(name.as_bytes()).as_bytes()[..16]);
        Self(group)
    }
}

impl Publisher {
    pub(crate) fn encode(&self) -> [u8; PUBLISHER_BYTES] {
        let mut bytes = [0; PUBLISHER_BYTES];
        let (key, group) = bytes.split_at_mut(32);
        key.copy_from_slice(&self.key);
        group.copy_from_slice(&self.trust_group.0);
        bytes
    }

    /// Decodes the output of [`Publisher::encode`]; `None` if the length is wrong.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (key, group) = bytes.split_first_chunk::<32>()?;
        Some(Self { key: *key, trust_group: TrustGroup(group.try_into().ok()?) })
    }
}

/// A segment, and the publisher of the packs that it describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentOrigin {
    pub name: SegmentName,
    pub publisher: Publisher,
}

/// The publishers that one key relies on.
#[derive(Clone, Debug, Default)]
pub(crate) struct PublisherTrust {
    own_publisher: Publisher,
    revoked: HashSet<[u8; 32]>,
}

impl PublisherTrust {
    /// The initial trust settings for the key `own_publisher`, with nothing revoked.
    pub(crate) fn of(own_publisher: Publisher) -> Self {
        Self { own_publisher, revoked: HashSet::new() }
    }

    pub(crate) fn own_publisher(&self) -> Publisher {
        self.own_publisher
    }

    /// Stops trusting `keys`.
    pub(crate) fn revoke(&mut self, keys: impl IntoIterator<Item = [u8; 32]>) {
        self.revoked.extend(keys);
    }

    /// True if `publisher` is trusted when it claims that a chunk is stored.
    pub(crate) fn trusts(&self, publisher: &Publisher) -> bool {
        let is_trusted = publisher.key == self.own_publisher.key
            || publisher.trust_group == TrustGroup::ALL
            || (publisher.trust_group == self.own_publisher.trust_group
                && publisher.trust_group != TrustGroup::ALONE);
        is_trusted && !self.has_revoked(publisher)
    }

    pub(crate) fn has_revoked(&self, publisher: &Publisher) -> bool {
        self.revoked.contains(&publisher.key)
    }

    /// True if everybody can rely on `publisher`.
    pub(crate) fn is_trusted_by_all(&self, publisher: &Publisher) -> bool {
        publisher.trust_group == TrustGroup::ALL && !self.has_revoked(publisher)
    }
}

#[cfg(test)]
mod tests {
    use super::{Publisher, PublisherTrust, TrustGroup};

    #[test]
    fn a_key_relies_on_itself_its_group_and_restorers_until_they_are_revoked() {
        let key = |number: u8, circle| Publisher { key: [number; 32], trust_group: circle };
        let group = TrustGroup::of_group("web");
        let restorer = key(9, TrustGroup::ALL);
        let lone = PublisherTrust::of(key(1, TrustGroup::ALONE));
        assert!(lone.trusts(&key(1, TrustGroup::ALONE)) && lone.trusts(&restorer));
        assert!(!lone.trusts(&key(2, TrustGroup::ALONE)), "two keys without a group are no group");
        let mut member = PublisherTrust::of(key(3, group));
        assert!(member.trusts(&key(4, group)) && !member.trusts(&key(5, TrustGroup::of_group("db"))));
        member.revoke([[4; 32], [9; 32]]);
        assert!(!member.trusts(&key(4, group)) && !member.trusts(&restorer) && member.trusts(&key(3, group)));
        assert_eq!(Publisher::decode(&restorer.encode()), Some(restorer));
    }
}
