//! The job that saves the whole machine.

use std::path::{Path, PathBuf};

use crate::app::context::Context;
use crate::app::exit::Failure;
use crate::base::monitor::Silent;
use crate::restore::options::literal_pattern;
use crate::settings::excludes::ExcludeArgs;
use crate::store::directory_of;
use crate::system::capture::{Options, capture};
use crate::system::coverage::{Fate, Scope};
use crate::text::escape;

/// What is only of use until the next boot.
const PASSING: [&str; 3] = ["/tmp/*", "/var/tmp/*", "/run/*"];

/// The sources of the job, for the repository at `url`; adds what it leaves out to `rules`.
///
/// Each local file system is named, and no other is entered: so shares stay out, and a disk that is added later makes
/// the backup partial until somebody has decided about it.
pub fn job(url: &str, rules: &mut ExcludeArgs, context: &Context) -> Result<Vec<PathBuf>, Failure> {
    if !context.environment.is_root {
        return Err(Failure::usage("backing up the whole machine needs root"));
    }
    let storage = capture(&Options::new(context.clock.now()), context.interrupt()?, &Silent)?.state.storage;
    let repository = directory_of(url);
    let holder = storage.mounts.iter().map(|mount| Path::new(&mount.target));
    let holder = holder.filter(|point| repository.as_ref().is_some_and(|it| it.starts_with(point))).max();
    let (mut sources, mut exclude) = (vec![PathBuf::from("/")], Vec::from(PASSING.map(str::to_owned)));
    let everything = Scope { sources: sources.clone(), ..Scope::default() };
    for (point, fate) in everything.fates(&storage) {
        let path = Path::new(&point);
        // A disk that is only plugged in, or is there for the backups, is no part of the machine.
        let is_listed = storage.fstab.iter().any(|entry| entry.target == point);
        let is_apart = ["/mnt", "/media", "/run/media"].iter().any(|place| path.starts_with(place))
            && (!is_listed || holder == Some(path));
        if fate == Fate::Unmounted || is_apart {
            let why = if is_apart {
                "it looks like a disk that is no part of the machine"
            } else {
                "it is not mounted"
            };
            context.output.warning(&format!(
                "{} is left out: {why}; see `exclude` in the configuration",
                escape::path(path)
            ));
            exclude.push(literal_pattern(path));
        } else if point != "/" && path.is_dir() && storage.mounts.iter().any(|mount| mount.target == point) {
            sources.push(path.to_owned());
        }
    }
    // A subvolume counts as another file system, even if it is not mounted by itself.
    let has_subvolumes = storage.mounts.iter().any(|mount| mount.fs_type == "btrfs");
    if has_subvolumes {
        let others =
            storage.mounts.iter().filter(|mount| mount.device.is_none() && Path::new(&mount.target).is_dir());
        let others = others.map(|mount| format!("{}/*", literal_pattern(&mount.target)));
        exclude.extend(
            others
                .chain([".snapshots/*".to_owned()])
                .filter(|one| !PASSING.contains(&one.as_str()) && !one.starts_with("//")),
        );
    }
    rules.exclude.splice(..0, exclude);
    rules.one_file_system |= !has_subvolumes;
    Ok(sources)
}
