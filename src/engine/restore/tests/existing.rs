//! Tests with existing files at the target: kept, compared, changed in place, removed; and nothing outside
//! is touched.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt, symlink};
use std::path::Path;

use super::world::{Place, World, entry, noise};
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::options::{OverwriteMode, RestoreOptions};
use crate::sys::capabilities::times::KernelTime;

#[test]
fn the_overwrite_matrix() {
    let snapshot = b"the snapshot's text";
    let other = b"quite another text!";
    // Existing contents, whether the modification time matches, the mode, and whether the snapshot's text is
    // the result.
    let cases: [(&[u8], bool, OverwriteMode, bool); 11] = [
        (other, true, OverwriteMode::Never, false),
        (other, false, OverwriteMode::Never, false),
        (other, true, OverwriteMode::IfChanged, true),
        (other, false, OverwriteMode::IfChanged, true),
        (b"short", true, OverwriteMode::IfChanged, true),
        (other, true, OverwriteMode::ByTime, false),
        (other, false, OverwriteMode::ByTime, true),
        (other, true, OverwriteMode::Always, true),
        (other, false, OverwriteMode::Always, true),
        (snapshot, true, OverwriteMode::Always, true),
        (b"much longer than what the snapshot has", false, OverwriteMode::Always, true),
    ];
    for (there, same_time, overwrite, becomes) in cases {
        let (world, origin) = World::of(&[("f", snapshot), ("new", b"new")]);
        let mut place = Place::new();
        place.put("f", there);
        if same_time {
            place.set_time("f");
        }
        place.options.overwrite = overwrite;
        let summary = world.restore(&origin, &place.options).unwrap();
        assert_eq!(summary.kind(), None, "{summary:?}");
        let expected: &[u8] = if becomes { snapshot } else { there };
        assert_eq!(place.read("f"), expected, "{overwrite:?} {same_time}");
        assert_eq!(place.read("new"), b"new");
        assert_eq!(summary.kept, u64::from(overwrite == OverwriteMode::Never));
        assert_eq!(place.names(), ["f", "new"]);
    }
}

#[test]
fn what_the_snapshot_does_not_have_whole_replaces_nothing() {
    let mut world = World::default();
    let mut entries =
        vec![world.file("new", &[0; 9]), world.file("old", &[0; 9]), world.file("same", &[0; 9])];
    entries.iter_mut().for_each(|entry| entry.fault = Some("zeros replace 9 B of lost data".into()));
    let origin = world.origin(entries);
    for overwrite in [OverwriteMode::IfChanged, OverwriteMode::Always] {
        let place = Place::new();
        place.put("old", b"the good contents");
        place.put("same", b"good text");
        place.set_time("same");
        let options = RestoreOptions { overwrite, ..place.options.clone() };
        let summary = world.restore(&origin, &options).unwrap();
        assert_eq!(summary.kind(), Some(ErrorKind::Partial));
        assert_eq!(summary.refused + summary.incomplete_count, 3, "{summary:?}");
        assert_eq!(place.read("old"), b"the good contents");
        assert_eq!(place.read("same"), b"good text");
        assert_eq!(place.read("new"), [0; 9]);
    }
}

#[test]
fn an_unchanged_tree_is_neither_fetched_nor_written() {
    let (world, origin) = World::of(&[("a", &noise(300_000, 1)), ("b", b"b")]);
    let mut place = Place::new();
    world.restore(&origin, &place.options).unwrap();
    let before = world.fetched_bytes();
    let ctime = place.target.join("a").metadata().unwrap().ctime_nsec();
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!((summary.unchanged, summary.files, summary.requests), (2, 0, 0), "{summary:?}");
    assert_eq!(world.fetched_bytes(), before);
    assert_eq!(place.target.join("a").metadata().unwrap().ctime_nsec(), ctime);
    place.options.overwrite = OverwriteMode::Always;
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!((summary.unchanged, summary.files, summary.requests), (2, 0, 0), "{summary:?}");
}

#[test]
fn metadata_alone_is_repaired_without_fetching() {
    let (world, origin) = World::of(&[("a", b"text")]);
    let place = Place::new();
    world.restore(&origin, &place.options).unwrap();
    let path = place.target.join("a");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o777)).unwrap();
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!((summary.requests, summary.unchanged), (0, 1));
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o7777, 0o640);
}

