//! Input as people save and type it: every variant of each kind of file gives the same result as the clean one.

use std::fs;
use std::process::Command;

use engine::crypto::x25519::Identity;

use crate::program::{Run, Sandbox, finish};
use crate::skip::are_there;
use crate::world::World;

type FileVariant = (&'static str, fn(&str) -> Vec<u8>);

fn windows(text: &str) -> String {
    format!("\u{feff}{}", text.replace('\n', "\r\n"))
}

/// The ways in which editors and shells alter any file.
const SAVED: &[FileVariant] = &[
    ("clean", |text| text.into()),
    ("CRLF", |text| text.replace('\n', "\r\n").into()),
    ("BOM and CRLF", |text| windows(text).into()),
    ("UTF-16", |text| windows(text).encode_utf16().flat_map(u16::to_le_bytes).collect()),
    ("UTF-16, big-endian", |text| windows(text).encode_utf16().flat_map(u16::to_be_bytes).collect()),
];

/// The ways in which pasting alters a list or a key.
const PASTED: &[FileVariant] = &[
    ("indented", |text| text.lines().flat_map(|line| ["  \t", line, "\n"]).collect::<String>().into()),
    ("trailing spaces", |text| text.replace('\n', " \t\u{a0}\n").into()),
];

/// Saves `text` as `file` in each of `forms`; `result` must be `expected` every time.
fn check(
    world: &World,
    file: &str,
    text: &str,
    forms: &[FileVariant],
    expected: &str,
    result: impl Fn() -> String,
) {
    fs::create_dir_all(world.path(file).parent().unwrap()).unwrap();
    for (name, form) in forms {
        fs::write(world.path(file), form(text)).unwrap();
        assert_eq!(result(), expected, "{file}, {name}");
    }
}

#[track_caller]
fn expect_success(run: Run) -> Run {
    assert_eq!(run.status, Some(0), "{run:?}");
    run
}

fn with_files(names: &[&str]) -> World {
    let world = World::new();
    for name in names {
        fs::create_dir_all(world.path(name).parent().unwrap()).unwrap();
        fs::write(world.path(name), "x").unwrap();
    }
    world
}

/// Which of `names` the newest snapshot contains.
fn saved(world: &World, names: &[&str]) -> String {
    let listing = expect_success(world.run(&["ls", "-R", "latest"])).stdout;
    names.iter().copied().filter(|name| listing.contains(name)).collect::<Vec<_>>().join(" ")
}

#[test]
fn scripts_in_hooks_runbooks_and_plans_run_alike_however_the_file_was_saved() {
    let world = with_files(&["src/a"]);
    let out = world.path("out");
    let script = format!("\"\"\"\nif true; then\n  echo frisch-ü > {}\nfi\n\"\"\"", out.display());
    let written = |words: &[&str]| {
        fs::write(&out, "stale").unwrap();
        expect_success(world.run(words));
        fs::read_to_string(&out).unwrap()
    };
    let job = format!("[job.a]\nsources = 'src'\nhooks.before = [{script}]\n");
    check(&world, "c.toml", &job, SAVED, "frisch-ü\n", || written(&["backup", "a", "--config", "c.toml"]));
    let runbook = format!(
        "schema = 'lifeboat.runbook/1'\ntitle = 't'\n[[step]]\nid = 'a'\nkind = 'command'\n\
         directory = '~/src'\nscript = {script}\n"
    );
    let words = ["runbook", "run", "r", "--dir", "books", "--no-repository"];
    check(&world, "books/r.toml", &runbook, SAVED, "frisch-ü\n", || written(&words));
    let plan = format!(
        "schema = 'lifeboat.plan-file/1'\nname = 'p'\ntarget = {{ kind = 'sandbox', root = '{}' }}\n\
         [component.c]\nkind = 'command'\nrun = {script}\n",
        world.path("sand").display()
    );
    check(&world, "p.toml", &plan, SAVED, "true", || {
        expect_success(world.run(&["plan", "build", "p.toml", "--json"]))
            .stdout
            .contains("\\nfi\\n\"")
            .to_string()
    });
}

#[test]
fn pattern_lists_exclude_the_same_files_however_they_were_saved() {
    let world = with_files(&["src/a.key", "src/Büro/b.txt", "src/Cafe\u{301}/c.txt", "src/kept.key"]);
    let text = "*.key\n# comment\n\n!kept.key\nBu\u{308}ro/\nCafé\n";
    let left = |more: &[&str]| {
        let run = expect_success(world.run(&[&["backup", "src"], more].concat()));
        run.stderr + &saved(&world, &["a.key", "b.txt", "c.txt", "kept.key"])
    };
    for (file, more) in [("list", &["--exclude-file", "list"][..]), ("src/.lifeboatignore", &[])] {
        check(&world, file, text, SAVED, "kept.key", || left(more));
        // Each pattern with surrounding whitespace is reported, and the exception among them has no effect.
        check(&world, file, text, PASTED, "4 false", || {
            let said = left(more);
            let is_any_saved = [".key", ".txt"].iter().any(|end| said.ends_with(end));
            format!("{} {is_any_saved}", said.matches("whitespace around it").count())
        });
    }
}

#[test]
#[ignore = "system"]
fn keys_open_the_repository_however_they_were_saved() {
    let (world, forms) = (World::new(), [SAVED, PASTED].concat());
    let opens = || {
        let run = world.run(&["snapshots", "--identity", "key", "--json"]);
        if run.status == Some(0) { "opens".to_owned() } else { run.stderr }
    };
    let read = |name: &str| fs::read_to_string(world.path(name)).unwrap();
    check(&world, "key", &format!("# mine\n{}\n", read("identity").trim()), &forms, "opens", opens);
    expect_success(world.run(&["key", "export", "--output", "exported"]));
    check(&world, "key", &read("exported"), &forms, "opens", opens);
    check(&world, "key", &read("exported").replace(' ', "\u{a0}"), &SAVED[..1], "opens", opens);
    if are_there(&["ssh-keygen"]) {
        let mut keygen = Command::new("ssh-keygen");
        keygen.args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(world.path("ssh"));
        expect_success(finish(keygen));
        expect_success(world.run(&["key", "add", "--role", "restorer", "--recipient", "ssh.pub"]));
        check(&world, "key", &read("ssh"), &forms, "opens", opens);
    }
    let identity = Identity::generate();
    fs::write(world.path("key"), identity.to_secret_text().expose()).unwrap();
    for (name, form) in forms {
        fs::write(world.path("public"), form(&format!("{}\n", identity.to_recipient()))).unwrap();
        let repo = format!("./{name}");
        expect_success(world.run(&["init", "--repo", &repo, "--recipient", "public"]));
        expect_success(world.run(&["snapshots", "--repo", &repo, "--identity", "key"]));
    }
}

#[test]
fn a_pasted_passphrase_opens_and_one_that_was_sealed_with_spaces_still_needs_them() {
    let sandbox = Sandbox::new();
    let run = |command: &str, repo: &str, saved: Vec<u8>| {
        fs::write(sandbox.path("pass"), saved).unwrap();
        sandbox.run(&[command, "--repo", repo, "--passphrase-file", "pass"])
    };
    expect_success(run("init", "./clean", "pä ss\n".into()));
    for (name, form) in [&SAVED[2..4], PASTED].concat() {
        assert_eq!(run("snapshots", "./clean", form("pä ss\n")).status, Some(0), "{name}");
    }
    assert!(expect_success(run("init", "./padded", "pass \n".into())).stderr.contains("spaces around"));
    expect_success(run("snapshots", "./padded", "pass \r\n".into()));
    assert_eq!(run("snapshots", "./padded", "pass\n".into()).status, Some(12));
}

#[test]
fn the_home_directory_is_understood_wherever_a_path_is_typed() {
    for home in ["~", "$HOME", "${HOME}"] {
        let world = with_files(&["docs/a.txt", "docs/b.txt", "docs/c.txt", "docs/d.txt", "cwd/x"]);
        let run = |line: &str| {
            let line = line.replace('~', home);
            let mut command = world.command(&line.split(' ').collect::<Vec<_>>());
            command.current_dir(world.path("cwd")).env_remove("LIFEBOAT_REPO");
            for (name, file) in [("CONFIG", "c.toml"), ("STATE_DIR", "state"), ("IDENTITY_FILE", "identity")]
            {
                command.env(format!("LIFEBOAT_{name}"), format!("{home}/{file}"));
            }
            assert_eq!(expect_success(finish(command)).stderr.matches("warning").count(), 0, "{line}");
        };
        let text = "[repository.r]\nurl = '~/repo'\n[job.j]\nsources = '~/docs'\nexclude = '~/docs/a.txt'\n";
        fs::write(world.path("c.toml"), text.replace('~', home)).unwrap();
        fs::write(world.path("list"), format!("{home}/docs/b.txt")).unwrap();
        run("backup j --exclude-file=~/list --exclude=~/docs/c.txt --cache-dir=~/cache");
        assert_eq!(saved(&world, &["a.txt", "b.txt", "c.txt", "d.txt"]), "d.txt", "{home}");
        run("backup ~/docs --repo=~/repo");
        run("restore latest:~/docs --target=~/out --exclude=~/docs/a.txt");
        assert!(world.path("out/b.txt").exists() && !world.path("out/a.txt").exists(), "{home}");
        assert_eq!(fs::read_dir(world.path("cwd")).unwrap().count(), 1, "{home}");
    }
}

#[test]
fn patterns_that_cannot_match_are_reported_by_the_check_and_by_the_backup() {
    let world = with_files(&["src/a, b"]);
    let slips = ["./a.key", "*.key  # secrets", "*.a, *.b", "*.{c,d}", "/home/$USER/x"];
    fs::write(world.path("list"), slips[1..].join("\n")).unwrap();
    let job = "[job.j]\nsources = 'src'\nexclude = ['./a.key', '/cache', '*.tmp']\nexclude_files = 'list'";
    fs::write(world.path("c.toml"), job).unwrap();
    let checked = world.json(&["config", "check", "--config", "c.toml", "--json"])["warnings"].to_string();
    let backup =
        || expect_success(world.run(&["backup", "j", "--config", "c.toml", "--exclude", "a, b"])).stderr;
    let (first, second) = (backup(), backup());
    for (said, names_outside) in [(checked, true), (first, true), (second, false)] {
        assert!(slips.iter().all(|slip| said.contains(&format!("`{slip}`"))), "{said}");
        assert_eq!(said.contains("`/cache`"), names_outside, "{said}");
        assert!(!said.contains("`*.tmp`") && !said.contains("`a, b`"), "{said}");
    }
}

#[test]
fn a_file_that_cannot_be_read_is_refused_with_the_cause() {
    let sandbox = Sandbox::new();
    for (saved, cause) in [
        ("[job.j]\nsources =\u{a0}'a'".as_bytes(), "non-breaking"),
        ("[job.j]\nsources = “a”".as_bytes(), "typographic quote"),
        (&b"[job.j]\nsources = 'B\xfcro'"[..], "line 2 is not UTF-8"),
    ] {
        fs::write(sandbox.path("c.toml"), saved).unwrap();
        let run = sandbox.run(&["config", "check", "--config", "c.toml"]);
        assert!(run.status == Some(2) && format!("{}{}", run.stdout, run.stderr).contains(cause), "{run:?}");
    }
}

#[test]
fn implausible_values_get_a_warning_and_do_not_stop_a_backup() {
    let world = with_files(&["src/a.txt"]);
    let text = "[repository.r]\nurl = 'repo'\nlock_evidence = '18m'\n[job.j]\nsources = 'src'\n";
    fs::write(world.path("c.toml"), text).unwrap();
    let checked = expect_success(world.run(&["config", "check", "--config", "c.toml"])).stdout;
    assert!(checked.contains("c.toml:3:17: warning: `lock_evidence`: 18m means minutes"), "{checked}");
    let said =
        expect_success(world.run(&["backup", "j", "--config", "c.toml", "--exclude-larger-than", "0"]))
            .stderr;
    assert!(said.contains("18m means minutes") && said.contains("--exclude-larger-than: 0"), "{said}");
    assert_eq!(saved(&world, &["a.txt"]), "a.txt");
}
