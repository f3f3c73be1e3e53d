//! Runs of small runbooks, to their ends and over crashes, with hands that only note what they are told.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use engine::base::monitor::Interrupt;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::base::time::Clock as _;
use engine::sys::clock::SystemClock;
use engine::sys::command::Invocation;
use engine::sys::journal::Journal;
use monitoring::notify::model::SecretSource;
use serde_json::Value;

use super::{RunContext, StopReason, execute};
use crate::runbook::answer::write_answer;
use crate::runbook::error::RunbookError;
use crate::runbook::lint::{LintContext, has_errors, lint};
use crate::runbook::record::{
    KeyIdentity, OperatorAction, OperatorAnswer, RunEnd, RunHeader, RunMode, RunbookEntry, RunbookRecord,
    SCHEMA, StepEnd,
};
use crate::runbook::report::{document, report};
use crate::runbook::runs::RunStore;
use crate::runbook::services::{RunMessage, RunObserver, RunServices, SubmitResult};
use crate::runbook::state::{RunState, StepStatus};

mod crashes;
mod objectives;
mod people;
mod rehearsals;
mod requests;
mod take_overs;

/// Ignores all events.
struct Blind;

impl RunObserver for Blind {
    fn on_entry(&self, _entry: &RunbookEntry, _state: &RunState) {}

    fn note(&self, _text: &str) {}
}

#[derive(Default)]
struct TestServices {
    told: Mutex<Vec<RunMessage>>,
    commands: Mutex<Vec<String>>,
    /// What a command of Lifeboat prints, instead of its arguments.
    document: Mutex<Value>,
}

impl RunServices for TestServices {
    fn notify(&self, message: &RunMessage) -> Result<SubmitResult, String> {
        if message.to.iter().any(|to| to == "nobody") {
            return Err("there is no such contact".into());
        }
        self.told.lock().unwrap().push(message.clone());
        Ok(SubmitResult { recipients: message.to.clone(), delivery_error: None })
    }

    fn is_delivered(&self, _id: &str, to: &[String]) -> bool {
        to.iter().all(|to| to != "nobody")
    }

    fn stage(&self, _run: &str, path: &str, _wanted: Option<&Path>) -> Result<PathBuf, String> {
        Ok(Path::new("/staged").join(path))
    }

    fn unstage(&self, _run: &str, path: &str) -> Result<PathBuf, String> {
        Ok(Path::new("/sandbox").join(path))
    }

    fn lifeboat_invocation(&self, arguments: &[String], _repository: Option<&str>) -> Invocation {
        self.commands.lock().unwrap().push(arguments.join(" "));
        match &*self.document.lock().unwrap() {
            Value::Null => Invocation::new("echo", arguments),
            document => Invocation::new("echo", [document.to_string()]),
        }
    }

    fn secret(&self, source: &SecretSource) -> Result<SecretText, String> {
        match source {
            SecretSource::Variable(name) => Ok(SecretText::new(format!("hush-{name}"))),
            _ => Err("is not to be had".into()),
        }
    }
}

/// Ends the run, as a crash does, right after the record of that number.
struct Crashing {
    at: usize,
    seen: AtomicUsize,
}

impl RunObserver for Crashing {
    fn on_entry(&self, _entry: &RunbookEntry, _state: &RunState) {
        if self.seen.fetch_add(1, Ordering::SeqCst) + 1 == self.at {
            panic!("a crash, as the test wants it");
        }
    }

    fn note(&self, _text: &str) {}
}

struct World {
    dir: tempfile::TempDir,
    runs: RunStore,
    services: TestServices,
    host: &'static str,
    schema: u32,
}

