//! Claims in the repository, which prevent two operators from running the same runbook at the same time.
//!
//! The last valid claim, `evidence/claims/<runbook>/<8 digits>`, says who is running the runbook. Hosts race
//! to create the next claim, and the loser finds the name taken.
//!
//! Anybody with write access to the store can put objects there, but that must not block a recovery. A claim
//! is therefore valid only if its number follows the others and it was signed by a maintainer or restorer,
//! the roles that can start runs. Invalid claims are skipped and reported. An operator can override a valid
//! claim.

use std::iter;

use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience, EvidenceError};
use engine::store::key::ObjectKey;
use engine::sys::parallel;
use serde::{Deserialize, Serialize};

use crate::runbook::error::RunbookError;
use crate::runbook::evidence::{RunArchive, parse_sequence_number};

/// Maximum gap between claim numbers. Without a limit, one claim could use up the number range.
const GAP_MAX: u64 = 100;
const NUMBER_MAX: u64 = 99_999_999;
/// Maximum numbers to try when invalid claims have taken the names.
const ATTEMPTS_MAX: u32 = 100;
/// Claims fetched concurrently, since the last valid claim may be followed by many invalid ones.
const CONCURRENCY: usize = 16;

/// The claim of a run on its runbook.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunClaim {
    pub run: String,
    /// The person running the runbook.
    pub operator: String,
    pub host: String,
    /// Whether the run has ended, so that the runbook is free.
    pub released: bool,
}

/// The state of the claims on a runbook.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ClaimStatus {
    /// The highest claim number in sequence; 0 if there are no claims.
    pub number: u64,
    /// The last valid claim.
    pub claim: Option<RunClaim>,
    /// Messages about the first few invalid objects, each with the key and the reason.
    pub ignored: Vec<String>,
}

/// The result of successfully claiming a runbook.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AcquiredClaim {
    /// The claim of another run or host that was overridden.
    pub overridden: Option<RunClaim>,
    /// See [`ClaimStatus`].
    pub ignored: Vec<String>,
}

impl RunArchive {
    pub(crate) fn claim_status(&self, runbook: &str) -> Result<ClaimStatus, EvidenceError> {
        let keys = evidence::list(&self.client, &claim_prefix(runbook))?;
        let mut status = ClaimStatus::default();
        let mut in_sequence = Vec::new();
        for key in &keys {
            let Some(number) = parse_sequence_number(key.split().1) else { continue };
            if number.saturating_sub(status.number) > GAP_MAX {
                let last = status.number;
                status.ignored.push(format!("{key} is ignored: its number does not follow {last:08}"));
                continue;
            }
            status.number = number;
            in_sequence.push(key);
        }
        in_sequence.reverse();
        // Try the newest claim on its own first, as it is usually valid.
        let (last, earlier) = in_sequence.split_at(in_sequence.len().min(1));
        'found: for keys in iter::once(last).chain(earlier.chunks(CONCURRENCY)) {
            for claim in self.trusted_claims(keys) {
                match claim {
                    Ok(claim) => {
                        status.claim = Some(claim);
                        break 'found;
                    }
                    Err(error) if error.is_invalid_object() => status.ignored.push(error.to_string()),
                    Err(error) => return Err(error),
                }
            }
        }
        status.ignored = evidence::summarise_ignored(status.ignored, &claim_prefix(runbook));
        Ok(status)
    }

    /// Fetches and verifies the claims at `keys` concurrently.
    fn trusted_claims(&self, keys: &[&ObjectKey]) -> Vec<Result<RunClaim, EvidenceError>> {
        parallel::map(CONCURRENCY, keys, |key| self.trusted_claim(key))
    }

    /// Fetches a claim, requiring a signature from a key slot that may run runbooks.
    fn trusted_claim(&self, key: &ObjectKey) -> Result<RunClaim, EvidenceError> {
        let found = evidence::get_trusted(&self.client, &self.keyring, key, Role::Maintainer)?;
        Ok(found.record.body)
    }

    /// Claims a runbook for a run. Fails if another run holds the claim, unless `force` is set.
    pub fn claim(
        &self,
        runbook: &str,
        claim: &RunClaim,
        force: bool,
        time: Timestamp,
    ) -> Result<AcquiredClaim, RunbookError> {
        for _ in 0..ATTEMPTS_MAX {
            let ClaimStatus { number, claim: current, ignored } = self.claim_status(runbook)?;
            let is_ours = |current: &RunClaim| current.run == claim.run && current.host == claim.host;
            let current = current.filter(|present| !present.released);
            if current.as_ref().is_some_and(is_ours) {
                return Ok(AcquiredClaim { overridden: None, ignored });
            }
            if let Some(current) = current.as_ref().filter(|_| !force) {
                return Err(busy_error(runbook, current));
            }
            let key = claim_key(runbook, number)?;
            match self.put(&key, EvidenceAudience::Everyone, time, claim) {
                Ok(()) => return Ok(AcquiredClaim { overridden: current, ignored }),
                // An invalid claim must not block anybody, so try the next number.
                Err(EvidenceError::AlreadyExists { .. }) if self.trusted_claim(&key).is_err() => {}
                Err(EvidenceError::AlreadyExists { .. }) => {
                    let what = format!(
                        "somebody else started {runbook} at the same moment; see `lifeboat runbook \
                         status`, then try again"
                    );
                    return Err(RunbookError::Busy { message: what });
                }
                Err(error) => return Err(error.into()),
            }
        }
        Err(names_exhausted(runbook).into())
    }

    pub fn release(&self, runbook: &str, run: &str, time: Timestamp) -> Result<(), EvidenceError> {
        for _ in 0..ATTEMPTS_MAX {
            let status = self.claim_status(runbook)?;
            let Some(current) = status.claim.filter(|present| present.run == run && !present.released) else {
                return Ok(());
            };
            let key = claim_key(runbook, status.number)?;
            match self.put(&key, EvidenceAudience::Everyone, time, &RunClaim { released: true, ..current }) {
                // Check again: either somebody else now holds the claim, or the next number must be tried.
                Err(EvidenceError::AlreadyExists { .. }) => {}
                result => return result,
            }
        }
        Err(names_exhausted(runbook))
    }
}

