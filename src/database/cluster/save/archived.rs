//! Finds out whether anything after a base backup can be recovered.
//!
//! Settings prove nothing: the program may have moved, or an upgrade may have left the archiver's files behind. So
//! the backup waits until the repository has its last segment, and compares the archiver's key and addresses with
//! the job's.

use std::thread;
use std::time::{Duration, Instant};

use engine::repo::snapshot::attachment::{Attachment, ContributeError, KeyRejection};
use engine::repo::wal::base::{ARCHIVER_HOST_KEY, WAL_IS_FOREIGN_KEY};
use engine::repo::wal::name::{Lsn, segment_name};
use zeroize::Zeroizing;

use crate::client::io_context;
use crate::cluster::archiver::{
    self, ADDRESSES_FILE, ArchiveSettings, ArchiverLocation, KEY_FILE, SCRIPT_FILE,
};
use crate::cluster::configuration::ConfigReader as _;
use crate::cluster::save::{ArchiverSigner, BaseBackupWriter, WalExtent};
use crate::postgres::session::literal;

const WAL_LABEL: &str = "the archived WAL";
/// How long the archiver may make no progress; longer than an idle primary takes to finish a segment.
const STALL_TIMEOUT: Duration = Duration::from_secs(90);
/// The server tries this many times, and then waits for a minute.
const FAILURES_MAX: u64 = 3;
const POLL_INTERVALS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

