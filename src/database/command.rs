//! Dumps a database that Lifeboat has no built-in support for, by storing the output of any program.
//!
//! The program is responsible for the dump's consistency; Lifeboat checks that the program succeeded.

use engine::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use machine::action::Action;
use machine::action::task::Task;

use crate::client::{Source, file};
use crate::driver::{Driver, Facts};
use crate::manifest::{Database, Manifest};
use crate::restore::{Restore, RestoreError, wrong};

impl Source {
    pub(super) fn dump_output(
        &self,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        let Some((program, arguments)) = self.spec.program.split_first() else {
            return Err(ContributeError("there is no program to run".into()));
        };
        let invocation = self.spec.server.invocation(program, arguments);
        into.tool = Some(program.clone());
        let name = &self.spec.file;
        let bytes = self.stream(invocation, file(name, "dump", &self.spec.name), sink)?;
        if bytes == 0 {
            sink.warn(&format!("database {}: {program} printed nothing", self.spec.name));
        }
        let mut manifest = Manifest::of(into);
        let how = self.spec.restore.join(" ");
        manifest.restore.push(if how.is_empty() {
            format!("{name} is what `{}` printed", self.spec.program.join(" "))
        } else {
            format!("{how} < {name}")
        });
        manifest.databases.push(Database {
            name: self.spec.name.clone(),
            file: name.clone(),
            ..Database::default()
        });
        manifest.put(sink)
    }
}

impl Restore<'_> {
    fn program(&self) -> Result<Vec<Action>, RestoreError> {
        let target = self.target;
        if target.resumes {
            return wrong(
                "loading was interrupted, so the dump may be partly loaded: check the database first",
            );
        }
        if target.path.is_some() && target.program.is_empty() {
            return wrong(
                "--to cannot redirect the program that loads this dump: name another one after `--`",
            );
        }
        let file = self.file("dump")?;
        let recorded = self.attachment.details.get("restore").map(String::as_str).unwrap_or("[]");
        let words: Vec<String> = if target.program.is_empty() {
            serde_json::from_str(recorded).unwrap_or_default()
        } else {
            target.program.clone()
        };
        if words.is_empty() {
            let name = &self.attachment.name;
            return wrong(format!("no program is known that loads {name}: name one"));
        }
        let title = format!("load {} with {}", self.attachment.name, words[0]);
        let mut command = target.script("", &[]);
        (command.argv, command.user, command.stdin) = (words, target.run_as.clone(), self.entry(file));
        // `repeatable` carries the permission to replace, which the executor requires of this engine.
        let load = self.action(Task::Whole, title, &[], vec![command]);
        Ok(vec![Action { repeatable: target.replace, overwrites: self.overwrite(None), ..load }])
    }
}

pub struct Program;

impl Driver for Program {
    fn dump(
        &self,
        source: &Source,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        source.dump_output(into, sink)
    }

    fn load(&self, restore: &Restore<'_>) -> Result<Vec<Action>, RestoreError> {
        restore.program()
    }

    fn facts(&self) -> Facts {
        // Releases have passed a password to such programs in this variable.
        Facts { password_variable: Some("PGPASSWORD"), ..Facts::default() }
    }
}
