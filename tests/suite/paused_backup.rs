//! A backup that pauses the writers of its files captures those files as they were during the pause.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use engine::backup::guard::QuiesceHook;
use engine::backup::options::BackupSource;
use engine::backup::report::BackupReport;

use crate::attachments::back_up_with;
use crate::trees::tree;
use crate::world::{World, noise};

/// The state of the sources during the pause, and the number of packs at its start and at its end.
#[derive(Default)]
struct PauseObservations {
    files: BTreeMap<OsString, String>,
    packs: [usize; 2],
}

/// Changes files of every kind until it is paused, and again as soon as it resumes.
struct Writer {
    top: PathBuf,
    packs: PathBuf,
    seen: Arc<Mutex<PauseObservations>>,
}

impl Writer {
    fn work(&self, turn: u64) {
        let path = |name: &str| self.top.join(name);
        fs::write(path("small"), turn.to_string()).unwrap();
        File::options()
            .write(true)
            .open(path("large"))
            .unwrap()
            .write_all_at(&noise(20 << 20, turn), 0)
            .unwrap();
        File::options().write(true).open(path("sparse")).unwrap().write_all_at(b"data", turn << 20).unwrap();
        fs::write(path("linked"), noise(100, turn)).unwrap();
        fs::write(path(&format!("many/0-new-{turn}")), "new").unwrap();
        fs::remove_file(path(&format!("many/{turn}"))).unwrap();
        fs::rename(path(&format!("folder-{}", turn - 1)), path(&format!("folder-{turn}"))).unwrap();
    }

    fn count_packs(&self) -> usize {
        if self.packs.exists() { crate::world::files_below(&self.packs).len() } else { 0 }
    }
}

impl QuiesceHook for Writer {
    fn quiesce(&mut self) -> Result<(), String> {
        self.work(1);
        *self.seen.lock().unwrap() =
            PauseObservations { files: tree(&self.top), packs: [self.count_packs(), 0] };
        Ok(())
    }

    fn resume(&mut self) -> Result<Option<String>, String> {
        self.seen.lock().unwrap().packs[1] = self.count_packs();
        self.work(2);
        Ok(None)
    }
}

/// `many` has more entries than the assembler queues behind an unread entry.
fn fill(top: &Path) {
    for folder in ["many", "folder-0"] {
        fs::create_dir_all(top.join(folder)).unwrap();
    }
    (0..20_000).for_each(|number| fs::write(top.join(format!("many/{number}")), "").unwrap());
    for name in ["small", "large", "linked", "folder-0/file"] {
        fs::write(top.join(name), name).unwrap();
    }
    File::create(top.join("sparse")).unwrap().set_len(8 << 20).unwrap();
    fs::hard_link(top.join("linked"), top.join("many/link")).unwrap();
}

fn back_up_writing(world: &World) -> (BackupReport, PauseObservations) {
    let (top, seen) = (world.path("data"), Arc::new(Mutex::new(PauseObservations::default())));
    fill(&top);
    let report = back_up_with(world, BackupSource::Paths(vec![top.clone()]), |resolved| {
        let writer = Writer { top: top.clone(), packs: world.path("repo/packs"), seen: Arc::clone(&seen) };
        Ok(resolved.point_in_time(Box::new(writer)))
    });
    assert_eq!(world.restore(&top, "out", &[]).status, Some(0));
    let seen = std::mem::take(&mut *seen.lock().unwrap());
    assert!(tree(&world.path("out")) == seen.files, "the snapshot is not of the pause");
    (report.unwrap(), seen)
}

#[test]
fn the_snapshot_shows_the_paused_state_and_nothing_is_stored_during_the_pause() {
    let world = World::new();
    let (report, seen) = back_up_writing(&world);
    assert_eq!((report.faults, seen.packs[0]), (0, seen.packs[1]));
    let counts = report.statistics;
    assert_eq!((counts.files_new, counts.files_changed, counts.files_unmodified), (20_006, 0, 0));
    let left = crate::world::files_below(&world.path("cache"));
    assert!(!left.iter().any(|file| file.to_string_lossy().contains("/paused/")), "{left:?}");
}

#[test]
fn without_a_staging_directory_the_pause_lasts_until_the_files_are_read() {
    let world = World::new();
    fs::write(world.path("file"), "").unwrap();
    world.json(&["backup", "--json", world.path("file").to_str().unwrap()]);
    for cache in fs::read_dir(world.path("cache")).unwrap().flatten().filter(|one| one.path().is_dir()) {
        fs::write(cache.path().join("paused"), "in the way").unwrap();
    }
    let (report, _) = back_up_writing(&world);
    assert_eq!((report.faults, report.statistics.files_new), (0, 20_006));
}

/// Reports these files as memory-mapped and, if `is_late`, that it was resumed too early.
struct Mapper {
    inodes: HashSet<u64>,
    is_late: bool,
}

impl QuiesceHook for Mapper {
    fn quiesce(&mut self) -> Result<(), String> {
        Ok(())
    }

    fn resume(&mut self) -> Result<Option<String>, String> {
        Ok(self.is_late.then(|| "too late".into()))
    }

    fn mapped_inodes(&self) -> HashSet<u64> {
        self.inodes.clone()
    }
}

#[test]
fn a_mapped_file_is_read_again_regardless_of_its_timestamps() {
    let world = World::new();
    let file = world.path("mapped");
    fs::write(&file, noise(1000, 1)).unwrap();
    let back_up = |inodes: &[u64], is_late: bool| {
        let guard = || Box::new(Mapper { inodes: inodes.iter().copied().collect(), is_late });
        back_up_with(&world, BackupSource::Paths(vec![file.clone()]), |resolved| {
            Ok(resolved.point_in_time(guard()))
        })
        .unwrap()
    };
    // A file that has just been written is always read again.
    while back_up(&[], false).statistics.read_bytes > 0 {}
    let report = back_up(&[file.metadata().unwrap().ino()], true);
    assert_eq!(
        (report.statistics.read_bytes, report.faults, &report.warnings[..]),
        (1000, 1, &["too late".to_owned()][..])
    );
}
