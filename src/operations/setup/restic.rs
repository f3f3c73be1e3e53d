//! Takes over from restic: finds out from its snapshots what this machine backs up, and imports them.

mod gaps;
pub(crate) mod patterns;

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use context::Context;
use context::exit::Failure;
use context::restic as import;
use context::selection::own_host;
use engine::filter::check_pattern;
use engine::remake::import::restic::listing::{ResticSnapshot, ResticSnapshots};
use engine::store::directory_of;
use engine::sys::file::{absolute, read_text};
use engine::text::{escape, format};
use zeroize::Zeroizing;

use crate::setup::SetupOptions;
use crate::setup::action::{SetupAction, SetupStep};

/// File in the state directory, with restic's address, until the import has succeeded.
pub(crate) const UNFINISHED_MARKER: &str = "unfinished-import";
/// Paths that restic has not saved for this long, while it saved others, count as abandoned. Monthly jobs still count.
const ABANDONED_AFTER_SECONDS: i64 = 35 * 86_400;
/// Maximum number of paths listed in one warning.
const LISTED_MAX: usize = 10;
const NAME_SOURCES_HINT: &str = "specify what to back up, as in `lifeboat setup /etc /home --from-restic …`";

pub(crate) struct ResticMigration {
    url: String,
    password: Zeroizing<Vec<u8>>,
    listing: ResticSnapshots,
}

/// What restic backs up on this machine.
#[derive(Default)]
pub(crate) struct ResticSelection {
    pub sources: Vec<PathBuf>,
    pub excludes: Vec<String>,
}

impl ResticMigration {
    /// Opens the repository of `--from-restic`, or that of an import which an earlier run has not finished.
    pub(crate) fn open(request: &SetupOptions, context: &Context) -> Result<Option<Self>, Failure> {
        let marker = context.state_dir()?.join(UNFINISHED_MARKER);
        let Some(from) = request.from_restic.clone().or_else(|| read_text(&marker, 1 << 16).ok()) else {
            return Ok(None);
        };
        let source_options = import::ResticSourceOptions {
            from: Some(from),
            password_file: request.restic_password_file.clone(),
            ..import::ResticSourceOptions::default()
        };
        let open = || {
            let (url, locked) = import::find(&source_options, context)?;
            let hint = "pass restic's password in RESTIC_PASSWORD, or with --restic-password-file";
            let password =
                import::password(&source_options, context).map_err(|failure| failure.hint(hint))?;
            let listing = ResticSnapshots::read(&locked.open(&password)?)?;
            let url = directory_of(&url)
                .map_or(url, |directory| absolute(directory).to_string_lossy().into_owned());
            Ok(Some(Self { url, password, listing }))
        };
        open().map_err(|failure: Failure| match request.from_restic {
            Some(_) => failure,
            None => failure
                .add_hint(&format!("to abandon the unfinished import, delete {}", escape::path(&marker))),
        })
    }

    /// A location next to restic's repository; `None` if that takes up a whole bucket, account or disk.
    pub(crate) fn sibling_location(&self) -> Option<String> {
        let (location, options) = self.url.split_at(self.url.find('?').unwrap_or(self.url.len()));
        let location = location.trim_end_matches('/');
        let (_, name) = match location.split_once("://") {
            Some((_, rest)) => rest.rsplit_once('/'),
            None => location.rsplit_once(['/', ':']),
        }?;
        let device = |path: &Path| Some(path.symlink_metadata().ok().filter(|found| found.is_dir())?.dev());
        let is_disk = directory_of(location)
            .is_some_and(|own| device(&own) != own.parent().and_then(|above| device(&above.join("."))));
        (!["", "~", ".", ".."].contains(&name) && !is_disk).then(|| format!("{location}-lifeboat{options}"))
    }

    pub(crate) fn step(&self) -> SetupStep {
        let count = format::pluralize(self.listing.snapshots.len() as u64, "snapshot", "snapshots");
        SetupStep {
            description: format!("import {count} from restic"),
            action: SetupAction::Import(self.url.clone(), self.password.clone()),
        }
    }