fn names_exhausted(runbook: &str) -> EvidenceError {
    let what = "cannot find an unused name for the claim".to_owned();
    EvidenceError::Encode { key: claim_prefix(runbook), reason: what }
}

fn claim_prefix(runbook: &str) -> String {
    format!("{EVIDENCE_PREFIX}claims/{runbook}/")
}

/// The key of the claim after `number`.
fn claim_key(runbook: &str, number: u64) -> Result<ObjectKey, EvidenceError> {
    if number >= NUMBER_MAX {
        let what = "no claim number is left".to_owned();
        return Err(EvidenceError::Encode { key: claim_prefix(runbook), reason: what });
    }
    evidence::key(EVIDENCE_PREFIX, &["claims", runbook, &format!("{:08}", number + 1)])
}

fn busy_error(runbook: &str, current: &RunClaim) -> RunbookError {
    let RunClaim { run, operator, host, .. } = current;
    RunbookError::Busy {
        message: format!(
            "{operator} on {host} is already running {runbook} (run {run}); watch it with `lifeboat \
             runbook status {run}`, or take it over with `lifeboat runbook resume {run} --take-over \
             --reason …`; if that run no longer exists, start another with `lifeboat runbook run \
             {runbook} --another --reason …`"
        ),
    }
}

#[cfg(test)]
mod tests {

    use engine::base::limits::RECORD_MAX_BYTES;
    use engine::base::role::Role;
    use engine::repo::objects::evidence::{self, EVIDENCE_PREFIX, EvidenceAudience};
    use engine::store::key::ObjectKey;

    use super::{ClaimStatus, RunClaim};
    use crate::runbook::error::RunbookError;
    use crate::runbook::evidence::RunArchive;
    use crate::runbook::fixture::{Site, TIME};

    impl Site {
        /// Writes a claim under that number, whatever stands there.
        fn forge(&self, archive: &RunArchive, number: u64, claim: &RunClaim) {
            archive.put(&key(number), EvidenceAudience::Everyone, TIME, claim).unwrap();
        }
    }

    fn key(number: u64) -> ObjectKey {
        evidence::key(EVIDENCE_PREFIX, &["claims", "r", &format!("{number:08}")]).unwrap()
    }

    fn claim(run: &str, host: &str) -> RunClaim {
        RunClaim { run: run.into(), operator: "olga".into(), host: host.into(), released: false }
    }

