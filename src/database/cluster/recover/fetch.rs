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
use engine::restore::guard::unsaved::Clearance;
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
use crate::manifest::layout::{ClusterLayout, DATA_DIR, EXCLUDED_PREFIX, TABLESPACES_DIR};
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
    cat(&context.browse, context.snapshot, &path, &mut bytes)?;
    Ok(bytes)
}

fn tar_path<'a>(context: &RecoveryContext<'a>) -> Option<&'a str> {
    context.dump.files.iter().find(|file| file.role == TAR_ROLE).map(|file| file.path.as_str())
}

pub(crate) fn read_layout(context: &RecoveryContext<'_>) -> Result<ClusterLayout, LoadError> {
    let manifest_layout =
        read(context, manifest::FILE).map(|text| serde_json::from_slice::<DumpManifest>(&text).ok()?.cluster);
    match manifest_layout {
        Ok(Some(layout)) => Ok(layout),
        // A tar has only a data directory, so it needs no layout.
        Ok(None) | Err(LoadError { kind: ErrorKind::Damage, .. }) if tar_path(context).is_some() => {
            let data =
                context.dump.details.get(base::DATA_DIRECTORY_KEY).map(PathBuf::from).unwrap_or_default();
            Ok(ClusterLayout { data, ..ClusterLayout::default() })
        }
        Ok(None) => {
            Err(LoadError::new(ErrorKind::Damage, "the base backup does not record its directory layout"))
        }
        Err(error) => Err(error),
    }
}

/// Replaces the private file `path`, as `owner`.
pub(crate) fn write_private(owner: AccountIds, path: &Path, contents: &[u8]) -> Result<(), LoadError> {
    let temp_path = path.with_file_name(format!("{EXCLUDED_PREFIX}.lifeboat-file"));
    let write = || {
        remove(&temp_path)?;
        fs::File::options().write(true).create_new(true).mode(0o600).open(&temp_path)?.write_all(contents)?;
        fs::rename(&temp_path, path)
    };
    owner.run_as(write).map_err(cannot("write", path))
}

fn forbid_start(target: &TargetCluster<'_>) -> Result<(), LoadError> {
    write_private(
        target.owner,
        &target.data.staging.join(AUTO_CONF),
        configuration::format_setting("shared_preload_libraries", UNFINISHED_MARKER).as_bytes(),
    )
}

