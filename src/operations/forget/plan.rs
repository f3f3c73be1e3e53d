//! Finds the selected snapshots and decides whether to keep or forget each one.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use config::model::JobSettings;
use config::values::parse_snapshot;
use context::Context;
use context::exit::Failure;
use context::selection::FilterArgs;
use context::unambiguous::refuse_guess;
use engine::base::error_kind::ErrorKind;
use engine::base::ids::SnapshotId;
use engine::base::time::Timestamp;
use engine::maintain::collect::replicas::unacknowledged_snapshots;
use engine::maintain::retention::groups::{SnapshotGroup, group};
use engine::maintain::retention::{RetentionDecision, RetentionPolicy, median_interval, simulate};
use engine::repo::hosts::info;
use engine::repo::open::Repository;
use engine::repo::read::damage;
use engine::repo::snapshot;
use engine::repo::snapshot::choose::{ChosenSnapshot, choose};
use engine::repo::snapshot::{clock, listing};
use engine::repo::validity::visible::Visibility;
use engine::repo::wal::after_gaps::first_after_gaps;
use engine::text::escape;
use engine::text::zone::Zone;
use support::schedule::calendar::{CalendarSchedule, FORGET_DAILY};
use support::schema::diagnostic::closest_match;

use crate::forget::fleet::FleetRetention;
use crate::forget::policy::{JobPolicy, PolicyChoice, PolicySources};
use crate::forget::{ForgetOptions, ForgetScope};
use crate::status::fleet;

/// Determines whether the arguments are jobs or snapshots.
pub fn forget_scope<'a>(request: &ForgetOptions, context: &'a Context) -> Result<ForgetScope<'a>, Failure> {
    let configured_jobs = &context.settings()?.job;
    let cli_policy = request.policy.policy();
    // Otherwise the job's own policy would apply in its place.
    if cli_policy.is_empty() && (cli_policy.last.is_some() || !cli_policy.periods.is_empty()) {
        return Err(Failure::usage("this policy keeps nothing, so nothing is forgotten")
            .hint("keep at least one snapshot, or forget snapshots by their ids"));
    }
    if request.fleet && (!cli_policy.is_empty() || !has_fleet(context)?) {
        return Err(Failure::usage("--fleet applies only the policies configured for other hosts")
            .hint("set a policy in [fleet.NAME.retention]; see `lifeboat man fleet`"));
    }
    if request.names.is_empty() {
        if request.has_typed_policy() {
            return Ok(ForgetScope::Everything);
        }
        let url = context.repository(None).map(|choice| choice.url);
        let uses_this_repository = |job: &JobSettings| match (&url, context.repository(Some(job))) {
            (Ok(url), Ok(choice)) => *url == choice.url,
            _ => true,
        };
        let has_policy = |job: &JobSettings| !job.retention.policy().is_empty();
        let jobs: Vec<_> = configured_jobs
            .iter()
            .filter(|(_, job)| has_policy(job) && uses_this_repository(job) && !request.fleet)
            .map(|(name, job)| (name.as_str(), job))
            .collect();
        if jobs.is_empty() && !has_fleet(context)? {
            return Err(Failure::usage("there is no retention policy")
                .hint("pass a policy such as --keep-daily 7, or set one in [job.NAME.retention]"));
        }
        return scope_in_one_repository(jobs, context);
    }
    let jobs: Vec<_> = request.names.iter().filter_map(|name| configured_jobs.get_key_value(name)).collect();
    match jobs.len() {
        0 => {
            for name in &request.names {
                parse_snapshot(name).map_err(|why| {
                    Failure::usage(format!("{} is not a job, and {why}", escape::text(name)))
                })?;
            }
            if request.has_typed_policy() {
                return Err(Failure::usage("a policy applies to jobs, not to individual snapshots")
                    .hint("omit either the snapshots or the policy"));
            }
            if !request.host.is_empty() {
                return Err(Failure::usage("--host applies to policies, not to named snapshots")
                    .hint("put the host in the snapshot's name, as in latest@HOST"));
            }
            Ok(ForgetScope::Snapshots)
        }
        count if count == request.names.len() => scope_in_one_repository(
            jobs.into_iter().map(|(name, job)| (name.as_str(), job)).collect(),
            context,
        ),
        _ => Err(Failure::usage("specify either jobs or snapshots, not both")),
    }
}

