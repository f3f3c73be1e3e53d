//! Sources with unusual names are restored byte for byte through every entry point.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::databases::text;
use crate::program::{NoSidecars, Run, finish};
use crate::servers::{are_there, succeed};
use crate::world::{World, assert_same, this_machine};

/// Some of these names look alike if they are printed without escaping.
const NAMES: [&[u8]; 12] = [
    b"back\\slash",
    b"B\xfcro",
    b"B\xe4ro",
    b"B\\xfcro",
    "B\u{fffd}ro".as_bytes(),
    "نامه\u{200c}ها".as_bytes(),
    b"two\nlines\n",
    b"two\\nlines\\n",
    b"it's \"quoted\" '''",
    b"{{ inputs.x }} %{disk0} {a,b}",
    b"[*?] #!\x7f\t ",
    b"escaped:",
];

fn named(world: &World, name: &[u8]) -> PathBuf {
    world.path("src").join(OsStr::from_bytes(name))
}

/// A directory for each of `NAMES`, with a file that contains the name.
fn sources(world: &World) -> Vec<PathBuf> {
    let make = |name: &[u8]| {
        let dir = named(world, name);
        fs::create_dir_all(&dir).unwrap();
        fs::write(dir.join(OsStr::from_bytes(name)), name).unwrap();
        dir
    };
    NAMES.map(make).into()
}

fn run_with(world: &World, words: &[&str], paths: &[PathBuf]) -> Run {
    let mut command = world.command(words);
    command.args(paths);
    finish(command)
}

fn expect(status: i32, run: Run) -> Run {
    assert_eq!(run.status, Some(status), "{run:?}");
    run
}

fn back_up(world: &World, sources: &[PathBuf]) {
    expect(0, run_with(world, &["backup", "--host", "web1"], sources));
}

fn rescue(world: &World) -> Run {
    world.run(&["rescue", "--target", text(&world.path("new")), "--confirm", &this_machine(), "--json"])
}

fn under(world: &World, root: &str, path: &Path) -> PathBuf {
    world.path(root).join(path.strip_prefix("/").unwrap())
}

fn files_compared(run: &Run) -> Option<u64> {
    let record: serde_json::Value = serde_json::from_str(run.stdout.lines().last().unwrap()).unwrap();
    record["rehearsals"][0]["compared"]["files"].as_u64()
}

#[test]
fn unusual_source_names_are_restored_through_rescue_drill_and_a_generated_plan() {
    let world = World::new();
    let sources = sources(&world);
    back_up(&world, &sources);
    let all = Some(NAMES.len() as u64);
    assert_eq!(files_compared(&expect(0, rescue(&world))), all);
    assert_eq!(files_compared(&expect(0, world.run(&["drill", "--json"]))), all);

    let written = expect(0, world.run(&["plan", "init", "latest", "--target", "running-system"])).stdout;
    let root = format!("[target]\nroot = {:?}\n", world.path("planned"));
    fs::write(world.path("plan.toml"), written.replace("[target]\n", &root)).unwrap();
    let built = world.json(&["plan", "build", "plan.toml", "--json"]);
    // The built plan is read from its file.
    expect(0, world.run(&["plan", "apply", built["id"].as_str().unwrap()]));
    for source in &sources {
        assert_same(source, &under(&world, "new", source));
        assert_same(source, &under(&world, "planned", source));
    }
}

#[test]
fn the_path_option_distinguishes_sources_that_look_alike() {
    let world = World::new();
    let sources = sources(&world);
    sources.chunks(1).for_each(|source| back_up(&world, source));
    let mut found = Vec::new();
    for source in sources.chunks(1) {
        let run = expect(0, run_with(&world, &["snapshots", "--json", "--path"], source));
        let listed: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
        let [snapshot] = listed["snapshots"].as_array().unwrap().as_slice() else { panic!("{run:?}") };
        assert!(!found.contains(&snapshot["id"]), "{source:?}");
        found.push(snapshot["id"].clone());
    }
}

