//! The safety checks of the database executor, through each command that loads a dump.

use std::fs;
use std::process::Command as Program;

use super::EntryPoint::{self, BuiltPlan, Command, Drill, PlanFile, Rescue, Runbook};
use super::Scene;
use crate::program::Run;

/// The entry points that can replace a database.
const REPLACING: &[EntryPoint] = &[Command, PlanFile, BuiltPlan, Runbook];

fn write_plan(scene: &Scene, replace: bool) {
    let method = if replace { "replace" } else { "keep" };
    scene.write_plan(&scene.text("root"), &format!("kind = 'databases'\nmethod = '{method}'\n"));
}

fn load_through(scene: &Scene, entrance: EntryPoint, replace: bool, trusted: bool) -> Run {
    let more = Vec::from_iter(trusted.then_some("--trusted"));
    match entrance {
        Command => {
            let replace = Vec::from_iter(replace.then_some("--replace"));
            scene.run(&[&["database", "restore", "latest", "db"], &replace[..], &more].concat())
        }
        PlanFile => scene.confirmed(&["plan", "apply", "plan.toml"], &more),
        BuiltPlan => scene.confirmed(&["plan", "apply", "built.plan"], &more),
        Runbook => scene.run_step(&format!("kind = 'database'\nreplace = {replace}\ntrusted = {trusted}\n")),
        Rescue => scene.confirmed(&["rescue", "--target", &scene.text("root")], &more),
        Drill => scene.run(&[&["drill", "--dir", &scene.text("")], &more[..]].concat()),
    }
}

/// A one-row database, whose load program appends its input.
fn appending() -> Scene {
    let scene = Scene::new(|scene| {
        let live = scene.text("live");
        scene.put("live", "row\n");
        format!(
            "[[job.app.database]]\nname = 'db'\nengine = 'command'\nprogram = ['cat', '{live}']\n\
             restore = ['tee', '-a', '{live}']\n"
        )
    });
    scene.back_up();
    scene
}

#[test]
fn a_program_loads_a_dump_only_if_it_may_replace_and_its_author_is_trusted() {
    // The entry points; whether to replace, remove the key and trust it; and a word from the expected refusal, if any.
    for (entrances, [replace, removed, trusted], refusal) in [
        (&[Command, PlanFile, Runbook, Rescue][..], [false, false, false], Some("--replace")),
        (&[Drill], [false, false, false], Some("Not compared: database db")),
        (REPLACING, [true, false, false], None),
        (REPLACING, [true, true, false], Some("--trusted")),
        (REPLACING, [true, true, true], None),
    ] {
        for entrance in entrances {
            let scene = appending();
            write_plan(&scene, replace);
            if *entrance == BuiltPlan {
                scene.ok(&["plan", "build", "plan.toml", "--output", "built.plan"]);
            }
            if removed {
                scene.remove_key();
            }
            let run = load_through(&scene, *entrance, replace, trusted);
            let told = scene.told(&run, *entrance);
            let case = format!("{entrance:?} {:?}: {told}", [replace, removed, trusted]);
            let rows = fs::read_to_string(scene.path("live")).unwrap().lines().count();
            let expected = if refusal.is_some() { (1, false) } else { (2, true) };
            assert_eq!((rows, run.status == Some(0)), expected, "{case}");
            assert!(told.contains(refusal.unwrap_or_default()), "{case}");
        }
    }
}

#[test]
fn a_plan_that_was_built_without_the_permission_to_replace_is_refused() {
    use recovery::plan::artefact::{BuiltPlan, StepWork};
    let scene = appending();
    write_plan(&scene, true);
    scene.ok(&["plan", "build", "plan.toml", "--output", "built.plan"]);
    // Older programs built this from `method = "keep"`.
    let BuiltPlan { mut content, forecast, .. } = BuiltPlan::read(&scene.path("built.plan")).unwrap();
    let StepWork::Action(load) = &mut content.steps[0].work else { panic!("the step is no action") };
    load.repeatable = false;
    BuiltPlan::new(content, forecast).unwrap().write(&scene.path("built.plan")).unwrap();
    let run = load_through(&scene, BuiltPlan, false, false);
    assert!(run.status == Some(2) && run.stderr.contains("--replace"), "{run:?}");
    let run = scene.run(&["database", "restore", "latest", "db", "--replace", "--to", "elsewhere"]);
    assert_eq!(run.status, Some(2), "{run:?}");
    assert_eq!(fs::read_to_string(scene.path("live")).unwrap(), "row\n");
}

#[test]
#[ignore = "system"]
fn a_database_file_replaces_neither_repository_nor_key_and_needs_a_trusted_author() {
    if Program::new("sqlite3").arg("-version").output().is_err() {
        return crate::skip::skip("sqlite3 is missing");
    }
    let scene = Scene::new(|scene| {
        format!("[[job.app.database]]\nname = 'db'\nengine = 'sqlite'\npath = '{}'\n", scene.text("live"))
    });
    let made = Program::new("sqlite3").arg(scene.path("live")).arg("CREATE TABLE t(a)").status();
    assert!(made.unwrap().success());
    scene.back_up();
    for precious in ["repo/config", "replica/config", "identity"] {
        let before = fs::read(scene.path(precious)).unwrap();
        let run = scene.run(&["database", "restore", "latest", "db", "--replace", "--to", precious]);
        assert_eq!((run.status, fs::read(scene.path(precious)).unwrap()), (Some(2), before), "{run:?}");
    }
    scene.remove_key();
    fs::remove_file(scene.path("live")).unwrap();
    write_plan(&scene, true);
    let below_root = scene.path("root").join(scene.path("live").strip_prefix("/").unwrap());
    // A drill loads databases only as root.
    let drill = engine::sys::process::is_root().then_some(Drill);
    for entrance in [Command, PlanFile, Runbook, Rescue].into_iter().chain(drill) {
        let run = load_through(&scene, entrance, true, false);
        let told = scene.told(&run, entrance);
        assert!(run.status != Some(0) && told.contains("--trusted"), "{entrance:?}: {told}");
        assert!(!scene.path("live").exists() && !below_root.exists(), "{entrance:?}");
    }
    let run = load_through(&scene, Rescue, false, true);
    assert!(run.status == Some(0) && below_root.exists(), "{run:?}");
}