/// Whether a table `[fleet.NAME]` has a retention policy.
fn has_fleet(context: &Context) -> Result<bool, Failure> {
    Ok(fleet::policies(context)?.iter().any(|policy| policy.is_fleet && policy.has_retention))
}

fn scope_in_one_repository<'a>(
    jobs: Vec<(&'a str, &'a JobSettings)>,
    context: &Context,
) -> Result<ForgetScope<'a>, Failure> {
    let mut urls = HashSet::new();
    for (_, job) in &jobs {
        urls.insert(context.repository(Some(job))?.url);
    }
    if urls.len() > 1 {
        return Err(Failure::usage("these jobs back up to different repositories")
            .hint("run the command for each repository, with --repo NAME"));
    }
    Ok(ForgetScope::Jobs(jobs))
}

#[derive(Default)]
pub struct GroupPlan {
    pub group: SnapshotGroup,
    pub verdicts: Vec<RetentionDecision>,
    /// Snapshots that would remain after the simulated time.
    pub simulated: Option<Vec<Timestamp>>,
    /// The snapshots to forget that their job's policy keeps, or may keep if it is unknown here.
    pub kept_by_job: HashSet<SnapshotId>,
}

impl GroupPlan {
    pub(crate) fn forgotten(&self) -> impl Iterator<Item = SnapshotId> {
        self.verdicts.iter().filter(|verdict| verdict.is_forgotten).map(|verdict| verdict.id)
    }
}

#[derive(Default)]
pub(crate) struct ForgetPlan {
    pub groups: Vec<GroupPlan>,
    /// The selected groups that belong to other machines, and that no policy here covers.
    pub skipped: Vec<SnapshotGroup>,
    pub fleet: Option<FleetRetention>,
}

/// Decides which of the selected snapshots to keep and which to forget.
pub(crate) fn plan(
    request: &ForgetOptions,
    scope: &ForgetScope<'_>,
    repository: &Repository,
    protected: &HashSet<SnapshotId>,
    now: Timestamp,
    context: &Context,
) -> Result<ForgetPlan, Failure> {
    if matches!(scope, ForgetScope::Snapshots) {
        return Ok(ForgetPlan {
            groups: plan_named(context, request, repository, protected, now)?,
            ..ForgetPlan::default()
        });
    }
    if let ForgetScope::Jobs(jobs) = scope
        && !request.has_typed_policy()
    {
        check_policies(jobs, context)?;
    }
    let (client, keyring) = (repository.client(), repository.keyring());
    let (known_damage, listed) = client.join(|| damage::load(repository), || listing::list(client, keyring));
    let listed = listed?;
    let mut readable: Vec<_> = listed.into_iter().filter_map(|entry| entry.snapshot.ok()).collect();
    check_hosts(&request.host, &readable)?;
    let tags: BTreeSet<String> = readable.iter().flat_map(|snapshot| snapshot.tags.clone()).collect();
    let clock_warning = clock::ahead_warning(now, readable.iter().map(|snapshot| snapshot.time));
    let (mut plans, mut skipped) = (Vec::new(), Vec::new());
    let visibility = Visibility::read(client, keyring)?;
    // A protection does not expire by this machine's clock alone: a backup must also be dated after its expiry.
    let last_finished = readable.iter().map(|one| one.finished).filter(|time| *time <= now).max();
    let mut protected = protected.clone();
    protected.extend(
        last_finished
            .filter(|_| !request.force)
            .into_iter()
            .flat_map(|time| visibility.decisions.protected(time).into_keys()),
    );
    let protected = &protected;
    let ever_protected = visibility.decisions.protected(Timestamp::default());
    let has_expired = |id| ever_protected.contains_key(&id) && !protected.contains(&id);
    if request.host.is_empty() {
        info::follow_renames(repository, &mut readable, &visibility.epoch.revoked)?;
    }
    let groups = group(readable, &visibility, repository.id());
    let first_job =
        if let ForgetScope::Jobs(jobs) = scope { jobs.first().map(|(_, job)| *job) } else { None };
    let fleet =
        FleetRetention::read(context, (repository, first_job), &groups, !request.follows_configuration())?;
    let sources = PolicySources { request, scope, repository, fleet: fleet.as_ref(), context };
    let unacknowledged = unacknowledged_snapshots(repository)?;
    for mut group in groups {
        group.damaged.extend(&known_damage.snapshots);
        group.unacknowledged.clone_from(&unacknowledged);
        let mut policy = match sources.choose(&group)? {
            PolicyChoice::Apply(policy) => policy,
            PolicyChoice::Skipped => {
                skipped.push(group);
                continue;
            }
            PolicyChoice::NotSelected => continue,
        };
        group.after_gaps = first_after_gaps(repository, &group.snapshots, now);
        policy.ignores_data_loss = request.force;
        policy.includes_imported = request.imported;
        if let Some(misspelt) = policy.tags.iter().find(|tag| !tags.contains(*tag))
            && let Some(near) = closest_match(misspelt, tags.iter().map(String::as_str))
        {
            return Err(Failure::usage(format!("no snapshot has the tag {misspelt}"))
                .hint(format!("did you mean {near}?")));
        }
        // A policy from the command line applies to the groups of configured jobs too.
        let job_settings = group.job.as_ref().and_then(|name| context.settings().ok()?.job.get(name));
        let reported_overdue_after = fleet.as_ref().and_then(|others| others.overdue_after(&group));
        let overdue_after = reported_overdue_after.or_else(|| job_settings?.overdue_after());
        // A suspect clock matters only for intervals and expired protections, not for counts.
        let clock_warning = clock_warning
            .clone()
            .filter(|_| policy.has_intervals() || group.snapshots.iter().any(|one| has_expired(one.id)));
        let skip_reason = group.skip_reason(overdue_after, now).or(clock_warning).filter(|_| !request.force);
        let verdicts = group.evaluate(&policy, protected, skip_reason.as_deref(), now);
        let calendar = job_settings.and_then(JobSettings::calendar);
        let simulated = request
            .simulate
            .and_then(|time| simulate_retention(&group, calendar, &policy, protected, now, time));
        let kept_by_job = match sources.overruled(&group)? {
            Some(job_policy) => kept_by_job(&group, &verdicts, job_policy, protected, request.force, now),
            None => HashSet::new(),
        };
        plans.push(GroupPlan { group, verdicts, simulated, kept_by_job });
    }
    Ok(ForgetPlan { groups: plans, skipped, fleet })
}

