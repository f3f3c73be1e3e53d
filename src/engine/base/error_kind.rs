//! Kinds of failure: the only mapping from errors to exit statuses.
//!
//! Every module's error enum has a `kind()` that returns an `ErrorKind`. Only `app` turns a kind into a
//! process exit status. The manual's EXIT STATUS table is rendered from this list.

/// The kind of a failure, as far as scripts need to distinguish it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// Any failure without a status of its own.
    Failed,
    /// The command line or the configuration is wrong.
    Usage,
    /// Done, but some sources could not be read.
    Partial,
    /// The repository is damaged: an object is missing or wrong.
    Damage,
    /// An objective (RPO, RTO, drill interval) was missed.
    Objective,
    /// Done, but a replica missed some writes.
    Degraded,
    /// There is no repository at the given location.
    NoRepository,
    /// Another run of the same job is in progress.
    Busy,
    /// A passphrase or identity is wrong or missing, or its role lacks the permission.
    Key,
    /// A person has to act first.
    Waiting,
    /// Deferred to a later run: on battery, on a metered network, or the repository is unreachable.
    Deferred,
    /// A signal ended the run.
    Interrupted,
}

impl ErrorKind {
    /// All kinds, in the order of their exit statuses.
    pub const ALL: [ErrorKind; 12] = [
        ErrorKind::Failed,
        ErrorKind::Usage,
        ErrorKind::Partial,
        ErrorKind::Damage,
        ErrorKind::Objective,
        ErrorKind::Degraded,
        ErrorKind::NoRepository,
        ErrorKind::Busy,
        ErrorKind::Key,
        ErrorKind::Waiting,
        ErrorKind::Deferred,
        ErrorKind::Interrupted,
    ];

    pub fn exit_status(self) -> u8 {
        match self {
            ErrorKind::Failed => 1,
            ErrorKind::Usage => 2,
            ErrorKind::Partial => 3,
            ErrorKind::Damage => 4,
            ErrorKind::Objective => 5,
            ErrorKind::Degraded => 6,
            ErrorKind::NoRepository => 10,
            ErrorKind::Busy => 11,
            ErrorKind::Key => 12,
            ErrorKind::Waiting => 13,
            ErrorKind::Deferred => 14,
            ErrorKind::Interrupted => 130,
        }
    }

    /// The name of this kind in `--json` output.
    pub fn as_str(self) -> &'static str {
        match self {
            ErrorKind::Failed => "failed",
            ErrorKind::Usage => "usage",
            ErrorKind::Partial => "partial",
            ErrorKind::Damage => "damage",
            ErrorKind::Objective => "objective-missed",
            ErrorKind::Degraded => "degraded",
            ErrorKind::NoRepository => "no-repository",
            ErrorKind::Busy => "busy",
            ErrorKind::Key => "key",
            ErrorKind::Waiting => "waiting",
            ErrorKind::Deferred => "not-now",
            ErrorKind::Interrupted => "interrupted",
        }
    }

    /// One line for the manual's EXIT STATUS section.
    pub fn description(self) -> &'static str {
        match self {
            ErrorKind::Failed => "failed; the error message gives the cause",
            ErrorKind::Usage => "the command line or the configuration is wrong",
            ErrorKind::Partial => "partial: done, except for the listed items, such as unreadable sources",
            ErrorKind::Damage => "damage found in the repository",
            ErrorKind::Objective => "an objective was missed (RPO, RTO, drill overdue)",
            ErrorKind::Degraded => "degraded: done and safe, but a replica is down or behind",
            ErrorKind::NoRepository => "there is no repository at the given location",
            ErrorKind::Busy => "busy: the same job is already running",
            ErrorKind::Key => "wrong or missing key, or a key without the required role",
            ErrorKind::Waiting => "waiting for a person",
            ErrorKind::Deferred => {
                "not now: on battery, on a metered network, or the repository is unreachable"
            }
            ErrorKind::Interrupted => "interrupted; data already stored is kept",
        }
    }
}

/// Formats an error and its causes on one line, skipping repeated text.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text.push_str(": ");
            text.push_str(&cause_text);
        }
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::ErrorKind;

    #[test]
    fn every_kind_has_its_own_nonzero_status() {
        let mut seen: Vec<u8> = ErrorKind::ALL.iter().map(|k| k.exit_status()).collect();
        seen.sort_unstable();
        let all = seen.len();
        seen.dedup();
        assert_eq!(seen.len(), all);
        assert!(!seen.contains(&0));
    }
}
