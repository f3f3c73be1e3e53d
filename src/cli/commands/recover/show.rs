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
        verification: Box<RecoverVerification>,
        is_behind: bool,
    },
}

pub(crate) struct RecoverReport<'a> {
    pub plan: &'a RecoverPlan,
    pub as_of: Option<Timestamp>,
    /// The indices of the stores to repair.
    pub store_indices: &'a [usize],
    /// One for each of `store_indices`, with `--apply`.
    pub applied: Vec<RecoverStats>,
    pub copied: Option<(RecoverCopyStats, &'a String)>,
    pub outcome: RecoverOutcome,
}

/// A `lifeboat recover` command line with `words` and the user's options for the repository and its key.
pub(crate) fn command_line(words: &[&str]) -> String {
    let mut raw_args = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut kept_options = Vec::new();
    while let Some(word) = raw_args.next() {
        match word.split('=').next().unwrap_or_default() {
            "--as-of" | "--to" if !word.contains('=') => drop(raw_args.next()),
            "--as-of" | "--to" | "--apply" | "--keys" | "--json" => {}
            _ => kept_options.push(word),
        }
    }
    if !kept_options.iter().any(|word| word == "recover") {
        return ["lifeboat", "recover"].iter().chain(words).copied().collect::<Vec<_>>().join(" ");
    }
    let all = kept_options.iter().map(String::as_str).chain(words.iter().copied());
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
            RecoverOutcome::Verified { verification: proof, .. }
                if !proof.is_ok() || self.has_lost_snapshots(proof) =>
            {
                Some(proof.report.failure().unwrap_or(ErrorKind::Damage))
            }
            RecoverOutcome::Verified { is_behind, .. } => is_behind.then_some(ErrorKind::Degraded),
        }
    }

    /// Without `--as-of`, a snapshot whose data is gone may have been pruned on purpose. It still counts as lost if it
    /// was protected, or if no snapshot is left.
    fn has_lost_snapshots(&self, verification: &RecoverVerification) -> bool {
        let is_record = |stack: &VersionStack| stack.key().kind() == ObjectKind::Snapshot;
        !self.plan.revival.broken.is_empty() && self.as_of.is_some()
            || self.plan.revival.has_broken_protected
            || verification.snapshot_count == 0 && self.plan.history.stacks().any(is_record)
    }

    /// `--as-of`, or else one second before the earliest change that is undone.
    pub(crate) fn time(&self) -> Timestamp {
        let changes = self
            .store_indices
            .iter()
            .flat_map(|at| self.plan.steps(*at))
            .map(|(stack, _)| stack.changed_at());
        let first = changes.chain(self.plan.revival.revived.iter().filter_map(|one| one.dropped_at)).min();
        self.as_of
            .or(first.map(|time| time.minus(Duration::from_secs(1))))
            .unwrap_or_else(|| SystemClock.now())
    }

    pub(crate) fn print(&self, context: &Context) -> CommandResult {
        if context.output.json {
            return context.output.document(&self.document());
        }
        let max_lines = if context.output.verbose > 0 { usize::MAX } else { LINES_SHOWN };
        let mut text: String =
            (0..self.store_indices.len()).map(|number| self.describe_store(number, max_lines)).collect();
        text.push_str(&self.describe_snapshots(max_lines));
        if let Some((copied, to)) = &self.copied {
            let objects = format::pluralize(copied.objects, "object", "objects");
            let (size, present) = (format::size(copied.bytes), format::count(copied.existing));
            text.push_str(&format!(
                "{}: {objects} copied ({size}), {present} already present\n",
                escape::text(to)
            ));
            text.push_str(&list(copied.failures.iter().map(describe_failure), max_lines));
        }
        text.push_str(&self.describe_outcome(max_lines));
        context.output.text(&text)
    }

    fn document(&self) -> impl Serialize {
        let revival = &self.plan.revival;
        let ids =
            |all: &[DroppedSnapshot]| all.iter().map(|one| one.snapshot.id.to_string()).collect::<Vec<_>>();
        let proof = if let RecoverOutcome::Verified { verification: proof, .. } = &self.outcome {
            Some(proof)
        } else {
            None
        };
        object! {
            schema: "lifeboat.recover/1",
            as_of: format::rfc3339(self.time()),
            stores: (0..self.store_indices.len()).map(|number| self.row(number)).collect::<Vec<_>>(),
            summary: self.describe_outcome(LINES_SHOWN).lines().next().map(str::to_owned),
            revived: ids(&revival.revived),
            incomplete: ids(&revival.broken),
            forgotten_earlier: revival.earlier_count,
            copied: self.copied.as_ref().map(|(copied, to)| object! {
                to: (*to).clone(),
                objects: copied.objects,
                bytes: copied.bytes,
                present: copied.existing,
                failures: copied.failures.clone(),
            }),
            proof: proof.map(|proof| object! {
                holds: proof.is_ok() && !self.has_lost_snapshots(proof),
                snapshots: proof.snapshot_count,
                missing: proof.missing_snapshots.iter().map(ToString::to_string).collect::<Vec<_>>(),
                absent: proof.missing_objects.iter().map(ToString::to_string).collect::<Vec<_>>(),
                findings: proof.report.findings.clone(),
            }),
        }
    }

    fn row(&self, number: usize) -> impl Serialize {
        let (store_index, time) = (self.store_indices[number], self.time());
        let store = &self.plan.history.stores[store_index];
        let store_stacks = self.plan.history.stacks().filter(|stack| stack.store_index == store_index);
        let permanent: Vec<&VersionStack> =
            store_stacks.filter(|stack| !stack.key().kind().properties().is_temporary).collect();
        let versions_at_time: Vec<_> =
            permanent.iter().filter_map(|stack| as_of::version_at(&stack.versions, time)).collect();
        let is_added = |stack: &&VersionStack| {
            stack.change().is_none() && !stack.is_hidden() && stack.created_at() > time
        };
        let added = permanent.iter().copied().filter(is_added).map(|stack| (stack, ObjectChange::Added));
        let changes: Vec<(&VersionStack, ObjectChange)> = self.plan.steps(store_index).chain(added).collect();
        let count = |wanted: ObjectChange| changes.iter().filter(|(_, change)| *change == wanted).count();
        let times = || self.plan.steps(store_index).map(|(stack, _)| stack.changed_at());
        let change_row = |(stack, change): &(&VersionStack, ObjectChange)| {
            object! {
                key: stack.key().to_string(),
                change: *change,
                since: format::rfc3339(stack.changed_at()),
                version: stack.valid().filter(|_| *change != ObjectChange::Added).map(|sound| sound.id.0.clone()),
            }
        };
        object! {
            name: store.name.clone(),
            location: store.client.location(),
            objects_then: versions_at_time.len(),
            // Saturate, because a server may report any size.
            bytes_then: versions_at_time.iter().map(|one| one.size).fold(0, u64::saturating_add),
            snapshots_then: versions_at_time.iter().filter(|one| one.key.kind() == ObjectKind::Snapshot).count(),
            deleted: count(ObjectChange::Deleted),
            overwritten: count(ObjectChange::Overwritten),
            planted: count(ObjectChange::Planted),
            added: count(ObjectChange::Added),
            first_change: times().min().map(format::rfc3339),
            last_change: times().max().map(format::rfc3339),
            changes: changes.iter().take(JSON_CHANGES_MAX).map(change_row).collect::<Vec<_>>(),
            applied: self.applied.get(number).map(|done| object! {
                unhidden: done.undeleted,
                rewritten: done.rewritten,
                rewritten_bytes: done.rewritten_bytes,
                hidden: done.hidden,
                left_out: self.plan.skipped_slots.iter().map(ToString::to_string).collect::<Vec<_>>(),
                failures: done.failures.clone(),
            }),
        }
    }

    fn describe_store(&self, number: usize, max_lines: usize) -> String {
        let store_index = self.store_indices[number];
        let title = escape::text(&self.plan.history.stores[store_index].display_name()).into_owned();
        let mut steps: Vec<(&VersionStack, ObjectChange)> = self.plan.steps(store_index).collect();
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
            let change_name = format!("{change:?}").to_lowercase();
            format!(
                "{change_name:11} {} {}",
                format::timestamp(stack.changed_at()),
                escape::text(stack.key().as_str())
            )
        };
        text.push_str(&list(steps.iter().map(line), max_lines));
        if let Some(stats) = self.applied.get(number) {
            text.push_str(&format!(
                "    recovered: {} by removing delete markers, {} by rewriting ({}); {} hidden\n",
                format::count(stats.undeleted),
                format::count(stats.rewritten),
                format::size(stats.rewritten_bytes),
                format::count(stats.hidden),
            ));
            text.push_str(&list(stats.failures.iter().map(describe_failure), max_lines));
        }
        text
    }

    fn describe_snapshots(&self, max_lines: usize) -> String {
        let (revival, mut text) = (&self.plan.revival, String::new());
        let line = |DroppedSnapshot { snapshot, dropped_at: since }: &DroppedSnapshot| {
            let since =
                since.map(|time| format!(", forgotten at {}", format::timestamp(time))).unwrap_or_default();
            let (id, host) = (snapshot.id.short(), escape::text(&snapshot.host));
            format!("{id} of {host}, created at {}{since}", format::timestamp(snapshot.time))
        };
        for (all, what) in [(&revival.revived, "to recover"), (&revival.broken, "whose data is partly lost")]
        {
            if !all.is_empty() {
                let count = format::pluralize(all.len() as u64, "forgotten snapshot", "forgotten snapshots");
                text.push_str(&format!("{count} {what}:\n{}", list(all.iter().map(line), max_lines)));
            }
        }
        if revival.has_broken_protected && self.as_of.is_none() {
            text.push_str(
                "this includes a protected snapshot; if you forgot it on purpose, specify a later time with --as-of\n",
            );
        }
        if !revival.protections.is_empty() {
            let count = format::pluralize(revival.protections.len() as u64, "snapshot", "snapshots");
            text.push_str(&format!("{count} to protect again\n"));
        }
        if revival.earlier_count > 0 {
            let count = format::pluralize(revival.earlier_count as u64, "snapshot was", "snapshots were");
            let command = command_line(&["--apply"]);
            text.push_str(&format!(
                "{count} forgotten before that time; if an attacker did that too: {command}\n"
            ));
        }
        let removed_slots =
            self.plan.skipped_slots.iter().map(|key| format!("{} was removed", escape::text(key.as_str())));
        if !self.plan.skipped_slots.is_empty() {
            text.push_str(&format!(
                "key slots that only --keys restores:\n{}",
                list(removed_slots, max_lines)
            ));
        }
        text
    }

    fn describe_outcome(&self, max_lines: usize) -> String {
        let as_of = self.as_of.map(format::rfc3339);
        let mut again: Vec<&str> = as_of.iter().flat_map(|time| ["--as-of", time]).collect();
        again.extend(std::env::args_os().any(|word| word == "--keys").then_some("--keys"));
        again.extend(self.copied.as_ref().map_or(vec!["--apply"], |(_, to)| vec!["--to", to]));
        let again = command_line(&again);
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
            RecoverOutcome::Verified { verification: proof, is_behind } => {
                self.describe_verification(proof, *is_behind, max_lines)
            }
        }
    }

    fn describe_verification(
        &self,
        verification: &RecoverVerification,
        is_behind: bool,
        max_lines: usize,
    ) -> String {
        let snapshots = format::pluralize(verification.snapshot_count, "snapshot", "snapshots");
        let findings_with = |severity: CheckSeverity| {
            verification.report.findings.iter().filter(move |one| one.severity == severity)
        };
        if verification.is_ok() && !self.has_lost_snapshots(verification) {
            let accepted = match findings_with(CheckSeverity::Accepted).count() {
                0 => "",
                _ => " except accepted damage, see `lifeboat check`",
            };
            let behind_note =
                if is_behind { "a replica is still behind: lifeboat replica sync\n" } else { "" };
            return format!("opened as on a new machine: {snapshots}, no damage{accepted}\n{behind_note}");
        }
        let damage = findings_with(CheckSeverity::Damage).map(|one| format!("{}: {}", one.object, one.what));
        let missing =
            verification.missing_snapshots.iter().map(|id| format!("snapshot {} is not listed", id.short()));
        let absent = verification.missing_objects.iter().map(|key| format!("{key} is missing"));
        let lines = damage.chain(missing).chain(absent).map(|line| escape::text(&line).into_owned());
        format!(
            "opened as on a new machine: {snapshots}, and NOT EVERYTHING WAS RECOVERED\n{}`lifeboat check` shows what is \
             affected, and what to run next\n",
            list(lines, max_lines)
        )
    }
}

fn describe_failure(failure: &ObjectFailure) -> String {
    format!("FAILED {}: {}", escape::text(&failure.key), escape::text(&failure.why))
}

/// The first `max_lines` of `lines`, indented.
fn list(mut lines: impl Iterator<Item = String>, max_lines: usize) -> String {
    let mut text: String = lines.by_ref().take(max_lines).map(|line| format!("    {line}\n")).collect();
    match lines.count() {
        0 => {}
        more => {
            text.push_str(&format!("    and {} more; --verbose lists them\n", format::count(more as u64)))
        }
    }
    text
}