    #[test]
    fn a_writers_claim_keeps_nobody_off_whatever_its_number() {
        let fixture = Site::new();
        let (writer, here) = (fixture.archive(Role::Writer, "web1"), fixture.archive(Role::Maintainer, "a"));
        for number in [1, 2, 99_999_999] {
            fixture.forge(&writer, number, &claim("evil", "web1"));
        }
        let claimed = here.claim("r", &claim("r-1", "a"), false, TIME).unwrap();
        assert_eq!((claimed.overridden, claimed.ignored.len()), (None, 3), "{:?}", claimed.ignored);
        assert!(claimed.ignored[0].contains("99999999 is ignored"), "{:?}", claimed.ignored);
        assert!(claimed.ignored[1].contains("only a maintainer"), "{:?}", claimed.ignored);
        fixture.forge(&writer, 4, &RunClaim { released: true, ..claim("r-1", "a") });
        let there = fixture.archive(Role::Maintainer, "b");
        let error = there.claim("r", &claim("r-2", "b"), false, TIME).unwrap_err();
        assert!(
            matches!(&error, RunbookError::Busy { message: what } if what.contains("run r-1")),
            "{error}"
        );
        here.release("r", "r-1", TIME).unwrap();
        assert_eq!(there.claim("r", &claim("r-2", "b"), false, TIME).unwrap().overridden, None);
        assert_eq!(here.claim_status("r").unwrap().claim, Some(claim("r-2", "b")));
    }

    #[test]
    fn what_anybody_could_put_there_is_passed_by() {
        let fixture = Site::new();
        let here = fixture.archive(Role::Maintainer, "a");
        fixture.client.create(&key(1), "rubbish".into()).unwrap();
        let claimed = here.claim("r", &claim("r-1", "a"), false, TIME).unwrap();
        assert!(claimed.ignored[0].contains("is not valid evidence"), "{:?}", claimed.ignored);
        assert_eq!(here.claim_status("r").unwrap().number, 2);
    }

    #[test]
    fn an_object_too_large_for_a_claim_keeps_nobody_off_and_hides_no_claim() {
        let fixture = Site::new();
        let (here, there) = (fixture.archive(Role::Maintainer, "a"), fixture.archive(Role::Maintainer, "b"));
        let huge = || bytes::Bytes::from(vec![0u8; RECORD_MAX_BYTES as usize + 1]);
        fixture.client.create(&key(1), huge()).unwrap();
        let claimed = here.claim("r", &claim("r-1", "a"), false, TIME).unwrap();
        assert!(claimed.ignored[0].contains("00000001 is not valid evidence"), "{:?}", claimed.ignored);
        fixture.client.create(&key(3), huge()).unwrap();
        let error = there.claim("r", &claim("r-2", "b"), false, TIME).unwrap_err();
        assert!(
            matches!(&error, RunbookError::Busy { message: what } if what.contains("run r-1")),
            "{error}"
        );
        here.release("r", "r-1", TIME).unwrap();
        there.claim("r", &claim("r-2", "b"), false, TIME).unwrap();
    }

    #[test]
    fn a_claim_beneath_many_that_do_not_count_is_found_and_those_are_told_of_in_few_words() {
        let fixture = Site::new();
        let here = fixture.archive(Role::Maintainer, "a");
        here.claim("r", &claim("r-1", "a"), false, TIME).unwrap();
        for number in 2..=60 {
            fixture.client.create(&key(number), "rubbish".into()).unwrap();
        }
        let ClaimStatus { number, claim: present, ignored } = here.claim_status("r").unwrap();
        assert_eq!((number, present, ignored.len()), (60, Some(claim("r-1", "a")), 4), "{ignored:?}");
        assert!(ignored[0].contains("00000060") && ignored[3].starts_with("56 more"), "{ignored:?}");
    }

    #[test]
    fn a_maintainers_claim_far_beyond_the_others_does_not_count_and_a_lost_one_hides_none() {
        let fixture = Site::new();
        let here = fixture.archive(Role::Maintainer, "a");
        fixture.forge(&here, 99_999_999, &claim("evil", "b"));
        assert_eq!(here.claim("r", &claim("r-1", "a"), false, TIME).unwrap().ignored.len(), 1);
        here.release("r", "r-1", TIME).unwrap();
        here.claim("r", &claim("r-2", "a"), false, TIME).unwrap();
        fixture.client.block_on(fixture.client.store().delete(&key(2))).unwrap();
        let ClaimStatus { number, claim: present, .. } = here.claim_status("r").unwrap();
        assert_eq!((number, present), (3, Some(claim("r-2", "a"))));
    }

    #[test]
    fn a_claim_that_counts_is_passed_over_only_on_demand_and_that_is_told() {
        let fixture = Site::new();
        let (here, there) = (fixture.archive(Role::Maintainer, "a"), fixture.archive(Role::Maintainer, "b"));
        here.claim("r", &claim("r-1", "a"), false, TIME).unwrap();
        assert!(there.claim("r", &claim("r-1", "b"), false, TIME).is_err());
        let claimed = there.claim("r", &claim("r-1", "b"), true, TIME).unwrap();
        assert_eq!(claimed.overridden, Some(claim("r-1", "a")));
        assert_eq!(there.claim("r", &claim("r-1", "b"), true, TIME).unwrap().overridden, None);
    }
}
