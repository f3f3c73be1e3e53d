//! Restores the files of a base backup into the staging directories.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use engine::base::budget::Budget;
use engine::base::error_kind::ErrorKind;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::repo::wal::base;
use engine::repo::wal::control::Control;
use engine::repo::wal::name::File;
use engine::restore::execute::execute;
use engine::restore::options::{Overwrite, OwnerMode, RestoreOptions, literal_pattern};
use engine::restore::plan::plan;
use engine::restore::repository::{RepositorySource, origin_of};
use engine::restore::source::Origin;
use engine::sys::command::Input;
use engine::sys::owner::Owner;
use engine::sys::process;
use machine::action::recovery::Purpose;

use crate::cluster::recover::place::{exists, is_mount_point, names, relink, remove};
use crate::cluster::recover::server::Server;
use crate::cluster::recover::site::{AUTO, Home, LOG, Site, UNFINISHED};
use crate::cluster::recover::{Supply, former};
use crate::cluster::{CONFIGURATION, TAR, archiver, configuration};
use crate::error::{LoadError, cannot};
use crate::manifest::layout::{DATA, Layout, TABLESPACES, UNSAVED};
use crate::manifest::{self, Manifest};

/// The first version whose tar has a manifest.
const MANIFEST_SINCE: u32 = 13;

/// Metadata read from the staged base backup.
pub struct Fetched {
    pub control: Control,
    /// Its `postgresql.auto.conf`, which the staging directory replaces with one that prevents a server from starting.
    pub auto: Vec<u8>,
    /// Its configuration files, by their original paths.
    pub configuration: BTreeMap<PathBuf, Vec<u8>>,
    /// Where a delta has put the part of the old cluster's WAL that was never archived.
    pub kept: Option<PathBuf>,
}

/// The file `path` of the base backup.
fn read(supply: &Supply<'_>, path: &str) -> Result<Vec<u8>, LoadError> {
    let (path, mut bytes) = (SnapPath::parse(format!("{}/{path}", supply.dump.path).as_bytes())?, Vec::new());
    cat(&supply.reading, supply.snapshot, &path, &mut bytes)?;
    Ok(bytes)
}

fn tar<'a>(supply: &Supply<'a>) -> Option<&'a str> {
    supply.dump.files.iter().find(|file| file.role == TAR).map(|file| file.path.as_str())
}

pub fn layout(supply: &Supply<'_>) -> Result<Layout, LoadError> {
    let described =
        read(supply, manifest::FILE).map(|text| serde_json::from_slice::<Manifest>(&text).ok()?.cluster);
    match described {
        Ok(Some(layout)) => Ok(layout),
        // A tar has only a data directory, so it needs no layout.
        Ok(None) | Err(LoadError { kind: ErrorKind::Damage, .. }) if tar(supply).is_some() => {
            let data = supply.dump.details.get(base::DIRECTORY).map(PathBuf::from).unwrap_or_default();
            Ok(Layout { data, ..Layout::default() })
        }
        Ok(None) => Err(LoadError::new(ErrorKind::Damage, "the base backup does not describe its places")),
        Err(error) => Err(error),
    }
}

/// Replaces the private file `path`, as `owner`.
pub fn write(owner: Owner, path: &Path, contents: &[u8]) -> Result<(), LoadError> {
    let draft = path.with_file_name(format!("{UNSAVED}.lifeboat-file"));
    let write = || {
        remove(&draft)?;
        fs::File::options().write(true).create_new(true).mode(0o600).open(&draft)?.write_all(contents)?;
        fs::rename(&draft, path)
    };
    owner.act(write).map_err(cannot("write", path))
}

fn forbid_start(site: &Site<'_>) -> Result<(), LoadError> {
    write(
        site.owner,
        &site.data.stage.join(AUTO),
        configuration::line("shared_preload_libraries", UNFINISHED).as_bytes(),
    )
}

