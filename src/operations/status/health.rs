//! Gathers the state of all backups: configuration, this machine's records and, on request, repositories.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use config::model::{JobSettings, Settings};
use config::{HOOK_FILE, former};
use context::exit::Failure;
use context::rotation;
use context::secrets::OtherKeys;
use context::{Context, RepositoryChoice};
use context::{choosing, disks, opening, wear};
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
use engine::store::kind::ObjectKind;
use engine::store::{directory_of, place};
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::text::escape::shell;
use monitoring::health::acknowledged::Acknowledged;
use monitoring::health::awake::Awake;
use monitoring::health::change::trail::Trail;
use monitoring::health::exposure::Exposure;
use monitoring::health::kind::Kind;
use monitoring::health::knowledge::{FLEET, JobFacts, Knowledge};
use monitoring::health::picture;
use monitoring::health::picture::{Health, Problem};
use monitoring::health::record::Records;
use monitoring::health::reported::{Reported, Reports};
use monitoring::health::roster::Entry;
use monitoring::health::rotation::Turns;
use monitoring::health::seen::Seen;
use monitoring::health::seen::Source;
use monitoring::notify::entry::State;
use monitoring::notify::outbox::Outbox;
use recovery::plan::apply::cut_off::{InterruptedRun, cut_off};
use recovery::rescue::state as rescues;
use recovery::rescue::state::Rescue;
use recovery::runbook::runs::Runs;

use crate::kit;
use crate::notify::origin;
use crate::status::{fleet, logs, stating};

/// A repository with more snapshots or bytes than this has its packs listed only once a day, for its size.
const SMALL: (u64, u64) = (1000, 32 << 30);
const DAY_SECONDS: i64 = 86_400;

/// Computes health from local files. With `expects`, jobs that have never run are expected from now on.
pub fn picture(context: &Context, expects: bool) -> Result<Health, Failure> {
    Ok(Health::new(&knowledge(context, expects)?))
}

/// What [`picture`] is computed from.
pub fn knowledge(context: &Context, expects: bool) -> Result<Knowledge, Failure> {
    let settings = context.settings()?;
    let state = context.state_dir()?;
    let records = Records::open(&state);
    let jobs = jobs(context)?;
    let expectations = former::expectations(settings);
    let (policies, watched) = (fleet::policies(context)?, fleet::watched(context)?);
    if expects {
        for policy in policies.iter().filter(|policy| policy.is_fleet) {
            records.expected(FLEET, &policy.repository, context.clock.now())?;
        }
        for task in &expectations {
            records.expected(&task.kind, &task.name, context.clock.now())?;
        }
        for job in &jobs {
            records.expected("backup", &job.name, context.clock.now())?;
        }
    }
    let loss = |job: &JobFacts| Some((job.name.clone(), Trail::load(&state, &job.name).open?));
    let is_away = |url: &str| expects && directory_of(url).is_some_and(|dir| disks::is_away(context, &dir));
    let undelivered = undelivered(&state).map_err(|why| {
        CheckRecord::optional("whether all messages were delivered", CheckResult::not_checked(why))
    });
    Ok(Knowledge {
        unmounted: settings
            .repository
            .iter()
            .filter(|(_, one)| is_away(&one.url))
            .map(|(name, _)| name.clone())
            .collect(),
        turns: repositories(context)?
            .iter()
            .flat_map(|choice| rotation::turns(context, choice))
            .filter(Turns::matters)
            .collect(),
        in_buckets: repositories(context)?
            .iter()
            .filter(|choice| choice.stores().are_buckets())
            .map(RepositoryChoice::title)
            .collect(),
        losses: jobs.iter().filter_map(loss).collect(),
        is_backing_up: jobs.iter().any(|job| records.is_running("backup", &job.name)),
        awake: if expects { Awake::note } else { Awake::read }(&state, context.clock.now()),
        acknowledged: Acknowledged::load(&state),
        reported: reported(context, &state)?,
        now: context.clock.now(),
        host: choosing::host(context),
        jobs,
        general: settings.objectives.clone(),
        policies,
        exposures: Exposure::list(&state)
            .into_iter()
            .filter(|one| settings.repository.contains_key(&one.repository))
            .collect(),
        watched,
        logs: logs::noted(context)?,
        expectations,
        records: records.as_of(context.clock.now()),
        seen: seen(context, &state)?,
        wear: wear::noted(context)?,
        not_checked: Vec::from_iter(undelivered.clone().err()),
        undelivered: undelivered.unwrap_or_default(),
        others: [
            unfinished(&Runs::of(&state)),
            restores(&state),
            kit::problems(context),
            lost_secrets(settings),
        ]
        .concat(),
    })
}

