//! The recovery kit: the commands on its printed page work as typed, and it contains only the secrets it was given.

use std::fs;
use std::path::Path;
use std::process::Command;

use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;

use crate::empty_results::expect;
use crate::kit::{Site, document};
use crate::plan_runs::{has_script, on_a_terminal};
use crate::program::{Sandbox, finish};
use crate::seaweed::{OWNER, weed};
use crate::world::{World, assert_same};

const PASSPHRASE: &str = "a passphrase for the safe";

/// A site that was backed up, and a file with the passphrase of its kit.
fn site() -> Site {
    let site = Site::new();
    site.ok(&["backup", "--all"]);
    fs::write(site.world.path("kit.pass"), PASSPHRASE).unwrap();
    site
}

/// The large-print text of a page: the commands to type, then the shares.
fn large_print(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let blocks = text.split("<pre class=\"big\">").skip(1);
    blocks.map(|block| block.split("</pre>").next().unwrap().to_owned()).collect()
}

/// A shell on an empty machine.
fn shell(machine: &Sandbox, script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]).env_clear().env("HOME", machine.home.path()).env("PATH", "/usr/bin:/bin");
    command.current_dir(machine.home.path());
    command
}

fn file_contains(file: &Path, secret: &str) -> bool {
    fs::read(file).unwrap().windows(secret.len()).any(|window| window == secret.as_bytes())
}

