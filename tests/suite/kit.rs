//! A new machine recovers a lost one from only the repository's address and a key.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::plan_runs::{has_script, on_a_terminal};
use crate::program::{Run, Sandbox, finish};
use crate::servers::are_there;
use crate::world::{World, assert_same, make_sample, this_machine};

/// The maximum number of commands needed to get from an empty machine to verified data.
const COMMANDS_MAX: usize = 4;

const PLAN: &str = "schema = 'lifeboat.plan-file/1'\nname = 'again'\n[target]\nkind = 'sandbox'\n\
    root = '/srv/again'\n[component.www]\nkind = 'files'\n";

/// A site with a configuration, a runbook and two jobs that are backed up.
pub struct Site {
    pub world: World,
}

impl Site {
    pub fn new() -> Self {
        let world = World::new();
        let etc = world.path(".config/lifeboat");
        fs::create_dir_all(&etc).unwrap();
        let text = format!(
            "[defaults]\nhost = 'web1'\n[repository.main]\nurl = '{}'\nidentity_file = '{}'\n\
             [job.www]\nsources = ['{}']\n[job.mail]\nsources = ['{}']\n\
             [channel.chat]\ntype = 'slack'\nurl = 'env:CHAT_URL'\n\
             [contact.anna]\nphone = '+49301234567'\nchannels = ['chat']\n",
            world.path("repo").display(),
            world.path("identity").display(),
            world.path("www").display(),
            world.path("mail").display(),
        );
        fs::write(etc.join("lifeboat.toml"), text).unwrap();
        make_sample(&world.path("www"));
        make_sample(&world.path("mail"));
        fs::write(world.path("mail/inbox"), "only here").unwrap();
        Self { world }
    }

    /// Runs the program with its configuration file only, and no Lifeboat environment variables.
    pub fn run(&self, words: &[&str]) -> Run {
        self.world.sandbox.run(words)
    }

    pub fn ok(&self, words: &[&str]) -> Run {
        let run = self.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run
    }

    /// Returns a new machine that has only the repository, a key and, for comparison, the lost data.
    fn lose(&self) -> Sandbox {
        let new = Sandbox::new();
        for name in ["repo", "identity", "www", "mail", ".config"] {
            let kept = if name == ".config" { "lost-config" } else { name };
            fs::rename(self.world.path(name), new.path(kept)).unwrap();
        }
        for left in fs::read_dir(self.world.sandbox.home.path()).unwrap() {
            fs::remove_dir_all(left.unwrap().path()).unwrap();
        }
        new
    }
}

pub fn document(run: &Run) -> Value {
    serde_json::from_str(&run.stdout).unwrap_or_else(|error| panic!("{error}: {run:?}"))
}

fn sqlite(file: &Path, query: &str) -> String {
    let mut command = Command::new("sqlite3");
    command.arg(file).arg(query);
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    run.stdout
}

fn texts(value: &Value) -> Vec<&str> {
    value.as_array().unwrap().iter().map(|text| text.as_str().unwrap()).collect()
}

