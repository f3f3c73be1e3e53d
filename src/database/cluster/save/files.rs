//! A base backup as ordinary files, read between `pg_backup_start` and `pg_backup_stop`.
//!
//! Files change and vanish meanwhile, which is harmless: replaying the backup's WAL makes them consistent. The same
//! files are excluded as by `pg_basebackup`. Unlike that program, this follows symlinks to the server's own files, and
//! saves their targets.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use engine::base::error_kind::chain;
use engine::repo::snapshot::attachment::{AttachedFile, ContributeError};
use engine::repo::wal::base::{self, DAMAGED_MESSAGE};
use engine::repo::wal::control::ControlFile;
use engine::repo::wal::name::Lsn;
use engine::sys::dir::DirHandle;
use engine::sys::error::{SysError, show_path};
use engine::sys::file::read_bounded;
use engine::sys::stat::{FileKind, Stat};
use serde::Deserialize;

use crate::client::{attached_file, io_context};
use crate::cluster::DIRECTORY_ROLE;
use crate::cluster::save::pages::{PageVerifier, RelationFile};
use crate::cluster::save::wal::{WalCollector, put_bytes};
use crate::cluster::save::{BaseBackupWriter, WalExtent, manual_restore_manifest};
use crate::manifest::DumpManifest;
use crate::manifest::layout::{DATA_DIR, EXCLUDED_PREFIX, TABLESPACES_DIR, Tablespace, join_normalized};
use crate::postgres::session::literal;

/// Directories whose contents the server clears or recreates.
const EXCLUDED_CONTENTS: [&str; 8] = [
    "pg_stat_tmp",
    "pg_replslot",
    "pg_dynshmem",
    "pg_notify",
    "pg_serial",
    "pg_snapshots",
    "pg_subtrans",
    "pg_wal",
];
const EXCLUDED_FILES: [&str; 10] = [
    "postmaster.pid",
    "postmaster.opts",
    "postgresql.auto.conf.tmp",
    "current_logfiles.tmp",
    "backup_label",
    "tablespace_map",
    "backup_manifest",
    "lost+found",
    ".lifeboat-restore",
    "pg_control",
];
/// Far deeper than any real cluster; guards against symlink loops.
const DEPTH_MAX: usize = 32;
const CONTROL_MAX_BYTES: u64 = 64 << 10;
const CONTROL_READS_MAX: usize = 100;
/// Maximum number of damaged files listed in a message.
const LISTED_MAX: usize = 10;

#[derive(Deserialize)]
struct BackupStopResult {
    end: Lsn,
    label: String,
}

fn failed(error: SysError) -> ContributeError {
    ContributeError(chain(&error))
}

/// Returns `None` if the file has vanished.
fn unless_vanished<T>(result: Result<T, SysError>) -> Result<Option<T>, ContributeError> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some).map_err(failed),
    }
}

struct ClusterWalk<'w, 'a> {
    writer: &'w mut BaseBackupWriter<'a>,
    wal: WalCollector,
    start_lsn: Lsn,
    /// The metadata of the data directory, whose owner all files get.
    root_stat: Stat,
    /// The tablespaces' directories, which may be inside the data directory.
    tablespaces: Vec<Stat>,
    bytes: u64,
    damaged_files: Vec<String>,
}

