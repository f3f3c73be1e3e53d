//! `recover` in specific cases, and the ways to get data back from a wiped bucket.

use std::fs;

use engine::crypto::x25519::Identity;
use serde_json::Value;

use crate::cold_storage::fake::Fake;
use crate::object_faults::EVERYTHING;
use crate::program::{Run, finish};
use crate::runbook::Site;
use crate::world::{assert_same, noise};

/// A site whose repository is in a locked bucket.
struct LockedSite {
    site: Site,
    fake: Fake,
}

impl LockedSite {
    fn empty() -> Self {
        let (site, fake) = (Site::new(), Fake::locking());
        fake.list_in_pages_of(1000);
        fake.bucket(|bucket| bucket.now = chrono::Utc::now().timestamp() - 3600);
        let (file, old) = (site.path("etc/lifeboat.toml"), site.path("repo").display().to_string());
        let url = format!("s3://{}&lock=governance&lock-for=30d", fake.url());
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(&old, &url)).unwrap();
        Self { site, fake }
    }

    fn new() -> Self {
        let locked = Self::empty();
        locked.ends(0, &format!("init --recipient {}", locked.identity("identity")));
        locked
    }

    fn identity(&self, name: &str) -> String {
        let identity = Identity::generate();
        fs::write(self.site.path(name), identity.to_secret_text().expose()).unwrap();
        identity.to_recipient().to_string()
    }

    fn command(&self, line: &str) -> std::process::Command {
        let mut command = self.site.command(&line.split(' ').collect::<Vec<_>>());
        command.env_remove("LIFEBOAT_REPO").env("AWS_EC2_METADATA_DISABLED", "true");
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command
    }

    #[track_caller]
    fn ends(&self, status: i32, line: &str) -> Run {
        let run = finish(self.command(line));
        assert_eq!(run.status, Some(status), "{line}: {}{}", run.stdout, run.stderr);
        run
    }

    fn back_up(&self, text: &str) -> String {
        fs::write(self.site.path("source/text"), text).unwrap();
        let report: Value = serde_json::from_str(&self.ends(0, "backup home --json").stdout).unwrap();
        report["snapshot"].as_str().unwrap().to_owned()
    }

    fn count(&self) -> usize {
        let listed: Value = serde_json::from_str(&self.ends(0, "snapshots --json").stdout).unwrap();
        listed["snapshots"].as_array().unwrap().len()
    }

    /// A time on the bucket's clock that is after all earlier writes and before all later ones.
    fn moment(&self) -> String {
        self.fake.pass(20);
        chrono::DateTime::from_timestamp(self.fake.now() - 10, 0).unwrap().format("%FT%TZ").to_string()
    }

    fn keys(&self, part: &str) -> Vec<String> {
        self.fake.bucket(|bucket| {
            bucket.listed().map(|(key, _)| key.clone()).filter(|key| key.contains(part)).collect()
        })
    }

    fn wipe(&self) {
        self.keys("").iter().for_each(|key| self.fake.bucket(|bucket| bucket.delete(key)));
        self.forget_all();
    }

    fn forget_all(&self) {
        let _ = ["state", "cache"].map(|name| fs::remove_dir_all(self.site.path(name)));
    }

    fn assert_restored(&self, target: &str) {
        let source = self.site.path("source");
        assert_same(&source, &self.site.path(target).join(source.strip_prefix("/").unwrap()));
    }
}

#[test]
#[ignore = "system"]
fn snapshots_forgotten_before_the_given_time_stay_forgotten_and_later_protections_are_restored() {
    let locked = LockedSite::new();
    let [old, kept, _] = ["one", "two", "three"].map(|text| locked.back_up(text));
    locked.ends(0, &format!("forget {old} --prune"));
    locked.ends(0, &format!("protect {kept}"));
    let clean = locked.moment();
    locked.ends(0, &format!("protect {kept} --release"));
    locked.ends(0, &format!("forget {kept} --prune"));
    let done = locked.ends(0, &format!("recover --as-of {clean} --apply")).stdout;
    assert!(
        done.contains("2 snapshots, no damage") && done.contains("too: lifeboat recover --apply"),
        "{done}"
    );
    assert!(locked.ends(2, &format!("forget {kept}")).stderr.contains("is protected"));
    locked.ends(0, "recover --apply");
    assert_eq!(locked.count(), 3);
    ["prune", "check --read-data"].iter().for_each(|line| drop(locked.ends(0, line)));
}

