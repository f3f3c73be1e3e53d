//! Replays archived WAL on a restored base backup.
//!
//! A server of our own does that, and nobody can connect to it. It needs neither a key nor a network: its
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

use engine::base::monitor::Event;
use engine::repo::wal::authors::Reader;
use engine::repo::wal::base::Span;
use engine::repo::wal::control::{Control, Limits};
use engine::repo::wal::error::WalError;
use engine::repo::wal::log::Log;
use engine::repo::wal::name::{File, Lsn, Stored, history_name};
use engine::repo::wal::records::Header;
use engine::repo::wal::stream::{Stretch, in_order};
use engine::repo::wal::tablespace::Hidden;
use engine::repo::wal::watch::{Needs, Watch};
use engine::sys::owner::Owner;
use machine::action::recovery::{Purpose, Replay};

use crate::cluster::recover::Supply;
use crate::cluster::recover::fetch::{Fetched, link_tablespace, write};
use crate::cluster::recover::place::{names, remove};
use crate::cluster::recover::server::{ASK, FATAL, NOT_ARCHIVED, Run, Server};
use crate::cluster::recover::site::Site;
use crate::error::{LoadError, cannot};
use crate::manifest::layout::UNSAVED;

/// Segments that wait on disk for the server.
const AHEAD: usize = 2;
/// The WAL does not record the limit on replication origins, and a high one costs little.
pub const ORIGINS: u64 = 4096;

/// The outcome of a replay.
pub struct Replayed {
    /// The limits at its end.
    pub limits: Limits,
    /// False if the backup's own WAL is left for the first real start to replay.
    pub has_run: bool,
    /// True if the WAL created an unlogged table, or made a table unlogged.
    pub has_new_unlogged: bool,
    /// What a server with the default settings needs for segments of this size.
    pub log_sizes: Vec<(&'static str, String)>,
}

/// The server refuses sizes below two segments; its defaults are for those of 16 MiB.
fn log_sizes(log: &Path) -> Vec<(&'static str, String)> {
    let bytes =
        segments(log).first().and_then(|name| log.join(name).metadata().ok()).map_or(0, |stat| stat.len());
    let sizes = [("min_wal_size", 2 * (bytes >> 20), 80), ("max_wal_size", 4 * (bytes >> 20), 1024)];
    sizes
        .into_iter()
        .filter(|(_, mib, usual)| mib > usual)
        .map(|(name, mib, _)| (name, format!("{mib}MB")))
        .collect()
}

/// A segment that is written under a temporary name.
struct Piece {
    name: String,
    needs: Needs,
}

/// The setting that limits replication origins.
pub fn origins_setting(major: u32) -> &'static str {
    if major < 18 { "max_replication_slots" } else { "max_active_replication_origins" }
}

/// Settings that isolate a server and keep it from changing any data.
pub fn secluded(major: u32) -> BTreeMap<String, String> {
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

fn draft(log: &Path, name: &str) -> PathBuf {
    log.join(format!("{UNSAVED}.{name}"))
}

/// Renames a temporary file into `pg_wal`, and marks it as already archived.
fn publish(owner: Owner, log: &Path, name: &str) -> Result<(), LoadError> {
    let publish = || {
        fs::write(log.join(format!("archive_status/{name}.done")), "")?;
        fs::rename(draft(log, name), log.join(name))
    };
    owner.act(publish).map_err(cannot("write", &log.join(name)))
}

fn write_draft(owner: Owner, log: &Path, name: &str, contents: &[u8]) -> Result<(), LoadError> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let path = draft(log, name);
    let write = || {
        fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path)?
            .write_all(contents)
    };
    owner.act(write).map_err(cannot("write", &path))
}

/// The names of the segments in `log`, in the order of their positions.
fn segments(log: &Path) -> Vec<String> {
    let all = names(log).into_iter().filter_map(|name| name.into_string().ok());
    let mut all: Vec<String> =
        all.filter(|name| matches!(File::parse(name), Some(File::Segment(_)))).collect();
    all.sort_by(|one, other| one[8..].cmp(&other[8..]));
    all
}

struct Replaying<'r, 'a> {
    site: &'r mut Site<'a>,
    supply: &'r Supply<'r>,
    /// The limits at the current WAL position, and those that the server needs to replay everything up to it.
    limits: Limits,
    needed: Limits,
    needs_libraries: bool,
    /// The timeline of the backup's checkpoint.
    first_timeline: u32,
    /// True if the server must be restarted with other settings or mounts.
    is_outdated: bool,
}

