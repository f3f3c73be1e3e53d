//! One bad sector loses no data. A seed chooses the object and the fault, and the original bytes are the oracle.
//!
//! `LIFEBOAT_TEST_SECTORS=2000` runs a longer soak test.

mod maintenance;
mod unrepairable;

use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use engine::crypto::digest::sha256;
use engine::store::kind::ObjectKind;
use serde_json::Value;

use crate::object_faults::{EVERYTHING, Objects, Site, objects_below};
use crate::releases::releases;
use crate::rng::Dice;
use crate::world::noise;

const SECTOR: usize = 4096;
const FETCH: &str = "wal fetch --system 7723674612090485386";
const SEGMENT: &str = "00000001000000000000000A";

/// A repository with objects of every kind. Some, including a disk image, come from an earlier release, and `repair`
/// has added their sidecars. The files and one large WAL segment are new.
struct Fixture {
    objects: Objects,
    /// The new snapshot, with the path and the contents of its source.
    source: String,
    files: Objects,
    segment: Vec<u8>,
}

static FIXTURE: LazyLock<Fixture> = LazyLock::new(|| {
    let site = site_with(&EVERYTHING);
    site.ok("repair");
    let small = (0..300).map(|number| (format!("{}/{number}", number % 7), noise(3000, number)));
    let files: Objects = small.chain([("large".into(), noise(2_500_000, 1000))]).collect();
    site.fill("source", &files);
    site.ok("backup source --host new1");
    site.ok(&format!("{FETCH} 000000010000000000000009 ninth"));
    let mut segment = fs::read(site.sandbox.path("ninth")).unwrap();
    segment[8..16].copy_from_slice(&(10u64 << 20).to_le_bytes());
    segment[1 << 19..].copy_from_slice(&noise(1 << 19, 2000));
    site.fill("pg_wal", &[(SEGMENT.into(), segment.clone())].into());
    site.ok(&format!("wal push pg_wal/{SEGMENT}"));
    let source = format!("latest@new1:{}", site.sandbox.path("source").display());
    Fixture { objects: objects_below(&site.sandbox.path("one")), source, files, segment }
});

fn site_with(objects: &Objects) -> Site {
    let site = Site::new();
    site.fill("one", objects);
    site.configure("url = 'one'");
    site
}

/// The key of the largest object below `prefix`.
fn largest(prefix: &str) -> &'static str {
    let below = FIXTURE.objects.iter().filter(|(key, _)| key.starts_with(prefix));
    below.max_by_key(|(_, body)| body.len()).unwrap().0
}

fn change(site: &Site, key: &str, how: impl FnOnce(&mut Vec<u8>)) {
    let path = site.sandbox.path("one").join(key);
    let mut body = fs::read(&path).unwrap();
    how(&mut body);
    fs::write(path, body).unwrap();
}

fn zero(site: &Site, key: &str, sector: usize) {
    change(site, key, |body| body.chunks_mut(SECTOR).nth(sector).unwrap().fill(0));
}

#[track_caller]
fn json(site: &Site, status: i32, line: &str) -> Value {
    let run = site.run(&format!("{line} --json"));
    assert_eq!(run.status, Some(status), "{line}: {run:?}");
    serde_json::from_str(&run.stdout).unwrap()
}

/// Restores the files, the disk and the log, each on a new machine. Returns the warnings.
#[track_caller]
fn expect_every_byte(site: &Site) -> String {
    let contents: Value =
        serde_json::from_slice(&fs::read(releases()[2].join("contents.json")).unwrap()).unwrap();
    let disk = |field: &str| contents["disk"][field].as_str().unwrap();
    let _ = fs::remove_dir_all(site.sandbox.path("out"));
    let lines = [
        format!("restore {} --target out/files", FIXTURE.source),
        format!("restore {}:{} --target out/disk", disk("id"), disk("path")),
        format!("{FETCH} {SEGMENT} out/segment"),
    ];
    let warnings = lines.iter().map(|line| site.ok(line).stderr).collect();
    assert!(objects_below(&site.sandbox.path("out/files")) == FIXTURE.files);
    assert_eq!(sha256(&objects_below(&site.sandbox.path("out/disk")).pop_first().unwrap().1), disk("sha256"));
    assert!(fs::read(site.sandbox.path("out/segment")).unwrap() == FIXTURE.segment);
    warnings
}