impl World {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self {
            runs: RunStore::of(dir.path()),
            dir,
            services: TestServices::default(),
            host: "here",
            schema: 1,
        }
    }

    fn of_schema_2() -> Self {
        Self { schema: 2, ..Self::new() }
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    fn begin(&self, body: &str, mode: RunMode, inputs: &[(&str, Value)]) -> String {
        self.begin_with(&[("r", body)], mode, inputs)
    }

    fn begin_with(&self, bodies: &[(&str, &str)], mode: RunMode, inputs: &[(&str, Value)]) -> String {
        let texts: BTreeMap<String, String> = bodies
            .iter()
            .map(|(name, body)| {
                // A nested runbook keeps the older schema.
                let schema = if *name == "r" { self.schema } else { 1 };
                let head = format!("schema = 'lifeboat.runbook/{schema}'\ntitle = 't'\n");
                ((*name).to_owned(), format!("{head}{}", body.replace("DIR", &self.path(""))))
            })
            .collect();
        let context = LintContext { runbooks: texts.clone(), ..LintContext::default() };
        let (_, findings) = lint("r", &texts["r"], &context);
        assert!(!has_errors(&findings), "{findings:?}");
        let header = RunHeader {
            schema: SCHEMA.into(),
            run: "r-1".into(),
            runbook: "r".into(),
            texts,
            inputs: inputs.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect(),
            mode,
            operator: "olga".into(),
            host: "here".into(),
            tool: "test".into(),
            key: Some(key("olga")),
        };
        drop(self.runs.begin(header, SystemClock.now()).unwrap());
        "r-1".into()
    }

    fn go_on(&self, run: &str, watcher: &dyn RunObserver, is_patient: bool) -> (StopReason, RunState) {
        let (journal, state) = self.resume(run);
        let interrupt = Interrupt::default();
        let context = RunContext {
            services: &self.services,
            observer: watcher,
            clock: &SystemClock,
            interrupt: &interrupt,
            inbox: self.runs.inbox_dir(run),
            waits_for_answers: is_patient,
            publish_journal: &|| std::fs::copy(self.runs.journal_path(run), self.path("published")).is_ok(),
        };
        execute(journal, state, &context).unwrap()
    }

    /// A child of another test holds the lock of whatever was open when it was made, until it is a program.
    fn resume(&self, run: &str) -> (Journal, RunState) {
        loop {
            match self.runs.resume(run, ("olga", self.host), true, SystemClock.now()) {
                Err(RunbookError::Busy { .. }) => std::thread::yield_now(),
                resumed => return resumed.unwrap(),
            }
        }
    }

    fn run(&self, body: &str) -> (StopReason, RunState) {
        let run = self.begin(body, RunMode::Live, &[]);
        self.go_on(&run, &Blind, false)
    }

    fn again(&self) -> (StopReason, RunState) {
        self.go_on("r-1", &Blind, false)
    }

    fn say(&self, step: &str, deed: OperatorAction, by: &str, change: impl FnOnce(&mut OperatorAnswer)) {
        let mut answer = OperatorAnswer::new(step, deed, by, "command", SystemClock.now());
        change(&mut answer);
        write_answer(&self.runs.inbox_dir("r-1"), &answer).unwrap();
    }

    fn effects(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.path("effects")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }
}

fn key(label: &str) -> KeyIdentity {
    KeyIdentity { label: label.into(), role: Role::Maintainer, id: label.repeat(4) }
}

/// A step of any kind; `keys` are separated by `; `.
fn step(id: &str, kind: &str, keys: &str) -> String {
    format!("[[step]]\nid = '{id}'\nkind = '{kind}'\n{}\n", keys.replace("; ", "\n"))
}

/// A step that leaves its id behind.
fn mark(id: &str, more: &str) -> String {
    format!("[[step]]\nid = \"{id}\"\nkind = \"command\"\nscript = 'echo {id} >> DIR/effects'\n{more}\n")
}

#[test]
fn steps_are_done_by_phase_need_and_place_and_see_what_came_before() {
    let world = World::new();
    let body = mark("c", "phase = \"recovery\"\nneeds = [\"b\"]")
        + &mark("b", "phase = \"activation\"\nneeds = [\"a\"]")
        + &mark("a", "phase = \"activation\"")
        + "[[step]]\nid = \"said\"\nkind = \"command\"\nphase = \"recovery\"\n\
            run = [\"echo\", \"{\\\"n\\\": 7}\"]\noutput = \"json\"\n"
        + "[[step]]\nid = \"used\"\nkind = \"command\"\n\
            run = [\"echo\", \"{{ steps.said.output.n }} $HOME; `x`\"]\n";
    let (reached, state) = world.run(&body);
    assert_eq!(reached, StopReason::End(RunEnd::Done));
    assert_eq!(world.effects(), ["a", "b", "c"]);
    assert_eq!(state.steps["used"].output, "7 $HOME; `x`");
}

