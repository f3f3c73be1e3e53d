//! Each kind of object is lost, hidden, damaged and planted, and then every operation runs: in a versioned bucket, and
//! on two of three replicas. No operation may make things worse, and afterwards everything is restored.

use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use engine::store::kind::{LockCoverage, ObjectKind};
use serde_json::Value;

use crate::cold_storage::fake::Fake;
use crate::program::{Run, Sandbox, finish};
use crate::releases::releases;
use crate::world::files_below;

pub type Objects = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ObjectFault {
    /// Every version is destroyed.
    Lose,
    /// The object is hidden by a delete marker, or moved away and replaced by a symlink.
    Hide,
    Damage,
    /// Junk is stored under a new key of this kind.
    Plant,
}

const JUNK: &[u8] = b"pay up";
const NAME: &str = "0123456789abcdef0123456789abcdef";

struct KindCase {
    /// A substring of the target object's key.
    victim: &'static str,
    /// The junk object's key, without the prefix.
    planted: String,
    /// Whether the object must be restored.
    is_needed: bool,
    /// The faults for which `check --read-data` exits with status 4.
    noticed: &'static [ObjectFault],
}

fn row(kind: ObjectKind) -> KindCase {
    use ObjectFault::{Damage, Hide, Lose, Plant};
    let row = |victim, planted: &str, noticed| KindCase {
        victim,
        planted: planted.to_owned(),
        is_needed: true,
        noticed,
    };
    let idle = |planted| KindCase { is_needed: false, ..row("idle", planted, &[]) };
    let all = &[Lose, Hide, Damage, Plant];
    match kind {
        ObjectKind::Config => row("config", ".old", &[Lose, Hide, Damage]),
        ObjectKind::Generation => row("00000002", "00000003", all),
        ObjectKind::Slot => row("writer-web1-8428a78e.age", "writer-thief-01234567.age", all),
        ObjectKind::Pack => row("/", &format!("01/{NAME}"), &[Lose, Hide, Damage]),
        ObjectKind::Segment => row("/", NAME, &[Lose, Hide, Damage]),
        ObjectKind::Snapshot => row("db1/", &format!("web1/{NAME}"), all),
        ObjectKind::Session => {
            KindCase { is_needed: false, ..row("idle", &format!("web1/{NAME}"), &[Plant]) }
        }
        ObjectKind::Epoch => row("/000000", "00000099", all),
        ObjectKind::Decision => row("/", NAME, all),
        // `check` only warns about an invalid host note.
        ObjectKind::HostNote => row("web2/00000002", "web1/00000009-0123456789abcdef", &[]),
        // Only a machine that has seen these objects notices their loss. In a bucket, `lock audit` does too.
        ObjectKind::Evidence => row("journal-00000000", "runs/junk/journal-00000000", &[Damage, Plant]),
        ObjectKind::Runbook => row("greet/", "greet/00000002", &[Damage, Plant]),
        ObjectKind::Log => {
            // Junk beside an intact segment blocks no recovery, so it only causes a warning.
            let rival = format!("7723674612090485386/0000000100000000/000000010000000000000009-{NAME}-20-0");
            row("000000010000000000000008-", &rival, &[Lose, Hide, Damage])
        }
        ObjectKind::Barrier => KindCase { noticed: &[], ..row("state", "junk", all) },
        ObjectKind::Probe
        | ObjectKind::Aside
        | ObjectKind::Lookup
        | ObjectKind::Parity
        | ObjectKind::EarlyClaim
        | ObjectKind::Foreign => idle("junk"),
    }
}

/// A repository with objects of every kind, and without garbage.
pub static EVERYTHING: LazyLock<Objects> = LazyLock::new(|| {
    let (site, release) = (Site::new(), &releases()[2]);
    let mut objects = objects_below(&release.join("repository"));
    site.fill("one", &objects);
    site.configure("url = 'one'");
    site.ok("prune");
    objects = objects_below(&site.sandbox.path("one"));
    objects.entry("gc/state".into()).or_insert_with(|| b"{}".to_vec());
    objects
});

pub fn objects_below(dir: &std::path::Path) -> Objects {
    let object = |path: std::path::PathBuf| {
        let key = path.strip_prefix(dir).unwrap().to_str().unwrap().to_owned();
        Some((key, fs::read(path).ok()?))
    };
    files_below(dir).into_iter().filter_map(object).filter(|(key, _)| !key.starts_with("tmp/")).collect()
}

pub struct Site {
    pub sandbox: Sandbox,
}

