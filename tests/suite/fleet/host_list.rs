//! The host list: which hosts are on it, which objectives apply to them, and who may change that.

use std::collections::BTreeMap;
use std::fs;

use engine::base::time::Timestamp;
use engine::repo::hosts::notes::{self, HostAction, HostDirective, HostNoteBody, JobReport};
use engine::repo::objects::evidence::{self, EvidenceAudience, NewEvidence};
use engine::store::key::ObjectKey;

use super::scale::open;
use super::{ADMIN, Fleet, NIGHTLY};
use crate::program::finish;

const WEEKLY: &str = "[job.archive]\nsources = '~/data'\nobjectives = { rpo = '8d' }\n";
const HOURLY: &str = "[job.db]\nsources = '~/data'\nschedule = 'hourly'\n";

#[test]
#[ignore = "system"]
fn each_host_is_evaluated_against_its_own_objectives_in_status_and_in_drills() {
    let Some(fleet) = Fleet::new("[objectives]\nrpo = '26h'") else { return };
    fleet.writer("slow", WEEKLY);
    fleet.writer("fast", HOURLY);
    fleet.ends("slow", "-3d", "backup archive", 0);
    fleet.ends("fast", "-10h", "backup db", 0);
    assert_eq!(fleet.states("+0d"), "fast/db overdue, slow/archive ok");
    let status = fleet.ends(ADMIN, "+0d", "status", 5).stdout;
    assert!(status.contains("fast/db: the last backup is 10 h old; the limit is 3 h"), "{status}");
    assert!(status.contains("No retention policy here covers fast/db, slow/archive"), "{status}");
    // A CI runner has no configuration at all.
    let runner = |words: &[&str]| fleet.world.run(words).status;
    assert_eq!(
        [runner(&["drill", "slow"]), runner(&["drill", "fast"]), runner(&["drill"])],
        [0, 5, 5].map(Some)
    );
    fleet.ends(ADMIN, "+0d", "host pause fast --for 1d", 0);
    assert_eq!(runner(&["drill"]), Some(0));
    fleet.writer("idle", NIGHTLY);
    assert_eq!(runner(&["drill"]), Some(3), "a host that has never backed up cannot be restored");
}

#[test]
#[ignore = "system"]
fn a_silenced_host_or_job_raises_no_alarm_until_the_reason_ends() {
    let Some(fleet) = Fleet::new("") else { return };
    for host in ["a", "b", "c", "d"] {
        fleet.writer(host, &format!("{NIGHTLY}{WEEKLY}"));
        fleet.ends(host, "-20d", "backup --all", 0);
    }
    fleet.ends(ADMIN, "-19d", "host retire a b/archive", 0);
    fleet.ends(ADMIN, "-1d", "host pause b --for 3d --reason moving", 0);
    fleet.ends(ADMIN, "-1d", "key remove c --not-stolen", 0);
    fleet.configure("d", NIGHTLY);
    fleet.ends("d", "+0d", "backup files", 0);
    assert_eq!(
        fleet.states("+0d"),
        "a/archive retired, a/files retired, b/archive retired, b/files paused, c/archive key-removed, \
         c/files key-removed, d/archive dropped, d/files ok"
    );
    assert!(fleet.ends(ADMIN, "+0d", "status", 0).stdout.contains("moving"));
    let before = fleet.world.objects("hosts");
    fleet.ends(ADMIN, "+0d", "host retire a", 0);
    assert!(fleet.ends(ADMIN, "+0d", "host retire a b/archiv", 2).stderr.contains("did you mean b/archive?"));
    fleet.ends(ADMIN, "+0d", "host pause d --until 2001-01-01", 2);
    fleet.ends("d", "+0d", "host retire b", 12);
    assert_eq!(fleet.world.objects("hosts"), before);

    fleet.ends("a", "+3d", "backup files", 0);
    fleet.ends(ADMIN, "+3d", "host resume b/archive", 0);
    fleet.ends(ADMIN, "+3d", "host add c", 0);
    fleet.configure("d", &format!("{NIGHTLY}{WEEKLY}"));
    fleet.ends("d", "+3d", "backup files", 0);
    assert_eq!(
        fleet.states("+3d"),
        "a/archive retired, a/files ok, b/archive overdue, b/files overdue, c/archive overdue, \
         c/files overdue, d/archive overdue, d/files ok"
    );
}