/// What runs have reported of the jobs and repositories that this machine still has, under its present name.
fn reported(context: &Context, state: &Path) -> Result<Vec<Reported>, Failure> {
    let (settings, mut all) = (context.settings()?, Reports::open(state, &origin(context)).list());
    all.retain(|Reported { event, about, repository, .. }| {
        event.host == choosing::host(context)
            && repository.as_ref().is_none_or(|name| settings.repository.contains_key(name))
            && (event.job.as_ref() != Some(about) || settings.job.contains_key(about))
    });
    Ok(all)
}

/// The cached view of each repository in use, under its current name. Titles are not unique: one repository may have
/// been queried under several, and a name may now refer to another repository.
fn seen(context: &Context, state: &Path) -> Result<Vec<Seen>, Failure> {
    let (is_configured, in_use) = (!context.settings()?.repository.is_empty(), repositories(context)?);
    let configured = |name: &String| context.other_repository(name, &OtherKeys::default());
    let named: Vec<RepositoryChoice> = context.settings()?.repository.keys().flat_map(configured).collect();
    let mut all = Seen::list(state);
    all.sort_by_key(|seen| std::cmp::Reverse(seen.asked));
    let mut kept: Vec<Seen> = Vec::new();
    for mut seen in all {
        let is_at = |choice: &&RepositoryChoice| match &seen.source {
            Some(source) => choice.urls().any(|url| url == source.url || place::is_same(url, &source.url)),
            None => {
                choice.title() == seen.repository || choice.url.split('?').next() == Some(&seen.repository)
            }
        };
        let there = || named.iter().chain(&in_use).filter(is_at);
        match there()
            .find(|choice| choice.title() == seen.repository && choice.name.is_some())
            .or(there().next())
        {
            Some(choice) => seen.repository = choice.title(),
            None if is_configured => continue,
            None => {}
        }
        let id = |one: &Seen| one.source.as_ref().map(|source| source.id).filter(|_| !is_configured);
        if !kept
            .iter()
            .any(|newer| newer.repository == seen.repository || id(newer).is_some() && id(newer) == id(&seen))
        {
            kept.push(seen);
        }
    }
    kept.sort_by(|left, right| left.repository.cmp(&right.repository));
    Ok(kept)
}

/// The configured jobs; if there are none, everything that was backed up by hand.
fn jobs(context: &Context) -> Result<Vec<JobFacts>, Failure> {
    let settings = context.settings()?;
    let here = choosing::host(context);
    let fact = |(name, job): (&String, &JobSettings)| {
        Ok::<_, Failure>(JobFacts {
            name: name.clone(),
            host: job.host.clone().unwrap_or_else(|| here.clone()),
            repository: fleet::title_of(context, settings.repository_of(job))?,
            objectives: job.objectives.or(&settings.objectives),
        })
    };
    if !settings.job.is_empty() {
        return settings.job.iter().map(fact).collect();
    }
    let records = Records::open(&context.state_dir()?).list();
    let typed = records.into_iter().filter_map(|record| {
        let repository = record.name.strip_suffix('/').filter(|_| record.kind == "backup")?.to_owned();
        Some(JobFacts {
            name: record.name,
            host: here.clone(),
            repository,
            objectives: settings.objectives.clone(),
        })
    });
    Ok(typed.collect())
}

/// Channels that cannot send because a secret file is missing, as on a recovered machine.
pub fn lost_secrets(settings: &Settings) -> Vec<Problem> {
    let problem = |(channel, file): (String, PathBuf)| {
        let path = shell(&file.to_string_lossy());
        let command = if file.ends_with(HOOK_FILE) {
            "lifeboat setup --tell URL".into()
        } else {
            format!("(umask 077; cat > {path})")
        };
        let text = format!("channel {channel} cannot send: its secret file {path} is missing");
        Problem::new("notifications", text, command).of_kind(Kind::NotificationsFail)
    };
    settings.lost_secrets().into_iter().map(problem).collect()
}

fn undelivered(state: &Path) -> Result<u64, String> {
    if !state.join("notify").is_dir() {
        return Ok(0);
    }
    let found = Outbox::open(state).and_then(|outbox| outbox.list()).map_err(|error| chain(&error))?;
    let is_open = |state| matches!(state, State::Pending | State::Failed);
    let deliveries = found.entries.iter().filter(|entry| entry.is_open()).flat_map(|entry| &entry.deliveries);
    Ok(deliveries.filter(|delivery| is_open(delivery.state)).count() as u64)
}

/// Runbook runs that are unfinished but not currently executing.
fn unfinished(runs: &Runs) -> Vec<Problem> {
    let open = runs.open_runs(None).into_iter().filter(|run| !runs.is_active(run));
    let problem = |run: String| {
        Problem::new(&run, "this run is not finished".into(), format!("lifeboat runbook resume {run}"))
            .of_kind(Kind::RunUnfinished)
    };
    open.map(problem).collect()
}