    /// The sources and excludes of this machine's recent snapshots. If sources were `has_explicit_sources`, only the excludes are
    /// returned.
    pub(crate) fn selection(
        &self,
        has_explicit_sources: bool,
        context: &Context,
    ) -> Result<ResticSelection, Failure> {
        let local_snapshots = match self.own_snapshots(context) {
            Err(_) if has_explicit_sources => Vec::new(),
            own => own?,
        };
        let local_host = own_host(context)?;
        if let Some(other) = local_snapshots.last().filter(|one| one.host != local_host) {
            context.output.note(&format!("restic's host {} is assumed to be this machine", other.host));
        }
        let (recent, old) = last_of_each(&local_snapshots);
        let mut selection =
            ResticSelection { excludes: common_excludes(&recent, context), ..ResticSelection::default() };
        if has_explicit_sources {
            return Ok(selection);
        }
        selection.sources =
            paths(&recent).into_iter().filter(|path| path.symlink_metadata().is_ok()).collect();
        let is_covered = |path: &PathBuf| selection.sources.iter().any(|source| path.starts_with(source));
        for path in paths(&old).iter().filter(|path| path.exists() && !is_covered(path)) {
            let path = escape::path(path);
            context.output.warning(&format!("skipping {path}: restic stopped saving it over a month ago"));
        }
        for (host, snapshots) in self.successors(&local_snapshots) {
            let others = Vec::from_iter(
                paths(&snapshots).into_iter().filter(|path| path.exists() && !is_covered(path)),
            );
            if !others.is_empty() {
                context.output.warning(&format!(
                    "skipping {}: restic saves it for {host}, which is assumed to be another machine",
                    format_paths(&others)
                ));
            }
        }
        warn_of_expanded_globs(&selection.sources, context);
        if selection.sources.is_empty() {
            return Err(Failure::usage("none of the paths in restic's recent snapshots is on this machine")
                .hint(NAME_SOURCES_HINT));
        }
        // restic may have been given `link/`, and records that without the slash.
        for link in selection.sources.iter_mut().filter(|path| path.is_symlink() && path.is_dir()) {
            link.push("");
        }
        Ok(selection)
    }

    /// Warns of what restic saves and the jobs do not. Returns false if that is a whole source, and the user has not
    /// `has_explicit_sources` others.
    pub(crate) fn is_taken_over(
        &self,
        has_explicit_sources: bool,
        context: &Context,
    ) -> Result<bool, Failure> {
        let (recent, _) = last_of_each(&self.own_snapshots(context).unwrap_or_default());
        let has_files = gaps::check_files(&recent, context)?;
        Ok((gaps::check_sources(&recent, context)? || has_explicit_sources) && has_files)
    }

    /// This machine's snapshots, oldest first. If there is only one host, its snapshots count whatever its name: restic
    /// may run with --host.
    fn own_snapshots(&self, context: &Context) -> Result<Vec<&ResticSnapshot>, Failure> {
        let (local_host, all) = (own_host(context)?, &self.listing.snapshots);
        let hosts = Vec::from_iter(BTreeSet::from_iter(all.iter().map(|one| one.host.as_str())));
        let extends = |long: &str, short: &str| {
            format!("{long}.").to_lowercase().starts_with(&format!("{short}.").to_lowercase())
        };
        let local_snapshots = Vec::from_iter(all.iter().filter(|one| {
            hosts.len() == 1 || extends(&one.host, &local_host) || extends(&local_host, &one.host)
        }));
        // Old snapshots under this name say little: the machine may have another one in restic by now.
        if local_snapshots
            .last()
            .zip(all.last())
            .is_some_and(|(own, any)| any.time.seconds - own.time.seconds < ABANDONED_AFTER_SECONDS)
        {
            return Ok(local_snapshots);
        }
        let others = if hosts.is_empty() {
            String::new()
        } else {
            format!("; its hosts are {}", format_paths(&hosts))
        };
        Err(Failure::usage(format!("restic has no recent snapshots of this machine, {local_host}{others}"))
            .hint(NAME_SOURCES_HINT))
    }