pub fn replay(
    site: &mut Site<'_>,
    server: &mut Server<'_>,
    fetched: &Fetched,
    supply: &Supply<'_>,
) -> Result<Replayed, LoadError> {
    let (recovery, owner, log_dir, limits) =
        (site.recovery, site.owner, site.log_stage(), fetched.control.limits);
    let log_sizes = log_sizes(&log_dir);
    let Some(base) = Span::of(supply.dump, supply.snapshot.finished) else {
        return Ok(Replayed { limits, has_run: false, has_new_unlogged: false, log_sizes });
    };
    let to_consistency = Stretch {
        system: base.system,
        timeline: base.timeline,
        from: base.end,
        to: base.end,
        makes_tablespaces: false,
    };
    let replay = recovery.replay.clone().unwrap_or(Replay { stretch: to_consistency, record: None });
    let repository = supply.reading.repository.repository();
    let archive = recovery
        .replay
        .as_ref()
        .map(|_| Log::load(repository, base.system)?.judged(repository))
        .transpose()?;
    let (histories, archived) =
        archive.as_ref().map(|log| replay.stretch.files(log)).transpose()?.unwrap_or_default();

    let first_timeline = fetched.control.timeline;
    let mut replaying = Replaying {
        site,
        supply,
        limits,
        needed: limits,
        needs_libraries: false,
        first_timeline,
        is_outdated: false,
    };
    // A server that is started on the backup itself replays all that it has.
    let mut watch =
        Watch::new(base.start, if archived.is_empty() { Lsn(u64::MAX) } else { replay.stretch.to });
    let is_own = |name: &String| archived.first().is_none_or(|first| name[8..] < first.name[8..]);
    for name in segments(&log_dir).into_iter().filter(is_own) {
        let mut segment = fs::read(log_dir.join(&name)).map_err(cannot("read", &log_dir.join(&name)))?;
        let (needs, has_changed) = watch.pass(&mut segment);
        if has_changed {
            write(owner, &log_dir.join(name), &segment)?;
        }
        replaying.provide_for(needs, false)?;
    }
    if recovery.replay.is_none() && watch.hidden.is_empty() {
        return Ok(Replayed { limits: replaying.limits, has_run: false, has_new_unlogged: false, log_sizes });
    }
    let known = unlogged(replaying.site);
    supply.reading.monitor.event(Event::Stage("replaying the WAL"));
    let reader = Reader::open(repository, Some(supply.snapshot), supply.trusts_removed_keys)?;
    let interrupt = supply.reading.interrupt;
    // The new timeline must get a number that no other has.
    for history in histories {
        write_draft(owner, &log_dir, &history.name, &reader.read(history)?)?;
        publish(owner, &log_dir, &history.name)?;
    }
    // A target before a fork may lie in the new timeline's first file. The server then looks for prepared
    // transactions in the old one's.
    let line =
        archive.iter().flat_map(|log| &log.lines).find(|line| line.timeline == replay.stretch.timeline);
    let writer = format!("{:08X}", line.map_or(base.timeline, |line| line.writer_of(replay.stretch.to)));
    let twin = archived
        .last()
        .filter(|last| !last.name.starts_with(&writer))
        .map(|last| (&last.name, writer + &last.name[8..]));
    let (sender, pieces) = sync_channel(AHEAD);
    let (run, hidden) = thread::scope(|scope| {
        let (log_dir, reader, archived) = (&log_dir, &reader, &archived);
        let feeding = scope.spawn(move || {
            let feed = |stored: &Stored, mut segment: Vec<u8>| {
                let (needs, _) = watch.pass(&mut segment);
                let mut written = write_draft(owner, log_dir, &stored.name, &segment);
                if let Some((_, twin)) = twin.as_ref().filter(|(last, _)| **last == stored.name) {
                    written = written.and(
                        write_draft(owner, log_dir, twin, &segment)
                            .and_then(|()| publish(owner, log_dir, twin)),
                    );
                }
                Ok::<_, WalError>(
                    sender.send(written.map(|()| Piece { name: stored.name.clone(), needs })).is_ok(),
                )
            };
            if let Err(error) = in_order(reader, archived, interrupt, feed) {
                let _ = sender.send(Err(error.into()));
            }
            watch.hidden
        });
        let run = replaying.serve(server, &replay, archived, pieces);
        (run, feeding.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    replaying.expect_arrived(&run?, &replay)?;
    replaying.clean_up(&hidden)?;
    let has_new_unlogged = !unlogged(replaying.site).is_subset(&known);
    Ok(Replayed { limits: replaying.limits, has_run: true, has_new_unlogged, log_sizes })
}

/// The file that each unlogged relation is reset to.
fn unlogged(site: &Site<'_>) -> BTreeSet<PathBuf> {
    let below = |dir: PathBuf| names(&dir).into_iter().map(move |name| dir.join(name));
    let spaces = site.homes.values().map(|home| site.stage_of(home).join(&site.layout.version_directory));
    let files = spaces.chain([site.data.stage.join("base")]).flat_map(below).flat_map(below);
    files.filter(|file| file.as_os_str().as_bytes().ends_with(b"_init")).collect()
}

impl Replaying<'_, '_> {
    /// Raises limits and adds tablespaces as a segment requires. A server in a container sees only the directories that
    /// it was started with.
    fn provide_for(&mut self, needs: Needs, is_enclosed: bool) -> Result<(), LoadError> {
        for limits in needs.limits {
            let needed = limits.after(&self.needed);
            self.is_outdated |= needed != self.needed;
            (self.limits, self.needed) = (limits, needed);
        }
        self.is_outdated |= needs.has_custom_records && !self.needs_libraries;
        self.needs_libraries |= needs.has_custom_records;
        for (oid, location) in needs.tablespaces {
            let is_new =
                self.site.add_tablespace(oid, Path::new(OsStr::from_bytes(&location)), self.supply)?;
            self.is_outdated |= is_new && is_enclosed;
            link_tablespace(self.site, oid, &self.site.homes[&oid])?;
        }
        Ok(())
    }

    /// Runs the server until it has stopped for another reason than new limits.
    fn serve(
        &mut self,
        server: &mut Server<'_>,
        replay: &Replay,
        archived: &[&Stored],
        pieces: Receiver<Result<Piece, LoadError>>,
    ) -> Result<Run, LoadError> {
        let (stage, log, owner) = (self.site.data.stage.clone(), self.site.log_stage(), self.site.owner);
        for name in ["standby.signal", "backup_manifest"] {
            owner.act(|| remove(&stage.join(name))).map_err(cannot("remove", &stage.join(name)))?;
        }
        write(owner, &stage.join("recovery.signal"), b"")?;
        write(owner, &stage.join(own_file("conf")), b"")?;
        write(owner, &stage.join(own_file("hba")), b"local all all reject\n")?;
        let (mut coming, is_enclosed) = (archived.iter().peekable(), server.image.is_some());
        loop {
            let (options, dirs): (_, Vec<PathBuf>) =
                (self.options(server, replay), self.site.places().map(|place| place.stage.clone()).collect());
            self.is_outdated = false;
            let mut provide = |asked: &str| {
                let is_segment = matches!(File::parse(asked), Some(File::Segment(_)));
                while !self.is_outdated
                    && coming.next_if(|next| is_segment && next.name[8..] <= asked[8..]).is_some()
                {
                    let Piece { name, needs } = pieces.recv().map_err(|_| WalError::Interrupted)??;
                    self.provide_for(needs, is_enclosed)?;
                    publish(owner, &log, &name)?;
                    self.supply.reading.monitor.event(Event::Current(&name));
                }
                Ok(if self.is_outdated { FATAL } else { NOT_ARCHIVED })
            };
            let run = server.run(&dirs, &options, &mut provide)?;
            if !self.is_outdated {
                return Ok(run);
            }
        }
    }

    fn options(&self, server: &Server<'_>, replay: &Replay) -> Vec<(String, String)> {
        let (layout, recovery, data) =
            (&self.site.layout, self.site.recovery, server.way_to(&self.site.data.stage));
        let mut options: BTreeMap<String, String> = BTreeMap::new();
        let mut set = |name: &str, value: &str| drop(options.insert(name.to_owned(), value.to_owned()));
        self.needed.settings().for_each(|(name, value)| set(name, &value));
        log_sizes(&self.site.log_stage()).iter().for_each(|(name, value)| set(name, value));
        let origins = origins_setting(server.major);
        let recorded = layout.setting(origins).and_then(|count| count.parse().ok());
        set(origins, &recorded.unwrap_or(0).max(ORIGINS).to_string());
        let libraries = layout.setting("shared_preload_libraries").filter(|_| self.needs_libraries);
        set("shared_preload_libraries", libraries.unwrap_or_default());
        set("fsync", "off");
        // The server refuses to start unless this is below `max_connections`.
        set("superuser_reserved_connections", "0");
        let is_of_result =
            |name: &str| name.starts_with("recovery_") || name.starts_with("ssl") || name == "data_directory";
        recovery
            .settings
            .iter()
            .filter(|(name, _)| !is_of_result(name))
            .for_each(|(name, value)| set(name, value));
        secluded(server.major).iter().for_each(|(name, value)| set(name, value));
        for (name, file) in [("config_file", "conf"), ("hba_file", "hba"), ("ident_file", "conf")] {
            set(name, &format!("{data}/{}", own_file(file)));
        }
        // With archiving on, and no command for it, the server keeps what the real one has to archive.
        set("archive_mode", if recovery.purpose == Purpose::Successor { "on" } else { "off" });
        set("hot_standby", "off");
        set("wal_recycle", "off");
        set("restore_command", ASK);
        // A timeline that `pg_resetwal` has begun has no history, and so cannot be named.
        let timeline = Some(replay.stretch.timeline).filter(|timeline| *timeline != self.first_timeline);
        set("recovery_target_timeline", &timeline.map_or("current".into(), |timeline| timeline.to_string()));
        set(
            "recovery_target_action",
            if recovery.purpose == Purpose::Standby { "shutdown" } else { "promote" },
        );
        match replay.record {
            Some(record) => set("recovery_target_lsn", &record.to_string()),
            None => set("recovery_target", "immediate"),
        }
        options.into_iter().collect()
    }

    fn expect_arrived(&self, run: &Run, replay: &Replay) -> Result<(), LoadError> {
        let failed = |what: String| LoadError::failed(format!("{what}:\n{}", run.quoted()));
        let is_standby = self.site.recovery.purpose == Purpose::Standby;
        if !run.is_clean
            || !if is_standby { run.log.contains("shutdown at recovery target") } else { run.was_ready }
        {
            return Err(failed(
                "the server could not replay the WAL (--set gives it further settings)".into(),
            ));
        }
        if is_standby {
            return Ok(());
        }
        let control = fs::read(self.site.data.stage.join("global/pg_control"))
            .ok()
            .and_then(|bytes| Control::of(&bytes));
        let history = control
            .and_then(|it| fs::read_to_string(self.site.log_stage().join(history_name(it.timeline))).ok());
        let fork = |text: String| {
            text.lines().rev().find_map(|line| line.split_whitespace().nth(1)?.parse::<Lsn>().ok())
        };
        let (reached, planned) = (history.and_then(fork).unwrap_or_default(), replay.stretch.to);
        // PostgreSQL before 12.7 writes its first checkpoint to the old timeline if a transaction is still prepared.
        if !control.is_some_and(|control| has_checkpoint(&self.site.log_stage(), &control)) {
            let why =
                "the server has lost its own checkpoint; install the newest minor version of PostgreSQL";
            return Err(failed(why.into()));
        }
        if reached == planned || replay.record.is_none() && reached > planned {
            Ok(())
        } else {
            Err(failed(format!("the recovery ended at {reached}, not at {planned}")))
        }
    }

    fn clean_up(&self, hidden: &Hidden) -> Result<(), LoadError> {
        let (stage, log, owner) = (&self.site.data.stage, self.site.log_stage(), self.site.owner);
        let own = [own_file("conf"), own_file("hba"), "postmaster.opts".into(), "recovery.signal".into()];
        let drafts = names(&log)
            .into_iter()
            .filter(|name| name.as_bytes().starts_with(format!("{UNSAVED}.0").as_bytes()));
        let mut all = own.map(|name| stage.join(name)).into_iter().chain(drafts.map(|name| log.join(name)));
        owner.act(|| all.try_for_each(|path| remove(&path))).map_err(cannot("clean up", stage))?;
        // A standby replays its last segments once more.
        let is_due = !hidden.is_empty() && self.site.recovery.purpose != Purpose::Standby;
        for path in segments(&log).into_iter().filter(|_| is_due).map(|name| log.join(name)) {
            let mut segment = fs::read(&path).map_err(cannot("read", &path))?;
            if hidden.reveal(&mut segment) {
                write(owner, &path, &segment)?;
            }
        }
        Ok(())
    }
}

/// True if the WAL in `log` has a record where `control` says that its last checkpoint is.
fn has_checkpoint(log: &Path, control: &Control) -> bool {
    let own = segments(log).into_iter().filter(|name| name.starts_with(&format!("{:08X}", control.timeline)));
    let mut found = false;
    for segment in own.filter_map(|name| fs::read(log.join(name)).ok()) {
        let at = Header::of(&segment).and_then(|header| control.checkpoint.0.checked_sub(header.start.0));
        found |= at
            .and_then(|at| segment.get(at as usize..)?.first_chunk())
            .is_some_and(|length| *length != [0; 4]);
    }
    found
}

fn own_file(name: &str) -> String {
    format!("{UNSAVED}.lifeboat-{name}")
}