#[test]
fn only_the_chunks_that_differ_are_fetched() {
    for (size, change) in [(1 << 20, 0), (24 << 20, 0), (1 << 20, 1), (24 << 20, 2)] {
        let data = noise(size, 7);
        let (world, origin) = World::of(&[("disk", &data)]);
        let place = Place::new();
        let mut old = data.clone();
        match change {
            0 => old[size / 2] ^= 1,
            1 => drop(old.splice(0..0, b"something put in front".iter().copied())),
            _ => old.truncate(size - 5000),
        }
        place.put("disk", &old);
        let ino = place.target.join("disk").metadata().unwrap().ino();
        let summary = world.restore(&origin, &place.options).unwrap();
        assert_eq!(summary.kind(), None, "{summary:?}");
        assert_eq!(place.read("disk"), data, "{size} {change}");
        assert!(world.fetched_bytes() < 300_000, "{size} {change}: {}", world.fetched_bytes());
        assert!(summary.reused_bytes as usize > size - 50_000, "{summary:?}");
        let is_same = place.target.join("disk").metadata().unwrap().ino() == ino;
        assert_eq!(is_same, size > 16 << 20, "large files are changed where they lie");
        assert_eq!(place.names(), ["disk"]);
    }
}

#[test]
fn a_file_with_a_name_outside_the_target_is_not_written_through() {
    let (world, origin) = World::of(&[("f", b"the snapshot's")]);
    let place = Place::new();
    place.put("f", b"shared");
    std::fs::hard_link(place.target.join("f"), place.base.join("outside")).unwrap();
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(place.read("f"), b"the snapshot's");
    assert_eq!(std::fs::read(place.base.join("outside")).unwrap(), b"shared");
}

#[test]
fn a_link_in_the_way_is_replaced_and_never_followed() {
    let mut world = World::default();
    let file = world.file("f", b"inside");
    let plain = world.file("g", b"inside too");
    let entries = vec![world.dir("d", vec![file]), plain];
    let origin = world.origin(entries);
    let place = Place::new();
    let outside = place.base.join("outside");
    std::fs::create_dir_all(&outside).unwrap();
    std::fs::create_dir_all(&place.target).unwrap();
    std::fs::write(outside.join("f"), b"untouched").unwrap();
    symlink(&outside, place.target.join("d")).unwrap();
    symlink(outside.join("f"), place.target.join("g")).unwrap();
    let mut options = place.options.clone();
    options.overwrite = OverwriteMode::Never;
    world.restore(&origin, &options).unwrap();
    assert!(place.target.join("d").is_symlink() && place.target.join("g").is_symlink());
    let mut options = place.options.clone();
    options.delete = true;
    options.verify = true;
    let summary = world.restore(&origin, &options).unwrap();
    assert_eq!(summary.kind(), None, "{summary:?}");
    assert_eq!((place.read("d/f"), place.read("g")), (b"inside".to_vec(), b"inside too".to_vec()));
    assert!(!place.target.join("d").is_symlink());
    assert_eq!(std::fs::read(outside.join("f")).unwrap(), b"untouched");
}

#[test]
fn a_full_directory_in_the_way_of_a_file_goes_only_with_delete() {
    let (world, origin) = World::of(&[("x", b"file"), ("y", b"file")]);
    let mut place = Place::new();
    place.put("x/kept", b"1");
    std::fs::create_dir_all(place.target.join("y")).unwrap();
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!((summary.refused, summary.kind()), (1, Some(ErrorKind::Partial)), "{summary:?}");
    assert_eq!((place.read("x/kept"), place.read("y")), (b"1".to_vec(), b"file".to_vec()));
    place.options.delete = true;
    assert_eq!(world.restore(&origin, &place.options).unwrap().kind(), None);
    assert_eq!(place.read("x"), b"file");
}

#[test]
fn delete_removes_what_the_snapshot_does_not_have_and_nothing_outside() {
    let mut world = World::default();
    let file = world.file("f", b"f");
    let data = world.dir("data", vec![file]);
    let entries = vec![world.dir("srv", vec![data])];
    let mut origin = world.origin(entries);
    origin.sources = vec!["/srv/data".into()];
    let mut place = Place::new();
    place.put("srv/data/extra/deep", b"x");
    place.put("srv/data/old", b"x");
    place.put("srv/data/keep.log", b"x");
    place.put("srv/beside", b"x");
    place.put("top", b"x");
    std::fs::create_dir_all(place.base.join("outside/sub")).unwrap();
    std::fs::write(place.base.join("outside/sub/file"), b"x").unwrap();
    symlink(place.base.join("outside"), place.target.join("srv/data/link")).unwrap();
    place.options.delete = true;
    place.options.selection.exclude = vec!["*.log".into()];
    let plan = world.plan(&origin, &place.options).unwrap();
    assert_eq!(plan.counts().delete, 3);
    assert!(place.has("srv/data/old"), "planning removed something");
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!(summary.deleted, 3, "{summary:?}");
    let left = ["srv", "srv/beside", "srv/data", "srv/data/f", "srv/data/keep.log", "top"];
    assert_eq!(place.names(), left);
    assert!(place.base.join("outside/sub/file").exists());
}

