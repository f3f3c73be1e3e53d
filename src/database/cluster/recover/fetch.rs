//! Restores the files of a base backup into the staging directories.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use engine::base::budget::MemoryBudget;
use engine::base::error_kind::ErrorKind;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::repo::wal::base;
use engine::repo::wal::control::ControlFile;
use engine::repo::wal::name::WalFile;
use engine::restore::execute::execute;
use engine::restore::options::{OverwriteMode, OwnerMode, RestoreOptions, literal_pattern};
use engine::restore::plan::plan;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::restore::source::SnapshotToRestore;
use engine::sys::command::ChildInput;
use engine::sys::owner::AccountIds;
use engine::sys::process;
use machine::action::recovery::ClusterRole;

use crate::cluster::recover::directory::{entry_names, exists, is_mount_point, relink, remove};
use crate::cluster::recover::server::RecoveryServer;
use crate::cluster::recover::target::{
    AUTO_CONF, TablespaceLocation, TargetCluster, UNFINISHED_MARKER, WAL_DIR,
};
use crate::cluster::recover::{RecoveryContext, replaced};
use crate::cluster::{CONFIG_ROLE, TAR_ROLE, archiver, configuration};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::{ClusterLayout, DATA, EXCLUDED_PREFIX, TABLESPACES};
use crate::manifest::{self, DumpManifest};

/// The first version whose tar has a manifest.
const MANIFEST_SINCE: u32 = 13;

/// Metadata read from the staged base backup.
pub(crate) struct StagedBackup {
    pub control: ControlFile,
    /// Its `postgresql.auto.conf`, which the staging directory replaces with one that prevents a server from starting.
    pub auto_conf: Vec<u8>,
    /// Its configuration files, by their original paths.
    pub configuration: BTreeMap<PathBuf, Vec<u8>>,
    /// The directory in which a delta restore saved the old cluster's unarchived WAL.
    pub unarchived_wal: Option<PathBuf>,
}

/// The file `path` of the base backup.
fn read(context: &RecoveryContext<'_>, path: &str) -> Result<Vec<u8>, LoadError> {
    let (path, mut bytes) =
        (SnapPath::parse(format!("{}/{path}", context.dump.path).as_bytes())?, Vec::new());
    cat(&context.reading, context.snapshot, &path, &mut bytes)?;
    Ok(bytes)
}

fn tar<'a>(context: &RecoveryContext<'a>) -> Option<&'a str> {
    context.dump.files.iter().find(|file| file.role == TAR_ROLE).map(|file| file.path.as_str())
}

pub(crate) fn layout(context: &RecoveryContext<'_>) -> Result<ClusterLayout, LoadError> {
    let described =
        read(context, manifest::FILE).map(|text| serde_json::from_slice::<DumpManifest>(&text).ok()?.cluster);
    match described {
        Ok(Some(layout)) => Ok(layout),
        // A tar has only a data directory, so it needs no layout.
        Ok(None) | Err(LoadError { kind: ErrorKind::Damage, .. }) if tar(context).is_some() => {
            let data = context.dump.details.get(base::DIRECTORY).map(PathBuf::from).unwrap_or_default();
            Ok(ClusterLayout { data, ..ClusterLayout::default() })
        }
        Ok(None) => Err(LoadError::new(ErrorKind::Damage, "the base backup does not record its directory layout")),
        Err(error) => Err(error),
    }
}

/// Replaces the private file `path`, as `owner`.
pub(crate) fn write(owner: AccountIds, path: &Path, contents: &[u8]) -> Result<(), LoadError> {
    let draft = path.with_file_name(format!("{EXCLUDED_PREFIX}.lifeboat-file"));
    let write = || {
        remove(&draft)?;
        fs::File::options().write(true).create_new(true).mode(0o600).open(&draft)?.write_all(contents)?;
        fs::rename(&draft, path)
    };
    owner.run_as(write).map_err(cannot("write", path))
}

fn forbid_start(target: &TargetCluster<'_>) -> Result<(), LoadError> {
    write(
        target.owner,
        &target.data.staging.join(AUTO_CONF),
        configuration::line("shared_preload_libraries", UNFINISHED_MARKER).as_bytes(),
    )
}

