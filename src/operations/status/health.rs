//! Gathers the state of all backups: configuration, this machine's records and, on request, repositories.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use config::deprecated;
use config::model::{JobSettings, Settings};
use context::exit::Failure;
use context::rotation;
use context::secrets::OtherKeys;
use context::{Context, RepositoryChoice};
use context::{disks, opening, repair_log, selection};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::role::Role;
use engine::base::time::Clock as _;
use engine::base::time::Timestamp;
use engine::repo::hosts;
use engine::repo::open::Repository;
use engine::repo::read::damage;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::status::freshness;
use engine::store::kind::ObjectKind;
use engine::store::{directory_of, location};
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::text::escape::{self, shell};
use monitoring::health::acknowledged::AcknowledgedProblems;
use monitoring::health::change::history::LossHistory;
use monitoring::health::exposure::Exposure;
use monitoring::health::host_list::ExpectedJob;
use monitoring::health::inputs::{ConfiguredJob, FLEET_KIND, HealthInputs};
use monitoring::health::kind::ProblemKind;
use monitoring::health::record::TaskHistoryStore;
use monitoring::health::report;
use monitoring::health::report::{HealthProblem, HealthReport};
use monitoring::health::reported::{ReportedFailure, ReportedFailures};
use monitoring::health::rotation::RotationStatus;
use monitoring::health::uptime::WakeHistory;
use monitoring::health::view::RepositoryView;
use monitoring::health::view::ViewSource;
use monitoring::notify::entry::DeliveryState;
use monitoring::notify::model::SecretSource;
use monitoring::notify::outbox::Outbox;
use recovery::plan::apply::interrupted::{InterruptedRun, interrupted_runs};
use recovery::rescue::state as rescues;
use recovery::rescue::state::RescueState;
use recovery::runbook::runs::RunStore;

use crate::kit_secrets::KitSecrets;
use crate::notify::config_id;
use crate::runbook::pending::{archive_of, publish_pending};
use crate::status::{drills, fleet, host_report, wal};
use crate::{drill_records, kit};

/// A repository with more snapshots or bytes than this has its packs listed only once a day, for its size.
const LARGE_REPOSITORY_THRESHOLD: (u64, u64) = (1000, 32 << 30);
const DAY_SECONDS: i64 = 86_400;

/// Computes health from local files. With `expect_new_jobs`, jobs that have never run are expected from now on.
pub fn health_report(context: &Context, expect_new_jobs: bool) -> Result<HealthReport, Failure> {
    Ok(HealthReport::new(&collect_inputs(context, expect_new_jobs)?))
}

/// Collects the inputs of [`health_report`].
pub fn collect_inputs(context: &Context, expect_new_jobs: bool) -> Result<HealthInputs, Failure> {
    let settings = context.settings()?;
    let state = context.state_dir()?;
    let records = TaskHistoryStore::open(&state);
    let jobs = jobs(context)?;
    let expectations = deprecated::expected_tasks(settings);
    let (policies, watched) = (fleet::policies(context)?, fleet::watched_repositories(context)?);
    if expect_new_jobs {
        for policy in policies.iter().filter(|policy| policy.is_fleet) {
            records.load_or_create(FLEET_KIND, &policy.repository, context.clock.now())?;
        }
        for task in &expectations {
            records.load_or_create(&task.kind, &task.name, context.clock.now())?;
        }
        for job in &jobs {
            records.load_or_create("backup", &job.name, context.clock.now())?;
        }
    }
    let loss = |job: &ConfiguredJob| Some((job.name.clone(), LossHistory::load(&state, &job.name).open?));
    let is_unmounted = |url: &str| {
        expect_new_jobs && directory_of(url).is_some_and(|dir| disks::is_disk_unmounted(context, &dir))
    };
    let undelivered = undelivered_count(&state).map_err(|why| {
        CheckRecord::optional("whether all messages were delivered", CheckResult::not_checked(why))
    });
    let mut inputs = HealthInputs {
        unread_drills: BTreeMap::new(),
        running_jobs: settings
            .job
            .keys()
            .filter(|job| TaskHistoryStore::open(&state).is_running("backup", job))
            .cloned()
            .collect(),
        unmounted: settings
            .repository
            .iter()
            .filter(|(_, one)| is_unmounted(&one.url))
            .map(|(name, _)| name.clone())
            .collect(),
        rotations: repositories(context)?
            .iter()
            .flat_map(|choice| rotation::rotations(context, choice))
            .filter(RotationStatus::is_rotating)
            .collect(),
        bucket_repositories: repositories(context)?
            .iter()
            .filter(|choice| choice.stores().are_buckets())
            .map(RepositoryChoice::title)
            .collect(),
        losses: jobs.iter().filter_map(loss).collect(),
        is_backing_up: jobs.iter().any(|job| records.is_running("backup", &job.name)),
        wake_history: if expect_new_jobs { WakeHistory::update } else { WakeHistory::read }(
            &state,
            context.clock.now(),
        ),
        acknowledged: AcknowledgedProblems::load(&state),
        reported_failures: reported_failures(context, &state)?,
        now: context.clock.now(),
        host: selection::event_host(context),
        jobs,
        default_objectives: settings.objectives.clone(),
        policies,
        exposures: Exposure::list(&state)
            .into_iter()
            .filter(|one| settings.repository.contains_key(&one.repository))
            .collect(),
        watched_repositories: watched,
        wal_health: wal::wal_health(context)?,
        expectations,
        records: records.list_as_of(context.clock.now()),
        views: cached_views(context, &state)?,
        repair_logs: repair_log::load_all(context)?,
        missing_packs: repair_log::load_missing_packs(context)?,
        not_checked: Vec::from_iter(undelivered.clone().err()),
        undelivered_count: undelivered.unwrap_or_default(),
        other_problems: [
            unfinished_runbooks(&RunStore::of(&state)),
            interrupted_restores(&state),
            kit::problems(context),
            missing_secret_problems(settings, context),
        ]
        .concat(),
    };
    drills::add(&mut inputs, &state, &repositories(context)?);
    Ok(inputs)
}

