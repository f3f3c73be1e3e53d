//! What is private stays out of kits and backups: passwords in the configuration, a kit's passphrase, and `./private`.

use std::fs;

use crate::empty_results::expect;
use crate::kit::Site;
use crate::program::{Run, Sandbox, finish};
use crate::world::World;

const RUNBOOK: &str = r#"schema = "lifeboat.runbook/2"
title = "Switch over"
[inputs.login]
default = "hush-default"
[[step]]
id = "flush"
title = "Flush the cache"
kind = "command"
script = "redis-cli -a hush-script flushall"
[[step]]
id = "call"
kind = "http"
url = "http://127.0.0.1:9/hush-url"
[[step]]
id = "phone"
kind = "manual"
instruction = "Phone the registrar"
timeout = "1h"
"#;

/// Whether `file` has one of the site's passwords.
fn has_password(site: &Site, file: &str) -> bool {
    let contents = String::from_utf8_lossy(&fs::read(site.world.path(file)).unwrap()).into_owned();
    ["hook", "default", "script", "url", "plan"]
        .iter()
        .any(|place| contents.contains(&format!("hush-{place}")))
}

fn unpack(site: &Site) -> Sandbox {
    let new = Sandbox::new();
    tar::Archive::new(fs::File::open(site.world.path("kit.tar")).unwrap()).unpack(new.home.path()).unwrap();
    new
}

#[test]
fn a_kit_shows_no_password_until_it_is_opened() {
    let site = Site::new();
    let (etc, passphrase) = (site.world.path(".config/lifeboat"), site.world.path("kit.pass"));
    let config = fs::read_to_string(etc.join("lifeboat.toml")).unwrap();
    fs::create_dir(etc.join("runbooks")).unwrap();
    fs::write(etc.join("runbooks/switch.toml"), RUNBOOK).unwrap();
    fs::write(etc.join("again.toml"), "schema = 'lifeboat.plan-file/1' # hush-plan\n").unwrap();
    fs::write(&passphrase, "a passphrase for the safe").unwrap();
    site.ok(&["backup", "--all"]);
    site.ok(&["kit", "create", "--print", "--new-passphrase-file", "kit.pass", "--output", "kit.tar"]);
    // The renewal does not know the passphrase.
    fs::write(
        etc.join("lifeboat.toml"),
        config.replace("[job.www]", "[job.www]\nhooks.before = [': hush-hook']"),
    )
    .unwrap();
    site.ok(&["kit", "create", "--output", "kit.tar"]);
    assert!(!has_password(&site, "kit.tar") && !has_password(&site, "kit.html"));
    let page = fs::read_to_string(site.world.path("kit.html")).unwrap();
    for needed in ["+49301234567", "Flush the cache", "Phone the registrar"] {
        assert!(page.contains(needed), "{needed}");
    }
    site.ok(&["kit", "test", "--passphrase-file", "kit.pass"]);

    fs::rename(site.world.path("repo"), site.world.path("away")).unwrap();
    let new = unpack(&site);
    expect(
        &new.run(&["kit", "open", "--passphrase-file", passphrase.to_str().unwrap()]),
        10,
        "can be read in",
    );
    for file in ["lifeboat.toml", "again.toml", "runbooks/switch.toml"] {
        assert_eq!(
            fs::read(new.path("lifeboat-kit/site").join(file)).unwrap(),
            fs::read(etc.join(file)).unwrap()
        );
    }
}

