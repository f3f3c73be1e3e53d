//! Runbooks through the CLI: starters in sandboxes, approvals, links, storage in the repository, and tampering.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use recovery::runbook::record::{OperatorAction, OperatorAnswer, QuestionKind, RunbookRecord};
use recovery::runbook::runs::RunStore;
use recovery::runbook::state::{RunState, StepStatus};
use serde_json::Value;

use crate::program::{Run, finish};
use crate::world::{World, make_sample};

/// A world with runbooks, a command channel that logs its messages, and a snapshot of `source`.
pub struct Site {
    pub world: World,
}

impl Site {
    pub fn new() -> Self {
        let world = World::new();
        make_sample(&world.path("source"));
        let config = format!(
            "[repository.main]\nurl = '{}'\nidentity_file = '{}'\n[job.home]\nsources = '{}'\n\
             [channel.book]\ntype = 'command'\nprogram = ['sh', '-c', 'cat >> {}; echo >> {}']\n\
             [contact.oncall]\nchannels = 'book'\n[contact.management]\nchannels = 'book'\n\
             [contact.security]\nchannels = 'book'\n[contact.staff]\nchannels = 'book'\n",
            world.path("repo").display(),
            world.path("identity").display(),
            world.path("source").display(),
            world.path("told").display(),
            world.path("told").display(),
        );
        fs::create_dir_all(world.path("etc/runbooks")).unwrap();
        fs::write(world.path("etc/lifeboat.toml"), config).unwrap();
        Self { world }
    }

    pub fn path(&self, name: impl AsRef<Path>) -> std::path::PathBuf {
        self.world.path(name)
    }