/// Asserts that every object has its original bytes, and that a full check finds nothing.
#[track_caller]
fn expect_intact(site: &Site) {
    let now = objects_below(&site.sandbox.path("one"));
    let changed = FIXTURE.objects.iter().filter(|(key, body)| now.get(*key) != Some(body));
    assert_eq!(changed.map(|(key, _)| key.as_str()).collect::<Vec<_>>(), [""; 0]);
    let report = json(site, 0, "check --read-data");
    assert_eq!(report["findings"], serde_json::json!([]));
    assert_eq!(report["counts"]["unprotected_objects"], 0);
}

/// The repository, mounted at `disk` through a file system that returns EIO for some sectors of one file.
struct FailingDisk(PathBuf);

impl FailingDisk {
    fn is_possible() -> bool {
        let is_root = rustix::process::geteuid().is_root();
        if !is_root {
            crate::skip::skip("a failing disk needs root");
        }
        is_root && crate::file_systems::has_fuse()
    }

    fn mount(site: &Site, key: &str, sector: usize, count: usize) -> Self {
        let disk = Self::with(site, &format!("bad={key},{sector},{count}"));
        assert!(fs::read(disk.0.join(key)).is_err());
        disk
    }

    fn with(site: &Site, habit: &str) -> Self {
        let disk = Self(site.sandbox.path("disk"));
        fs::create_dir(&disk.0).unwrap();
        let mut command = Command::new("/usr/bin/python3");
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/odd_fs.py"));
        command.args([&site.sandbox.path("one"), &disk.0]).arg(habit);
        assert!(command.status().unwrap().success());

        site.configure("url = 'disk'");
        disk
    }
}

impl Drop for FailingDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[derive(Clone, Copy, Debug)]
enum SectorFault {
    Zero,
    Flip,
    Cut,
    Unreadable,
}

/// The keys grouped by kind, so that rare kinds are tested too. Large objects, trees and copies form their own groups.
fn classes() -> Vec<Vec<&'static str>> {
    let mut classes: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (key, body) in FIXTURE.objects.iter().filter(|(key, _)| *key != "gc/state") {
        let kind = (!key.ends_with(".spare")).then(|| ObjectKind::of(key));
        classes.entry((kind, key.starts_with("packs/0"), body.len() > 3 * SECTOR)).or_default().push(key);
    }
    classes.into_values().collect()
}

fn run_seed(seed: u64, class: &[&str], harm: SectorFault) {
    let (site, mut dice) = (site_with(&FIXTURE.objects), Dice::new(seed));
    let mut below = |sides: usize| dice.roll(sides as u64) as usize;
    let key = class[below(class.len())];
    let len = FIXTURE.objects[key].len();
    let at = [0, len - 1, below(len), below(len)][below(4)];
    eprintln!("seed {seed}: {harm:?} at {at} of {key}");
    let mut _disk = None;
    match harm {
        SectorFault::Zero => zero(&site, key, at / SECTOR),
        SectorFault::Flip => change(&site, key, |body| body[at] ^= 1 << below(8)),
        SectorFault::Cut => {
            let cut = [1, 4 * SECTOR, 1 + below(len.min(4 * SECTOR))][below(3)];
            change(&site, key, |body| body.truncate(len.saturating_sub(cut)));
        }
        SectorFault::Unreadable => _disk = Some(FailingDisk::mount(&site, key, at / SECTOR, 1)),
    }
    expect_every_byte(&site);
    if below(2) == 0 {
        let report = json(&site, 4, "check --read-data");
        assert_eq!(report["findings"][0]["object"], key, "{report}");
        assert_eq!([&report["damage_count"], &report["mendable_count"]], [1, 1], "{report}");
        site.ok(["repair --quick", "check --repair"][below(2)]);
    } else {
        site.ok("repair");
    }
    expect_intact(&site);
}

