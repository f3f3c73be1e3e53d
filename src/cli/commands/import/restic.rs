//! `lifeboat import restic`: copies the snapshots of a restic repository.

use std::path::{Path, PathBuf};

use config::values::{parse_end_time, parse_time};
use context::Context;
use context::exit::{CommandResult, Failure};
use context::opening;
use context::restic::{ResticSourceOptions, find, password};
use context::selection::time_options;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::maintain::repair::lost_packs;
use engine::remake;
use engine::remake::import::restic::listing::{ResticSnapshot, ResticSnapshots};
use engine::remake::import::restic::{ResticImporter, unreadable_outcome};
use engine::repo::layout::host_for_key;
use engine::repo::open::Repository;
use engine::repo::snapshot::choose::name::SnapshotFilter;
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::sys::{parallel, process};
use engine::text::{escape, format};

use crate::cli::commands::import::report::{ImportReport, ImportRow};

/// Copy the snapshots of a restic repository
///
/// Copies all snapshots, or the specified ones, into the --repo repository. They keep their host, time, tags and
/// paths. restic is not required, and its repository is only read. No lock is written, so do not run
/// `restic prune` during the import.
///
/// Only what changed from one snapshot to the next is read, and nothing is imported twice. So the same
/// command resumes after an interruption, and can run every night while both programs are in use.
///
/// Damaged data cannot be imported. The rest is imported, the missing parts are listed, and the exit status is 4;
/// the next run tries again. If this repository is missing packs, or a check has found damage, that data is
/// imported again. Retention policies skip imported snapshots, except with `forget --imported`.
///
/// The password comes from the options, or from RESTIC_PASSWORD_COMMAND, RESTIC_PASSWORD_FILE or
/// RESTIC_PASSWORD, or from a prompt. Requires a maintainer's key. See `lifeboat man migrating`.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(after_help = examples! {
    "lifeboat import restic /backup/restic --repo /backup/repo": "Import every snapshot that has not been imported yet.",
    "lifeboat import restic s3:s3.amazonaws.com/bucket/restic --password-file ~/restic.pass":
        "Import from a bucket, using restic's address syntax.",
    "lifeboat import restic --host web1 --since 2026-01-01 --dry-run":
        "Show which snapshots of one host would be imported from RESTIC_REPOSITORY.",
})]
pub struct Args {
    /// restic's repository, in restic's or Lifeboat's address syntax (default: RESTIC_REPOSITORY)
    #[arg(value_name = "REPOSITORY")]
    pub from: Option<String>,

    /// Only these snapshots: a restic id prefix, or `latest`
    #[arg(value_name = "ID")]
    pub snapshots: Vec<String>,

    /// Read restic's password from a file
    #[arg(long, value_name = "FILE", conflicts_with = "password_command")]
    pub password_file: Option<PathBuf>,

    /// Take restic's password from the first line a command prints
    #[arg(long, value_name = "COMMAND")]
    pub password_command: Option<String>,

    /// restic's repository has an empty password
    #[arg(long, conflicts_with_all = ["password_file", "password_command"])]
    pub insecure_no_password: bool,

    /// Only snapshots of this host; may be given several times
    #[arg(long, value_name = "NAME")]
    pub host: Vec<String>,

    /// Only snapshots with this tag; if given several times, with all of them
    #[arg(long, value_name = "TAG")]
    pub tag: Vec<String>,

    /// Only snapshots with a path at or above this one; may be given several times
    #[arg(long, value_name = "PATH")]
    pub path: Vec<PathBuf>,

    /// Only snapshots from this time on
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub since: Option<Timestamp>,

    /// Only snapshots up to this time
    #[arg(long, value_name = "TIME", value_parser = parse_end_time)]
    pub until: Option<Timestamp>,

    /// Show what would be imported, and import nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
}

impl Args {
    /// Treats the first argument as a snapshot id if it looks like one and is not an existing path. The repository then
    /// comes from the environment.
    fn with_first_id(mut self) -> Self {
        let is_id =
            |word: &str| word == "latest" || (word.len() >= 4 && word.chars().all(|c| c.is_ascii_hexdigit()));
        self.snapshots.extend(self.from.take_if(|word| is_id(word) && !Path::new(word.as_str()).exists()));
        self
    }
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let (interrupt, args) = (context.interrupt()?, &args.clone().with_first_id());
    let request =
        request!(args => ResticSourceOptions { from, password_file, password_command, insecure_no_password });
    let (_, locked) = find(&request, context)?;
    let password = password(&request, context)?;
    // Key derivation is deliberately slow, so open both repositories in parallel.
    let open_target = || opening::with_role(context, None, Role::Maintainer, "importing snapshots");
    let (files, target) = process::run_concurrently(|| locked.open(&password), open_target);
    let (target, files) = (target?, files?);
    let listing = ResticSnapshots::read(&files)?;
    let selected = select_snapshots(args, &listing)?;
    let progress = context.output.progress();
    let remake_context = remake::RemakeContext {
        monitor: &*progress,
        clock: &SystemClock,
        threads: parallel::worker_count(0),
    };

