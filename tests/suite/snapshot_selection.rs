//! Snapshot selection: every command resolves a name to the same snapshot, and tolerates damage to other snapshots.

use std::fs;
use std::path::PathBuf;

use crate::program::{NoSidecars, Run};
use crate::world::{World, this_machine};

/// Snapshots of three hosts: web1 with the jobs `files` (twice) and `logs`, db1 with `dumps`.
fn fleet() -> World {
    let world = World::new();
    for (file, text) in
        [("etc/hosts", "one"), ("etc/nginx.conf", "x"), ("log/a.log", "l"), ("dumps/all.sql", "d")]
    {
        let path = world.path(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let job = |name: &str, source: &str| {
        format!("[job.{name}]\nsources = [\"{}\"]\n", world.path(source).display())
    };
    let config = [job("files", "etc"), job("logs", "log"), job("dumps", "dumps")].concat();
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    let backup = |job: &str, host: &str| {
        let run = lifeboat(&world, &["backup", job, "--host", host, "--tag", job]);
        assert_eq!(run.status, Some(0), "{run:?}");
    };
    backup("files", "web1");
    fs::write(world.path("etc/hosts"), "one and two").unwrap();
    backup("files", "web1");
    backup("logs", "web1");
    backup("dumps", "db1");
    world
}

fn lifeboat(world: &World, words: &[&str]) -> Run {
    let mut command = world.command(words);
    command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml"));
    crate::program::finish(command)
}

fn place(world: &World, name: &str, file: &str) -> String {
    format!("{name}:{}", world.path(file).display())
}

/// Runs the program and asserts its exit status.
fn expect(world: &World, status: i32, words: &[&str]) -> Run {
    let run = lifeboat(world, words);
    assert_eq!(run.status, Some(status), "{words:?} {run:?}");
    run
}

#[test]
fn every_command_resolves_a_name_to_the_same_snapshot() {
    let world = fleet();
    for (name, text) in [("latest@web1/files", "one and two"), ("latest@/files~1", "one")] {
        let file = place(&world, name, "etc/hosts");
        assert_eq!(expect(&world, 0, &["cat", &file]).stdout, text);
        assert_eq!(expect(&world, 0, &["dump", &file]).stdout, text);
        assert!(expect(&world, 0, &["ls", &file]).stdout.ends_with("etc/hosts\n"));
        assert!(expect(&world, 0, &["find", "hosts", "--snapshot", name]).stdout.contains("etc/hosts"));
        assert!(expect(&world, 0, &["stats", name]).stdout.contains("files in them"));
        let target = world.path(name.replace('/', "-"));
        expect(&world, 0, &["restore", &file, "--target", target.to_str().unwrap()]);
        expect(&world, 0, &["database", "list", name]);
        expect(&world, 1, &["system", "show", name]);
        expect(&world, 0, &["plan", "init", name]);
    }
    let narrowed = expect(&world, 0, &["cat", &place(&world, "latest", "etc/hosts"), "--job", "files"]);
    assert_eq!((narrowed.stdout.as_str(), narrowed.stderr.as_str()), ("one and two", ""));
    let changes = expect(&world, 0, &["diff", "latest~1", "latest", "--tag", "files"]);
    assert!(changes.stdout.contains("etc/hosts  (contents +8 B, now 11 B"), "{changes:?}");
    for words in [["ls", "today"], ["ls", "latest@db1"], ["ls", "0 days ago@db1"]] {
        expect(&world, 0, &words);
    }
    let early = expect(&world, 2, &["ls", "last monday"]);
    assert!(early.stderr.contains("the oldest is"), "{early:?}");
}

#[test]
fn a_plan_file_names_snapshots_as_the_command_line_does() {
    let world = fleet();
    let plan = format!(
        "schema = \"lifeboat.plan-file/1\"\nname = \"drill\"\nsnapshot = \"latest@/files~1\"\n\
         [target]\nkind = \"sandbox\"\nroot = \"{}\"\n[component.etc]\nkind = \"files\"\npaths = [\"{}\"]\n",
        world.path("drill").display(),
        world.path("etc").display()
    );
    fs::write(world.path("plan.toml"), plan).unwrap();
    let built = expect(&world, 0, &["plan", "build", "plan.toml", "--json"]);
    let older = expect(&world, 0, &["snapshots", "latest@/files~1", "--json"]);
    let older: serde_json::Value = serde_json::from_str(&older.stdout).unwrap();
    assert!(built.stdout.contains(older["snapshots"][0]["id"].as_str().unwrap()), "{built:?}");
}

#[test]
fn latest_among_several_jobs_reports_its_choice_and_which_job_has_a_missing_path() {
    let world = fleet();
    let listed = expect(&world, 0, &["ls", "latest"]);
    assert!(listed.stderr.contains("of db1, job dumps"), "{listed:?}");
    for verb in ["ls", "cat", "dump", "restore"] {
        let target = world.path("out");
        let file = place(&world, "latest", "etc/hosts");
        let more: &[&str] = if verb == "restore" { &["--target", target.to_str().unwrap()] } else { &[] };
        let found = expect(&world, 0, &[&[verb, &file], more].concat());
        assert!(found.stderr.contains("of web1, job files"), "{found:?}");
        let failed = expect(&world, 2, &[&[verb, &place(&world, "latest@db1", "etc/hosts")], more].concat());
        let hint = failed.stderr.lines().find(|line| line.starts_with("hint: ")).unwrap();
        assert!(hint.contains("of web1, job files"), "{hint}");
        let command: Vec<&str> = hint.split_once(": lifeboat ").unwrap().1.split(' ').collect();
        assert_eq!(command, [&[verb, &place(&world, "latest@web1/files", "etc/hosts")], more].concat());
        expect(&world, 0, &command);
    }
}

#[test]
fn this_host_and_the_path_narrow_a_name_before_the_date_does() {
    let world = fleet();
    let backup = |text: &str, words: &[&str]| {
        fs::write(world.path("etc/hosts"), text).unwrap();
        expect(&world, 0, &[&["backup", "files"], words].concat());
    };
    let cat = |name: &str, file: &str| lifeboat(&world, &["cat", &place(&world, name, file)]);
    let (etc, target) = (place(&world, "latest", "etc"), world.path("etc"));
    let put_back =
        |status| expect(&world, status, &["restore", &etc, "--target", target.to_str().unwrap(), "--yes"]);
    put_back(0);
    assert!(expect(&world, 2, &["forget", "latest"]).stderr.contains("latest@db1"));
    expect(&world, 2, &["rewrite", "latest", "--exclude", "*.sql"]);
    assert!(
        expect(&world, 2, &["forget", "latest@web1"]).stderr.contains("latest@web1/files, latest@web1/logs")
    );
    backup("of web2", &["--host", "web2"]);
    assert!(put_back(2).stderr.contains("latest@web1, latest@web2"));

    backup("own, old", &["--time", "9 days ago"]);
    fs::remove_file(world.path("etc/nginx.conf")).unwrap();
    backup("own", &["--time", "5 days ago"]);
    fs::write(world.path("etc/late"), "late").unwrap();
    backup("own, new", &["--time", "1 day ago"]);
    put_back(0);
    assert_eq!(fs::read_to_string(world.path("etc/hosts")).unwrap(), "own, new");
    assert_eq!(cat("3 days ago", "etc/hosts").stdout, "own");
    assert_eq!(cat("3 days ago", "etc/nginx.conf").stdout, "x");
    assert_eq!(cat("latest", "dumps/all.sql").stdout, "d", "only another host has ever had it");

    // This host has had these, so another host's are not taken; nor is anything from after the date suggested.
    let deleted =
        expect(&world, 2, &["restore", &place(&world, "latest", "etc/nginx.conf"), "--to-file", "old"]);
    let suggested: Vec<&str> = deleted.stderr.trim().rsplit_once("lifeboat ").unwrap().1.split(' ').collect();
    assert_eq!(suggested[2..], ["--to-file", "old"]);
    expect(&world, 0, &suggested);
    assert!(world.path("old").exists() && !world.path("etc/nginx.conf").exists());
    let late = expect(&world, 2, &["restore", &place(&world, "3 days ago", "etc/late"), "--to-file", "old"]);
    assert!(
        late.stderr.contains("lifeboat history") && !late.stderr.contains("lifeboat restore"),
        "{late:?}"
    );
}

#[test]
fn a_mistyped_name_gets_similar_names_as_suggestions() {
    let world = fleet();
    for verb in ["ls", "cat", "dump"] {
        let failed = expect(&world, 2, &[verb, &place(&world, "latest@/files", "etc/ngnix.conf")]);
        assert!(failed.stderr.contains("etc/nginx.conf"), "{failed:?}");
    }
    let nothing = expect(&world, 0, &["find", "ngnix.conf"]);
    assert!(
        nothing.stderr.contains("nothing found") && nothing.stderr.contains("etc/nginx.conf"),
        "{nothing:?}"
    );
    let job = expect(&world, 2, &["ls", "latest", "--job", "flies"]);
    assert!(job.stderr.contains("web1, job files"), "{job:?}");
}

#[test]
fn snapshots_are_listed_by_host_and_job() {
    let world = fleet();
    let listed = expect(&world, 0, &["snapshots"]).stdout;
    let jobs: Vec<&str> = listed.lines().skip(1).filter_map(|line| line.split_whitespace().nth(4)).collect();
    assert_eq!(jobs, ["dumps", "files", "files", "logs"], "{listed}");
    let found = expect(&world, 0, &["find", "all.sql"]).stdout;
    assert!(found.contains(" 1 B  20"), "size and date stand there: {found}");
}

/// Every command that reads snapshots, with text that its output must contain.
fn readers(world: &World) -> Vec<(Vec<String>, &'static str)> {
    let file = place(world, "latest@web1", "log/a.log");
    let out = world.path("restored").display().to_string();
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    vec![
        (words(&["snapshots"]), "db1"),
        (words(&["snapshots", "--json"]), "\"damaged\":[{"),
        (words(&["ls", &file]), "a.log"),
        (words(&["cat", &file]), "l"),
        (words(&["dump", &file]), "l"),
        (words(&["find", "hosts"]), "etc/hosts"),
        (words(&["stats"]), "files in them"),
        (words(&["diff", "latest~1", "latest", "--job", "files"]), "etc/hosts"),
        (words(&["restore", &file, "--target", &out]), "restored"),
    ]
}

#[test]
fn one_damaged_record_blocks_no_command() {
    let _bare = NoSidecars::begin();
    let world = fleet();
    // Damage the host's newest record, so that `latest` has to skip it.
    fs::write(world.path("etc/hosts"), "later").unwrap();
    expect(&world, 0, &["backup", "files", "--host", "web1", "--tag", "new"]);
    let newest = expect(&world, 0, &["snapshots", "--tag", "new", "--json"]);
    let newest: serde_json::Value = serde_json::from_str(&newest.stdout).unwrap();
    let id = newest["snapshots"][0]["id"].as_str().unwrap().to_owned();
    fs::write(world.path("repo/snapshots/web1").join(&id), [0u8; 700]).unwrap();
    for (words, part) in readers(&world) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let run = expect(&world, 4, &words);
        assert!(run.stdout.contains(part), "{words:?} {run:?}");
        assert_eq!(run.stderr.matches(&id[..8]).count(), 1, "told once: {words:?} {run:?}");
    }
    // Other snapshots are unaffected, and no other snapshot is substituted for the damaged one.
    expect(&world, 0, &["ls", "latest@db1"]);
    expect(&world, 4, &["ls", &id]);
}

#[test]
fn a_lost_tree_hides_only_its_own_entries() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    let write = |file: &str| {
        let path = world.path(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, file).unwrap();
    };
    write("data/old/lost");
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let old: Vec<PathBuf> = world.objects("packs");
    write("data/young/kept");
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    // The first backup's packs contain its trees. The second backup reuses the tree of `old`.
    old.iter().for_each(|pack| fs::remove_file(pack).unwrap());
    let data = world.path("data");
    let whole = format!("latest:{}", data.display());
    for (words, part) in [
        (vec!["ls", "--recursive", whole.as_str()], "young/kept"),
        (vec!["find", "kept"], "young/kept"),
        (vec!["stats"], "files in them"),
        (vec!["dump", &whole], "young/kept"),
    ] {
        let run = world.run(&words);
        assert_eq!(run.status, Some(4), "{words:?} {run:?}");
        assert!(run.stdout.contains(part), "{words:?} {run:?}");
        assert!(run.stderr.contains("old"), "{words:?} {run:?}");
    }
}

