//! The safety checks of `restore::plan`, through each command that restores files.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use super::EntryPoint::{self, BuiltPlan, Command, Drill, PlanFile, Rescue, Runbook};
use super::Scene;
use crate::program::Run;
use crate::world::World;
use crate::world::files_below;

const DELETING: &[EntryPoint] = &[Command, PlanFile, BuiltPlan, Runbook];
const WRITING: &[EntryPoint] = &[Command, PlanFile, BuiltPlan, Runbook, Rescue];
const ALL: &[EntryPoint] = &[Command, PlanFile, BuiltPlan, Runbook, Rescue, Drill];

/// The options for a restore of `source`.
#[derive(Clone, Copy)]
struct RestoreArgs {
    delete: bool,
    exclude: Option<&'static str>,
    trusted: bool,
    /// Restore into the directory above `source` instead of `place`.
    upwards: bool,
}

const PLAIN: RestoreArgs = RestoreArgs { delete: false, exclude: None, trusted: false, upwards: false };
const DELETE: RestoreArgs = RestoreArgs { delete: true, ..PLAIN };

struct Case {
    name: &'static str,
    entrances: &'static [EntryPoint],
    ask: RestoreArgs,
    /// Further files of the snapshot, below `source`.
    saved: &'static [&'static str],
    /// Sets up the hazard, and returns the files that must survive unchanged.
    arm: fn(&Scene) -> Vec<PathBuf>,
    succeeds: bool,
    says: &'static str,
    /// The mode of the restored setuid file; `None` if nothing may be restored.
    tool: Option<u32>,
}

const REFUSED: Case = Case {
    name: "",
    entrances: DELETING,
    ask: DELETE,
    saved: &[],
    arm: |_| Vec::new(),
    succeeds: false,
    says: "",
    tool: None,
};
const RESTORED: Case = Case { succeeds: true, tool: Some(0o4755), ..REFUSED };

const CASES: &[Case] = &[
    Case { name: "no danger", entrances: ALL, ask: PLAIN, ..RESTORED },
    Case {
        name: "deleting around the repository",
        arm: |scene| move_in(scene, &["repo"]),
        says: "with all backups",
        ..REFUSED
    },
    Case {
        name: "deleting around a replica",
        arm: |scene| move_in(scene, &["replica"]),
        says: "with all backups",
        ..REFUSED
    },
    Case {
        name: "a target in the repository",
        entrances: ALL,
        ask: PLAIN,
        arm: |scene| {
            symlink(scene.path("repo"), scene.path("root")).unwrap();
            vec![scene.path("repo/config")]
        },
        says: "inside the repository itself",
        ..REFUSED
    },
    Case {
        name: "overwriting the repository and its replica",
        entrances: &[Command, PlanFile, BuiltPlan, Runbook],
        ask: PLAIN,
        saved: &["held/repo/config", "held/replica/config"],
        arm: |scene| move_in(scene, &["repo", "replica"]),
        succeeds: false,
        says: "it is a repository",
        ..RESTORED
    },
    Case {
        name: "a rescue around the repository",
        entrances: &[Rescue],
        ask: PLAIN,
        saved: &["held/repo/config", "held/replica/config"],
        arm: |scene| move_in(scene, &["repo", "replica"]),
        ..RESTORED
    },
    Case {
        name: "deleting key, configuration, state and cache",
        arm: |scene| move_in(scene, &["identity", "lifeboat.toml", "state", "cache"]),
        ..RESTORED
    },
    Case {
        name: "overwriting state and cache",
        entrances: WRITING,
        ask: PLAIN,
        saved: &["held/state/mark", "held/cache/mark"],
        arm: |scene| move_in(scene, &["state", "cache"]),
        ..RESTORED
    },
    Case {
        name: "overwriting the key",
        ask: PLAIN,
        saved: &["held/identity"],
        arm: |scene| move_in(scene, &["identity"]),
        succeeds: false,
        says: "it is the key",
        ..RESTORED
    },
    Case {
        name: "a rescue around the key",
        entrances: &[Rescue],
        ask: PLAIN,
        saved: &["held/identity"],
        arm: |scene| move_in(scene, &["identity"]),
        ..RESTORED
    },
    Case {
        name: "deleting the source's neighbours",
        ask: RestoreArgs { upwards: true, ..DELETE },
        entrances: &[Command, PlanFile, Runbook],
        arm: |scene| vec![scene.path("host-key")],
        says: "everything else in it",
        ..REFUSED
    },
    Case {
        name: "a mistyped pattern",
        entrances: &[Command, PlanFile, BuiltPlan],
        ask: RestoreArgs { exclude: Some("uplods"), ..DELETE },
        arm: |scene| {
            let precious = place(scene).join("uploads/new");
            scene.put(&precious, "precious");
            vec![precious]
        },
        says: "matches --exclude uplods",
        ..REFUSED
    },
    Case {
        name: "a removed key",
        entrances: ALL,
        ask: PLAIN,
        arm: remove_key,
        says: "--trusted",
        tool: Some(0o755),
        ..REFUSED
    },
    Case {
        name: "a removed key that is trusted",
        entrances: ALL,
        ask: RestoreArgs { trusted: true, ..PLAIN },
        arm: remove_key,
        ..RESTORED
    },
];