    /// The program with the site's configuration, and the site's own programs first in PATH.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = self.world.command(words);
        command.env("LIFEBOAT_CONFIG", self.path("etc/lifeboat.toml"));
        command.env("PATH", format!("{}:/usr/bin:/bin", self.path("bin").display()));
        command.env("EFFECTS", self.path("effects"));
        command
    }

    pub fn run(&self, words: &[&str]) -> Run {
        finish(self.command(words))
    }

    pub fn ok(&self, words: &[&str]) -> Run {
        let run = self.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run
    }

    pub fn json(&self, words: &[&str]) -> Value {
        let run = self.ok(words);
        let last = run.stdout.lines().last().unwrap_or_default();
        serde_json::from_str(last).unwrap_or_else(|error| panic!("{error}: {run:?}"))
    }

    pub fn write(&self, name: &str, body: &str) {
        self.write_schema(1, name, body);
    }

    pub fn write_schema(&self, schema: u8, name: &str, body: &str) {
        let text = format!("schema = \"lifeboat.runbook/{schema}\"\ntitle = \"A test\"\n{body}");
        fs::write(self.path(format!("etc/runbooks/{name}.toml")), text).unwrap();
    }

    pub fn runs(&self) -> RunStore {
        RunStore::of(&self.path("state"))
    }

    pub fn effects(&self) -> Vec<String> {
        let text = fs::read_to_string(self.path("effects")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    pub fn told(&self) -> String {
        fs::read_to_string(self.path("told")).unwrap_or_default()
    }

    pub fn spawn(&self, words: &[&str]) -> Child {
        let mut command = self.command(words);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().unwrap()
    }

    /// The state of the newest run, once there is one.
    pub fn state(&self) -> Option<RunState> {
        let runs = self.runs();
        let run = runs.ids().pop()?;
        Some(runs.read(&run).ok()?.state)
    }

    /// Answers every prompt of the run positively, until the process exits.
    pub fn attend(&self, child: &mut Child) -> Option<i32> {
        loop {
            if let Some(status) = child.try_wait().unwrap() {
                return status.code();
            }
            if let Some(state) = self.state() {
                self.answer(&state);
            }
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Submits an answer to every open question. The answer is always the same, so that it counts once.
    pub fn answer(&self, state: &RunState) {
        for (path, step) in state.waiting_steps().filter(|(_, step)| step.progress == StepStatus::Waiting) {
            let Some(asked) = &step.question_state else { continue };
            let deed = match asked.question.kind {
                QuestionKind::Approval => OperatorAction::Approve,
                QuestionKind::Choice => OperatorAction::Choose,
                QuestionKind::Manual | QuestionKind::Acknowledgement => OperatorAction::Ack,
            };
            for person in 0..asked.question.quorum as usize {
                let by = asked.question.who.get(person).cloned().unwrap_or(format!("person{person}"));
                let mut answer = OperatorAnswer::new(path, deed, &by, "command", state.last_event_at);
                answer.id = format!("{}-{person}", path.replace(['/', '@'], "-"));
                answer.value = asked.question.options.first().map(|(value, _)| value.clone());
                answer.note = Some("seen".into());
                let inbox = self.runs().inbox_dir(&state.header.run);
                recovery::runbook::answer::write_answer(&inbox, &answer).unwrap();
            }
        }
    }
}

const TWO_STEPS: &str = "[[step]]\nid = \"first\"\nkind = \"command\"\neffect = \"outside\"\n\
    script = 'echo first >> \"$EFFECTS\"'\n\
    [[step]]\nid = \"leave\"\nkind = \"approval\"\nquestion = \"Go on?\"\ntimeout = \"1h\"\n\
    [[step]]\nid = \"second\"\nkind = \"command\"\nscript = 'echo second >> \"$EFFECTS\"'\n";

#[test]
fn the_starters_lint_dry_run_and_run_in_a_sandbox() {
    let site = Site::new();
    site.ok(&["backup", "home"]);
    site.ok(&["runbook", "init"]);
    assert!(site.run(&["runbook", "init"]).stdout.contains("which exists already"));
    let lint = site.json(&["runbook", "lint", "--json"]);
    assert_eq!(lint["runbooks"].as_array().unwrap().len(), 5, "{lint}");
    for linted in lint["runbooks"].as_array().unwrap() {
        assert_eq!(
            (linted["mistakes"].to_string(), linted["warnings"].to_string()),
            ("[]".into(), "[]".into())
        );
    }
    let target = |name: &str| {
        fs::create_dir_all(site.path(name)).unwrap();
        format!("target={}", site.path(name).display())
    };
    let host = site.json(&["snapshots", "--json"])["snapshots"][0]["host"].as_str().unwrap().to_owned();
    let host = format!("host={host}");
    let (site_target, host_target, clean) = (target("t1"), target("t2"), target("t3"));
    for (name, inputs) in [
        ("full-site-loss", vec![site_target.as_str()]),
        ("one-host", vec![&host_target, &host]),
        ("ransomware", vec![&clean, "before=today"]),
        ("backup-overdue", vec!["job=home"]),
    ] {
        let mut words = vec!["runbook", "run", name];
        inputs.iter().for_each(|input| words.extend(["--input", input]));
        let plan = site.json(&[&words[..], &["--dry-run", "--json"]].concat());
        assert!(plan["steps"].as_array().unwrap().len() >= 5, "{plan}");
        let text = site.ok(&[&words[..], &["--dry-run"]].concat()).stdout;
        assert!(text.contains("nothing is done") && !text.contains("{{ inputs"), "{text}");
        assert!(site.state().is_none_or(|state| state.header.runbook != name), "a dry run does nothing");
        let mut child = site.spawn(&[&words[..], &["--mode", "drill"]].concat());
        let status = site.attend(&mut child);
        let output = child.wait_with_output().unwrap();
        assert_eq!(status, Some(0), "{name}: {}", String::from_utf8_lossy(&output.stderr));
        let report = site.json(&["runbook", "report", "latest", "--json"]);
        if name == "backup-overdue" {
            assert!(report["rto_met"].is_null() && report["skipped"][0] == "backup", "{report}");
        } else {
            assert_eq!(report["rto_met"], true, "{report}");
        }
    }
    assert!(crate::world::files_below(&site.path("t1")).is_empty(), "a drill restores nothing for good");
    let told = site.told();
    assert!(told.contains("1 job restored, and everything") && !told.contains("[DRILL] [DRILL]"), "{told}");
    assert!(told.contains("[DRILL]") && !told.contains("Please touch nothing"), "{told}");
    assert!(site.ok(&["runbook", "history"]).stdout.contains("drill"));
}

#[test]
fn each_choice_has_its_command_and_lint_reports_an_unknown_default_recipient() {
    let site = Site::new();
    site.write(
        "pick",
        "[inputs.to]\ndefault = 'zed'\n[[step]]\nid = 'pick'\nkind = 'choice'\nquestion = 'Which?'\n\
         notify = '{{ inputs.to }}'\ntimeout = '1h'\n[step.options]\na = 'one'\nb = 'two'\n",
    );
    assert!(site.ok(&["runbook", "lint"]).stdout.contains("no contact, group or channel \"zed\""));
    site.run(&["runbook", "run", "pick", "--no-wait", "--input", "to=oncall"]);
    for part in ["--choose a  # one", "--choose b  # two", "Answer within 1h"] {
        assert!(site.told().contains(part), "{part}: {}", site.told());
    }
}

#[test]
fn the_answer_command_that_a_run_prints_works_verbatim() {
    let site = Site::new();
    site.write(
        "look",
        "[[step]]\nid = \"look\"\nkind = \"manual\"\ninstruction = \"Look.\"\nevidence = \"text\"\n\
         timeout = \"1h\"\n",
    );
    let run = site.run(&["runbook", "run", "look", "--no-wait"]);
    assert_eq!(run.status, Some(13), "{run:?}");
    let (_, line) = run.stderr.split_once("answer from any terminal: lifeboat ").unwrap();
    let pasted = format!("exec \"$0\" {}", line.lines().next().unwrap());
    let own = site.command(&[]);
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &pasted]).arg(own.get_program());
    shell.envs(own.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.current_dir(own.get_current_dir().unwrap_or(Path::new("/")));
    let answered = finish(shell);
    assert_eq!(answered.status, Some(0), "{pasted}: {answered:?}");
    site.ok(&["runbook", "resume", "latest"]);
}

#[test]
fn people_answer_from_the_command_line_whether_it_runs_or_not() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    let run = site.run(&["runbook", "run", "two", "--no-wait"]);
    assert_eq!(run.status, Some(13), "{run:?}");
    assert!(run.stderr.contains("lifeboat runbook approve"), "{run:?}");
    let again = site.run(&["runbook", "run", "two", "--no-wait"]);
    assert_eq!(again.status, Some(11), "{again:?}");
    assert!(again.stderr.contains("has not ended") && again.stderr.contains("resume"), "{again:?}");
    let wrong = site.run(&["runbook", "ack", "latest", "leave"]);
    assert_eq!(wrong.status, Some(2));
    assert!(wrong.stderr.contains("approved or refused"), "{wrong:?}");
    let missing = site.run(&["runbook", "approve", "latest", "nothing"]);
    assert!(missing.stderr.contains("waiting: leave"), "{missing:?}");
    site.ok(&["runbook", "approve", "latest", "leave", "--as", "alice", "--note", "fine"]);
    let run = site.ok(&["runbook", "resume", "latest", "--as", "olga"]);
    assert!(run.stderr.contains("is over: done"), "{run:?}");
    assert_eq!(site.effects(), ["first", "second"]);
    let over = site.run(&["runbook", "resume", "latest"]);
    assert_eq!(over.status, Some(2));
    let report = site.json(&["runbook", "report", "latest", "--json"]);
    assert_eq!(report["steps"][1]["by"], "alice");
    assert!(report["people_seconds"].as_f64().unwrap() > 0.0);
}

#[test]
fn a_run_that_waits_is_watched_approved_and_aborted_from_elsewhere() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    let mut child = site.spawn(&["runbook", "run", "two"]);
    while site.state().is_none_or(|state| state.waiting_steps().next().is_none()) {
        thread::sleep(Duration::from_millis(10));
    }
    let status = site.json(&["runbook", "status", "latest", "--json"]);
    assert_eq!(
        (&status["runs"][0]["is_active"], &status["runs"][0]["state"]),
        (&true.into(), &"waiting".into())
    );
    let busy = site.run(&["runbook", "resume", "latest"]);
    assert_eq!(busy.status, Some(11), "{busy:?}");
    site.ok(&["runbook", "abort", "latest", "--reason", "false alarm", "--as", "alice"]);
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_eq!(site.effects(), ["first"]);
    let watched = site.ok(&["runbook", "status", "latest", "--watch"]);
    assert!(watched.stdout.contains("aborted by alice: false alarm"), "{watched:?}");
}