pub fn files(
    site: &mut Site<'_>,
    server: &mut Server<'_>,
    supply: &Supply<'_>,
) -> Result<Fetched, LoadError> {
    let saved = supply.dump.files.iter().filter(|file| file.role == CONFIGURATION);
    let saved = saved.map(|file| Ok((PathBuf::from(&file.subject), read(supply, &file.path)?)));
    let configuration = saved.collect::<Result<_, LoadError>>()?;
    let (auto, kept) = match tar(supply) {
        Some(tar) => (unpack(site, server, supply, tar)?, None),
        None => restore_all(site, supply)?,
    };
    let path = site.data.stage.join("global/pg_control");
    let control = Control::of(&fs::read(&path).map_err(cannot("read", &path))?).ok_or_else(|| {
        LoadError::new(
            ErrorKind::Damage,
            "the control file of the base backup is damaged, or of an unknown version",
        )
    })?;
    site.layout.version_directory = format!("PG_{}_{}", server.major, control.catalog_version);
    if let Some((log, _)) = site.log.as_ref().filter(|(log, link)| link.is_some() || !log.is_direct()) {
        link(site, &site.data.stage.join(LOG), &log.stage)?;
    }
    site.homes.iter().try_for_each(|(oid, home)| link_tablespace(site, *oid, home))?;
    if site.recovery.purpose == Purpose::Successor && !site.is_delta() {
        // The files of the cluster that is replaced are newer: a key or a store may have changed since.
        let [old, new] = [&site.data.dir, &site.data.stage].map(|dir| dir.join(archiver::DIRECTORY));
        site.owner.act_alone(|| take_over(&old, &new)).map_err(cannot("copy", &old))?;
    }
    Ok(Fetched { control, auto, configuration, kept })
}

fn take_over(old: &Path, new: &Path) -> io::Result<()> {
    if !old.join(archiver::KEY).is_file() {
        return Ok(());
    }
    remove(new)?;
    fs::create_dir(new)?;
    fs::set_permissions(new, old.metadata()?.permissions())?;
    names(old)
        .iter()
        .filter(|name| old.join(name).is_file())
        .try_for_each(|name| fs::copy(old.join(name), new.join(name)).map(drop))
}

/// Creates a relative symlink to `to`, which also works if the owner cannot traverse the absolute path.
fn link(site: &Site<'_>, link: &Path, to: &Path) -> Result<(), LoadError> {
    let above = link.parent().unwrap_or(link);
    let common = above.components().zip(to.components()).take_while(|(one, other)| one == other).count();
    let up = above.components().skip(common).map(|_| std::path::Component::ParentDir);
    let way: PathBuf = up.chain(to.components().skip(common)).collect();
    site.owner.act(|| relink(link, &way)).map_err(cannot("create", link))
}

/// Links the tablespace `oid` into the staged data directory.
pub fn link_tablespace(site: &Site<'_>, oid: u32, home: &Home) -> Result<(), LoadError> {
    let stage = site.stage_of(home);
    let own = stage.join(&site.layout.version_directory);
    site.owner.act(|| make_all(&own)).map_err(cannot("create", &own))?;
    link(site, &site.data.stage.join(format!("pg_tblspc/{oid}")), &stage)
}

fn make_all(dir: &Path) -> io::Result<()> {
    std::os::unix::fs::DirBuilderExt::mode(fs::DirBuilder::new().recursive(true), 0o700).create(dir)
}

/// Returns the tar's `postgresql.auto.conf`.
fn unpack(
    site: &Site<'_>,
    server: &mut Server<'_>,
    supply: &Supply<'_>,
    tar: &str,
) -> Result<Vec<u8>, LoadError> {
    let (stage, path) =
        (&site.data.stage, SnapPath::parse(format!("{}/{tar}", supply.dump.path).as_bytes())?);
    with_contents(&supply.reading, supply.snapshot, &path, |contents| {
        server.unpack(stage, Input::Stream(contents))
    })?;
    // Every byte was verified as it was read from the repository; this shows that the server has sent all.
    if server.major >= MANIFEST_SINCE {
        server.verify(stage)?;
    } else if !exists(&stage.join("backup_label")) || names(&stage.join(LOG)).len() < 2 {
        return Err(LoadError::failed("the base backup lacks its label or its WAL"));
    }
    let auto = fs::read(stage.join(AUTO)).ok().filter(|_| !stage.join(AUTO).is_symlink()).unwrap_or_default();
    forbid_start(site)?;
    let (own, log) = (stage.join(LOG), site.log_stage());
    let move_log = || {
        make_all(&log.join("archive_status"))?;
        let marks =
            names(&own.join("archive_status")).into_iter().map(|name| Path::new("archive_status").join(name));
        let all = names(&own).into_iter().map(PathBuf::from).chain(marks);
        all.filter(|name| own.join(name).is_file())
            .try_for_each(|name| fs::copy(own.join(&name), log.join(name)).map(drop))
    };
    site.owner.act(|| if own == log { Ok(()) } else { move_log() }).map_err(cannot("fill", &log))?;
    Ok(auto)
}