/// The snapshots that `verdicts` forget, and `job_policy` does not. What only the limit on one run holds back does not
/// count as kept.
fn kept_by_job(
    group: &SnapshotGroup,
    verdicts: &[RetentionDecision],
    job_policy: JobPolicy,
    protected: &HashSet<SnapshotId>,
    ignores_data_loss: bool,
    now: Timestamp,
) -> HashSet<SnapshotId> {
    let forgotten = |verdicts: &[RetentionDecision]| -> HashSet<SnapshotId> {
        verdicts.iter().filter(|one| one.is_forgotten).map(|one| one.id).collect()
    };
    let JobPolicy::Configured(policy) = job_policy else { return forgotten(verdicts) };
    let policy = RetentionPolicy { ignores_data_loss, max_forget_percent: Some(100.0), ..policy };
    &forgotten(verdicts) - &forgotten(&group.evaluate(&policy, protected, None, now))
}

/// The snapshots that are left after `duration`, if backups and `forget` follow the job's schedule. Without one,
/// backups continue at their usual rate and `forget` runs daily; `None` if there is no usual rate yet.
fn simulate_retention(
    group: &SnapshotGroup,
    calendar: Option<CalendarSchedule>,
    policy: &RetentionPolicy,
    protected: &HashSet<SnapshotId>,
    now: Timestamp,
    duration: Duration,
) -> Option<Vec<Timestamp>> {
    let (snapshots, begin) = (group.candidates(), now.seconds);
    let end = begin.saturating_add(i64::try_from(duration.as_secs()).unwrap_or(i64::MAX));
    let forget_schedule =
        CalendarSchedule::parse(calendar.as_ref().map_or(FORGET_DAILY, CalendarSchedule::forget_schedule))
            .ok()?;
    let forget_times =
        forget_schedule.runs_after(begin, Zone::Local).take_while(|run| *run < end).chain([end]);
    Some(match &calendar {
        Some(calendar) => {
            simulate(policy, &snapshots, protected, calendar.runs_after(begin, Zone::Local), forget_times)
        }
        None => {
            let gap = median_interval(&snapshots)?;
            simulate(policy, &snapshots, protected, (1..).map(|count| begin + count * gap), forget_times)
        }
    })
}