/// Sends an HTTP request, and returns the response.
pub fn ask(address: &str, method: &str, path: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn a_link_answers_once_through_its_button_and_not_by_being_opened() {
    let site = Site::new();
    let question = "Approve <script>alert(1)</script>?";
    site.write(
        "two",
        &TWO_STEPS.replace("Go on?", question).replace(
            "timeout = \"1h\"",
            "timeout = \"1h\"\n\
            notify = [\"oncall\"]",
        ),
    );
    let mut server = site.spawn(&["runbook", "serve", "--listen", "127.0.0.1:0", "--json"]);
    let mut line = String::new();
    let mut output = std::io::BufReader::new(server.stdout.take().unwrap());
    std::io::BufRead::read_line(&mut output, &mut line).unwrap();
    let served: Value = serde_json::from_str(&line).unwrap();
    let address = served["address"].as_str().unwrap().to_owned();
    assert_eq!(site.run(&["runbook", "run", "two", "--no-wait"]).status, Some(13));
    // The message contains links that are specific to its recipient.
    let told = site.told();
    assert!(told.contains("/a/") && told.contains("Approve: http://"), "{told}");
    let links = site.json(&["runbook", "link", "latest", "leave", "--for", "alice", "--json"]);
    let url = links["links"][0]["url"].as_str().unwrap();
    let path = url.strip_prefix(&format!("http://{address}")).unwrap().to_owned();
    for _ in 0..3 {
        let page = ask(&address, "GET", &path, "");
        assert!(page.starts_with("HTTP/1.1 200") && page.contains("&lt;script&gt;"), "{page}");
        assert!(page.contains("no-store") && page.contains("no-referrer"), "{page}");
    }
    assert!(site.state().unwrap().steps["leave"].question_state.as_ref().unwrap().answers.is_empty());
    let forged = ask(&address, "POST", &path.replace("/a/", "/a/A"), "");
    assert!(forged.starts_with("HTTP/1.1 403"), "{forged}");
    assert!(ask(&address, "GET", "/", "").starts_with("HTTP/1.1 404"));
    assert!(ask(&address, "PUT", &path, "").starts_with("HTTP/1.1 405"));
    let done = ask(&address, "POST", &path, "note=not+%22too%22+late");
    assert!(done.contains("Your answer was recorded"), "{done}");
    site.ok(&["runbook", "resume", "latest"]);
    let used = ask(&address, "POST", &path, "");
    assert!(used.starts_with("HTTP/1.1 409"), "{used}");
    let state = site.state().unwrap();
    assert_eq!(state.steps["leave"].decided_by.as_deref(), Some("alice"));
    let note = state.steps["leave"].question_state.as_ref().unwrap().answers[0].note.clone();
    assert_eq!(note.as_deref(), Some("not \"too\" late"));
    // An approval page shows the evidence of earlier steps, and can also reject.
    let look = "[[step]]\nid = 'look'\nkind = 'manual'\ninstruction = 'Look'\ntimeout = '1h'\n";
    site.write("witness", &format!("{look}{TWO_STEPS}"));
    assert_eq!(site.run(&["runbook", "run", "witness", "--no-wait"]).status, Some(13));
    let path_of = |step: &str| {
        let links = site.json(&["runbook", "link", "latest", step, "--for", "bob", "--json"]);
        links["links"][0]["url"].as_str().unwrap().replace(&format!("http://{address}"), "")
    };
    ask(&address, "POST", &path_of("look"), "note=all+%3Cburnt%3E");
    assert_eq!(site.run(&["runbook", "resume", "--no-wait"]).status, Some(13));
    let page = ask(&address, "GET", &path_of("leave"), "");
    assert!(page.contains("all &lt;burnt&gt;") && page.contains("name=\"refuse\">Refuse<"), "{page}");
    assert!(ask(&address, "POST", &path_of("leave"), "note=&refuse=").contains("bob refused"));
    assert_ne!(site.run(&["runbook", "resume", "--no-wait"]).status, Some(0));
    assert_eq!(site.effects(), ["first", "second", "first"]);
    server.kill().unwrap();
    server.wait().unwrap();
}

#[test]
fn an_altered_journal_is_detected() {
    let site = Site::new();
    site.write("one", "[[step]]\nid = \"a\"\nkind = \"command\"\nrun = [\"echo\", \"hello\"]\n");
    site.ok(&["runbook", "run", "one"]);
    let journal = site.runs().journal_path(&site.state().unwrap().header.run);
    let whole = fs::read(&journal).unwrap();
    let lines: Vec<&[u8]> = whole.split_inclusive(|byte| *byte == b'\n').collect();
    let mut flipped = whole.clone();
    let at = String::from_utf8_lossy(&whole).find("hello").unwrap();
    flipped[at] = b'j';
    for (what, bytes) in [
        ("a byte changed", flipped),
        ("a line dropped", [&lines[..1], &lines[2..]].concat().concat()),
        ("lines swapped", [lines[0], lines[2], lines[1], lines[3]].concat()),
    ] {
        fs::write(&journal, &bytes).unwrap();
        let run = site.run(&["runbook", "report", "latest"]);
        assert_eq!(run.status, Some(4), "{what}: {run:?}");
        assert!(run.stderr.contains("was altered or damaged: line"), "{what}: {run:?}");
    }
    // A truncated and rehashed journal still differs from the signed one.
    fs::write(&journal, lines[..lines.len() - 1].concat()).unwrap();
    let cut = site.run(&["runbook", "report", "latest", "--repository"]);
    assert_eq!(cut.status, Some(4), "{cut:?}");
    assert!(cut.stderr.contains("is truncated"), "{cut:?}");
    fs::write(&journal, &whole).unwrap();
    let report = site.ok(&["runbook", "report", "latest", "--repository", "--format", "html"]);
    assert!(report.stdout.contains("hash chain intact") && report.stdout.contains("lines in the repository"));
}

#[test]
fn a_runbook_survives_the_site_in_the_repository_and_only_a_restorers_is_accepted() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    site.ok(&["runbook", "publish", "two"]);
    assert_eq!(site.json(&["runbook", "publish", "two", "--json"])["runbooks"][0]["version"], 1);
    site.write("two", &format!("{TWO_STEPS}# more\n"));
    assert_eq!(site.json(&["runbook", "publish", "two", "--json"])["runbooks"][0]["version"], 2);
    let elsewhere = site.path("elsewhere");
    let dir = elsewhere.to_str().unwrap();
    site.ok(&["runbook", "fetch", "two", "--dir", dir]);
    let fetched = fs::read(elsewhere.join("two.toml")).unwrap();
    assert_eq!(fetched, fs::read(site.path("etc/runbooks/two.toml")).unwrap());
    let kept = site.run(&["runbook", "fetch", "two", "--dir", dir, "--version", "1"]);
    assert_eq!(kept.status, Some(2), "{kept:?}");
    site.ok(&["runbook", "fetch", "two", "--dir", dir, "--version", "1", "--force"]);
    assert!(site.run(&["runbook", "fetch", "nothing"]).stderr.contains("has no runbook nothing"));
}

