//! Writes a project into its snapshot: its record, its resolved compose file, and the images that no registry has.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{
    AttachedFile, Attachment, AttachmentSink, ContributeError, Contributor, Necessity, POINT_IN_TIME_KEY,
};
use engine::sys::child_session::ChildSession;
use engine::sys::command::Invocation;

use crate::container::record::{
    CAVEAT_KEY, DIRECTORY, FAULTS_KEY, FILE_NAME, IMAGES_KEY, KIND, NETWORKS_KEY, ProjectRecord,
    RESOLVED_NAME, VolumeBacking,
};

#[derive(Clone, Debug)]
pub struct ProjectContributor {
    pub record: ProjectRecord,
    /// The output of `compose config`, if it succeeded.
    pub resolved_config: Option<String>,
    /// The files of a stack that lie in another container's volume, as with Portainer.
    pub stack_files: Vec<PathBuf>,
    /// If the project is paused: the names of the dumps whose data is also in the saved files.
    pub paused_dumps: Option<Vec<String>>,
    pub warnings: Vec<String>,
    pub omissions: Vec<String>,
    pub interrupt: Interrupt,
}

impl Contributor for ProjectContributor {
    fn attachment(&self) -> Attachment {
        let volumes =
            self.record.volumes.iter().filter(|saved| saved.top.is_some()).map(|saved| &saved.volume);
        let volumes =
            volumes.filter(|volume| volume.is_anonymous() || volume.backing() == VolumeBacking::External);
        let titles: Vec<String> = volumes.map(|volume| self.record.volume_title(volume)).collect();
        let caveat = (!titles.is_empty()).then(|| (CAVEAT_KEY.to_owned(), titles.join(", ")));
        let instant_detail =
            self.paused_dumps.as_ref().map(|dumps| (POINT_IN_TIME_KEY.to_owned(), dumps.join("\n")));
        let containers = self.record.containers.iter();
        let faults = containers.filter_map(|one| Some(format!("{} {}", one.service(), one.fault.as_ref()?)));
        let faults = Some((FAULTS_KEY.to_owned(), Vec::from_iter(faults).join("\n")))
            .filter(|(_, text)| !text.is_empty());
        let images = self.record.containers.iter().map(|one| format!("{} {}", one.service(), one.image_id));
        let images = (IMAGES_KEY.to_owned(), Vec::from_iter(images).join("\n"));
        let networks =
            Vec::from_iter(self.record.all_networks.iter().map(|saved| saved.network.name.as_str()));
        let networks = (!networks.is_empty()).then(|| (NETWORKS_KEY.to_owned(), networks.join("\n")));
        Attachment {
            kind: KIND.to_owned(),
            name: self.record.name.clone(),
            path: DIRECTORY.to_owned(),
            details: caveat
                .into_iter()
                .chain(instant_detail)
                .chain(faults)
                .chain([images])
                .chain(networks)
                .collect(),
            ..Attachment::default()
        }
    }

    fn necessity(&self) -> Necessity {
        Necessity::Expected
    }

    fn contribute(
        &mut self,
        _: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        self.warnings.iter().for_each(|warning| sink.warn(warning));
        self.omissions.iter().for_each(|lack| sink.report_omission(lack));
        let program = self.record.runtime.program();
        for image in &mut self.record.images {
            let Some(name) = &image.file else { continue };
            // An image saved by id has no tags, so loading it does not reassign any.
            let save = Invocation::new(program, ["save", &image.id]).without_secrets();
            let archive =
                ChildSession::start_without_stdin(&save, &self.interrupt).map_err(|error| error.source);
            if let Err(error) = archive.and_then(|mut archive| put_file(sink, name, "image", &mut archive)) {
                sink.report_omission(&format!(
                    "the image {} is not saved, and is not available from any registry: {error}",
                    image.name
                ));
                image.file = None;
            }
        }
        let to_error = |error: &dyn std::error::Error| {
            ContributeError(format!("cannot record the project in the snapshot: {error}"))
        };
        if let Some(text) = &self.resolved_config {
            put_file(sink, RESOLVED_NAME, "resolved", &mut text.as_bytes())
                .map_err(|error| to_error(&error))?;
        }
        for path in &self.stack_files {
            let name = format!("stack/{}", path.file_name().unwrap_or_default().to_string_lossy());
            if let Err(error) =
                File::open(path).and_then(|mut file| put_file(sink, &name, "stack", &mut file))
            {
                sink.warn(&format!("{} is not saved: {error}", path.display()));
            }
        }
        let document = serde_json::to_vec(&self.record).map_err(|error| to_error(&error))?;
        put_file(sink, FILE_NAME, KIND, &mut document.as_slice()).map_err(|error| to_error(&error))
    }
}

fn put_file(
    sink: &mut dyn AttachmentSink,
    name: &str,
    role: &str,
    contents: &mut dyn Read,
) -> std::io::Result<()> {
    let file = AttachedFile { path: name.to_owned(), role: role.to_owned(), ..AttachedFile::default() };
    sink.put(file, contents).map(drop)
}