pub(crate) fn stage_files(
    target: &mut TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    context: &RecoveryContext<'_>,
) -> Result<StagedBackup, LoadError> {
    let saved = context.dump.files.iter().filter(|file| file.role == CONFIG_ROLE);
    let saved = saved.map(|file| Ok((PathBuf::from(&file.subject), read(context, &file.path)?)));
    let configuration = saved.collect::<Result<_, LoadError>>()?;
    let keeps_archiver = keeps_archiver(target);
    let (auto_conf, unarchived_wal) = match tar_path(context) {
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
    if let Some((wal_dir, _)) = target.wal.as_ref().filter(|(log, link)| link.is_some() || !log.is_unstaged())
    {
        create_relative_link(target, &target.data.staging.join(WAL_DIR), &wal_dir.staging)?;
    }
    target.tablespaces.iter().try_for_each(|(oid, home)| link_tablespace(target, *oid, home))?;
    let [old, new] = [&target.data.dir, &target.data.staging].map(|dir| dir.join(archiver::DIRECTORY));
    let copy = || target.owner.run_as_unprivileged(|| copy_archiver_files(&old, &new));
    if !(keeps_archiver && (target.is_delta() || copy().map_err(cannot("copy", &old))?)) {
        let private_dir = archiver::private_directory(&target.layout.data);
        target.owner.run_as(|| drop_archiver_secrets(&new, &private_dir)).map_err(cannot("clear", &new))?;
    }
    Ok(StagedBackup { control, auto_conf, configuration, unarchived_wal })
}

/// Whether the new cluster takes over the archiver of the one that it replaces, which is newer than the backup's.
fn keeps_archiver(target: &TargetCluster<'_>) -> bool {
    target.recovery.purpose == ClusterRole::Successor && archiver::has_archiver(&target.data.dir)
}

/// A base backup from before 0.5.0 has the archiver's secrets in `dir`. They give way to a link to `private_dir`.
fn drop_archiver_secrets(dir: &Path, private_dir: &Path) -> io::Result<()> {
    if !exists(&dir.join(archiver::KEY_FILE)) {
        return Ok(());
    }
    remove(dir)?;
    create_private_dirs(dir)?;
    fs::write(dir.join(archiver::LOCATION_FILE), format!("{}\n", private_dir.display()))?;
    fs::write(dir.join(archiver::SCRIPT_FILE), archiver::FORWARD_SCRIPT)
}

/// Returns false if the account cannot reach `old`, as in a container's volume.
fn copy_archiver_files(old: &Path, new: &Path) -> io::Result<bool> {
    if !old.is_dir() {
        return Ok(false);
    }
    remove(new)?;
    fs::create_dir(new)?;
    fs::set_permissions(new, old.metadata()?.permissions())?;
    entry_names(old)
        .iter()
        .filter(|name| old.join(name).is_file())
        .try_for_each(|name| fs::copy(old.join(name), new.join(name)).map(drop))?;
    Ok(true)
}

/// Creates a relative symlink to `to`, which also works if the owner cannot traverse the absolute path.
fn create_relative_link(target: &TargetCluster<'_>, link: &Path, to: &Path) -> Result<(), LoadError> {
    let parent = link.parent().unwrap_or(link);
    let common_len = parent.components().zip(to.components()).take_while(|(one, other)| one == other).count();
    let up = parent.components().skip(common_len).map(|_| std::path::Component::ParentDir);
    let relative: PathBuf = up.chain(to.components().skip(common_len)).collect();
    target.owner.run_as(|| relink(link, &relative)).map_err(cannot("create", link))
}

/// Links the tablespace `oid` into the staged data directory.
pub(crate) fn link_tablespace(
    target: &TargetCluster<'_>,
    oid: u32,
    location: &TablespaceLocation,
) -> Result<(), LoadError> {
    let stage = target.staging_of(location);
    let version_dir = stage.join(&target.layout.version_directory);
    target.owner.run_as(|| create_private_dirs(&version_dir)).map_err(cannot("create", &version_dir))?;
    create_relative_link(target, &target.data.staging.join(format!("pg_tblspc/{oid}")), &stage)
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
    with_contents(&context.browse, context.snapshot, &path, |contents| {
        server.unpack(stage, ChildInput::Stream(contents))
    })?;
    // Every byte was verified as it was read from the repository; this proves that the server sent everything.
    if server.major >= MANIFEST_SINCE {
        server.verify(stage)?;
    } else if !exists(&stage.join("backup_label")) || entry_names(&stage.join(WAL_DIR)).len() < 2 {
        return Err(LoadError::failed("the base backup is missing its backup label or its WAL"));
    }
    let auto_conf = fs::read(stage.join(AUTO_CONF))
        .ok()
        .filter(|_| !stage.join(AUTO_CONF).is_symlink())
        .unwrap_or_default();
    forbid_start(target)?;
    let (unpacked_wal, wal_staging) = (stage.join(WAL_DIR), target.wal_staging());
    let copy_wal = || {
        create_private_dirs(&wal_staging.join("archive_status"))?;
        let status_files = entry_names(&unpacked_wal.join("archive_status"))
            .into_iter()
            .map(|name| Path::new("archive_status").join(name));
        let wal_files = entry_names(&unpacked_wal).into_iter().map(PathBuf::from).chain(status_files);
        wal_files
            .filter(|name| unpacked_wal.join(name).is_file())
            .try_for_each(|name| fs::copy(unpacked_wal.join(&name), wal_staging.join(name)).map(drop))
    };
    target
        .owner
        .run_as(|| if unpacked_wal == wal_staging { Ok(()) } else { copy_wal() })
        .map_err(cannot("fill", &wal_staging))?;
    Ok(auto_conf)
}

/// Returns the backup's `postgresql.auto.conf`, and where a delta has kept the old WAL.
fn restore_all(
    target: &TargetCluster<'_>,
    context: &RecoveryContext<'_>,
) -> Result<(Vec<u8>, Option<PathBuf>), LoadError> {
    let auto_conf = match read(context, &format!("{DATA_DIR}/{AUTO_CONF}")) {
        Err(LoadError { kind: ErrorKind::Usage, .. }) => Vec::new(),
        read => read?,
    };
    forbid_start(target)?;
    let unarchived_wal = if target.is_delta() { prepare_delta(target)? } else { None };
    let scratch =
        ["lost+found".to_owned(), format!("{EXCLUDED_PREFIX}.replaced-*")].map(|name| format!("/{name}"));
    let nested_tablespaces =
        target.tablespaces.values().filter_map(|home| home.dir.strip_prefix(&target.data.dir).ok());
    let nested_patterns =
        nested_tablespaces.map(|dir| literal_pattern(dir.join(&target.layout.version_directory)));
    let mut excluded: Vec<String> =
        scratch.iter().cloned().chain(nested_patterns).chain([format!("/{AUTO_CONF}")]).collect();
    excluded.extend(target.wal.iter().map(|_| format!("/{WAL_DIR}")));
    excluded.extend(replaced::server_logs(target).iter().filter(|_| target.is_delta()).map(literal_pattern));
    // Keep these links, so that an interrupted delta restore can still find its tablespaces.
    excluded.extend(target.tablespaces.keys().map(|oid| format!("/pg_tblspc/{oid}")));
    excluded
        .extend((target.is_delta() && keeps_archiver(target)).then(|| format!("/{}", archiver::DIRECTORY)));
    restore(target, context, DATA_DIR, &target.data.staging, excluded)?;
    if let Some((wal_dir, _)) = &target.wal {
        restore(target, context, &format!("{DATA_DIR}/{WAL_DIR}"), &wal_dir.staging, scratch.into())?;
    }
    for (oid, location) in &target.tablespaces {
        let version_dir = &target.layout.version_directory;
        let to = target.staging_of(location).join(version_dir);
        target.owner.run_as(|| create_private_dirs(&to)).map_err(cannot("create", &to))?;
        restore(target, context, &format!("{TABLESPACES_DIR}/{oid}/{version_dir}"), &to, Vec::new())?;
    }
    Ok((auto_conf, unarchived_wal))
}

/// Before a delta: keeps the segments that were never archived, and removes the tablespaces that the new cluster does
/// not have.
fn prepare_delta(target: &TargetCluster<'_>) -> Result<Option<PathBuf>, LoadError> {
    let wal_dir = target.wal.as_ref().map_or(&target.data, |(place, _)| place);
    let wal_staging = target.wal_staging();
    let is_archived = |name: &str| exists(&wal_staging.join(format!("archive_status/{name}.done")));
    let is_waiting = |name: &str| exists(&wal_staging.join(format!("archive_status/{name}.ready")));
    let names = entry_names(&wal_staging)
        .into_iter()
        .filter_map(|name| name.into_string().ok())
        .filter(|_| !wal_staging.is_symlink());
    let segments: Vec<String> =
        names.filter(|name| matches!(WalFile::parse(name), Some(WalFile::Segment(_)))).collect();
    // The segment that the server was writing follows the finished segments. Later ones are empty.
    let current =
        segments.iter().rposition(|name| is_archived(name) || is_waiting(name)).map_or(0, |last| last + 1);
    let unarchived: Vec<&String> =
        segments.iter().filter(|name| is_waiting(name)).chain(segments.get(current)).collect();
    let replaced_dir = (target.is_in_place && !unarchived.is_empty())
        .then(|| wal_dir.create_replaced_dir(target.owner))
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
        for (replaced_dir, name) in
            replaced_dir.iter().flat_map(|aside| unarchived.iter().map(move |name| (aside, name)))
        {
            fs::rename(wal_staging.join(name), replaced_dir.join(name))?;
        }
        dropped.iter().try_for_each(|dir| remove(dir))?;
        // A link may lead to the original's WAL.
        if wal_staging.is_symlink() { remove(&wal_staging) } else { Ok(()) }
    };
    target.owner.run_as(clear).map_err(cannot("clear", &target.data.dir))?;
    Ok(replaced_dir)
}