#[test]
fn an_empty_machine_fetches_all_runbooks_and_resumes_the_only_unfinished_run_by_default() {
    let site = Site::new();
    let none = site.run(&["runbook", "fetch"]);
    assert!(none.status == Some(2) && none.stderr.contains("has no runbooks"), "{none:?}");
    site.write("two", TWO_STEPS);
    site.write("more", TWO_STEPS);
    site.ok(&["runbook", "publish"]);
    fs::remove_dir_all(site.path("etc/runbooks")).unwrap();
    let fetched = site.ok(&["runbook", "fetch"]);
    assert!(fetched.stderr.contains("lifeboat runbook run NAME"), "{fetched:?}");
    for name in ["two.toml", "more.toml"] {
        assert!(fs::read_to_string(site.path("etc/runbooks").join(name)).unwrap().ends_with(TWO_STEPS));
    }
    // A locally modified runbook is kept, and does not block fetching the others.
    site.write("more", &format!("{TWO_STEPS}# own\n"));
    fs::remove_file(site.path("etc/runbooks/two.toml")).unwrap();
    let kept = site.run(&["runbook", "fetch"]);
    assert!(kept.status == Some(2) && kept.stderr.contains("more.toml exists and differs"), "{kept:?}");
    assert!(site.path("etc/runbooks/two.toml").exists());

    let idle = site.run(&["runbook", "resume"]);
    assert!(idle.status == Some(2) && idle.stderr.contains("no run is unfinished"), "{idle:?}");
    assert_eq!(site.run(&["runbook", "run", "two", "--no-wait"]).status, Some(13));
    site.ok(&["runbook", "approve", "latest", "leave"]);
    site.ok(&["runbook", "resume"]);
    assert_eq!(site.effects(), ["first", "second"]);
}