#[test]
#[ignore = "system"]
fn without_a_key_a_wiped_bucket_is_restored_but_an_attackers_prune_is_not_reported_as_undone() {
    let locked = LockedSite::new();
    let [old, _] = ["one", "two"].map(|text| locked.back_up(text));
    locked.identity("stranger");
    locked.wipe();
    assert!(locked.ends(10, "snapshots").stderr.contains("`lifeboat recover`"));
    assert!(locked.ends(12, "recover --apply --identity stranger").stderr.contains("without a key"));
    let clean = locked.moment();
    locked.ends(0, &format!("forget {old} --prune"));
    let left = locked.ends(12, &format!("recover --as-of {clean} --apply --identity stranger")).stdout;
    assert!(left.contains("not complete"), "{left}");
    locked.ends(0, &format!("recover --as-of {clean} --apply"));
    assert_eq!(locked.count(), 2);
}

#[test]
#[ignore = "system"]
fn destroyed_objects_are_reported_and_the_rest_is_restored() {
    let locked = LockedSite::new();
    locked.back_up("one");
    let before = locked.keys("packs/");
    let lost = locked.back_up("two");
    for key in locked.keys("packs/").iter().filter(|key| !before.contains(key)) {
        locked.fake.bucket(|bucket| {
            assert!(bucket.delete_version(key, &bucket.current(key).unwrap().id.clone(), true))
        });
    }
    locked.wipe();
    assert!(locked.ends(4, "recover --apply").stdout.contains("NOT EVERYTHING WAS RECOVERED"));

    locked.ends(0, &format!("forget {lost}"));
    assert_eq!(
        locked.ends(0, &format!("cat latest:{}", locked.site.path("source/text").display())).stdout,
        "one"
    );
}

#[test]
#[ignore = "system"]
fn an_owner_locked_out_by_an_attacker_is_told_how_to_regain_access() {
    let locked = LockedSite::new();
    locked.back_up("one");
    let listed: Value = serde_json::from_str(&locked.ends(0, "key list --json").stdout).unwrap();
    let own = listed["slots"][0]["name"].as_str().unwrap().to_owned();
    locked.moment();
    locked
        .ends(0, &format!("key add --role restorer --label thief --recipient {}", locked.identity("thief")));
    locked.ends(0, &format!("key remove {own} --identity thief"));
    locked.forget_all();
    locked.moment();
    let refused = locked.ends(12, "recover --apply").stderr;
    locked.ends(0, refused.split_once("did that: lifeboat ").unwrap_or_else(|| panic!("{refused}")).1.trim());
    locked.back_up("two");
    locked.ends(0, "key remove thief");
    locked.moment();
    locked.wipe();
    let done = locked.ends(0, "recover --apply").stdout;
    assert!(done.contains("2 snapshots, no damage") && done.contains("restorer-thief-"), "{done}");
    locked.ends(12, "snapshots --identity thief");
}

