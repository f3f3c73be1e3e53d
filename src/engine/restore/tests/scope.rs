//! Tests that a restore brings back all that was requested, and nothing else.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt, symlink};

use super::world::{Place, TIME, World, link, noise};
use crate::base::error_kind::ErrorKind;
use crate::base::monitor::Interrupt;
use crate::repo::tree::OmittedEntries;
use crate::restore::options::{OverwriteMode, RestoreOptions, RestoreSelection};
use crate::restore::source::SnapshotToRestore;

/// `/srv/www/{site/index,other}`, `/home -> var/home`, `/var/home/ann/notes `.
fn sample() -> (World, SnapshotToRestore) {
    let mut world = World::default();
    let (index, other) = (world.file("index", b"v1"), world.file("other", b"other"));
    let site = world.dir("site", vec![index]);
    let www = world.dir("www", vec![site, other]);
    let notes = world.file("notes ", b"notes");
    let ann = world.dir("ann", vec![notes]);
    let home = world.dir("home", vec![ann]);
    let entries = vec![world.dir("srv", vec![www]), link("home", b"var/home"), world.dir("var", vec![home])];
    let origin = world.origin(entries);
    (world, origin)
}

/// Permission bits and time of a directory below the target.
fn facts(place: &Place, path: &str) -> (u32, i64) {
    let stat = place.target.join(path).metadata().unwrap();
    (stat.permissions().mode() & 0o7777, stat.mtime())
}

#[test]
fn directories_above_what_is_asked_for_are_followed_and_left_alone() {
    let (world, origin) = sample();
    for by_pattern in [false, true] {
        let mut place = Place::new();
        place.put("big/www/newer", b"newer");
        symlink("big", place.target.join("srv")).unwrap();
        std::fs::set_permissions(place.target.join("big"), PermissionsExt::from_mode(0o710)).unwrap();
        let before = facts(&place, "srv");
        if by_pattern {
            place.options.selection.include = vec!["/srv/www/site".into()];
        } else {
            place.options.selection.paths = vec![b"//srv/www//site/".to_vec()];
        }
        let summary = world.restore(&origin, &place.options).unwrap();
        assert_eq!(summary.kind(), None, "{summary:?}");
        assert!(place.target.join("srv").is_symlink());
        assert_eq!(facts(&place, "srv"), before);
        assert_eq!(place.read("big/www/site/index"), b"v1");
        assert_eq!(facts(&place, "big/www/site"), (0o755, TIME.seconds));
        assert!(place.has("big/www/newer") && !place.has("big/www/other") && !place.has("var"));
    }
}

#[test]
fn directories_above_a_source_are_nobodys_business_either() {
    let (world, mut origin) = sample();
    origin.sources = vec!["/srv/www/site".into()];
    let place = Place::new();
    place.put("srv/beside", b"x");
    std::fs::set_permissions(place.target.join("srv"), PermissionsExt::from_mode(0o710)).unwrap();
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(facts(&place, "srv").0, 0o710);
    // A missing directory is created as in the snapshot.
    assert_eq!(facts(&place, "srv/www"), (0o755, TIME.seconds));
}

#[test]
fn a_link_on_the_way_that_leads_out_costs_what_lies_behind_it_and_nothing_else() {
    let (world, origin) = sample();
    let mut place = Place::new();
    std::fs::create_dir_all(place.base.join("outside/www")).unwrap();
    std::fs::create_dir_all(&place.target).unwrap();
    symlink("../outside", place.target.join("srv")).unwrap();
    place.options.selection.paths = vec![b"/srv/www/site".to_vec(), b"/var/home".to_vec()];
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!(summary.kind(), Some(ErrorKind::Partial), "{summary:?}");
    assert!(summary.refusals[0].why.contains("points outside the target"), "{summary:?}");
    assert_eq!(place.read("var/home/ann/notes "), b"notes");
    assert_eq!(place.base.join("outside/www").read_dir().unwrap().count(), 0);
}

#[test]
fn paths_through_a_link_of_the_snapshot_and_names_that_end_in_a_blank_are_found() {
    let (world, origin) = sample();
    let place = Place::new();
    let mut options = place.options.clone();
    options.selection.paths = vec![b"/home/ann/notes ".to_vec()];
    world.restore(&origin, &options).unwrap();
    assert_eq!(place.read("var/home/ann/notes "), b"notes");
    let place = Place::new();
    options = place.options.clone();
    options.selection.subpath = Some(b"/home/ann".to_vec());
    world.restore(&origin, &options).unwrap();
    assert_eq!(place.read("notes "), b"notes");
    // Requesting a link restores the link, and says where the directory is.
    options.selection.subpath = Some(b"/home".to_vec());
    let summary = world.restore(&origin, &options).unwrap();
    assert!(
        summary.warnings.iter().any(|text| text.contains("the directory is at /var/home")),
        "{summary:?}"
    );
}

