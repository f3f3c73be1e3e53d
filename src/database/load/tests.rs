//! Tests of the actions for attachments, as text.

use std::collections::BTreeMap;

use super::*;
use crate::manifest::DatabaseEntry;

fn attachment(engine: &str, files: &[(&str, &str, &str)], details: &[(&str, &str)]) -> Attachment {
    let file = |(path, role, subject): &(&str, &str, &str)| AttachedFile {
        path: (*path).into(),
        bytes: 1,
        role: (*role).into(),
        subject: (*subject).into(),
    };
    Attachment {
        kind: "database".into(),
        name: "main".into(),
        path: "/.lifeboat/databases/main".into(),
        engine: Some(engine.into()),
        version: Some("15.4".into()),
        files: files.iter().map(file).collect(),
        details: details.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect(),
        ..Attachment::default()
    }
}

fn lines(actions: &[PlanAction]) -> Vec<String> {
    let commands = actions.iter().flat_map(|action| match &action.operation {
        ActionOperation::Run { commands } => commands.clone(),
        _ => Vec::new(),
    });
    commands.map(|command| command.display()).collect()
}

const POSTGRES: &[(&str, &str, &str)] = &[
    ("globals.sql", "globals", "roles"),
    ("postgres.dump", "dump", "postgres"),
    ("shop.dump", "dump", "shop"),
];

#[test]
fn postgres_goes_back_to_where_it_was_and_replaces_only_if_told_to() {
    let details = [("socket", "/run/pg"), ("port", "5433"), ("run_as", "postgres")];
    let attachment = attachment("postgres", POSTGRES, &details);
    let database = DatabaseEntry {
        name: "shop".into(),
        file: "shop.dump".into(),
        expect: BTreeMap::from([("SELECT count(*) FROM ONLY public.\"it's\"".into(), "5".into())]),
        ..DatabaseEntry::default()
    };
    let manifest = DumpManifest { databases: vec![database], ..DumpManifest::default() };
    let made = actions(&attachment, Some(&manifest), &LoadTarget::default()).unwrap();
    let ids: Vec<&str> = made.iter().map(|action| action.id.as_str()).collect();
    let main = "database:main:";
    let expected =
        "begin roles load:shop verify:shop place:shop load:postgres verify:postgres roles-kept".split(' ');
    assert_eq!(ids, expected.map(|id| format!("{main}{id}")).collect::<Vec<_>>());
    assert_eq!(made[2].after, ["database:main:roles"]);
    assert_eq!(made[3].needs, ["database:main:load:shop"]);
    assert_eq!(made[4].needs, ["database:main:verify:shop"]);
    let shown = lines(&made).join("\n");
    assert!(shown.contains("runuser -u postgres -- psql"), "{shown}");
    assert!(shown.contains("--host=/run/pg --port=5433"), "{shown}");
    assert!(shown.contains("databases already exist"), "{shown}");
    assert!(shown.contains("\"it''s\""), "quoted: {shown}");
    let target = LoadTarget {
        replace: true,
        databases: vec!["shop".into()],
        host: Some("db2".into()),
        snapshot: "12345678".into(),
        ..LoadTarget::default()
    };
    let made = actions(&attachment, None, &target).unwrap();
    let shown = lines(&made).join("\n");
    assert!(shown.contains("--host=db2") && !shown.contains("databases already exist"), "{shown}");
    assert!(shown.contains("shop_lifeboat_12345678"), "{shown}");
    assert!(!shown.contains("5433"), "a port belongs to its host: {shown}");
    assert!(made.iter().all(|action| action.repeatable));
    let unknown = LoadTarget { databases: vec!["shed".into()], ..LoadTarget::default() };
    let error = actions(&attachment, None, &unknown).unwrap_err().to_string();
    assert_eq!(error, "main has no database \"shed\"; it has postgres, shop");
}

#[test]
fn files_of_credentials_come_first_and_nothing_runs_outside_the_root_that_is_meant() {
    let files = [("users.sql", "globals", "users"), ("shop.sql", "dump", "shop")];
    let mariadb = attachment("mariadb", &files, &[("credentials_file", "/etc/my.backup")]);
    let target = LoadTarget { chroot: Some("/mnt".into()), ..LoadTarget::default() };
    for line in lines(&actions(&mariadb, None, &target).unwrap()) {
        assert!(line.contains("chroot /mnt"), "{line}");
        assert!(line.contains("mariadb --defaults-extra-file=/etc/my.backup"), "{line}");
    }
}

#[test]
fn files_are_made_beside_their_place_and_moved_there_last() {
    let sqlite =
        attachment("sqlite", &[("a.sql", "dump", "a")], &[("path", "/srv/a"), ("journal_mode", "wal")]);
    let shown = lines(&actions(&sqlite, None, &LoadTarget::default()).unwrap());
    assert!(shown[0].contains("is there already"), "{shown:?}");
    let load = shown.iter().position(|line| line.contains("lifeboat cat")).unwrap();
    assert!(shown[load].contains("/srv/a.lifeboat-restore"), "{shown:?}");
    assert!(shown.last().unwrap().contains("mv -f"), "{shown:?}");
    let redis = attachment("redis", &[("dump.rdb", "dump", "redis")], &[]);
    assert!(actions(&redis, None, &LoadTarget::default()).is_err(), "nobody knows where to");
    let target = LoadTarget { path: Some("/var/lib/redis/".into()), ..LoadTarget::default() };
    let shown = lines(&actions(&redis, None, &target).unwrap()).join("\n");
    assert!(shown.contains("/var/lib/redis/dump.rdb.lifeboat-restore"), "{shown}");
}

#[test]
fn what_is_not_whole_or_not_known_is_refused() {
    for (attachment, complaint) in [
        (attachment("oracle", &[], &[]), "does not support"),
        (attachment("sqlite", &[], &[("path", "/a")]), "dump is incomplete"),
        (attachment("command", &[("dump", "dump", "x")], &[]), "no program is configured to load"),
        (attachment("postgres", &[], &[]), "has no database"),
        (attachment("postgres-base", &[("base.tar", "cluster", "")], &[]), "specify it with --to"),
    ] {
        let error = actions(&attachment, None, &LoadTarget::default()).unwrap_err().to_string();
        assert!(error.contains(complaint), "{error}");
    }
}

#[test]
fn the_views_of_two_databases_are_never_replaced_at_once() {
    let files = ["blog", "shop"].map(|name| [("tables.sql", "dump", name), ("views.sql", "programs", name)]);
    let target = LoadTarget { replace: true, ..LoadTarget::default() };
    let made = actions(&attachment("mariadb", &files.concat(), &[]), None, &target).unwrap();
    for task in [LoadTask::TrialCreate, LoadTask::StoredPrograms] {
        let [first, second] = ["blog", "shop"].map(|name| task(name.into()).id("main"));
        let second = made.iter().find(|action| action.id == second).unwrap();
        assert!(second.after.contains(&first), "{:?}", second.after);
    }
}