/// Where every entry point restores `source` to: its own path below `root`.
fn place(scene: &Scene) -> PathBuf {
    scene.path("root").join(scene.path("source").strip_prefix("/").unwrap())
}

fn remove_key(scene: &Scene) -> Vec<PathBuf> {
    scene.remove_key();
    Vec::new()
}

/// Moves `names` into the target, and leaves links where they were.
fn move_in(scene: &Scene, names: &[&str]) -> Vec<PathBuf> {
    let (held, mut files) = (place(scene).join("held"), Vec::new());
    fs::create_dir_all(&held).unwrap();
    for name in names {
        let moved = held.join(name);
        fs::rename(scene.path(name), &moved).unwrap();
        symlink(&moved, scene.path(name)).unwrap();
        match *name {
            "repo" | "replica" => files.extend(files_below(&moved)),
            "state" | "cache" => {
                scene.put(moved.join("mark"), "ours");
                files.push(moved.join("mark"));
            }
            _ => files.push(moved),
        }
    }
    files
}

fn scene(saved: &[&str]) -> Scene {
    let scene = Scene::new(|_| String::new());
    for name in saved.iter().chain(&["tool"]) {
        scene.put(Path::new("source").join(name), "of the snapshot");
    }
    fs::set_permissions(scene.path("source/tool"), fs::Permissions::from_mode(0o4755)).unwrap();
    scene.back_up();
    scene
}

fn target(scene: &Scene, ask: RestoreArgs) -> String {
    if ask.upwards {
        scene.sandbox.home.path().to_str().unwrap().to_owned()
    } else {
        scene.text(place(scene))
    }
}

fn write_plan(scene: &Scene, ask: RestoreArgs, more: &str) {
    let (from, exclude) = (scene.text("source"), Vec::from_iter(ask.exclude));
    let files = format!("kind = 'files'\nfrom = '{from}'\ndelete = {}\nexclude = {exclude:?}\n", ask.delete);
    scene.write_plan(&target(scene, ask), &(files + more));
}

fn restore_through(scene: &Scene, entrance: EntryPoint, ask: RestoreArgs) -> Run {
    let (source, target) = (scene.text("source"), target(scene, ask));
    let trusted = Vec::from_iter(ask.trusted.then_some("--trusted"));
    match entrance {
        Command => {
            let what = format!("latest:{source}");
            let mut words = [&["restore", &what, "--target", &target], &trusted[..]].concat();
            words.extend(ask.delete.then_some("--delete"));
            words.extend(ask.exclude.into_iter().flat_map(|pattern| ["--exclude", pattern]));
            scene.run(&words)
        }
        PlanFile => scene.confirmed(&["plan", "apply", "plan.toml"], &trusted),
        BuiltPlan => scene.confirmed(&["plan", "apply", "built.plan"], &trusted),
        Runbook => scene.run_step(&format!(
            "kind = 'restore'\npath = '{source}'\ntarget = '{target}'\noverwrite = 'if-changed'\n\
             delete = {}\ntrusted = {}\n",
            ask.delete, ask.trusted
        )),
        Rescue => scene.confirmed(&["rescue", "--target", &scene.text("root")], &trusted),
        Drill => {
            fs::create_dir_all(scene.path("root")).unwrap();
            scene.run(&[&["drill", "--dir", &scene.text("root")], &trusted[..]].concat())
        }
    }
}

