//! Snapshot attachments are streamed in, listed in the snapshot record and read like any other file. An in-place
//! restore skips them by default.

use std::fs;
use std::io::{self, Read};

use engine::backup::BackupContext;
use engine::backup::error::BackupError;
use engine::backup::options::{BackupOptions, BackupSource};
use engine::backup::prepare::{PreparedSources, prepare};
use engine::backup::report::BackupReport;
use engine::backup::run::backup;
use engine::base::monitor::{Interrupt, NullMonitor};
use engine::base::role::Role;
use engine::crypto::identities::IdentitySet;
use engine::crypto::prompts::{KeyPrompts, NoPrompts};
use engine::filter::FilterOptions;
use engine::repo::config::Config;
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::attachment::{
    AttachedFile, Attachment, AttachmentSink, ContributeError, Contributor, Necessity,
};
use engine::sources::files_cache::IgnoredMetadata;
use engine::store;
use engine::store::client::Client;
use engine::store::options::StoreOptions;
use engine::sys::clock::SystemClock;

use crate::world::{World, make_sample, noise};

fn back_up(
    world: &World,
    source: BackupSource,
    contributors: impl Fn() -> Vec<Box<dyn Contributor>>,
) -> Result<BackupReport, BackupError> {
    back_up_with(world, source, |resolved| resolved.attach(contributors()))
}

/// Backs up by calling the engine directly. `complete` can extend the resolved sources.
pub fn back_up_with(
    world: &World,
    source: BackupSource,
    complete: impl Fn(PreparedSources) -> Result<PreparedSources, BackupError>,
) -> Result<BackupReport, BackupError> {
    loop {
        match try_to_back_up(world, source.clone(), &complete) {
            // A child process of another test inherits our open files, including the job's lock, until it calls exec.
            Err(BackupError::Lock(_)) => std::thread::sleep(std::time::Duration::from_millis(10)),
            result => return result,
        }
    }
}

fn try_to_back_up(
    world: &World,
    source: BackupSource,
    complete: &dyn Fn(PreparedSources) -> Result<PreparedSources, BackupError>,
) -> Result<BackupReport, BackupError> {
    let options = BackupOptions {
        other_disks: Vec::new(),
        source,
        filter: FilterOptions::default(),
        host: "host".into(),
        user: None,
        job: Some("job".into()),
        tags: vec![],
        time: None,
        force: false,
        ignored_metadata: IgnoredMetadata::default(),
        with_atime: false,
        compression_level: 1,
        allow_empty: false,
        threads: 2,
        tool_version: "test".into(),
    };
    let store = store::open(world.path("repo").to_str().unwrap(), false, &StoreOptions::default()).unwrap();
    let client = Client::new(store).unwrap();
    let config = Config::load(&client).unwrap();
    let prompts: std::sync::Arc<dyn KeyPrompts> = std::sync::Arc::new(NoPrompts);
    let secret = fs::read(world.path("identity")).unwrap();
    let identities = IdentitySet::parse(&secret, "identity", &prompts).unwrap();
    let paths =
        LocalPaths { cache: world.path("cache"), state: world.path("state"), monitor: Default::default() };
    let repository = Repository::open(client, config, &identities, Role::Writer, None, paths).unwrap();
    let interrupt = Interrupt::default();
    let context = BackupContext { monitor: &NullMonitor, interrupt: &interrupt, clock: &SystemClock };
    backup(repository, &options, complete(prepare(&options)?)?, &context)
}

/// An attachment with these files.
struct FixedFiles(Attachment, Vec<(String, Vec<u8>)>);

impl Contributor for FixedFiles {
    fn attachment(&self) -> Attachment {
        self.0.clone()
    }

    fn necessity(&self) -> Necessity {
        Necessity::Required
    }

    fn contribute(
        &mut self,
        _: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        for (path, content) in self.1.drain(..) {
            let file = AttachedFile { path, ..AttachedFile::default() };
            sink.put(file, &mut content.as_slice()).map_err(|error| ContributeError(error.to_string()))?;
        }
        Ok(())
    }
}