/// Returns the backup's `postgresql.auto.conf`, and where a delta has kept the old WAL.
fn restore_all(site: &Site<'_>, supply: &Supply<'_>) -> Result<(Vec<u8>, Option<PathBuf>), LoadError> {
    let auto = match read(supply, &format!("{DATA}/{AUTO}")) {
        Err(LoadError { kind: ErrorKind::Usage, .. }) => Vec::new(),
        read => read?,
    };
    forbid_start(site)?;
    let kept = if site.is_delta() { clear_old(site)? } else { None };
    let scratch = ["lost+found".to_owned(), format!("{UNSAVED}.replaced-*")].map(|name| format!("/{name}"));
    let inner = site.homes.values().filter_map(|home| home.dir.strip_prefix(&site.data.dir).ok());
    let inner = inner.map(|dir| literal_pattern(dir.join(&site.layout.version_directory)));
    let mut spared: Vec<String> = scratch.iter().cloned().chain(inner).chain([format!("/{AUTO}")]).collect();
    spared.extend(site.log.iter().map(|_| format!("/{LOG}")));
    spared.extend(former::logs(site).iter().filter(|_| site.is_delta()).map(literal_pattern));
    // An interrupted delta still knows its tablespaces by these.
    spared.extend(site.homes.keys().map(|oid| format!("/pg_tblspc/{oid}")));
    let has_archiver = site.data.stage.join(archiver::DIRECTORY).join(archiver::KEY).is_file();
    spared.extend(
        (has_archiver && site.recovery.purpose == Purpose::Successor)
            .then(|| format!("/{}", archiver::DIRECTORY)),
    );
    restore(site, supply, DATA, &site.data.stage, spared)?;
    if let Some((log, _)) = &site.log {
        restore(site, supply, &format!("{DATA}/{LOG}"), &log.stage, scratch.into())?;
    }
    for (oid, home) in &site.homes {
        let own = &site.layout.version_directory;
        let to = site.stage_of(home).join(own);
        site.owner.act(|| make_all(&to)).map_err(cannot("create", &to))?;
        restore(site, supply, &format!("{TABLESPACES}/{oid}/{own}"), &to, Vec::new())?;
    }
    Ok((auto, kept))
}

/// Before a delta: keeps the segments that were never archived, and removes the tablespaces that the new cluster does
/// not have.
fn clear_old(site: &Site<'_>) -> Result<Option<PathBuf>, LoadError> {
    let place = site.log.as_ref().map_or(&site.data, |(place, _)| place);
    let log = site.log_stage();
    let is_done = |name: &str| exists(&log.join(format!("archive_status/{name}.done")));
    let is_waiting = |name: &str| exists(&log.join(format!("archive_status/{name}.ready")));
    let all =
        names(&log).into_iter().filter_map(|name| name.into_string().ok()).filter(|_| !log.is_symlink());
    let all: Vec<String> = all.filter(|name| matches!(File::parse(name), Some(File::Segment(_)))).collect();
    // The one that the server was writing follows those that it has finished. The others are empty.
    let current = all.iter().rposition(|name| is_done(name) || is_waiting(name)).map_or(0, |last| last + 1);
    let unsaved: Vec<&String> = all.iter().filter(|name| is_waiting(name)).chain(all.get(current)).collect();
    let aside =
        (site.is_in_place && !unsaved.is_empty()).then(|| place.make_aside(site.owner)).transpose()?;
    let is_dropped = |dir: &&PathBuf| site.is_in_place && site.homes.values().all(|home| home.dir != **dir);
    let dropped = site
        .old_links
        .iter()
        .filter(|(name, _)| *name != Path::new(LOG))
        .map(|(_, dir)| dir)
        .filter(is_dropped);
    let dropped: Vec<PathBuf> = dropped.map(|dir| dir.join(&site.layout.version_directory)).collect();
    let clear = || {
        for (aside, name) in aside.iter().flat_map(|aside| unsaved.iter().map(move |name| (aside, name))) {
            fs::rename(log.join(name), aside.join(name))?;
        }
        dropped.iter().try_for_each(|dir| remove(dir))?;
        // A link may lead to the original's WAL.
        if log.is_symlink() { remove(&log) } else { Ok(()) }
    };
    site.owner.act(clear).map_err(cannot("clear", &site.data.dir))?;
    Ok(aside)
}