#[test]
fn the_passphrase_of_an_opened_kit_is_in_no_backup() {
    let site = Site::new();
    let (repo, passphrase) = (site.world.path("repo"), site.world.path("kit.pass"));
    fs::write(&passphrase, "a passphrase for the safe").unwrap();
    site.ok(&["backup", "--all"]);
    site.ok(&["kit", "create", "--new-passphrase-file", "kit.pass", "--output", "kit.tar"]);
    // With the archive, with the page alone, and with the page in a directory that has other files.
    for (new, dir) in
        [(unpack(&site), "lifeboat-kit"), (Sandbox::new(), "lifeboat-kit"), (Sandbox::new(), ".")]
    {
        fs::write(new.path("notes"), "mine").unwrap();
        fs::copy(&passphrase, new.path("typed")).unwrap();
        let repo = repo.to_str().unwrap();
        expect(&new.run(&["kit", "open", dir, "--repo", repo, "--passphrase-file", "typed"]), 0, "");
        assert!(new.path(dir).join("passphrase").exists());
        expect(&new.run(&["backup", "."]), 0, "");
        let listed = new.run(&["ls", "--recursive", "latest"]).stdout;
        assert!(listed.contains("/notes") && !listed.contains("/passphrase"), "{listed}");
        assert!(!listed.contains("/typed"), "{listed}");
        fs::write(new.path("typed"), "something else").unwrap();
        expect(&new.run(&["backup", "."]), 0, "");
        expect(&new.run(&["ls", "--recursive", "latest"]), 0, "/typed");
    }
}

fn with_private_folders() -> World {
    let world = World::new();
    for file in ["src/private/a", "src/deep/private/b", "src/public"] {
        fs::create_dir_all(world.path(file).parent().unwrap()).unwrap();
        fs::write(world.path(file), file).unwrap();
    }
    world
}

/// Which of the two private files `listing` has.
#[track_caller]
fn saved(listing: &Run) -> [bool; 2] {
    expect(listing, 0, "src/public");
    ["src/private/a", "src/deep/private/b"].map(|file| listing.stdout.contains(file))
}

#[test]
fn a_relative_pattern_excludes_its_folder_from_a_backup() {
    let world = with_private_folders();
    fs::write(world.path("list"), "./private\n").unwrap();
    fs::write(world.path("c.toml"), "[job.j]\nsources = 'src'\nexclude = './private'").unwrap();
    for (dir, line, expected) in [
        ("src", "backup . --exclude ./private", [false, true]),
        ("", "backup src --exclude ./src/private/", [false, true]),
        ("", "backup src --exclude ./private", [false, true]),
        ("src/deep", "backup .. --exclude ./private", [true, false]),
        ("src/deep", "backup .. --iexclude ../PRIVATE", [false, true]),
        ("", "backup src --exclude-file list", [false, true]),
        ("", "backup j --config c.toml", [false, true]),
    ] {
        let mut command = world.command(&Vec::from_iter(line.split(' ')));
        command.current_dir(world.path(dir));
        let run = finish(command);
        assert!(run.status == Some(0) && !run.stderr.contains("warning"), "{line}: {run:?}");
        assert_eq!(saved(&world.run(&["ls", "--recursive", "latest"])), expected, "{line}");
    }
    fs::rename(world.path("list"), world.path("src/deep/.lifeboatignore")).unwrap();
    expect(&world.run(&["backup", "src"]), 0, "");
    assert_eq!(saved(&world.run(&["ls", "--recursive", "latest"])), [true, false]);
    expect(&world.run(&["rewrite", "latest", "--exclude", "./src/private"]), 0, "");
    assert_eq!(saved(&world.run(&["ls", "--recursive", "latest"])), [false, false]);
}

#[test]
fn a_relative_pattern_of_setup_excludes_its_folder_wherever_the_job_runs() {
    let world = with_private_folders();
    let setup = |dir: &str, line: &str| {
        let words = format!("setup --yes --no-kit --schedule never {line}");
        let mut command = world.sandbox.command(&Vec::from_iter(words.split(' ')));
        command.current_dir(world.path(dir));
        let run = finish(command);
        assert!(run.status == Some(0) && !run.stderr.contains("unlikely to match"), "{run:?}");
        expect(&world.sandbox.run(&["backup", "--all"]), 0, "");
        saved(&world.sandbox.run(&["ls", "--recursive", "latest"]))
    };
    assert_eq!(setup("src", ". --repo ../new-repo --exclude ./private"), [false, true]);
    assert_eq!(setup("src/deep", "--exclude ./private"), [false, false]);
    assert_eq!(setup("src", "--remove-exclude ./private"), [true, false]);
}
