//! Tests of permissions: at no moment does a restore give anyone more access than the snapshot, and root
//! restores everything.

use std::fs::File;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::world::{Place, World, entry, noise};
use crate::base::error_kind::ErrorKind;
use crate::repo::tree::EntryKind;
use crate::restore::options::OwnerMode;
use crate::sys::meta::owners::OwnerCache;
use crate::sys::meta::{acl, flags, xattrs};
use crate::sys::process::is_root;

fn mode(path: &Path) -> u32 {
    path.symlink_metadata().unwrap().permissions().mode() & 0o7777
}

/// An ACL that gives user 4000 full access, as an access ACL (`system.posix_acl_access`) or a default one.
fn open_acl() -> Vec<u8> {
    acl::parse("user::rwx,user:4000:rwx,group::rwx,mask::rwx,other::rwx", &OwnerCache::new()).unwrap()
}

#[test]
fn a_default_acl_at_the_target_opens_nothing_that_is_restored() {
    let place = Place::new();
    std::fs::create_dir_all(&place.target).unwrap();
    let acl = [(b"system.posix_acl_default".to_vec(), open_acl())];
    if !xattrs::set_exactly(&File::open(&place.target).unwrap(), &acl).is_empty() {
        testutils::skip::skip("this file system has no ACLs");
        return;
    }
    let mut world = World::default();
    let (secret, top) = (world.file("secret", b"x"), world.file("top", b"x"));
    let deep = world.dir("deep", vec![secret, entry("pipe", EntryKind::Fifo)]);
    let entries = vec![world.dir("d", vec![deep]), top];
    let origin = world.origin(entries);
    for with_xattrs in [true, false] {
        let mut options = place.options.clone();
        options.xattrs = with_xattrs;
        let summary = world.restore(&origin, &options).unwrap();
        assert_eq!(summary.warning_count, 0, "{summary:?}");
        for path in ["d", "d/deep", "d/deep/secret", "d/deep/pipe", "top"] {
            let path = place.target.join(path);
            let dir = File::open(path.parent().unwrap()).unwrap();
            let name = path.file_name().unwrap().as_encoded_bytes();
            let found = xattrs::read_child(&dir, name).unwrap().pairs;
            assert!(found.is_empty(), "{with_xattrs} {path:?}: {found:?}");
            assert_eq!(mode(&path), if path.is_dir() { 0o755 } else { 0o640 }, "{path:?}");
        }
        std::fs::remove_dir_all(place.target.join("d")).unwrap();
        std::fs::remove_file(place.target.join("top")).unwrap();
    }
}

#[test]
fn what_is_private_is_private_while_it_is_being_restored() {
    for is_there in [false, true] {
        let mut world = World::default();
        let old = noise(20 << 20, 1);
        let mut new = old.clone();
        new[5 << 20] ^= 1;
        new[15 << 20] ^= 1;
        let mut disk = world.file("disk", &new);
        disk.mode = 0o600;
        let mut home = world.dir("home", vec![disk]);
        home.mode = 0o700;
        let origin = world.origin(vec![home]);
        let mut place = Place::new();
        if is_there {
            place.put("home/disk", &old);
        }
        (place.options.workers, place.options.gap_bytes) = (1, 0);
        if !is_there {
            place.options.selection.subpath = Some(b"/home".to_vec());
        }
        let directory = if is_there { place.target.join("home") } else { place.target.clone() };
        let (looked, reads) = (directory.clone(), Arc::new(AtomicUsize::new(0)));
        let count = Arc::clone(&reads);
        world.on_read = Some(Box::new(move || {
            assert_eq!(mode(&looked) & 0o077, 0);
            // By the second read, part of the first has been written.
            if count.fetch_add(1, Ordering::Relaxed) > 0 {
                assert_eq!(mode(&looked.join("disk")) & 0o077, 0);
            }
        }));
        let summary = world.restore(&origin, &place.options).unwrap();
        assert!(reads.load(Ordering::Relaxed) > 1);
        assert_eq!(summary.kind(), None, "{summary:?}");
        assert_eq!((mode(&directory), mode(&directory.join("disk"))), (0o700, 0o600));
        assert!(std::fs::read(directory.join("disk")).unwrap() == new);
    }
}

#[test]
fn powers_come_back_unless_the_snapshot_is_not_trusted_or_they_would_be_somebody_elses() {
    let mut world = World::default();
    let mut program = world.file("su", b"#!");
    program.mode = 0o4755;
    let mut device = entry("null", EntryKind::CharDev);
    device.device = Some((1, 3));
    let origin = world.origin(vec![program.clone(), device]);
    let place = Place::new();
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!(mode(&place.target.join("su")), 0o4755);
    assert!(place.has("null") || !is_root() || !summary.failed.is_empty(), "{summary:?}");
    let place = Place::new();
    world.is_untrusted = true;
    let summary = world.restore(&origin, &place.options).unwrap();
    world.is_untrusted = false;
    assert_eq!(mode(&place.target.join("su")), 0o755);
    assert!(!place.has("null") && summary.refused == 1);
    assert!(summary.warnings.iter().any(|text| text.contains("not trusted")), "{summary:?}");
    // Created by another user, it would run as the wrong one.
    program.uid += 1;
    let origin = world.origin(vec![program]);
    let mut place = Place::new();
    place.options.owners.mode = OwnerMode::None;
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(mode(&place.target.join("su")), 0o755);
}

