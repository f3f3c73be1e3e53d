//! Tests of names on a repository with several hosts and jobs.

use std::str::FromStr as _;

use super::{SnapshotList, UnreadableRecord};
use crate::base::ids::SnapshotId;
use crate::base::time::Timestamp;
use crate::repo::snapshot::choose::fixture::{NOW, snapshot};
use crate::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName};
use crate::repo::snapshot::{Snapshot, SnapshotError};

const FUTURE: i64 = 70 * 365;

fn snapshot_list(mut snapshots: Vec<Snapshot>) -> SnapshotList {
    snapshots.sort_by_key(|snapshot| (snapshot.time, snapshot.sequence));
    SnapshotList { snapshots, ..SnapshotList::default() }
}

fn several() -> SnapshotList {
    snapshot_list(vec![
        snapshot(1, "web1", Some("files"), -9),
        snapshot(2, "db1", Some("dumps"), -8),
        snapshot(3, "web1", Some("files"), -7),
        snapshot(4, "web1", Some("logs"), -2),
        snapshot(5, "db1", Some("dumps"), -1),
    ])
}

fn number(snapshot_list: &SnapshotList, name: &str, filter: &SnapshotFilter) -> Result<u8, SnapshotError> {
    let name = SnapshotName::from_str(name).unwrap_or_else(|error| panic!("{name}: {error}"));
    snapshot_list.choose(&name, filter, NOW).map(|chosen| chosen.snapshot.id.0[0])
}

#[test]
fn names_come_out_as_they_went_in() {
    for name in
        ["latest", "latest@web1", "latest@web1/nightly~2", "latest@/nightly", "1f3a9c7e~1", "yesterday"]
    {
        assert_eq!(SnapshotName::from_str(name).unwrap().to_string(), name);
    }
    for name in ["", "newest", "latest@", "latest~", "latest~x", "latest@a b", "latest@a/b:/c", "abc", "/etc"]
    {
        assert!(SnapshotName::from_str(name).is_err(), "{name}");
    }
}

#[test]
fn every_form_of_a_name_means_one_snapshot() {
    let (snapshot_list, all) = (several(), SnapshotFilter::default());
    for (name, expected) in [
        ("latest", 5),
        ("latest@web1", 4),
        ("latest@web1/files", 3),
        ("latest@/files", 3),
        // Going back counts only snapshots of the same host and job.
        ("latest~1", 2),
        ("latest@web1/files~1", 1),
        ("0303", 3),
        ("03030303~1", 1),
        ("3 days ago", 3),
        ("1 day ago", 5),
        ("8 days ago@web1", 1),
    ] {
        assert_eq!(number(&snapshot_list, name, &all).unwrap(), expected, "{name}");
    }
    let filter = |change: fn(&mut SnapshotFilter)| {
        let mut filter = SnapshotFilter::default();
        change(&mut filter);
        filter
    };
    assert_eq!(number(&snapshot_list, "latest", &filter(|f| f.jobs = vec!["files".into()])).unwrap(), 3);
    assert_eq!(number(&snapshot_list, "latest", &filter(|f| f.tags = vec!["even".into()])).unwrap(), 4);
    assert_eq!(number(&snapshot_list, "latest", &filter(|f| f.hosts = vec!["web1".into()])).unwrap(), 4);
    assert_eq!(number(&snapshot_list, "latest", &filter(|f| f.paths = vec!["/srv/www".into()])).unwrap(), 5);
    assert!(number(&snapshot_list, "latest", &filter(|f| f.paths = vec!["/home".into()])).is_err());
}

#[test]
fn where_nothing_fits_the_error_says_what_there_is() {
    let snapshot_list = several();
    let error = |name| number(&snapshot_list, name, &SnapshotFilter::default()).unwrap_err().to_string();
    assert!(error("latest@/flies").contains("there are snapshots of db1, job dumps; web1, job files"));
    assert!(error("30 days ago").contains("the oldest is 01010101 of web1, job files"));
    assert!(error("latest~7").contains("db1 has only 2 snapshots of job dumps"));
}

