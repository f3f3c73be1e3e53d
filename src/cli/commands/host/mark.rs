//! `lifeboat host retire`, `pause`, `resume` and `rename`: write a note, signed by a maintainer, that sets whether a
//! job is monitored.

use context::Context;
use context::exit::{CommandResult, Failure};
use context::{opening, replicas};
use engine::base::role::Role;
use engine::repo::hosts::notes::{self, HostAction, HostDirective, HostNoteBody};
use engine::repo::snapshot::machines;
use engine::text::{escape, format};
use monitoring::health::host_list::{ExpectedJob, MuteKind, host_name};
use operations::status::health;
use support::schema::diagnostic::closest_match;

use crate::cli::commands::host::HostMarkArgs;

/// A host, one of several machines that share its name, or a single job of either.
struct MarkTarget<'a> {
    name: &'a str,
    host: &'a str,
    machine: Option<String>,
    job: Option<&'a str>,
}

impl MarkTarget<'_> {
    fn covers(&self, entry: &ExpectedJob) -> bool {
        let entry_machine = entry.series.as_ref().and_then(|series| series.machine.as_ref());
        let is_machine = self
            .machine
            .as_ref()
            .is_none_or(|one| entry_machine.is_some_and(|own| machines::is_same_machine(own, one)));
        host_name(&entry.host) == self.host && is_machine && self.job.is_none_or(|job| job == entry.job)
    }
}

/// Writes the given mark for each host or job in `args`.
pub(crate) fn run(args: &HostMarkArgs, template: &HostDirective, context: &Context) -> CommandResult {
    let HostDirective { deed, until, time: now, .. } = *template;
    if until.is_some_and(|until| until <= now) {
        return Err(
            Failure::usage("this pause would already have ended").hint("specify a time in the future")
        );
    }
    let repository =
        opening::for_modification(context, None, Role::Maintainer, "retiring or pausing a host")?;
    let (client, title) = (repository.client(), context.repository(None)?.title());
    let view = health::update_view(context, &repository, &title)?.0;
    let host_list = health::collect_inputs(context, false)?.host_list(&view);
    let targets =
        args.names.iter().map(|name| resolve_target(name, &host_list)).collect::<Result<Vec<_>, _>>()?;
    let mut changed: Vec<&str> = Vec::new();
    for target in &targets {
        let marks = view.members.iter().filter(|one| one.host == target.host).flat_map(|one| &one.marks);
        let (machine, job) = (target.machine.clone(), target.job.map(str::to_owned));
        let mark = HostDirective { machine, job, reason: args.reason.clone(), ..template.clone() };
        let last = marks.into_iter().find(|last| last.subject() == mark.subject());
        if !is_redundant(&mark, last, host_list.iter().filter(|entry| target.covers(entry))) {
            let earlier_notes = notes::list(client, Some(target.host))?;
            notes::write(
                client,
                repository.keyring(),
                (target.host, &earlier_notes),
                &HostNoteBody::from_directive(mark),
                now,
            )?;
            changed.push(target.name);
        }
    }
    let view = health::update_view(context, &repository, &title)?.0;
    let host_list = health::collect_inputs(context, false)?.host_list(&view);
    let (schema, names) = ("lifeboat.host-mark/1", &args.names);
    context.output.report(&object! { schema, deed, names, until, changed: &changed }, || {
        targets.iter().map(|subject| status_line(subject, template, &host_list)).collect()
    })?;
    let has_key = |host: &str| view.members.iter().any(|one| one.host == host && one.key_since.is_some());
    if let Some(new_name) =
        template.renamed_to.as_ref().filter(|new| has_key(targets[0].host) && !has_key(new))
    {
        context.output.note(&format!(
            "the host's key is valid only for the old name; next: lifeboat host add {}",
            escape::shell(new_name)
        ));
    }
    Ok(replicas::finish(context, client))
}

/// Rejects a name that is not in the host list, so that a typo does not look like a successful retirement.
fn resolve_target<'a>(name: &'a str, host_list: &[ExpectedJob]) -> Result<MarkTarget<'a>, Failure> {
    let (host, job) = name.split_once('/').map_or((name, None), |(host, job)| (host, Some(job)));
    let is_machine = host_name(host) != host;
    let series = host_list
        .iter()
        .filter(|entry| is_machine && entry.host == host)
        .find_map(|entry| entry.series.as_ref());
    let target =
        MarkTarget { name, host: host_name(host), machine: series.and_then(|one| one.machine.clone()), job };
    if is_machine == target.machine.is_some() && host_list.iter().any(|entry| target.covers(entry)) {
        return Ok(target);
    }
    let display_name = |entry: &ExpectedJob| match job {
        Some(_) => format!("{}/{}", host_name(&entry.host), entry.job),
        None => host_name(&entry.host).to_owned(),
    };
    let names: Vec<String> = host_list.iter().map(display_name).collect();
    let suggestion =
        closest_match(name, names.iter().map(String::as_str)).map(|near| format!("did you mean {near}? "));
    let noun = if job.is_some() { "job" } else { "host" };
    Err(Failure::usage(format!("the repository has no {noun} {name}"))
        .hint(format!("{}`lifeboat host list` shows them", suggestion.unwrap_or_default())))
}

/// Whether `mark` would change nothing after the `last` one.
fn is_redundant<'a>(
    mark: &HostDirective,
    last: Option<&HostDirective>,
    mut entries: impl Iterator<Item = &'a ExpectedJob>,
) -> bool {
    let Some(last) = last else { return mark.deed == HostAction::Resume };
    let is_same = (last.deed, last.until) == (mark.deed, mark.until)
        && (mark.reason.is_none() || mark.reason == last.reason);
    // A retirement may have ended automatically.
    let is_retired =
        |entry: &ExpectedJob| entry.mute.as_ref().is_some_and(|rest| rest.state == MuteKind::Retired);
    is_same && (mark.deed != HostAction::Retire || entries.all(is_retired))
}

/// One line that describes the target's new state.
fn status_line(target: &MarkTarget<'_>, mark: &HostDirective, host_list: &[ExpectedJob]) -> String {
    let entries = host_list.iter().filter(|entry| target.covers(entry));
    let mute_texts: Vec<String> =
        entries.filter_map(|entry| Some(format!("{}: {}", entry.job, entry.mute.as_ref()?))).collect();
    let state = match (mark.deed, mark.until) {
        _ if mark.renamed_to.is_some() => {
            format!("is renamed to {}", mark.renamed_to.as_deref().unwrap_or_default())
        }
        (HostAction::Retire, _) => "is retired; its snapshots are kept".to_owned(),
        (HostAction::Pause, Some(until)) => format!("is paused until {}", format::timestamp(until)),
        _ if mute_texts.is_empty() => "is monitored".to_owned(),
        _ => format!("is resumed, but still raises no alarms for {}", mute_texts.join("; ")),
    };
    format!("{}\n", escape::text(&format!("{} {state}", target.name)))
}
