//! Replays archived WAL on a restored base backup.
//!
//! A private server, which accepts no logins, does the replay. It needs neither a key nor a network: its
//! `restore_command` only tells us which segment it wants next, and we put that into `pg_wal`. Each segment is
//! inspected first. If it needs other limits than the server has, the server is started again with those.
//!
//! The result counts only if the new timeline begins exactly where the WAL was found to end: PostgreSQL 12 accepts
//! connections wherever the WAL runs out.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;

use engine::base::monitor::MonitorEvent;
use engine::repo::wal::archive::WalArchive;
use engine::repo::wal::authors::WalReader;
use engine::repo::wal::base::BackupSpan;
use engine::repo::wal::control::{ControlFile, ServerLimits};
use engine::repo::wal::error::WalError;
use engine::repo::wal::inspect::{ReplayInspector, ReplayNeeds};
use engine::repo::wal::name::{Lsn, WalFile, WalObject, history_name};
use engine::repo::wal::records::WalSegmentHeader;
use engine::repo::wal::stream::{ReplayRange, read_in_order};
use engine::repo::wal::tablespace::MaskedRecords;
use engine::sys::owner::AccountIds;
use machine::action::recovery::{ClusterRole, WalReplay};

use crate::cluster::recover::RecoveryContext;
use crate::cluster::recover::directory::{entry_names, remove};
use crate::cluster::recover::fetch::{StagedBackup, link_tablespace, write_private};
use crate::cluster::recover::server::{
    FATAL_STATUS, NOT_ARCHIVED_STATUS, RESTORE_COMMAND, RecoveryServer, ServerRun,
};
use crate::cluster::recover::target::TargetCluster;
use crate::error::{LoadError, cannot};
use crate::manifest::layout::EXCLUDED_PREFIX;

/// Segments that wait on disk for the server.
const PREFETCH_SEGMENTS: usize = 2;
/// The WAL does not record the limit on replication origins, and a high one costs little.
pub(crate) const REPLICATION_ORIGINS: u64 = 4096;

/// The outcome of a replay.
pub(crate) struct ReplayOutcome {
    /// The limits at its end.
    pub limits: ServerLimits,
    /// False if no replay ran, so the server replays the backup's own WAL at its first real start.
    pub has_run: bool,
    /// True if the WAL created an unlogged table, or made a table unlogged.
    pub has_new_unlogged: bool,
    /// What a server with the default settings needs for segments of this size.
    pub wal_size_settings: Vec<(&'static str, String)>,
}

/// The server rejects WAL sizes below two segments, and its defaults assume 16 MiB segments.
fn wal_size_settings(wal_dir: &Path) -> Vec<(&'static str, String)> {
    let bytes = segment_names(wal_dir)
        .first()
        .and_then(|name| wal_dir.join(name).metadata().ok())
        .map_or(0, |stat| stat.len());
    let sizes = [("min_wal_size", 2 * (bytes >> 20), 80), ("max_wal_size", 4 * (bytes >> 20), 1024)];
    sizes
        .into_iter()
        .filter(|(_, mib, usual)| mib > usual)
        .map(|(name, mib, _)| (name, format!("{mib}MB")))
        .collect()
}

/// A segment that is written under a temporary name.
struct StagedSegment {
    name: String,
    needs: ReplayNeeds,
}

/// The setting that limits replication origins.
pub(crate) fn origins_setting(major: u32) -> &'static str {
    if major < 18 { "max_replication_slots" } else { "max_active_replication_origins" }
}