#[test]
fn inputs_reach_scripts_as_variables_and_are_never_taken_for_commands() {
    let world = World::new();
    let body = "[inputs.name]\n[variables]\npair = \"<{{ inputs.name }}>\"\n[[step]]\nid = \"a\"\n\
        kind = \"command\"\n\
                script = 'printf \"%s %s\" \"$INPUT_NAME\" \"$VAR_PAIR\"'\n";
    let evil = "'; touch DIR/evil; echo \"$(id)";
    let run = world.begin(body, RunMode::Live, &[("name", evil.into())]);
    let (_, state) = world.go_on(&run, &Blind, false);
    assert_eq!(state.steps["a"].output, format!("{evil} <{evil}>"));
}

#[test]
fn what_needs_a_failed_step_is_left_out_and_what_does_not_hold_is_passed_over() {
    let world = World::new();
    let body = "[[step]]\nid = \"bad\"\nkind = \"command\"\nrun = [\"false\"]\non_failure = \"continue\"\n"
        .to_owned()
        + &mark("after", "needs = [\"bad\"]")
        + &mark("further", "needs = [\"after\"]")
        + &mark("never", "when = \"run.mode == 'drill'\"")
        + &mark("free", "needs = [\"never\"]\nwhen = \"steps.bad.failed\"");
    let (reached, state) = world.run(&body);
    assert_eq!(reached, StopReason::End(RunEnd::DoneWithFailures));
    assert_eq!(world.effects(), ["free"]);
    assert_eq!(state.step_end("further"), Some(StepEnd::Skipped));
}

#[test]
fn a_step_is_tried_as_often_as_it_may_be_and_then_halts_until_somebody_resumes() {
    let world = World::new();
    let body = "[[step]]\nid = \"flaky\"\nkind = \"command\"\nretry = { count = 2, backoff = \"0s\" }\n\
                script = 'echo x >> DIR/effects; test $(wc -l < DIR/effects) -ge 5'\n";
    let (reached, state) = world.run(body);
    assert_eq!((reached, world.effects().len()), (StopReason::Halt, 3));
    assert_eq!(state.halted_at_step.unwrap().0, "flaky");
    let (reached, _) = world.again();
    assert_eq!((reached, world.effects().len()), (StopReason::End(RunEnd::Done), 5));
}

#[test]
fn a_failed_step_can_be_taken_for_done_by_hand() {
    let world = World::new();
    let body =
        "[[step]]\nid = \"bad\"\nkind = \"command\"\nrun = [\"false\"]\n".to_owned() + &mark("next", "");
    assert_eq!(world.run(&body).0, StopReason::Halt);
    world.say("bad", OperatorAction::Done, "olga", |_| {});
    assert_eq!(world.again().0, StopReason::End(RunEnd::Done));
    assert_eq!(world.effects(), ["next"]);
}

#[test]
fn a_rollback_undoes_what_was_done_last_first() {
    let world = World::new();
    let body = mark("one", "rollback = \"undo_one\"")
        + &mark("two", "rollback = \"undo_two\"")
        + "[[step]]\nid = \"bad\"\nkind = \"command\"\nrun = [\"false\"]\non_failure = \"rollback\"\n"
        + &mark("undo_one", "")
        + &mark("undo_two", "");
    let (reached, _) = world.run(&body);
    assert_eq!(reached, StopReason::End(RunEnd::RolledBack));
    assert_eq!(world.effects(), ["one", "two", "undo_two", "undo_one"]);
}

#[test]
fn another_step_is_done_where_one_fails() {
    let world = World::new();
    let body =
        "[[step]]\nid = \"bad\"\nkind = \"command\"\nrun = [\"false\"]\non_failure = { step = \"mend\" }\n"
            .to_owned()
            + &mark("mend", "")
            + &mark("next", "");
    assert_eq!(world.run(&body).0, StopReason::End(RunEnd::DoneWithFailures));
    assert_eq!(world.effects(), ["mend", "next"]);
}

#[test]
fn steps_beside_each_other_heed_what_they_need() {
    let world = World::new();
    let child = |id: &str, more: &str| mark(id, more).replace("[[step]]", "[[step.step]]");
    let body = "[[step]]\nid = \"both\"\nkind = \"parallel\"\n".to_owned()
        + &child("second", "needs = [\"first\"]")
        + &child("first", "").replace("echo", "sleep 0.2; echo")
        + &mark("last", "");
    assert_eq!(world.run(&body).0, StopReason::End(RunEnd::Done));
    assert_eq!(world.effects(), ["first", "second", "last"]);
}

