//! Dumps a database that Lifeboat has no built-in support for, by storing the output of any program.
//!
//! The program is responsible for the dump's consistency; Lifeboat checks that the program succeeded.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use machine::action::PlanAction;
use machine::action::task::LoadTask;

use crate::client::{DumpSource, attached_file};
use crate::driver::{DatabaseDriver, EngineProperties};
use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::restore::{LoadPlanner, LoadRequestError, invalid_request};

impl DumpSource {
    pub(super) fn dump_output(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let Some((program, arguments)) = self.spec.program.split_first() else {
            return Err(ContributeError("there is no program to run".into()));
        };
        let invocation = self.spec.server.invocation(program, arguments);
        attachment.tool = Some(program.clone());
        let name = &self.spec.file;
        let bytes = self.stream(invocation, attached_file(name, "dump", &self.spec.name), sink)?;
        if bytes == 0 {
            sink.warn(&format!("database {}: {program} printed nothing", self.spec.name));
        }
        let mut manifest = DumpManifest::of(attachment);
        let restore_command = self.spec.restore_command.join(" ");
        manifest.restore.push(if restore_command.is_empty() {
            format!("{name} is the output of `{}`", self.spec.program.join(" "))
        } else {
            format!("{restore_command} < {name}")
        });
        manifest.databases.push(DatabaseEntry {
            name: self.spec.name.clone(),
            file: name.clone(),
            ..DatabaseEntry::default()
        });
        manifest.put(sink)
    }
}

impl LoadPlanner<'_> {
    fn command_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        let target = self.target;
        if target.is_resuming {
            return invalid_request(
                "loading was interrupted, so the dump may be partly loaded: check the database first",
            );
        }
        if target.path.is_some() && target.program.is_empty() {
            return invalid_request(
                "--to cannot redirect the program that loads this dump: specify another program after `--`",
            );
        }
        let file = self.file("dump")?;
        let recorded = self.attachment.details.get("restore").map(String::as_str).unwrap_or("[]");
        let argv: Vec<String> = if target.program.is_empty() {
            serde_json::from_str(recorded).unwrap_or_default()
        } else {
            target.program.clone()
        };
        if argv.is_empty() {
            let name = &self.attachment.name;
            return invalid_request(format!("no program is configured to load {name}: specify one"));
        }
        let title = format!("load {} with {}", self.attachment.name, argv[0]);
        let mut command = target.script("", &[]);
        (command.argv, command.user, command.stdin) = (argv, target.run_as.clone(), self.stdin_from(file));
        // `repeatable` carries the permission to replace, which the executor requires of this engine.
        let load = self.action(LoadTask::LoadWhole, title, &[], vec![command]);
        Ok(vec![PlanAction { repeatable: target.replace, overwrites: self.overwrite_guard(None), ..load }])
    }
}

pub(crate) struct CommandDriver;

impl DatabaseDriver for CommandDriver {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_output(attachment, sink)
    }

    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        planner.command_actions()
    }

    fn properties(&self) -> EngineProperties {
        // Earlier releases passed a password to such programs in this variable.
        EngineProperties { password_variable: Some("PGPASSWORD"), ..EngineProperties::default() }
    }
}