#[test]
#[ignore = "system"]
fn the_commands_on_the_page_restore_the_data_on_an_empty_machine() {
    if !has_script() {
        return;
    }
    let site = site();
    let run = site.ok(&["kit", "create", "--print", "--new-passphrase-file", "kit.pass"]);
    assert!(run.stdout.contains("but no backup without the passphrase"), "{run:?}");
    let archive = site.world.path("lifeboat-kit-web1.tar");
    let key = fs::read_to_string(site.world.path("identity")).unwrap();
    assert!(!file_contains(&archive, PASSPHRASE) && !file_contains(&archive, &key));
    let new = Sandbox::new();
    fs::copy(&archive, new.path("lifeboat-kit-web1.tar")).unwrap();

    let typed = large_print(&site.world.path("lifeboat-kit-web1.html"));
    let run = on_a_terminal(&shell(&new, &typed[0]), "or a share:", &[PASSPHRASE]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let lines = run.stdout.lines().map(str::trim);
    let next: Vec<&str> = lines.skip_while(|line| *line != "Type next:").skip(1).take(1).collect();
    for line in &next {
        let run = finish(shell(&new, line));
        assert_eq!(run.status, Some(0), "{line}: {run:?}");
    }
    for job in ["www", "mail"] {
        let lost = site.world.path(job);
        assert_same(&lost, &new.path("restored").join(lost.strip_prefix("/").unwrap()));
    }
    assert!(new.path(".config/lifeboat/lifeboat.toml").exists());
}

#[test]
#[ignore = "system"]
fn any_two_of_three_shares_open_a_kit_and_one_does_not() {
    if !has_script() {
        return;
    }
    let site = site();
    site.ok(&["kit", "create", "--shares", "2/3", "--output", "kit.tar"]);
    let shares = &large_print(&site.world.path("kit.html"))[1..];
    assert_eq!(shares.len(), 3);
    let typed: Vec<String> = shares.iter().map(|share| share.split_whitespace().collect()).collect();
    assert!(typed.iter().all(|share| !file_contains(&site.world.path("kit.tar"), share)));

    let mistyped = typed[0].replace("share1", "share1q");
    let answers = [mistyped.as_str(), &typed[0], &typed[0], &typed[2]];
    let run = on_a_terminal(&site.world.sandbox.command(&["kit", "test"]), " of 2: ", &answers);
    assert_eq!(run.status, Some(0), "{run:?}");
    assert!(run.stdout.contains("mistyped") && run.stdout.contains("already entered"), "{run:?}");

    fs::write(site.world.path("shares"), shares[1].replace('\n', " ")).unwrap();
    let run = site.run(&["kit", "test", "--shares-file", "shares"]);
    assert_eq!(run.status, Some(12), "{run:?}");
    assert!(run.stderr.contains("2 different shares are needed, but got only 1"), "{run:?}");
    fs::write(site.world.path("shares"), shares.join("\n")).unwrap();
    site.ok(&["kit", "test", "--shares-file", "shares"]);
    fs::write(site.world.path("shares"), format!("{}\n{mistyped}", shares[1])).unwrap();
    let run = site.run(&["kit", "test", "--shares-file", "shares"]);
    assert!(run.stderr.contains("the share from line 3"), "{run:?}");
}

#[test]
fn a_kit_is_tested_in_isolation_and_fails_if_it_is_insufficient() {
    let site = site();
    let run = site.ok(&["kit", "create", "--key-inside", "--json"]);
    assert!(document(&run)["risk"].as_str().unwrap().contains("can read every backup"), "{run:?}");
    // A kit that is renewed still has its key inside.
    site.ok(&["kit", "create"]);
    let tested = document(&site.ok(&["kit", "test", "--json"]));
    let mut jobs: Vec<&str> =
        tested["read"].as_array().unwrap().iter().map(|read| read["job"].as_str().unwrap()).collect();
    jobs.sort_unstable();
    assert_eq!(jobs, ["web1, job mail", "web1, job www"], "{tested}");

    for pack in site.world.objects("packs") {
        fs::write(pack, "").unwrap();
    }
    let run = site.run(&["kit", "test"]);
    assert!(![None, Some(0)].contains(&run.status), "{run:?}");
    fs::rename(site.world.path("repo"), site.world.path("gone")).unwrap();
    let run = site.run(&["kit", "test"]);
    assert_eq!(run.status, Some(1), "{run:?}");
    assert!(run.stderr.contains("the kit is not enough"), "{run:?}");
    assert!(run.stderr.contains("--repo") && !run.stderr.contains("lifeboat init"), "{run:?}");
}

#[test]
fn a_kit_is_not_enough_for_a_job_in_another_repository() {
    let site = site();
    site.ok(&["kit", "create", "--key-inside"]);
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap().replace("[defaults]", "[defaults]\nrepository = 'main'");
    fs::write(&file, text + "[repository.far]\nurl = '/far'\n[job.x]\nsources = '/x'\nrepository = 'far'\n")
        .unwrap();
    for (verb, status) in [("test", 3), ("create", 0)] {
        let run = site.run(&["kit", verb]);
        assert!(run.status == Some(status) && run.stderr.contains("kit create --repo far"), "{run:?}");
    }
    site.ok(&["kit", "test", "--repo", "main"]);
}

#[test]
fn a_job_without_a_backup_is_reported_even_if_only_a_variable_specifies_the_repository() {
    let world = World::new();
    fs::create_dir_all(world.path(".config/lifeboat")).unwrap();
    fs::write(world.path("notes"), "text").unwrap();
    let job = |name: &str| format!("[job.{name}]\nsources = [{:?}]\n", world.path("notes"));
    fs::write(world.path(".config/lifeboat/lifeboat.toml"), job("www") + &job("mail")).unwrap();
    expect(&world.run(&["backup", "www"]), 0, "");
    expect(&world.run(&["kit", "create", "--key-inside"]), 0, "");
    expect(&world.run(&["kit", "test"]), 3, "mail: there is no backup yet");
    expect(&world.run(&["backup", "mail"]), 0, "");
    expect(&world.run(&["kit", "test"]), 0, "The kit is enough");
}

#[test]
fn the_page_of_a_kit_replaces_no_other_file() {
    let site = Site::new();
    fs::write(site.world.path("y.html"), "mine").unwrap();
    assert_eq!(site.run(&["kit", "create", "--key-inside", "-o", "y.tar", "--print"]).status, Some(2));
    assert_eq!(fs::read_to_string(site.world.path("y.html")).unwrap(), "mine");
}

#[test]
fn only_the_passphrase_that_was_given_opens_a_kit_and_a_wrong_one_is_not_kept() {
    let site = site();
    fs::write(site.world.path("wrong"), "not that").unwrap();
    site.ok(&["kit", "create", "--new-passphrase-file", "kit.pass", "--output", "kit.tar"]);
    let new = Sandbox::new();
    let archive = fs::File::open(site.world.path("kit.tar")).unwrap();
    tar::Archive::new(archive).unpack(new.home.path()).unwrap();
    let open = |file: &str| {
        let file = site.world.path(file);
        let words = ["kit", "open", "lifeboat-kit", "--force", "--passphrase-file", file.to_str().unwrap()];
        let mut command = new.command(&words);
        command.env("LIFEBOAT_IDENTITY_FILE", site.world.path("identity"));
        finish(command).status
    };
    let kept = new.path("lifeboat-kit/passphrase");
    assert_eq!((open("wrong"), kept.exists()), (Some(12), false));
    assert_eq!((open("kit.pass"), open("wrong")), (Some(0), Some(12)));
    assert_eq!(fs::read_to_string(kept).unwrap(), PASSPHRASE);
}

#[test]
#[ignore = "system"]
fn after_a_kit_every_command_opens_the_repository_though_the_old_key_is_lost() {
    let site = site();
    site.ok(&["kit", "create", "--new-passphrase-file", "kit.pass", "--output", "kit.tar"]);
    let new = Sandbox::new();
    let archive = fs::File::open(site.world.path("kit.tar")).unwrap();
    tar::Archive::new(archive).unpack(new.home.path()).unwrap();
    let (key, passphrase) = (site.world.path("identity"), site.world.path("kit.pass"));
    fs::remove_file(&key).unwrap();
    let open = ["kit", "open", "lifeboat-kit", "--passphrase-file", passphrase.to_str().unwrap()];
    for words in [&open[..], &["snapshots"], &open] {
        let run = new.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }

    fs::remove_file(new.path("lifeboat-kit/passphrase")).unwrap();
    let refused = new.run(&["snapshots"]);
    assert_eq!(refused.status, Some(12), "{refused:?}");
    assert!(refused.stderr.contains(key.to_str().unwrap()), "{refused:?}");
    assert!(
        refused.stderr.contains("hint: specify another key") && refused.stderr.contains("_FILE"),
        "{refused:?}"
    );
    let mut command = new.command(&["snapshots"]);
    command.env("LIFEBOAT_PASSPHRASE_FILE", &passphrase);
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    if has_script() {
        let run = on_a_terminal(&new.command(&["snapshots"]), "Passphrase for", &[PASSPHRASE]);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
}

#[test]
fn a_new_kit_renews_the_page_of_the_old_one() {
    let site = site();
    site.ok(&["kit", "create", "--print", "--new-passphrase-file", "kit.pass"]);
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{text}[job.later]\nsources = ['/srv/later']\n")).unwrap();
    let run = site.ok(&["kit", "create"]);
    assert!(run.stdout.contains("web1.html: print it"), "{run:?}");
    assert!(file_contains(&site.world.path("lifeboat-kit-web1.html"), "/srv/later"));
}

#[test]
fn status_says_when_the_kit_is_older_than_configuration_or_keys() {
    let site = site();
    let complaint = |site: &Site| {
        let status = document(&site.run(&["status", "--json"]));
        let problems = status["problems"].as_array().unwrap().clone();
        problems.into_iter().find(|problem| problem["about"] == "kit").map(|it| it["text"].to_string())
    };
    let create = ["kit", "create", "--new-passphrase-file", "kit.pass"];
    site.ok(&create);
    assert_eq!(complaint(&site), None);
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap() + "[contact.ben]\nchannels = ['chat']\n").unwrap();
    assert!(complaint(&site).unwrap().contains("changed after the kit"));

    let slots = || site.world.objects("keys").len();
    let before = slots();
    site.ok(&["kit", "create"]);
    assert_eq!((complaint(&site), slots()), (None, before), "the kit is renewed, and its key kept");
    site.ok(&["key", "remove", "kit"]);
    assert!(complaint(&site).unwrap().contains("no longer opens the repository"));
}

#[test]
#[ignore = "system"]
fn a_kit_contains_the_access_key_of_its_bucket_encrypted() {
    let Some(weed) = weed() else { return };
    let (site, url) = (Site::new(), weed.url());
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace(site.world.path("repo").to_str().unwrap(), &url)).unwrap();
    fs::write(site.world.path("kit.pass"), PASSPHRASE).unwrap();
    let key = fs::read_to_string(site.world.path("identity")).unwrap();
    let recipient = Identity::parse(&SecretText::new(key)).unwrap().to_recipient().to_string();
    let create = ["kit", "create", "--new-passphrase-file", "kit.pass"];
    for words in [&["init", "--recipient", &recipient][..], &["backup", "--all"], &create] {
        let mut command = site.world.sandbox.command(words);
        command.env("AWS_ACCESS_KEY_ID", OWNER.0).env("AWS_SECRET_ACCESS_KEY", OWNER.1);
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
    }
    assert!(!file_contains(&site.world.path("lifeboat-kit-web1.tar"), OWNER.1));
    // Without the variables: only the kit has the key now.
    site.ok(&["kit", "test", "--passphrase-file", "kit.pass"]);
}

