//! `setup --move-to` where the two stores differ in more than their contents: in their guarantees, keys or histories.

use std::fs;

use engine::crypto::x25519::Identity;

use crate::cold_storage::fake::{Conditions, Fake};
use crate::site::{CONFIG, Site};
use crate::world::files_below;

const OTHER: &str = "--config other.toml --state-dir other";

/// A site whose repository a second host shares.
fn with_other_host() -> Site {
    let site = Site::set_up("");
    site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
    site.write("other.toml", &site.read(CONFIG).replace("[job.files]", "[job.files]\nhost = 'other'"));
    site.ends(0, &format!("backup files {OTHER}"));
    site
}

#[test]
fn a_repository_moves_to_a_bucket_without_conditional_writes_and_keeps_its_disks() {
    let (site, fake) = (Site::set_up("--mirror mirror"), Fake::new());
    fake.treat_conditions(Conditions::Ignored);
    fs::create_dir(site.0.path(".aws")).unwrap();
    site.write(".aws/credentials", "[default]\naws_access_key_id = id\naws_secret_access_key = secret\n");
    site.rename("mirror", "drawer");
    site.change(0, "--mirror mirror");
    site.ends(0, "prune");
    let said = site.change(0, &format!("--move-to s3://{}", fake.url()));
    assert!(said.contains("only one host at a time may prune"), "{said}");
    site.rename("repo", "gone");
    for _ in 0..2 {
        for line in ["backup files", "replica sync", "prune", "check --read-data --replicas"] {
            site.ends(0, line);
        }
        assert!(site.read("mirror/config").contains(r#""exclusive_create":false"#));
        site.rename("mirror", "swapping");
        site.rename("drawer", "mirror");
        site.rename("swapping", "drawer");
    }
    assert!(!site.ends(0, "status --refresh").stdout.contains("failing"));
    assert_eq!(site.ends(0, "cat latest~3:@/data/file.txt").stdout, "data");
}

#[test]
fn a_host_that_has_rotated_the_keys_and_pruned_brings_both_to_the_new_store() {
    let site = with_other_host();
    site.change(0, "--move-to new");
    site.ends(0, &format!("key rotate {OTHER}"));
    site.write("data/file.txt", "meanwhile");
    for line in ["backup files", "prune", "setup --no-kit --yes --move-to new"] {
        site.ends(0, &format!("{line} {OTHER}"));
    }
    site.rename("repo", "gone");
    let elsewhere = "--state-dir elsewhere --cache-dir elsewhere-cache";
    site.ends(0, &format!("check --read-data {elsewhere}"));
    assert_eq!(site.ends(0, &format!("cat latest@other:@/data/file.txt {elsewhere}")).stdout, "meanwhile");
}

#[test]
fn a_host_follows_although_the_first_has_forgotten_snapshots_since() {
    let site = with_other_host();
    site.change(0, "--move-to new");
    site.ends(0, "forget files --keep-last 1 --yes");
    let count = site.snapshot_count("");
    assert!(site.ends(0, &format!("setup --no-kit --yes --move-to new {OTHER}")).stderr.contains("may go"));
    assert_eq!(site.snapshot_count(""), count + 1);
}

#[test]
fn a_writer_follows_after_a_prune_unless_that_would_void_a_snapshot() {
    for has_backed_up in [false, true] {
        let site = with_other_host();
        let writer = Identity::generate();
        site.write("writer.key", writer.to_secret_text().expose());
        site.ends(0, &format!("key add --role writer --host other --recipient {}", writer.to_recipient()));
        let key = site.0.path(".config/lifeboat/lifeboat.key").display().to_string();
        site.write("other.toml", &site.read("other.toml").replace(&key, "writer.key"));
        site.change(0, "--move-to new");
        site.change(0, "--accept-loss");
        site.ends(0, "prune");
        has_backed_up.then(|| site.ends(0, &format!("backup files {OTHER}")));
        let run =
            site.0.run(&Vec::from_iter(format!("setup --no-kit --yes --move-to new {OTHER}").split(' ')));
        assert_eq!(run.status == Some(0), !has_backed_up, "{run:?}");
        assert_eq!(run.stderr.contains("--accept-loss"), has_backed_up, "{run:?}");
        site.ends(0, "check --read-data");
    }
}

#[test]
fn a_new_first_store_is_filled_from_a_mirror_with_a_gap_once_the_loss_is_accepted() {
    let site = Site::set_up("--mirror mirror");
    site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
    site.rename("mirror", "drawer");
    site.ends(6, "backup files");
    site.rename("drawer", "mirror");
    site.rename("repo", "dead");
    site.write("data/file.txt", "outage");
    site.ends(1, "backup files");
    assert!(site.change(1, "--move-to repo").contains("--accept-loss"));
    site.change(3, "--move-to repo --accept-loss");
    site.ends(0, "check --read-data");
    assert_eq!(site.ends(0, "cat latest~1:@/data/file.txt").stdout, "outage");
}

#[test]
fn a_machine_that_has_missed_its_move_follows_it_or_stays_by_consent() {
    for (mirror, choice, store) in [
        ("", "--move-to new", "new"),
        ("--mirror mirror", "--move-to new", "new"),
        ("", "--accept-loss", "repo"),
    ] {
        let site = Site::set_up(mirror);
        site.write(CONFIG, &site.read(CONFIG).replace("system = true", ""));
        let config = site.read(CONFIG);
        site.copy(".local", "state-image");
        site.change(0, "--move-to new");
        fs::remove_dir_all(site.0.path(".local")).unwrap();
        site.rename("state-image", ".local");
        site.write(CONFIG, &config);
        assert!(site.ends(6, "cat latest:@/data/file.txt").stderr.contains("moved its backups"));
        for _ in 0..2 {
            assert!(site.ends(1, "backup files").stderr.contains("setup --move-to"));
            assert!(!site.0.run(&["status", "--refresh"]).stdout.contains("All objectives are met"));
        }
        site.change(0, choice);
        let count = files_below(&site.0.path(store).join("snapshots")).len();
        site.ends(0, "backup files");
        assert!(files_below(&site.0.path(store).join("snapshots")).len() > count);
    }
}
