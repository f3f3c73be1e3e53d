//! Writes a project into its snapshot: its record, its resolved compose file, and the images that no registry has.

use std::io::Read;

use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{
    AttachedFile, Attachment, ContributeError, Contributor, INSTANT, Necessity, Sink,
};
use engine::sys::command::Invocation;
use engine::sys::dialogue::Dialogue;

use crate::container::record::{
    Backing, CAVEAT, DIRECTORY, FAULTS, FILE_NAME, IMAGES, KIND, RESOLVED_NAME, Record,
};

#[derive(Clone, Debug)]
pub struct ProjectContributor {
    pub record: Record,
    /// The output of `compose config`, if that has worked.
    pub resolved: Option<String>,
    /// If the project is paused: the names of the dumps whose data is also in the saved files.
    pub instant: Option<Vec<String>>,
    pub warnings: Vec<String>,
    pub lacks: Vec<String>,
    pub interrupt: Interrupt,
}

impl Contributor for ProjectContributor {
    fn attachment(&self) -> Attachment {
        let volumes =
            self.record.volumes.iter().filter(|saved| saved.top.is_some()).map(|saved| &saved.volume);
        let volumes =
            volumes.filter(|volume| volume.is_anonymous() || volume.backing() == Backing::Elsewhere);
        let titles: Vec<String> = volumes.map(|volume| self.record.title(volume)).collect();
        let caveat = (!titles.is_empty()).then(|| (CAVEAT.to_owned(), titles.join(", ")));
        let instant = self.instant.as_ref().map(|dumps| (INSTANT.to_owned(), dumps.join("\n")));
        let containers = self.record.containers.iter();
        let faults = containers.filter_map(|one| Some(format!("{} {}", one.service(), one.fault.as_ref()?)));
        let faults =
            Some((FAULTS.to_owned(), Vec::from_iter(faults).join("\n"))).filter(|(_, text)| !text.is_empty());
        let images = self.record.containers.iter().map(|one| format!("{} {}", one.service(), one.image_id));
        let images = (IMAGES.to_owned(), Vec::from_iter(images).join("\n"));
        Attachment {
            kind: KIND.to_owned(),
            name: self.record.name.clone(),
            path: DIRECTORY.to_owned(),
            details: caveat.into_iter().chain(instant).chain(faults).chain([images]).collect(),
            ..Attachment::default()
        }
    }

    fn necessity(&self) -> Necessity {
        Necessity::Wanted
    }

    fn contribute(&mut self, _: &mut Attachment, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        self.warnings.iter().for_each(|warning| sink.warn(warning));
        self.lacks.iter().for_each(|lack| sink.lack(lack));
        let program = self.record.runtime.program();
        for image in &mut self.record.images {
            let Some(name) = &image.file else { continue };
            // An image saved by id has no tags, so loading it does not reassign any.
            let save = Invocation::new(program, ["save", &image.id]).without_secrets();
            let archive = Dialogue::listen(&save, &self.interrupt).map_err(|error| error.source);
            if let Err(error) = archive.and_then(|mut archive| put(sink, name, "image", &mut archive)) {
                sink.lack(&format!("the image {} is not saved, and no registry has it: {error}", image.name));
                image.file = None;
            }
        }
        let failed = |error: &dyn std::error::Error| {
            ContributeError(format!("the project cannot be recorded: {error}"))
        };
        if let Some(text) = &self.resolved {
            put(sink, RESOLVED_NAME, "resolved", &mut text.as_bytes()).map_err(|error| failed(&error))?;
        }
        let document = serde_json::to_vec(&self.record).map_err(|error| failed(&error))?;
        put(sink, FILE_NAME, KIND, &mut document.as_slice()).map_err(|error| failed(&error))
    }
}

fn put(sink: &mut dyn Sink, name: &str, role: &str, contents: &mut dyn Read) -> std::io::Result<()> {
    let file = AttachedFile { path: name.to_owned(), role: role.to_owned(), ..AttachedFile::default() };
    sink.put(file, contents).map(drop)
}
