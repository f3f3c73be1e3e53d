//! Machines that share only a repository count each other's drills, and nobody counts a forged one.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use engine::base::secret::Secret32;
use engine::base::time::Timestamp;
use engine::crypto::sign::SigningKey;
use engine::crypto::x25519::Identity;
use engine::repo::objects::evidence::{self, EvidenceAudience, NewEvidence};
use engine::repo::open::Repository;
use engine::store::key::ObjectKey;
use lifeboat::cli::guides::GUIDES;
use recovery::drill::evidence::{publish, read, sign};
use serde_json::Value;

use crate::empty_results::expect;
use crate::fleet::scale::open;
use crate::kit::document;
use crate::program::{Run, finish};
use crate::world::{World, noise};

/// A repository with a backup of web1's job `www`. Each machine has its own state, and all but web1 no configuration.
struct Machines(World);

impl Machines {
    fn new() -> Self {
        let world = World::new();
        fs::create_dir(world.path("www")).unwrap();
        fs::write(world.path("www/index"), noise(300_000, 1)).unwrap();
        let text = "[defaults]\nhost = 'web1'\n[repository.main]\nurl = 'repo'\nidentity_file = 'identity'\n\
                    [objectives]\ndrill_every = '90d'\n[job.www]\nsources = ['www']\n";
        fs::write(world.path("web1.toml"), text).unwrap();
        let machines = Self(world);
        machines.ends("web1", "backup www", 0);
        machines
    }

    fn run(&self, machine: &str, line: &str) -> Run {
        let words: Vec<&str> = line.split(' ').collect();
        let mut command =
            if machine == "web1" { self.0.sandbox.command(&words) } else { self.0.command(&words) };
        command.envs((machine == "web1").then(|| ("LIFEBOAT_CONFIG", self.0.path("web1.toml"))));
        command.env("LIFEBOAT_STATE_DIR", self.0.path(machine).join("state"));
        command.env("LIFEBOAT_CACHE_DIR", self.0.path(machine).join("cache"));
        finish(command)
    }

    fn ends(&self, machine: &str, line: &str, status: i32) -> Run {
        let run = self.run(machine, line);
        assert_eq!(run.status, Some(status), "{line}: {run:?}");
        run
    }

    /// Runs a drill that passes, and returns its id.
    fn drill(&self, machine: &str, options: &str) -> String {
        document(&self.ends(machine, &format!("drill --json{options}"), 0))["id"].as_str().unwrap().to_owned()
    }

    /// Runs a drill while the file's data is gone from the repository.
    fn drill_and_fail(&self, machine: &str) {
        let packs = self.0.objects("packs");
        let largest = packs.iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
        fs::rename(largest, self.0.path("hidden")).unwrap();
        self.ends(machine, "drill", 4);
        fs::rename(self.0.path("hidden"), largest).unwrap();
    }

    fn listed(&self, machine: &str, options: &str) -> Vec<String> {
        let listing = document(&self.ends(machine, &format!("drill list --json{options}"), 0));
        listing["drills"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["id"].as_str().unwrap().to_owned())
            .collect()
    }