/// Settings that isolate a server and keep it from changing any data.
pub(crate) fn isolation_settings(major: u32) -> BTreeMap<String, String> {
    let mut options =
        vec![("listen_addresses", ""), ("unix_socket_directories", "."), ("unix_socket_group", "")];
    options.extend([
        ("archive_command", ""),
        ("autovacuum", "off"),
        ("max_logical_replication_workers", "0"),
    ]);
    options.extend([
        ("logging_collector", "off"),
        ("log_destination", "stderr"),
        ("log_min_messages", "warning"),
    ]);
    options.extend([("log_line_prefix", ""), ("log_checkpoints", "off")]);
    options.extend((major >= 15).then_some(("archive_library", "")));
    options.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn temp_path(wal_dir: &Path, name: &str) -> PathBuf {
    wal_dir.join(format!("{EXCLUDED_PREFIX}.{name}"))
}

/// Renames a temporary file into `pg_wal`, and marks it as already archived.
fn publish(owner: AccountIds, wal_dir: &Path, name: &str) -> Result<(), LoadError> {
    let publish = || {
        fs::write(wal_dir.join(format!("archive_status/{name}.done")), "")?;
        fs::rename(temp_path(wal_dir, name), wal_dir.join(name))
    };
    owner.run_as(publish).map_err(cannot("write", &wal_dir.join(name)))
}

fn write_temp(owner: AccountIds, wal_dir: &Path, name: &str, contents: &[u8]) -> Result<(), LoadError> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let path = temp_path(wal_dir, name);
    let write = || {
        fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path)?
            .write_all(contents)
    };
    owner.run_as(write).map_err(cannot("write", &path))
}

/// The names of the segments in `wal_dir`, in the order of their positions.
fn segment_names(wal_dir: &Path) -> Vec<String> {
    let all = entry_names(wal_dir).into_iter().filter_map(|name| name.into_string().ok());
    let mut all: Vec<String> =
        all.filter(|name| matches!(WalFile::parse(name), Some(WalFile::Segment(_)))).collect();
    all.sort_by(|one, other| one[8..].cmp(&other[8..]));
    all
}

struct WalReplayer<'r, 'a> {
    target: &'r mut TargetCluster<'a>,
    context: &'r RecoveryContext<'r>,
    /// The limits at the current WAL position, and those that the server needs to replay everything up to it.
    limits: ServerLimits,
    required_limits: ServerLimits,
    needs_libraries: bool,
    /// The timeline of the backup's checkpoint.
    first_timeline: u32,
    /// True if the server must be restarted with other settings or mounts.
    needs_restart: bool,
}