pub(crate) fn files(
    target: &mut TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    context: &RecoveryContext<'_>,
) -> Result<StagedBackup, LoadError> {
    let saved = context.dump.files.iter().filter(|file| file.role == CONFIG_ROLE);
    let saved = saved.map(|file| Ok((PathBuf::from(&file.subject), read(context, &file.path)?)));
    let configuration = saved.collect::<Result<_, LoadError>>()?;
    let (auto, kept) = match tar(context) {
        Some(tar) => (unpack(target, server, context, tar)?, None),
        None => restore_all(target, context)?,
    };
    let path = target.data.staging.join("global/pg_control");
    let control = ControlFile::of(&fs::read(&path).map_err(cannot("read", &path))?).ok_or_else(|| {
        LoadError::new(
            ErrorKind::Damage,
            "the control file of the base backup is damaged, or has an unknown version",
        )
    })?;
    target.layout.version_directory = format!("PG_{}_{}", server.major, control.catalog_version);
    if let Some((log, _)) = target.wal.as_ref().filter(|(log, link)| link.is_some() || !log.is_direct()) {
        link(target, &target.data.staging.join(WAL_DIR), &log.staging)?;
    }
    target.tablespaces.iter().try_for_each(|(oid, home)| link_tablespace(target, *oid, home))?;
    if target.recovery.purpose == ClusterRole::Successor && !target.is_delta() {
        // The files of the cluster that is replaced are newer: a key or a store may have changed since.
        let [old, new] = [&target.data.dir, &target.data.staging].map(|dir| dir.join(archiver::DIRECTORY));
        target.owner.run_as_unprivileged(|| copy_archiver_files(&old, &new)).map_err(cannot("copy", &old))?;
    }
    Ok(StagedBackup { control, auto_conf: auto, configuration, unarchived_wal: kept })
}

fn copy_archiver_files(old: &Path, new: &Path) -> io::Result<()> {
    if !old.join(archiver::KEY_FILE).is_file() {
        return Ok(());
    }
    remove(new)?;
    fs::create_dir(new)?;
    fs::set_permissions(new, old.metadata()?.permissions())?;
    entry_names(old)
        .iter()
        .filter(|name| old.join(name).is_file())
        .try_for_each(|name| fs::copy(old.join(name), new.join(name)).map(drop))
}

/// Creates a relative symlink to `to`, which also works if the owner cannot traverse the absolute path.
fn link(target: &TargetCluster<'_>, link: &Path, to: &Path) -> Result<(), LoadError> {
    let above = link.parent().unwrap_or(link);
    let common = above.components().zip(to.components()).take_while(|(one, other)| one == other).count();
    let up = above.components().skip(common).map(|_| std::path::Component::ParentDir);
    let relative: PathBuf = up.chain(to.components().skip(common)).collect();
    target.owner.run_as(|| relink(link, &relative)).map_err(cannot("create", link))
}

/// Links the tablespace `oid` into the staged data directory.
pub(crate) fn link_tablespace(
    target: &TargetCluster<'_>,
    oid: u32,
    home: &TablespaceLocation,
) -> Result<(), LoadError> {
    let stage = target.staging_of(home);
    let own = stage.join(&target.layout.version_directory);
    target.owner.run_as(|| create_private_dirs(&own)).map_err(cannot("create", &own))?;
    link(target, &target.data.staging.join(format!("pg_tblspc/{oid}")), &stage)
}

fn create_private_dirs(dir: &Path) -> io::Result<()> {
    std::os::unix::fs::DirBuilderExt::mode(fs::DirBuilder::new().recursive(true), 0o700).create(dir)
}

/// Returns the tar's `postgresql.auto.conf`.
fn unpack(
    target: &TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    context: &RecoveryContext<'_>,
    tar: &str,
) -> Result<Vec<u8>, LoadError> {
    let (stage, path) =
        (&target.data.staging, SnapPath::parse(format!("{}/{tar}", context.dump.path).as_bytes())?);
    with_contents(&context.reading, context.snapshot, &path, |contents| {
        server.unpack(stage, ChildInput::Stream(contents))
    })?;
    // Every byte was verified as it was read from the repository; this proves that the server sent everything.
    if server.major >= MANIFEST_SINCE {
        server.verify(stage)?;
    } else if !exists(&stage.join("backup_label")) || entry_names(&stage.join(WAL_DIR)).len() < 2 {
        return Err(LoadError::failed("the base backup is missing its backup label or its WAL"));
    }
    let auto = fs::read(stage.join(AUTO_CONF))
        .ok()
        .filter(|_| !stage.join(AUTO_CONF).is_symlink())
        .unwrap_or_default();
    forbid_start(target)?;
    let (own, log) = (stage.join(WAL_DIR), target.wal_staging());
    let move_log = || {
        create_private_dirs(&log.join("archive_status"))?;
        let marks = entry_names(&own.join("archive_status"))
            .into_iter()
            .map(|name| Path::new("archive_status").join(name));
        let all = entry_names(&own).into_iter().map(PathBuf::from).chain(marks);
        all.filter(|name| own.join(name).is_file())
            .try_for_each(|name| fs::copy(own.join(&name), log.join(name)).map(drop))
    };
    target.owner.run_as(|| if own == log { Ok(()) } else { move_log() }).map_err(cannot("fill", &log))?;
    Ok(auto)
}

