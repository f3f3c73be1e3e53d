//! More damage than parity can repair, and forged sidecars: the loss is reported exactly, and no wrong byte is
//! written.

use std::collections::BTreeSet;
use std::fs;

use engine::base::error_kind::ErrorKind;
use engine::crypto::sealed;
use engine::crypto::x25519::Recipient;
use engine::store::BlockingStore as _;
use engine::store::directory::DirectoryStore;
use engine::store::key::ObjectKey;
use engine::store::kind::SidecarKind;
use engine::store::sidecar::file::encode;
use engine::store::sidecar::layout::ShardLayout;
use engine::store::sidecar::ratio::ParityRatio;

use super::{
    FETCH, FIXTURE, FailingDisk, SEGMENT, change, expect_every_byte, expect_intact, json, largest, site_with,
    zero,
};
use crate::object_faults::{Site, objects_below};
use crate::rng::Dice;
use crate::world::noise;

/// The files that a restore loses. They must be exactly the files that the restore and `check` report.
fn lost_files(site: &Site) -> BTreeSet<String> {
    let run = site.run(&format!("restore {} --target out", FIXTURE.source));
    assert_eq!(run.status, Some(4), "{run:?}");
    let restored = objects_below(&site.sandbox.path("out"));
    let mut lost = BTreeSet::new();
    for (name, body) in &FIXTURE.files {
        match restored.get(name) {
            Some(found) => assert!(found == body, "{name} has wrong bytes"),
            None => lost.extend([name.clone()]),
        }
    }
    let report = json(site, 4, "check --read-data");
    let paths = report["lost_files"].as_array().unwrap().iter().map(|file| file["path"].as_str().unwrap());
    assert_eq!(
        paths.map(|path| path.split_once("/source/").unwrap().1.into()).collect::<BTreeSet<_>>(),
        lost
    );
    assert_eq!(report["mendable_count"], 0);
    let before = fs::read(site.sandbox.path("one").join(largest("packs/"))).unwrap();
    assert_eq!(site.run("repair").status, Some(4));
    assert!(fs::read(site.sandbox.path("one").join(largest("packs/"))).unwrap() == before);
    lost
}

#[test]
fn data_that_parity_cannot_repair_is_reported_and_the_rest_is_restored() {
    for seed in 0..3 {
        let (site, first) = (site_with(&FIXTURE.objects), Dice::new(seed).roll(700) as usize);
        // Without its first sector, nothing of the pack would decrypt.
        (first..first + 40).chain([0]).for_each(|sector| zero(&site, largest("packs/"), sector));
        assert!((1..=FIXTURE.files.len()).contains(&lost_files(&site).len()));
    }
}

#[test]
#[ignore = "system"]
fn unreadable_sectors_lose_no_more_than_zeroed_ones() {
    if !FailingDisk::is_possible() {
        return;
    }
    let (zeroed, failing) = (site_with(&FIXTURE.objects), site_with(&FIXTURE.objects));
    (400..460).for_each(|sector| zero(&zeroed, largest("packs/"), sector));
    let _disk = FailingDisk::mount(&failing, largest("packs/"), 400, 60);
    assert_eq!(lost_files(&failing), lost_files(&zeroed));
}

/// A valid, decryptable pack of `len` bytes. Anybody with the public keys can create one.
fn empty_pack(len: usize) -> Vec<u8> {
    let generations = String::from_utf8_lossy(&FIXTURE.objects["keys/generations/00000002"]);
    let generations: serde_json::Value = serde_json::from_str(generations.lines().next().unwrap()).unwrap();
    let recipient: Recipient = generations["generations"][1]["data"].as_str().unwrap().parse().unwrap();
    let plain_len = (0..len).rfind(|plain| sealed::sealed_len(*plain) == len).unwrap();
    let mut plain = [&b"\x5c\x2a\x4d\x18\x10\0\0\0LBPD\x01"[..], &[0; 11], b"\x5d\x2a\x4d\x18"].concat();
    plain.extend((plain_len as u32 - 32).to_le_bytes());
    plain.resize(plain_len - 24, 0);
    plain.extend([&b"LBPT\x01"[..], &[0; 11], &[24], &[0; 7]].concat());
    sealed::seal(&recipient, &plain).unwrap()
}

