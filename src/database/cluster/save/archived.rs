//! Finds out whether anything after a base backup can be recovered.
//!
//! Settings prove nothing: the program may have moved, or an upgrade may have left the archiver's files behind. So
//! the backup waits until the repository has its last segment, and compares the archiver's key and addresses with
//! the job's.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use engine::repo::snapshot::attachment::{Attachment, ContributeError, KeyRejection};
use engine::repo::wal::base::{ARCHIVER, WAL_IS_FOREIGN};
use engine::repo::wal::name::{Lsn, segment_name};
use zeroize::Zeroizing;

use crate::client::io_context;
use crate::cluster::archiver::{self, ADDRESSES_FILE, ArchiveSettings, DIRECTORY, KEY_FILE};
use crate::cluster::configuration::ConfigReader as _;
use crate::cluster::save::{BaseBackupWriter, WalExtent};
use crate::postgres::session::literal;

const WAL_LABEL: &str = "the archived WAL";
/// How long the archiver may make no progress; longer than an idle primary takes to finish a segment.
const STALL_TIMEOUT: Duration = Duration::from_secs(90);
/// The server tries this many times, and then waits for a minute.
const FAILURES_MAX: u64 = 3;
const POLL_INTERVALS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

impl BaseBackupWriter<'_> {
    /// `is_here` is true if the server is on this machine, and so reaches the stores by the job's addresses.
    pub(super) fn verify_archiving(
        &mut self,
        into: &mut Attachment,
        extent: Option<WalExtent>,
        is_here: bool,
    ) -> Result<(), ContributeError> {
        let archiving: ArchiveSettings = self.session.query_json(archiver::QUERY)?;
        let mut faults = Vec::new();
        let is_ours = archiving
            .command
            .as_deref()
            .is_some_and(|command| command.contains(&format!("{DIRECTORY}/push")));
        if !archiving.is_on() {
            faults.push("the server does not archive its WAL with Lifeboat".to_owned());
        } else if is_ours {
            faults.extend(self.check_archiver_files(into, is_here)?);
        }
        if let Some(extent) = extent {
            let mut has_diverged = self.is_behind_archive(extent)?;
            if faults.is_empty() && !has_diverged {
                faults.extend(self.wait_for_wal(extent, is_ours)?);
                // The WAL has also diverged if archiving failed for a segment name that the repository already has.
                let name = segment_name(
                    extent.timeline,
                    extent.end.segment_before(self.facts.size_bits()),
                    self.facts.size_bits(),
                );
                has_diverged = !faults.is_empty()
                    && self.sink.has_wal_file(self.system(), &name).map_err(io_context(WAL_LABEL))?;
            }
            if has_diverged {
                into.details.insert(WAL_IS_FOREIGN.into(), "true".into());
                self.sink.report_omission(&format!(
                    "database {}: {}",
                    self.source.spec.name,
                    archiver::FOREIGN_WAL_MESSAGE
                ));
                return Ok(());
            }
        }
        for what in faults {
            self.sink.report_omission(&format!(
                "database {}: {what}, so changes after this backup may not be recoverable; run `lifeboat wal setup --apply`",
                self.source.spec.name
            ));
        }
        Ok(())
    }

    fn system(&self) -> u64 {
        self.facts.system.parse().unwrap_or_default()
    }

    /// True if the repository has more of the timeline than this primary has written.
    fn is_behind_archive(&mut self, extent: WalExtent) -> Result<bool, ContributeError> {
        if self.facts.is_standby {
            return Ok(false);
        }
        let end =
            self.sink.archived_wal_end(self.system(), extent.timeline).map_err(io_context(WAL_LABEL))?;
        let written: Lsn = self.session.query_json(archiver::POSITION_QUERY)?;
        Ok(end > written.0)
    }

    fn check_archiver_files(
        &mut self,
        into: &mut Attachment,
        is_here: bool,
    ) -> Result<Vec<String>, ContributeError> {
        if !self.facts.is_superuser {
            return self
                .key
                .take()
                .map_or(Ok(None), |key| self.check_archiver_key(&key, into, false))
                .map(Vec::from_iter);
        }
        let mut read = |name: &str| self.session.read(&Path::new(DIRECTORY).join(name)).map(Zeroizing::new);
        let (Some(key), Some(addresses)) = (read(KEY_FILE), read(ADDRESSES_FILE)) else {
            return Ok(vec!["the archiver's files are missing from the data directory".to_owned()]);
        };
        // The server treats a missing program as a crash, and does not count it as a failure.
        let script = read("push").map(|text| String::from_utf8_lossy(&text).into_owned()).unwrap_or_default();
        let call = script.lines().find_map(|line| line.strip_prefix("exec ")?.split_once(" wal push"));
        if let Some((program, _)) = call.filter(|(program, _)| program.starts_with('/'))
            && self.session.try_query(&format!("SELECT pg_stat_file({})", literal(program)))?.is_none()
        {
            return Ok(vec![format!(
                "the server cannot archive, because it cannot find the program {program}"
            )]);
        }
        let stores = self.source.spec.stores.iter().filter(|_| is_here);
        let stores = stores.map(|url| archiver::address(url, &self.layout).unwrap_or_else(|| url.clone()));
        let missing = archiver::missing_store(&String::from_utf8_lossy(&addresses), stores);
        Ok(self.check_archiver_key(&key, into, is_here)?.into_iter().chain(missing).collect())
    }

    /// A server on another machine archives with that machine's key, which is recorded.
    fn check_archiver_key(
        &self,
        key: &[u8],
        into: &mut Attachment,
        is_here: bool,
    ) -> Result<Option<String>, ContributeError> {
        let objection = match self.sink.check_archiver_key(key).map_err(io_context("the archiver's key"))? {
            Some(KeyRejection::OtherHost { theirs, .. }) if !is_here => {
                into.details.insert(ARCHIVER.into(), theirs);
                None
            }
            objection => objection,
        };
        Ok(objection.map(|why| format!("the archiver's key {why}")))
    }

    /// Waits for the end of `extent` to reach the repository, and returns the reason if it does not. A third-party archive
    /// command may forward the segment after the server has counted it as archived.
    fn wait_for_wal(&mut self, extent: WalExtent, is_ours: bool) -> Result<Option<String>, ContributeError> {
        let (size_bits, system) = (self.facts.size_bits(), self.system());
        let last = extent.end.segment_before(size_bits);
        let name = segment_name(extent.timeline, last, size_bits);
        // A standby cannot switch segments, and an idle primary does not.
        let earlier =
            (1..=extent.timeline).rev().take(2).map(|timeline| segment_name(timeline, last - 1, size_bits));
        let proofs: Vec<String> =
            [name.clone()].into_iter().chain(earlier.filter(|_| self.facts.is_standby)).collect();
        let is_waiting = if self.facts.is_superuser && !self.facts.is_standby {
            format!("EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name = '{name}.ready')")
        } else {
            "NULL".to_owned()
        };
        let query = format!(
            "SELECT json_build_array({is_waiting}, archived_count, failed_count) FROM pg_stat_archiver"
        );
        // The counts when the archiver last stored anything, and the time.
        let (mut progress, mut pause) = (None::<(u64, u64, Instant)>, POLL_INTERVALS.0);
        while !self.sink.is_interrupted() {
            let (is_waiting, stored, failures): (Option<bool>, u64, u64) = self.session.query_json(&query)?;
            for proof in proofs.iter().filter(|_| is_waiting != Some(true)) {
                if self.sink.has_wal_file(system, proof).map_err(io_context(WAL_LABEL))? {
                    return Ok(None);
                }
            }
            progress = progress.filter(|(before, ..)| *before == stored);
            let (_, failures_before, since) = *progress.get_or_insert((stored, failures, Instant::now()));
            if is_waiting == Some(false) && (is_ours || since.elapsed() > STALL_TIMEOUT / 3) {
                return Ok(Some(format!("the server has archived {name}, but not into this repository")));
            }
            if failures >= failures_before + FAILURES_MAX - 1 && since.elapsed() > POLL_INTERVALS.1 * 8 {
                return Ok(Some(format!("the server cannot archive {name} (see the server log)")));
            }
            if since.elapsed() > STALL_TIMEOUT {
                return Ok(Some(format!("the WAL segment {name} has not reached the repository")));
            }
            thread::sleep(pause);
            pause = (pause * 3 / 2).min(POLL_INTERVALS.1);
        }
        Ok(None)
    }
}
