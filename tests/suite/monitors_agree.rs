//! Prometheus, Nagios and Zabbix are compared with `status`: each problem appears in all of them, once, with its host.

use std::fmt::Write as _;
use std::fs;
use std::process::Command;
use std::time::Duration;

use engine::base::time::{Clock as _, Timestamp};
use engine::sys::clock::SystemClock;
use monitoring::health::kind::ProblemKind;
use monitoring::health::monitor::nagios::{AgeThresholds, NagiosState, check};
use monitoring::health::monitor::prometheus::metrics;
use monitoring::health::monitor::rules::rules;
use monitoring::health::overview;
use monitoring::health::record::{ReplicaHealth, RunMetrics, TaskHistoryStore, TaskRun};
use monitoring::health::report::{HealthProblem, HealthReport};
use monitoring::health::view::{RepositoryView, SnapshotSeries};
use monitoring::notify::event::EventOutcome;
use serde_json::Value;

use crate::kit::document;
use crate::program::{Sandbox, finish};
use crate::skip::are_there;
use crate::world::World;

/// The `promtool` time at which the alerts are evaluated.
const EVALUATED_SECONDS: i64 = 1000 * 3600;

/// A test for `promtool`: with `metrics`, made at `now`, these hosts have these numbers of alerts. Alerts
/// about a repository have no host.
fn case(metrics: &str, now: i64, expected: &[(&str, usize)]) -> String {
    let mut text = "- interval: 100h\n  input_series:\n".to_owned();
    for line in metrics.lines().filter(|line| !line.starts_with('#')) {
        let (series, value) = line.rsplit_once(' ').unwrap();
        let value: f64 = value.parse().unwrap();
        let is_time = series.split('{').next().unwrap().ends_with("timestamp_seconds") && value > 0.0;
        let value = if is_time { value - (now - EVALUATED_SECONDS) as f64 } else { value };
        writeln!(text, "  - {{series: {series:?}, values: '{value}+0x11'}}").unwrap();
    }
    text.push_str("  promql_expr_test:\n  - expr: count by (host) (ALERTS{alertstate=\"firing\"})\n");
    let sample = |(host, count): &(&str, usize)| match *host {
        "" => format!("{{labels: '{{}}', value: {count}}}"),
        host => format!("{{labels: '{{host=\"{host}\"}}', value: {count}}}"),
    };
    let samples: Vec<String> = expected.iter().map(sample).collect();
    text + &format!("    eval_time: 1000h\n    exp_samples: [{}]\n", samples.join(", "))
}

fn expect_alerts(cases: &str) {
    let place = Sandbox::new();
    fs::write(place.path("rules.yml"), rules()).unwrap();
    let head = "rule_files: [rules.yml]\nevaluation_interval: 100h\ntests:\n";
    fs::write(place.path("test.yml"), format!("{head}{cases}")).unwrap();
    let mut command = Command::new("promtool");
    command.args(["test", "rules", "test.yml"]).current_dir(place.path(""));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{}{}", run.stdout, run.stderr);
}

/// The level and the text that Zabbix takes from `document` for `host`.
fn in_zabbix<'a>(document: &'a Value, host: &str) -> (u64, &'a str) {
    let row = document["hosts"].as_array().unwrap().iter().find(|row| row["host"] == host).unwrap();
    (row["level"].as_u64().unwrap(), row["text"].as_str().unwrap())
}

/// A machine that has a job of its own and watches two other hosts. `stale_hours` is the age of its view.
fn site(stale_hours: u64) -> World {
    let world = World::new();
    let text = "[defaults]\nhost = 'admin'\n[objectives]\nrpo = '26h'\n[repository.main]\nurl = '../../repo'\n\
        identity_file = '../../identity'\n[job.files]\nsources = '/srv'\nobjectives = { check_every = '7d' }\n\
        retention = { keep_last = 1 }\nretention_hosts = '*'\n";
    fs::create_dir_all(world.path(".config/lifeboat")).unwrap();
    fs::write(world.path(".config/lifeboat/lifeboat.toml"), text).unwrap();
    let series = |host: &str, hours| SnapshotSeries {
        host: host.into(),
        job: "files".into(),
        newest: ago(hours),
        ..SnapshotSeries::default()
    };
    let series = vec![series("web1", stale_hours + 20), series("web2", stale_hours + 1), series("admin", 1)];
    RepositoryView {
        repository: "main".into(),
        asked: ago(stale_hours),
        series,
        ..RepositoryView::default()
    }
    .save(&world.path("state"))
    .unwrap();
    note(&world, ("backup", "files"), 0, EventOutcome::Ok, RunMetrics::default());
    note(&world, ("check", "main"), 30, EventOutcome::Ok, RunMetrics::default());
    world
}

fn ago(hours: u64) -> Timestamp {
    SystemClock.now().minus(Duration::from_secs(hours * 3600))
}

fn note(world: &World, (kind, name): (&str, &str), hours: u64, outcome: EventOutcome, figures: RunMetrics) {
    let (host, message, exit_status) = ("admin".into(), "said".into(), u8::from(outcome != EventOutcome::Ok));
    let attempt =
        TaskRun { host, began: ago(hours), ended: ago(hours), outcome, exit_status, message, figures };
    TaskHistoryStore::open(&world.path("state")).append(kind, name, attempt).unwrap();
}

fn output_of(world: &World, words: &[&str]) -> crate::program::Run {
    let mut command = world.sandbox.command(words);
    command.env("LIFEBOAT_STATE_DIR", world.path("state"));
    finish(command)
}