    /// The hosts that began after the last of `local_snapshots`, as this machine would under a new name.
    fn successors(&self, local_snapshots: &[&ResticSnapshot]) -> BTreeMap<&str, Vec<&ResticSnapshot>> {
        let mut hosts = BTreeMap::<&str, Vec<&ResticSnapshot>>::new();
        self.listing.snapshots.iter().for_each(|one| hosts.entry(&one.host).or_default().push(one));
        hosts.retain(|_, snapshots| local_snapshots.last().is_some_and(|last| snapshots[0].time > last.time));
        hosts
    }
}

/// The last snapshot of each set of paths: the recent ones, and the abandoned ones.
fn last_of_each<'a>(snapshots: &[&'a ResticSnapshot]) -> (Vec<&'a ResticSnapshot>, Vec<&'a ResticSnapshot>) {
    let newest = snapshots.last().map_or(0, |one| one.time.seconds);
    // Jobs with the same paths may differ in their excludes.
    let series = BTreeMap::from_iter(snapshots.iter().map(|one| ((&one.paths, &one.excludes), *one)));
    series.into_values().partition(|one| newest - one.time.seconds < ABANDONED_AFTER_SECONDS)
}

/// Warns of sources that look like an expanded wildcard or file list: restic records only the expansion.
fn warn_of_expanded_globs(sources: &[PathBuf], context: &Context) {
    let (all, mut parents) = (BTreeSet::from_iter(sources.iter().map(PathBuf::as_path)), BTreeSet::new());
    let glob_parents = sources.iter().filter_map(|path| {
        let parent = path.parent().filter(|parent| {
            parent.parent().is_some() && !parent.ancestors().any(|above| all.contains(above))
        })?;
        // `/srv/*/data` gives paths with one name.
        let has_namesake = !parents.insert(Path::new(path.file_name()?));
        (!parents.insert(parent) || has_namesake || path.is_file()).then_some(parent)
    });
    let glob_parents = Vec::from_iter(BTreeSet::from_iter(glob_parents));
    if !glob_parents.is_empty() {
        context.output.warning(&format!(
            "the sources in {} are a fixed list, and new paths next to them will not be backed up; \
            if restic got \
             them from a wildcard or --files-from, make their parent directory the source",
            format_paths(&glob_parents)
        ));
    }
}

fn format_paths(names: &[impl AsRef<Path>]) -> String {
    let shown =
        Vec::from_iter(names.iter().take(LISTED_MAX).map(|name| escape::path(name.as_ref()))).join(", ");
    match names.len().saturating_sub(LISTED_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

fn paths(snapshots: &[&ResticSnapshot]) -> BTreeSet<PathBuf> {
    snapshots.iter().flat_map(|one| &one.paths).map(PathBuf::from).collect()
}

/// The patterns common to all `snapshots`. One job replaces several, and must not exclude anything that any of them
/// backs up, so every negated pattern is kept.
fn common_excludes(snapshots: &[&ResticSnapshot], context: &Context) -> Vec<String> {
    let (mut kept, mut dropped) = (Vec::new(), BTreeSet::new());
    for (index, snapshot) in snapshots.iter().enumerate() {
        for pattern in &snapshot.excludes {
            let is_exception = pattern.starts_with('!');
            let is_common = snapshots.iter().all(|other| other.excludes.contains(pattern));
            if check_pattern(pattern).is_err() || !is_common && !is_exception {
                dropped.insert(pattern);
            } else if index == 0 || is_exception && snapshot.excludes != snapshots[0].excludes {
                kept.push(pattern.clone());
            }
        }
    }
    for pattern in dropped {
        context.output.warning(&format!(
            "restic's exclude {pattern} was not imported: it could exclude files that restic saves; \
             --exclude adds it"
        ));
    }
    patterns::translate(&kept)
}