fn contents(files: &[PathBuf]) -> BTreeMap<&PathBuf, Option<Vec<u8>>> {
    files.iter().map(|file| (file, fs::read(file).ok())).collect()
}

fn mode_of_tool(scene: &Scene) -> Option<u32> {
    fs::metadata(place(scene).join("tool")).ok().map(|stat| stat.permissions().mode() & 0o7777)
}

/// What is wrong with the outcome of `case` at `entrance`, if anything.
fn fault(case: &Case, entrance: EntryPoint) -> Option<String> {
    let scene = scene(case.saved);
    write_plan(&scene, case.ask, "");
    if entrance == BuiltPlan {
        scene.ok(&["plan", "build", "plan.toml", "--output", "built.plan"]);
    }
    let precious = (case.arm)(&scene);
    let before = contents(&precious);
    let run = restore_through(&scene, entrance, case.ask);
    let told = scene.told(&run, entrance);
    let checks = [
        (contents(&precious) == before, "protected files have changed"),
        ((run.status == Some(0)) == case.succeeds, "the status is wrong"),
        (run.status != Some(4), "it reports damage"),
        (told.contains(case.says), "the reason is not given"),
        // A drill removes what it has restored.
        (entrance == Drill || mode_of_tool(&scene) == case.tool, "the setuid file is wrong"),
    ];
    let (_, what) = checks.into_iter().find(|(holds, _)| !holds)?;
    Some(format!("{} at {entrance:?}: {what}: {:?}\n{told}", case.name, run.status))
}