#[test]
#[ignore = "system"]
fn each_problem_appears_in_status_and_once_in_each_monitor_and_nothing_else_does() {
    if !are_there(&["promtool"]) {
        return;
    }
    fn fails(world: &World, task: (&str, &str)) {
        note(world, task, 0, EventOutcome::Failed, RunMetrics::default());
    }
    // The problem's kind, its host, whether Prometheus reports that host, and how to cause it.
    type ProblemCase = (&'static str, &'static str, bool, fn(&World));
    let troubles: [ProblemCase; 9] = [
        ("backup-failed", "admin", true, |world| fails(world, ("backup", "files"))),
        ("check-failed", "admin", true, |world| fails(world, ("check", "main"))),
        ("prune-failed", "admin", true, |world| fails(world, ("prune", "main"))),
        ("drill-failed", "web2", true, |world| fails(world, ("drill", "web2/files"))),
        ("locks", "admin", true, |world| fails(world, ("lock-extend", "main"))),
        ("check-overdue", "admin", true, |world| {
            note(world, ("check", "main"), 200, EventOutcome::Ok, RunMetrics::default())
        }),
        ("mass-change", "admin", true, |world| {
            let figures = RunMetrics { suspicion: Some("all is new".into()), ..RunMetrics::default() };
            note(world, ("backup", "files"), 0, EventOutcome::Ok, figures);
        }),
        ("replicas", "admin", false, |world| {
            let replicas = Some(vec![ReplicaHealth { name: "far".into(), is_up: false, missing_objects: 0 }]);
            note(
                world,
                ("backup", "files"),
                0,
                EventOutcome::Ok,
                RunMetrics { replicas, ..RunMetrics::default() },
            );
        }),
        ("backup-overdue", "web1", true, |world| {
            let mut seen = RepositoryView::list(&world.path("state")).remove(0);
            seen.series[0].newest = ago(200);
            seen.save(&world.path("state")).unwrap();
        }),
    ];
    let mut cases = String::new();
    let mut compare = |world: &World, expected: Option<(&str, &str, bool)>| {
        let (status, nagios) =
            (document(&output_of(world, &["status", "--json"])), output_of(world, &["monitor", "nagios"]));
        let problems = status["problems"].as_array().unwrap();
        let kinds: Vec<&str> = problems.iter().map(|problem| problem["kind"].as_str().unwrap()).collect();
        assert_eq!(kinds, Vec::from_iter(expected.map(|(kind, ..)| kind)), "{status}");
        let level = problems.first().map_or(0, |problem| 1 + u64::from(problem["is_critical"] == true));
        assert_eq!(nagios.status, Some(level as i32), "{nagios:?}");
        for host in ["admin", "web1", "web2"] {
            let is_it = expected.is_some_and(|(_, it, _)| it == host);
            assert_eq!(nagios.stdout.split('|').next().unwrap().contains(host), is_it, "{host}: {nagios:?}");
            assert_eq!(in_zabbix(&status, host).0, if is_it { level } else { 0 }, "{host}: {status}");
        }
        let alerts =
            Vec::from_iter(expected.map(|(_, host, is_named)| (if is_named { host } else { "" }, 1)));
        cases +=
            &case(&output_of(world, &["monitor", "prometheus"]).stdout, SystemClock.now().seconds, &alerts);
    };
    compare(&site(1), None);
    // A stale view raises its own alarm, and makes no host overdue.
    compare(&site(50), Some(("view-stale", "admin", false)));
    for (kind, host, is_named, cause) in troubles {
        let world = site(1);
        cause(&world);
        compare(&world, Some((kind, host, is_named)));
    }
    expect_alerts(&cases);
}

#[test]
#[ignore = "system"]
fn every_kind_in_the_list_reaches_all_three_with_its_host() {
    if !are_there(&["promtool"]) {
        return;
    }
    let with = |problem: HealthProblem| HealthReport {
        time: SystemClock.now(),
        host: "admin".into(),
        problems: vec![problem],
        ..HealthReport::default()
    };
    let mut cases = String::new();
    for (kind, is_critical) in ProblemKind::ALL.iter().zip([true, false].into_iter().cycle()) {
        let problem =
            HealthProblem::new("web7/it", "it is \"wrong\"".into(), "lifeboat 'a\\b'".into()).of_kind(*kind);
        let health = with(HealthProblem { is_critical, host: Some("web7".into()), ..problem });
        let (state, line) = check(&health, AgeThresholds::default());
        assert_eq!(state, if is_critical { NagiosState::Critical } else { NagiosState::Warning }, "{kind:?}");
        assert!(line.contains("web7/it: it is \"wrong\""), "{line}");
        let document = serde_json::to_value(overview::document(&health)).unwrap();
        assert_eq!(in_zabbix(&document, "web7"), (state as u64, "web7/it: it is \"wrong\""));
        let host = if *kind == ProblemKind::ScheduleInactive { "" } else { "web7" };
        cases += &case(&metrics(&health), health.time.seconds, &[(host, 1)]);
    }
    // A kind that these rules do not know yet, and an exporter that is gone.
    let later = "lifeboat_problem{kind=\"later\",host=\"web7\"} 1\nlifeboat_state_timestamp_seconds 5";
    expect_alerts(&[cases, case(later, 5, &[("web7", 1)]), case("up 1", 0, &[("", 1)])].concat());
}