impl Site {
    pub fn new() -> Self {
        let sandbox = Sandbox::new();
        fs::copy(releases()[2].join("keys/restorer.txt"), sandbox.path("key")).unwrap();
        Self { sandbox }
    }

    pub fn recipient(&self) -> String {
        let identity = fs::read_to_string(self.sandbox.path("key")).unwrap();
        identity.split_whitespace().find(|word| word.starts_with("age1")).unwrap().to_owned()
    }

    pub fn fill(&self, dir: &str, objects: &Objects) {
        for (key, body) in objects {
            let path = self.sandbox.path(dir).join(key);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, body).unwrap();
        }
    }

    pub fn configure(&self, repository: &str) {
        fs::write(self.sandbox.path("lifeboat.toml"), format!("[repository.main]\n{repository}\n")).unwrap();
    }

    /// Runs `line` on the machine whose local files are in `machine`.
    pub fn run_on(&self, machine: &str, line: &str) -> Run {
        let mut command = self.sandbox.command(&line.split(' ').collect::<Vec<_>>());
        command.env("LIFEBOAT_CONFIG", "lifeboat.toml").env("LIFEBOAT_IDENTITY_FILE", "key");
        command.env("LIFEBOAT_STATE_DIR", self.sandbox.path(machine).join("state"));
        command.env("LIFEBOAT_CACHE_DIR", self.sandbox.path(machine).join("cache"));
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        finish(command)
    }

    /// Runs `line` on a machine that has never seen the repository.
    pub fn run(&self, line: &str) -> Run {
        let _ = fs::remove_dir_all(self.sandbox.path("new"));
        let run = self.run_on("new", line);
        assert!(!run.stderr.contains("panicked"), "{line}: {run:?}");
        run
    }

    #[track_caller]
    pub fn ok(&self, line: &str) -> Run {
        let run = self.run(line);
        assert_eq!(run.status, Some(0), "{line}: {}{}", run.stdout, run.stderr);
        run
    }

    /// The user-visible contents of the repository that `options` select, which must be intact.
    #[track_caller]
    pub fn contents(&self, options: &str) -> Value {
        self.ok(&format!("check --read-data{options}"));
        let json = |line: &str| {
            serde_json::from_str::<Value>(&self.ok(&format!("{line} --json{options}")).stdout).unwrap()
        };
        let (snapshots, stats) = (json("snapshots"), json("stats"));
        let of = |one: &Value| serde_json::json!([one["host"], one["time"]]);
        let snapshots: Vec<Value> = snapshots["snapshots"].as_array().unwrap().iter().map(of).collect();
        self.ok(&format!("runbook fetch greet --force --dir fetched{options}"));
        let roster = self.run(&format!("host list{options}")).stdout;
        let hosts: String =
            snapshots.iter().map(|one| format!(" --host={}", one[0].as_str().unwrap())).collect();
        let protected = self
            .run(&format!("forget --keep-last 1 --dry-run --json{hosts}{options}"))
            .stdout
            .matches("protected")
            .count();
        assert!(stats["repository"]["log_files"].as_u64() > Some(0) && protected > 0, "{stats}");
        serde_json::json!([
            snapshots,
            stats["repository"]["log_files"],
            protected,
            roster.contains("retired")
        ])
    }
}

/// The user-visible contents of the undamaged repository.
static INTACT_CONTENTS: LazyLock<Value> = LazyLock::new(|| {
    let site = Site::new();
    site.fill("one", &EVERYTHING);
    site.configure("url = 'one'");
    site.contents("")
});

/// The initial objects, and the key that gets the fault.
fn prepare(kind: ObjectKind, harm: ObjectFault) -> (Objects, String) {
    let (row, mut objects) = (row(kind), EVERYTHING.clone());
    if !row.is_needed {
        objects.insert(format!("{}idle", kind.prefix()), b"nobody needs this".to_vec());
    }
    let is_victim =
        |key: &&String| ObjectKind::of(key) == kind && key.contains(row.victim) && !key.ends_with(".spare");
    let victim = objects.keys().rfind(is_victim).unwrap().clone();
    (objects, if harm == ObjectFault::Plant { format!("{}{}", kind.prefix(), row.planted) } else { victim })
}

