//! A refresh fetches only new objects, and gives the same result as one without a cache. This file also generates the
//! repository for benches/fleet.py.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine::base::ids::ObjectHash;
use engine::base::monitor::SharedMonitor;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::crypto::identities::IdentitySet;
use engine::crypto::prompts::{KeyPrompts, NoPrompts};
use engine::crypto::recipients::SlotRecipient;
use engine::crypto::x25519::Identity;
use engine::repo::config::Config;
use engine::repo::hosts::notes::{self, HostNoteBody, JobReport};
use engine::repo::keys::slots::open::{SlotPreference, open_any};
use engine::repo::keys::slots::{NewSlot, create_slot};
use engine::repo::open::{LocalPaths, Repository};
use engine::repo::snapshot::{self, Snapshot, listing};
use engine::store::client::Client;
use engine::store::options::StoreOptions;
use engine::sys::parallel;
use serde_json::Value;

use crate::cold_storage::fake::Fake;
use crate::program::finish;
use crate::world::{World, files_below};

fn prompts() -> Arc<dyn KeyPrompts> {
    Arc::new(NoPrompts)
}

/// Opens the repository in `directory` through the library API.
pub fn open(directory: &Path, key: &Path) -> Repository {
    let store = engine::store::open(directory.to_str().unwrap(), false, &StoreOptions::default());
    let client = Client::new(store.unwrap()).unwrap();
    let config = Config::load(&client).unwrap();
    let identities = IdentitySet::parse(&fs::read(key).unwrap(), "key", &prompts()).unwrap();
    let (cache, state) = (key.with_extension("cache"), key.with_extension("state"));
    let paths = LocalPaths { cache, state, monitor: SharedMonitor::default() };
    Repository::open(client, config, &identities, Role::Writer, None, paths).unwrap()
}

pub fn recipient(key: &Path) -> String {
    Identity::parse(&SecretText::new(fs::read_to_string(key).unwrap())).unwrap().to_recipient().to_string()
}

/// Fills a repository with hosts that each have a key, a host report and a chain of hourly snapshots of one real tree.
/// Returns the files of each host's newest snapshot.
fn populate(world: &World, hosts: usize, each: u64) -> Vec<PathBuf> {
    fs::write(world.path("file"), "contents").unwrap();
    assert_eq!(world.run(&["backup", "file", "--host", "first"]).status, Some(0));
    let repository = open(&world.path("repo"), &world.path("identity"));
    let (client, owner) = (repository.client(), repository.keyring());
    let model = listing::list_all(client, owner).unwrap().remove(0).snapshot.unwrap();
    let names: Vec<String> = (0..hosts).map(|number| format!("host{number:04}")).collect();
    parallel::map(2, &names, |host| {
        let identity = Identity::generate();
        let new = NewSlot { role: Role::Writer, label: host, host, group: None, created: model.time };
        let public = SlotRecipient::X25519(identity.to_recipient());
        let slot = create_slot(client, owner, &public, &new, &prompts()).unwrap().to_string();
        let own =
            IdentitySet::parse(identity.to_secret_text().expose().as_bytes(), host, &prompts()).unwrap();
        let preference = SlotPreference { role: Role::Writer, slot: Some(&slot) };
        let keyring = open_any(client, repository.config(), &own, &preference).unwrap();
        let jobs =
            vec![JobReport { name: "files".into(), rpo_seconds: Some(30 * 86_400), ..JobReport::default() }];
        notes::write(client, &keyring, (host, &[]), &HostNoteBody::Statement { jobs }, model.time).unwrap();
        let (mut previous, mut file) = (None, world.path("repo/snapshots").join(host));
        fs::create_dir(&file).unwrap();
        file.push("newest");
        for sequence in 1..=each {
            let time = model.time.minus(std::time::Duration::from_secs((each - sequence) * 3600));
            let id = snapshot::id_of(host, engine::crypto::derive::random_bytes());
            let (host, job) = (host.clone(), Some("files".to_owned()));
            let one = Snapshot { id, host, job, sequence, previous, time, finished: time, ..model.clone() };
            let object = snapshot::encode(&keyring, &one).unwrap();
            previous = Some(ObjectHash(*blake3::hash(&object).as_bytes()));
            file.set_file_name(id.to_string());
            fs::write(&file, object).unwrap();
        }
        file
    })
}

#[test]
#[ignore = "system"]
fn a_refresh_fetches_only_new_objects_and_agrees_with_one_without_a_cache() {
    let (world, fake) = (World::new(), Fake::new());
    let newest = populate(&world, 3, 4);
    let upload = |file: &PathBuf| {
        let key = file.strip_prefix(world.path("repo")).unwrap().display();
        fake.put_behind(&format!("pre/fix/{key}"), &fs::read(file).unwrap());
    };
    files_below(&world.path("repo")).iter().filter(|file| **file != newest[0]).for_each(upload);
    let list = || {
        let mut command =
            world.command(&["host", "list", "--json", "--repo", &format!("s3://{}", fake.url())]);
        command.env("AWS_ACCESS_KEY_ID", "id").env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        let (before, run) = (fake.log().len(), finish(command));
        assert_eq!(run.status, Some(0), "{run:?}");
        let is_of_host = |line: &&String| line.starts_with("GET pre/fix/") && line.contains("host0");
        let fetched = fake.log()[before..].iter().filter(is_of_host).count();
        (serde_json::from_str::<Value>(&run.stdout).unwrap()["hosts"].clone(), fetched)
    };
    let (first, fetched) = list();
    assert!(fetched >= 11 + 3 + 3, "{fetched} of {:?}", fake.log());
    assert_eq!(list(), (first.clone(), 0));
    upload(&newest[0]);
    let (warm, fetched) = list();
    assert_eq!((fetched, &warm[1]["snapshots"], &first[1]["snapshots"]), (1, &4.into(), &3.into()));
    for file in files_below(&world.path("cache")) {
        let text = String::from_utf8_lossy(&fs::read(&file).unwrap()).replace("files", "other");
        fs::write(file, text).unwrap();
    }
    assert_eq!(list().0, warm);
}

#[test]
fn a_refresh_from_the_cache_notices_a_lost_and_a_replaced_snapshot() {
    let world = World::new();
    let newest = populate(&world, 2, 3);
    let count = |row: usize| world.json(&["host", "list", "--json"])["hosts"][row]["snapshots"].as_u64();
    assert_eq!((count(1), count(2)), (Some(3), Some(3)));
    fs::write(&newest[0], "damaged").unwrap();
    assert_eq!(count(1), Some(2));
    let mut older = world.objects("snapshots/host0001");
    older.retain(|file| *file != newest[1]);
    fs::remove_file(&older[0]).unwrap();
    let refreshed = world.run(&["status", "--refresh"]);
    assert!(refreshed.status == Some(4) && refreshed.stderr.contains("is lost"), "{refreshed:?}");
}

#[test]
#[ignore = "makes the repository of benches/fleet.py, in LIFEBOAT_BENCH_FLEET"]
fn make_a_repository_of_a_thousand_hosts() {
    let target = PathBuf::from(std::env::var_os("LIFEBOAT_BENCH_FLEET").expect("a directory"));
    let world = World::new();
    assert_eq!(populate(&world, 1000, 100).len(), 1000);
    fs::create_dir_all(&target).unwrap();
    let moved =
        std::process::Command::new("mv").args([world.path("repo"), world.path("identity"), target]).status();
    assert!(moved.unwrap().success());
}