fn run_soak(harms: &[SectorFault]) {
    let classes = classes();
    let asked = std::env::var("LIFEBOAT_TEST_SECTORS").map(|count| count.parse::<usize>().unwrap() / 4);
    let has_failed = |seed: &usize| {
        let (class, harm) = (&classes[seed / harms.len() % classes.len()], harms[seed % harms.len()]);
        catch_unwind(AssertUnwindSafe(|| run_seed(*seed as u64, class, harm))).is_err()
    };
    let every = if asked.is_ok() { 1 } else { 5 };
    let seeds = crate::soak::sample(0..asked.unwrap_or(classes.len()) * harms.len(), every);
    assert_eq!(seeds.filter(has_failed).collect::<Vec<_>>(), [0; 0]);
}

#[test]
fn any_one_sector_may_be_zeroed_flipped_or_truncated() {
    run_soak(&[SectorFault::Zero, SectorFault::Flip, SectorFault::Cut]);
}

#[test]
#[ignore = "system"]
fn any_one_sector_may_become_unreadable() {
    if FailingDisk::is_possible() {
        run_soak(&[SectorFault::Unreadable]);
    }
}

#[test]
#[ignore = "system"]
fn an_unreadable_sector_is_repaired_over_ssh() {
    let Some(sshd) = crate::sshd::Sshd::start("").filter(|_| FailingDisk::is_possible()) else { return };
    for scheme in ["sftp", "ssh"] {
        let site = site_with(&FIXTURE.objects);
        let disk = FailingDisk::mount(&site, largest("packs/"), 300, 1);
        site.configure(&format!("url = '{}'", sshd.url(scheme, &disk.0, "admin")));
        assert!(expect_every_byte(&site).contains("may be failing"));
        site.ok("repair --quick");
        assert!(fs::read(disk.0.join(largest("packs/"))).unwrap() == FIXTURE.objects[largest("packs/")]);
    }
}

#[test]
fn all_trees_and_records_may_be_lost_or_empty_and_prune_deletes_nothing_meanwhile() {
    for is_lost in [true, false] {
        let site = site_with(&FIXTURE.objects);
        for key in
            FIXTURE.objects.keys().filter(|key| key.starts_with("packs/0") || key.starts_with("snapshots/"))
        {
            let path = site.sandbox.path("one").join(key);
            if is_lost { fs::remove_file(path) } else { fs::write(path, "") }.unwrap();
        }
        site.run("prune");
        assert!(expect_every_byte(&site).contains("may be failing"));

        let report = json(&site, 4, "check");
        assert_eq!(report["damage_count"], report["mendable_count"], "{report}");
        site.ok("repair");
        expect_intact(&site);
    }
}

#[test]
fn a_copy_of_a_repository_with_a_bad_sector_in_every_object_is_intact_and_has_its_own_parity() {
    let site = site_with(&FIXTURE.objects);
    FIXTURE.objects.keys().filter_map(|key| key.strip_prefix("parity/")).for_each(|key| zero(&site, key, 0));
    site.ok(&format!("init --repo copy --recipient {}", site.recipient()));
    site.ok("copy --to copy");
    assert_eq!(json(&site, 0, "check --read-data --repo copy")["counts"]["unprotected_objects"], 0);
    site.ok(&format!("restore {} --target out --repo copy", FIXTURE.source));
    assert!(objects_below(&site.sandbox.path("out")) == FIXTURE.files);
    site.ok("repair");
    expect_intact(&site);
}