#[test]
fn an_incomplete_directory_of_the_snapshot_deletes_nothing() {
    let mut world = World::default();
    let mut dir = world.dir("d", vec![]);
    dir.fault = Some("permission denied".into());
    let origin = world.origin(vec![dir]);
    let mut place = Place::new();
    place.put("d/precious", b"x");
    place.options.delete = true;
    let summary = world.restore(&origin, &place.options).unwrap();
    assert!(place.has("d/precious"));
    assert!(summary.incomplete[0].why.contains("incomplete in the snapshot"), "{summary:?}");
}

#[test]
fn an_interrupted_restore_goes_on_where_it_stopped() {
    for overwrite in [OverwriteMode::Never, OverwriteMode::IfChanged, OverwriteMode::Always] {
        let mut world = World::default();
        let files = (0..40u8).map(|n| world.file(&format!("f{n:02}"), &noise(100_000, n))).collect();
        let empty = entry("empty", EntryKind::File);
        let entries = vec![world.dir("d", files), empty];
        let origin = world.origin(entries);
        let mut place = Place::new();
        (place.options.overwrite, place.options.workers, place.options.gap_bytes) = (overwrite, 1, 0);
        world.interrupt_after = Some((3, Interrupt::default()));
        let stopped = world.restore(&origin, &place.options).unwrap_err();
        assert_eq!(stopped.kind(), ErrorKind::Interrupted);
        let first = world.fetched_bytes();
        assert!(first < 4_000_000);
        world.interrupt_after = None;
        let summary = world.restore(&origin, &place.options).unwrap();
        assert!(summary.resumed && summary.kind().is_none(), "{summary:?}");
        assert!(summary.unchanged > 0, "nothing was found finished: {summary:?}");
        assert!(world.fetched_bytes() < 4_000_000 + 2 * 600_000, "{}", world.fetched_bytes());
        for n in 0..40u8 {
            assert_eq!(place.read(&format!("d/f{n:02}")), noise(100_000, n), "{overwrite:?}");
        }
        assert_eq!(place.names().len(), 42);
    }
}

#[test]
fn a_resumed_restore_tells_what_a_person_has_closed_from_what_it_has_left_private() {
    for overwrite in [OverwriteMode::IfChanged, OverwriteMode::Never] {
        let mut world = World::default();
        let mut open_dir = |name: &str, seed| {
            let file = TreeEntry { mode: 0o644, ..world.file("file", &noise(200_000, seed)) };
            TreeEntry { mode: 0o755, ..world.dir(name, vec![file]) }
        };
        let entries = vec![open_dir("new", 1), open_dir("old", 2)];
        let origin = world.origin(entries);
        let place = Place::new();
        place.put("old/letter", b"in no snapshot");
        let set_mode =
            |path: &Path, mode| std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
        [place.target.parent().unwrap(), &place.target].iter().for_each(|dir| set_mode(dir, 0o755));
        set_mode(&place.target.join("old/letter"), 0o644);
        KernelTime::now().wait_until_past();
        let options = RestoreOptions { overwrite, workers: 1, gap_bytes: 0, ..place.options.clone() };
        world.interrupt_after = Some((1, Interrupt::default()));
        world.restore(&origin, &options).unwrap_err();
        world.interrupt_after = None;
        set_mode(&place.target.join("old"), 0o700);

        assert!(world.restore(&origin, &options).unwrap().resumed);
        let modes = ["new", "new/file", "old", "old/letter"]
            .map(|path| place.target.join(path).metadata().unwrap().mode() & 0o777);
        let (old, letter) = if overwrite.may_keep() { (0o700, 0o644) } else { (0o755, 0o600) };
        assert_eq!(modes, [0o755, 0o644, old, letter], "{overwrite:?}");
    }
}

