//! Drills: what they skip, what they still do, and what they report.

use super::*;

fn rehearse(world: &World, bodies: &[(&str, &str)]) -> RunState {
    world.begin_with(bodies, RunMode::Drill, &[]);
    world.again().1
}

#[test]
fn whatever_can_change_something_is_skipped_unless_it_opts_in_also_in_nested_runbooks() {
    let world = World::of_schema_2();
    let body = mark("command", "")
        + &mark("chosen", "drill = 'run'")
        + &step("post", "http", "method = 'POST'; url = 'http://127.0.0.1:1/'")
        + &step("backup", "backup", "jobs = 'j'")
        + &step("build", "plan", "verb = 'build'; file = 'p'")
        + &step("apply", "plan", "file = 'p'")
        + &step("files", "restore", "in_place = true; delete = true")
        + &step("hosts", "rescue", "target = '/'; drill = 'run'")
        + &step("load", "database", "replace = true")
        + &step("undo", "recover", "")
        + &step("see", "check", "run = ['test', '{{ steps.files.target }}', '=', '/sandbox/files']")
        + &step("sub", "runbook", "runbook = 'older'");
    let state = rehearse(&world, &[("r", &body), ("older", &mark("inner", ""))]);
    assert_eq!((state.status_label(), world.effects()), ("done", vec!["chosen".to_owned()]));
    let commands = [
        "plan build p --json",
        "restore latest --target=/staged/files --verify --overwrite=never --delete --unambiguous --json",
        "drill --keep=/staged/hosts --json",
        "database restore latest --replace --dry-run --unambiguous --json",
        "recover --if-versioned --json",
    ];
    assert_eq!(*world.services.commands.lock().unwrap(), commands);
    let report = report(&world.runs.read("r-1").unwrap(), None);
    assert_eq!(report.skipped, ["command", "post", "backup", "apply", "sub/inner"]);
    assert!(document(&report).markdown().contains("post (http): this is a drill, and the step can change"));
}

#[test]
fn what_relies_on_a_skipped_step_raises_no_false_alarm() {
    let world = World::of_schema_2();
    let body = step("ticket", "command", "run = 'false'; output = 'json'")
        + &step("uses", "check", "file = '/{{ steps.ticket.output.id }}'")
        + &step("observes", "check", "needs = 'ticket'; tcp = '127.0.0.1:1'")
        + &step("follows", "wait", "needs = 'observes'; until = { file = 'DIR/never' }; timeout = '1h'")
        + &step("branch", "notify", "when = 'steps.ticket.output.id > 1'; to = 'a'; message = 'm'")
        + &step("insists", "check", "needs = 'ticket'; file = '/'; drill = 'run'")
        + &step(
            "tell",
            "notify",
            "needs = 'ticket'; to = 'b'; message = '{{ run.mode }} {{ steps.ticket.output.id }}'",
        )
        + &step("switch", "manual", "instruction = 'Switch DNS'; timeout = '1h'");
    let state = rehearse(&world, &[("r", &body)]);
    let skipped = report(&world.runs.read("r-1").unwrap(), None).skipped;
    assert_eq!(skipped, ["ticket", "uses", "observes", "follows", "branch"]);
    assert_eq!(state.step_end("insists"), Some(StepEnd::Done));
    assert!(world.services.told.lock().unwrap()[0].text.ends_with("drill {{ steps.ticket.output.id }}"));
    let asked = &state.steps["switch"].question_state.as_ref().unwrap().question.question;
    assert!(asked.contains("change nothing") && asked.ends_with("Switch DNS"), "{asked}");
}

#[test]
fn a_get_with_an_effect_and_a_check_of_a_database_that_was_not_loaded_are_skipped() {
    let world = World::of_schema_2();
    *world.services.document.lock().unwrap() = serde_json::json!({"dry_run": true});
    let body = step("switch", "http", "url = 'http://127.0.0.1:1/'; effect = 'outside'")
        + &step("load", "database", "replace = true")
        + &step("rows", "check", "needs = 'load'; run = ['false']");
    let state = rehearse(&world, &[("r", &body)]);
    assert_eq!(state.status_label(), "done");
    assert!(state.steps["switch"].is_skipped_by_drill() && state.steps["rows"].is_skipped_by_drill());
}

#[test]
fn loading_a_snapshot_tagged_damaged_leaves_the_run_incomplete() {
    for (dry_run, incomplete) in [(true, 0), (false, 1)] {
        let world = World::new();
        let document = serde_json::json!({"dry_run": dry_run, "snapshot_tags": ["damaged"]});
        *world.services.document.lock().unwrap() = document;
        let (end, state) = world.run(&step("load", "database", ""));
        assert_eq!(
            (end == StopReason::End(RunEnd::Done), state.incomplete_steps().len()),
            (dry_run, incomplete)
        );
    }
}