impl BaseBackupWriter<'_> {
    pub(super) fn save_as_files(
        &mut self,
        data_dir: &Path,
    ) -> Result<(Option<WalExtent>, DumpManifest), ContributeError> {
        let label = literal(&format!("lifeboat {}", self.source.spec.name));
        let (begin, stop) = match self.facts.major {
            ..15 => (format!("pg_start_backup({label}, true, false)"), "pg_stop_backup(false, false)"),
            _ => (format!("pg_backup_start({label}, true)"), "pg_backup_stop(false)"),
        };
        let start: Lsn = self.session.query_json(&format!("SELECT to_json({begin}::text)"))?;
        let root = DirHandle::open_root(data_dir).map_err(failed)?;
        let (mut root_stat, tablespaces) = (root.stat().map_err(failed)?, self.open_tablespaces(data_dir)?);
        (root_stat.uid, root_stat.gid) =
            self.layout.owner.map_or((root_stat.uid, root_stat.gid), |owner| (owner.uid, owner.gid));
        let wal_collector = WalCollector::new(self, start, &root_stat)?;
        let tablespace_stats = tablespaces.iter().filter_map(|(_, dir)| dir.stat().ok()).collect();
        let mut walk = ClusterWalk {
            writer: self,
            wal: wal_collector,
            start_lsn: start,
            root_stat: root_stat.clone(),
            tablespaces: tablespace_stats,
            bytes: 0,
            damaged_files: Vec::new(),
        };
        walk.directory(&root, DATA_DIR.as_bytes(), 0)?;
        let mut attached_dirs =
            vec![AttachedFile { bytes: walk.bytes, ..attached_file(DATA_DIR, DIRECTORY_ROLE, "cluster") }];
        for (oid, dir) in &tablespaces {
            let (path, bytes_before) = (format!("{TABLESPACES_DIR}/{oid}"), walk.bytes);
            walk.writer.sink.put_directory(path.as_bytes(), &root_stat).map_err(io_context(&path))?;
            walk.directory(dir, format!("{path}/{}", walk.writer.layout.version_directory).as_bytes(), 1)?;
            attached_dirs.push(AttachedFile {
                bytes: walk.bytes - bytes_before,
                ..attached_file(path, DIRECTORY_ROLE, &oid.to_string())
            });
        }
        let ClusterWalk { wal: mut wal_collector, damaged_files: damaged, .. } = walk;
        // On a standby, this file says how far the WAL must be replayed, so it is read last.
        put_bytes(
            self.sink,
            &format!("{DATA_DIR}/global/pg_control"),
            &root_stat,
            &read_control_file(data_dir)?,
        )?;
        let stop_query = format!("SELECT json_build_object('end', lsn, 'label', labelfile) FROM {stop}");
        let BackupStopResult { end, label } = self.session.query_json(&stop_query)?;
        let timeline = self.session.query_json(
            "SELECT CASE WHEN pg_is_in_recovery() THEN min_recovery_end_timeline ELSE timeline_id END \
             FROM pg_control_recovery(), pg_control_checkpoint()",
        )?;
        put_bytes(self.sink, &format!("{DATA_DIR}/backup_label"), &root_stat, label.as_bytes())?;
        attached_dirs[0].bytes += wal_collector.finish(self, end)?;
        attached_dirs.into_iter().for_each(|place| self.sink.record_directory(place));
        self.report_damage(&damaged);
        let link = |oid: u32| format!("ln -s \"$PWD\"/{TABLESPACES_DIR}/{oid} {DATA_DIR}/pg_tblspc/{oid}");
        let steps =
            tablespaces.iter().map(|(oid, _)| link(*oid)).chain([format!("mv {DATA_DIR} DIR")]).collect();
        Ok((
            Some(WalExtent { start, end, timeline }),
            manual_restore_manifest(DATA_DIR, steps, &self.facts.version),
        ))
    }

    /// The cluster's directory in each tablespace; they go into the layout. Tablespaces created later are in the WAL.
    fn open_tablespaces(&mut self, data: &Path) -> Result<Vec<(u32, DirHandle)>, ContributeError> {
        let (links, mut opened) = (data.join("pg_tblspc"), Vec::new());
        for entry in links.read_dir().map_err(io_context(links.display().to_string()))?.flatten() {
            let oid: Option<u32> = entry.file_name().to_str().and_then(|name| name.parse().ok());
            let (Some(oid), Ok(link)) = (oid, entry.path().read_link()) else { continue };
            let location = join_normalized(&self.layout.data.join("pg_tblspc"), link);
            let tablespace = self.facts.tablespaces.iter().find(|space| space.oid == oid);
            let name = tablespace.map_or_else(|| oid.to_string(), |space| space.name.clone());
            let unreadable =
                |why: &str| ContributeError(format!("the tablespace {name} in {} {why}", location.display()));
            location.to_str().ok_or_else(|| unreadable("has a path that is not UTF-8"))?;
            let outside = self
                .layout
                .to_host_path(&location)
                .ok_or_else(|| unreadable("is not in any of the container's volumes"))?;
            match unless_vanished(DirHandle::open_root(&outside.join(&self.layout.version_directory)))? {
                Some(dir) => opened.push((oid, dir)),
                // Unless it is being created or dropped, its disk is not mounted.
                None if self
                    .session
                    .query(&format!("SELECT 1 FROM pg_tablespace WHERE oid = {oid}"))?
                    .is_empty() =>
                {
                    continue;
                }
                None => return Err(unreadable("is missing")),
            }
            self.layout.tablespaces.push(Tablespace { oid, name, location });
        }
        Ok(opened)
    }

    fn report_damage(&mut self, damaged: &[String]) {
        let (listed, unlisted) = damaged.split_at(damaged.len().min(LISTED_MAX));
        let more = if unlisted.is_empty() {
            String::new()
        } else {
            format!(", and in {} more files", unlisted.len())
        };
        if !listed.is_empty() {
            self.sink.report_omission(&format!(
                "database {}: {DAMAGED_MESSAGE}, and are saved as they are; recovering from an earlier backup may \
                 avoid the damage. Pages have wrong checksums in {}{more}",
                self.source.spec.name,
                listed.join(", ")
            ));
        }
    }
}