/// The server's own directories below `dir` that are mount points, excluding mounts nested in those.
fn nested_mount_points(dir: &Path) -> Vec<String> {
    let is_server_dir = |name: &String| match name.as_str() {
        WAL_DIR | "pg_tblspc" => false,
        name => ["base", "global"].contains(&name) || name.starts_with("pg_") || name.parse::<u32>().is_ok(),
    };
    let subdirs =
        entry_names(dir).into_iter().filter_map(|name| name.into_string().ok()).filter(is_server_dir);
    let mounts_below = |name: String| match dir.join(&name) {
        inner if !inner.symlink_metadata().is_ok_and(|stat| stat.is_dir()) => Vec::new(),
        inner if is_mount_point(&inner) => vec![name],
        inner => nested_mount_points(&inner).iter().map(|inner| format!("{name}/{inner}")).collect(),
    };
    subdirs.flat_map(mounts_below).collect()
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
    for mount_point in nested_mount_points(to) {
        restore(
            target,
            context,
            &format!("{from}/{mount_point}"),
            &to.join(&mount_point),
            vec!["/lost+found".into()],
        )?;
        excluded.push(literal_pattern(mount_point));
    }
    let RecoveryContext { browse: reading, guards, .. } = context;
    let repository = reading.repository.repository();
    let mut options = RestoreOptions::new(to, repository.state_dir());
    options.selection.subpath = Some(format!("{}/{from}", context.dump.path).into_bytes());
    options.selection.exclude = excluded;
    // A delta may be meant to repair corrupt pages, which timestamps do not reveal.
    (options.delete, options.resume, options.overwrite) = (target.is_delta(), false, OverwriteMode::Always);
    options.owners.mode = OwnerMode::None;
    if let Some(original_owner) = target.layout.owner.filter(|_| process::is_root()) {
        options.owners.mode = OwnerMode::Numeric;
        options.owners.users = vec![(original_owner.uid.to_string(), target.owner.uid.to_string())];
        options.owners.groups = vec![(original_owner.gid.to_string(), target.owner.gid.to_string())];
    }
    if repository.client().store().as_blocking().is_none() {
        options = options.for_remote_store(MemoryBudget::current());
    }
    let source = RepositorySource::new(reading.repository)?;
    // A restore deletes only within the sources, and a job that also saves files has its sources elsewhere.
    let origin = SnapshotToRestore {
        sources: vec![context.dump.path.clone()],
        missing_sources: Vec::new(),
        ..origin_of(context.snapshot)?
    };
    let planned = plan(&source, &origin, &options, *guards, reading.monitor, reading.interrupt)?;
    // `target::checks` has settled what may happen to a cluster in this directory.
    let summary =
        execute(&source, &planned, &options, &Clearance::by_consent(), reading.monitor, reading.interrupt)?;
    let first_failure = summary.failed.iter().chain(&summary.refusals).next();
    match first_failure.zip(summary.kind()) {
        Some((first, kind)) => {
            let kind = if kind == ErrorKind::Damage { kind } else { ErrorKind::Failed };
            Err(LoadError::new(kind, format!("cannot restore {}: {}", first.full_path(to), first.why)))
        }
        None => Ok(()),
    }
}
