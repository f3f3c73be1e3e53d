//! The output of `recover`: the differences, the actions taken, and the result of the verification.

use std::time::Duration;

use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::base::time::{Clock as _, Timestamp};
use engine::maintain::check::report::CheckSeverity;
use engine::maintain::lock::extend::ObjectFailure;
use engine::maintain::recover::apply::{RecoverCopyStats, RecoverStats};
use engine::maintain::recover::history::{ObjectChange, VersionStack};
use engine::maintain::recover::plan::RecoverPlan;
use engine::maintain::recover::revive::DroppedSnapshot;
use engine::maintain::recover::verify::RecoverVerification;
use engine::store::as_of;
use engine::store::kind::ObjectKind;
use engine::sys::clock::SystemClock;
use engine::text::{escape, format};
use serde::Serialize;

/// Maximum number of lines in a list without `--verbose`.
const LINES_SHOWN: usize = 10;
const JSON_CHANGES_MAX: usize = 100_000;

pub(crate) enum RecoverOutcome {
    /// Nothing was changed.
    Planned,
    /// An object could not be written.
    Failed,
    /// The objects were recovered, but a later step failed.
    Stopped(Failure),
    /// No key is available to verify the result.
    Unverified,
    Verified {
        proof: Box<RecoverVerification>,
        is_behind: bool,
    },
}

pub(crate) struct RecoverReport<'a> {
    pub plan: &'a RecoverPlan,
    pub as_of: Option<Timestamp>,
    /// The indices of the stores to repair.
    pub chosen: &'a [usize],
    /// One for each of `chosen`, with `--apply`.
    pub applied: Vec<RecoverStats>,
    pub copied: Option<(RecoverCopyStats, &'a String)>,
    pub outcome: RecoverOutcome,
}

/// A `lifeboat recover` command line with `words` and the user's options for the repository and its key.
pub(crate) fn command(words: &[&str]) -> String {
    let mut typed = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut kept = Vec::new();
    while let Some(word) = typed.next() {
        match word.split('=').next().unwrap_or_default() {
            "--as-of" | "--to" if !word.contains('=') => drop(typed.next()),
            "--as-of" | "--to" | "--apply" | "--keys" | "--json" => {}
            _ => kept.push(word),
        }
    }
    if !kept.iter().any(|word| word == "recover") {
        return ["lifeboat", "recover"].iter().chain(words).copied().collect::<Vec<_>>().join(" ");
    }
    let all = kept.iter().map(String::as_str).chain(words.iter().copied());
    format!("lifeboat {}", all.map(escape::shell).collect::<Vec<_>>().join(" "))
}

