//! Runs whose machine is lost: what the next one does again, what it asks about, and what it leaves.

use super::*;

const DONE: StopReason = StopReason::End(RunEnd::Done);

impl World {
    /// The machine `host`, which has taken over the run from this one's journal file `source`.
    fn successor(&self, host: &'static str, source: &Path) -> Self {
        let next = Self { host, schema: self.schema, ..Self::new() };
        next.runs.take_over("r-1", &std::fs::read(source).unwrap()).unwrap();
        next
    }

    fn taken_over_by(&self, host: &'static str) -> Self {
        self.successor(host, &self.runs.journal_path("r-1"))
    }

    /// The first word of each command of Lifeboat that has run on this machine.
    fn verbs(&self) -> String {
        let commands = self.services.commands.lock().unwrap();
        commands.iter().map(|line| line.split(' ').next().unwrap()).collect::<Vec<_>>().join(" ")
    }

    fn waits_for(&self) -> String {
        let (reached, state) = self.again();
        assert_eq!(reached, StopReason::AwaitingAnswer);
        state.waiting_steps().map(|(path, step)| format!("{path} {}", step.progress.as_str())).collect()
    }
}

fn restore(id: &str) -> String {
    step(id, "restore", "target = 'DIR/new'")
}

fn gate() -> String {
    step("gate", "approval", "question = '?'; timeout = '1h'")
}

#[test]
fn a_restore_is_repeated_with_the_steps_after_it_and_an_outside_effect_only_on_request() {
    for (deed, effects) in [(OperatorAction::Repeat, 2), (OperatorAction::Done, 1)] {
        let first = World::new();
        let body = step("tell", "notify", "to = 'all'; message = 'm'")
            + &step("declare", "approval", "question = '?'; timeout = '1h'")
            + &restore("restore")
            + &step("look", "manual", "instruction = 'i'; timeout = '1h'")
            + &step("dns", "command", "script = 'echo dns >> DIR/effects && echo id7'; effect = 'outside'")
            + &step("gate", "approval", "question = '{{ steps.dns.output }}?'; timeout = '1h'");
        first.run(&body);
        for (step, deed) in [("declare", OperatorAction::Approve), ("look", OperatorAction::Ack)] {
            first.say(step, deed, "ann", |_| {});
            first.again();
        }
        let next = first.taken_over_by("there");
        next.say("gate", OperatorAction::Approve, "ann", |_| {});
        assert_eq!((next.waits_for().as_str(), next.verbs().as_str()), ("look waiting", "restore"));
        let open = report(&next.runs.read("r-1").unwrap(), None);
        assert!(open.gaps.contains(&"step dns is reopened".to_owned()), "{:?}", open.gaps);
        next.say("look", OperatorAction::Ack, "ann", |_| {});
        assert_eq!([next.waits_for(), next.waits_for()], ["dns in doubt"; 2]);
        next.say("dns", deed, "ann", |_| {});
        assert_eq!(next.waits_for(), "gate waiting", "the approval was for the lost machine");
        next.say("gate", OperatorAction::Approve, "ann", |_| {});
        let (reached, state) = next.again();
        assert_eq!((reached, first.effects().len(), next.verbs().as_str()), (DONE, effects, "restore"));
        assert_eq!(state.steps["gate"].question_state.as_ref().unwrap().question.question, "id7?");
        assert!(next.services.told.lock().unwrap().is_empty(), "the first message is not sent again");
    }
}

#[test]
fn each_kind_is_repeated_asked_about_or_left_by_where_its_effect_lies() {
    let (repeated, asked, left) = ("repeated", "asked", "left");
    for (schema, kind, keys, expected) in [
        (1, "rescue", "target = 'DIR/new'", repeated),
        (1, "rescue", "target = '/'", asked),
        (1, "restore", "target = 'DIR'", asked),
        (1, "restore", "in_place = true", asked),
        (1, "restore", "in_place = true; path = 'DIR/new'", repeated),
        (1, "restore", "target = 'DIR/new'; effect = 'outside'", left),
        (1, "database", "", repeated),
        (1, "database", "to = 'DIR/new.db'; replace = true", repeated),
        (1, "database", "to = 'localhost:5432'; replace = true", asked),
        (1, "database", "to = 'admin@db.example.org'; replace = true", left),
        (1, "database", "dry_run = true", left),
        (1, "plan", "file = 'p'", repeated),
        (1, "backup", "jobs = 'j'", left),
        (1, "check", "file = '/'", repeated),
        (1, "command", "run = 'true'", asked),
        (1, "command", "run = ['echo', '{{ run.host }}']; effect = 'outside'", asked),
        (2, "command", "run = 'true'", asked),
        (2, "command", "run = 'true'; effect = 'machine'", repeated),
        (2, "command", "run = 'true'; effect = 'outside'", left),
        (2, "command", "run = 'true'; effect = 'none'", left),
        (2, "command", "run = 'true'; idempotent = true", repeated),
        (2, "command", "run = 'true'; check = { file = 'DIR/new' }", repeated),
        (2, "command", "run = 'true'; check = { file = '/' }", left),
        (2, "notify", "to = 'all'; message = '{{ run.host }}'", left),
        (2, "notify", "to = 'nobody'; message = 'm'", repeated),
    ] {
        let first = World { schema, ..World::new() };
        first.run(&(step("it", kind, keys) + &gate()));
        let it = first.taken_over_by("there").again().1.steps["it"].clone();
        let found = match (it.progress, it.host.as_str()) {
            (StepStatus::InDoubt, _) => asked,
            (StepStatus::Ended(StepEnd::Done), "there") => repeated,
            (StepStatus::Ended(StepEnd::Done), "here") => left,
            _ => panic!("{it:?}"),
        };
        assert_eq!(found, expected, "schema {schema}, {kind}: {keys}");
    }
}

