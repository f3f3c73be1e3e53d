//! Interaction with the operator of a plan: warnings on standard error, prompts on the terminal.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use engine::base::secret::SecretText;
use engine::sys::meta::owners::Owners;
use engine::sys::{process, terminal};
use engine::text::{escape, format};
use recovery::plan::apply::context::Operator;
use recovery::plan::apply::ending::Ending;
use recovery::plan::apply::log::Completion;
use recovery::plan::artefact::{Step, Work};
use recovery::plan::disks::Candidate;

use crate::output::Output;
use crate::secrets::read_file;

/// Attempts allowed for typing a name to confirm.
const TRIES: usize = 3;

/// The operator at the terminal, if any.
pub struct People {
    output: Output,
    secrets: Vec<(String, PathBuf)>,
    /// Held while prompting, so that prompts do not overlap.
    asking: Mutex<()>,
    /// Failures already shown. A rescue applies its plan in parts and would repeat a failure in each part.
    failures: Mutex<BTreeSet<String>>,
}

impl People {
    /// Shows messages on `output`, and reads secrets from the given files.
    pub fn new(output: Output, secrets: Vec<(String, PathBuf)>) -> Self {
        Self { output, secrets, asking: Mutex::new(()), failures: Mutex::default() }
    }
}

impl Operator for People {
    fn begun(&self, step: &Step, attempt: u32) {
        let again = if attempt > 1 { format!(" (attempt {attempt})") } else { String::new() };
        if self.output.verbose > 0 || attempt > 1 {
            self.output.note(&format!(
                "begin  {}: {}{again}",
                escape::text(&step.id),
                escape::text(&step.title)
            ));
        }
    }

    fn ended(&self, step: &Step, ending: &Ending, seconds: f64) {
        let id = escape::text(&step.id);
        let took = format::seconds(seconds);
        match ending {
            Ending::Done(Completion::Now) => self.output.note(&format!("done   {id}  {took}")),
            Ending::Done(_) if matches!(&step.work, Work::Action(action) if action.volatile) => {
                self.output.note(&format!("done   {id}  already"))
            }
            Ending::Done(_) => self.output.note(&format!("done   {id}  by an earlier run")),
            Ending::Failed(why) => {
                let text = format!("{id} failed: {}", escape::text(why));
                if self.failures.lock().unwrap_or_else(PoisonError::into_inner).insert(text.clone()) {
                    self.output.warn(&text);
                }
            }
            Ending::Waiting(why) => self.output.warn(&format!("{id} needs a person: {}", escape::text(why))),
            Ending::Skipped(why) => {
                self.output.note(&format!("skip   {id}  {}", escape::text(&why.to_string())))
            }
        }
    }

    fn note(&self, text: &str) {
        self.output.note(&escape::text(text));
    }

    fn confirm(&self, disk: &Candidate) -> bool {
        let _one = self.asking.lock().unwrap_or_else(PoisonError::into_inner);
        let holds =
            if disk.holds.is_empty() { "no recognisable data".to_owned() } else { disk.holds.join(", ") };
        let prompt = format!(
            "\n{}, {}\n  holds {}\nEverything on it will be overwritten. Type its name ({}) to confirm: ",
            escape::text(&disk.describe()),
            format::size(disk.size_bytes),
            escape::text(&holds),
            escape::text(&disk.device),
        );
        for _ in 0..TRIES {
            match self.output.console.ask(&prompt) {
                Ok(typed) if disk.is_named(&typed) => return true,
                Ok(_) => self.output.warn("the name does not match; nothing was overwritten"),
                Err(_) => return false,
            }
        }
        false
    }

    fn confirm_system(&self, machine: &str, changes: &[String]) -> bool {
        let _one = self.asking.lock().unwrap_or_else(PoisonError::into_inner);
        let changes: String = changes.iter().map(|change| format!("  {}\n", escape::text(change))).collect();
        let machine = escape::text(machine);
        let prompt = format!(
            "\nThis changes {machine}, the machine that you are on:\n{changes}Type its name ({machine}) to \
             confirm: "
        );
        for _ in 0..TRIES {
            match self.output.console.ask(&prompt) {
                Ok(typed) if typed.trim() == machine => return true,
                Ok(_) => self.output.warn("the name does not match; nothing was changed"),
                Err(_) => return false,
            }
        }
        false
    }

    fn secret(&self, name: &str) -> Option<SecretText> {
        if let Some((_, path)) = self.secrets.iter().find(|(own, _)| own == name) {
            let read = read_file(path, "secret");
            if let Err(failure) = &read {
                self.output.warn(&escape::text(failure.message()));
            }
            return read.ok();
        }
        let _one = self.asking.lock().unwrap_or_else(PoisonError::into_inner);
        let what = if name.starts_with("luks-") { ", the passphrase of that encrypted disk" } else { "" };
        terminal::read_passphrase(&format!("The secret {}{what}: ", escape::text(name))).ok()
    }
}

pub fn operator(name: Option<&String>) -> String {
    let user = || Owners::new().user_name(process::own_ids().0).map(|name| name.to_string());
    name.cloned().or_else(user).unwrap_or_else(|| process::own_ids().0.to_string())
}