    /// The kinds of web1's problems, once `watch` has run.
    fn problems(&self) -> Vec<String> {
        self.run("web1", "watch --once");
        let status = document(&self.run("web1", "status --json"));
        status["problems"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["kind"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Saves the signed record of the latest drill as the file `name`.
    fn export(&self, name: &str) -> PathBuf {
        fs::write(self.0.path(name), self.ends("auditor", "drill report --format signed", 0).stdout).unwrap();
        self.0.path(name)
    }

    fn open_as(&self, identity: &str) -> Repository {
        open(&self.0.path("repo"), &self.0.path(identity))
    }

    /// Adds a key, whose identity file is named after its `role`.
    fn add_key(&self, role: &str, options: &str) -> Repository {
        let identity = Identity::generate();
        fs::write(self.0.path(role), identity.to_secret_text().expose()).unwrap();
        self.ends(
            "admin",
            &format!("key add --role {role} --recipient {}{options}", identity.to_recipient()),
            0,
        );
        self.open_as(role)
    }
}

#[test]
fn a_runners_drill_is_listed_reported_and_counted_by_the_host() {
    let machines = Machines::new();
    let id = machines.drill("runner", "");
    machines.ends("web1", "backup www --quiet", 0);
    expect(&machines.run("web1", "monitor prometheus"), 0, "lifeboat_drill_last_success_timestamp_seconds{");
    assert_eq!(machines.listed("web1", ""), [id.as_str()]);
    assert!(machines.listed("web1", " --local").is_empty());
    for (machine, name) in [("anna", "latest"), ("bert", &id[..12]), ("carl", &id)] {
        assert_eq!(document(&machines.ends(machine, &format!("drill show {name} --json"), 0))["id"], *id);
    }
    expect(&machines.run("dora", "snapshots"), 0, "DRILLED");
    let signed = fs::read(machines.0.path(format!("runner/state/drills/{id}.json"))).unwrap();
    assert_eq!(fs::read(machines.export("drill.json")).unwrap(), signed);

    // What is cached is not read again, and is shown without the repository.
    machines.0.objects("evidence/drills").iter().for_each(|object| {
        fs::remove_file(object).and_then(|()| fs::write(object, "rubbish")).unwrap();
    });
    assert_eq!(machines.ends("web1", "drill list", 0).stderr, "");
    fs::rename(machines.0.path("repo"), machines.0.path("away")).unwrap();
    let offline = machines.ends("web1", "drill list", 0);
    assert!(offline.stdout.contains(&id) && offline.stderr.contains("not checked"), "{offline:?}");
    // A pipeline whose own drill could not run gets no earlier report.
    assert_ne!(machines.run("anna", "drill").status, Some(0));
    expect(&machines.run("anna", "drill report latest"), 2, "failed before it had a record");
}

#[test]
fn a_failure_stays_open_until_a_whole_drill_passes_on_any_machine() {
    let machines = Machines::new();
    // A smaller job is always drilled whole.
    for number in 0..250 {
        fs::write(machines.0.path(format!("www/{number}")), "").unwrap();
    }
    machines.ends("web1", "backup www", 0);
    for (fails, samples, passes) in [("runner", "web1", "web1"), ("web1", "runner", "runner")] {
        machines.drill_and_fail(fails);
        assert_eq!(machines.problems(), ["drill-failed"]);
        machines.drill(samples, " --sample 50%");
        assert_eq!(machines.problems(), ["drill-failed"]);
        expect(&machines.run("web1", "drill list"), 0, "was not tested again");
        machines.drill(passes, "");
        assert_eq!(machines.problems(), [""; 0]);
    }
}

#[test]
fn a_sample_that_found_damage_is_repeated_until_a_backup_has_stored_the_data_again() {
    let machines = Machines::new();
    for number in 0..250 {
        fs::write(machines.0.path(format!("www/{number}")), noise(4000, number + 2)).unwrap();
    }
    machines.ends("web1", "backup www", 0);
    let largest =
        machines.0.objects("packs").into_iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
    let mut bytes = fs::read(&largest).unwrap();
    bytes[1000..900_000].fill(0);
    fs::remove_file(&largest).and_then(|()| fs::write(&largest, bytes)).unwrap();
    let seed = |runner: &str, status: i32| {
        let record = document(&machines.ends(runner, "drill --json --sample 50%", status));
        record["rehearsals"][0]["sample"]["seed"].as_u64().unwrap()
    };
    let failed = seed("runner1", 4);
    assert_eq!(machines.problems(), ["drill-failed"]);
    expect(&machines.run("web1", "watch --once"), 4, "drill");
    machines.ends("web1", "backup www", 0);
    assert_eq!(seed("runner2", 0), failed);
    assert!(machines.problems().is_empty());
    assert_ne!(seed("runner3", 0), failed);
}

#[test]
fn a_runner_does_not_pass_a_repository_with_a_job_that_has_only_failed() {
    let machines = Machines::new();
    let config = machines.0.path("web1.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap() + "[job.shop]\nsources = ['typo']\n").unwrap();
    machines.ends("web1", "backup shop", 1);
    expect(&machines.run("runner", "drill"), 3, "web1/shop");
}

#[test]
fn drills_of_another_repository_in_the_same_state_directory_do_not_count() {
    let (machines, other) = (Machines::new(), Machines::new());
    let (url, key) = (other.0.path("repo"), other.0.path("identity"));
    let options = format!(" --repo {} --identity {}", url.display(), key.display());
    let id = machines.drill("web1", &options);
    assert!(machines.listed("web1", "").is_empty());
    assert_eq!(machines.listed("web1", &options), [id.as_str()]);
    assert_eq!(document(&machines.ends("web1", "status --json", 0))["jobs"][0]["drilled"], Value::Null);
    machines.ends("web1", &format!("drill report {}", &id[..20]), 0);
}

#[test]
fn only_a_restorer_of_this_repository_signs_a_drill_that_counts() {
    let (machines, other) = (Machines::new(), Machines::new());
    let id = machines.drill("runner", "");
    let mut drill = read(&fs::read(machines.export("true.json")).unwrap(), "").unwrap().drill;
    let (owner, maintainer) = (machines.open_as("identity"), machines.add_key("maintainer", ""));
    drill.jobs.clear();
    // Each sorts before the true record, and after it.
    for (number, signer, storer) in
        [(1, &maintainer, &maintainer), (2, &maintainer, &owner), (3, &other.open_as("identity"), &owner)]
    {
        drill.id = format!("{number}999-forged");
        publish(storer, &drill, &sign(signer, &drill).unwrap()).unwrap();
    }
    let key = ObjectKey::new("evidence/drills/web1/0-rubbish").unwrap();
    let new = NewEvidence {
        key: &key,
        audience: EvidenceAudience::Everyone,
        host: "web1",
        time: Timestamp::default(),
    };
    evidence::put(owner.client(), owner.keyring(), &new, &"rubbish").unwrap();
    let listed = machines.ends("anna", "drill list", 0);
    assert_eq!(listed.stderr.matches("warning").count(), 4, "{listed:?}");
    assert_eq!(document(&machines.ends("anna", "drill show --json", 0))["id"], *id);

    let writer = machines.add_key("writer", " --host web1");
    let save = |signer| {
        fs::write(machines.0.path("file"), serde_json::to_vec(&sign(signer, &drill).unwrap()).unwrap())
    };
    save(&writer).unwrap();
    expect(&machines.run("anna", "drill verify file"), 4, "only a restorer can drill");
    expect(&machines.run("anna", "drill show file"), 4, "only a restorer can drill");
    let stranger = other.open_as("identity");
    save(&stranger).unwrap();
    machines.ends("anna", "drill verify file", 12);
    assert!(machines.ends("anna", "drill show file --format html", 0).stdout.contains("NOT VERIFIED"));
    machines.ends("anna", &format!("drill show file --fingerprint {}", owner.config().fingerprint()), 12);
    expect(&machines.run("bert", "drill list --identity writer"), 0, "not checked");
}

#[test]
#[ignore = "system"]
fn the_manuals_script_accepts_only_a_true_record_of_the_given_repository() {
    if !Command::new("/usr/bin/python3")
        .args(["-c", "import cryptography"])
        .output()
        .is_ok_and(|it| it.status.success())
    {
        return crate::skip::skip("python3-cryptography is missing");
    }
    let guide = GUIDES.iter().find(|guide| guide.name == "drills").unwrap().markdown;
    let script = guide.split("```python\n").nth(1).unwrap().split("```").next().unwrap();
    let (machines, other) = (Machines::new(), Machines::new());
    let fingerprint = machines.open_as("identity").config().fingerprint();
    let verify = |file: &Path, fingerprint: &str| {
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-O", "-c", script]).arg(file).arg(fingerprint);
        finish(command)
    };
    let id = machines.drill("runner", "");
    let record = machines.export("true.json");
    expect(&verify(&record, &fingerprint.to_string()), 0, &format!("valid: drill {id} PASSED"));
    expect(&verify(&record, &fingerprint.to_hex()), 0, "valid");
    expect(&verify(&record, ""), 1, "another repository");
    let refuses = |file: &Path, why: &str| expect(&verify(file, &fingerprint.to_string()), 1, why);
    other.drill("runner", "");
    refuses(&other.export("other.json"), "another repository");

    let forger = SigningKey::from_seed(Secret32::new([7; 32]));
    let forge = |key: Option<&SigningKey>, change: &dyn Fn(&mut Value)| {
        let mut envelope: Value = serde_json::from_slice(&fs::read(&record).unwrap()).unwrap();
        let payload = BASE64.decode(envelope["payload"].as_str().unwrap()).unwrap();
        let mut statement: Value = serde_json::from_slice(&payload).unwrap();
        statement["predicate"]["drill"]["ran_by"] = "somebody else".into();
        change(&mut statement["predicate"]["signer"]);
        let payload = statement.to_string();
        envelope["payload"] = BASE64.encode(&payload).into();
        if let Some(key) = key {
            let signature = key.sign_envelope("application/vnd.in-toto+json", payload.as_bytes());
            envelope["signatures"][0]["sig"] = BASE64.encode(signature).into();
        }
        fs::write(machines.0.path("forged.json"), envelope.to_string()).unwrap();
        assert!(matches!(machines.run("auditor", "drill verify forged.json").status, Some(4 | 12)));
        machines.0.path("forged.json")
    };
    refuses(&forge(None, &|_| ()), "altered");
    refuses(&forge(Some(&forger), &|_| ()), "another key");
    let true_signer = read(&fs::read(&record).unwrap(), "").unwrap().signer;
    let certificate =
        engine::repo::keys::certificate::Certificate { public_key: forger.public(), ..true_signer };
    let certify = |signer: &mut Value| signer["certificate"] = serde_json::json!(certificate.sign(&forger));
    refuses(&forge(Some(&forger), &certify), "has not certified");
    let replace_root = |signer: &mut Value| {
        certify(signer);
        signer["repository"]["signer"] = forger.public().to_string().into();
    };
    refuses(&forge(Some(&forger), &replace_root), "another repository");
    let writer = machines.add_key("writer", " --host web1");
    let as_writer =
        |signer: &mut Value| signer["certificate"] = serde_json::json!(writer.keyring().certificate());
    refuses(&forge(Some(writer.keyring().signing_key()), &as_writer), "no restorer");
}
