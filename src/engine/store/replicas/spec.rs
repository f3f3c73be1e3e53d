//! The configuration of replicas: names, zones, roles, weights, and how long a slow one is waited for.

use std::collections::BTreeSet;
use std::time::Duration;

const REPLICAS_MAX: usize = 16;
/// The name of the first replica if none is configured.
pub const PRIMARY_NAME: &str = "primary";
const WEIGHT_MAX: u32 = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicaRole {
    /// Counts towards the write quorum.
    #[default]
    Required,
    /// Receives every object and serves reads, but nothing waits for it or depends on it.
    Mirror,
}

impl ReplicaRole {
    pub fn as_str(self) -> &'static str {
        match self {
            ReplicaRole::Required => "required",
            ReplicaRole::Mirror => "mirror",
        }
    }

    pub fn parse(word: &str) -> Option<Self> {
        [ReplicaRole::Required, ReplicaRole::Mirror].into_iter().find(|role| role.as_str() == word)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaSpec {
    /// Unique within the repository.
    pub name: String,
    pub url: String,
    /// Replicas that fail together share a zone: a site, a provider, a disk shelf. Configured, never guessed.
    pub zone: Option<String>,
    pub role: ReplicaRole,
    /// The replica's share of reads. With 0, it is read only if no other replica answers.
    pub weight: u32,
}

impl ReplicaSpec {
    pub fn new(name: impl Into<String>, url: impl Into<String>) -> Self {
        Self { name: name.into(), url: url.into(), zone: None, role: ReplicaRole::Required, weight: 1 }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct ReplicaTimeouts {
    /// How long an acknowledged write waits for the other replicas, which then continue in the background.
    pub tail_grace: Duration,
    pub write_timeout: Duration,
    /// The slowest transfer that is tolerated, in bytes per second.
    pub slowest_bytes_per_second: u64,
    /// Timeout for a read's first byte until speeds are measured. Adaptive timeouts never fall below a tenth
    /// of this.
    pub read_timeout: Duration,
    pub list_timeout: Duration,
}

impl ReplicaTimeouts {
    /// How long a command that needs a mirror waits for the listing of its snapshots or records.
    pub(super) fn mirror_listing(&self) -> Duration {
        self.read_timeout * 3
    }
}

impl Default for ReplicaTimeouts {
    fn default() -> Self {
        Self {
            tail_grace: Duration::from_secs(5),
            write_timeout: Duration::from_secs(60),
            slowest_bytes_per_second: 64 << 10,
            read_timeout: Duration::from_secs(20),
            list_timeout: Duration::from_secs(300),
        }
    }
}

/// How reads are spread over the replicas that are healthy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadPolicy {
    /// The one that is expected to finish first, by its measured speed and its load.
    #[default]
    Fastest,
    /// Each in turn.
    RoundRobin,
    /// The one with the fewest requests in flight.
    LeastConnections,
    /// Always the same one for an object, which suits caches in front of the stores.
    Hash,
}

impl ReadPolicy {
    pub const NAMES: &[&str] = &["fastest", "round-robin", "least-connections", "hash"];
    const ALL: [Self; 4] = [Self::Fastest, Self::RoundRobin, Self::LeastConnections, Self::Hash];

    pub fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|policy| policy.as_str() == word)
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ReplicaSetOptions {
    /// How many required replicas must hold a write; a majority by default.
    pub write_quorum: Option<usize>,
    pub read_policy: ReadPolicy,
    pub timeouts: ReplicaTimeouts,
    /// Wait for the first response of every replica, instead of beginning without the slow ones.
    pub awaits_all: bool,
}

pub fn majority(count: usize) -> usize {
    count / 2 + 1
}

/// The reason why replicas cannot work together, if there is one.
pub fn validation_error(specs: &[ReplicaSpec], write_quorum: Option<usize>) -> Option<String> {
    if let Some(why) = spec_error(specs) {
        return Some(why);
    }
    if specs.len() > REPLICAS_MAX {
        return Some(format!("there are more than {REPLICAS_MAX} replicas"));
    }
    let required_count = specs.iter().filter(|spec| spec.role == ReplicaRole::Required).count();
    if required_count == 0 {
        return Some("at least one replica must be `required`".into());
    }
    // Below a majority, hosts that see different replicas could both win.
    let min_quorum = majority(required_count);
    let quorum = write_quorum.filter(|quorum| !(min_quorum..=required_count).contains(quorum))?;
    Some(format!(
        "a write quorum of {quorum} is not possible with {required_count} required replicas: \
         it must be from {min_quorum} to {required_count}"
    ))
}

/// Describes the first invalid or duplicate name, duplicate URL or excessive weight, if any.
pub fn spec_error(specs: &[ReplicaSpec]) -> Option<String> {
    let (mut names, mut urls) = (BTreeSet::new(), BTreeSet::new());
    for spec in specs {
        let name = &spec.name;
        if let Some(why) = name_error(name) {
            return Some(format!("`{name}` is not a valid replica name: {why}"));
        }
        if !names.insert(name.as_str()) {
            return Some(format!("two replicas have the name `{name}`"));
        }
        if !urls.insert(spec.url.trim_end_matches('/')) {
            return Some(format!("replica `{name}` has the same location as another replica"));
        }
        if spec.weight > WEIGHT_MAX {
            return Some(format!("the weight of replica `{name}` is larger than {WEIGHT_MAX}"));
        }
    }
    None
}

/// Why `name` cannot be the name of a replica.
pub fn name_error(name: &str) -> Option<&'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    match name {
        "" => Some("it is empty"),
        _ if name.len() > 64 => Some("it is longer than 64 bytes"),
        _ if name.starts_with(['.', '-']) => Some("it begins with a dot or a dash"),
        _ if !name.bytes().all(is_allowed) => Some("it may contain only A-Z a-z 0-9 . _ and -"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn specs(count: usize) -> Vec<ReplicaSpec> {
        (0..count).map(|n| ReplicaSpec::new(format!("r{n}"), format!("/r{n}"))).collect()
    }

    #[test]
    fn a_quorum_is_at_least_a_majority_of_the_required_ones() {
        for (count, right) in [(1, 1..=1), (2, 2..=2), (3, 2..=3), (4, 3..=4), (5, 3..=5)] {
            for quorum in 0..=6 {
                let fault = validation_error(&specs(count), Some(quorum));
                assert_eq!(fault.is_none(), right.contains(&quorum), "{quorum} of {count}: {fault:?}");
            }
        }
    }

    #[test]
    fn sets_that_cannot_work_are_refused() {
        let mut twice = specs(2);
        twice[1].name = "r0".into();
        let mut same_place = specs(2);
        same_place[1].url = "/r0/".into();
        let mut mirrors = specs(2);
        mirrors.iter_mut().for_each(|spec| spec.role = ReplicaRole::Mirror);
        for wrong in [twice, same_place, mirrors, specs(17), vec![ReplicaSpec::new("../x", "/x")]] {
            assert!(validation_error(&wrong, None).is_some(), "{wrong:?}");
        }
        assert_eq!(validation_error(&specs(3), None), None);
    }
}