#[test]
fn latest_skips_a_snapshot_whose_tree_is_lost() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    fs::write(world.path("data/file"), "older").unwrap();
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let old: Vec<PathBuf> = world.objects("packs");
    fs::write(world.path("data/file"), "newer, and lost").unwrap();
    assert_eq!(world.run(&["backup", "data"]).status, Some(0));
    let young = world.objects("packs").into_iter().filter(|pack| !old.contains(pack));
    young.for_each(|pack| fs::remove_file(pack).unwrap());
    let file = format!("latest:{}", world.path("data/file").display());
    let run = world.run(&["cat", &file]);
    assert_eq!((run.status, run.stdout.as_str()), (Some(4), "older"), "{run:?}");
    assert!(run.stderr.contains("skipped unreadable snapshots"), "{run:?}");
    let target = world.path("out");
    let run = world.run(&["restore", &file, "--target", target.to_str().unwrap()]);
    assert_eq!(run.status, Some(4), "{run:?}");
}

/// Runs the program on another machine, whose host name is the same.
fn run_on_machine(world: &World, machine: &str, words: &[&str]) -> Run {
    let state = world.path(format!("state-{machine}"));
    if !state.exists() {
        fs::create_dir(&state).unwrap();
        fs::write(state.join("machine"), format!("the machine {machine}")).unwrap();
    }
    let mut command = world.command(words);
    command.env("LIFEBOAT_STATE_DIR", state);
    crate::program::finish(command)
}