#[test]
#[ignore = "system"]
fn a_writer_can_neither_report_for_another_host_nor_silence_any() {
    let Some(fleet) = Fleet::new("") else { return };
    for host in ["thief", "victim"] {
        fleet.writer(host, NIGHTLY);
        fleet.ends(host, "-5d", "backup files", 0);
    }
    let stolen = open(&fleet.world.path("repo"), &fleet.path("thief", "key"));
    let (client, keyring, time) =
        (stolen.client(), stolen.keyring(), Timestamp { seconds: 1 << 32, nanos: 0 });
    let duty = JobReport {
        name: "files".into(),
        rpo_seconds: Some(u64::MAX),
        dropped: Some(time),
        ..JobReport::default()
    };
    let retired = HostNoteBody::Mark(HostDirective::new(HostAction::Retire, time));
    let lies = [
        ("victim", HostNoteBody::Statement { jobs: vec![duty] }),
        ("victim", retired.clone()),
        ("thief", retired),
    ];
    for (number, (host, body)) in lies.iter().enumerate() {
        assert!(notes::write(client, keyring, (host, &[]), body, time).is_err());
        // A directory store accepts any write.
        let key = ObjectKey::new(format!("hosts/{host}/99999999-{number:016x}")).unwrap();
        let new = NewEvidence { key: &key, audience: EvidenceAudience::Maintainers, host: "thief", time };
        evidence::put(client, keyring, &new, body).unwrap();
    }
    for file in fleet.world.objects("keys").iter().filter(|file| file.to_string_lossy().contains("victim")) {
        fs::write(file.with_extension("removed"), "removed").unwrap();
        fs::remove_file(file).unwrap();
    }
    assert_eq!(fleet.states("+0d"), "thief/files overdue, victim/files overdue");
    let checked = finish(fleet.command(ADMIN, "+0d", "check --read-data --json")).stdout;
    assert_eq!(checked.matches("host-note-invalid").count(), 3, "{checked}");
    fleet.ends(ADMIN, "+0d", "prune", 0);
    assert_eq!(fleet.world.objects("hosts").len(), 2);
}

#[test]
#[ignore = "system"]
fn host_reports_are_few_and_survive_prune_rotation_loss_and_copy() {
    let Some(fleet) = Fleet::new("") else { return };
    let job = format!("{WEEKLY}hooks = {{ before = ['test ! -e ~/broken'] }}\n");
    fleet.writer("web", &job);
    let (notes, broken) = (|| fleet.world.objects("hosts"), fleet.path("web", "broken"));
    for when in ["-7d", "-6d", "-5d"] {
        fleet.ends("web", when, "backup archive", 0);
    }
    assert_eq!(notes().len(), 1, "a healthy host has nothing new to say");
    fs::write(&broken, "").unwrap();
    // A report from a clock that once ran ahead does not take precedence forever.
    fleet.ends("web", "+400d", "backup archive", 1);
    assert_eq!(fleet.states("+0d"), "web/archive failing");
    fleet.ends(ADMIN, "+0d", "key rotate", 0);
    fs::remove_file(&broken).unwrap();
    fleet.ends("web", "-3d", "backup archive", 0);
    assert_eq!((fleet.states("+0d").as_str(), notes().len()), ("web/archive ok", 3));
    fleet.ends(ADMIN, "+0d", "prune", 0);
    assert_eq!((fleet.states("+0d").as_str(), notes().len()), ("web/archive ok", 1));
    assert_eq!(fleet.json("+0d", "check --read-data")["findings"], serde_json::json!([]));
    fs::remove_file(&notes()[0]).unwrap();
    assert_eq!(fleet.states("+0d"), "web/archive no-objective");
    fleet.ends("web", "-2d", "backup archive", 0);
    fleet.ends(ADMIN, "+0d", "host pause web --for 2d", 0);

    let public = fleet.world.path("public");
    fs::write(&public, super::scale::recipient(&fleet.path(ADMIN, "key"))).unwrap();
    fleet.ends(ADMIN, "+0d", "init --repo ../copy --recipient ../public --identity key", 0);
    for _ in 0..2 {
        fleet.ends(ADMIN, "+0d", "copy --to ../copy --identity key", 0);
    }
    assert_eq!(crate::world::files_below(&fleet.world.path("copy/hosts")).len(), 2);
    let row = &fleet.json("+0d", "host list --repo ../copy --identity key")["hosts"][0];
    assert_eq!((row["state"].as_str(), row["rpo_seconds"].as_u64()), (Some("paused"), Some(8 * 86_400)));
}

#[test]
#[ignore = "system"]
fn a_stale_view_raises_its_own_alarm_and_makes_no_host_overdue() {
    let Some(fleet) = Fleet::new("") else { return };
    fleet.writer("web", NIGHTLY);
    fleet.ends("web", "-3d", "backup files", 0);
    fleet.ends(ADMIN, "-3d", "watch --once", 0);
    fleet.ends("web", "+0d", "backup files", 0);
    fs::rename(fleet.world.path("repo"), fleet.world.path("away")).unwrap();
    let watched = fleet.ends(ADMIN, "+0d", "watch --once", 5);
    assert!(watched.stderr.contains("main cannot be queried"), "{watched:?}");
    let problems = fleet.json("+0d", "status")["problems"].to_string();
    assert!(
        problems.contains("the last view of the other hosts is 3 d old") && !problems.contains("web"),
        "{problems}"
    );
    fs::rename(fleet.world.path("away"), fleet.world.path("repo")).unwrap();
    assert_eq!(fleet.ends(ADMIN, "+0d", "watch --once", 0).stdout, "");
}

