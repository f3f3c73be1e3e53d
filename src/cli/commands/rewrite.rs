//! `lifeboat rewrite`: removes files from old snapshots, or changes their tags.

use config::values::{parse_snapshot, parse_tag};
use context::Context;
use context::browsing::BrowseSession;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::{FilterArgs, select};
use context::unambiguous::refuse_guess;
use context::{opening, replicas};
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::remake;
use engine::remake::error::RemakeError;
use engine::remake::rewrite::{RemovedPaths, RewriteOptions, Rewriter};
use engine::repo::open::Repository;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::repo::snapshot::choose::{SnapshotList, describe};
use engine::repo::status::protections;
use engine::store::client::Client;
use engine::sys::clock::SystemClock;
use engine::text::{escape, format};
use operations::purge;
use operations::status::health;
use serde::Serialize;

/// Maximum number of removed paths printed per snapshot.
const PATHS_SHOWN: usize = 10;

/// Remove files from old snapshots, or change their tags
///
/// For files that should never have been backed up. Each changed snapshot is stored again, with the same
/// host, job and times but a new id, and then the old one is forgotten. A snapshot without a match is not
/// changed. The names of the files are removed as well. Only a hash of each name is kept, so that a restore
/// with --delete does not delete the file. If the exclude patterns of a backup contain the name of a file,
/// that name stays. Copies of a file stay too. The command exits with status 3 if another hard link or a dump
/// keeps the contents, or if disks of a rotation still need the same command.
///
/// The next `lifeboat prune` with a restorer's key, on any machine, deletes the data itself; until then, `lifeboat
/// status` shows a problem. That prune repacks every pack with unneeded data, so it may read much of the repository.
/// Copies in other repositories are not changed. If it was a secret, change the secret too, and exclude the file
/// from future backups.
///
/// A maintainer's key is enough. Protected snapshots are refused.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat rewrite --all --exclude /home/anna/.ssh --dry-run": "Which snapshots have it?",
    "lifeboat rewrite --all --exclude /home/anna/.ssh": "Remove it from all of them.",
    "lifeboat prune": "Afterwards: remove the data from the repository.",
    "lifeboat rewrite latest@web1 --tag before-upgrade": "Tag a snapshot.",
    "lifeboat rewrite 4f1c2a77 --untag test --tag keep": "Replace one tag with another.",
})]
pub struct Args {
    /// The snapshots: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP", value_parser = parse_snapshot, required_unless_present = "all")]
    pub snapshots: Vec<SnapshotName>,

    /// All snapshots
    #[arg(long, conflicts_with = "snapshots")]
    pub all: bool,

    /// Remove files and directories that match this pattern; may be given several times
    ///
    /// Patterns mean the same as in `lifeboat backup`. Database dumps and the system state are
    /// only removed by a pattern that begins with /.lifeboat.
    #[arg(long, short, value_name = "PATTERN", required_unless_present_any = ["tag", "untag"])]
    pub exclude: Vec<String>,

    /// Add this tag; may be given several times
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub tag: Vec<String>,

    /// Remove this tag; may be given several times
    #[arg(long, value_name = "TAG", value_parser = parse_tag)]
    pub untag: Vec<String>,

    /// Show what would change, and change nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
}

#[derive(Serialize)]
struct RewriteOutput {
    schema: &'static str,
    dry_run: bool,
    snapshots: Vec<RewriteRow>,
    /// The snapshots with a match that were forgotten already.
    forgotten: Vec<SnapshotId>,
    unmatched_patterns: Vec<String>,
}

impl RewriteOutput {
    fn has_removed(&self) -> bool {
        !self.dry_run
            && (!self.forgotten.is_empty() || self.snapshots.iter().any(|row| row.removed.count > 0))
    }
}

#[derive(Serialize)]
struct RewriteRow {
    snapshot: SnapshotId,
    /// The replacement snapshot; `None` if nothing changed.
    new: Option<SnapshotId>,
    #[serde(flatten)]
    removed: RemovedPaths,
    tags: Vec<String>,
    /// Why the snapshot could not be rewritten.
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<String>,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    has_new_tags: bool,
}

