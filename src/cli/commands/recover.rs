//! `lifeboat recover`: lists objects that were deleted or overwritten since a time, and recovers them.

use serde::Serialize;

use crate::base::error_kind::ErrorKind;
use crate::base::time::Timestamp;
use crate::cli::context::{Context, RepositoryChoice};
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::{locks, opening};
use crate::maintain::lock::extend::ObjectFailure;
use crate::maintain::lock::{self, Place};
use crate::maintain::recover::copy::{self, Copied};
use crate::maintain::recover::{self, Change, Changed, Comparison, Recovered};
use crate::repo::open::stores::{Expect, connect};
use crate::text::{escape, format};

/// Maximum number of objects listed by name without `--verbose`.
const SHOWN: usize = 10;
const NAMED_MAX: usize = 100_000;
/// For those who took this command for the one that gets data out of the repository.
const OTHER_COMMANDS: &str = "\
to get your data back, use `lifeboat rescue` for whole machines, or `lifeboat restore` for files; `recover` \
only undoes damage to the repository itself, in an S3 bucket with versioning";

/// Undo deletions and overwrites in a repository whose bucket keeps versions
///
/// This mends the repository. To get your data out of it, use `lifeboat rescue` or `lifeboat restore`.
///
/// In a bucket that keeps versions, stolen credentials of a writer can hide objects, but not destroy them.
/// This command shows what has happened to a repository since the time given by --as-of. With --apply it
/// undoes that: it removes the markers that hide objects, and restores the old contents of overwritten ones.
/// Objects added since then stay, and removed key slots are not recovered while any other exists. It needs no
/// key of the repository; --apply needs the right to write objects, and is fastest with the right to delete
/// versions. Run `lifeboat check` afterwards. The exit status is 1 if an object could not be recovered.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat recover --as-of 2026-11-24T06:00":
        "What was deleted or overwritten since six o'clock? Changes nothing.",
    "lifeboat recover --as-of 2026-11-24T06:00 --apply":
        "Bring it back in place. Nothing else may write to the repository meanwhile.",
    "lifeboat recover --as-of 2026-11-24T06:00 --to /mnt/rescue/repo":
        "Copy the repository as it was to another place; the bucket does not change.",
    "lifeboat restore latest --target / --as-of 2026-11-24T06:00":
        "Restore from the old state right away, without changing the repository.",
})]
pub struct Args {
    /// Recover everything in place
    #[arg(long, conflicts_with = "to")]
    pub apply: bool,

    /// With --apply, recover removed key slots even if others exist
    #[arg(long, requires = "apply")]
    pub keys: bool,

    /// Copy the repository as it was, including key slots, to this directory or address
    #[arg(long, value_name = "URL")]
    pub to: Option<String>,

    /// Only this replica
    #[arg(long, value_name = "NAME")]
    pub replica: Option<String>,
}

pub fn run(args: &Args, context: &Context) -> CommandResult {
    let choice = context.repository(None).inspect_err(|_| context.output.note(OTHER_COMMANDS))?;
    let choice = RepositoryChoice { as_of: None, ..choice };
    let chosen = chosen(args, context, &choice)?;
    let Some(time) = context.global.as_of else { return ask_for_time(context, &chosen) };
    let (places, compared) = compare_all(context, chosen, time)?;
    let mut applied = Vec::new();
    if args.apply {
        for (place, comparison) in places.iter().zip(&compared) {
            applied.push(apply(args, context, place, comparison)?);
        }
    }
    let copied = match &args.to {
        Some(to) => Some(copy(args, context, &choice, &places, to)?),
        None => None,
    };
    print_result(context, time, &places, &compared, &applied, copied.as_ref().zip(args.to.as_ref()))?;
    let failed = applied.iter().any(|done| !done.troubles.is_empty())
        || copied.is_some_and(|copied| !copied.troubles.is_empty());
    Ok(if failed { Outcome::Told(ErrorKind::Failed) } else { Outcome::Done })
}

/// Suggests a value for the missing `--as-of`.
fn ask_for_time(context: &Context, places: &[Place]) -> CommandResult {
    let (mut times, mut has_versions) = (Vec::new(), false);
    for place in places {
        // A bucket whose versioning is suspended may still have old versions.
        times.extend(recover::before_losses(place)?);
        has_versions |= may_keep_versions(place)?;
    }
    if times.is_empty() && !has_versions {
        return Err(no_versions());
    }
    let Some(time) = times.into_iter().min() else {
        context.output.text("no config, key slot or snapshot was deleted or overwritten\n")?;
        context.output.note(OTHER_COMMANDS);
        return Ok(Outcome::Done);
    };
    let time = format::rfc3339(time);
    Err(Failure::usage("recover needs --as-of TIME, a time before the damage")
        .hint(format!("to go back to just before the latest losses: lifeboat recover --as-of {time}")))
}