#[test]
fn a_runbook_in_a_runbook_has_its_own_names_and_hands_back_what_it_says() {
    let world = World::new();
    let inner = "[inputs.word]\n[outputs]\nsaid = \"{{ steps.a.output }}!\"\n[[step]]\nid = \"a\"\n\
        kind = \"command\"\n\
                 run = [\"echo\", \"{{ inputs.word }}\"]\n";
    let outer = "[[step]]\nid = \"a\"\nkind = \"command\"\nrun = [\"echo\", \"hello\"]\n[[step]]\n\
        id = \"sub\"\nkind = \"runbook\"\n\
                 runbook = \"inner\"\ninputs = { word = \"{{ steps.a.output }} you\" }\n[[step]]\n\
                 id = \"z\"\nkind = \"command\"\n\
                 run = [\"echo\", \"{{ steps.sub.output.said }}\"]\n";
    let run = world.begin_with(&[("r", outer), ("inner", inner)], RunMode::Live, &[]);
    let (reached, state) = world.go_on(&run, &Blind, false);
    assert_eq!(reached, StopReason::End(RunEnd::Done));
    assert_eq!(state.steps["z"].output, "hello you!");
    assert_eq!(state.steps["sub/a"].output, "hello you");
}

#[test]
fn a_drill_marks_redirects_and_leaves_out() {
    let world = World::new();
    let tell = |id: &str, drill: &str| {
        format!(
            "[[step]]\nid = \"{id}\"\nkind = \"notify\"\ntitle = \"fire\"\nto = [\"{id}\"]\n\
                message = \"x\"\n{drill}\n"
        )
    };
    let body = tell("marked", "")
        + &tell("moved", "drill = { redirect = [\"trainer\"] }")
        + &tell("muted", "drill = \"suppress\"")
        + &mark("skipped", "drill = \"skip\"")
        + &mark("done", "drill = \"run\"");
    let run = world.begin(&body, RunMode::Drill, &[]);
    world.go_on(&run, &Blind, false);
    let told = world.services.told.lock().unwrap();
    let told: Vec<(&str, &str)> = told.iter().map(|one| (one.to[0].as_str(), one.title.as_str())).collect();
    assert_eq!(told, [("marked", "fire"), ("trainer", "fire")]);
    assert_eq!(world.effects(), ["done"]);
}

#[test]
fn secrets_reach_programs_and_nothing_that_is_written_down() {
    let world = World::new();
    let body = "[secrets.key]\nvariable = \"KEY\"\n[[step]]\nid = \"a\"\nkind = \"command\"\n\
                environment = { TOKEN = { secret = \"key\" } }\n\
                script = 'echo \"got $TOKEN\"; echo \"$TOKEN\" > DIR/token'\n\
                [[step]]\nid = \"b\"\nkind = \"command\"\non_failure = \"continue\"\n\
                environment = { TOKEN = { secret = \"key\" } }\n\
                script = 'echo \"bad $TOKEN\" >&2; exit 3'\n";
    let (_, state) = world.run(body);
    assert_eq!(state.steps["a"].output, "got [secret]");
    assert_eq!(std::fs::read_to_string(world.path("token")).unwrap(), "hush-KEY\n");
    assert!(state.steps["b"].error.as_ref().unwrap().contains("bad [secret]"));
    let journal = std::fs::read_to_string(world.runs.journal_path("r-1")).unwrap();
    assert!(!journal.contains("hush"));
}

#[test]
fn an_abort_ends_what_runs_and_the_run() {
    let world = World::new();
    let run = world.begin(
        "[[step]]\nid = \"long\"\nkind = \"command\"\nrun = [\"sleep\", \"1000\"]\n",
        RunMode::Live,
        &[],
    );
    let (reached, state) = std::thread::scope(|threads| {
        let running = threads.spawn(|| world.go_on(&run, &Blind, true));
        while world.runs.read(&run).unwrap().state.steps.is_empty() {
            std::thread::yield_now();
        }
        world.say("", OperatorAction::Abort, "ann", |answer| answer.note = Some("false alarm".into()));
        running.join().unwrap()
    });
    assert_eq!(reached, StopReason::End(RunEnd::Aborted));
    assert_eq!(state.end.unwrap().2.as_deref(), Some("false alarm"));
}