#[test]
#[ignore = "system"]
fn a_rescue_uses_the_original_of_a_maliciously_rewritten_snapshot_and_reports_a_silenced_host() {
    let locked = LockedSite::new();
    locked.fake.bucket(|bucket| bucket.now = chrono::Utc::now().timestamp() - 60);
    locked.back_up("precious");
    std::thread::sleep(std::time::Duration::from_millis(1100));
    let clean = chrono::Utc::now().format("%FT%TZ");
    locked.fake.pass(120);
    let listed: Value = serde_json::from_str(&locked.ends(0, "snapshots --json").stdout).unwrap();
    let host = listed["snapshots"][0]["host"].as_str().unwrap();
    // A hard link keeps the contents.
    locked.ends(3, "rewrite --all --exclude text");
    assert!(locked.ends(3, "prune").stderr.contains("keeps removed data as old versions"));
    let warned = locked.ends(0, &format!("rescue --before {clean} --target less")).stderr;
    assert!(warned.contains("is a rewritten version from"), "{warned}");
    locked.ends(0, &format!("host retire {host}"));
    let resume = format!("host resume {host}");
    let warned = locked.ends(0, "recover --apply").stderr;
    assert!(warned.contains(&resume), "{warned}");
    locked.ends(0, &resume);
    locked.ends(0, &format!("rescue --before {clean} --target back"));
    locked.assert_restored("back");
    locked.ends(0, warned.split_once("rewrote it: lifeboat ").unwrap().1.lines().next().unwrap());
    locked.ends(0, "forget --keep-last 1 --prune");
    locked.ends(0, "rescue --target newest");
    locked.assert_restored("newest");
}

#[test]
#[ignore = "system"]
fn a_displaced_repository_is_swept_only_on_request_and_then_not_reported_as_restored() {
    let locked = LockedSite::new();
    locked.back_up("precious");
    let earlier = locked.keys("snapshots/").pop();
    locked.keys("").iter().for_each(|key| locked.fake.bucket(|bucket| bucket.delete(key)));
    locked.fake.bucket(|bucket| bucket.objects.values_mut().flatten().for_each(|one| one.retention = None));
    locked.fake.pass(60);
    let elsewhere = |line: &str| {
        let mut command = locked.command(line);
        command.env("LIFEBOAT_STATE_DIR", locked.site.path("other"));
        finish(command)
    };
    let recipient = locked.identity("thief");
    assert_eq!(elsewhere(&format!("init --repo ./new --recipient {recipient}")).status, Some(0));
    // With no snapshots at all, any hidden data might belong to lost snapshots.
    assert_eq!(elsewhere("backup source --repo ./new --identity thief").status, Some(0));
    for (key, body) in crate::object_faults::objects_below(&locked.site.path("new")) {
        locked.fake.put_behind(&format!("pre/fix/{key}"), &body);
    }
    let refused = elsewhere("lock sweep --older-than 0s --identity thief");
    assert!(refused.status == Some(4) && refused.stderr.contains("--earlier-repositories"), "{refused:?}");
    let swept = elsewhere("lock sweep --older-than 0s --identity thief --earlier-repositories");
    let is_left = locked.fake.bucket(|bucket| bucket.objects.contains_key(&earlier.unwrap()));
    assert!(swept.status == Some(0) && !is_left, "{swept:?}");
    let recovered = locked.ends(4, "recover --apply");
    assert!(recovered.stderr.contains("contains a different repository"), "{swept:?} {recovered:?}");
}

#[test]
#[ignore = "system"]
fn no_second_rotation_replaces_one_that_an_attacker_has_hidden() {
    let locked = LockedSite::new();
    locked.ends(0, "key rotate");
    locked.back_up("one");
    locked.keys("keys/generations/").iter().for_each(|key| locked.fake.bucket(|bucket| bucket.delete(key)));
    assert!(locked.ends(4, "key rotate").stderr.contains("`lifeboat recover`"));
    ["recover --apply", "key rotate", "check --read-data"].iter().for_each(|line| drop(locked.ends(0, line)));
}

#[test]
#[ignore = "system"]
fn a_kit_and_a_rescue_read_a_wiped_bucket_as_it_was() {
    let locked = LockedSite::new();
    locked.back_up("precious");
    fs::write(locked.site.path("kit.pass"), "a passphrase for the kit").unwrap();
    locked.ends(0, "config publish");
    locked.ends(0, "kit create --print --new-passphrase-file kit.pass");
    let clean = locked.moment();
    locked.wipe();
    let url = format!("s3://{}", locked.fake.url());
    let mut open =
        locked.command(&format!("kit open kit --repo {url} --passphrase-file kit.pass --as-of {clean}"));
    open.env("LIFEBOAT_CONFIG", locked.site.path("etc/new.toml")).env_remove("LIFEBOAT_IDENTITY_FILE");
    let opened = finish(open);
    assert!(opened.status == Some(0) && opened.stdout.contains("--as-of"), "{opened:?}");
    locked.ends(0, &format!("rescue --target back --as-of {clean}"));
    locked.assert_restored("back");
    assert_eq!(locked.keys(""), [""; 0], "nothing was written");
}

