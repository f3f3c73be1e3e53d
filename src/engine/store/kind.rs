//! The kinds of object in a repository: the one list, and what a store needs to know of each.
//!
//! Every operation that treats kinds differently matches [`ObjectKind`] without `_`, so a new kind does not compile
//! until each of them handles it. Key prefixes are defined only here. Whether one object is still needed is a different
//! question, which `maintain::needs` answers.

/// Declares the enum with its prefixes, so that no kind can be missing from `ALL`.
macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $prefix:literal,)*) => {
        /// What an object is, by its key. A spare copy has the kind of its original.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum ObjectKind {
            $($(#[$doc])* $name,)*
        }

        impl ObjectKind {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The key prefix of this kind: a folder with its trailing slash, or a complete key.
            pub const fn prefix(self) -> &'static str {
                match self {
                    $(Self::$name => $prefix,)*
                }
            }
        }
    };
}

// The first matching prefix wins.
kinds! {
    Config = "config",
    Generation = "keys/generations/",
    /// A key slot, its certificate, its later keys, or the record of its removal.
    Slot = "keys/",
    Pack = "packs/",
    Segment = "index/",
    Snapshot = "snapshots/",
    Session = "sessions/",
    /// A garbage collection record, or a list that such a record refers to.
    Epoch = "epochs/",
    Decision = "decisions/",
    HostNote = "hosts/",
    Evidence = "evidence/",
    /// A runbook, or a host's published configuration or plan.
    Runbook = "runbooks/",
    /// An archived database log file, such as a WAL segment.
    Log = "wal/",
    Probe = "probe/",
    /// An object that a repair has replaced.
    Aside = "aside/",
    /// The sidecar of an object of another kind: its spare copy or its parity.
    Parity = "parity/",
    /// What `prune` derives from the index and the snapshots, so that readers need not fetch them all.
    Lookup = "lookup/",
    /// A marker that stops writers of the first release.
    Barrier = "gc/",
    /// A claim that a first-release writer left on a store without conditional writes.
    EarlyClaim = "claims/",
    /// Not part of a repository.
    Foreign = "",
}

/// The key suffix of a spare copy that is stored next to its original.
pub(crate) const SPARE_SUFFIX: &str = ".spare";
/// The config's spare copy is stored with the key slots, so that whoever may write keys can write it.
pub(crate) const CONFIG_SPARE: &str = "keys/config.spare";

/// Whether Object Lock covers a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockCoverage {
    Always,
    /// Bucket policies of earlier releases deny the lock. The object is then written unlocked.
    IfAllowed,
    Never,
}

/// The order in which objects are copied or undeleted: each comes after the objects that it refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyOrder {
    Contents,
    Index,
    Records,
    Commit,
    /// The config marks a location as a repository.
    Config,
    /// Nothing refers to it, so nothing waits for it.
    Sidecar,
}

/// What an object's sidecar contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SidecarKind {
    /// A copy, on every store.
    Spare,
    /// Parity, if it is enabled.
    Parity,
}

/// One row of the table of kinds.
#[derive(Clone, Copy, Debug)]
pub struct KindProperties {
    /// Backed-up data: it cannot be regenerated, and deleting it requires a clearance.
    pub is_data: bool,
    /// Nothing depends on it once the command that wrote it has ended.
    pub is_temporary: bool,
    /// Several hosts may try to create one key, so that one has to win. Other names are used once.
    pub is_contested: bool,
    /// A spare copy is stored next to it, under a key of the same kind.
    pub has_spare: bool,
    /// See `store::sidecar`, which gives spares to packs of trees too.
    pub sidecar: Option<SidecarKind>,
    /// It is written before anything can be deleted, so it may use the reserve of a full disk.
    pub may_use_reserve: bool,
    /// Such objects are nearly all of a repository's size, and are read only on request.
    pub is_bulk: bool,
    pub locking: LockCoverage,
    pub copy_order: CopyOrder,
}

impl ObjectKind {
    pub fn of(key: &str) -> Self {
        if key == Self::Config.prefix() || key == CONFIG_SPARE {
            return Self::Config;
        }
        let matches_key = |kind: &&Self| **kind != Self::Config && key.starts_with(kind.prefix());
        Self::ALL.iter().find(matches_key).copied().unwrap_or(Self::Foreign)
    }