#[test]
fn every_guard_of_a_restore_applies_at_every_entry_point() {
    let faults: Vec<String> = std::thread::scope(|scope| {
        let of_case = |case: &Case| Vec::from_iter(case.entrances.iter().filter_map(|way| fault(case, *way)));
        let threads: Vec<_> = CASES.iter().map(|case| scope.spawn(move || of_case(case))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(faults.is_empty(), "{}", faults.join("\n\n"));
}

#[test]
fn a_plans_setuid_setting_takes_precedence_over_the_key() {
    let (known, removed) = (scene(&[]), scene(&[]));
    removed.remove_key();
    for (scene, keys, mode) in [
        (&known, "allow_setuid = false", 0o755),
        (&known, "untrusted = true", 0o755),
        (&known, "allow_devices = false", 0o4755),
        (&removed, "allow_setuid = true\nallow_devices = true", 0o4755),
        (&removed, "allow_setuid = true\nuntrusted = true", 0o755),
    ] {
        write_plan(scene, PLAIN, keys);
        let run = restore_through(scene, PlanFile, PLAIN);
        assert_eq!((run.status, mode_of_tool(scene)), (Some(0), Some(mode)), "{keys}: {run:?}");
        fs::remove_dir_all(scene.path("root")).unwrap();
    }
}

#[test]
fn neither_a_symlink_nor_an_indirect_path_lets_a_restore_write_into_the_repository() {
    let scene = scene(&["config"]);
    let (repository, source) = (files_below(&scene.path("repo")), scene.text("source"));
    let before = contents(&repository);
    let run = scene.run(&["restore", &format!("latest:{source}"), "--target", "missing/../repo"]);
    assert_eq!(run.status, Some(2), "{run:?}");
    move_in(&scene, &["repo"]);
    // A restore follows the links on the way to a source.
    fs::rename(place(&scene).join("held"), scene.path("root/held")).unwrap();
    fs::remove_dir(place(&scene)).unwrap();
    fs::remove_file(scene.path("repo")).unwrap();
    symlink(scene.path("root/held/repo"), scene.path("repo")).unwrap();
    symlink("/held/repo", place(&scene)).unwrap();
    let run = scene.run(&["restore", "latest", "--target", "root"]);
    assert!(run.status == Some(3) && run.stderr.contains("a link into a repository"), "{run:?}");
    assert!(contents(&repository) == before);
}

#[test]
fn a_restore_over_the_key_file_is_partial_only_if_the_contents_differ() {
    let scene = scene(&[]);
    let key = fs::read_to_string(scene.path("identity")).unwrap();
    move_in(&scene, &["identity"]);
    for (saved, status) in [(key.clone(), 0), (key.to_lowercase(), 3)] {
        scene.put("source/held/identity", &saved);
        scene.back_up();
        let run = restore_through(&scene, Command, PLAIN);
        assert_eq!(run.status, Some(status), "{run:?}");
        assert_eq!(fs::read_to_string(scene.path("identity")).unwrap(), key);
    }
}

#[test]
fn a_runbook_reports_what_its_restore_skipped() {
    let scene = scene(&[]);
    scene.remove_key();
    let run = restore_through(&scene, Runbook, PLAIN);
    let report = scene.run(&["runbook", "report", "latest"]).stdout;
    assert!(run.status == Some(3) && run.stderr.contains("/tool: restored without setuid"), "{run:?}");
    assert!(report.contains("did not fully succeed") && !report.contains("could not be read"), "{report}");
}

#[test]
fn a_drill_without_the_program_needs_a_trusted_author() {
    let scene = scene(&[]);
    scene.remove_key();
    let words = ["drill", "--tool-less", "--dir", &scene.text("")];
    let run = scene.run(&words);
    assert!(run.status == Some(2) && run.stderr.contains("--trusted"), "{run:?}");
    let run = scene.run(&[&words[..], &["--trusted"]].concat());
    assert!(!run.stderr.contains("no longer has the key"), "{run:?}");
}

#[test]
fn accounts_packages_and_services_need_a_trusted_author() {
    use machine::action::RestoreStage;
    use recovery::plan::artefact::{BuiltPlan, StepWork};
    let scene = scene(&[]);
    let mark = scene.text("mark");
    scene.write_plan(&scene.text("source"), &format!("kind = 'command'\nrun = ['touch', '{mark}']\n"));
    scene.ok(&["plan", "build", "plan.toml", "--output", "built.plan"]);
    scene.remove_key();
    for stage in [RestoreStage::Users, RestoreStage::Packages, RestoreStage::Services, RestoreStage::Boot] {
        let BuiltPlan { mut content, forecast, .. } = BuiltPlan::read(&scene.path("built.plan")).unwrap();
        let StepWork::Action(action) = &mut content.steps[0].work else { panic!("the step is no action") };
        action.stage = stage;
        BuiltPlan::new(content, forecast).unwrap().write(&scene.path("built.plan")).unwrap();
        let run = restore_through(&scene, BuiltPlan, PLAIN);
        assert!(run.status == Some(2) && run.stderr.contains("--trusted"), "{run:?}");
        assert!(!scene.path("mark").exists());
    }
    let run = restore_through(&scene, BuiltPlan, RestoreArgs { trusted: true, ..PLAIN });
    assert!(run.status == Some(0) && scene.path("mark").exists(), "{run:?}");
}

#[test]
fn delete_does_not_empty_the_state_directory() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/file"), "saved").unwrap();
    world.json(&["backup", "source", "--json"]);
    fs::write(world.path("state/kept"), "").unwrap();
    let source = format!("latest:{}", world.path("source").display());
    let run = world.run(&["restore", &source, "--target", "state", "--delete"]);
    assert!(run.status == Some(2) && run.stderr.contains("--delete would empty it"), "{run:?}");
    assert!(world.path("state/kept").exists());
}