impl RewriteRow {
    fn is_changed(&self) -> bool {
        self.removed.count > 0 || self.has_new_tags
    }
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    opening::refuse_single_replica(context, None, "rewriting snapshots")?;
    let session = BrowseSession::new(context, Role::Maintainer, "rewriting snapshots")?;
    let browse_context = session.browse_context()?;
    let repository = browse_context.repository.repository();
    let selected = select(context, repository, &args.snapshots, &FilterArgs::default())?.snapshots;
    refuse_protected(repository, &selected)?;
    let list = SnapshotList::read_for(repository.client(), repository.keyring(), &args.snapshots)?;
    refuse_guesses(args, context, repository, &list)?;
    let all_snapshots = list.snapshots;
    let remake_context = remake::RemakeContext::of(&browse_context, context.clock);
    let changes = RewriteOptions {
        exclude: args.exclude.iter().map(|pattern| config::excludes::anchor_typed(pattern, &[])).collect(),
        add_tags: args.tag.clone(),
        remove_tags: args.untag.clone(),
    };
    let mut rewriter = Rewriter::new(&browse_context, &all_snapshots, changes, &remake_context)?;
    let mut rows = Vec::new();
    let mut forgotten = Vec::new();
    let result = rewrite_each(args, &mut rewriter, &selected, &mut rows).and_then(|()| {
        if args.all && !args.exclude.is_empty() {
            forgotten = rewriter.purge_forgotten(args.dry_run)?;
        }
        Ok(())
    });
    let unmatched_patterns = rewriter.unmatched_patterns();
    let is_other = |one: &&Snapshot| {
        !args.all
            && selected.iter().all(|it| it.id != one.id)
            && selected.iter().any(|it| it.host == one.host)
    };
    let result = result.and_then(|()| {
        let left = describe_copies(&rewriter, &selected)?;
        Ok((left, rewriter.first_holder(all_snapshots.iter().rev().filter(is_other))?))
    });
    // Even after a failure, the snapshots rewritten so far replace their originals.
    let finished = rewriter.finish();
    session.finish();
    let document = RewriteOutput {
        schema: "lifeboat.rewrite/1",
        dry_run: args.dry_run,
        snapshots: rows,
        forgotten,
        unmatched_patterns,
    };
    if context.output.json && result.is_ok() {
        context.output.document(&document)?;
    } else if !context.output.json {
        print_result(context, &document)?;
    }
    if document.has_removed() {
        health::update_view_or_warn(context, repository, &context.repository(None)?.title());
    }
    let (copies, holder) = result?;
    advise(context, &selected, &document, holder);
    copies.iter().for_each(|finding| context.output.warning(finding));
    finished?;
    let mut other_disks = None;
    if args.all && !args.dry_run && !args.exclude.is_empty() {
        other_disks = purge::after_rewrite_of_all(context, &args.exclude, document.has_removed())?;
    }
    other_disks.iter().for_each(|finding| context.output.warning(finding));
    let is_left = other_disks.is_some() || !copies.is_empty() && !args.dry_run;
    Ok(match outcome(context, args, &document, repository.client())? {
        CommandOutcome::Done if is_left => CommandOutcome::Reported(ErrorKind::Partial),
        outcome => outcome,
    })
}

/// Fails if files are to be removed from a snapshot whose name leaves its host or job open.
fn refuse_guesses(
    args: &Args,
    context: &Context,
    repository: &Repository,
    list: &SnapshotList,
) -> Result<(), Failure> {
    let filter = FilterArgs::default().preferring_this_machine(context, repository);
    for name in args.snapshots.iter().filter(|_| !args.exclude.is_empty()) {
        let chosen = list.choose(name, &filter, context.clock.now())?.snapshot;
        refuse_guess(repository, (name, &filter), &chosen)?;
    }
    Ok(())
}

/// Says where the removed files stay or come back outside the `selected` snapshots. `holder` is another that has them.
fn advise(context: &Context, selected: &[Snapshot], document: &RewriteOutput, holder: Option<SnapshotId>) {
    if let Some(holder) = holder {
        context.output.warning(&format!(
            "other snapshots, such as {}, have the same contents, so no prune deletes them; --all rewrites every snapshot",
            holder.short()
        ));
    }
    let removed = selected.iter().zip(&document.snapshots).map(|(old, row)| (old, &row.removed.paths[..]));
    purge::saved_again(context, removed).iter().for_each(|advice| context.output.warning(advice));
}

/// Describes what keeps the contents of a removed file in the rewritten `snapshots` themselves.
fn describe_copies(rewriter: &Rewriter<'_>, snapshots: &[Snapshot]) -> Result<Vec<String>, RemakeError> {
    let (links, dumps) = (rewriter.remaining_links(snapshots)?, rewriter.remaining_dumps(snapshots));
    let describe = |path: &String, what| {
        format!("{path} is {what} an excluded file and keeps its contents; exclude this path too")
    };
    let shown = links.iter().take(PATHS_SHOWN).map(|path| describe(path, "a hard link to"));
    let total =
        (links.len() > PATHS_SHOWN).then(|| format!("{} such hard links remain in total", links.len()));
    Ok(shown.chain(total).chain(dumps.iter().map(|path| describe(path, "the dump of"))).collect())
}

/// Fails if any of `snapshots` is protected, because rewriting a snapshot forgets the original.
fn refuse_protected(repository: &Repository, snapshots: &[Snapshot]) -> Result<(), Failure> {
    let protected = protections::read(repository, SystemClock.now())?;
    let names: Vec<String> =
        snapshots.iter().filter(|one| protected.contains_key(&one.id)).map(|one| one.id.short()).collect();
    if names.is_empty() {
        return Ok(());
    }
    let names = names.join(" ");
    Err(Failure::usage(format!("protected snapshots cannot be rewritten: {names}"))
        .hint(format!("release them first: lifeboat protect {names} --release")))
}