#[test]
#[ignore = "system"]
fn a_lost_site_is_restored_with_an_address_a_key_and_at_most_four_commands() {
    let site = Site::new();
    let orders = site.world.path("shop/orders.db");
    let has_database = are_there(&["sqlite3"]);
    if has_database {
        fs::create_dir(orders.parent().unwrap()).unwrap();
        sqlite(&orders, "CREATE TABLE t(a); INSERT INTO t VALUES (40), (2)");
        let text =
            format!("[job.db]\n[[job.db.database]]\nname = 'shop'\nengine = 'sqlite'\npath = {orders:?}\n");
        let file = site.world.path(".config/lifeboat/lifeboat.toml");
        fs::write(&file, fs::read_to_string(&file).unwrap() + &text).unwrap();
    }
    site.ok(&["runbook", "init", "one-host"]);
    fs::write(site.world.path(".config/lifeboat/again.toml"), PLAN).unwrap();
    site.ok(&["backup", "--all"]);
    site.ok(&["config", "publish"]);
    let (www, mail) = (site.world.path("www"), site.world.path("mail"));
    let old_key = site.world.path("identity");
    let old_url = format!("'{}'", site.world.path("repo").display());
    let new = site.lose();

    let run = new.run(&["bootstrap", "repo", "--identity", "identity", "--json"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let found = document(&run);
    let next = texts(&found["next"]);
    assert!(next.len() < COMMANDS_MAX, "{next:#?}");
    for line in next {
        let line = format!("{line} --confirm {}", this_machine());
        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", &line])
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", new.home.path())
            .current_dir(new.home.path());
        let run = finish(shell);
        assert_eq!(run.status, Some(0), "{line}: {run:?}");
    }
    for (name, lost) in [("www", www), ("mail", mail)] {
        let back: PathBuf = new.path("restored").join(lost.strip_prefix("/").unwrap());
        assert_same(&new.path(name), &back);
    }
    if has_database {
        let back = new.path("restored").join(orders.strip_prefix("/").unwrap());
        assert_eq!(sqlite(&back, "SELECT sum(a) FROM t"), "42\n");
    }
    for file in ["lifeboat.toml", "again.toml", "runbooks/one-host.toml"] {
        let read = |etc: &str| fs::read_to_string(new.path(etc).join("lifeboat").join(file)).unwrap();
        let moved = read("lost-config").replace(&old_url, &format!("{:?}", new.path("repo")));
        assert_eq!(read(".config"), moved, "{file}");
    }
    let key = format!("{}: opens the repository main", old_key.display());
    assert_eq!(texts(&found["missing"]), [key.as_str(), "the variable CHAT_URL: for the channel chat"]);
}

#[test]
fn an_existing_configuration_is_replaced_only_with_force() {
    let site = Site::new();
    site.ok(&["backup", "--all"]);
    site.ok(&["config", "publish"]);
    let new = site.lose();
    let file = new.path(".config/lifeboat/lifeboat.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, "# mine\n").unwrap();
    let words = ["bootstrap", "repo", "--identity", "identity"];
    let refused = new.run(&words);
    assert_eq!(refused.status, Some(2), "{refused:?}");
    assert!(refused.stderr.contains("exists and differs; nothing was written"), "{refused:?}");
    assert_eq!(fs::read_to_string(&file).unwrap(), "# mine\n");
    let forced = new.run(&[&words[..], &["--force"]].concat());
    assert_eq!(forced.status, Some(0), "{forced:?}");
    assert!(fs::read_to_string(&file).unwrap().contains("[job.www]"));
    assert_eq!(new.run(&words).status, Some(0), "the same once more changes nothing");
}

#[test]
fn without_a_configuration_or_a_backup_the_rest_is_restored_and_the_gap_is_reported() {
    let site = Site::new();
    site.ok(&["backup", "www"]);
    let words = ["bootstrap", "repo", "--identity", "identity", "--json"];
    let other = Sandbox::new();
    let key = site.world.path("identity");
    let repo = site.world.path("repo");
    let run = other.run(&["bootstrap", repo.to_str().unwrap(), "-i", key.to_str().unwrap(), "--json"]);
    assert_eq!(run.status, Some(3), "{run:?}");
    let found = document(&run);
    assert!(texts(&found["problems"])[0].contains("lifeboat config publish"), "{found}");
    assert!(texts(&found["next"])[0].contains(" rescue --target restored "), "{found}");

    site.ok(&["config", "publish"]);
    let run = site.lose().run(&words);
    assert_eq!(run.status, Some(3), "{run:?}");
    assert_eq!(texts(&document(&run)["problems"]), ["web1/mail: there is no backup of it"]);
}

#[test]
fn hosts_that_share_a_configuration_and_its_jobs_miss_nothing() {
    let site = Site::new();
    site.ok(&["backup", "www"]);
    site.ok(&["config", "publish"]);
    // The other host has the same configuration, and runs the other job.
    site.ok(&["backup", "mail", "--host", "mail1"]);
    let run = site.lose().run(&["bootstrap", "repo", "--identity", "identity", "--json"]);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(texts(&document(&run)["problems"]).is_empty(), "{run:?}");
}

#[test]
#[ignore = "system"]
fn among_several_lost_hosts_the_user_chooses_with_the_command_that_is_shown() {
    let site = Site::new();
    site.ok(&["backup", "--all"]);
    site.ok(&["config", "publish"]);
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace("'web1'", "'db1'")).unwrap();
    site.ok(&["backup", "--all"]);
    site.ok(&["config", "publish"]);
    let new = site.lose();
    let words = ["bootstrap", "repo", "--identity", "identity"];
    let refused = new.run(&words);
    assert_eq!(refused.status, Some(2), "{refused:?}");
    let shown = refused.stderr.lines().find(|line| line.contains("--host web1")).unwrap();
    assert!(shown.contains("# published 2") && refused.stderr.contains("--host db1"), "{refused:?}");
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", shown]).env_clear().env("HOME", new.home.path()).current_dir(new.home.path());
    let run = finish(shell);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("the configuration comes from web1"), "{run:?}");
    assert!(
        run.stdout.contains("also has backups of these hosts") && run.stdout.contains("\n  db1\n"),
        "{run:?}"
    );
    if has_script() {
        let forced = new.command(&[&words[..], &["--force"]].concat());
        fs::remove_file(new.path(".config/lifeboat/lifeboat.toml")).unwrap();
        let run = on_a_terminal(&forced, "Which one is for this machine? ", &["db1"]);
        assert_eq!(run.status, Some(0), "{run:?}");
        assert!(run.stdout.contains("the configuration comes from db1"), "{run:?}");
    }
}

#[test]
fn a_check_publishes_changes_and_reports_when_it_cannot() {
    let site = Site::new();
    let versions = || site.world.objects("runbooks").len();
    assert!(site.ok(&["config", "check"]).stderr.contains("main has this configuration now"));
    assert_eq!(site.ok(&["config", "check"]).stderr, "");
    assert_eq!(versions(), 1);
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{text}[contact.ben]\nchannels = ['chat']\n")).unwrap();
    site.ok(&["config", "check", "--config", file.to_str().unwrap()]);
    assert_eq!(versions(), 1, "a file that is named may be a draft");
    site.ok(&["config", "check"]);
    assert_eq!(versions(), 2);

    fs::write(&file, text.replace("identity_file", "# identity_file")).unwrap();
    let run = site.ok(&["config", "check"]);
    assert!(run.stderr.contains("run `lifeboat config publish` to store it"), "{run:?}");
    assert_eq!(versions(), 2);
}
