//! The directory in which the cases run. `scene.sh` generates it once, and each case starts from a copy at the same path.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use engine::crypto::x25519::Identity;

use super::cases::{self, Case};
use super::oracle::Holdings;
use crate::program::{Run, Sandbox, finish};
use crate::rng::Dice;
use crate::soak;
use crate::world::files_below;

/// The exit statuses of a panic, and of `timeout` when a command hangs.
pub const ABNORMAL_STATUSES: [i32; 2] = [101, 124];

/// More than any command asks.
const QUESTIONS_MAX: usize = 30;

#[derive(Clone, Copy, Debug)]
pub enum Keyboard {
    Absent,
    /// There is a terminal, and every question gets this answer.
    Answers(&'static str),
}

pub struct Scene {
    sandbox: Sandbox,
    program: String,
    variables: Vec<(String, String)>,
    /// For the oracle: what the snapshots held, for each list of the repository's files that it has seen.
    pub saved_by_objects: RefCell<BTreeMap<Vec<PathBuf>, Holdings>>,
}

impl Scene {
    pub fn create(setup: &str, variables: &[(&str, String)]) -> Self {
        let program =
            std::env::var("LIFEBOAT_TEST_PROGRAM").unwrap_or(env!("CARGO_BIN_EXE_lifeboat").to_owned());
        let variables = variables.iter().map(|(name, value)| (name.to_string(), value.clone())).collect();
        let scene =
            Self { sandbox: Sandbox::new(), program, variables, saved_by_objects: RefCell::default() };
        fs::create_dir(scene.root()).unwrap();
        for name in ["owner", "guest", "thief"] {
            let identity = Identity::generate();
            fs::write(scene.root().join(format!("{name}.key")), identity.to_secret_text().expose()).unwrap();
            fs::write(scene.root().join(format!("{name}.pub")), identity.to_recipient().to_string()).unwrap();
        }
        if let Err(why) = scene.script(&format!("{setup}\ncp -a . ../template"), &[]) {
            panic!("{why}");
        }
        scene
    }

    pub fn root(&self) -> PathBuf {
        self.sandbox.path("scene")
    }

    pub fn reset(&self) {
        fs::remove_dir_all(self.root()).unwrap();
        let copied = self.sandbox.command_of(Path::new("cp"), &["-a", "template", "scene"]).status();
        assert!(copied.unwrap().success());
    }

    /// Writes the runbook and the plan of `case`, and runs `common` and the case's own script.
    pub fn prepare(&self, common: &str, case: &Case) -> Result<(), String> {
        let runbook = "schema = 'lifeboat.runbook/2'\ntitle = 'It'\n[[step]]\nid = 'it'\n";
        let plan = "schema = 'lifeboat.plan-file/1'\nname = 'it'\n";
        for (name, head, body) in [("runbooks/it.toml", runbook, &case.step), ("plan.toml", plan, &case.plan)]
        {
            if let Some(body) = body {
                fs::write(self.root().join(name), cases::expand(&format!("{head}{body}\n"), &self.root()))
                    .unwrap();
            }
        }
        self.script(&format!("{common}\n{}", case.prepare), &[]).map(drop)
    }

    /// Runs the script `edit` on the file `target`, or on a random regular file below that directory.
    pub fn edit(&self, target: &str, edit: &str, dice: &mut Dice) -> Result<(), String> {
        let mut file = self.root().join(target);
        if file.is_dir() {
            let mut files = files_below(&file);
            files.retain(|file| !file.is_symlink());
            file = files.swap_remove(dice.roll(files.len() as u64) as usize);
        }
        self.script(edit, &[file.to_str().unwrap()]).map(drop)
    }

    /// Runs `script` in bash, and returns its output.
    pub fn script(&self, script: &str, arguments: &[&str]) -> Result<String, String> {
        if script.trim().is_empty() {
            return Ok(String::new());
        }
        let text = format!(". \"$FUNCTIONS\"\n{script}");
        let mut command = self.command(&[&["bash", "-euc", &text, "bash"], arguments].concat());
        command.env("FUNCTIONS", cases::directory().join("scene.sh")).env("LB", &self.program);
        command.env("SEED", soak::seed().to_string()).envs(self.variables.iter().cloned());
        let run = finish(command);
        if run.status == Some(0) {
            Ok(run.stdout)
        } else {
            Err(format!("{script}\nfailed: {}{}", run.stdout, run.stderr))
        }
    }

    /// The standard output of the program, which must succeed.
    pub fn output(&self, words: &[&str]) -> Result<Vec<u8>, String> {
        let done = self.command(&[&[self.program.as_str()], words].concat()).output().unwrap();
        let failure = || format!("UNREADABLE: {words:?}: {}", String::from_utf8_lossy(&done.stderr));
        if done.status.success() { Ok(done.stdout) } else { Err(failure()) }
    }

    /// Runs the program with the usual umask, under which a careless file is readable by everybody.
    pub fn run(&self, words: &[String], keyboard: Keyboard) -> Run {
        let words = std::iter::once(&self.program).chain(words).map(String::as_str);
        let line = format!("umask 022; exec {}", shlex::try_join(words).unwrap());
        let Keyboard::Answers(answer) = keyboard else {
            return finish(self.command(&["timeout", "60", "sh", "-c", &line]));
        };
        let mut command =
            self.command(&["timeout", "60", "script", "--echo=never", "-qec", &line, "/dev/null"]);
        let mut child =
            command.env("SHELL", "/bin/sh").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        // The pipe stays open, because `script` would pass its end on as Ctrl-D.
        let mut keys = child.stdin.take().unwrap();
        // A command that asks nothing may have ended already.
        let _ = keys.write_all(format!("{answer}\n").repeat(QUESTIONS_MAX).as_bytes());
        let done = child.wait_with_output().unwrap();
        let stdout = String::from_utf8_lossy(&done.stdout).into_owned();
        Run { status: done.status.code(), stdout, stderr: String::new() }
    }

    fn command(&self, words: &[&str]) -> Command {
        let root = self.root();
        let mut command = self.sandbox.command_of(Path::new(words[0]), &words[1..]);
        command.current_dir(&root).env("HOME", &root).env("TMPDIR", root.join("tmp")).env("NO_COLOR", "1");
        command.env("LIFEBOAT_CONFIG", root.join("lifeboat.toml")).env("COLUMNS", "500");
        command.env("LIFEBOAT_STATE_DIR", root.join("state")).env("LIFEBOAT_CACHE_DIR", root.join("cache"));
        command
    }
}
