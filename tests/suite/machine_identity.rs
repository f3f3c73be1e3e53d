//! Identity: which machine made a snapshot, which repository an address refers to, and when a snapshot was made.

use std::fs;
use std::process::Command;

use engine::crypto::x25519::Identity;
use serde_json::Value;

use crate::object_lock::now;
use crate::program::{Run, finish};
use crate::skip::{are_there, can_mount};
use crate::world::{World, files_below, noise};

struct Site(World);

impl Site {
    fn new() -> Self {
        let site = Self(World::new());
        fs::create_dir(site.0.path("data")).unwrap();
        site.configure("[job.files]\nsources = 'data'\n[fleet.all]\nretention = { keep_last = 1 }\n");
        site
    }

    fn configure(&self, more: &str) {
        let text = format!("[defaults]\nhost = 'admin'\n[repository.main]\nurl = 'repo'\n{more}");
        fs::write(self.0.path("lifeboat.toml"), text).unwrap();
    }

    /// Runs `line` through the `wrapper`, with the state directory `machine`.
    #[track_caller]
    fn through(&self, wrapper: &[&str], machine: &str, status: i32, line: &str) -> Run {
        let program = self.0.command(&[]);
        let mut command = Command::new("env");
        command.args(wrapper).arg(program.get_program()).args(line.split(' ')).current_dir(self.0.path(""));
        command.env_clear().envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.env_remove("LIFEBOAT_REPO").env("LIFEBOAT_CONFIG", "lifeboat.toml").env("NO_FAKE_STAT", "1");
        command.env("LIFEBOAT_STATE_DIR", self.0.path(machine)).stdin(std::process::Stdio::null());
        let run = finish(command);
        assert_eq!(run.status, Some(status), "{line}: {}{}", run.stdout, run.stderr);
        run
    }

    #[track_caller]
    fn ends(&self, status: i32, line: &str) -> Run {
        self.through(&[], "admin", status, line)
    }

    /// Backs up `text` on the machine with the state directory `machine`.
    fn back_up(&self, wrapper: &[&str], machine: &str, text: &str, more: &str) {
        fs::write(self.0.path("data/file"), text).unwrap();
        self.through(wrapper, machine, 0, &format!("backup files {more}"));
    }

    fn back_up_named(&self, machine: &str, name: &str, text: &str) {
        self.back_up(
            &["unshare", "--uts", "sh", "-c", "hostname $0 && exec \"$@\"", name],
            machine,
            text,
            "--host app",
        );
    }

    fn clone_machine(&self, from: &str, to: &str) {
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([self.0.path(from), self.0.path(to)])
                .status()
                .unwrap()
                .success()
        );
    }

    fn file(&self) -> String {
        self.0.path("data/file").display().to_string()
    }

    /// The contents of the test file in each snapshot, oldest first.
    fn texts(&self) -> Vec<String> {
        let listed: Value = serde_json::from_str(&self.ends(0, "snapshots --json").stdout).unwrap();
        let text = |one: &Value| {
            self.ends(0, &format!("cat {}:{}", one["id"].as_str().unwrap(), self.file())).stdout
        };
        listed["snapshots"].as_array().unwrap().iter().map(text).collect()
    }

    fn key(&self, name: &str, options: &str) {
        let identity = Identity::generate();
        fs::write(self.0.path(name), identity.to_secret_text().expose()).unwrap();
        self.ends(0, &format!("key add {options} --label {name} --recipient {}", identity.to_recipient()));
    }

    #[track_caller]
    fn rescued(&self, status: i32, options: &str) -> (String, String) {
        let _ = fs::remove_dir_all(self.0.path("back"));
        let run = self.ends(status, &format!("rescue web1 --target back {options}"));
        (fs::read_to_string(self.0.path(format!("back{}", self.file()))).unwrap(), run.stderr)
    }
}

#[test]
#[ignore = "system"]
fn a_clone_with_another_host_name_keeps_its_snapshots_and_can_be_retired_alone() {
    if !can_mount() || !are_there(&["unshare", "hostname"]) {
        return;
    }
    let site = Site::new();
    site.back_up_named("one", "app1", "base");
    site.clone_machine("one", "two");
    site.back_up_named("two", "app2", "of app2");
    site.back_up_named("one", "app1", "of app1");
    site.ends(0, "forget --fleet --prune");
    assert_eq!(site.texts(), ["of app2", "of app1"]);
    site.ends(2, "host retire app[app3]");
    site.ends(0, "host retire app[app2]");
    let roster = site.ends(0, "host list").stdout;
    let is_retired =
        |name: &str| roster.lines().find(|line| line.starts_with(name)).unwrap().contains("retired");
    assert!(is_retired("app[app2]") && !is_retired("app[app1]"), "{roster}");
}