/// Interrupted rescues and plans.
fn restores(state: &Path) -> Vec<Problem> {
    let rescues = rescues::unfinished(state);
    let is_part = |run: &InterruptedRun| rescues.iter().any(|rescue| rescue.plans.contains(&run.plan));
    let plans = cut_off(state).into_iter().filter(|run| !is_part(run)).map(|run| {
        let text =
            format!("this restore was interrupted; {} of {} steps are done", run.steps_done, run.steps);
        Problem::new(&run.name, text, run.command()).of_kind(Kind::RunUnfinished)
    });
    let describe = |rescue: &Rescue| {
        let target = shell(&rescue.target.to_string_lossy());
        let names: String = rescue.names.iter().map(|name| format!(" {}", shell(name))).collect();
        let command = format!("lifeboat rescue{names} --target {target}");
        let problem = Problem::new("rescue", format!("the rescue to {target} was interrupted"), command);
        Problem {
            occasion: Some(format!("rescue {:?}", rescue.began)),
            ..problem.of_kind(Kind::RunUnfinished)
        }
    };
    rescues.iter().map(describe).chain(plans).collect()
}

/// Every configured repository, or the one that an option or a variable names.
fn repositories(context: &Context) -> Result<Vec<RepositoryChoice>, Failure> {
    let names = context.settings()?.repository.keys().cloned().map(Some);
    // The final `None` covers a repository given only by `--repo` or `LIFEBOAT_REPO`.
    let jobs = names.chain([None]).map(|repository| JobSettings { repository, ..JobSettings::default() });
    let mut titles = BTreeSet::new();
    let choices = jobs.filter_map(|job| context.repository(Some(&job)).ok());
    Ok(choices.filter(|choice| titles.insert(choice.title())).collect())
}

/// Queries every configured repository, or the chosen one, for the latest backups of all hosts. A failed
/// query prints a warning and keeps the old data. Returns the kind of the first failure.
pub fn refresh(context: &Context) -> Result<Option<ErrorKind>, Failure> {
    let mut silent = None;
    for choice in repositories(context)? {
        let opened = opening::chosen(context, &choice, Role::Maintainer);
        if let Err(failure) = opened.and_then(|repository| ask(context, &repository, &choice.title())) {
            context.output.warning(&format!("{} cannot be queried: {}", choice.title(), failure.message()));
            silent.get_or_insert(failure.kind());
        }
    }
    Ok(silent)
}

/// The periodic work of `watch`: writes this machine's host report to the watched repositories, and queries them if its
/// key allows that. Only a machine that monitors other hosts warns about failures, because cron mails all output.
pub fn visit(context: &Context) -> Result<(), Failure> {
    let knowledge = knowledge(context, false)?;
    let is_watched =
        |choice: &RepositoryChoice| knowledge.watched.contains(&choice.title()) && stating::has_key(choice);
    for choice in repositories(context)?.into_iter().filter(is_watched) {
        let title = choice.title();
        let has_others = has_others(&knowledge, &title);
        // To find a key slot with more rights than a writer's, a host would have to try the slots of all other hosts.
        let role = if has_others { Role::Maintainer } else { Role::Writer };
        let opened = opening::chosen(context, &stating::hasty(&choice), role);
        let asked = opened.and_then(|repository| {
            // If this fails, the next backup reports it.
            let _ = stating::all(context, &choice, &repository);
            // A machine that is alone in its repository relies on its own records.
            let is_other = |entry: &Entry| !knowledge.is_own(entry);
            let may_ask = has_others
                || repository.keyring().role() >= Role::Maintainer
                    && knowledge.roster(&look(&repository, &title)?.0).iter().any(is_other);
            if may_ask {
                ask(context, &repository, &title)
            } else {
                logs::learn(context, (&repository, &title), None)
            }
        });
        if let Some(failure) = asked.err().filter(|_| has_others) {
            context.output.warning(&format!("{title} cannot be queried: {}", failure.message()));
        }
    }
    Ok(())
}

/// Whether this machine has a policy for other hosts of the repository `title`, or has seen any there.
pub fn has_others(knowledge: &Knowledge, title: &str) -> bool {
    let seen = knowledge.seen.iter().filter(|seen| seen.repository == title);
    knowledge.policies.iter().any(|policy| policy.repository == title)
        || seen.flat_map(|seen| knowledge.roster(seen)).any(|entry| !knowledge.is_own(&entry))
}