#[test]
fn another_host_sees_approves_and_takes_over_a_run_by_the_repository() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    assert_eq!(site.run(&["runbook", "run", "two", "--no-wait"]).status, Some(13));
    let run = site.state().unwrap().header.run;
    // The same repository and key, and another state directory: that is another host.
    let other = |words: &[&str]| {
        let mut command = site.command(words);
        command.env("LIFEBOAT_STATE_DIR", site.path("other-state"));
        finish(command)
    };
    let status = other(&["runbook", "status", &run]);
    assert!(status.status == Some(0) && status.stdout.contains("waits for anybody"), "{status:?}");
    let second = other(&["runbook", "run", "two", "--no-wait"]);
    assert_eq!(second.status, Some(11), "{second:?}");
    assert!(second.stderr.contains("--take-over"), "{second:?}");
    let approved = other(&["runbook", "approve", &run, "leave", "--as", "bob"]);
    assert_eq!(approved.status, Some(0), "{approved:?}");
    let taken = other(&["runbook", "resume", &run, "--take-over", "--reason", "web1 is gone"]);
    assert_eq!(taken.status, Some(0), "{taken:?}");
    let report = other(&["runbook", "report", &run]);
    assert!(report.stdout.contains("was overridden: web1 is gone"), "{report:?}");
    assert_eq!(site.effects(), ["first", "second"]);
    // The first host sees the takeover, and repeats nothing.
    let late = site.run(&["runbook", "resume", &run, "--no-wait"]);
    assert!(late.status == Some(2) && late.stderr.contains("has ended: done"), "{late:?}");
    assert_eq!(site.effects(), ["first", "second"]);
    let history = site.json(&["runbook", "history", "--repository", "--json"]);
    assert_eq!(history["runs"].as_array().unwrap().len(), 1);
}

#[test]
fn a_run_that_a_machine_of_the_same_name_has_taken_over_is_resumed_only_by_taking_it_back() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    assert_eq!(site.run(&["runbook", "run", "two", "--no-wait"]).status, Some(13));
    let run = site.state().unwrap().header.run;
    let mut other = site.command(&["runbook", "resume", &run, "--take-over", "--no-wait"]);
    other.env("LIFEBOAT_STATE_DIR", site.path("other-state"));
    assert_eq!(finish(other).status, Some(13));
    let late = site.run(&["runbook", "resume", "--no-wait"]);
    assert!(late.status == Some(11) && late.stderr.contains("--take-over"), "{late:?}");
    site.ok(&["runbook", "approve", &run, "leave"]);
    site.ok(&["runbook", "resume", &run, "--take-over"]);
    assert_eq!(site.effects(), ["first", "second"]);
}