/// Compares each store with its state at `time`, skipping stores that were still empty then.
fn compare_all(
    context: &Context,
    chosen: Vec<Place>,
    time: Timestamp,
) -> Result<(Vec<Place>, Vec<Comparison>), Failure> {
    let (mut places, mut compared, mut empty) = (Vec::new(), Vec::new(), Vec::new());
    for place in chosen {
        let comparison = recover::compare(&place, time)?;
        if comparison.objects_then == 0 {
            empty.push(no_repository_at(&place, time));
            continue;
        }
        warn_without_versions(context, &place)?;
        places.push(place);
        compared.push(comparison);
    }
    if places.is_empty() {
        // `chosen` is never empty, so `empty` has at least one entry.
        return Err(empty.swap_remove(0));
    }
    for failure in empty {
        context.output.warning(&format!("{}: it is left out", failure.message()));
    }
    Ok((places, compared))
}

/// The stores to compare: those that can keep versions.
fn chosen(args: &Args, context: &Context, choice: &RepositoryChoice) -> Result<Vec<Place>, Failure> {
    let mut places = locks::places(context, choice)?;
    if let Some(name) = &args.replica {
        places.retain(|place| place.name.as_ref() == Some(name));
        if places.is_empty() {
            return Err(Failure::usage(format!("there is no replica `{name}` that can be opened"))
                .hint("`lifeboat replica list` names them"));
        }
    }
    let all = places.len();
    places.retain(|place| place.client.store().vault().is_some());
    if places.is_empty() {
        return Err(no_versions());
    }
    if places.len() < all {
        context.output.warn("warning: replicas that keep no versions are left out");
    }
    Ok(places)
}

fn no_repository_at(place: &Place, time: Timestamp) -> Failure {
    let (location, time) = (place.client.location(), format::rfc3339(time));
    Failure::new(ErrorKind::NoRepository, format!("{location} held nothing at {time}"))
        .hint("name a later time; times without a zone are those of this machine")
}

fn no_versions() -> Failure {
    Failure::usage("no store of this repository keeps versions, so nothing can be brought back")
        .hint(OTHER_COMMANDS)
}

/// False if the store is known to keep no versions.
fn may_keep_versions(place: &Place) -> Result<bool, Failure> {
    let Some(vault) = place.client.store().vault() else { return Ok(false) };
    Ok(place.client.finish(vault.guard())?.versioning != Some(false))
}

fn warn_without_versions(context: &Context, place: &Place) -> Result<(), Failure> {
    if !may_keep_versions(place)? {
        context.output.warning(&format!(
            "{} keeps no versions now: data deleted since then is lost; {OTHER_COMMANDS}",
            place.client.location()
        ));
    }
    Ok(())
}

fn apply(
    args: &Args,
    context: &Context,
    place: &Place,
    comparison: &Comparison,
) -> Result<Recovered, Failure> {
    let progress = context.output.progress();
    let locking = lock::Context { monitor: &progress, interrupt: context.interrupt()? };
    Ok(recover::execute(place, comparison, args.keys, &locking)?)
}

/// Copies the past state of the selected replica, or of all replicas combined, to `to`.
fn copy(
    args: &Args,
    context: &Context,
    choice: &RepositoryChoice,
    places: &[Place],
    to: &str,
) -> Result<Copied, Failure> {
    let past = RepositoryChoice { as_of: context.global.as_of, ..choice.clone() };
    let spec = choice.replicas.iter().find(|spec| Some(&spec.name) == args.replica.as_ref());
    let past = match spec {
        Some(spec) => opening::single(context, &past, &spec.url)?,
        None => opening::store(context, &past, Expect::Repository)?,
    };
    let target = connect(&choice.stores().only(to), Expect::Nothing, None, context.interrupt_flag())?;
    if places.iter().any(|place| place.client.location() == target.location()) {
        return Err(
            Failure::usage("--to names the repository itself").hint("use --apply to bring it back in place")
        );
    }
    let progress = context.output.progress();
    let locking = lock::Context { monitor: &progress, interrupt: context.interrupt()? };
    Ok(copy::copy(&past, &target, &locking)?)
}