#[test]
fn the_kit_of_another_repository_is_never_replaced() {
    let (site, other) = (Site::new(), Site::new());
    let (kit, page) = (site.world.path("k.tar"), site.world.path("k.html"));
    let words = ["kit", "create", "--shares", "2/3", "-o", kit.to_str().unwrap()];
    other.ok(&words);
    let shares = fs::read(&page).unwrap();
    assert_eq!(site.run(&words).status, Some(2));
    fs::remove_file(&kit).unwrap();
    let refused = site.run(&words);
    assert_eq!((refused.status, fs::read(&page).unwrap()), (Some(2), shares), "{refused:?}");
    let (_, command) = refused.stderr.split_once("away: ").unwrap();
    assert_eq!(finish(shell(&site.world.sandbox, command)).status, Some(0));
    site.ok(&words);
    site.ok(&["key", "rotate"]);
    site.ok(&words);

    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap().replace("[defaults]", "[defaults]\nrepository = 'main'");
    let (url, key) = (other.world.path("repo"), other.world.path("identity"));
    fs::write(&file, format!("{text}[repository.far]\nurl = {url:?}\nidentity_file = {key:?}\n")).unwrap();
    for (name, archive) in [("main", "lifeboat-kit-web1.tar"), ("far", "lifeboat-kit-web1-far.tar")] {
        site.ok(&["kit", "create", "--key-inside", "--repo", name]);
        assert!(site.world.path(archive).exists());
    }
}