fn in_a_bucket(kind: ObjectKind, harm: ObjectFault) {
    let (site, fake, (objects, key)) = (Site::new(), Fake::locking(), prepare(kind, harm));
    let stored = |key: &str| format!("pre/fix/{key}");
    fake.list_in_pages_of(1000);
    let kept = objects.iter().filter(|(name, _)| harm != ObjectFault::Lose || **name != key);
    kept.for_each(|(name, body)| fake.put_behind(&stored(name), body));
    fake.pass(60);
    match harm {
        ObjectFault::Lose => {}
        ObjectFault::Hide => fake.bucket(|bucket| bucket.delete(&stored(&key))),
        ObjectFault::Damage | ObjectFault::Plant => fake.put_behind(&stored(&key), JUNK),
    }
    let url = format!("s3://{}", fake.url());
    site.configure(&format!("url = '{url}'"));
    let checked = site.run("check --read-data");
    assert_eq!(checked.status == Some(4), row(kind).noticed.contains(&harm), "{checked:?}");
    site.run("stats");
    site.run("prune");
    site.run("lock sweep --older-than 0s");
    if harm == ObjectFault::Lose {
        fake.put_behind(&stored(&key), &objects[&key]);
    }
    site.ok("recover --apply");
    assert_eq!(site.contents(""), *INTACT_CONTENTS);
    let current = fake.bucket(|bucket| bucket.current(&stored(&key)).and_then(|one| one.body.clone()));
    if row(kind).is_needed && harm != ObjectFault::Plant && kind != ObjectKind::Segment {
        assert_eq!(current.as_ref(), objects.get(&key));
    }
    site.configure(&format!("url = '{url}&lock=governance&lock-for=30d'"));
    site.ok("lock extend --window 36500d");
    site.ok("lock audit --window 36500d");
    let is_locked = fake.bucket(|bucket| bucket.current(&stored(&key)).map(|one| one.retention.is_some()));
    if harm != ObjectFault::Plant && kind != ObjectKind::Segment {
        assert_eq!(is_locked == Some(true), kind.properties().locking != LockCoverage::Never);
    }
}

/// If the locks are reported as sufficient, then `repair` is enough after the locks of all hidden versions expire.
fn under_locks(kind: ObjectKind, harm: ObjectFault) {
    // The loss of a note silences no alarm, and a slot may have been deleted to remove it.
    let is_let_go = harm == ObjectFault::Hide && [ObjectKind::HostNote, ObjectKind::Slot].contains(&kind);
    if kind.properties().locking == LockCoverage::Never
        || matches!(harm, ObjectFault::Lose | ObjectFault::Plant)
        || is_let_go
    {
        return;
    }
    let (site, fake, (objects, key)) = (Site::new(), Fake::locking(), prepare(kind, harm));
    fake.list_in_pages_of(1000);
    fake.bucket(|bucket| bucket.now = chrono::Utc::now().timestamp() - 3600);
    objects.iter().for_each(|(name, body)| fake.put_behind(&format!("pre/fix/{name}"), body));
    for name in objects.keys().filter(|name| name.strip_suffix(".spare").unwrap_or(name) == key) {
        match harm {
            ObjectFault::Hide => fake.bucket(|bucket| bucket.delete(&format!("pre/fix/{name}"))),
            _ => fake.put_behind(&format!("pre/fix/{name}"), JUNK),
        }
    }
    site.configure(&format!("url = 's3://{}&lock=governance&lock-for=30d'", fake.url()));
    let runs = ["extend", "audit"].map(|verb| site.run(&format!("lock {verb} --window 36500d")));
    if runs.iter().any(|run| run.status == Some(0)) {
        fake.bucket(|bucket| {
            for versions in bucket.objects.values_mut() {
                versions.retain(|one| one.body.is_some() && one.retention.is_some());
            }
            bucket.objects.retain(|_, versions| !versions.is_empty());
        });
        site.ok("repair");
        assert_eq!(site.contents(""), *INTACT_CONTENTS, "{runs:?}");
    }
}