/// What runs have reported of the jobs and repositories that this machine still has, under its present name.
fn reported_failures(context: &Context, state: &Path) -> Result<Vec<ReportedFailure>, Failure> {
    let (settings, mut failures) =
        (context.settings()?, ReportedFailures::open(state, &config_id(context)).list());
    failures.retain(|ReportedFailure { event, about, repository, .. }| {
        event.host == selection::event_host(context)
            && repository.as_ref().is_none_or(|name| settings.repository.contains_key(name))
            && (event.job.as_ref() != Some(about) || settings.job.contains_key(about))
    });
    Ok(failures)
}

/// The cached view of each repository in use, under its current name. Titles are not unique: one repository may have
/// been queried under several, and a name may now refer to another repository.
fn cached_views(context: &Context, state: &Path) -> Result<Vec<RepositoryView>, Failure> {
    let (is_configured, in_use) = (!context.settings()?.repository.is_empty(), repositories(context)?);
    let configured = |name: &String| context.other_repository(name, &OtherKeys::default());
    let choices: Vec<RepositoryChoice> = context.settings()?.repository.keys().flat_map(configured).collect();
    let mut views = RepositoryView::list(state);
    views.sort_by_key(|view| std::cmp::Reverse(view.asked));
    let mut kept: Vec<RepositoryView> = Vec::new();
    for mut view in views {
        let matches_view = |choice: &&RepositoryChoice| match &view.source {
            Some(source) => choice.urls().any(|url| url == source.url || location::is_same(url, &source.url)),
            None => {
                choice.title() == view.repository || choice.url.split('?').next() == Some(&view.repository)
            }
        };
        let matching_choices = || choices.iter().chain(&in_use).filter(matches_view);
        match matching_choices()
            .find(|choice| choice.title() == view.repository && choice.name.is_some())
            .or(matching_choices().next())
        {
            Some(choice) => view.repository = choice.title(),
            None if is_configured => continue,
            None => {}
        }
        let id =
            |one: &RepositoryView| one.source.as_ref().map(|source| source.id).filter(|_| !is_configured);
        if !kept
            .iter()
            .any(|newer| newer.repository == view.repository || id(newer).is_some() && id(newer) == id(&view))
        {
            kept.push(view);
        }
    }
    kept.sort_by(|left, right| left.repository.cmp(&right.repository));
    Ok(kept)
}