/// Returns the backup's `postgresql.auto.conf`, and where a delta has kept the old WAL.
fn restore_all(
    target: &TargetCluster<'_>,
    context: &RecoveryContext<'_>,
) -> Result<(Vec<u8>, Option<PathBuf>), LoadError> {
    let auto = match read(context, &format!("{DATA}/{AUTO_CONF}")) {
        Err(LoadError { kind: ErrorKind::Usage, .. }) => Vec::new(),
        read => read?,
    };
    forbid_start(target)?;
    let kept = if target.is_delta() { clear_old(target)? } else { None };
    let scratch =
        ["lost+found".to_owned(), format!("{EXCLUDED_PREFIX}.replaced-*")].map(|name| format!("/{name}"));
    let inner = target.tablespaces.values().filter_map(|home| home.dir.strip_prefix(&target.data.dir).ok());
    let inner = inner.map(|dir| literal_pattern(dir.join(&target.layout.version_directory)));
    let mut excluded: Vec<String> =
        scratch.iter().cloned().chain(inner).chain([format!("/{AUTO_CONF}")]).collect();
    excluded.extend(target.wal.iter().map(|_| format!("/{WAL_DIR}")));
    excluded.extend(replaced::server_logs(target).iter().filter(|_| target.is_delta()).map(literal_pattern));
    // Keep these links, so that an interrupted delta restore can still find its tablespaces.
    excluded.extend(target.tablespaces.keys().map(|oid| format!("/pg_tblspc/{oid}")));
    let has_archiver = target.data.staging.join(archiver::DIRECTORY).join(archiver::KEY_FILE).is_file();
    excluded.extend(
        (has_archiver && target.recovery.purpose == ClusterRole::Successor)
            .then(|| format!("/{}", archiver::DIRECTORY)),
    );
    restore(target, context, DATA, &target.data.staging, excluded)?;
    if let Some((log, _)) = &target.wal {
        restore(target, context, &format!("{DATA}/{WAL_DIR}"), &log.staging, scratch.into())?;
    }
    for (oid, home) in &target.tablespaces {
        let own = &target.layout.version_directory;
        let to = target.staging_of(home).join(own);
        target.owner.run_as(|| create_private_dirs(&to)).map_err(cannot("create", &to))?;
        restore(target, context, &format!("{TABLESPACES}/{oid}/{own}"), &to, Vec::new())?;
    }
    Ok((auto, kept))
}

/// Before a delta: keeps the segments that were never archived, and removes the tablespaces that the new cluster does
/// not have.
fn clear_old(target: &TargetCluster<'_>) -> Result<Option<PathBuf>, LoadError> {
    let place = target.wal.as_ref().map_or(&target.data, |(place, _)| place);
    let log = target.wal_staging();
    let is_done = |name: &str| exists(&log.join(format!("archive_status/{name}.done")));
    let is_waiting = |name: &str| exists(&log.join(format!("archive_status/{name}.ready")));
    let all = entry_names(&log)
        .into_iter()
        .filter_map(|name| name.into_string().ok())
        .filter(|_| !log.is_symlink());
    let all: Vec<String> =
        all.filter(|name| matches!(WalFile::parse(name), Some(WalFile::Segment(_)))).collect();
    // The segment that the server was writing follows the finished segments. Later ones are empty.
    let current = all.iter().rposition(|name| is_done(name) || is_waiting(name)).map_or(0, |last| last + 1);
    let unsaved: Vec<&String> = all.iter().filter(|name| is_waiting(name)).chain(all.get(current)).collect();
    let aside = (target.is_in_place && !unsaved.is_empty())
        .then(|| place.make_replaced_dir(target.owner))
        .transpose()?;
    let is_dropped =
        |dir: &&PathBuf| target.is_in_place && target.tablespaces.values().all(|home| home.dir != **dir);
    let dropped = target
        .old_links
        .iter()
        .filter(|(name, _)| *name != Path::new(WAL_DIR))
        .map(|(_, dir)| dir)
        .filter(is_dropped);
    let dropped: Vec<PathBuf> = dropped.map(|dir| dir.join(&target.layout.version_directory)).collect();
    let clear = || {
        for (aside, name) in aside.iter().flat_map(|aside| unsaved.iter().map(move |name| (aside, name))) {
            fs::rename(log.join(name), aside.join(name))?;
        }
        dropped.iter().try_for_each(|dir| remove(dir))?;
        // A link may lead to the original's WAL.
        if log.is_symlink() { remove(&log) } else { Ok(()) }
    };
    target.owner.run_as(clear).map_err(cannot("clear", &target.data.dir))?;
    Ok(aside)
}

