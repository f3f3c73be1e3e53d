//! Hosts join with a writer key. Joining is idempotent, and reports what an attacker could do with the key.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::{ADMIN, Fleet, NIGHTLY};
use crate::plan_runs::can_confine;
use crate::schedule::without_scheduler;
use crate::world::files_below;

const JOIN: &str = "setup --join ../admin/web.join data --schedule never";

#[test]
#[ignore = "system"]
fn two_commands_make_a_monitored_host_and_change_nothing_when_they_are_repeated() {
    let Some(fleet) = Fleet::new("[objectives]\nrpo = '26h'") else { return };
    fleet.machine("web");
    fleet.ends(ADMIN, "+0d", "host add web", 0);
    assert_eq!(fleet.states("+0d"), "web/- overdue");
    fleet.ends(ADMIN, "+0d", "watch --once", 0);
    let joined = fleet.ends("web", "+0d", JOIN, 0).stderr;
    assert!(joined.contains("could not read any backups in main, but could delete them"), "{joined}");
    assert_eq!(fleet.states("+0d"), "web/files ok");
    fleet.ends("web", "+0d", "snapshots", 12);
    let (file, key) = (fleet.path(ADMIN, "web.join"), fleet.path("web", "writer.key"));
    for secret in [&file, &key] {
        assert_eq!(secret.metadata().unwrap().permissions().mode() & 0o077, 0);
    }

    let all = || (files_below(&fleet.world.path("repo")), fs::read(&file).unwrap(), fs::read(&key).unwrap());
    let before = all();
    assert_eq!(fleet.json("+0d", "host add web")["changed"], false);
    fs::remove_file(&file).unwrap();
    fleet.ends(ADMIN, "+0d", "host add web", 0);
    assert!(fleet.ends("web", "+0d", JOIN, 0).stderr.contains("nothing was changed"));
    assert_eq!(all(), before);

    // A stolen key is never added again, and the same two commands replace it.
    fleet.ends(ADMIN, "+0d", "key remove web", 0);
    fleet.ends("web", "+0d", JOIN, 12);
    fleet.ends(ADMIN, "+0d", "host add web", 0);
    fleet.ends("web", "+0d", JOIN, 0);
    assert_ne!(all().2, before.2);
    assert_eq!(fleet.counts()["web"], 2, "a new key is proved by a backup");
    fleet.machine("clone");
    assert!(fleet.ends("clone", "+0d", JOIN, 0).stderr.contains("web already has backups here"));
    fleet.ends("web", "+0d", "backup files", 0);
    assert_eq!(fleet.states("+0d"), "web/files ok");
}

#[test]
#[ignore = "system"]
fn a_wrong_file_or_repository_leaves_the_host_unchanged() {
    let (Some(fleet), Some(other)) = (Fleet::new(""), Fleet::new("")) else { return };
    fleet.machine("web");
    fleet.ends(ADMIN, "+0d", "host add web", 0);
    let swapped = format!("{JOIN} --repo {}", other.world.path("repo").display());
    let refused = crate::program::finish(fleet.command("web", "+0d", &swapped));
    assert!(refused.status != Some(0) && refused.stderr.contains("fingerprint"), "{refused:?}");
    fleet.ends("web", "+0d", &format!("{JOIN} --repo ../nowhere"), 10);
    let text = fs::read_to_string(fleet.path(ADMIN, "web.join")).unwrap();
    fs::write(fleet.path("web", "cut.join"), &text[..text.len() - 10]).unwrap();
    assert!(!fleet.ends("web", "+0d", "setup --join cut.join data", 2).stderr.contains("AGE-"));
    assert!(
        ["lifeboat.toml", "writer.key", "../nowhere"].iter().all(|name| !fleet.path("web", name).exists())
    );
    // Neither command overwrites a file that it did not create.
    fleet.ends(ADMIN, "+0d", "host add db --output key", 2);
    fleet.ends(ADMIN, "+0d", "setup --join web.join", 2);
    assert_eq!(fleet.states("+0d"), "web/- overdue");
}