impl RecoverReport<'_> {
    pub(crate) fn has_failures(&self) -> bool {
        self.applied.iter().any(|done| !done.failures.is_empty())
            || self.copied.as_ref().is_some_and(|(copied, _)| !copied.failures.is_empty())
    }

    pub(crate) fn failure(&self) -> Option<ErrorKind> {
        match &self.outcome {
            RecoverOutcome::Planned => None,
            RecoverOutcome::Failed => Some(ErrorKind::Failed),
            RecoverOutcome::Stopped(failure) => Some(failure.kind()),
            RecoverOutcome::Unverified => Some(ErrorKind::Key),
            RecoverOutcome::Verified { proof, .. } if !proof.is_ok() || self.has_lost_snapshots(proof) => {
                Some(proof.report.failure().unwrap_or(ErrorKind::Damage))
            }
            RecoverOutcome::Verified { is_behind, .. } => is_behind.then_some(ErrorKind::Degraded),
        }
    }

    /// Without `--as-of`, a snapshot whose data is gone may have been pruned on purpose. It still counts as lost if it
    /// was protected, or if no snapshot is left.
    fn has_lost_snapshots(&self, proof: &RecoverVerification) -> bool {
        let is_record = |stack: &VersionStack| stack.key().kind() == ObjectKind::Snapshot;
        !self.plan.revival.broken.is_empty() && self.as_of.is_some()
            || self.plan.revival.has_broken_protected
            || proof.snapshots == 0 && self.plan.history.stacks().any(is_record)
    }

    /// `--as-of`, or else one second before the earliest change that is undone.
    pub(crate) fn time(&self) -> Timestamp {
        let changes =
            self.chosen.iter().flat_map(|at| self.plan.steps(*at)).map(|(stack, _)| stack.changed_at());
        let first = changes.chain(self.plan.revival.revived.iter().filter_map(|one| one.since)).min();
        self.as_of
            .or(first.map(|time| time.minus(Duration::from_secs(1))))
            .unwrap_or_else(|| SystemClock.now())
    }

    pub(crate) fn print(&self, context: &Context) -> CommandResult {
        if context.output.json {
            return context.output.document(&self.document());
        }
        let shown = if context.output.verbose > 0 { usize::MAX } else { LINES_SHOWN };
        let mut text: String =
            (0..self.chosen.len()).map(|number| self.describe_store(number, shown)).collect();
        text.push_str(&self.describe_snapshots(shown));
        if let Some((copied, to)) = &self.copied {
            let objects = format::counted(copied.objects, "object", "objects");
            let (size, present) = (format::size(copied.bytes), format::count(copied.present));
            text.push_str(&format!(
                "{}: {objects} copied ({size}), {present} already present\n",
                escape::text(to)
            ));
            text.push_str(&list(copied.failures.iter().map(describe_failure), shown));
        }
        text.push_str(&self.describe_outcome(shown));
        context.output.text(&text)
    }

    fn document(&self) -> impl Serialize {
        let revival = &self.plan.revival;
        let ids =
            |all: &[DroppedSnapshot]| all.iter().map(|one| one.snapshot.id.to_string()).collect::<Vec<_>>();
        let proof =
            if let RecoverOutcome::Verified { proof, .. } = &self.outcome { Some(proof) } else { None };
        object! {
            schema: "lifeboat.recover/1",
            as_of: format::rfc3339(self.time()),
            stores: (0..self.chosen.len()).map(|number| self.row(number)).collect::<Vec<_>>(),
            summary: self.describe_outcome(LINES_SHOWN).lines().next().map(str::to_owned),
            revived: ids(&revival.revived),
            incomplete: ids(&revival.broken),
            forgotten_earlier: revival.earlier,
            copied: self.copied.as_ref().map(|(copied, to)| object! {
                to: (*to).clone(),
                objects: copied.objects,
                bytes: copied.bytes,
                present: copied.present,
                failures: copied.failures.clone(),
            }),
            proof: proof.map(|proof| object! {
                holds: proof.is_ok() && !self.has_lost_snapshots(proof),
                snapshots: proof.snapshots,
                missing: proof.missing.iter().map(ToString::to_string).collect::<Vec<_>>(),
                absent: proof.absent.iter().map(ToString::to_string).collect::<Vec<_>>(),
                findings: proof.report.findings.clone(),
            }),
        }
    }

    fn row(&self, number: usize) -> impl Serialize {
        let (at, time) = (self.chosen[number], self.time());
        let place = &self.plan.history.stores[at];
        let own = self.plan.history.stacks().filter(|stack| stack.store == at);
        let lasting: Vec<&VersionStack> =
            own.filter(|stack| !stack.key().kind().properties().is_temporary).collect();
        let then: Vec<_> =
            lasting.iter().filter_map(|stack| as_of::version_at(&stack.versions, time)).collect();
        let is_added =
            |stack: &&VersionStack| stack.change().is_none() && !stack.is_hidden() && stack.created() > time;
        let added = lasting.iter().copied().filter(is_added).map(|stack| (stack, ObjectChange::Added));
        let changes: Vec<(&VersionStack, ObjectChange)> = self.plan.steps(at).chain(added).collect();
        let count = |wanted: ObjectChange| changes.iter().filter(|(_, change)| *change == wanted).count();
        let times = || self.plan.steps(at).map(|(stack, _)| stack.changed_at());
        let of = |(stack, change): &(&VersionStack, ObjectChange)| {
            object! {
                key: stack.key().to_string(),
                change: *change,
                since: format::rfc3339(stack.changed_at()),
                version: stack.valid().filter(|_| *change != ObjectChange::Added).map(|sound| sound.id.0.clone()),
            }
        };
        object! {
            name: place.name.clone(),
            location: place.client.location(),
            objects_then: then.len(),
            // Saturate, because a server may report any size.
            bytes_then: then.iter().map(|one| one.size).fold(0, u64::saturating_add),
            snapshots_then: then.iter().filter(|one| one.key.kind() == ObjectKind::Snapshot).count(),
            deleted: count(ObjectChange::Deleted),
            overwritten: count(ObjectChange::Overwritten),
            planted: count(ObjectChange::Planted),
            added: count(ObjectChange::Added),
            first_change: times().min().map(format::rfc3339),
            last_change: times().max().map(format::rfc3339),
            changes: changes.iter().take(JSON_CHANGES_MAX).map(of).collect::<Vec<_>>(),
            applied: self.applied.get(number).map(|done| object! {
                unhidden: done.undeleted,
                rewritten: done.rewritten,
                rewritten_bytes: done.rewritten_bytes,
                hidden: done.hidden,
                left_out: self.plan.left_out.iter().map(ToString::to_string).collect::<Vec<_>>(),
                failures: done.failures.clone(),
            }),
        }
    }

    fn describe_store(&self, number: usize, shown: usize) -> String {
        let at = self.chosen[number];
        let title = escape::text(&self.plan.history.stores[at].display_name()).into_owned();
        let mut steps: Vec<(&VersionStack, ObjectChange)> = self.plan.steps(at).collect();
        steps.sort_by_key(|(stack, _)| stack.changed_at());
        let (Some((first, _)), Some((last, _))) = (steps.first(), steps.last()) else {
            return format!("{title}: no needed object was deleted or overwritten\n");
        };
        let count = |wanted: ObjectChange| {
            format::count(steps.iter().filter(|(_, change)| *change == wanted).count() as u64)
        };
        let mut text = format!(
            "{title}: {} deleted, {} overwritten, {} planted, from {} to {}\n",
            count(ObjectChange::Deleted),
            count(ObjectChange::Overwritten),
            count(ObjectChange::Planted),
            format::timestamp(first.changed_at()),
            format::timestamp(last.changed_at()),
        );
        let line = |(stack, change): &(&VersionStack, ObjectChange)| {
            let what = format!("{change:?}").to_lowercase();
            format!(
                "{what:11} {} {}",
                format::timestamp(stack.changed_at()),
                escape::text(stack.key().as_str())
            )
        };
        text.push_str(&list(steps.iter().map(line), shown));
        if let Some(done) = self.applied.get(number) {
            text.push_str(&format!(
                "    recovered: {} by removing delete markers, {} by rewriting ({}); {} hidden\n",
                format::count(done.undeleted),
                format::count(done.rewritten),
                format::size(done.rewritten_bytes),
                format::count(done.hidden),
            ));
            text.push_str(&list(done.failures.iter().map(describe_failure), shown));
        }
        text
    }

    fn describe_snapshots(&self, shown: usize) -> String {
        let (revival, mut text) = (&self.plan.revival, String::new());
        let line = |DroppedSnapshot { snapshot, since }: &DroppedSnapshot| {
            let since =
                since.map(|time| format!(", forgotten at {}", format::timestamp(time))).unwrap_or_default();
            let (id, host) = (snapshot.id.short(), escape::text(&snapshot.host));
            format!("{id} of {host}, created at {}{since}", format::timestamp(snapshot.time))
        };
        for (all, what) in
            [(&revival.revived, "to recover"), (&revival.broken, "whose data is partly lost")]
        {
            if !all.is_empty() {
                let count = format::counted(all.len() as u64, "forgotten snapshot", "forgotten snapshots");
                text.push_str(&format!("{count} {what}:\n{}", list(all.iter().map(line), shown)));
            }
        }
        if revival.has_broken_protected && self.as_of.is_none() {
            text.push_str(
                "this includes a protected snapshot; if you forgot it on purpose, specify a later time with --as-of\n",
            );
        }
        if !revival.protections.is_empty() {
            let count = format::counted(revival.protections.len() as u64, "snapshot", "snapshots");
            text.push_str(&format!("{count} to protect again\n"));
        }
        if revival.earlier > 0 {
            let count = format::counted(revival.earlier as u64, "snapshot was", "snapshots were");
            let command = command(&["--apply"]);
            text.push_str(&format!(
                "{count} forgotten before that time; if an attacker did that too: {command}\n"
            ));
        }
        let left_out =
            self.plan.left_out.iter().map(|key| format!("{} was removed", escape::text(key.as_str())));
        if !self.plan.left_out.is_empty() {
            text.push_str(&format!("key slots that only --keys restores:\n{}", list(left_out, shown)));
        }
        text
    }

    fn describe_outcome(&self, shown: usize) -> String {
        let as_of = self.as_of.map(format::rfc3339);
        let mut again: Vec<&str> = as_of.iter().flat_map(|time| ["--as-of", time]).collect();
        again.extend(std::env::args_os().any(|word| word == "--keys").then_some("--keys"));
        again.extend(self.copied.as_ref().map_or(vec!["--apply"], |(_, to)| vec!["--to", to]));
        let again = command(&again);
        match &self.outcome {
            RecoverOutcome::Planned if self.plan.is_empty() => String::new(),
            RecoverOutcome::Planned => format!(
                "nothing was changed; to recover the repository: {again}\n\
                to read its earlier state, run other commands with --as-of {}\n",
                format::rfc3339(self.time())
            ),
            RecoverOutcome::Failed | RecoverOutcome::Stopped(_) => {
                format!("the recovery is not complete; to continue: {again}\n")
            }
            RecoverOutcome::Unverified => {
                format!(
                    "the objects are restored, but the recovery is not complete or verified; \
                    run this with a maintainer's or restorer's key: {again}\n"
                )
            }
            RecoverOutcome::Verified { proof, is_behind } => {
                self.describe_verification(proof, *is_behind, shown)
            }
        }
    }

    fn describe_verification(&self, proof: &RecoverVerification, is_behind: bool, shown: usize) -> String {
        let snapshots = format::counted(proof.snapshots, "snapshot", "snapshots");
        let with = |severity: CheckSeverity| {
            proof.report.findings.iter().filter(move |one| one.severity == severity)
        };
        if proof.is_ok() && !self.has_lost_snapshots(proof) {
            let accepted = match with(CheckSeverity::Accepted).count() {
                0 => "",
                _ => " except accepted damage, see `lifeboat check`",
            };
            let behind = if is_behind { "a replica is still behind: lifeboat replica sync\n" } else { "" };
            return format!("opened as on a new machine: {snapshots}, no damage{accepted}\n{behind}");
        }
        let damage = with(CheckSeverity::Damage).map(|one| format!("{}: {}", one.object, one.what));
        let missing = proof.missing.iter().map(|id| format!("snapshot {} is not listed", id.short()));
        let absent = proof.absent.iter().map(|key| format!("{key} is missing"));
        let lines = damage.chain(missing).chain(absent).map(|line| escape::text(&line).into_owned());
        format!(
            "opened as on a new machine: {snapshots}, and NOT EVERYTHING WAS RECOVERED\n{}`lifeboat check` shows what is \
             affected, and what to run next\n",
            list(lines, shown)
        )
    }
}

fn describe_failure(failure: &ObjectFailure) -> String {
    format!("FAILED {}: {}", escape::text(&failure.key), escape::text(&failure.why))
}

/// The first `shown` of `lines`, indented.
fn list(mut lines: impl Iterator<Item = String>, shown: usize) -> String {
    let mut text: String = lines.by_ref().take(shown).map(|line| format!("    {line}\n")).collect();
    match lines.count() {
        0 => {}
        more => {
            text.push_str(&format!("    and {} more; --verbose lists them\n", format::count(more as u64)))
        }
    }
    text
}