/// The server's own directories below `dir` that are mount points, excluding mounts nested in those.
fn nested_mount_points(dir: &Path) -> Vec<String> {
    let is_own = |name: &String| match name.as_str() {
        WAL_DIR | "pg_tblspc" => false,
        name => ["base", "global"].contains(&name) || name.starts_with("pg_") || name.parse::<u32>().is_ok(),
    };
    let all = entry_names(dir).into_iter().filter_map(|name| name.into_string().ok()).filter(is_own);
    let below = |name: String| match dir.join(&name) {
        inner if !inner.symlink_metadata().is_ok_and(|stat| stat.is_dir()) => Vec::new(),
        inner if is_mount_point(&inner) => vec![name],
        inner => nested_mount_points(&inner).iter().map(|inner| format!("{name}/{inner}")).collect(),
    };
    all.flat_map(below).collect()
}

/// Restores the directory `from` of the base backup to `to`. A delta also deletes extraneous files, except the excluded
/// ones.
fn restore(
    target: &TargetCluster<'_>,
    context: &RecoveryContext<'_>,
    from: &str,
    to: &Path,
    mut excluded: Vec<String>,
) -> Result<(), LoadError> {
    // A restore deletes nothing beyond a mount point, and a leftover newer visibility map causes wrong query results.
    for inner in nested_mount_points(to) {
        restore(target, context, &format!("{from}/{inner}"), &to.join(&inner), vec!["/lost+found".into()])?;
        excluded.push(literal_pattern(inner));
    }
    let RecoveryContext { reading, guards, .. } = context;
    let repository = reading.repository.repository();
    let mut options = RestoreOptions::new(to, repository.state_dir());
    options.selection.subpath = Some(format!("{}/{from}", context.dump.path).into_bytes());
    options.selection.exclude = excluded;
    // A delta may be meant to repair corrupt pages, which timestamps do not reveal.
    (options.delete, options.resume, options.overwrite) = (target.is_delta(), false, OverwriteMode::Always);
    options.owners.mode = OwnerMode::None;
    if let Some(saved) = target.layout.owner.filter(|_| process::is_root()) {
        options.owners.mode = OwnerMode::Numeric;
        options.owners.users = vec![(saved.uid.to_string(), target.owner.uid.to_string())];
        options.owners.groups = vec![(saved.gid.to_string(), target.owner.gid.to_string())];
    }
    if repository.client().store().blocking().is_none() {
        options = options.for_remote_store(MemoryBudget::current());
    }
    let source = RepositorySource::new(reading.repository)?;
    // A restore deletes only within the sources, and a job that also saves files has its sources elsewhere.
    let origin = SnapshotToRestore {
        sources: vec![context.dump.path.clone()],
        missing: Vec::new(),
        ..origin_of(context.snapshot)?
    };
    let planned = plan(&source, &origin, &options, *guards, reading.monitor, reading.interrupt)?;
    let summary = execute(&source, &planned, &options, reading.monitor, reading.interrupt)?;
    let first = summary.failed.iter().chain(&summary.refusals).next();
    match first.zip(summary.kind()) {
        Some((first, kind)) => {
            let kind = if kind == ErrorKind::Damage { kind } else { ErrorKind::Failed };
            Err(LoadError::new(kind, format!("cannot restore {}: {}", first.full_path(to), first.why)))
        }
        None => Ok(()),
    }
}