#[test]
fn only_the_damaged_one_of_two_similar_names_comes_from_an_older_snapshot() {
    let _bare = NoSidecars::begin();
    let world = World::new();
    sources(&world);
    let (damaged, similar) = (named(&world, b"B\xfcro").join("f"), named(&world, b"B\xe4ro").join("f"));
    let change = |file: &Path, contents: &str| {
        fs::write(file, contents).unwrap();
        back_up(&world, &[world.path("src")]);
        world.objects("packs")
    };
    let before = change(&damaged, "old");
    let lost = change(&damaged, "newer");
    change(&similar, "newest");
    lost.iter().filter(|pack| !before.contains(pack)).for_each(|pack| fs::remove_file(pack).unwrap());
    fs::remove_dir_all(world.path("cache")).unwrap();
    expect(4, rescue(&world));
    let read = |file: &Path| fs::read_to_string(under(&world, "new", file)).unwrap();
    assert_eq!([read(&damaged), read(&similar)], ["old", "newest"]);
}

#[test]
fn an_odd_source_that_the_newest_backup_missed_comes_from_an_older_one() {
    let world = World::new();
    let sources = sources(&world);
    let utf8: Vec<&str> = sources.iter().filter_map(|source| source.to_str()).collect();
    // A JSON string is a TOML string, apart from DEL.
    let list = serde_json::to_string(&utf8).unwrap().replace('\x7f', "\\u007f");
    let config = format!("[repository.main]\nurl = {:?}\n[job.all]\nsources = {list}\n", world.path("repo"));
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    expect(0, crate::databases::run(&world, &["backup", "all"]));
    let aside = |number: usize| world.path(format!("aside-{number}"));
    utf8.iter().enumerate().skip(1).for_each(|(number, source)| fs::rename(source, aside(number)).unwrap());
    expect(3, crate::databases::run(&world, &["backup", "all"]));
    expect(0, rescue(&world));
    for (number, source) in utf8.iter().enumerate().skip(1) {
        assert_same(&aside(number), &under(&world, "new", Path::new(source)));
    }
}

#[test]
#[ignore = "system"]
fn a_database_in_use_is_left_alone_whatever_its_directory_is_called() {
    if !are_there(&["sqlite3"]) {
        return;
    }
    let ask = |file: &Path, question: &str| {
        let mut sqlite = Command::new("sqlite3");
        sqlite.arg("-batch").arg(file).arg(question);
        succeed(sqlite)
    };
    let world = World::new();
    let sources = sources(&world);
    let files: Vec<PathBuf> = sources.iter().map(|source| source.join("app.db")).collect();
    files.iter().for_each(|file| drop(ask(file, "CREATE TABLE t(a); INSERT INTO t VALUES (1)")));
    back_up(&world, &sources);
    expect(0, rescue(&world));
    let back: Vec<PathBuf> = files.iter().map(|file| under(&world, "new", file)).collect();
    let (gone, used) = (&back[2], [&back[..2], &back[3..]].concat());
    used.iter().for_each(|file| drop(ask(file, "INSERT INTO t VALUES (2)")));
    fs::remove_file(gone).unwrap();
    for _ in 0..2 {
        expect(0, rescue(&world));
        used.iter().for_each(|file| assert_eq!(ask(file, "SELECT sum(a) FROM t"), "3", "{file:?}"));
        assert_eq!(ask(gone, "SELECT sum(a) FROM t"), "1");
    }
}

#[test]
fn a_target_that_a_plan_cannot_represent_is_refused_before_anything_is_written() {
    let world = World::new();
    back_up(&world, &sources(&world)[..1]);
    let before = fs::read_dir(world.path("src")).unwrap().count();
    let run = expect(2, run_with(&world, &["rescue", "--target"], &[named(&world, b"n\xe9w")]));
    assert!(run.stderr.contains("not valid UTF-8"), "{run:?}");
    assert_eq!(fs::read_dir(world.path("src")).unwrap().count(), before);
}