    let mut importer =
        ResticImporter::new(&files, &listing.snapshots, target.clone(), &remake_context, interrupt)?;
    importer.repairs_existing = !args.dry_run && has_losses(&importer, &target)?;
    let mut report =
        ImportReport { from: files.location(), dry_run: args.dry_run, read_bytes: None, rows: Vec::new() };
    let import_result = selected.into_iter().try_for_each(|original| {
        let outcome = if args.dry_run { importer.plan(original) } else { importer.import(original)? };
        let ResticSnapshot { id, host, time, paths, .. } = original;
        let title =
            format!("{} of {host} ({}), {}", id.short(), format::paths(paths), format::timestamp(*time));
        if let (Some(imported_id), tags @ [_, ..]) = (outcome.snapshot, &importer.missing_tags(original)[..])
        {
            let options: Vec<String> =
                tags.iter().map(|tag| format!("--tag {}", escape::shell(tag))).collect();
            let command = format!("lifeboat rewrite {} {}", imported_id.short(), options.join(" "));
            context.output.warning(&format!(
                "{title} has tags that the imported snapshot lacks; `{command}` adds them"
            ));
        }
        let row =
            ImportRow { name: id.to_string(), host: Some(host.clone()), time: Some(*time), outcome, title };
        report.add(context, row).map(drop)
    });
    let finished = if args.dry_run { Ok(()) } else { importer.finish() };
    progress.finish();
    import_result?;
    finished?;
    add_unreadable(args, context, &listing, &mut report)?;
    report.read_bytes = Some(importer.read_bytes());
    let ended = report.finish(context, &target)?;
    if importer.repairs_existing {
        if has_losses(&importer, &target)? {
            let text = "this repository has lost data that the import cannot replace; keep the restic repository for now";
            return Err(Failure::new(ErrorKind::Damage, text).hint("`lifeboat check` lists what is lost"));
        }
        context.output.warning("this repository had lost data, which was imported again");
    }
    Ok(ended)
}

fn has_losses(importer: &ResticImporter<'_>, target: &Repository) -> Result<bool, Failure> {
    Ok(!lost_packs(target)?.is_empty() || !importer.has_roots(&target.clone().load_index()?))
}

fn add_unreadable(
    args: &Args,
    context: &Context,
    listing: &ResticSnapshots,
    report: &mut ImportReport,
) -> Result<(), Failure> {
    // It is unknown whether an unreadable snapshot matches the filters.
    for (id, reason) in &listing.unreadable {
        let name = id.to_string();
        if args.snapshots.is_empty()
            || args.snapshots.iter().any(|asked| asked == "latest" || name.starts_with(asked))
        {
            let title = format!("restic's snapshot {}", id.short());
            report.add(
                context,
                ImportRow {
                    name,
                    host: None,
                    time: None,
                    outcome: unreadable_outcome(reason.clone()),
                    title,
                },
            )?;
        }
    }
    Ok(())
}

fn select_snapshots<'l>(
    args: &Args,
    listing: &'l ResticSnapshots,
) -> Result<Vec<&'l ResticSnapshot>, Failure> {
    let is_below =
        |one: &ResticSnapshot, path: &PathBuf| one.paths.iter().any(|own| absolute(path).starts_with(own));
    let matches_filter = |one: &&ResticSnapshot| {
        (args.host.is_empty() || args.host.iter().any(|host| host_for_key(host) == one.host))
            && args.tag.iter().all(|tag| one.tags.contains(tag))
            && (args.path.is_empty() || args.path.iter().any(|path| is_below(one, path)))
            && args.since.is_none_or(|since| one.time >= since)
            && args.until.is_none_or(|until| one.time <= until)
    };
    let mut selected: Vec<&ResticSnapshot> = listing.snapshots.iter().filter(matches_filter).collect();
    let usage_error = |text: String| Err(Failure::usage(text).hint("--dry-run lists restic's snapshots"));
    let mut named_ids = Vec::new();
    for name in &args.snapshots {
        let ids = selected.iter().map(|one| one.id).chain(listing.unreadable.iter().map(|(id, _)| *id));
        let matching_ids: Vec<_> = match name.as_str() {
            "latest" => selected.last().map(|one| one.id).into_iter().collect(),
            digits => ids.filter(|id| id.to_string().starts_with(digits)).collect(),
        };
        match matching_ids[..] {
            [id] => named_ids.push(id),
            [] => return usage_error(format!("restic has no snapshot {}", escape::text(name))),
            _ => {
                return usage_error(format!(
                    "{} matches {} snapshots",
                    escape::text(name),
                    matching_ids.len()
                ));
            }
        }
    }
    if selected.is_empty() && named_ids.is_empty() && !listing.snapshots.is_empty() {
        let filter = SnapshotFilter {
            hosts: args.host.clone(),
            tags: args.tag.clone(),
            paths: args.path.clone(),
            ..SnapshotFilter::default()
        };
        let period = time_options([("--since", args.since), ("--until", args.until)]);
        return usage_error(format!("no restic snapshot matches{filter}{period}"));
    }
    selected.retain(|one| named_ids.is_empty() || named_ids.contains(&one.id));
    Ok(selected)
}