#[test]
#[ignore = "system"]
fn immutable_files_and_directories_are_restored_again_and_leave_nothing_behind() {
    let place = Place::new();
    place.put("probe", b"");
    let probe = File::open(place.target.join("probe")).unwrap();
    if flags::set(&probe, flags::IMMUTABLE).is_err() || flags::set(&probe, 0).is_err() {
        testutils::skip::skip("no file can be made immutable here");
        return;
    }
    std::fs::remove_file(place.target.join("probe")).unwrap();
    let mut world = World::default();
    let mut entries = Vec::new();
    for (name, bits) in [("i", flags::IMMUTABLE), ("log", flags::APPEND), ("same", flags::IMMUTABLE)] {
        let mut file = world.file(name, &noise(200_000, 3));
        (file.flags, file.hardlink) = (bits, (name != "log").then_some((1, 7)));
        entries.push(file);
    }
    let mut dir = world.dir("d", entries);
    dir.flags = flags::IMMUTABLE;
    let origin = world.origin(vec![dir]);
    let set = |path: &str, bits| flags::set(File::open(place.target.join(path)).unwrap(), bits).unwrap();
    let get = |path: &str| flags::get(File::open(place.target.join(path)).unwrap()).unwrap() & flags::LOCKING;
    for round in 0..3 {
        let summary = world.restore(&origin, &place.options).unwrap();
        let found = (get("d"), get("d/i"), get("d/log"));
        let (names, files) = (place.names(), ["d/i", "d/log", "d/same"].map(|path| place.read(path)));
        ["d", "d/i", "d/log"].into_iter().for_each(|path| set(path, 0));
        assert_eq!((summary.kind(), summary.warning_count), (None, 0), "{round}: {summary:?}");
        assert_eq!(found, (flags::IMMUTABLE, flags::IMMUTABLE, flags::APPEND), "{round}");
        assert!(files.iter().all(|data| *data == noise(200_000, 3)), "{round}");
        assert_eq!(names, ["d", "d/i", "d/log", "d/same"], "{round}");
        if round == 0 {
            std::fs::write(place.target.join("d/i"), b"worse").unwrap();
            std::fs::write(place.target.join("d/log"), b"worse").unwrap();
        } else {
            std::fs::remove_file(place.target.join("d/log")).unwrap();
        }
        ["d", "d/i"].into_iter().for_each(|path| set(path, flags::IMMUTABLE));
    }
    ["d", "d/i"].into_iter().for_each(|path| set(path, 0));
}

#[test]
fn files_that_share_an_old_number_are_linked_only_if_they_are_one() {
    let mut world = World::default();
    let mut entries = Vec::new();
    for (name, data, mode) in
        [("a", &b"first"[..], 0o640), ("b", b"other", 0o640), ("c", b"", 0o600), ("d", b"", 0o644)]
    {
        let mut file = world.file(name, data);
        (file.hardlink, file.mode) = (Some((1, 2)), mode);
        entries.push(file);
    }
    let origin = world.origin(entries);
    let place = Place::new();
    world.restore(&origin, &place.options).unwrap();
    assert_eq!((place.read("a"), place.read("b")), (b"first".to_vec(), b"other".to_vec()));
    assert_eq!((mode(&place.target.join("c")), mode(&place.target.join("d"))), (0o600, 0o644));
    assert!(place.names().iter().all(|name| place.target.join(name).metadata().unwrap().nlink() == 1));
    if is_root() {
        chown(place.target.join("a"), Some(4321), None).unwrap();
        world.restore(&origin, &place.options).unwrap();
        assert_eq!(place.target.join("a").metadata().unwrap().uid(), 0);
    }
}

#[test]
#[ignore = "system"]
fn an_owner_that_cannot_be_set_makes_the_restore_partial() {
    if !is_root() {
        testutils::skip::skip("only root gives files away");
        return;
    }
    let mut world = World::default();
    let (mut file, mut dir) = (world.file("f", b"x"), world.dir("d", vec![]));
    // Nobody has this number, so that no system takes it.
    (file.uid, dir.gid) = (u32::MAX, u32::MAX);
    let entries = vec![file, dir, world.file("fine", b"x")];
    let origin = world.origin(entries);
    let mut place = Place::new();
    let summary = world.restore(&origin, &place.options).unwrap();
    let named: Vec<&str> = summary.incomplete.iter().map(|entry| entry.path.as_str()).collect();
    assert_eq!((named, summary.incomplete_count), (vec!["/d", "/f"], 2), "{summary:?}");
    assert!(summary.incomplete[0].why.contains("cannot set the owner"), "{summary:?}");
    assert_eq!(summary.kind(), Some(ErrorKind::Partial));
    place.options.owners.mode = OwnerMode::None;
    assert_eq!(world.restore(&origin, &place.options).unwrap().kind(), None, "owners were not asked for");
}

#[test]
fn mapping_to_an_unknown_user_or_group_is_refused() {
    let mut world = World::default();
    let origin = world.origin(vec![entry("a", EntryKind::File)]);
    for (user, group, is_known) in [("nosuch", "7", false), ("7", "nosuch", false), ("root", "4321", true)] {
        let mut place = Place::new();
        place.options.owners.users = vec![("root".into(), user.into())];
        place.options.owners.groups = vec![("root".into(), group.into())];
        let refusal = world.plan(&origin, &place.options).err().map(|error| error.kind());
        assert_eq!(refusal, (!is_known).then_some(ErrorKind::Usage));
    }
}

#[test]
#[ignore = "system"]
fn root_also_restores_devices_and_owners() {
    if testutils::skip::has_root() {
        powers_come_back_unless_the_snapshot_is_not_trusted_or_they_would_be_somebody_elses();
        files_that_share_an_old_number_are_linked_only_if_they_are_one();
    }
}