fn fixed_files(name: &str, files: &[(&str, &[u8])]) -> Box<dyn Contributor> {
    let attachment = Attachment {
        kind: "system".into(),
        name: name.into(),
        path: format!("/.lifeboat/{name}"),
        ..Attachment::default()
    };
    let files = files.iter().map(|(path, content)| ((*path).to_owned(), content.to_vec())).collect();
    Box::new(FixedFiles(attachment, files))
}

/// Contributes all of `good`, then `bytes` bytes of `bad`, and then fails.
struct Failing {
    necessity: Necessity,
    bytes: usize,
}

impl Contributor for Failing {
    fn attachment(&self) -> Attachment {
        Attachment {
            kind: "database".into(),
            name: "failing".into(),
            path: "/.lifeboat/databases/failing".into(),
            ..Attachment::default()
        }
    }

    fn necessity(&self) -> Necessity {
        self.necessity
    }

    fn contribute(
        &mut self,
        into: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        into.position = Some("0/1".into());
        let file = |path: &str| AttachedFile { path: path.into(), ..AttachedFile::default() };
        sink.put(file("good"), &mut noise(5 << 20, 3).as_slice()).unwrap();
        let mut bad = noise(self.bytes, 4);
        bad.truncate(self.bytes);
        struct FailingReader;
        impl Read for FailingReader {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::Error::other("last words"))
            }
        }
        let error = sink.put(file("bad"), &mut bad.as_slice().chain(FailingReader)).unwrap_err();
        Err(ContributeError(error.to_string()))
    }
}