fn print_result(
    context: &Context,
    time: Timestamp,
    places: &[Place],
    compared: &[Comparison],
    applied: &[Recovered],
    copied: Option<(&Copied, &String)>,
) -> CommandResult {
    if context.output.json {
        let rows = places.iter().zip(compared).enumerate();
        let rows = rows.map(|(at, (place, comparison))| row(place, comparison, applied.get(at)));
        let copied = copied.map(|(copied, to)| {
            object! {
                to: to.clone(),
                objects: copied.objects,
                bytes: copied.bytes,
                present: copied.present,
                failures: copied.troubles.clone(),
            }
        });
        let (schema, as_of) = ("lifeboat.recover/1", format::rfc3339(time));
        return context.output.document(&object! { schema, as_of, stores: rows.collect::<Vec<_>>(), copied });
    }
    for (at, (place, comparison)) in places.iter().zip(compared).enumerate() {
        context.output.text(&describe_comparison(context, place, time, comparison))?;
        if let Some(done) = applied.get(at) {
            context.output.text(&describe_applied(done))?;
        } else if copied.is_none() && comparison.has_losses() {
            context.output.text("    --apply brings it back; restore --as-of reads it as it was\n")?;
        }
    }
    if let Some((copied, to)) = copied {
        let objects = format::counted(copied.objects, "object", "objects");
        let (size, present) = (format::size(copied.bytes), format::count(copied.present));
        let mut text =
            format!("{}: {objects} copied ({size}), {present} already present\n", escape::text(to));
        text.push_str(&describe_failures(&copied.troubles));
        context.output.text(&text)?;
    }
    Ok(Outcome::Done)
}

fn row<'a>(place: &'a Place, comparison: &'a Comparison, done: Option<&Recovered>) -> impl Serialize {
    let of = |one: &'a Changed| {
        object! {
            key: one.key.to_string(),
            change: one.change,
            since: format::rfc3339(one.since),
            version: one.then.as_ref().map(|then| then.id.0.as_str()),
        }
    };
    object! {
        name: place.name.as_deref(),
        location: place.client.location(),
        objects_then: comparison.objects_then,
        bytes_then: comparison.bytes_then,
        snapshots_then: comparison.snapshots_then,
        deleted: comparison.count(Change::Deleted).0,
        overwritten: comparison.count(Change::Overwritten).0,
        added: comparison.count(Change::Added).0,
        first_change: comparison.first_change.map(format::rfc3339),
        last_change: comparison.last_change.map(format::rfc3339),
        changes: comparison.changed.iter().take(NAMED_MAX).map(of).collect::<Vec<_>>(),
        applied: done.map(|done| object! {
            unhidden: done.unhidden,
            rewritten: done.rewritten,
            rewritten_bytes: done.rewritten_bytes,
            left_out: done.left_out.iter().map(ToString::to_string).collect::<Vec<_>>(),
            failures: done.troubles.clone(),
        }),
    }
}

fn describe_comparison(context: &Context, place: &Place, time: Timestamp, comparison: &Comparison) -> String {
    let mut text = format!(
        "{} at {}: {} in {} ({})\n",
        escape::text(&place.title()),
        format::timestamp(time),
        format::counted(comparison.snapshots_then, "snapshot", "snapshots"),
        format::counted(comparison.objects_then, "object", "objects"),
        format::size(comparison.bytes_then),
    );
    for (change, what) in
        [(Change::Deleted, "deleted"), (Change::Overwritten, "overwritten"), (Change::Added, "added")]
    {
        let (count, bytes) = comparison.count(change);
        let size =
            if change == Change::Added { String::new() } else { format!(" ({})", format::size(bytes)) };
        text.push_str(&format!("    {what} since: {}{size}\n", format::count(count)));
    }
    if let (Some(first), Some(last)) = (comparison.first_change, comparison.last_change) {
        let (first, last) = (format::timestamp(first), format::timestamp(last));
        text.push_str(&format!("    the first loss at {first}, the last at {last}\n"));
    }
    let shown = if context.output.verbose > 0 { usize::MAX } else { SHOWN };
    let losses = comparison.changed.iter().filter(|one| one.change != Change::Added);
    for one in losses.clone().take(shown) {
        let what = if one.change == Change::Deleted { "deleted    " } else { "overwritten" };
        text.push_str(&format!(
            "    {what} {} {}\n",
            format::timestamp(one.since),
            escape::text(one.key.as_str())
        ));
    }
    if let Some(more) = losses.count().checked_sub(shown).filter(|more| *more > 0) {
        text.push_str(&format!("    and {} more; --verbose names them\n", format::count(more as u64)));
    }
    text
}

fn describe_applied(done: &Recovered) -> String {
    let mut text = format!(
        "    brought back: {} by removing markers, {} by writing them again ({})\n",
        format::count(done.unhidden),
        format::count(done.rewritten),
        format::size(done.rewritten_bytes)
    );
    for key in &done.left_out {
        let key = escape::text(key.as_str());
        text.push_str(&format!("    left out: {key}, a key slot that was removed; --keys brings it back\n"));
    }
    text.push_str(&describe_failures(&done.troubles));
    text
}

fn describe_failures(troubles: &[ObjectFailure]) -> String {
    let mut text = String::new();
    for failure in troubles.iter().take(SHOWN) {
        text.push_str(&format!(
            "    FAILED {}: {}\n",
            escape::text(&failure.key),
            escape::text(&failure.why)
        ));
    }
    if let Some(more) = troubles.len().checked_sub(SHOWN).filter(|more| *more > 0) {
        text.push_str(&format!("    and {} more failed\n", format::count(more as u64)));
    }
    text
}