#[test]
fn machines_with_one_host_name_keep_their_snapshots_apart() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    let back_up = |machine: &str, text: &str| {
        fs::write(world.path("data/file"), text).unwrap();
        let run = run_on_machine(&world, machine, &["backup", "data"]);
        assert_eq!(run.status, Some(0), "{run:?}");
    };
    for (machine, text) in [("a", "a1"), ("b", "b1"), ("a", "a2"), ("b", "b2")] {
        back_up(machine, text);
    }
    let file = format!("latest:{}", world.path("data/file").display());
    let host = this_machine();
    let told = format!("another machine is called {host} too");
    for (machine, text) in [("a", "a2"), ("b", "b2"), ("c", "b2")] {
        let run = run_on_machine(&world, machine, &["cat", &file]);
        assert_eq!((run.status, run.stdout.as_str()), (Some(0), text), "{machine} {run:?}");
        assert!(run.stderr.contains(&told), "{machine} {run:?}");
    }
    let run = run_on_machine(&world, "a", &["cat", &file, "--host", &host]);
    assert!(run.stdout == "b2" && run.stderr.contains(&told), "{run:?}");
    assert_eq!(run_on_machine(&world, "a", &["cat", &file.replace("latest", "latest~1")]).stdout, "a1");
    // One machine's snapshots never displace another's.
    let run = run_on_machine(&world, "a", &["forget", "--keep-last", "1", "--force", "--host", &host]);
    assert!(run.status == Some(0) && run.stdout.contains("2 snapshots forgotten"), "{run:?}");
    assert_eq!(run_on_machine(&world, "a", &["cat", &file]).stdout, "a2");
    // A reinstalled machine continues from the existing snapshots.
    back_up("c", "c1");
    assert_eq!(run_on_machine(&world, "c", &["cat", &file]).stdout, "c1");
}