/// Warns if there are other hosts and a channel, but no rule that sends their alarms to it.
pub fn warn_if_unheard(context: &Context, health: &Health) {
    let Ok(settings) = context.settings() else { return };
    let has_rule = !settings.notify.rule.is_empty()
        || settings.repository.values().any(|repository| !repository.notify.is_empty())
        || settings.job.values().any(|job| !job.notify.is_empty());
    if !has_rule && !settings.channel.is_empty() && health.jobs.iter().any(|job| job.is_remote) {
        context.output.warning("no rule sends alarms to anybody: add [[notify.rule]] with `to`");
    }
}

fn ask(context: &Context, repository: &Repository, title: &str) -> Result<(), Failure> {
    kit::look_for_key(context, repository.client());
    if opening::warn_if_lost(context, learn(context, repository, title)?.1) {
        context.has_lost_snapshots.set(true);
    }
    Ok(())
}

/// The hosts and snapshots that `repository` has now, without its size; and whether a snapshot is lost.
pub fn look(repository: &Repository, title: &str) -> Result<(Seen, bool), Failure> {
    look_and(repository, title, |_| ())
}

/// Like [`look`], and passes the snapshots to `also`.
fn look_and(
    repository: &Repository,
    title: &str,
    also: impl FnOnce(&[Snapshot]),
) -> Result<(Seen, bool), Failure> {
    // Date the view from the start of the query, because a backup may end while the listing is under way.
    let asked = SystemClock.now();
    let overview = hosts::overview(repository, asked)?;
    also(&overview.snapshots);
    let has_loss = overview.has_loss;
    Ok((seen_in(repository, title, overview, asked), has_loss))
}

/// Like [`look`], but reads no further records if `list` has left some out. Its counts are then too low.
pub fn glance(repository: &Repository, title: &str, list: &SnapshotList) -> Result<Seen, Failure> {
    if !list.is_partial {
        return Ok(look(repository, title)?.0);
    }
    Ok(seen_in(repository, title, hosts::overview_of(repository, list.snapshots.clone())?, SystemClock.now()))
}

fn seen_in(repository: &Repository, title: &str, overview: hosts::Overview, asked: Timestamp) -> Seen {
    let seen = Seen::new(title, &overview.snapshots, 0, repository.machine_id().as_deref(), asked);
    Seen { members: overview.members, ..seen }
}

/// Like [`look`], and caches the result for `status`.
pub fn learn(context: &Context, repository: &Repository, title: &str) -> Result<(Seen, bool), Failure> {
    let note_logs = |snapshots: &[Snapshot]| {
        if let Err(failure) = logs::learn(context, (repository, title), Some(snapshots)) {
            context.output.warning(&format!("the WAL of a database cannot be seen: {}", failure.message()));
        }
    };
    let ((mut seen, has_loss), state) = (look_and(repository, title, note_logs)?, context.state_dir()?);
    let is_large = |last: &Seen| last.snapshots > SMALL.0 || last.stored_bytes > SMALL.1;
    let is_recent = |last: &Seen| (0..DAY_SECONDS).contains(&(seen.asked.seconds - last.sized.seconds));
    match Seen::load(&state, title).filter(|last| is_large(last) && is_recent(last)) {
        Some(last) => (seen.stored_bytes, seen.sized) = (last.stored_bytes, last.sized),
        None => {
            seen.stored_bytes =
                repository.client().list(ObjectKind::Pack.prefix())?.iter().map(|pack| pack.size).sum()
        }
    }
    let configured =
        context.other_repository(title, &OtherKeys::default()).ok().filter(|one| one.name.is_some());
    let typed = context.repository(None).ok().filter(|one| one.title() == title);
    let url = configured.or(typed).map_or_else(|| repository.client().location(), |choice| choice.url);
    let url = directory_of(&url).map_or(url, |path| absolute(&path).to_string_lossy().into_owned());
    let mut mended = damage::load(repository).mended;
    mended.merge(&wear::waiting(context, &url));
    wear::note(context, title, &url, mended)?;
    seen.source = Some(Source { id: repository.id(), url });
    seen.save(&state)?;
    rotation::note(context, (repository.client(), repository.config()), |disk| {
        disk.newest =
            seen.series.iter().map(|one| (picture::title(&one.host, &one.job), one.newest)).collect();
        // Other hosts write to the disk too, and a replacement machine has no local records of it.
        disk.backed_up =
            disk.backed_up.max(disk.newest.values().filter(|time| **time <= seen.asked).max().copied());
    });
    Ok((seen, has_loss))
}

/// Like [`learn`], but only warns on failure. For use after a change that has already succeeded.
pub fn learn_or_warn(context: &Context, repository: &Repository, title: &str) {
    if let Err(failure) = learn(context, repository, title) {
        context.output.warning(&format!("`lifeboat status` cannot show this: {}", failure.message()));
    }
}