#[test]
#[ignore = "system"]
fn a_database_is_recovered_from_a_wiped_bucket_as_it_was() {
    let locked = LockedSite::empty();
    fs::copy(crate::releases::releases()[2].join("keys/restorer.txt"), locked.site.path("identity")).unwrap();
    EVERYTHING.iter().for_each(|(key, body)| locked.fake.put_behind(&format!("pre/fix/{key}"), body));
    let (clean, line) = (locked.moment(), "database restore main --host db1 --at latest --to then --dry-run");
    let planned = locked.ends(0, line).stdout;
    locked.wipe();
    assert_eq!(locked.ends(0, &format!("{line} --as-of {clean}")).stdout, planned);
    assert!(locked.ends(0, &format!("wal list --as-of {clean}")).stdout.contains("db1/nightly/main"));
}

#[test]
#[ignore = "system"]
fn the_hidden_end_of_a_log_fails_the_locks_and_a_recovery_to_the_latest_state() {
    let locked = LockedSite::empty();
    fs::copy(crate::releases::releases()[2].join("keys/restorer.txt"), locked.site.path("identity")).unwrap();
    EVERYTHING.iter().for_each(|(key, body)| locked.fake.put_behind(&format!("pre/fix/{key}"), body));
    let latest = "database restore main --host db1 --at latest --to then --dry-run";
    let lines = ["lock extend", "lock audit", latest];
    lines.iter().for_each(|line| drop(locked.ends(0, line)));
    let last = locked.keys("/0000000100000000/").pop().unwrap();
    locked.fake.bucket(|bucket| bucket.delete(&last));
    for (line, status) in lines.into_iter().zip([5, 5, 3]) {
        let run = locked.ends(status, line);
        assert!((run.stdout + &run.stderr).contains("lifeboat recover"), "{line}");
    }
    locked.ends(0, "recover --apply");
    let beyond =
        format!("{}FF-0123456789abcdef0123456789abcdef-20-0", &last[..last.rfind('/').unwrap() + 23]);
    locked.fake.put_behind(&beyond, b"pay up");
    assert!(locked.ends(0, "recover --apply").stdout.contains("1 planted"));
    lines.iter().for_each(|line| drop(locked.ends(0, line)));
}

#[test]
#[ignore = "system"]
fn a_copy_and_an_import_renew_the_locks_of_what_they_rely_on() {
    let locked = LockedSite::new();
    let url = format!("s3://{}&lock=governance&lock-for=30d", locked.fake.url());
    locked.ends(0, &format!("init --repo ./first --like {url} --recipient {}", locked.identity("first.key")));
    locked.ends(0, "backup source --repo ./first --identity first.key");
    let mut tar = std::process::Command::new("tar");
    assert!(
        tar.args(["cf", "source.tar", "source"])
            .current_dir(locked.site.path(""))
            .status()
            .unwrap()
            .success()
    );
    let copy = format!("copy --repo ./first --identity first.key --to {url} --other-identity identity");
    locked.ends(0, &copy);
    for line in [copy.as_str(), "import tar source.tar"] {
        locked
            .fake
            .bucket(|bucket| bucket.objects.values_mut().flatten().for_each(|one| one.retention = None));
        locked.forget_all();
        locked.ends(5, "lock audit");
        locked.forget_all();
        locked.ends(0, line);
        locked.ends(0, "lock audit");
    }
}

#[test]
#[ignore = "system"]
fn a_permanently_replaced_pack_is_found_by_the_verification() {
    let locked = LockedSite::new();
    fs::write(locked.site.path("source/large"), noise(200_000, 1)).unwrap();
    locked.back_up("one");
    locked.fake.bucket(|bucket| {
        let bodies = bucket.objects.values_mut().flatten().filter_map(|one| one.body.as_mut());
        let largest = bodies.max_by_key(|body| body.len()).unwrap();
        *largest = noise(largest.len(), 2);
    });
    assert!(locked.ends(4, "recover --apply").stdout.contains("NOT EVERYTHING WAS RECOVERED"));
}