/// The control file, at a moment when the server is not writing it.
fn read_control_file(data: &Path) -> Result<Vec<u8>, ContributeError> {
    let path = data.join("global/pg_control");
    for _ in 0..CONTROL_READS_MAX {
        let bytes = read_bounded(&path, CONTROL_MAX_BYTES).map_err(failed)?;
        if ControlFile::of(&bytes).is_some() {
            return Ok(bytes);
        }
        thread::sleep(Duration::from_millis(20));
    }
    Err(ContributeError(format!("{} is damaged, or is from an unknown PostgreSQL version", path.display())))
}

impl ClusterWalk<'_, '_> {
    /// `stat` with the cluster's owner, who must be able to use the restored file.
    fn with_cluster_owner(&self, stat: &Stat) -> Stat {
        let owner_mode = if stat.kind == FileKind::Dir { 0o700 } else { 0o600 };
        Stat {
            uid: self.root_stat.uid,
            gid: self.root_stat.gid,
            mode12: stat.mode12 & 0o777 | owner_mode,
            ..stat.clone()
        }
    }

    fn save_empty_directory(&mut self, path: &[u8], stat: &Stat) -> Result<(), ContributeError> {
        self.writer
            .sink
            .put_directory(path, &self.with_cluster_owner(stat))
            .map_err(io_context(show_path(path)))
    }

    fn directory(&mut self, dir: &DirHandle, path: &[u8], depth: usize) -> Result<(), ContributeError> {
        if depth > DEPTH_MAX {
            return Err(ContributeError(format!("symbolic link loop at {}", show_path(&dir.path()))));
        }
        self.save_empty_directory(path, &dir.stat().map_err(failed)?)?;
        let names = unless_vanished(dir.read_names())?.unwrap_or_default();
        let dir_name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let has_relations = path == b"data/global"
            || dir_name.iter().all(u8::is_ascii_digit)
                && (path.starts_with(b"data/base/") || !path.starts_with(b"data/"));
        let relation = |name: &[u8]| RelationFile::parse(name).filter(|_| has_relations);
        let unlogged = names.iter().filter_map(|one| relation(&one.name)).filter(|one| one.is_init);
        let unlogged: BTreeSet<u32> = unlogged.map(|one| one.number).collect();
        for name in names.iter().map(|one| one.name.as_slice()) {
            let (relation, path) = (relation(name), [path, b"/", name].concat());
            let is_among = |names: &[&str]| names.iter().any(|one| one.as_bytes() == name);
            let is_transient =
                |one: RelationFile| one.is_temporary || unlogged.contains(&one.number) && !one.is_init;
            let is_regenerated =
                [EXCLUDED_PREFIX, "pg_internal.init"].iter().any(|start| name.starts_with(start.as_bytes()));
            if depth == 0 && is_among(&EXCLUDED_CONTENTS) {
                self.save_empty_directory(&path, &self.root_stat.clone())?;
            } else if !is_among(&EXCLUDED_FILES) && !is_regenerated && !relation.is_some_and(is_transient) {
                self.save_entry(dir, name, &path, relation, depth)?;
            }
        }
        Ok(())
    }