/// Refuses a configured policy that can be read in two ways.
fn check_policies(jobs: &[(&str, &JobSettings)], context: &Context) -> Result<(), Failure> {
    let fleets =
        context.settings()?.fleet.iter().map(|(name, fleet)| ("fleet", name.as_str(), &fleet.retention));
    let mut policies = jobs.iter().map(|(name, job)| ("job", *name, &job.retention)).chain(fleets);
    let ambiguous =
        policies.find(|(.., retention)| retention.keep_within.is_some_and(|within| within.is_ambiguous));
    let Some((table, name, _)) = ambiguous else { return Ok(()) };
    let text =
        format!("`keep_within` of the {table} {} is ambiguous, so nothing is forgotten", escape::text(name));
    Err(Failure::usage(text).hint("write `min` for minutes or `mo` for months, not `m`"))
}

/// Refuses a host without snapshots, because a mistyped name would silently disable retention.
fn check_hosts(hosts: &[String], snapshots: &[snapshot::Snapshot]) -> Result<(), Failure> {
    match hosts.iter().find(|host| !snapshots.iter().any(|one| one.host == **host)) {
        Some(host) => Err(Failure::usage(format!("there is no readable snapshot of host {host}"))
            .hint("`lifeboat snapshots` shows the hosts")),
        None => Ok(()),
    }
}

/// Plans forgetting the named snapshots. An unreadable snapshot must be named by its full id.
fn plan_named(
    context: &Context,
    request: &ForgetOptions,
    repository: &Repository,
    protected: &HashSet<SnapshotId>,
    now: Timestamp,
) -> Result<Vec<GroupPlan>, Failure> {
    let (client, keyring) = (repository.client(), repository.keyring());
    let mut plans = Vec::new();
    let filter = FilterArgs::default().preferring_this_machine(context, repository);
    // An unreadable snapshot can only be selected by its full id.
    let refuse_protected = |id: SnapshotId, name: String| {
        let refusal = Failure::usage(format!("snapshot {name} is protected"))
            .hint(format!("`lifeboat protect {name} --release` removes the protection"));
        if protected.contains(&id) { Err(refusal) } else { Ok(()) }
    };
    for name in &request.names {
        let parsed = parse_snapshot(name).map_err(Failure::usage)?;
        let chosen = choose(client, keyring, &parsed, &filter, now);
        let target = match (chosen, SnapshotId::parse(name)) {
            // The name may refer to an unreadable snapshot; fail rather than forget an older one by mistake.
            (Ok(ChosenSnapshot { damage: Some(damage), .. }), _) => {
                return Err(Failure::new(damage.kind, format!("{name} is ambiguous: {}", damage.text))
                    .hint("specify the snapshot by its id"));
            }
            (Ok(chosen), _) => chosen.snapshot,
            (Err(error), Some(id)) if error.kind() == ErrorKind::Damage => {
                refuse_protected(id, id.to_string())?;
                let why = "named; it cannot be read".into();
                let verdicts = vec![RetentionDecision { id, is_forgotten: true, reason: why }];
                plans.push(GroupPlan { verdicts, ..GroupPlan::default() });
                continue;
            }
            (Err(error), None) if error.kind() == ErrorKind::Damage => {
                return Err(
                    Failure::from(error).hint("to forget an unreadable snapshot, specify its full id")
                );
            }
            (Err(error), _) => return Err(error.into()),
        };
        refuse_guess(repository, (&parsed, &filter), &target)?;
        refuse_protected(target.id, target.id.short())?;
        let verdicts = vec![RetentionDecision { id: target.id, is_forgotten: true, reason: "named".into() }];
        let (job, host, sources) = (target.job.clone(), target.host.clone(), target.sources.clone());
        plans.push(GroupPlan {
            group: SnapshotGroup {
                job,
                title: host.clone(),
                host,
                sources,
                snapshots: vec![target],
                ..SnapshotGroup::default()
            },
            verdicts,
            ..GroupPlan::default()
        });
    }
    Ok(plans)
}