#[test]
#[ignore = "system"]
fn an_unrecoverable_protected_snapshot_is_a_loss_unless_its_owner_gave_it_up() {
    let locked = LockedSite::new();
    let old = locked.back_up("one");
    let packs = locked.keys("packs/");
    fs::remove_dir_all(locked.site.path("source")).unwrap();
    fs::create_dir(locked.site.path("source")).unwrap();
    locked.back_up("two");
    for line in
        [format!("protect {old}"), format!("protect {old} --release"), format!("forget {old} --prune")]
    {
        locked.ends(0, &line);
    }
    let gone = packs.iter().find(|key| !locked.keys("packs/").contains(key)).unwrap();
    locked.fake.bucket(|bucket| bucket.objects.remove(gone));
    assert!(locked.ends(4, "recover --apply").stdout.contains("includes a protected snapshot"));
    locked.ends(0, &format!("recover --apply --as-of {}", locked.moment()));
}

#[test]
#[ignore = "system"]
fn items_published_and_keys_added_during_an_attack_are_reported() {
    let locked = LockedSite::new();
    locked.back_up("one");
    locked.ends(0, "config publish");
    let recover = format!("recover --apply --as-of {}", locked.moment());
    assert_eq!(locked.ends(0, &recover).stderr, "");
    let file = locked.site.path("etc/lifeboat.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap() + "\n# thief\n").unwrap();
    locked.ends(0, "config publish");
    locked
        .ends(0, &format!("key add --role restorer --label thief --recipient {}", locked.identity("thief")));
    let warned = locked.ends(0, &recover).stderr;
    assert!(warned.contains("lifeboat.toml@") && warned.contains("lifeboat bootstrap --as-of"), "{warned}");
    locked.ends(0, warned.rsplit_once("did that: lifeboat ").unwrap().1.trim());
    locked.ends(12, "snapshots --identity thief");
}

#[test]
#[ignore = "system"]
fn the_ransomware_runbook_goes_from_a_wiped_bucket_to_the_data() {
    let locked = LockedSite::new();
    let good = locked.back_up("precious");
    let clean = chrono::Utc::now().format("%FT%TZ");
    std::thread::sleep(std::time::Duration::from_millis(1100));
    locked.back_up("encrypted");
    locked.ends(0, &format!("forget {good} --prune"));
    locked.wipe();
    locked.ends(0, "runbook init ransomware");
    let target = locked.site.path("back");
    let mut command = locked.command(&format!(
        "runbook run ransomware --input before={clean} --input target={}",
        target.display()
    ));
    let mut child =
        command.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null()).spawn().unwrap();
    assert_eq!(locked.site.attend(&mut child), Some(0));
    child.wait().unwrap();
    fs::write(locked.site.path("source/text"), "precious").unwrap();
    let restored = target.join(locked.site.path("source/text").strip_prefix("/").unwrap());
    assert_eq!(fs::read_to_string(restored).unwrap(), "precious");
}

#[test]
#[ignore = "system"]
fn a_protected_snapshot_and_its_decision_stay_locked_beyond_the_window() {
    let locked = LockedSite::new();
    let [old, unprotected, _] = ["one", "two", "three"].map(|text| locked.back_up(text));
    locked.ends(0, &format!("protect {old}"));
    let audit: Value = serde_json::from_str(&locked.ends(0, "lock audit --window 0s --json").stdout).unwrap();
    let audited = audit["stores"][0]["snapshots"].to_string();
    assert!(audited.contains(&old) && !audited.contains(&unprotected), "{audit}");
    locked.keys("decisions/").iter().for_each(|key| locked.fake.bucket(|bucket| bucket.delete(key)));
    assert!(locked.ends(5, "lock audit --window 0s").stdout.contains("decisions/"));
}