#[test]
fn an_unreadable_record_is_told_and_hides_no_other() {
    let mut snapshot_list = several();
    let unreadable = UnreadableRecord {
        id: SnapshotId([9; 16]),
        host: "web1".into(),
        reason: "cut off".into(),
        is_withheld: false,
        is_key_too_old: false,
    };
    snapshot_list.unreadable.push(unreadable);
    let choose = |name: &str| {
        snapshot_list.choose(&SnapshotName::from_str(name).unwrap(), &SnapshotFilter::default(), NOW)
    };
    let chosen = choose("latest").unwrap();
    assert_eq!(chosen.snapshot.id.0[0], 5);
    let damage = chosen.damage.unwrap().text;
    assert!(damage.contains("09090909 of web1") && damage.contains("cut off"), "{damage}");
    assert!(choose("latest@db1").unwrap().damage.is_none());
    assert!(choose("05050505").unwrap().damage.is_none());
    assert!(matches!(choose("0909").unwrap_err(), SnapshotError::Damaged { .. }));
}

#[test]
fn a_clock_that_was_once_in_the_future_does_not_hide_what_came_after() {
    let all = SnapshotFilter::default();
    let web = |number, days| snapshot(number, "web1", None, days);
    let overtaken = snapshot_list(vec![web(1, -2), web(2, FUTURE), web(3, -1)]);
    assert_eq!(number(&overtaken, "latest", &all).unwrap(), 3);
    let chosen = overtaken.choose(&SnapshotName::LATEST, &all, NOW).unwrap();
    assert!(chosen.warning.unwrap().contains("02020202"), "the one that was skipped is named");
    assert_eq!(number(&overtaken, "0202", &all).unwrap(), 2);
    let last = snapshot_list(vec![web(1, -2), web(2, FUTURE)]);
    assert_eq!(number(&last, "latest", &all).unwrap(), 1);
    let only = snapshot_list(vec![web(1, FUTURE)]);
    assert_eq!(number(&only, "latest", &all).unwrap(), 1);
    // An hour ahead may be a time zone or clock drift, so this is still the newest.
    let mut drifted = web(2, 0);
    drifted.time.seconds += 3600;
    assert_eq!(number(&snapshot_list(vec![web(1, -2), drifted]), "latest", &all).unwrap(), 2);
}

#[test]
fn a_machine_whose_own_clock_is_wrong_goes_by_the_order() {
    let web = |number, days| snapshot(number, "web1", None, days);
    let snapshot_list = snapshot_list(vec![web(1, -2), web(2, FUTURE), web(3, -1)]);
    let now = Timestamp { seconds: 946_684_800, nanos: 0 };
    let chosen = snapshot_list.choose(&SnapshotName::LATEST, &SnapshotFilter::default(), now).unwrap();
    assert_eq!(chosen.snapshot.id.0[0], 3);
}

#[test]
fn the_newest_of_each_job_is_the_one_that_latest_means() {
    let web = |number, days| snapshot(number, "web1", Some("files"), days);
    let snapshot_list = snapshot_list(vec![
        web(1, -2),
        web(2, FUTURE),
        web(3, -1),
        snapshot(4, "db1", None, FUTURE),
        snapshot(5, "db2", None, -3),
    ]);
    let newest: Vec<u8> = snapshot_list.newest_of_each(NOW).iter().map(|one| one.id.0[0]).collect();
    assert_eq!(newest, [3, 5, 4], "one that has no other is still taken");
    let warnings = snapshot_list.date_warnings(NOW);
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings[0].contains("04040404") && warnings[1].contains("skipped 02020202"), "{warnings:?}");
}

#[test]
fn latest_is_what_a_machine_made_last_even_if_its_clock_was_slow() {
    let machine = Some(crate::repo::snapshot::SnapshotMachine {
        id: "aaaa".into(),
        since: Timestamp::default(),
        ..Default::default()
    });
    let made = |number, days| Snapshot { machine: machine.clone(), ..snapshot(number, "web1", None, days) };
    // The date of the last one was chosen.
    let snapshot_list = snapshot_list(vec![
        made(1, -3),
        made(2, -2),
        made(3, -400),
        Snapshot { finished: NOW, ..made(4, -9) },
    ]);
    let found =
        ["latest", "latest~1"].map(|name| number(&snapshot_list, name, &SnapshotFilter::default()).unwrap());
    assert_eq!((found, snapshot_list.newest_of_each(NOW)[0].sequence), ([3, 2], 3));
}