#[test]
fn a_question_about_the_old_machine_is_asked_again_before_the_new_one_is_changed() {
    let first = World::new();
    first.run(
        &(step("agree", "approval", "question = 'Overwrite {{ run.host }}?'; timeout = '1h'")
            + &restore("restore")
            + &gate()),
    );
    first.say("agree", OperatorAction::Approve, "ann", |_| {});
    first.again();
    let next = first.taken_over_by("there");
    assert_eq!((next.waits_for().as_str(), next.verbs().as_str()), ("agree waiting", ""));
}

#[test]
fn steps_in_groups_nested_runbooks_and_failure_handlers_are_repeated_but_not_their_neighbours() {
    let first = World::new();
    let child = |text: String| text.replace("[[step]]", "[[step.step]]");
    let outside =
        |id, needs: &str| child(mark(id, &format!("effect = 'outside'\nidempotent = true\n{needs}")));
    let body = step("group", "parallel", "")
        + &child(step("sub", "runbook", "runbook = 'inner'"))
        + &outside("beside", "")
        + &outside("behind", "needs = 'sub'")
        + &gate();
    let inner =
        step("probe", "command", "run = 'false'; on_failure = { step = 'fallback' }") + &restore("fallback");
    first.begin_with(&[("r", &body), ("inner", &inner)], RunMode::Live, &[]);
    first.again();
    let second = first.taken_over_by("second");
    assert_eq!((second.waits_for().as_str(), second.verbs().as_str()), ("gate waiting", "restore"));
    let third = second.taken_over_by("third");
    assert_eq!((third.waits_for().as_str(), third.verbs().as_str()), ("gate waiting", "restore"));
    let count = |id: &str| first.effects().iter().filter(|effect| *effect == id).count();
    assert_eq!((count("beside"), count("behind")), (1, 3));
    assert_eq!(
        (third.waits_for().as_str(), third.verbs().as_str()),
        ("gate waiting", "restore"),
        "once per machine"
    );
}

#[test]
fn an_operator_may_keep_what_the_other_machine_has_restored_and_the_report_says_so() {
    let first = World::new();
    first.run(&(restore("restore") + &gate()));
    for should_redo in [false, true] {
        let next = first.taken_over_by("there");
        drop(next.runs.resume("r-1", ("olga", "there"), should_redo, SystemClock.now()).unwrap());
        next.say("restore", OperatorAction::Done, "olga", |_| {});
        next.say("gate", OperatorAction::Approve, "ann", |_| {});
        assert_eq!((next.again().0, next.verbs().as_str()), (DONE, ""));
        let gaps = report(&next.runs.read("r-1").unwrap(), None).gaps;
        assert!(
            gaps.contains(&"step restore ran on here, and was not repeated on there".to_owned()),
            "{gaps:?}"
        );
    }
}

#[test]
fn a_machine_that_is_lost_during_an_outside_step_has_published_its_intent() {
    let first = World::new();
    first.run(&mark("switch", ""));
    let next = first.successor("there", Path::new(&first.path("published")));
    assert_eq!((next.waits_for().as_str(), first.effects().len()), ("switch in doubt", 1));
}

#[test]
fn a_rollback_on_the_next_machine_undoes_the_outside_effects_of_the_lost_one() {
    let first = World::new();
    let load = step(
        "load",
        "command",
        "script = 'test ! -e DIR/effects'; effect = 'machine'; on_failure = 'rollback'",
    );
    first.run(&(load + &mark("dns", "effect = 'outside'\nrollback = 'undo'") + &gate() + &mark("undo", "")));
    assert_eq!(first.taken_over_by("there").again().0, StopReason::End(RunEnd::RolledBack));
    assert_eq!(first.effects(), ["dns", "undo"]);
}

#[test]
fn the_journal_hides_a_runbook_of_schema_2_from_releases_that_would_misread_it() {
    let world = World::of_schema_2();
    world.begin(&gate(), RunMode::Drill, &[]);
    let line: Value =
        serde_json::from_slice(&std::fs::read(world.runs.journal_path("r-1")).unwrap()).unwrap();
    assert_eq!(Vec::from_iter(line["body"]["texts"].as_object().unwrap().keys()), ["r@2"]);
    assert_eq!(world.waits_for(), "gate waiting");
}