fn rewrite_each(
    args: &Args,
    rewriter: &mut Rewriter<'_>,
    snapshots: &[Snapshot],
    rows: &mut Vec<RewriteRow>,
) -> Result<(), RemakeError> {
    for old in snapshots {
        let result = if args.dry_run { rewriter.preview(old) } else { rewriter.rewrite(old) };
        let (fault, rewritten) = match result {
            Err(error) if error.affects_one_snapshot() => (Some(error.to_string()), None),
            done => (None, Some(done?)),
        };
        let (new, removed, tags) = match rewritten {
            Some(done) => (done.new_snapshot, done.removed, done.tags),
            None => (None, RemovedPaths::default(), old.tags.clone()),
        };
        let has_new_tags = tags != old.tags;
        let (snapshot, name) = (old.id, describe(old));
        rows.push(RewriteRow { snapshot, new, removed, tags, fault, name, has_new_tags });
    }
    Ok(())
}

fn print_result(context: &Context, document: &RewriteOutput) -> CommandResult {
    let mut text = String::new();
    for row in &document.snapshots {
        if let Some(why) = &row.fault {
            text.push_str(&escape::text(&format!("damaged, left as it is: {}: {why}", row.name)));
            text.push('\n');
        }
        if !row.is_changed() {
            continue;
        }
        let new = row.new.map_or_else(String::new, |new| format!(" is {} now", new.short()));
        let verb = if document.dry_run { "would remove" } else { "removed" };
        let mut changes = Vec::new();
        if row.removed.count > 0 {
            let paths = format::pluralize(row.removed.count, "path", "paths");
            let files = format::pluralize(row.removed.files, "file", "files");
            changes.push(format!("{verb} {paths} ({files}, {})", format::size(row.removed.bytes)));
        }
        if row.has_new_tags {
            changes.push(format!(
                "tags: {}",
                if row.tags.is_empty() { "none".into() } else { row.tags.join(",") }
            ));
        }
        text.push_str(&escape::text(&format!("{}{new}; {}", row.name, changes.join("; "))));
        text.push('\n');
        for path in row.removed.paths.iter().take(PATHS_SHOWN) {
            text.push_str(&format!("    {}\n", escape::text(path)));
        }
        if row.removed.count > PATHS_SHOWN as u64 {
            text.push_str(&format!("    and {} more\n", row.removed.count - PATHS_SHOWN as u64));
        }
    }
    let changed = document.snapshots.iter().filter(|row| row.is_changed()).count() as u64;
    let verb = if document.dry_run { "would be rewritten" } else { "rewritten" };
    if changed > 0 {
        let total = document.snapshots.len();
        text.push_str(&format!(
            "{} of {total} {verb}\n",
            format::pluralize(changed, "snapshot", "snapshots")
        ));
    }
    if !document.forgotten.is_empty() {
        let count =
            format::pluralize(document.forgotten.len() as u64, "forgotten snapshot", "forgotten snapshots");
        text.push_str(&format!("{count} may have these files too\n"));
    }
    if document.has_removed() {
        text.push_str(
            "the next `lifeboat prune` deletes the removed data that no other snapshot has; copies in other repositories keep it\n",
        );
    }
    if context.output.quiet { Ok(CommandOutcome::Done) } else { context.output.text(&text) }
}

/// The command's outcome. An unmatched pattern is a failure: a typo would leave the files in place.
fn outcome(context: &Context, args: &Args, document: &RewriteOutput, client: &Client) -> CommandResult {
    let is_changed = document.snapshots.iter().any(RewriteRow::is_changed) || !document.forgotten.is_empty();
    let unmatched = document.unmatched_patterns.join(" ");
    if !unmatched.is_empty() && !is_changed {
        return Err(Failure::usage(format!("nothing in these snapshots matches {unmatched}"))
            .hint("`lifeboat find` searches all snapshots for a name")
            .add_hint(
                "if only pruned snapshots had it, `lifeboat prune --max-unused 0%` deletes all of its data",
            ));
    }
    if !unmatched.is_empty() {
        context.output.warning(&format!("nothing matches {unmatched}"));
        return Ok(CommandOutcome::Reported(ErrorKind::Partial));
    }
    if !is_changed && !args.dry_run {
        context.output.note("nothing to change");
    }
    let is_damaged = document.snapshots.iter().any(|row| row.fault.is_some());
    Ok(match is_damaged {
        true => CommandOutcome::Reported(ErrorKind::Damage),
        false if args.dry_run => CommandOutcome::Done,
        false => replicas::finish(context, client),
    })
}