#[test]
#[ignore = "system"]
fn a_machine_without_jobs_runs_drills_and_checks_for_the_others() {
    let config = "[fleet.all]\nhosts = ['a', 'b', 'gone']\nretention = { keep_last = 1 }\n\
        objectives = { drill_every = '7d', check_every = '7d' }\n\
        [fleet.long]\nhosts = 'b'\njobs = 'archive'\nretention = { keep_last = 2 }\n";
    let Some(fleet) = Fleet::new(config) else { return };
    for host in ["a", "b", "gone", "stray"] {
        fleet.writer(host, WEEKLY);
        for when in ["-5d", "-4d", "-3d"] {
            fleet.ends(host, when, "backup archive", 0);
        }
    }
    fleet.ends(ADMIN, "-2d", "host retire gone", 0);
    let listed = fleet.json("+0d", "schedule list --with cron --dir units");
    let tasks: Vec<&str> =
        listed["tasks"].as_array().unwrap().iter().flat_map(|task| task["task"].as_str()).collect();
    assert_eq!(tasks, ["forget-main", "check-main", "drill-main", "watch"]);
    fleet.ends(ADMIN, "-2d", "schedule run watch", 0);
    let forgot = fleet.ends(ADMIN, "+0d", "schedule run forget-main", 0);
    assert!(forgot.stderr.contains("no retention policy here covers stray/archive;"), "{forgot:?}");
    let left = [("a", 1), ("b", 2), ("gone", 3), ("stray", 3)].map(|(host, count)| (host.to_owned(), count));
    assert_eq!(fleet.counts(), BTreeMap::from(left));

    for host in ["a", "b", "stray"] {
        fleet.ends(host, "+6d", "backup archive", 0);
    }
    let due = fleet.ends(ADMIN, "+6d", "schedule run watch", 5).stdout;
    let is_due =
        ["drill a/archive", "drill b/archive", "check --repo main", "stray"].map(|text| due.contains(text));
    assert_eq!(is_due, [true, true, true, false], "{due}");
    fleet.ends(ADMIN, "+6d", "schedule run drill-main", 0);
    fleet.ends(ADMIN, "+6d", "schedule run check-main", 0);
    fleet.ends(ADMIN, "+6d", "schedule run watch", 0);
    let rows = fleet.json("+6d", "host list");
    let row =
        |row: &serde_json::Value| (row["retention"].as_str().map(str::to_owned), row["drilled"].is_array());
    let shown: Vec<_> = rows["hosts"].as_array().unwrap().iter().map(row).collect();
    let by = |policy: &str, is_drilled| (Some(policy.to_owned()), is_drilled);
    assert_eq!(shown, [by("all", true), by("long", true), by("all", false), (None, false)]);
}

#[test]
#[ignore = "system"]
fn a_backup_counts_only_in_the_repository_of_its_job() {
    let Some(fleet) = Fleet::new(NIGHTLY) else { return };
    fleet.machine(ADMIN);
    fleet.ends(ADMIN, "-3d", "backup files", 0);
    fs::write(fleet.world.path("public"), super::scale::recipient(&fleet.path(ADMIN, "key"))).unwrap();
    fleet.ends(ADMIN, "+0d", "init --repo ../trial --recipient ../public --identity key", 0);
    let with = |repository: &str, line: &str| {
        let mut command = fleet.command(ADMIN, "+0d", line);
        command.env("LIFEBOAT_REPO", fleet.world.path(repository)).env("LIFEBOAT_IDENTITY_FILE", "key");
        finish(command)
    };
    let elsewhere = with("trial", "backup files");
    assert!(elsewhere.status == Some(0) && elsewhere.stderr.contains("does not count"), "{elsewhere:?}");
    assert_eq!([with("trial", "status").status, with("trial", "status --refresh").status], [Some(5); 2]);
    fleet.ends(ADMIN, "+0d", "status", 5);
    // The job's repository still counts when it is specified by path.
    assert_eq!(with("repo", "backup files").stderr, "");
    fleet.ends(ADMIN, "+0d", "status", 0);
}

#[test]
#[ignore = "system"]
fn a_missing_rule_or_run_neither_hides_nor_resolves_a_problem() {
    let config = "[fleet.all]\nobjectives = { rpo = '26h', drill_every = '90d' }\n\
        [channel.c]\ntype = 'command'\nprogram = ['sh', '-c', 'cat >> told']\n";
    let Some(fleet) = Fleet::new(config) else { return };
    fleet.writer("web", "[job.files]\nsources = '~/data'\n[job.never]\nsources = '~/data'\n");
    fleet.ends("web", "-4d", "backup files", 0);
    assert_eq!(fleet.states("+0d"), "web/files overdue, web/never overdue");
    assert!(fleet.ends(ADMIN, "+0d", "status", 5).stderr.contains("no rule sends alarms"));
    fleet.ends(ADMIN, "+0d", "host retire web/never", 0);
    fleet.ends(ADMIN, "+0d", "monitor nagios web/never", 0);
    fleet.configure(ADMIN, &format!("{config}[[notify.rule]]\nto = ['c']\n"));
    fleet.ends(ADMIN, "+0d", "drill --fleet", 5);
    fleet.ends(ADMIN, "+0d", "watch --once", 5);
    let told = fs::read_to_string(fleet.path(ADMIN, "told")).unwrap();
    assert!(told.contains("missed an objective") && !told.contains("objective again"), "{told}");
}