#[test]
fn nothing_found_is_an_error_and_never_an_empty_restore() {
    let (world, origin) = sample();
    let place = Place::new();
    let mut options = place.options.clone();
    options.selection.paths = vec![b"/srv/wwv".to_vec()];
    let error = world.restore(&origin, &options).unwrap_err();
    assert_eq!(error.to_string(), "the snapshot has no /srv/wwv; it has /srv/www");
    assert_eq!(error.kind().exit_status(), 2);
    options = place.options.clone();
    options.selection.include = vec!["*.typo".into()];
    assert_eq!(world.restore(&origin, &options).unwrap_err().kind().exit_status(), 2);
    options.selection.include = vec![];
    options.selection.exclude = vec!["*".into()];
    assert_eq!(world.restore(&origin, &options).unwrap_err().kind().exit_status(), 2);
    assert!(!place.target.exists(), "something was made");
    options.selection.exclude = vec![];
    options.selection.include = vec!["*.typo".into(), "index".into()];
    let summary = world.restore(&origin, &options).unwrap();
    assert_eq!((summary.kind(), &summary.unmatched[..]), (Some(ErrorKind::Partial), &["*.typo".into()][..]));
    assert_eq!(place.read("srv/www/site/index"), b"v1");
}

#[test]
fn deleting_stays_within_what_was_asked_for_and_spares_what_is_excluded() {
    let (world, origin) = sample();
    let mut place = Place::new();
    for stray in ["stray", "srv/stray", "srv/www/site/stray", "srv/www/site/deep/down/a.log"] {
        place.put(stray, b"x");
    }
    place.put("srv/www/site/deep/down/a.txt", b"x");
    place.options.delete = true;
    place.options.selection.paths = vec![b"/srv/www/site".to_vec()];
    place.options.selection.exclude = vec!["*.log".into()];
    let summary = world.restore(&origin, &place.options).unwrap();
    assert_eq!((summary.kind(), summary.deleted), (None, 2), "{summary:?}");
    assert!(place.has("stray") && place.has("srv/stray") && !place.has("srv/www/site/stray"));
    assert!(place.has("srv/www/site/deep/down/a.log") && !place.has("srv/www/site/deep/down/a.txt"));
}

#[test]
fn deleting_spares_what_the_backup_had_left_out() {
    let mut world = World::default();
    let (cache, data) = (world.dir("cache", vec![]), world.dir("data", vec![]));
    world.left_out.insert(cache.chunks.ids[0], OmittedEntries::everything());
    world.left_out.insert(
        data.chunks.ids[0],
        OmittedEntries { excluded: vec![b"disk.img".to_vec()], ..OmittedEntries::default() },
    );
    let origin = world.origin(vec![cache, data]);
    let mut place = Place::new();
    for path in ["cache/new", "data/disk.img", "data/new"] {
        place.put(path, b"x");
    }
    place.options.delete = true;
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(place.names(), ["cache", "cache/new", "data", "data/disk.img"]);
}

#[test]
fn an_interrupted_restore_of_one_path_says_nothing_about_the_files_at_another() {
    let (mut world, origin) = World::of(&[("a", &noise(300_000, 1)), ("b", b"theirs")]);
    let mut place = Place::new();
    place.put("b", b"mine");
    (place.options.overwrite, place.options.workers, place.options.gap_bytes) = (OverwriteMode::Never, 1, 0);
    place.options.selection.paths = vec![b"/a".to_vec()];
    world.interrupt_after = Some((1, Interrupt::default()));
    world.restore(&origin, &place.options).unwrap_err();
    world.interrupt_after = None;
    place.options.selection.paths = vec![b"/b".to_vec()];
    world.restore(&origin, &place.options).unwrap();
    assert_eq!(place.read("b"), b"mine");
}

#[test]
fn a_link_that_a_source_was_reached_by_is_made_and_takes_the_place_of_nothing() {
    let (world, mut origin) = sample();
    origin.sources = vec!["/var/home/ann".into()];
    let place = Place::new();
    let options = RestoreOptions { delete: true, ..place.options.clone() };
    world.restore(&origin, &options).unwrap();
    assert_eq!(place.read("home/ann/notes "), b"notes");
    // Another machine has a directory there, with somebody's files in it.
    let place = Place::new();
    place.put("home/bob/letter", b"letter");
    let options = RestoreOptions { delete: true, ..place.options.clone() };
    let summary = world.restore(&origin, &options).unwrap();
    assert_eq!((summary.kind(), summary.kept), (None, 1));
    assert_eq!(place.read("home/bob/letter"), b"letter");
    assert_eq!(place.read("var/home/ann/notes "), b"notes");
}

#[test]
fn what_the_backup_could_not_read_is_named_where_it_was_asked_for() {
    let mut world = World::default();
    let mut log = world.file("log", b"half");
    log.fault = Some("it changed while it was read".into());
    let data = world.dir("data", vec![log]);
    let unread = vec![b"closed".to_vec(), b"notes.tmp".to_vec()];
    world
        .left_out
        .insert(data.chunks.ids[0], OmittedEntries { unreadable: unread, ..OmittedEntries::default() });
    let entries = vec![data, world.file("other", b"x")];
    let origin = world.origin(entries);
    let mut place = Place::new();
    place.options.selection.exclude = vec!["*.tmp".into()];
    let summary = world.restore(&origin, &place.options).unwrap();
    let named: Vec<&str> = summary.incomplete.iter().map(|entry| entry.path.as_str()).collect();
    assert_eq!((named, summary.incomplete_count), (vec!["/data/closed", "/data/log"], 2));
    assert_eq!(summary.kind(), Some(ErrorKind::Partial));
    place.options.selection.subpath = Some(b"/data".to_vec());
    assert_eq!(world.plan(&origin, &place.options).unwrap().incomplete().named[0].path, "/closed");
    place.options.selection =
        RestoreSelection { paths: vec![b"/other".to_vec()], ..RestoreSelection::default() };
    assert_eq!(world.restore(&origin, &place.options).unwrap().kind(), None, "it lies elsewhere");
}