#[test]
#[ignore = "system"]
fn a_host_joins_all_replicas_with_a_key_of_its_own() {
    let Some(fleet) = Fleet::new("[[repository.main.replica]]\nname = 'far'\nurl = '../far'\nzone = 'b'")
    else {
        return;
    };
    fleet.ends(ADMIN, "+0d", "replica sync far", 0);
    fleet.machine("web");
    let public = crate::keys::identity(&fleet.world, "web/own");
    fleet.ends(ADMIN, "+0d", &format!("host add web --recipient {public}"), 0);
    assert!(!fs::read_to_string(fleet.path(ADMIN, "web.join")).unwrap().contains("AGE-"));
    fleet.ends("web", "+0d", JOIN, 2);
    for _ in 0..2 {
        fleet.ends("web", "+0d", &format!("{JOIN} --identity own"), 0);
    }
    for folder in ["snapshots", "hosts"] {
        assert_eq!(files_below(&fleet.world.path("far").join(folder)).len(), 1, "{folder}");
    }
    assert!(fleet.ends(ADMIN, "+0d", "host add web", 2).stderr.contains("--another-key"));
}

#[test]
#[ignore = "system"]
fn setup_with_a_writers_key_configures_only_what_that_key_can_do() {
    let Some(fleet) = Fleet::new("") else { return };
    fleet.writer("web", "");
    fs::remove_file(fleet.path("web", "lifeboat.toml")).unwrap();
    for _ in 0..2 {
        fleet.ends("web", "+0d", "setup data --repo ../repo --identity key --schedule never --yes", 0);
    }
    let text = fs::read_to_string(fleet.path("web", "lifeboat.toml")).unwrap();
    assert!(!["retention", "check_every", "drill_every"].iter().any(|key| text.contains(key)), "{text}");
    assert_eq!(fleet.counts()["web"], 1);
    fleet.ends("web", "+0d", "setup --kit kit.tar --key-inside --yes", 12);
}

#[test]
#[ignore = "system"]
fn the_stolen_key_warning_describes_the_key_that_is_stored() {
    let Some(fleet) = Fleet::new(NIGHTLY) else { return };
    fleet.machine(ADMIN);
    fleet.writer("web", NIGHTLY);
    for (host, reads) in [(ADMIN, true), ("web", false)] {
        fleet.ends(host, "+0d", "backup files", 0);
        // A key that is only passed to one command is not stored on the machine.
        fleet.ends(host, "+0d", "backup files --identity ../identity", 0);
        let read = crate::program::finish(fleet.command(host, "+0d", "dump latest --output out.tar"));
        let status = crate::program::finish(fleet.command(host, "+0d", "status")).stdout;
        let said = status.contains("An attacker on this machine could read the backups of all hosts");
        assert_eq!((read.status != Some(12), said), (reads, reads), "{status} {read:?}");
        assert!(status.contains("delete them") && status.contains("lifeboat man fleet"), "{status}");
    }
}

#[test]
#[ignore = "system"]
fn a_key_is_added_once_for_each_set_of_permissions() {
    let Some(fleet) = Fleet::new("") else { return };
    let public = crate::keys::identity(&fleet.world, "other");
    fs::write(fleet.path(ADMIN, "pass"), "correct horse").unwrap();
    let is_new =
        |options: &str| fleet.json("+0d", &format!("key add {options}"))["slots"][0]["is_new"] == true;
    let web = format!("--role writer --host web --recipient {public}");
    let all = [
        web.clone(),
        format!("{web} --label other"),
        format!("--role writer --host db --recipient {public}"),
        format!("--role writer --host db --group g --recipient {public}"),
        format!("--role maintainer --recipient {public}"),
        "--role maintainer --new-passphrase-file pass".into(),
    ];
    assert!(all.iter().all(|options| is_new(options)));
    assert!(!all.iter().any(|options| is_new(options)));
    fleet.ends(ADMIN, "+0d", "key remove web --not-stolen", 0);
    assert_eq!([is_new(&web), is_new(&web)], [true, false]);
    // A damaged slot is repaired by adding its key again.
    let is_slot = |name: String| name.contains("writer-web-") && name.contains(".age");
    for file in fleet.world.objects("keys").iter().filter(|file| is_slot(file.display().to_string())) {
        fs::write(file, "damaged").unwrap();
    }
    assert!(is_new(&web));
}

#[test]
#[ignore = "system"]
fn a_laptop_in_a_fleet_may_be_offline_for_a_week_but_not_for_two() {
    let Some(fleet) = Fleet::new("[objectives]\nrpo = '26h'").filter(|_| can_confine()) else { return };
    fleet.machine("web");
    fleet.ends(ADMIN, "+0d", "host add web", 0);
    let script = "printf cron > /proc/$$/comm; $0 setup --join admin/web.join web/data --laptop; exit $?";
    let run = without_scheduler(&fleet.world.sandbox, script);
    assert_eq!(run.status, Some(0), "{run:?}");
    fleet.ends(ADMIN, "+9d", "watch --once", 0);
    fleet.ends(ADMIN, "+14d", "watch --once", 5);
}