#[test]
fn junk_among_the_claims_is_reported_and_blocks_no_run() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    let claims = site.path("repo/evidence/claims/two");
    fs::create_dir_all(&claims).unwrap();
    for number in ["00000001", "99999999"] {
        fs::write(claims.join(number), "whatever").unwrap();
    }
    let begun = site.run(&["runbook", "run", "two", "--no-wait"]);
    assert_eq!(begun.status, Some(13), "{begun:?}");
    assert!(begun.stderr.contains("99999999 is ignored: its number does not follow 00000001"), "{begun:?}");
    assert!(begun.stderr.contains("00000001 is not valid evidence"), "{begun:?}");
    assert!(claims.join("00000002").exists());
    // A valid claim blocks other runs, and can be overridden with a reason.
    let other = |words: &[&str]| {
        let mut command = site.command(words);
        command.env("LIFEBOAT_STATE_DIR", site.path("other-state"));
        finish(command)
    };
    let busy = other(&["runbook", "run", "two", "--no-wait"]);
    assert!(busy.status == Some(11) && busy.stderr.contains("--another --reason"), "{busy:?}");
    let another = other(&["runbook", "run", "two", "--no-wait", "--another", "--reason", "nobody runs it"]);
    assert_eq!(another.status, Some(13), "{another:?}");
    let report = other(&["runbook", "report", "latest"]);
    assert!(report.stdout.contains("was overridden: nobody runs it"), "{report:?}");
    // The same applies to a claim that only this machine knows of.
    let words =
        ["runbook", "run", "two", "--no-wait", "--no-repository", "--another", "--reason", "a second"];
    assert_eq!(other(&words).status, Some(13));
    let report = other(&["runbook", "report", "latest"]);
    assert!(report.stdout.contains("was overridden: a second"), "{report:?}");
}

#[test]
fn serving_beyond_this_machine_requires_a_proxy_and_says_so() {
    let site = Site::new();
    for words in [&["0.0.0.0:0"][..], &["[::]:0"], &["192.0.2.1:8390", "--public-url", "https://a.example"]] {
        let refused = site.run(&[&["runbook", "serve", "--listen"], words].concat());
        assert_eq!(refused.status, Some(2), "{refused:?}");
        assert!(refused.stderr.contains("unencrypted") && refused.stderr.contains("--behind-proxy"));
    }
    let lacking = site.run(&["runbook", "serve", "--listen", "0.0.0.0:0", "--behind-proxy"]);
    assert!(lacking.status == Some(2) && lacking.stderr.contains("--public-url"), "{lacking:?}");
    let bad = site.run(&["runbook", "serve", "--public-url", "answers.example.com"]);
    assert!(bad.status == Some(2) && bad.stderr.contains("expected a base URL"), "{bad:?}");
    let clear =
        site.run(&["runbook", "link", "latest", "x", "--for", "ann", "--public-url", "http://a.example"]);
    assert!(clear.status == Some(2) && clear.stderr.contains("unencrypted"), "{clear:?}");
    let words = ["runbook", "serve", "--listen", "0.0.0.0:0", "--json", "--behind-proxy", "--public-url"];
    let mut server = site.spawn(&[&words[..], &["https://a.example/lifeboat/"]].concat());
    let mut line = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(server.stdout.take().unwrap()), &mut line)
        .unwrap();
    assert!(line.contains("\"url\":\"https://a.example/lifeboat\""), "{line}");
    server.kill().unwrap();
    server.wait().unwrap();
}

#[test]
fn a_maintainers_run_is_taken_over_only_where_its_runbook_is_known() {
    let site = Site::new();
    site.write("two", TWO_STEPS);
    let maintainer = engine::crypto::x25519::Identity::generate();
    fs::write(site.path("maintainer"), maintainer.to_secret_text().expose()).unwrap();
    let recipient = maintainer.to_recipient().to_string();
    site.ok(&["key", "add", "--role", "maintainer", "--recipient", &recipient]);
    let holder = |state: &str, words: &[&str]| {
        let mut command = site.command(words);
        command.env("LIFEBOAT_IDENTITY_FILE", site.path("maintainer"));
        command.env("LIFEBOAT_STATE_DIR", site.path(state));
        finish(command)
    };
    let begun = holder("state", &["runbook", "run", "two", "--no-wait"]);
    assert_eq!(begun.status, Some(13), "{begun:?}");
    let run = site.state().unwrap().header.run;
    let effects = site.effects();
    let take_over = || holder("other-state", &["runbook", "resume", &run, "--take-over", "--no-wait"]);
    site.write("two", &format!("{TWO_STEPS}# another text\n"));
    let refused = take_over();
    assert_eq!(refused.status, Some(12), "{refused:?}");
    assert!(refused.stderr.contains("only a restorer's version is trusted"), "{refused:?}");
    assert!(refused.stderr.contains("runbook publish two"), "{refused:?}");
    site.write("two", TWO_STEPS);
    let taken = take_over();
    assert_eq!(taken.status, Some(13), "{taken:?}");
    assert_eq!(site.effects(), effects);
}

