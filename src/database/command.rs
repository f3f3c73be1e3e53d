//! Dumps a database that Lifeboat has no built-in support for, by storing the output of any program.
//!
//! The program is responsible for the dump's consistency; Lifeboat checks that the program succeeded.

use crate::database::client::{Source, file};
use crate::database::manifest::{Database, Manifest};
use crate::repo::snapshot::attachment::{Attachment, ContributeError, Sink};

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