    fn save_entry(
        &mut self,
        dir: &DirHandle,
        name: &[u8],
        path: &[u8],
        relation: Option<RelationFile>,
        depth: usize,
    ) -> Result<(), ContributeError> {
        let Some(stat) = unless_vanished(dir.stat_child(name))? else { return Ok(()) };
        match stat.kind {
            FileKind::File => self.save_file(dir, name, path, &stat, relation),
            FileKind::Dir if self.tablespaces.iter().any(|apart| apart.is_same_file(&stat)) => Ok(()),
            FileKind::Dir if self.writer.sink.is_lifeboat_dir(&stat) => Ok(()),
            FileKind::Dir => match unless_vanished(dir.open_child(name))? {
                Some(child) => self.directory(&child, path, depth + 1),
                None => Ok(()),
            },
            FileKind::Symlink if !path.starts_with(b"data/pg_tblspc/") => {
                self.save_link_target(dir, name, path, relation, depth)
            }
            _ => Ok(()),
        }
    }

    /// Saves the target of a symlink, unless the server could not read it itself: the server's account must not gain
    /// access to root's files through a backup.
    fn save_link_target(
        &mut self,
        dir: &DirHandle,
        name: &[u8],
        path: &[u8],
        relation: Option<RelationFile>,
        depth: usize,
    ) -> Result<(), ContributeError> {
        let Some(link) = unless_vanished(dir.read_link_child(name))? else { return Ok(()) };
        let link = PathBuf::from(OsStr::from_bytes(&link));
        let resolve_relative = || Some(dir.real_path()?.join(&link));
        let real =
            if link.is_absolute() { self.writer.layout.to_host_path(&link) } else { resolve_relative() };
        let real = real.and_then(|real| real.canonicalize().ok());
        let parent_and_name = real.as_ref().and_then(|real| {
            Some((DirHandle::open_root(real.parent()?).ok()?, real.file_name()?.as_bytes()))
        });
        let stat = parent_and_name.as_ref().and_then(|(above, name)| above.stat_child(name).ok());
        let top_level_name = path.split(|byte| *byte == b'/').nth(1).unwrap_or_default();
        let is_data = relation.is_some()
            || !path.starts_with(b"data/")
            || top_level_name == b"base"
            || top_level_name == b"global"
            || top_level_name.starts_with(b"pg_")
                && !top_level_name.contains(&b'.')
                && top_level_name != b"pg_log";
        match parent_and_name.zip(stat) {
            Some((_, stat)) if stat.kind == FileKind::Dir && !is_data => {
                self.save_empty_directory(path, &self.root_stat.clone())
            }
            Some(((above, name), stat))
                if stat.uid == self.root_stat.uid || stat.kind == FileKind::File && stat.mode12 & 4 != 0 =>
            {
                self.save_entry(&above, name, path, relation, depth)
            }
            _ => {
                let (dump_name, path) = (&self.writer.source.spec.name, show_path(path));
                let text = format!("database {dump_name}: {path} {}", base::SKIPPED_MESSAGE);
                if is_data {
                    self.writer.sink.report_omission(&text)
                } else {
                    self.writer.sink.warn(&text)
                }
                Ok(())
            }
        }
    }

    fn save_file(
        &mut self,
        dir: &DirHandle,
        name: &[u8],
        path: &[u8],
        stat: &Stat,
        relation: Option<RelationFile>,
    ) -> Result<(), ContributeError> {
        self.wal.store_finished(self.writer)?;
        let (owned_stat, store_error) = (self.with_cluster_owner(stat), io_context(show_path(path)));
        if self.writer.sink.put_unchanged(path, &owned_stat).map_err(&store_error)? {
            self.bytes += stat.size;
            return Ok(());
        }
        let Some((opened, stat)) = unless_vanished(dir.open_regular_child(name))? else { return Ok(()) };
        let (facts, owned_stat) = (&self.writer.facts, self.with_cluster_owner(&stat));
        let relation = relation.filter(|_| facts.has_checksums && self.writer.source.spec.verify);
        let mut content =
            PageVerifier::new(opened, stat.size, relation.map(|one| one.page_layout(facts, self.start_lsn)));
        self.bytes += self.writer.sink.put_live(path, &owned_stat, &mut content).map_err(&store_error)?;
        let display_path = show_path(path.strip_prefix(b"data/").unwrap_or(path));
        self.damaged_files
            .extend(content.describe_damage().map(|blocks| format!("{display_path} ({blocks})")));
        Ok(())
    }
}
