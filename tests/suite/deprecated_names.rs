//! Deprecated commands, configuration keys and JSON fields of the first release still work.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::program::finish;
use crate::world::World;

/// A repository with one backup of the job `files`.
fn world() -> World {
    let world = World::new();
    let text = "[job.files]\nsources = 'identity'\n[repository.main]\nurl = 'repo'\n";
    fs::write(world.path("lifeboat.toml"), text).unwrap();
    run(&world, 0, "backup files");
    world
}

fn run(world: &World, status: i32, line: &str) -> Value {
    let mut command = world.command(&line.split(' ').chain(["--json"]).collect::<Vec<_>>());
    command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env_remove("LIFEBOAT_REPO");
    let run = finish(command);
    assert_eq!(run.status, Some(status), "{line}: {run:?}");
    serde_json::from_str(&run.stdout).unwrap()
}

#[test]
fn watch_honours_deprecated_keys_and_reads_the_records_of_the_first_release() {
    let world = World::new();
    let text = "[repository.main]\nurl = 'repo'\ncheck_every = '1d'\nreplica_sync_every = '1w'\n\
                [job.files]\nsources = 'identity'\nexpect_every = '2d'\n\
                [[notify.expect]]\nkind = 'lock-extend'\nname = 'main'\nevery = '4d'\n";
    fs::write(world.path("lifeboat.toml"), text).unwrap();
    let then = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - 3 * 86_400;
    let time = json!([then, 0]);
    fs::create_dir_all(world.path("state/status")).unwrap();
    for (kind, name) in [("backup", "files"), ("check", "main"), ("lock-extend", "main")] {
        let record = json!({ "kind": kind, "name": name, "known_since": time, "began": time, "ended": time,
                             "outcome": "ok", "done": time, "ok": time, "failures": 0 });
        fs::write(world.path(format!("state/status/{kind}@{name}.json")), record.to_string()).unwrap();
    }
    let watched = run(&world, 5, "watch --once");
    let rows = watched["expectations"].as_array().unwrap();
    let states: Vec<_> = rows.iter().map(|row| json!([row["kind"], row["state"]])).collect();
    let expected = [
        ["backup", "overdue"],
        ["check", "overdue"],
        ["lock-extend", "in-time"],
        ["replica-sync", "in-time"],
    ];
    assert_eq!((json!(states), &watched["overdue"]), (json!(expected), &json!(2)));
    let backup = json!({ "kind": "backup", "name": "files", "every_seconds": 172_800, "state": "overdue",
                         "last_done": time, "last_outcome": "ok", "due": then + 172_800 });
    assert_eq!(rows[0], backup);
    run(&world, 0, "backup files");
    run(&world, 0, "check");
    assert_eq!(run(&world, 0, "watch --once")["overdue"], 0);
}

#[test]
fn config_check_lists_the_replacements_for_deprecated_keys() {
    let world = World::new();
    let text = "[repository.main]\nurl = 's3://bucket/p?settle=60s'\ncheck_every = '1d'\n\
                s3 = { sse = 'AES256', connect_timeout = '5s' }\n\
                [job.files]\nsources = 'identity'\nexpect_every = '2d'\n";
    fs::write(world.path("draft.toml"), text).unwrap();
    let checked = world.json(&["config", "check", "--config", "draft.toml", "--json"]);
    let keys: Vec<_> = checked["former"].as_array().unwrap().iter().map(|used| &used["key"]).collect();
    let of_main =
        ["check_every", "s3.settle", "s3.connect_timeout"].map(|key| format!("repository.main.{key}"));
    assert_eq!(json!(keys), json!([of_main[0], of_main[1], of_main[2], "job.files.expect_every"]));
    let told = world.run(&["config", "check", "--config", "draft.toml"]).stdout;
    assert!(told.contains("objectives.rpo"), "{told}");
}

#[test]
fn a_restore_takes_both_of_its_former_permissions_at_once() {
    let world = world();
    let file = world.path("identity");
    run(&world, 0, "restore latest --target out --allow-devices --allow-setuid");
    let restored = world.path("out").join(file.strip_prefix("/").unwrap());
    assert_eq!(fs::read(restored).unwrap(), fs::read(file).unwrap());
}

#[test]
fn init_and_probe_have_their_former_options_and_fields() {
    let world = World::new();
    let recipient = engine::crypto::x25519::Identity::generate().to_recipient().to_string();
    let made =
        world.json(&["init", "-r", "./new", "--allow-unsafe-store", "--recipient", &recipient, "--json"]);
    assert_eq!(made.get("settle_seconds"), Some(&Value::Null));
    assert_eq!(world.json(&["store", "probe", "--json"])["protocol"], "conditional-writes");
    let policy = ["store", "policy", "--role", "maintainer", "--bucket", "bucket", "--json"];
    assert_eq!(world.json(&[&policy[..], &["--time-based"]].concat()), world.json(&policy));
}

#[test]
fn a_plan_has_the_target_converge_and_its_run_says_whether_steps_took_as_long_as_predicted() {
    let world = world();
    let starter = |target| world.run(&["plan", "init", "latest", "--target", target]).stdout;
    assert!(
        starter("converge").contains("running-system") && starter("converge") == starter("running-system")
    );
    let (root, file) = (world.path("root"), world.path("identity"));
    fs::create_dir(&root).unwrap();
    let text = format!(
        "schema = 'lifeboat.plan-file/1'\nname = 'old'\n[target]\nkind = 'converge'\nroot = {root:?}\n\
         [component.files]\nkind = 'files'\npaths = [{file:?}]\n"
    );
    fs::write(world.path("plan.toml"), text).unwrap();
    let built = run(&world, 0, "plan build plan.toml");
    let files = &built["content"]["steps"][0]["work"]["files"];
    assert_eq!((&files["allow_devices"], &files["allow_setuid"]), (&json!(true), &json!(true)));
    // The printed document is also a valid plan, unless it is modified.
    fs::write(world.path("plan.json"), built.to_string().replace("if-changed", "always")).unwrap();
    run(&world, 2, "plan show plan.json");
    fs::write(world.path("plan.json"), built.to_string()).unwrap();
    assert_eq!(run(&world, 0, "plan show plan.json")["id"], built["id"]);
    let step = &run(&world, 0, "plan apply plan.json")["steps"][0];
    let seconds = |value: &Value| value.as_f64().unwrap();
    let bar = seconds(&step["predicted"]["low_seconds"])..=seconds(&step["predicted"]["high_seconds"]);
    assert_eq!(step["within_bar"], bar.contains(&seconds(&step["seconds"])));
    assert_eq!(fs::read(root.join(file.strip_prefix("/").unwrap())).unwrap(), fs::read(file).unwrap());
}