#[test]
fn lint_reports_every_error_with_its_line_and_run_refuses() {
    let site = Site::new();
    site.write(
        "bad",
        "[[step]]\nid = \"a\"\nkind = \"comand\"\n[[step]]\nid = \"b\"\n\
        kind = \"wait\"\nfor = \"1 year\"\n",
    );
    let lint = site.run(&["runbook", "lint", "bad"]);
    assert_eq!(lint.status, Some(2), "{lint:?}");
    assert!(
        lint.stdout.contains("bad.toml:5:") && lint.stdout.contains("did you mean `command`"),
        "{lint:?}"
    );
    assert!(lint.stdout.contains("bad.toml:9:"), "{lint:?}");
    let run = site.run(&["runbook", "run", "bad"]);
    assert!(run.status == Some(2) && run.stderr.contains("lint bad"), "{run:?}");
    let missing = site.run(&["runbook", "run", "nothing"]);
    assert!(missing.status == Some(2) && missing.stderr.contains("runbook list"), "{missing:?}");
    site.write("asks", "[inputs.site]\n[[step]]\nid = \"a\"\nkind = \"command\"\nscript = 'true'\n");
    let inputs = site.run(&["runbook", "run", "asks"]);
    assert!(inputs.status == Some(2) && inputs.stderr.contains("--input site="), "{inputs:?}");
}

#[test]
fn runbook_text_is_escaped_in_every_output_format() {
    let site = Site::new();
    site.write(
        "odd",
        "[[step]]\nid = \"a\"\nkind = \"manual\"\ntitle = \"<b>*x*</b> | y\"\n\
        instruction = \"```\\n<i>\"\ntimeout = \"1h\"\n",
    );
    let show = |format: &str| site.ok(&["runbook", "show", "odd", "--format", format]).stdout;
    assert!(!show("html").contains("<b>*x*") && show("html").contains("&lt;i&gt;"));
    assert!(show("markdown").contains("\\<b\\>\\*x\\*"));
    assert!(show("mermaid").starts_with("flowchart TD") && !show("mermaid").contains("<b>"));
    assert!(show("tree").contains("a  manual"));
    // The printout includes information that cannot be looked up in a disaster.
    let text = fs::read_to_string(site.path("etc/lifeboat.toml")).unwrap();
    let more = "[contact.olga]\nfull_name = 'Olga <O>'\nphone = '+4917012345'\nchannels = 'book'\n\
        [group.night]\nmembers = ['olga', 'oncall']\non_call = true\n";
    fs::write(site.path("etc/lifeboat.toml"), format!("{text}{more}")).unwrap();
    site.write(
        "odd",
        "[inputs.place]\ndefault = \"/srv\"\ndescription = \"where to\"\n[[step]]\nid = \"a\"\n\
         kind = \"manual\"\ninstruction = \"x\"\ntimeout = \"1h\"\n",
    );
    assert!(show("tree").contains("--input place=…  where to; default: /srv"));
    for (format, name) in [("markdown", "Olga \\<O\\>"), ("html", "Olga &lt;O&gt;")] {
        let shown = show(format);
        assert!(shown.contains(&format!("{name}, telephone +4917012345")), "{shown}");
        assert!(shown.contains("olga, oncall, one after the other"), "{shown}");
        assert!(shown.contains("where to; default: /srv"), "{shown}");
    }
}

#[test]
fn steps_run_lifeboats_own_commands_on_the_same_configuration() {
    let site = Site::new();
    site.write(
        "own",
        &format!(
            "[[step]]\nid = \"save\"\nkind = \"backup\"\njobs = [\"home\"]\ntags = [\"rb\"]\n\
             [[step]]\nid = \"back\"\nkind = \"restore\"\npath = \"{}\"\ntarget = \"{}\"\nverify = true\n\
             [[step]]\nid = \"say\"\nkind = \"command\"\n\
             run = [\"echo\", \"{{{{ steps.save.output.snapshot }}}}\"]\n",
            site.path("source").display(),
            site.path("out").display()
        ),
    );
    site.ok(&["runbook", "run", "own"]);
    let state = site.state().unwrap();
    let snapshots = site.json(&["snapshots", "--json"]);
    assert_eq!(state.steps["say"].output, snapshots["snapshots"][0]["id"]);
    assert!(!crate::world::files_below(&site.path("out")).is_empty());
    let events = site.runs().read(&state.header.run).unwrap().entries;
    let intents = events.iter().filter(|entry| matches!(entry.record, RunbookRecord::Intent { .. })).count();
    assert_eq!(intents, 3);
}

/// A command step that records its id if `condition` succeeds, and fails otherwise.
fn step_if(id: &str, condition: &str, more: &str) -> String {
    format!(
        "[[step]]\nid = '{id}'\nkind = 'command'\nscript = '{condition} && echo {id} >>$EFFECTS'\n{more}\n"
    )
}