#[test]
#[ignore = "system"]
fn a_container_with_a_new_host_name_each_night_is_one_machine() {
    if !can_mount() || !are_there(&["unshare", "hostname"]) {
        return;
    }
    let site = Site::new();
    ["pod-a", "pod-b", "pod-c", "pod-d"].iter().for_each(|name| site.back_up_named("volume", name, name));
    site.ends(0, "forget --fleet");
    assert_eq!(site.texts(), ["pod-d"]);
}

#[test]
fn identical_clones_are_kept_and_raise_an_alarm_but_a_rollback_only_once() {
    let site = Site::new();
    site.back_up(&[], "one", "base", "--host app");
    site.clone_machine("one", "two");
    site.back_up(&[], "two", "of two", "--host app");
    site.back_up(&[], "one", "of one", "--host app");
    assert!(site.ends(3, "forget --fleet").stderr.contains("several machines back up as app"));
    assert_eq!(site.texts(), ["of two", "of one"]);
    site.back_up(&[], "one", "later", "--host app");
    site.ends(0, "forget --fleet");
    site.back_up(&[], "two", "two again", "--host app");
    site.ends(3, "forget --fleet");
    assert!(site.texts().ends_with(&["later".to_owned(), "two again".to_owned()]));
}

#[test]
fn a_renamed_host_raises_no_alarm_and_its_snapshots_age_with_the_new_ones() {
    let site = Site::new();
    ["old 1", "old 2"].iter().for_each(|text| site.back_up(&[], "one", text, "--host web1"));
    site.ends(2, "host rename web1 web1");
    site.ends(2, "host rename web9 shop");
    site.ends(0, "host rename web1 shop");
    site.back_up(&[], "one", "new", "--host shop");
    assert!(site.ends(0, "host list").stdout.contains("renamed to shop"));
    site.ends(0, "forget --fleet");
    assert_eq!(site.texts(), ["new"]);
}

#[test]
fn a_renamed_host_is_rescued_with_the_jobs_that_have_not_run_since() {
    let site = Site::new();
    fs::create_dir(site.0.path("rare")).unwrap();
    fs::write(site.0.path("rare/file"), "rare").unwrap();
    site.configure("[job.files]\nsources = 'data'\n[job.rare]\nsources = 'rare'\n");
    site.back_up(&[], "one", "old", "--host web1");
    site.through(&[], "one", 0, "backup rare --host web1");
    site.ends(0, "host rename web1 shop");
    let rescued = |names: &str| {
        let _ = fs::remove_dir_all(site.0.path("back"));
        let warned = site.ends(0, &format!("rescue --target back{names}")).stderr;
        let read = |dir| fs::read_to_string(site.0.path(format!("back{}/file", site.0.path(dir).display())));
        (read("data").unwrap() + " " + &read("rare").unwrap(), warned.contains("was renamed"))
    };
    assert_eq!(rescued(" shop"), ("old rare".into(), false));
    site.back_up(&[], "one", "new", "--host shop");
    assert_eq!([" shop", ""].map(|names| rescued(names).0), ["new rare"; 2]);
    assert_eq!(rescued(" web1"), ("old rare".into(), true));
    assert!(site.ends(0, "drill shop").stdout.contains("shop/rare"));
}

#[test]
fn a_record_is_read_if_its_host_folder_differs_in_letter_case() {
    let site = Site::new();
    site.back_up(&[], "one", "upper", "--host LAPTOP");
    site.back_up(&[], "one", "lower", "--host laptop");
    for folder in ["snapshots", "hosts"] {
        for path in files_below(&site.0.path(format!("repo/{folder}/laptop"))) {
            fs::rename(&path, site.0.path(format!("repo/{folder}/LAPTOP")).join(path.file_name().unwrap()))
                .unwrap();
        }
    }
    ["check", "prune", "check"].iter().for_each(|line| drop(site.ends(0, line)));
    assert_eq!(site.texts(), ["upper", "lower"]);
}