/// The configured jobs; if there are none, everything that was backed up by hand.
fn jobs(context: &Context) -> Result<Vec<ConfiguredJob>, Failure> {
    let settings = context.settings()?;
    let local_host = selection::event_host(context);
    let configured_job = |(name, job): (&String, &JobSettings)| {
        Ok::<_, Failure>(ConfiguredJob {
            name: name.clone(),
            host: job.host.clone().unwrap_or_else(|| local_host.clone()),
            repository: fleet::title_of(context, settings.repository_of(job))?,
            objectives: job.objectives.or(&settings.objectives),
        })
    };
    if !settings.job.is_empty() {
        return settings.job.iter().map(configured_job).collect();
    }
    let records = TaskHistoryStore::open(&context.state_dir()?).list();
    let ad_hoc_jobs = records.into_iter().filter_map(|record| {
        let repository = record.name.strip_suffix('/').filter(|_| record.kind == "backup")?.to_owned();
        Some(ConfiguredJob {
            name: record.name,
            host: local_host.clone(),
            repository,
            objectives: settings.objectives.clone(),
        })
    });
    Ok(ad_hoc_jobs.collect())
}

/// Channels that cannot send because a secret file is missing, as on a recovered machine.
pub(crate) fn missing_secret_problems(settings: &Settings, context: &Context) -> Vec<HealthProblem> {
    let problem = |(channel, file): (String, PathBuf)| {
        let path = shell(&file.to_string_lossy());
        let command = if config::is_webhook_file(&file) {
            "lifeboat setup --notify URL".into()
        } else {
            format!("(umask 077; cat > {path})")
        };
        let text = format!("channel {channel} cannot send: its secret file {path} is missing");
        HealthProblem::new("notifications", text, command).of_kind(ProblemKind::NotificationsFail)
    };
    let is_lacking = |(_, file): &(String, PathBuf)| {
        KitSecrets::of(context).find(&SecretSource::File(file.clone())).is_none()
    };
    settings.missing_secret_files().into_iter().filter(is_lacking).map(problem).collect()
}

fn undelivered_count(state: &Path) -> Result<u64, String> {
    if !state.join("notify").is_dir() {
        return Ok(0);
    }
    let listing = Outbox::open(state).and_then(|outbox| outbox.list()).map_err(|error| chain(&error))?;
    let is_undelivered = |state| matches!(state, DeliveryState::Pending | DeliveryState::Failed);
    let deliveries =
        listing.entries.iter().filter(|entry| entry.is_open()).flat_map(|entry| &entry.deliveries);
    Ok(deliveries.filter(|delivery| is_undelivered(delivery.state)).count() as u64)
}

/// Runbook runs that are unfinished but not currently executing.
fn unfinished_runbooks(runs: &RunStore) -> Vec<HealthProblem> {
    let open = runs.open_runs(None).into_iter().filter(|run| !runs.is_active(run));
    let problem = |run: String| {
        HealthProblem::new(&run, "this run is not finished".into(), format!("lifeboat runbook resume {run}"))
            .of_kind(ProblemKind::RunUnfinished)
    };
    open.map(problem).collect()
}

/// Interrupted rescues and plans.
fn interrupted_restores(state: &Path) -> Vec<HealthProblem> {
    let rescues = rescues::unfinished_rescues(state);
    let is_part_of_rescue =
        |run: &InterruptedRun| rescues.iter().any(|rescue| rescue.plans.contains(&run.plan));
    let plans = interrupted_runs(state).into_iter().filter(|run| !is_part_of_rescue(run)).map(|run| {
        let text =
            format!("this restore was interrupted; {} of {} steps are done", run.steps_done, run.steps);
        HealthProblem::new(&run.name, text, run.resume_command()).of_kind(ProblemKind::RunUnfinished)
    });
    let describe = |rescue: &RescueState| {
        let target = shell(&rescue.target.to_string_lossy());
        let names: String = rescue.names.iter().map(|name| format!(" {}", shell(name))).collect();
        let command = format!("lifeboat rescue{names} --target {target}");
        let problem =
            HealthProblem::new("rescue", format!("the rescue to {target} was interrupted"), command);
        HealthProblem {
            occasion: Some(format!("rescue {:?}", rescue.began)),
            ..problem.of_kind(ProblemKind::RunUnfinished)
        }
    };
    rescues.iter().map(describe).chain(plans).collect()
}

/// Every configured repository, or the one that an option or a variable names.
pub fn repositories(context: &Context) -> Result<Vec<RepositoryChoice>, Failure> {
    let names = context.settings()?.repository.keys().cloned().map(Some);
    // The final `None` covers a repository given only by `--repo` or `LIFEBOAT_REPO`.
    let jobs = names.chain([None]).map(|repository| JobSettings { repository, ..JobSettings::default() });
    let mut titles = BTreeSet::new();
    let choices = jobs.filter_map(|job| context.repository(Some(&job)).ok());
    Ok(choices.filter(|choice| titles.insert(choice.title())).collect())
}