pub(crate) fn replay(
    target: &mut TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    staged_backup: &StagedBackup,
    context: &RecoveryContext<'_>,
) -> Result<ReplayOutcome, LoadError> {
    let (recovery, owner, wal_dir, limits) =
        (target.recovery, target.owner, target.wal_staging(), staged_backup.control.limits);
    let size_settings = wal_size_settings(&wal_dir);
    let Some(base) = BackupSpan::of(context.dump, context.snapshot.finished) else {
        return Ok(ReplayOutcome {
            limits,
            has_run: false,
            has_new_unlogged: false,
            wal_size_settings: size_settings,
        });
    };
    let to_consistency = ReplayRange {
        system: base.system,
        timeline: base.timeline,
        from: base.end,
        to: base.end,
        makes_tablespaces: false,
    };
    let replay = recovery.replay.clone().unwrap_or(WalReplay { stretch: to_consistency, record: None });
    let repository = context.browse.repository.repository();
    let archive = recovery
        .replay
        .as_ref()
        .map(|_| WalArchive::load(repository, base.system)?.validated(repository))
        .transpose()?;
    let (histories, archived) =
        archive.as_ref().map(|log| replay.stretch.files(log)).transpose()?.unwrap_or_default();

    let first_timeline = staged_backup.control.timeline;
    let mut replayer = WalReplayer {
        target,
        context,
        limits,
        required_limits: limits,
        needs_libraries: false,
        first_timeline,
        needs_restart: false,
    };
    // A server that is started on the backup itself replays all of the backup's WAL.
    let mut inspector =
        ReplayInspector::new(base.start, if archived.is_empty() { Lsn(u64::MAX) } else { replay.stretch.to });
    let precedes_archive = |name: &String| archived.first().is_none_or(|first| name[8..] < first.name[8..]);
    for name in segment_names(&wal_dir).into_iter().filter(precedes_archive) {
        let mut segment = fs::read(wal_dir.join(&name)).map_err(cannot("read", &wal_dir.join(&name)))?;
        let (needs, has_changed) = inspector.process(&mut segment);
        if has_changed {
            write_private(owner, &wal_dir.join(name), &segment)?;
        }
        replayer.apply_requirements(needs, false)?;
    }
    if recovery.replay.is_none() && inspector.masked.is_empty() {
        return Ok(ReplayOutcome {
            limits: replayer.limits,
            has_run: false,
            has_new_unlogged: false,
            wal_size_settings: size_settings,
        });
    }
    let init_forks_before = init_forks(replayer.target);
    context.browse.monitor.event(MonitorEvent::Stage("replaying the WAL"));
    let reader = WalReader::open(repository, Some(context.snapshot), context.trusts_removed_keys)?;
    let interrupt = context.browse.interrupt;
    // The new timeline must get an unused number.
    for history in histories {
        write_temp(owner, &wal_dir, &history.name, &reader.read(history)?)?;
        publish(owner, &wal_dir, &history.name)?;
    }
    // A target before a fork may be in the new timeline's first file. The server then looks for prepared
    // transactions in the old one's.
    let target_timeline =
        archive.iter().flat_map(|log| &log.timelines).find(|line| line.timeline == replay.stretch.timeline);
    let timeline_prefix =
        format!("{:08X}", target_timeline.map_or(base.timeline, |line| line.timeline_at(replay.stretch.to)));
    let old_timeline_copy = archived
        .last()
        .filter(|last| !last.name.starts_with(&timeline_prefix))
        .map(|last| (&last.name, timeline_prefix + &last.name[8..]));
    let (sender, receiver) = sync_channel(PREFETCH_SEGMENTS);
    let (run, masked) = thread::scope(|scope| {
        let (wal_dir, reader, archived) = (&wal_dir, &reader, &archived);
        let feeder = scope.spawn(move || {
            let feed = |stored: &WalObject, mut segment: Vec<u8>| {
                let (needs, _) = inspector.process(&mut segment);
                let mut written = write_temp(owner, wal_dir, &stored.name, &segment);
                if let Some((_, old_timeline_copy)) =
                    old_timeline_copy.as_ref().filter(|(last, _)| **last == stored.name)
                {
                    written = written.and(
                        write_temp(owner, wal_dir, old_timeline_copy, &segment)
                            .and_then(|()| publish(owner, wal_dir, old_timeline_copy)),
                    );
                }
                Ok::<_, WalError>(
                    sender.send(written.map(|()| StagedSegment { name: stored.name.clone(), needs })).is_ok(),
                )
            };
            if let Err(error) = read_in_order(reader, archived, interrupt, feed) {
                let _ = sender.send(Err(error.into()));
            }
            inspector.masked
        });
        let run = replayer.serve(server, &replay, archived, receiver);
        (run, feeder.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    replayer.verify_target_reached(&run?, &replay)?;
    replayer.clean_up(&masked)?;
    let has_new_unlogged = !init_forks(replayer.target).is_subset(&init_forks_before);
    Ok(ReplayOutcome {
        limits: replayer.limits,
        has_run: true,
        has_new_unlogged,
        wal_size_settings: size_settings,
    })
}

/// The file that each unlogged relation is reset to.
fn init_forks(target: &TargetCluster<'_>) -> BTreeSet<PathBuf> {
    let children = |dir: PathBuf| entry_names(&dir).into_iter().map(move |name| dir.join(name));
    let tablespace_dirs = target
        .tablespaces
        .values()
        .map(|home| target.staging_of(home).join(&target.layout.version_directory));
    let files =
        tablespace_dirs.chain([target.data.staging.join("base")]).flat_map(children).flat_map(children);
    files.filter(|file| file.as_os_str().as_bytes().ends_with(b"_init")).collect()
}

impl WalReplayer<'_, '_> {
    /// Raises limits and adds tablespaces as a segment requires. A server in a container sees only the directories that
    /// it was started with.
    fn apply_requirements(&mut self, needs: ReplayNeeds, is_in_container: bool) -> Result<(), LoadError> {
        for limits in needs.limits {
            let needed = limits.with_prepared_capacity_of(&self.required_limits);
            self.needs_restart |= needed != self.required_limits;
            (self.limits, self.required_limits) = (limits, needed);
        }
        self.needs_restart |= needs.has_custom_records && !self.needs_libraries;
        self.needs_libraries |= needs.has_custom_records;
        for (oid, location) in needs.tablespaces {
            let is_new =
                self.target.add_tablespace(oid, Path::new(OsStr::from_bytes(&location)), self.context)?;
            self.needs_restart |= is_new && is_in_container;
            link_tablespace(self.target, oid, &self.target.tablespaces[&oid])?;
        }
        Ok(())
    }

    /// Runs the server, restarting it whenever its limits must change, until it stops for another reason.
    fn serve(
        &mut self,
        server: &mut RecoveryServer<'_>,
        replay: &WalReplay,
        archived: &[&WalObject],
        staged_segments: Receiver<Result<StagedSegment, LoadError>>,
    ) -> Result<ServerRun, LoadError> {
        let (stage, wal_dir, owner) =
            (self.target.data.staging.clone(), self.target.wal_staging(), self.target.owner);
        for name in ["standby.signal", "backup_manifest"] {
            owner.run_as(|| remove(&stage.join(name))).map_err(cannot("remove", &stage.join(name)))?;
        }
        write_private(owner, &stage.join("recovery.signal"), b"")?;
        write_private(owner, &stage.join(helper_file_name("conf")), b"")?;
        write_private(owner, &stage.join(helper_file_name("hba")), b"local all all reject\n")?;
        let (mut upcoming, is_in_container) = (archived.iter().peekable(), server.image.is_some());
        loop {
            let (options, dirs): (_, Vec<PathBuf>) = (
                self.options(server, replay),
                self.target.cluster_dirs().map(|place| place.staging.clone()).collect(),
            );
            self.needs_restart = false;
            let mut provide_wal = |requested: &str| {
                let is_segment = matches!(WalFile::parse(requested), Some(WalFile::Segment(_)));
                while !self.needs_restart
                    && upcoming.next_if(|next| is_segment && next.name[8..] <= requested[8..]).is_some()
                {
                    let StagedSegment { name, needs } =
                        staged_segments.recv().map_err(|_| WalError::Interrupted)??;
                    self.apply_requirements(needs, is_in_container)?;
                    publish(owner, &wal_dir, &name)?;
                    self.context.browse.monitor.event(MonitorEvent::CurrentItem(&name));
                }
                Ok(if self.needs_restart { FATAL_STATUS } else { NOT_ARCHIVED_STATUS })
            };
            let run = server.run(&dirs, &options, &mut provide_wal)?;
            if !self.needs_restart {
                return Ok(run);
            }
        }
    }

    fn options(&self, server: &RecoveryServer<'_>, replay: &WalReplay) -> Vec<(String, String)> {
        let (layout, recovery, data) =
            (&self.target.layout, self.target.recovery, server.access_path(&self.target.data.staging));
        let mut options: BTreeMap<String, String> = BTreeMap::new();
        let mut set = |name: &str, value: &str| drop(options.insert(name.to_owned(), value.to_owned()));
        self.required_limits.settings().for_each(|(name, value)| set(name, &value));
        wal_size_settings(&self.target.wal_staging()).iter().for_each(|(name, value)| set(name, value));
        let origins = origins_setting(server.major);
        let recorded = layout.setting(origins).and_then(|count| count.parse().ok());
        set(origins, &recorded.unwrap_or(0).max(REPLICATION_ORIGINS).to_string());
        let libraries = layout.setting("shared_preload_libraries").filter(|_| self.needs_libraries);
        set("shared_preload_libraries", libraries.unwrap_or_default());
        set("fsync", "off");
        // The server refuses to start unless this is below `max_connections`.
        set("superuser_reserved_connections", "0");
        let is_for_final_server =
            |name: &str| name.starts_with("recovery_") || name.starts_with("ssl") || name == "data_directory";
        recovery
            .settings
            .iter()
            .filter(|(name, _)| !is_for_final_server(name))
            .for_each(|(name, value)| set(name, value));
        isolation_settings(server.major).iter().for_each(|(name, value)| set(name, value));
        for (name, file) in [("config_file", "conf"), ("hba_file", "hba"), ("ident_file", "conf")] {
            set(name, &format!("{data}/{}", helper_file_name(file)));
        }
        // With archiving on but no archive command, this server keeps the segments that the real server must archive.
        set("archive_mode", if recovery.purpose == ClusterRole::Successor { "on" } else { "off" });
        set("hot_standby", "off");
        set("wal_recycle", "off");
        set("restore_command", RESTORE_COMMAND);
        // A timeline that `pg_resetwal` has begun has no history, and so cannot be named.
        let timeline = Some(replay.stretch.timeline).filter(|timeline| *timeline != self.first_timeline);
        set("recovery_target_timeline", &timeline.map_or("current".into(), |timeline| timeline.to_string()));
        set(
            "recovery_target_action",
            if recovery.purpose == ClusterRole::Standby { "shutdown" } else { "promote" },
        );
        match replay.record {
            Some(record) => set("recovery_target_lsn", &record.to_string()),
            None => set("recovery_target", "immediate"),
        }
        options.into_iter().collect()
    }

    fn verify_target_reached(&self, run: &ServerRun, replay: &WalReplay) -> Result<(), LoadError> {
        let failed = |what: String| LoadError::failed(format!("{what}:\n{}", run.log_excerpt()));
        let is_standby = self.target.recovery.purpose == ClusterRole::Standby;
        if !run.exited_cleanly
            || !if is_standby { run.log.contains("shutdown at recovery target") } else { run.was_ready }
        {
            return Err(failed(
                "the server could not replay the WAL (use --set to pass it more settings)".into(),
            ));
        }
        if is_standby {
            return Ok(());
        }
        let control = fs::read(self.target.data.staging.join("global/pg_control"))
            .ok()
            .and_then(|bytes| ControlFile::of(&bytes));
        let history = control.and_then(|it| {
            fs::read_to_string(self.target.wal_staging().join(history_name(it.timeline))).ok()
        });
        let fork_point = |text: String| {
            text.lines().rev().find_map(|line| line.split_whitespace().nth(1)?.parse::<Lsn>().ok())
        };
        let (reached, planned) = (history.and_then(fork_point).unwrap_or_default(), replay.stretch.to);
        // PostgreSQL before 12.7 writes its first checkpoint to the old timeline if a transaction is still prepared.
        if !control.is_some_and(|control| has_checkpoint(&self.target.wal_staging(), &control)) {
            let message = "the server's last checkpoint is missing from its WAL; install the newest minor version of PostgreSQL";
            return Err(failed(message.into()));
        }
        if reached == planned || replay.record.is_none() && reached > planned {
            Ok(())
        } else {
            Err(failed(format!("the recovery ended at {reached}, not at {planned}")))
        }
    }

    fn clean_up(&self, masked: &MaskedRecords) -> Result<(), LoadError> {
        let (stage, wal_dir, owner) =
            (&self.target.data.staging, self.target.wal_staging(), self.target.owner);
        let helper_files = [
            helper_file_name("conf"),
            helper_file_name("hba"),
            "postmaster.opts".into(),
            "recovery.signal".into(),
        ];
        let temp_files = entry_names(&wal_dir)
            .into_iter()
            .filter(|name| name.as_bytes().starts_with(format!("{EXCLUDED_PREFIX}.0").as_bytes()));
        let mut paths = helper_files
            .map(|name| stage.join(name))
            .into_iter()
            .chain(temp_files.map(|name| wal_dir.join(name)));
        owner.run_as(|| paths.try_for_each(|path| remove(&path))).map_err(cannot("clean up", stage))?;
        // A standby replays its last segments once more.
        let should_unmask = !masked.is_empty() && self.target.recovery.purpose != ClusterRole::Standby;
        for path in
            segment_names(&wal_dir).into_iter().filter(|_| should_unmask).map(|name| wal_dir.join(name))
        {
            let mut segment = fs::read(&path).map_err(cannot("read", &path))?;
            if masked.unmask(&mut segment) {
                write_private(owner, &path, &segment)?;
            }
        }
        Ok(())
    }
}

/// True if the WAL in `wal_dir` has a record where `control` says that its last checkpoint is.
fn has_checkpoint(wal_dir: &Path, control: &ControlFile) -> bool {
    let timeline_segments = segment_names(wal_dir)
        .into_iter()
        .filter(|name| name.starts_with(&format!("{:08X}", control.timeline)));
    let mut found = false;
    for segment in timeline_segments.filter_map(|name| fs::read(wal_dir.join(name)).ok()) {
        let offset = WalSegmentHeader::of(&segment)
            .and_then(|header| control.checkpoint.0.checked_sub(header.start.0));
        found |= offset
            .and_then(|at| segment.get(at as usize..)?.first_chunk())
            .is_some_and(|length| *length != [0; 4]);
    }
    found
}

fn helper_file_name(name: &str) -> String {
    format!("{EXCLUDED_PREFIX}.lifeboat-{name}")
}