#[test]
fn a_blocked_recovery_step_is_not_a_recovery_but_a_branch_not_taken_is_harmless() {
    for (why, is_recovered) in [("needs = ['find']", false), ("when = \"run.mode == 'drill'\"", true)] {
        let site = Site::new();
        let steps = step_if("find", "false", "phase = 'activation'\non_failure = 'continue'")
            + &step_if("other", "true", "phase = 'recovery'")
            + &step_if("restore", "true", why);
        site.write("r", &steps);
        site.run(&["runbook", "run", "r"]);
        let report = site.json(&["runbook", "report", "latest", "--json"]);
        assert_eq!(report["recovered_seconds"].is_number(), is_recovered, "{report}");
        assert_eq!(report["steps"][2]["phase"], "recovery");
    }
}

#[test]
fn a_rollback_enters_nested_runbooks_and_halts_until_every_undo_step_has_succeeded() {
    for reaction in ["continue", "rollback"] {
        let site = Site::new();
        let undo = step_if("undo_b", "grep -q undo_a $EFFECTS", &format!("on_failure = '{reaction}'"));
        site.write("inner", &(step_if("b", "true", "rollback = 'undo_b'") + &undo));
        let steps = step_if("a", "true", "rollback = 'undo_a'")
            + "[[step]]\nid = 'sub'\nkind = 'runbook'\nrunbook = 'inner'\n"
            + &step_if("bad", "false", "on_failure = 'rollback'")
            + &step_if("undo_a", "true", "");
        site.write("r", &steps);
        let run = site.run(&["runbook", "run", "r"]);
        assert!(run.stderr.contains("the rollback is incomplete: sub/undo_b@b"), "{run:?}");
        assert_eq!(site.state().unwrap().status_label(), "halted");
        site.run(&["runbook", "resume"]);
        assert_eq!(site.effects(), ["a", "b", "undo_a", "undo_b"]);
        assert!(site.state().unwrap().end.is_some());
    }
}

#[test]
fn steps_use_the_repository_of_the_command_line() {
    let site = Site::new();
    site.write("r", "[[step]]\nid = 'save'\nkind = 'backup'\njobs = ['home']\n");
    fs::rename(site.path("repo"), site.path("offsite")).unwrap();
    site.ok(&["runbook", "run", "r", "--repo", "offsite", "--limit-upload", "1G", "--connections", "2"]);
}

#[test]
fn a_resumed_run_changes_its_repository_only_on_request() {
    let site = Site::new();
    site.write("r", &step_if("bad", "false", ""));
    site.run(&["runbook", "run", "r", "--repo", "./offsite/"]);
    let first = site.path("offsite").display().to_string();
    for (before, next) in [(first.as_str(), first.as_str()), (&first, "main"), ("main", "main")] {
        let bare = site.run(&["runbook", "resume"]);
        assert!(bare.status == Some(2) && bare.stderr.contains(&format!("--repo {before},")), "{bare:?}");
        let named = site.run(&["runbook", "resume", "--repo", next]);
        assert_eq!((named.status, named.stderr.contains("so far")), (Some(1), before != next), "{named:?}");
    }
}

#[test]
fn a_recovery_that_was_not_carried_out_is_not_reported_as_one() {
    let good = step_if("good", "true", "phase = 'recovery'\ndrill = 'run'");
    let bad =
        |more: &str| step_if("bad", "false", &format!("phase = 'reconstitution'\ndrill = 'run'\n{more}"));
    let load = "[[step]]\nid = 'load'\nkind = 'database'\nsnapshot = 'latest'\nphase = 'recovery'\n";
    let site = Site::new();
    let config = site.path("etc/lifeboat.toml");
    let dump = "[[job.home.database]]\nname = 'db'\nengine = 'command'\nprogram = ['echo', 'x']\n\
                restore = ['cat']\n";
    fs::write(&config, fs::read_to_string(&config).unwrap() + dump).unwrap();
    site.ok(&["backup", "home"]);
    for (name, steps, gap) in [
        ("unreached", format!("{good}{}{load}", bad("")), Some("bad failed")),
        ("undone", format!("{good}{}", bad("on_failure = 'rollback'")), Some("bad failed")),
        ("skipped", format!("{load}drill = 'skip'\n"), Some("load was skipped")),
        ("dry", load.to_owned(), Some("load loaded nothing")),
        ("needless", format!("{load}when = \"run.mode != 'drill'\"\n"), None),
    ] {
        site.write(name, &steps);
        let run = site.run(&["runbook", "run", name, "--mode", "drill"]);
        assert_ne!(run.status, Some(2), "{run:?}");
        let report = site.ok(&["runbook", "report", "latest"]).stdout;
        assert_eq!(report.contains("Recovered"), gap.is_some(), "{report}");
        assert!(gap.is_none_or(|gap| report.contains(gap) && report.contains("NO: see")), "{report}");
    }
}