#[test]
fn latest_means_this_machine_once_another_machine_has_a_snapshot() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    for machine in ["a", "b"] {
        fs::write(world.path("data/file"), machine).unwrap();
        assert_eq!(run_on_machine(&world, machine, &["backup", "data"]).status, Some(0));
    }
    for machine in ["a", "b"] {
        let file = format!("latest:{}", world.path("data/file").display());
        assert_eq!(run_on_machine(&world, machine, &["cat", &file]).stdout, machine);
    }
    assert_eq!(run_on_machine(&world, "a", &["forget", "latest"]).status, Some(0));
    let left = format!("latest:{}", world.path("data/file").display());
    assert_eq!(run_on_machine(&world, "b", &["cat", &left]).stdout, "b");
}

#[test]
fn a_reinstalled_machine_finds_its_old_snapshots() {
    // Until the old machine has been inactive for two weeks, it may still exist. A note says so.
    for (days, is_told) in [("3 days ago", true), ("20 days ago", false)] {
        let world = World::new();
        fs::create_dir(world.path("data")).unwrap();
        for (machine, text) in [("old", "1"), ("old", "2"), ("new", "3")] {
            fs::write(world.path("data/file"), text).unwrap();
            let time = if machine == "old" { days } else { "today" };
            assert_eq!(run_on_machine(&world, machine, &["backup", "data", "--time", time]).status, Some(0));
        }
        let file = |name: &str| format!("{name}:{}", world.path("data/file").display());
        for (name, text) in [("latest", "3"), ("latest~2", "1"), ("2 days ago", "2")] {
            let run = run_on_machine(&world, "new", &["cat", &file(name)]);
            assert_eq!((run.status, run.stdout.as_str()), (Some(0), text), "{name} {run:?}");
            assert_eq!(run.stderr.contains("another machine is called"), is_told, "{name} {run:?}");
        }
    }
}

