//! A run as other machines and other keys see it. `tests/buckets/site_loss` plays a whole disaster.

use std::fs;
use std::process::Command;

use engine::crypto::x25519::Identity;
use serde_json::Value;

use crate::program::{Run, finish};
use crate::runbook::Site;
use crate::skip::{are_there, has_root, tool};

const APPROVAL: &str = "[[step]]\nid = 'go'\nkind = 'approval'\nquestion = 'Go on?'\ntimeout = '1h'\n";

/// A machine with a key of its own, and no state.
struct Colleague<'a> {
    site: &'a Site,
    name: &'a str,
}

impl<'a> Colleague<'a> {
    fn new(site: &'a Site, name: &'a str, role: &[&str]) -> Self {
        let identity = Identity::generate();
        fs::write(site.path(format!("{name}.key")), identity.to_secret_text().expose()).unwrap();
        let recipient = identity.to_recipient().to_string();
        site.ok(&[&["key", "add", "--label", name, "--recipient", &recipient, "--role"], role].concat());
        Self { site, name }
    }

    fn run(&self, line: &str) -> Run {
        let mut command = self.site.world.command(&Vec::from_iter(line.split(' ')));
        for (variable, suffix) in [("IDENTITY_FILE", "key"), ("STATE_DIR", "state"), ("CACHE_DIR", "cache")] {
            command.env(format!("LIFEBOAT_{variable}"), self.site.path(format!("{}.{suffix}", self.name)));
        }
        finish(command)
    }

    fn json(&self, line: &str) -> Value {
        let run = self.run(&format!("{line} --json"));
        serde_json::from_str(&run.stdout).unwrap_or_else(|_| panic!("{run:?}"))
    }
}

#[test]
fn a_colleague_sees_the_run_and_only_another_key_approves_it() {
    let site = Site::new();
    let bea = Colleague::new(&site, "bea", &["maintainer"]);
    site.write_schema(2, "it", &format!("{APPROVAL}other_key = true\n"));
    assert_eq!(site.run(&["runbook", "run", "it", "--no-wait"]).status, Some(13));
    assert_eq!(bea.json("runbook status")["runs"][0]["steps"][0]["state"], "waiting");
    let own = site.run(&["runbook", "approve", "--as", "bea"]);
    assert!(own.status == Some(2) && own.stderr.contains("key"), "{own:?}");
    assert_eq!(bea.run("runbook approve --as carl").status, Some(0));
    site.ok(&["runbook", "resume"]);
    assert_eq!(bea.json("runbook history")["runs"][0]["state"], "done");
    let (theirs, ours) =
        (bea.json("runbook report latest"), site.json(&["runbook", "report", "latest", "--json"]));
    assert_eq!((&theirs["answers"], &theirs["journal_head"]), (&ours["answers"], &ours["journal_head"]));
    assert!(ours["answers"][0]["by"] == "carl" && ours["answers"][0]["key"]["label"] == "bea", "{ours}");
    assert!(bea.run("runbook report latest").stdout.contains("the key bea"));
}

#[test]
fn a_machine_that_cannot_read_the_repository_does_not_claim_that_no_run_is_open() {
    let site = Site::new();
    let (bea, writer) = (
        Colleague::new(&site, "bea", &["maintainer"]),
        Colleague::new(&site, "web", &["writer", "--host", "web"]),
    );
    assert!(bea.run("runbook status").stderr.contains("no run is open"));
    site.write_schema(2, "it", APPROVAL);
    assert_eq!(site.run(&["runbook", "run", "it", "--no-wait"]).status, Some(13));
    let unknown = |run: Run| {
        assert!(run.stderr.contains("may be missing") && !run.stderr.contains("no run is open"), "{run:?}")
    };
    unknown(writer.run("runbook status"));
    fs::rename(site.path("repo"), site.path("gone")).unwrap();
    unknown(bea.run("runbook status"));
    let own = site.json(&["runbook", "status", "--json"]);
    assert!(own["runs"][0]["runbook"] == "it" && own["repository_error"].is_string(), "{own}");
}

#[test]
fn a_run_that_has_ended_without_the_repository_is_not_open_for_others_once_it_is_back() {
    let site = Site::new();
    let bea = Colleague::new(&site, "bea", &["maintainer"]);
    site.write_schema(2, "it", APPROVAL);
    assert_eq!(site.run(&["runbook", "run", "it", "--no-wait"]).status, Some(13));
    fs::rename(site.path("repo"), site.path("gone")).unwrap();
    site.ok(&["runbook", "approve"]);
    assert!(site.ok(&["runbook", "resume"]).stderr.contains("other machines cannot see how far"));
    fs::rename(site.path("gone"), site.path("repo")).unwrap();
    site.ok(&["runbook", "status"]);
    assert_eq!(bea.json("runbook history")["runs"][0]["state"], "done");
}