    pub const fn properties(self) -> KindProperties {
        let defaults = KindProperties {
            is_data: false,
            is_temporary: false,
            is_contested: false,
            has_spare: false,
            sidecar: None,
            may_use_reserve: false,
            is_bulk: false,
            locking: LockCoverage::Always,
            copy_order: CopyOrder::Records,
        };
        let sealed = KindProperties { sidecar: Some(SidecarKind::Parity), ..defaults };
        let critical =
            KindProperties { is_contested: true, has_spare: true, may_use_reserve: true, ..defaults };
        let unlocked = KindProperties { is_contested: true, locking: LockCoverage::Never, ..defaults };
        match self {
            Self::Config => {
                KindProperties { copy_order: CopyOrder::Config, may_use_reserve: false, ..critical }
            }
            Self::Generation | Self::Slot => critical,
            Self::Pack => {
                KindProperties { is_data: true, is_bulk: true, copy_order: CopyOrder::Contents, ..sealed }
            }
            Self::Segment => KindProperties { copy_order: CopyOrder::Index, ..sealed },
            Self::Snapshot => KindProperties {
                is_data: true,
                copy_order: CopyOrder::Commit,
                sidecar: Some(SidecarKind::Spare),
                ..defaults
            },
            Self::Session => KindProperties { is_temporary: true, is_contested: false, ..unlocked },
            Self::Epoch => KindProperties { locking: LockCoverage::IfAllowed, ..critical },
            Self::Decision => {
                KindProperties { is_contested: false, locking: LockCoverage::IfAllowed, ..critical }
            }
            Self::HostNote => KindProperties { locking: LockCoverage::IfAllowed, ..sealed },
            Self::Evidence | Self::Runbook => KindProperties { is_contested: true, ..sealed },
            Self::Log => KindProperties { is_data: true, is_bulk: true, ..sealed },
            Self::Probe => KindProperties { is_temporary: true, may_use_reserve: true, ..unlocked },
            Self::Barrier => KindProperties { copy_order: CopyOrder::Commit, ..unlocked },
            Self::EarlyClaim => KindProperties { is_temporary: true, ..unlocked },
            // The original is locked, and `repair` regenerates the sidecar from it.
            Self::Parity => KindProperties {
                is_contested: false,
                is_bulk: true,
                copy_order: CopyOrder::Sidecar,
                ..unlocked
            },
            // Optional for readers, and `prune` regenerates it.
            Self::Lookup => KindProperties {
                is_temporary: true,
                is_contested: false,
                copy_order: CopyOrder::Sidecar,
                ..unlocked
            },
            Self::Aside | Self::Foreign => unlocked,
        }
    }

    /// The folder that holds this kind, as a name at the top of a repository.
    pub fn top_level_name(self) -> &'static str {
        self.prefix().split('/').next().unwrap_or_default()
    }

    /// The pattern for all keys of this kind, in which a final `*` matches any suffix.
    pub fn pattern(self) -> String {
        if self == Self::Config { self.prefix().to_owned() } else { format!("{}*", self.prefix()) }
    }

    /// The kinds that Object Lock covers. Listing their folders finds each object once.
    pub(crate) fn locked_kinds() -> impl Iterator<Item = Self> {
        let is_listed =
            |kind: &Self| *kind != Self::Generation && kind.properties().locking != LockCoverage::Never;
        Self::ALL.iter().copied().filter(is_listed)
    }

    /// Whether `name`, at the top of a store, is a part of a repository.
    pub fn is_top_level_name(name: &str) -> bool {
        !name.is_empty() && Self::ALL.iter().any(|kind| kind.top_level_name() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_is_found_again_by_its_prefix() {
        for kind in ObjectKind::ALL {
            let key = kind.pattern().replace('*', "name");
            assert_eq!(ObjectKind::of(&key), *kind, "{key}");
        }
        assert_eq!(ObjectKind::of(CONFIG_SPARE), ObjectKind::Config);
        for key in ["config/readme", "config.old", "packs", "packs.old/a", "x/packs/a"] {
            assert_eq!(ObjectKind::of(key), ObjectKind::Foreign, "{key}");
        }
    }
}