/// Queries every configured repository, or the chosen one, for the latest backups and drills of all hosts. A failed
/// query prints a warning and keeps the old data. Returns the kind of the first failure.
pub fn refresh(context: &Context) -> Result<Option<ErrorKind>, Failure> {
    let mut first_failure = None;
    for choice in repositories(context)? {
        let opened = opening::open_choice(context, &choice, Role::Maintainer);
        let refreshed = opened.and_then(|repository| {
            let fetched = drill_records::fetch(context, &choice, &repository);
            refresh_repository(context, &repository, &choice.title())?;
            fetched?.iter().for_each(|ignored| context.output.detail(&escape::text(ignored)));
            Ok(())
        });
        if let Err(failure) = refreshed {
            context.output.warning(&format!("{} cannot be queried: {}", choice.title(), failure.message()));
            first_failure.get_or_insert(failure.kind());
        }
    }
    Ok(first_failure)
}

/// The periodic work of `watch`: writes this machine's host report to the watched repositories, and queries them if its
/// key allows that. Only a machine that monitors other hosts warns about failures, because cron mails all output.
pub fn sync_watched(context: &Context) -> Result<(), Failure> {
    let inputs = collect_inputs(context, false)?;
    let is_watched = |choice: &RepositoryChoice| {
        inputs.watched_repositories.contains(&choice.title()) && opening::has_key(choice)
    };
    for choice in repositories(context)?.into_iter().filter(is_watched) {
        let title = choice.title();
        let has_others = has_other_hosts(&inputs, &title);
        // To find a key slot with more permissions than a writer's, a host would have to try the slots of all other hosts.
        let role = if has_others { Role::Maintainer } else { Role::Writer };
        let opened = opening::open_choice(context, &opening::fail_fast(&choice), role);
        let result = opened.and_then(|repository| {
            // If this fails, the next backup reports it.
            let _ = host_report::report_all(context, &choice, &repository);
            drill_records::fetch_quietly(context, &choice, &repository);
            if context.repository(None).is_ok_and(|default| default.url == choice.url) {
                publish_pending(
                    context,
                    &RunStore::of(&context.state_dir()?),
                    &archive_of(&repository, context),
                );
            }
            // A machine that is alone in its repository relies on its own records.
            let is_other = |entry: &ExpectedJob| !inputs.is_own(entry);
            let should_query = has_others
                || repository.keyring().role() >= Role::Maintainer
                    && inputs.host_list(&query_view(&repository, &title)?.0).iter().any(is_other);
            if should_query {
                refresh_repository(context, &repository, &title)
            } else {
                wal::update_records(context, (&repository, &title), None)
            }
        });
        if let Some(failure) = result.err().filter(|_| has_others) {
            context.output.warning(&format!("{title} cannot be queried: {}", failure.message()));
        }
    }
    Ok(())
}

/// Whether this machine has a policy for other hosts of the repository `title`, or has seen any there.
pub(crate) fn has_other_hosts(inputs: &HealthInputs, title: &str) -> bool {
    let view = inputs.views.iter().filter(|view| view.repository == title);
    inputs.policies.iter().any(|policy| policy.repository == title)
        || view.flat_map(|view| inputs.host_list(view)).any(|entry| !inputs.is_own(&entry))
}

/// Whether any rule sends events to somebody.
pub(crate) fn has_rule(settings: &config::model::Settings) -> bool {
    !settings.notify.rule.is_empty()
        || settings.repository.values().any(|repository| !repository.notify.is_empty())
        || settings.job.values().any(|job| !job.notify.is_empty())
}

/// Warns if there are other hosts and a channel, but no rule that sends their alarms to it.
pub fn warn_if_no_rule(context: &Context, health: &HealthReport) {
    let Ok(settings) = context.settings() else { return };
    if !has_rule(settings) && !settings.channel.is_empty() && health.jobs.iter().any(|job| job.is_remote) {
        context.output.warning("no rule sends alarms to anybody: add [[notify.rule]] with `to`");
    }
}

fn refresh_repository(context: &Context, repository: &Repository, title: &str) -> Result<(), Failure> {
    kit::check_key_slots(context, repository.client());
    if opening::warn_if_lost(context, update_view(context, repository, title)?.1) {
        context.has_lost_snapshots.set(true);
    }
    Ok(())
}

/// The hosts and snapshots that `repository` has now, without its size; and whether a snapshot is lost.
pub fn query_view(repository: &Repository, title: &str) -> Result<(RepositoryView, bool), Failure> {
    query_view_with(repository, title, |_| ())
}