/// Self-consistent sidecars that describe different contents than `key` has.
fn forgeries(key: &str) -> Vec<Vec<u8>> {
    let mut altered = FIXTURE.objects[key].clone();
    let len = altered.len();
    altered[len / 3] ^= 1;
    let other = FIXTURE.objects[largest("packs/0")].clone();
    let forge = |(side, body): (SidecarKind, Vec<u8>)| {
        encode(ShardLayout::choose(side, ParityRatio::DEFAULT, body.len() as u64).unwrap(), &body).to_vec()
    };
    [
        (SidecarKind::Parity, noise(len, 1)),
        (SidecarKind::Spare, empty_pack(len)),
        (SidecarKind::Spare, other),
        (SidecarKind::Parity, altered),
    ]
    .map(forge)
    .into()
}

#[test]
fn a_forged_sidecar_loses_no_more_than_a_missing_one() {
    let (key, side) = (largest("packs/"), format!("parity/{}", largest("packs/")));
    let damaged = || {
        let site = site_with(&FIXTURE.objects);
        zero(&site, key, FIXTURE.objects[key].len() / 3 / super::SECTOR);
        site
    };
    let bare = damaged();
    fs::remove_file(bare.sandbox.path("one").join(&side)).unwrap();
    let without = lost_files(&bare);
    for forged in crate::soak::sample(forgeries(key), 3) {
        let site = damaged();
        change(&site, &side, |body| *body = forged);
        assert!(lost_files(&site).is_subset(&without));
    }
}

#[test]
fn a_forged_sidecar_of_an_intact_object_is_replaced() {
    for key in [largest("packs/"), largest("snapshots/new1/"), largest("wal/")] {
        for forged in crate::soak::sample(forgeries(key), 3) {
            let site = site_with(&FIXTURE.objects);
            change(&site, &format!("parity/{key}"), |body| *body = forged);
            assert_eq!(json(&site, 4, "check --read-data")["findings"][0]["code"], "parity-damaged");
            site.ok("repair --quick");
            expect_intact(&site);
        }
    }
}

#[test]
fn a_valid_pack_under_the_wrong_key_does_not_displace_the_redundant_copy() {
    let (site, key) = (site_with(&FIXTURE.objects), "packs/f0/f004154c06a3a288f1e363bb646e94a6");
    change(&site, key, |body| *body = empty_pack(body.len()));
    expect_every_byte(&site);
    site.ok("repair");
    expect_intact(&site);
}

#[test]
fn a_log_that_cannot_be_repaired_stops_the_server() {
    for forged in forgeries(largest("wal/")) {
        let site = site_with(&FIXTURE.objects);
        zero(&site, largest("wal/"), 5);
        change(&site, &format!("parity/{}", largest("wal/")), |body| *body = forged);
        assert_eq!(site.run(&format!("{FETCH} {SEGMENT} segment")).status, Some(200));
        assert!(!site.sandbox.path("segment").exists());
        assert_eq!(site.run("repair").status, Some(4));
    }
}

#[test]
#[ignore = "system"]
fn a_disk_that_corrupts_writes_does_not_replace_a_repairable_pack() {
    let Some(sshd) = crate::sshd::Sshd::start("").filter(|_| FailingDisk::is_possible()) else { return };
    let site = site_with(&FIXTURE.objects);
    zero(&site, largest("packs/"), 5);
    let disk = FailingDisk::with(&site, "drops");
    for url in [sshd.url("sftp", &disk.0, "admin"), "disk".into()] {
        site.configure(&format!("url = '{url}'"));
        let run = site.run("repair");
        assert!(run.status == Some(4) && run.stderr.contains("data read back"), "{run:?}");
    }
    expect_every_byte(&site);
}

#[test]
#[ignore = "system"]
fn an_unplugged_disk_is_not_reported_as_bad_sectors() {
    if !FailingDisk::is_possible() {
        return;
    }
    let (site, key) = (site_with(&FIXTURE.objects), ObjectKey::new(largest("packs/")).unwrap());
    let disk = FailingDisk::mount(&site, key.as_str(), 5, 1);
    let store = DirectoryStore::open(&disk.0).unwrap();
    assert_eq!(store.blocking_get(&key, u64::MAX).unwrap_err().kind(), ErrorKind::Damage);
    fs::write(site.sandbox.path("one/unplugged"), "").unwrap();
    assert_eq!(store.blocking_get(&key, u64::MAX).unwrap_err().kind(), ErrorKind::Failed);
}