#[test]
fn a_retirement_outlives_the_key_that_signed_it() {
    let site = Site::new();
    site.back_up(&[], "one", "text", "--host web1");
    site.key("keeper", "--role maintainer");
    site.ends(0, "host retire web1 --identity keeper");
    assert!(site.ends(0, "key remove keeper").stderr.contains("lifeboat host resume web1"));
    site.ends(0, "prune");
    assert!(site.ends(0, "host list").stdout.contains("retired"));
}

#[test]
fn state_recorded_under_an_address_still_applies_once_the_repository_has_a_name() {
    let site = Site::new();
    fs::write(site.0.path("lifeboat.toml"), "").unwrap();
    site.ends(0, "host add web1 --repo ./repo");
    site.configure("[job.files]\nsources = 'data'\n");
    site.back_up(&[], "one", "text", "--host web1");
    site.ends(0, "host list");
    let status = finish({
        let mut command =
            site.0.command(&["status", "--json", "--config", "lifeboat.toml", "--state-dir", "admin"]);
        command.env_remove("LIFEBOAT_REPO");
        command
    });
    let status: Value = serde_json::from_str(&status.stdout).unwrap();
    let names: Vec<&Value> =
        status["repositories"].as_array().unwrap().iter().map(|one| &one["repository"]).collect();
    assert_eq!(names, ["main"], "{status}");
}

#[test]
#[ignore = "system"]
fn a_backdated_snapshot_is_reported_and_skipped_in_the_repository_its_copy_and_after_a_move() {
    let site = Site::new();
    site.key("web1", "--role writer --host web1");
    let writer = "--host web1 --identity web1";
    site.back_up(&[], "one", "precious", writer);
    let (forged, clean) = (now(), now());
    site.back_up(&[], "one", "encrypted", &format!("{writer} --time {forged}"));
    if are_there(&["faketime"]) {
        let clock = format!("@{}", forged[..19].replace('T', " "));
        site.back_up(&["faketime", "-f", &clock], "two", "encrypted too", writer);
    }
    let (text, told) = site.rescued(0, &format!("--before {clean}"));
    assert!(text == "precious" && told.contains("skipped"), "{text}: {told}");
    let identity = Identity::generate();
    fs::write(site.0.path("other"), identity.to_secret_text().expose()).unwrap();
    site.ends(0, &format!("init --repo ./copy --recipient {}", identity.to_recipient()));
    site.ends(0, "copy --to ./copy --other-identity other");
    assert_eq!(site.rescued(0, &format!("--before {clean} --repo ./copy --identity other")).0, "precious");
    // This gives every object a new date, which must not make the legitimate snapshot look backdated.
    assert!(
        Command::new("cp")
            .args(["-r", "repo", "moved"])
            .current_dir(site.0.path(""))
            .status()
            .unwrap()
            .success()
    );
    let honest = site.ends(0, &format!("cat {clean}@web1:{} --repo ./moved", site.file()));
    assert!(!honest.stderr.contains("may be newer"), "{honest:?}");
}

#[test]
fn a_host_with_only_backdated_snapshots_is_rescued_but_not_reported_as_complete() {
    let site = Site::new();
    site.back_up(&[], "one", "of 2020", "--host web1 --time 2020-01-01");
    let (text, told) = site.rescued(3, "--before 2021-01-01");
    assert!(text == "of 2020" && told.contains("may be newer than its date"), "{told}");
    assert_eq!(site.ends(0, &format!("cat 2021-01-01:{}", site.file())).stdout, "of 2020");
}

#[test]
#[ignore = "system"]
fn a_date_finds_the_backup_of_a_slow_clock_before_an_import_but_not_a_writers_forgery() {
    if !are_there(&["faketime"]) {
        return;
    }
    for (key, expected) in [("--quiet", "backed up"), ("--identity web1", "imported")] {
        let site = Site::new();
        site.key("web1", "--role writer --host web1");
        fs::create_dir_all(site.0.path("data")).unwrap();
        fs::write(site.file(), "imported").unwrap();
        assert!(
            Command::new("tar")
                .args(["-cPf", "old.tar"])
                .arg(site.file())
                .current_dir(site.0.path(""))
                .status()
                .unwrap()
                .success()
        );
        site.ends(0, "import tar old.tar --host web1 --time 2020-01-01");
        site.back_up(&["faketime", "-f", "-9d"], "one", "backed up", &format!("--host web1 {key}"));
        let found = site.ends(0, &format!("cat yesterday@web1:{}", site.file()));
        assert!(
            found.stdout == expected && found.stderr.contains("newer than a repository record"),
            "{found:?}"
        );
    }
}