impl BaseBackupWriter<'_> {
    /// `is_local` is true if the server is on this machine, and so reaches the stores by the job's addresses.
    pub(super) fn verify_archiving(
        &mut self,
        attachment: &mut Attachment,
        extent: Option<WalExtent>,
        is_local: bool,
    ) -> Result<(), ContributeError> {
        let archiving: ArchiveSettings = self.session.query_json(archiver::SETTINGS_QUERY)?;
        let mut problems = Vec::new();
        let is_ours = archiving.runs_own_script();
        if !archiving.is_enabled() {
            problems.push("the server does not archive its WAL with Lifeboat".to_owned());
        } else if is_ours {
            problems.extend(self.check_archiver_files(attachment, is_local)?);
        }
        if let Some(extent) = extent {
            let mut has_diverged = self.is_behind_archive(extent)?;
            if problems.is_empty() && !has_diverged {
                problems.extend(self.wait_for_wal(extent, is_ours)?);
                // The WAL has also diverged if archiving failed for a segment name that the repository already has.
                let name = segment_name(
                    extent.timeline,
                    extent.end.segment_before(self.facts.size_bits()),
                    self.facts.size_bits(),
                );
                has_diverged = !problems.is_empty()
                    && self.sink.has_wal_file(self.system_id(), &name).map_err(io_context(WAL_LABEL))?;
            }
            if has_diverged {
                attachment.details.insert(WAL_IS_FOREIGN_KEY.into(), "true".into());
                self.sink.report_omission(&format!(
                    "database {}: {}",
                    self.source.spec.name,
                    archiver::FOREIGN_WAL_MESSAGE
                ));
                return Ok(());
            }
        }
        for problem in problems {
            self.sink.report_omission(&format!(
                "database {0}: {problem}, so changes after this backup may not be recoverable; run `lifeboat wal setup {0} --apply`",
                self.source.spec.name
            ));
        }
        Ok(())
    }

    fn system_id(&self) -> u64 {
        self.facts.system.parse().unwrap_or_default()
    }

    /// True if the repository has more of the timeline than this primary has written.
    fn is_behind_archive(&mut self, extent: WalExtent) -> Result<bool, ContributeError> {
        if self.facts.is_standby {
            return Ok(false);
        }
        let end =
            self.sink.archived_wal_end(self.system_id(), extent.timeline).map_err(io_context(WAL_LABEL))?;
        let written_lsn: Lsn = self.session.query_json(archiver::POSITION_QUERY)?;
        Ok(end > written_lsn.0)
    }

    fn check_archiver_files(
        &mut self,
        attachment: &mut Attachment,
        is_local: bool,
    ) -> Result<Vec<String>, ContributeError> {
        if !self.facts.is_superuser {
            return match self.archiver_signer.take() {
                Some(ArchiverSigner::Key(key)) => {
                    self.warn_of(&ArchiverLocation::Exposed);
                    self.check_archiver_key(&key, attachment, false).map(Vec::from_iter)
                }
                Some(ArchiverSigner::Host(host)) => {
                    attachment.details.insert(ARCHIVER_HOST_KEY.into(), host);
                    Ok(Vec::new())
                }
                None => Ok(Vec::new()),
            };
        }
        let location = ArchiverLocation::find(|path| self.session.read(path));
        let mut read = |name: &str| self.session.read(&location.directory()?.join(name)).map(Zeroizing::new);
        let (Some(key), Some(addresses), Some(script)) =
            (read(KEY_FILE), read(ADDRESSES_FILE), read(SCRIPT_FILE))
        else {
            return Ok(vec![
                location.fault().unwrap_or_else(|| "the archiver's files are missing".to_owned()),
            ]);
        };
        self.warn_of(&location);
        // The server treats a missing program as a crash, and does not count it as a failure.
        let script = String::from_utf8_lossy(&script);
        let call = script.lines().find_map(|line| line.strip_prefix("exec ")?.split_once(" wal push"));
        if let Some((program, _)) = call.filter(|(program, _)| program.starts_with('/'))
            && self.session.try_query(&format!("SELECT pg_stat_file({})", literal(program)))?.is_none()
        {
            return Ok(vec![format!(
                "the server cannot archive, because it cannot find the program {program}"
            )]);
        }
        let stores = self.source.spec.stores.iter().filter(|_| is_local);
        let stores =
            stores.map(|url| archiver::store_address(url, &self.layout).unwrap_or_else(|| url.clone()));
        let missing = archiver::missing_store(&String::from_utf8_lossy(&addresses), stores);
        Ok(self.check_archiver_key(&key, attachment, is_local)?.into_iter().chain(missing).collect())
    }

    /// The backup is whole nevertheless; `status` on the server's machine keeps the problem open.
    fn warn_of(&mut self, location: &ArchiverLocation) {
        if let Some(fault) = location.fault() {
            let name = &self.source.spec.name;
            self.sink
                .warn(&format!("database {name}: {fault}; run `lifeboat wal setup --apply` on its machine"));
        }
    }

    /// A server on another machine archives with that machine's key, which is recorded.
    fn check_archiver_key(
        &self,
        key: &[u8],
        attachment: &mut Attachment,
        is_local: bool,
    ) -> Result<Option<String>, ContributeError> {
        let rejection = match self.sink.check_archiver_key(key).map_err(io_context("the archiver's key"))? {
            Some(KeyRejection::OtherHost { key_host: theirs, .. }) if !is_local => {
                attachment.details.insert(ARCHIVER_HOST_KEY.into(), theirs);
                None
            }
            objection => objection,
        };
        Ok(rejection.map(|why| format!("the archiver's key {why}")))
    }

    /// Waits for the end of `extent` to reach the repository, and returns the reason if it does not. A third-party archive
    /// command may forward the segment after the server has counted it as archived.
    fn wait_for_wal(&mut self, extent: WalExtent, is_ours: bool) -> Result<Option<String>, ContributeError> {
        let (size_bits, system) = (self.facts.size_bits(), self.system_id());
        let last_segment = extent.end.segment_before(size_bits);
        let name = segment_name(extent.timeline, last_segment, size_bits);
        // A standby cannot switch segments, and an idle primary does not.
        let previous_segments = (1..=extent.timeline)
            .rev()
            .take(2)
            .map(|timeline| segment_name(timeline, last_segment - 1, size_bits));
        let awaited_segments: Vec<String> =
            [name.clone()].into_iter().chain(previous_segments.filter(|_| self.facts.is_standby)).collect();
        let is_waiting = if self.facts.is_superuser && !self.facts.is_standby {
            format!("EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name = '{name}.ready')")
        } else {
            "NULL".to_owned()
        };
        let query = format!(
            "SELECT json_build_array({is_waiting}, archived_count, failed_count) FROM pg_stat_archiver"
        );
        // The counts when the archiver last stored anything, and the time.
        let (mut progress, mut poll_interval) = (None::<(u64, u64, Instant)>, POLL_INTERVALS.0);
        while !self.sink.is_interrupted() {
            let (is_waiting, archived_count, failed_count): (Option<bool>, u64, u64) =
                self.session.query_json(&query)?;
            for segment in awaited_segments.iter().filter(|_| is_waiting != Some(true)) {
                if self.sink.has_wal_file(system, segment).map_err(io_context(WAL_LABEL))? {
                    return Ok(None);
                }
            }
            progress = progress.filter(|(before, ..)| *before == archived_count);
            let (_, failures_before, since) =
                *progress.get_or_insert((archived_count, failed_count, Instant::now()));
            if is_waiting == Some(false) && (is_ours || since.elapsed() > STALL_TIMEOUT / 3) {
                return Ok(Some(format!("the server has archived {name}, but not into this repository")));
            }
            if failed_count >= failures_before + FAILURES_MAX - 1 && since.elapsed() > POLL_INTERVALS.1 * 8 {
                return Ok(Some(format!("the server cannot archive {name} (see the server log)")));
            }
            if since.elapsed() > STALL_TIMEOUT {
                return Ok(Some(format!("the WAL segment {name} has not reached the repository")));
            }
            thread::sleep(poll_interval);
            poll_interval = (poll_interval * 3 / 2).min(POLL_INTERVALS.1);
        }
        Ok(None)
    }
}