#[test]
fn a_file_left_half_written_by_a_crash_is_made_whole_even_where_nothing_may_be_overwritten() {
    let (mut world, origin) = World::of(&[("a", &noise(200_000, 1)), ("b", b"theirs?")]);
    let mut place = Place::new();
    place.put("b", b"mine");
    (place.options.overwrite, place.options.workers, place.options.gap_bytes) = (OverwriteMode::Never, 1, 0);
    world.interrupt_after = Some((1, Interrupt::default()));
    world.restore(&origin, &place.options).unwrap_err();
    // As after kill -9: the file has its name and full length, but only half its contents.
    place.put("a", &vec![0; 200_000]);
    world.interrupt_after = None;
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(place.read("a"), noise(200_000, 1));
    assert_eq!(place.read("b"), b"mine");
}

#[test]
fn verifying_reads_files_that_look_unchanged_and_leaves_right_ones_untouched() {
    let (world, origin) = World::of(&[("evil", b"good"), ("fine", b"fine"), ("new", b"new")]);
    let place = Place::new();
    for (name, data) in [("evil", b"EVIL"), ("fine", b"fine")] {
        place.put(name, data);
        place.set_time(name);
        std::fs::set_permissions(place.target.join(name), PermissionsExt::from_mode(0o640)).unwrap();
    }
    let changed = || {
        let stat = place.target.join("fine").metadata().unwrap();
        (stat.ctime(), stat.ctime_nsec())
    };
    let before = changed();
    let mut options = place.options.clone();
    options.verify = true;
    let summary = world.restore(&origin, &options).unwrap();
    assert_eq!((summary.kind(), summary.verified), (None, Some(3)), "{summary:?}");
    assert_eq!((place.read("evil"), place.read("new")), (b"good".to_vec(), b"new".to_vec()));
    assert_eq!(changed(), before);
}

#[test]
fn a_resumed_restore_that_may_not_overwrite_keeps_what_the_user_wrote_in_between() {
    let data = noise(200_000, 1);
    let torn = [&data[..70_001], &[0; 129_999]].concat();
    // Contents and mode at the target, whether the file is restored, and whether it is reported.
    for (found, mode, is_restored, refused) in [
        (&b"mine"[..], 0o644, false, 0),
        (b"mine", 0o600, false, 0),
        (&noise(200_000, 2), 0o644, false, 0),
        (&noise(200_000, 2), 0o600, false, 1),
        (&data[..100], 0o644, false, 1),
        (&data[..100], 0o600, true, 0),
        (b"", 0o600, true, 0),
        (&torn, 0o600, true, 0),
    ] {
        let (mut world, origin) = World::of(&[("a", &data), ("b", b"theirs")]);
        let place = Place::new();
        let options = RestoreOptions { overwrite: OverwriteMode::Never, workers: 1, ..place.options.clone() };
        world.interrupt_after = Some((1, Interrupt::default()));
        world.restore(&origin, &options).unwrap_err();
        place.put("a", found);
        std::fs::set_permissions(place.target.join("a"), PermissionsExt::from_mode(mode)).unwrap();
        symlink("a", place.target.join("b")).unwrap();
        world.interrupt_after = None;
        assert_eq!(world.restore(&origin, &options).unwrap().refused, refused);
        assert!(place.read("a") == if is_restored { &data } else { found }, "{} {mode:o}", found.len());
        assert!(place.target.join("b").is_symlink());
    }
}

#[test]
fn a_file_that_was_finished_before_a_reboot_and_is_shorter_now_is_not_overwritten() {
    let data = noise(200_000, 1);
    let (mut world, origin) = World::of(&[("a", &data), ("b", b"theirs")]);
    let place = Place::new();
    let options = RestoreOptions { overwrite: OverwriteMode::Never, workers: 1, ..place.options.clone() };
    world.interrupt_after = Some((1, Interrupt::default()));
    world.restore(&origin, &options).unwrap_err();
    let journal =
        std::fs::read_dir(options.state_dir.join("restores")).unwrap().next().unwrap().unwrap().path();
    let done = |path: &str| {
        format!(
            "done {} 200000 0 0\n",
            crate::base::hex::encode(&crate::restore::previous::journal::path_hash(path.as_bytes()))
        )
    };
    let lines = std::fs::read_to_string(&journal).unwrap().replace("boot ", "boot earlier-");
    std::fs::write(&journal, lines + &done("a") + &done("/a")).unwrap();
    place.put("a", &data[..100]);
    std::fs::set_permissions(place.target.join("a"), PermissionsExt::from_mode(0o600)).unwrap();
    world.interrupt_after = None;
    assert_eq!((world.restore(&origin, &options).unwrap().refused, place.read("a").len()), (1, 100));
}