#[test]
fn the_first_backup_of_a_second_machine_hides_nothing_of_the_first() {
    let world = World::new();
    fs::create_dir(world.path("data")).unwrap();
    for (machine, text) in [("a", "a1"), ("a", "a2"), ("b", "b1")] {
        fs::write(world.path("data/file"), text).unwrap();
        assert_eq!(run_on_machine(&world, machine, &["backup", "data", "--host", "web"]).status, Some(0));
    }
    // A rescue system has made no snapshots, and so belongs to neither.
    let file = |name: &str| format!("{name}:{}", world.path("data/file").display());
    for words in [&["cat", &file("latest@web")][..], &["cat", &file("latest"), "--host", "web"]] {
        let run = run_on_machine(&world, "c", words);
        assert_eq!((run.status, run.stdout.as_str()), (Some(0), "b1"), "{run:?}");
        assert!(run.stderr.contains("another machine is called web too"), "{run:?}");
    }
    let back = world.path("back");
    let run = run_on_machine(&world, "c", &["rescue", "web", "--target", back.to_str().unwrap()]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let file = world.path("data/file");
    let read = |entry: std::io::Result<fs::DirEntry>| {
        fs::read_to_string(entry.unwrap().path().join(file.strip_prefix("/").unwrap())).unwrap()
    };
    let mut found: Vec<String> = fs::read_dir(&back).unwrap().map(read).collect();
    found.sort();
    assert_eq!(found, ["a2", "b1"]);
    let run = run_on_machine(&world, "c", &["rescue", "web", "--target", "/", "--dry-run"]);
    assert!(run.status == Some(2) && run.stderr.contains("can replace one host only"), "{run:?}");
}

#[test]
fn a_local_time_that_occurs_twice_means_the_first() {
    let world = World::new();
    for (local, utc) in [("2025-10-26 02:30", "2025-10-26 00:30"), ("2025-10-26 03:00", "2025-10-26 02:00")] {
        let mut command = world.command(&["backup", "identity", "--time", local]);
        assert!(command.env("TZ", "CET-1CEST,M3.5.0,M10.5.0/3").output().unwrap().status.success());
        let listed = world.run(&["snapshots"]);
        assert!(listed.stdout.contains(utc), "{listed:?}");
    }
}

#[test]
fn forget_refuses_a_host_option_that_would_have_no_effect() {
    let world = World::new();
    world.json(&["backup", "identity", "--host", "web", "--json"]);
    for (host, what, status) in
        [("typo", "--keep-last=1", 2), ("db", "latest", 2), ("web", "--keep-last=1", 0)]
    {
        assert_eq!(world.run(&["forget", "--host", host, what]).status, Some(status), "{host}");
    }
}

#[test]
fn protect_reports_the_protection_that_is_in_force() {
    let world = World::new();
    world.json(&["backup", "identity", "--json"]);
    world.json(&["protect", "latest", "--json"]);
    assert_eq!(
        world.run(&["protect", "latest", "--until", "2100-01-01"]).stdout,
        "1 snapshot is protected\n"
    );
}

#[test]
fn a_count_with_missing_chunks_exits_with_the_damage_status_in_json_too() {
    let world = fleet();
    let is_of_trees =
        |pack: &PathBuf| pack.parent().unwrap().file_name().unwrap().as_encoded_bytes()[0] == b'0';
    for object in
        world.objects("packs").into_iter().filter(|pack| !is_of_trees(pack)).chain(world.objects("index"))
    {
        fs::remove_file(object).unwrap();
    }
    fs::remove_dir_all(world.path("cache")).unwrap();
    expect(&world, 4, &["repair"]);
    for command in ["stats", "growth"] {
        assert!(expect(&world, 4, &[command]).stderr.contains("in no known pack"));
        let document: serde_json::Value =
            serde_json::from_str(&expect(&world, 4, &[command, "--json"]).stdout).unwrap();
        assert!(document["missing_chunks"].as_u64().unwrap() > 0, "{document}");
    }
}