fn on_replicas(kind: ObjectKind, harm: ObjectFault) {
    let (site, (objects, key)) = (Site::new(), prepare(kind, harm));
    ["a", "b", "c"].iter().for_each(|name| site.fill(name, &objects));
    for (name, away) in [("a", "a-away"), ("b", "b-away")] {
        let path = site.sandbox.path(name).join(&key);
        match harm {
            ObjectFault::Lose => fs::remove_file(path).unwrap(),
            ObjectFault::Hide => {
                fs::rename(&path, site.sandbox.path(away)).unwrap();
                std::os::unix::fs::symlink(site.sandbox.path(away), path).unwrap();
            }
            ObjectFault::Damage | ObjectFault::Plant => {
                site.fill(name, &[(key.clone(), JUNK.to_vec())].into())
            }
        }
    }
    let replica = |name: &str| format!("[[repository.main.replica]]\nname = '{name}'\nurl = '{name}'\n");
    site.configure(&format!("url = 'a'\n{}{}", replica("b"), replica("c")));
    site.run("stats");
    site.run("prune");
    let is_data_whole = |dir: &str| {
        let there = objects_below(&site.sandbox.path(dir));
        objects
            .iter()
            .filter(|(key, _)| ObjectKind::of(key).properties().is_data)
            .all(|(key, body)| there.get(key) == Some(body))
    };
    assert!(is_data_whole("c"), "the last good copy is gone");
    if matches!(harm, ObjectFault::Hide | ObjectFault::Plant) {
        // No command deletes files that a person has put there.
        let _ = ["a", "b"].map(|name| fs::remove_file(site.sandbox.path(name).join(&key)));
    }
    let synced = site.run("replica sync --deep");
    if synced.status != Some(0) && kind == ObjectKind::Config {
        // Without this object, a replica looks like an unmounted disk.
        assert!(synced.stderr.contains("`lifeboat replica sync b`"), "{synced:?}");
        site.ok("replica sync primary b");
    } else if synced.status != Some(0) {
        // A slot may have been deleted on purpose, so a person has to confirm that it was not.
        assert_eq!(kind, ObjectKind::Slot, "{synced:?}");
        site.ok("replica sync --from c");
    }
    site.ok("repair");
    site.configure("url = 'a'");
    assert_eq!(site.contents(""), *INTACT_CONTENTS);
}

/// `copy` exits with status 0 only if the copy can replace the original.
fn in_a_copy(kind: ObjectKind, harm: ObjectFault) {
    let (site, (mut objects, key)) = (Site::new(), prepare(kind, harm));
    site.fill("whole", &objects);
    match harm {
        ObjectFault::Lose | ObjectFault::Hide => drop(objects.remove(&key)),
        ObjectFault::Damage | ObjectFault::Plant => drop(objects.insert(key.clone(), JUNK.to_vec())),
    }
    site.fill("one", &objects);
    // A gap in a log that has only just arrived may still close.
    for path in files_below(&site.sandbox.path("one/wal")) {
        fs::File::open(path).unwrap().set_modified(SystemTime::now() - Duration::from_secs(3600)).unwrap();
    }
    if harm == ObjectFault::Hide {
        fs::create_dir_all(site.sandbox.path("one").join(&key).parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(
            site.sandbox.path("whole").join(&key),
            site.sandbox.path("one").join(&key),
        )
        .unwrap();
    }
    site.configure("url = 'one'");
    site.ok(&format!("init --repo copy --recipient {}", site.recipient()));
    // Nothing in a repository shows that these objects existed, and a damaged note counts as absent.
    let leaves_no_trace = matches!(
        (kind, harm),
        (ObjectKind::Runbook | ObjectKind::HostNote, ObjectFault::Lose)
            | (ObjectKind::HostNote, ObjectFault::Damage)
    );
    if site.run("copy --to copy").status != Some(0) || leaves_no_trace {
        site.ok("copy --repo whole --to copy");
    }
    assert_eq!(site.contents(" --repo copy"), *INTACT_CONTENTS);
}

fn for_each_kind_and_fault(play: fn(ObjectKind, ObjectFault), every: usize) {
    let cases = ObjectKind::ALL.iter().flat_map(|kind| {
        [ObjectFault::Lose, ObjectFault::Hide, ObjectFault::Damage, ObjectFault::Plant]
            .map(|harm| (*kind, harm))
    });
    let has_failed = |(kind, harm): &(ObjectKind, ObjectFault)| {
        catch_unwind(AssertUnwindSafe(|| play(*kind, *harm)))
            .inspect_err(|_| eprintln!("that was {kind:?}, {harm:?}\n"))
            .is_err()
    };
    assert_eq!(crate::soak::sample(cases, every).filter(has_failed).collect::<Vec<_>>(), []);
}

#[test]
#[ignore = "system"]
fn every_fault_of_every_kind_in_a_bucket_is_undone_and_locked_again() {
    for_each_kind_and_fault(in_a_bucket, 23);
}

#[test]
#[ignore = "system"]
fn locks_that_miss_a_hidden_object_of_any_kind_are_not_reported_as_sufficient() {
    for_each_kind_and_fault(under_locks, 7);
}

#[test]
fn every_fault_of_every_kind_on_most_replicas_is_repaired_from_the_last() {
    for_each_kind_and_fault(on_replicas, 13);
}

#[test]
fn no_fault_of_any_kind_lets_an_incomplete_copy_succeed() {
    for_each_kind_and_fault(in_a_copy, 11);
}