#[test]
fn latest_means_this_host_although_another_has_a_newer_snapshot() {
    let site = Site::new();
    site.back_up(&[], "admin", "own", "--quiet");
    fs::write(site.0.path("data/only"), "theirs").unwrap();
    site.back_up(&[], "one", "theirs", "--host web1");
    assert_eq!(site.ends(0, &format!("cat latest:{}", site.file())).stdout, "own");
    let only = site.ends(0, &format!("cat latest:{}", site.0.path("data/only").display()));
    assert!(only.stdout == "theirs" && only.stderr.contains("of web1"), "{only:?}");
    for line in ["protect latest", "protect latest --release", "forget latest --dry-run", "ls latest"] {
        let run = site.ends(0, line);
        assert!(!run.stdout.contains("web1") && !run.stderr.contains("web1"), "{line}: {run:?}");
    }
}

#[test]
#[ignore = "system"]
fn encrypting_a_quarter_of_the_files_with_unchanged_sizes_and_times_marks_the_snapshot() {
    let site = Site::new();
    let path = |number: u64| site.0.path(format!("data/{number}"));
    (0..20).for_each(|number| fs::write(path(number), "a line of text\n".repeat(200)).unwrap());
    site.ends(0, "backup files");
    site.ends(0, "backup files");
    for number in 0..5 {
        let time = fs::metadata(path(number)).unwrap().modified().unwrap();
        fs::write(path(number), noise(3000, number)).unwrap();
        fs::File::open(path(number)).unwrap().set_modified(time).unwrap();
    }
    assert!(site.ends(0, "backup files").stderr.contains("5 files were replaced by random-looking data"));
    assert!(site.ends(0, "snapshots --json").stdout.contains("\"suspicion\":\"disguised\""));
    (0..2).for_each(|_| drop(site.ends(0, "backup files")));
    assert!(site.ends(0, "forget --keep-last 1 --prune").stdout.contains("before a mass change"));
    site.ends(0, "forget --keep-last 1 --prune");
    let oldest = site.ends(0, &format!("cat latest~2:{}", path(0).display()));
    assert_eq!(oldest.stdout, "a line of text\n".repeat(200));
    let warned = site.ends(0, "rescue --target later").stderr;
    let before = warned.split_once("an attack, add ").unwrap().1.lines().next().unwrap();
    site.ends(0, &format!("rescue --target back {before}"));
    assert_eq!(fs::read_to_string(site.0.path(format!("back{}", path(0).display()))).unwrap(), oldest.stdout);
    if are_there(&["faketime"]) {
        for (later, stays) in [("+90d", true), ("+29d", true), ("+31d", false)] {
            if later == "+29d" {
                site.ends(0, "notify ack");
                site.ends(0, "backup files");
            }
            let run = site.through(&["faketime", "-f", later], "admin", 0, "forget --keep-last 1 --dry-run");
            assert_eq!(run.stdout.contains("before a mass change"), stays, "{run:?}");
        }
    }
    site.ends(0, "forget --keep-last 1 --force");
    assert!(!site.ends(0, "snapshots --json").stdout.contains("disguised"));
}

#[test]
fn a_new_machine_bootstraps_from_a_copy() {
    let site = Site::new();
    site.back_up(&[], "admin", "text", "--quiet");
    site.ends(0, "config publish");
    let identity = Identity::generate();
    fs::write(site.0.path("other"), identity.to_secret_text().expose()).unwrap();
    site.ends(0, &format!("init --repo ./copy --recipient {}", identity.to_recipient()));
    site.key("keeper", "--role maintainer --repo ./copy --identity other");
    assert!(
        site.ends(3, "copy --to ./copy --other-identity keeper")
            .stderr
            .contains("not copied: lifeboat.toml@admin")
    );
    site.ends(0, "copy --to ./copy --other-identity other");
    site.through(&[], "new", 0, "bootstrap ./copy --identity other --config new.toml");
    assert!(fs::read_to_string(site.0.path("new.toml")).unwrap().contains("[job.files]"));
}