/// Like [`query_view`], and passes the snapshots to `on_snapshots`.
fn query_view_with(
    repository: &Repository,
    title: &str,
    on_snapshots: impl FnOnce(&[Snapshot]),
) -> Result<(RepositoryView, bool), Failure> {
    // Date the view from the start of the query, because a backup may end while the listing is under way.
    let queried_at = SystemClock.now();
    let overview = hosts::overview(repository, queried_at)?;
    on_snapshots(&overview.snapshots);
    let has_loss = overview.has_loss;
    Ok((build_view(repository, title, overview, queried_at), has_loss))
}

/// Like [`query_view`], but reads no further records if `list` has left some out. Its counts are then too low.
pub(crate) fn quick_view(
    repository: &Repository,
    title: &str,
    list: &SnapshotList,
) -> Result<RepositoryView, Failure> {
    if !list.is_partial {
        return Ok(query_view(repository, title)?.0);
    }
    Ok(build_view(
        repository,
        title,
        hosts::overview_of(repository, list.snapshots.clone())?,
        SystemClock.now(),
    ))
}

fn build_view(
    repository: &Repository,
    title: &str,
    overview: hosts::HostsOverview,
    queried_at: Timestamp,
) -> RepositoryView {
    let view =
        RepositoryView::new(title, &overview.snapshots, 0, repository.machine_id().as_deref(), queried_at);
    RepositoryView { members: overview.hosts, awaits_purge: overview.awaits_purge, ..view }
}

/// Like [`query_view`], and caches the result for `status`.
pub fn update_view(
    context: &Context,
    repository: &Repository,
    title: &str,
) -> Result<(RepositoryView, bool), Failure> {
    let update_wal_records = |snapshots: &[Snapshot]| {
        if let Err(failure) = wal::update_records(context, (repository, title), Some(snapshots)) {
            context
                .output
                .warning(&format!("cannot determine the WAL status of a database: {}", failure.message()));
        }
    };
    let ((mut view, has_loss), state) =
        (query_view_with(repository, title, update_wal_records)?, context.state_dir()?);
    let is_large = |last: &RepositoryView| {
        last.snapshots > LARGE_REPOSITORY_THRESHOLD.0 || last.stored_bytes > LARGE_REPOSITORY_THRESHOLD.1
    };
    let is_recent =
        |last: &RepositoryView| (0..DAY_SECONDS).contains(&(view.asked.seconds - last.sized.seconds));
    match RepositoryView::load(&state, title).filter(|last| is_large(last) && is_recent(last)) {
        Some(last) => (view.stored_bytes, view.sized) = (last.stored_bytes, last.sized),
        None => {
            view.stored_bytes =
                repository.client().list(ObjectKind::Pack.prefix())?.iter().map(|pack| pack.size).sum()
        }
    }
    let configured =
        context.other_repository(title, &OtherKeys::default()).ok().filter(|one| one.name.is_some());
    let selected = context.repository(None).ok().filter(|one| one.title() == title);
    let url = configured.or(selected).map_or_else(|| repository.client().location(), |choice| choice.url);
    let url = directory_of(&url).map_or(url, |path| absolute(&path).to_string_lossy().into_owned());
    let mut repaired = damage::load(repository).mended;
    repaired.merge(&repair_log::pending_repairs(context, &url));
    repair_log::save(context, title, &url, repaired)?;
    view.stale_replicas = freshness::stale_replicas(repository);
    let diverged = repository.client().replica_members().iter().filter(|one| one.diverged().is_some());
    view.stale_replicas.extend(diverged.map(|one| one.spec.name.clone()));
    view.source = Some(ViewSource { id: repository.id(), url });
    view.save(&state)?;
    rotation::update_disk(context, (repository.client(), repository.config()), |disk| {
        disk.newest =
            view.series.iter().map(|one| (report::title(&one.host, &one.job), one.newest)).collect();
        // Other hosts write to the disk too, and a replacement machine has no local records of it.
        disk.backed_up =
            disk.backed_up.max(disk.newest.values().filter(|time| **time <= view.asked).max().copied());
    });
    Ok((view, has_loss))
}

/// Like [`update_view`], but only warns on failure. For use after a change that has already succeeded.
pub fn update_view_or_warn(context: &Context, repository: &Repository, title: &str) {
    if let Err(failure) = update_view(context, repository, title) {
        context.output.warning(&format!("`lifeboat status` cannot show this: {}", failure.message()));
    }
}