fn paths(world: &World) -> Vec<String> {
    let run = world.run(&["ls", "--recursive", "latest:/.lifeboat"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    run.stdout.lines().map(str::to_owned).collect()
}

#[test]
fn attachments_are_stored_beside_the_files_and_read_like_them() {
    let world = World::new();
    make_sample(&world.path("source"));
    let large = noise(9 << 20, 7);
    let files: [(&str, &[u8]); 3] = [("a/b/c", b"deep"), ("large", &large), ("empty", b"")];
    let contributors =
        || vec![fixed_files("system", &files), fixed_files("databases/main", &[("dump", b"rows")])];
    let report = back_up(&world, BackupSource::Paths(vec![world.path("source")]), contributors).unwrap();
    assert_eq!(report.faults, 0);
    assert_eq!(report.attachments[0].files[1].bytes, 9 << 20);

    assert!(paths(&world).iter().any(|line| line.ends_with("/.lifeboat/databases/main/dump")));
    assert_eq!(world.run(&["cat", "latest:/.lifeboat/system/a/b/c"]).stdout, "deep");
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
    assert_eq!(world.restore("/.lifeboat/system".as_ref(), "out", &["--verify"]).status, Some(0));
    assert_eq!(fs::read(world.path("out/large")).unwrap(), large);
    let listed = world.json(&["snapshots", "--json"]);
    let record = &listed["snapshots"][0]["attachments"][0];
    assert_eq!((&record["kind"], &record["files"][1]["bytes"]), (&"system".into(), &(9 << 20).into()));
}

#[test]
fn with_attachments_an_unchanged_tree_is_still_not_read_and_nothing_is_stored_twice() {
    let world = World::new();
    make_sample(&world.path("source"));
    std::thread::sleep(std::time::Duration::from_millis(120));
    let source = || BackupSource::Paths(vec![world.path("source")]);
    let large = noise(3 << 20, 8);
    back_up(&world, source(), || vec![fixed_files("system", &[("state", &large)])]).unwrap();
    let second = back_up(&world, source(), || vec![fixed_files("system", &[("state", &large)])]).unwrap();
    assert_eq!((second.statistics.files_changed, second.statistics.files_unmodified), (0, 55));
    assert!(second.statistics.new_bytes < 10_000, "{:?}", second.statistics);
    // A backup without attachments drops them, and still does not reread the other files.
    let third = back_up(&world, source(), Vec::new).unwrap();
    assert_eq!((third.statistics.read_bytes, third.statistics.files_unmodified), (0, 55));
    assert_eq!(world.run(&["ls", "latest:/.lifeboat"]).status, Some(2));
    assert!(third.attachments.is_empty());
    let fourth = back_up(&world, source(), || vec![fixed_files("system", &[("state", b"new")])]).unwrap();
    assert_eq!((fourth.statistics.read_bytes, fourth.statistics.files_unmodified), (3, 55));
    assert_eq!(world.run(&["cat", "latest:/.lifeboat/system/state"]).stdout, "new");
}

#[test]
fn a_snapshot_may_contain_only_attachments() {
    let world = World::new();
    let report =
        back_up(&world, BackupSource::Attachments, || vec![fixed_files("databases/x", &[("d", b"1")])])
            .unwrap();
    assert_eq!(report.statistics.files_new, 1);
    assert_eq!(world.run(&["cat", "latest:/.lifeboat/databases/x/d"]).stdout, "1");
    let listed = world.json(&["snapshots", "--json"]);
    assert_eq!(listed["snapshots"][0]["sources"][0], "/.lifeboat/databases/x");
}

#[test]
fn a_failed_attachment_fails_the_backup_makes_it_partial_or_is_reported() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let run = |necessity| {
        let failing = || Failing { necessity, bytes: 4 << 20 };
        back_up(&world, BackupSource::Paths(vec![world.path("source")]), || vec![Box::new(failing())])
    };
    let error = run(Necessity::Required).unwrap_err().to_string();
    assert!(error.starts_with("database failing: last words; no snapshot was made"), "{error}");
    assert_eq!(world.json(&["snapshots", "--json"])["snapshots"].as_array().unwrap().len(), 0);
    for (necessity, faults) in [(Necessity::Expected, 1), (Necessity::Optional, 0)] {
        let report = run(necessity).unwrap();
        assert_eq!((report.faults, report.warning_count), (faults, 1), "{:?}", report.warnings);
        let record = &report.attachments[0];
        assert_eq!((record.fault.as_deref(), record.position.as_deref()), (Some("last words"), Some("0/1")));
        let found: Vec<&str> = record.files.iter().map(|file| file.path.as_str()).collect();
        assert_eq!(found, ["good"], "half a file is no file");
        assert!(paths(&world).iter().all(|line| !line.contains("bad")));
    }
    assert_eq!(world.run(&["check"]).status, Some(0));
}

#[test]
fn an_in_place_restore_skips_attachments_unless_they_are_selected() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "x").unwrap();
    let contributors = || vec![fixed_files("system", &[("state", b"s")])];
    back_up(&world, BackupSource::Paths(vec![world.path("source")]), contributors).unwrap();
    fs::remove_file(world.path("source/file")).unwrap();
    let run = world.run(&["restore", "latest@host", "--in-place", "--dry-run"]);
    assert!(run.stdout.contains("source/file") && !run.stdout.contains(".lifeboat"), "{run:?}");
    let named = world.run(&["restore", "latest@host:/.lifeboat/system", "--in-place", "--dry-run"]);
    assert!(named.stdout.contains("/.lifeboat/system/state"), "{named:?}");
    let target = world.path("all");
    let run = world.run(&["restore", "latest", "--target", target.to_str().unwrap()]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert_eq!(fs::read(target.join(".lifeboat/system/state")).unwrap(), b"s");
}

#[test]
fn conflicting_attachments_are_refused_before_the_backup_starts() {
    let world = World::new();
    let refused = |contributors: Vec<Box<dyn Contributor>>| {
        let once = std::cell::Cell::new(contributors);
        let complete = |resolved: PreparedSources| resolved.attach(once.take());
        try_to_back_up(&world, BackupSource::Attachments, &complete).unwrap_err().to_string()
    };
    let twice = refused(vec![fixed_files("system", &[]), fixed_files("system/x", &[])]);
    assert!(twice.contains("rename one of them"), "{twice}");
    let outside = refused(vec![fixed_files("../etc", &[])]);
    assert!(outside.contains("not a path below /.lifeboat"), "{outside}");
}