#[test]
fn an_approval_that_times_out_while_a_refusal_cannot_be_read_is_partial() {
    let site = Site::new();
    site.write_schema(2, "it", &(APPROVAL.replace("1h", "1s") + "on_timeout = 'proceed'\n"));
    site.ok(&["runbook", "run", "it"]);
    fs::rename(site.path("repo"), site.path("gone")).unwrap();
    let run = site.run(&["runbook", "run", "it"]);
    assert!(run.status == Some(3) && run.stderr.contains("could not be read"), "{run:?}");
}

#[test]
fn the_report_names_a_step_that_ran_both_without_the_repository_and_after_a_take_over() {
    let site = Site::new();
    let bea = Colleague::new(&site, "bea", &["maintainer"]);
    let work = "[[step]]\nid = 'work'\nkind = 'command'\nrun = ['true']\n";
    site.write_schema(2, "it", &format!("{APPROVAL}{work}{}", APPROVAL.replace("'go'", "'end'")));
    assert_eq!(site.run(&["runbook", "run", "it", "--no-wait"]).status, Some(13));
    fs::rename(site.path("repo"), site.path("gone")).unwrap();
    site.ok(&["runbook", "approve"]);
    assert_eq!(site.run(&["runbook", "resume", "--no-wait"]).status, Some(13));
    fs::rename(site.path("gone"), site.path("repo")).unwrap();
    assert_eq!(bea.run("runbook resume --take-over --no-wait").status, Some(13));
    let gaps = site.json(&["runbook", "report", "latest", "--json"])["gaps"].to_string();
    assert!(gaps.contains("step work also ran on"), "{gaps}");
}

#[test]
fn latest_means_one_host_on_any_machine_and_the_same_snapshot_after_a_take_over() {
    let site = Site::new();
    let (www, carl) = (site.path("www"), Colleague::new(&site, "carl", &["restorer"]));
    let back_up = |host: &str, text: &str| {
        fs::create_dir_all(&www).and_then(|()| fs::write(www.join("page"), text)).unwrap();
        site.ok(&["backup", www.to_str().unwrap(), "--host", host]);
        fs::remove_dir_all(&www).unwrap();
    };
    back_up("web1", "sound");
    let step = format!("[[step]]\nid = 'fetch'\nkind = 'restore'\npath = {www:?}\nin_place = true\n");
    site.write_schema(2, "it", &format!("{step}{APPROVAL}"));
    assert_eq!(site.run(&["runbook", "run", "it", "--no-wait"]).status, Some(13));
    assert_eq!(fs::read_to_string(www.join("page")).unwrap(), "sound");
    back_up("web1", "damaged");
    assert_eq!(carl.run("runbook resume --take-over --no-wait").status, Some(13));
    assert_eq!(fs::read_to_string(www.join("page")).unwrap(), "sound");

    back_up("standby", "placeholder");
    let run = site.run(&["runbook", "run", "it", "--another", "--mode", "drill", "--no-wait"]);
    assert!(run.status == Some(1) && run.stderr.contains("any of latest@standby, latest@web1"), "{run:?}");
}

#[test]
fn data_older_than_the_rpo_fails_the_run_and_its_report() {
    let site = Site::new();
    let (source, new) = (site.path("source"), site.path("new"));
    site.ok(&["backup", source.to_str().unwrap(), "--time", "2020-01-01"]);
    let step = format!("[[step]]\nid = 'fetch'\nkind = 'restore'\nsnapshot = 'latest'\ntarget = {new:?}\n");
    site.write_schema(2, "it", &format!("rpo = '24h'\n{step}"));
    let run = site.run(&["runbook", "run", "it"]);
    assert!(run.status == Some(5) && run.stderr.contains("recovery point objective 1d: MISSED"), "{run:?}");
    assert_eq!(Colleague::new(&site, "bea", &["maintainer"]).json("runbook report latest")["rpo_met"], false);
}

#[test]
#[ignore = "system"]
fn a_site_is_recovered_through_minio_whenever_the_executing_machine_is_lost() {
    if has_root() && are_there(&["ip", "ssh-keygen"]) && tool("LIFEBOAT_TEST_MINIO", "MinIO").is_some() {
        let mut play = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/buckets/site_loss"));
        play.env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(play);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}