/// The server's own directories below `dir` that are mount points, without those below another.
fn mounted(dir: &Path) -> Vec<String> {
    let is_own = |name: &String| match name.as_str() {
        LOG | "pg_tblspc" => false,
        name => ["base", "global"].contains(&name) || name.starts_with("pg_") || name.parse::<u32>().is_ok(),
    };
    let all = names(dir).into_iter().filter_map(|name| name.into_string().ok()).filter(is_own);
    let below = |name: String| match dir.join(&name) {
        inner if !inner.symlink_metadata().is_ok_and(|stat| stat.is_dir()) => Vec::new(),
        inner if is_mount_point(&inner) => vec![name],
        inner => mounted(&inner).iter().map(|inner| format!("{name}/{inner}")).collect(),
    };
    all.flat_map(below).collect()
}

/// Restores the directory `from` of the base backup to `to`. A delta also deletes extraneous files, except the excluded
/// ones.
fn restore(
    site: &Site<'_>,
    supply: &Supply<'_>,
    from: &str,
    to: &Path,
    mut spared: Vec<String>,
) -> Result<(), LoadError> {
    // A restore deletes nothing beyond a mount point, and a table's later visibility map gives wrong answers.
    for inner in mounted(to) {
        restore(site, supply, &format!("{from}/{inner}"), &to.join(&inner), vec!["/lost+found".into()])?;
        spared.push(literal_pattern(inner));
    }
    let Supply { reading, guards, .. } = supply;
    let repository = reading.repository.repository();
    let mut options = RestoreOptions::new(to, repository.state_dir());
    options.selection.subpath = Some(format!("{}/{from}", supply.dump.path).into_bytes());
    options.selection.exclude = spared;
    // A delta may be meant to repair corrupt pages, which timestamps do not reveal.
    (options.delete, options.resume, options.overwrite) = (site.is_delta(), false, Overwrite::Always);
    options.owners.mode = OwnerMode::None;
    if let Some(saved) = site.layout.owner.filter(|_| process::is_root()) {
        options.owners.mode = OwnerMode::Numeric;
        options.owners.users = vec![(saved.uid.to_string(), site.owner.uid.to_string())];
        options.owners.groups = vec![(saved.gid.to_string(), site.owner.gid.to_string())];
    }
    if repository.client().store().blocking().is_none() {
        options = options.from_afar(Budget::of_process());
    }
    let source = RepositorySource::new(reading.repository)?;
    // A restore deletes only within the sources, and those of a job that also saves files lie elsewhere.
    let origin = Origin {
        sources: vec![supply.dump.path.clone()],
        missing: Vec::new(),
        ..origin_of(supply.snapshot)?
    };
    let planned = plan(&source, &origin, &options, *guards, reading.monitor, reading.interrupt)?;
    let summary = execute(&source, &planned, &options, reading.monitor, reading.interrupt)?;
    let first = summary.failed.iter().chain(&summary.refusals).next();
    match first.zip(summary.kind()) {
        Some((first, kind)) => {
            let kind = if kind == ErrorKind::Damage { kind } else { ErrorKind::Failed };
            Err(LoadError::new(kind, format!("cannot restore {}: {}", first.place(to), first.why)))
        }
        None => Ok(()),
    }
}
