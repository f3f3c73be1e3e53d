//! Interaction with the operator of a plan: warnings on standard error, prompts on the terminal.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use engine::base::secret::SecretText;
use engine::sys::meta::owners::OwnerCache;
use engine::sys::{process, terminal};
use engine::text::{escape, format};
use recovery::plan::apply::context::Operator;
use recovery::plan::apply::log::Completion;
use recovery::plan::apply::outcome::PlanStepOutcome;
use recovery::plan::artefact::{PlanStep, StepWork};
use recovery::plan::disks::DiskToOverwrite;

use crate::output::Output;
use crate::secrets::read_file;

/// Attempts allowed for typing a name to confirm.
const ATTEMPTS_MAX: usize = 3;

/// The operator at the terminal, if any.
pub struct ConsoleOperator {
    output: Output,
    secrets: Vec<(String, PathBuf)>,
    /// Held while prompting, so that prompts do not overlap.
    prompt_lock: Mutex<()>,
    /// Failures already shown. A rescue applies its plan in parts and would repeat a failure in each part.
    shown_failures: Mutex<BTreeSet<String>>,
}

impl ConsoleOperator {
    /// Shows messages on `output`, and reads secrets from the given files.
    pub fn new(output: Output, secrets: Vec<(String, PathBuf)>) -> Self {
        Self { output, secrets, prompt_lock: Mutex::new(()), shown_failures: Mutex::default() }
    }
}

impl Operator for ConsoleOperator {
    fn step_started(&self, step: &PlanStep, attempt: u32) {
        let attempt_suffix = if attempt > 1 { format!(" (attempt {attempt})") } else { String::new() };
        if self.output.verbose > 0 || attempt > 1 {
            self.output.note(&format!(
                "begin  {}: {}{attempt_suffix}",
                escape::text(&step.id),
                escape::text(&step.title)
            ));
        }
    }

    fn step_finished(&self, step: &PlanStep, outcome: &PlanStepOutcome, seconds: f64) {
        let id = escape::text(&step.id);
        let elapsed = format::seconds(seconds);
        match outcome {
            PlanStepOutcome::Done(Completion::Now) => self.output.note(&format!("done   {id}  {elapsed}")),
            PlanStepOutcome::Done(_) if matches!(&step.work, StepWork::Action(action) if action.volatile) => {
                self.output.note(&format!("done   {id}  already"))
            }
            PlanStepOutcome::Done(_) => self.output.note(&format!("done   {id}  by an earlier run")),
            PlanStepOutcome::Failed(why) => {
                let text = format!("{id} failed: {}", escape::text(why));
                if self.shown_failures.lock().unwrap_or_else(PoisonError::into_inner).insert(text.clone()) {
                    self.output.warn(&text);
                }
            }
            PlanStepOutcome::Waiting(why) => {
                self.output.warn(&format!("{id} needs manual action: {}", escape::text(why)))
            }
            PlanStepOutcome::Skipped(why) => {
                self.output.note(&format!("skip   {id}  {}", escape::text(&why.to_string())))
            }
        }
    }

    fn note(&self, text: &str) {
        self.output.note(&escape::text(text));
    }

    fn confirm_disk(&self, disk: &DiskToOverwrite) -> bool {
        let _guard = self.prompt_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let mut contents: String =
            disk.contents.iter().map(|what| format!("  contains {}\n", escape::text(what))).collect();
        if contents.is_empty() {
            contents = "  contains no recognisable data\n".to_owned();
        }
        let prompt = format!(
            "\n{}, {}\n{contents}Everything on it will be overwritten.\nType its name ({}) to confirm: ",
            escape::text(&disk.describe()),
            format::size(disk.size_bytes),
            escape::text(&disk.device),
        );
        for _ in 0..ATTEMPTS_MAX {
            match self.output.console.prompt(&prompt) {
                Ok(typed) if disk.is_named(&typed) => return true,
                Ok(_) => self.output.warn("the name does not match; nothing was overwritten"),
                Err(_) => return false,
            }
        }
        false
    }

    fn confirm_system(&self, machine: &str, changes: &[String]) -> bool {
        // The program that reads the JSON, such as a runbook, has the keyboard.
        if self.output.json && !self.output.console.can_ask() {
            return false;
        }
        let _guard = self.prompt_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let changes: String = changes.iter().map(|change| format!("  {}\n", escape::text(change))).collect();
        let machine = escape::text(machine);
        let prompt = format!(
            "\nThis changes {machine}, the machine that you are on:\n{changes}Type its name ({machine}) to \
             confirm: "
        );
        for _ in 0..ATTEMPTS_MAX {
            match self.output.console.prompt(&prompt) {
                Ok(typed) if typed.trim() == machine => return true,
                Ok(_) => self.output.warn("the name does not match; nothing was changed"),
                Err(_) => return false,
            }
        }
        false
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        if let Some((_, path)) = self.secrets.iter().find(|(own, _)| own == name) {
            let result = read_file(path, "secret");
            if let Err(failure) = &result {
                self.output.warn(&escape::text(failure.message()));
            }
            return result.ok();
        }
        let _guard = self.prompt_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let description =
            if name.starts_with("luks-") { ", the passphrase of that encrypted disk" } else { "" };
        terminal::read_passphrase(&format!("The secret {}{description}: ", escape::text(name))).ok()
    }
}

pub fn operator_name(name: Option<&String>) -> String {
    let user = || OwnerCache::new().user_name(process::uid_and_gid().0).map(|name| name.to_string());
    name.cloned().or_else(user).unwrap_or_else(|| process::uid_and_gid().0.to_string())
}
