//! The calls that get a project's images, create its containers and start them, for rescues and drills alike.
//!
//! `compose up --wait` is not used: it fails on a service that has done its work and ended, and not every compose has it.

use std::collections::BTreeSet;

use machine::action::{CommandLine, PlanAction, RestoreStage, StdinSource};
use machine::container::ContainerRuntime;
use machine::container::record::{DIRECTORY, KIND, ProjectRecord, SavedImage};
use machine::model::containers::Container;

use crate::plan::file::model::ComponentSpec;

const SCRIPT: &str = include_str!("steps.sh");
/// The id of the action in which a database server reads all its data files, to check them.
pub(crate) const CHECK_DATA_ACTION: &str = "examine";

/// How this machine gets an image.
#[derive(PartialEq, Eq)]
enum ImageSource {
    Local,
    /// From this file of the snapshot.
    Load(String),
    Pull,
    /// No digest was recorded, so compose uses any image with that name.
    Unknown,
}

/// An image of the record, by the name that it has here once it is fetched.
struct RequiredImage<'r> {
    id: &'r str,
    name: String,
    source: ImageSource,
}

pub(crate) struct ComposeCommands<'r> {
    record: &'r ProjectRecord,
    runtime: ContainerRuntime,
    /// The compose command; without one, the existing containers are started.
    compose: Option<Vec<String>>,
    /// What precedes the name of each container.
    name_prefix: &'r str,
    images: Vec<RequiredImage<'r>>,
}

impl<'r> ComposeCommands<'r> {
    /// The last argument is true if the runtime is not installed yet.
    pub(crate) fn new(
        record: &'r ProjectRecord,
        runtime: ContainerRuntime,
        compose: Option<Vec<String>>,
        name_prefix: &'r str,
        is_runtime_pending: bool,
    ) -> Self {
        let has_image = |name: &str| !is_runtime_pending && runtime.image_id(name).is_some();
        let image = |id: &'r str| {
            let (saved, owned_id) = (record.images.iter().find(|saved| saved.id == id), id.to_owned());
            let (name, source) = match saved {
                _ if has_image(id) => (owned_id, ImageSource::Local),
                Some(SavedImage { file: Some(file), .. }) => {
                    (owned_id, ImageSource::Load(format!("{DIRECTORY}/{file}")))
                }
                Some(saved) if !saved.digests.is_empty() => {
                    let digest = digest_for(saved);
                    (
                        digest.to_owned(),
                        if has_image(digest) { ImageSource::Local } else { ImageSource::Pull },
                    )
                }
                _ => (owned_id, ImageSource::Unknown),
            };
            RequiredImage { id, name, source }
        };
        let ids: BTreeSet<&str> = record.containers.iter().map(|one| one.image_id.as_str()).collect();
        Self { record, runtime, compose, name_prefix, images: ids.into_iter().map(image).collect() }
    }

    /// A call of one function of the script.
    pub(crate) fn call<W: AsRef<str>>(&self, call: impl IntoIterator<Item = W>) -> CommandLine {
        let prefix = to_argv(["sh", "-c", SCRIPT, "sh", self.runtime.program()]);
        let call = call.into_iter().map(|word| word.as_ref().to_owned());
        CommandLine { unconfined: true, ..CommandLine::new(prefix.into_iter().chain(call)) }
    }

    pub(crate) fn component(
        &self,
        id: &str,
        title: String,
        calls: Vec<CommandLine>,
        needs: Vec<String>,
    ) -> ComponentSpec {
        ComponentSpec {
            action: Some(PlanAction::new(id, title, RestoreStage::Services, calls)),
            ..ComponentSpec::new(KIND, needs)
        }
    }

    /// The name of `container` on this machine.
    pub(crate) fn name_of(&self, container: &Container) -> String {
        format!("{}{}", self.name_prefix, container.name)
    }

    /// The name under which this machine will have exactly the image of `container`.
    pub(crate) fn image_of<'s>(&'s self, container: &'s Container) -> &'s str {
        let known = self.images.iter().find(|image| image.id == container.image_id);
        known.map_or(&container.image_id, |image| &image.name)
    }

    /// Whether this machine has the image of `container`, or can get it.
    fn is_image_available(&self, container: &Container) -> bool {
        self.images.iter().any(|image| image.id == container.image_id && image.source != ImageSource::Unknown)
    }

    /// The images that `fetch_images` adds to this machine.
    pub(crate) fn fetched_images(&self) -> impl Iterator<Item = &str> {
        let fetched = self
            .images
            .iter()
            .filter(|image| matches!(image.source, ImageSource::Load(_) | ImageSource::Pull));
        fetched.map(|image| image.name.as_str())
    }

    pub(crate) fn fetch_images(&self) -> Vec<CommandLine> {
        let fetch = |image: &RequiredImage<'_>| match &image.source {
            ImageSource::Load(file) => {
                Some(CommandLine { stdin: StdinSource::Entry(file.clone()), ..self.call(["load_image"]) })
            }
            ImageSource::Pull => Some(self.call(["pull_image", &image.name])),
            ImageSource::Local | ImageSource::Unknown => None,
        };
        self.images.iter().filter_map(fetch).collect()
    }

    /// Gives each image the name that the compose file has for it, so that a later `compose up` keeps it too.
    pub(crate) fn tag_images(&self) -> Vec<CommandLine> {
        let is_tag = |one: &&Container| !one.image.contains('@') && !one.image_id.contains(&one.image);
        let containers =
            self.record.containers.iter().filter(|one| self.is_image_available(one)).filter(is_tag);
        containers.map(|one| self.call(["name_image", self.image_of(one), &one.image])).collect()
    }

    fn compose_up<'c>(
        &self,
        option: &str,
        containers: impl Iterator<Item = &'c Container>,
    ) -> Option<CommandLine> {
        let services: Vec<&str> = containers.map(Container::service).collect();
        let count = |name: &str| services.iter().filter(|other| **other == name).count();
        // A drill's copy has one container per service.
        let scaled_services = services.iter().filter(|name| count(name) > 1 && self.name_prefix.is_empty());
        let scales: BTreeSet<String> =
            scaled_services.map(|name| format!("--scale={name}={}", count(name))).collect();
        let is_exact = self.images.iter().all(|image| image.source != ImageSource::Unknown);
        let (compose, pull_policy) = (self.compose.as_ref()?, if is_exact { "never" } else { "missing" });
        let mut call = to_argv(["up", pull_policy, &compose.len().to_string()]);
        call.extend(compose.iter().cloned().chain(to_argv([option, "--no-recreate"])).chain(scales));
        Some(self.call(call.into_iter().chain(to_argv(BTreeSet::from_iter(services)))))
    }

    pub(crate) fn create_containers(&self) -> Option<CommandLine> {
        self.compose_up("--no-start", self.record.containers.iter())
    }

    /// The calls that fail unless the new `container` has the image and the mounts that the old one had.
    pub(crate) fn verify_container(&self, container: &Container) -> Vec<CommandLine> {
        let image = ["expect_image", &container.name, self.image_of(container), &container.image];
        let mut calls = Vec::from_iter(self.is_image_available(container).then(|| self.call(image)));
        for mount in &container.mounts {
            let is_named = |name: &str| {
                self.record
                    .volumes
                    .iter()
                    .any(|saved| saved.volume.name == name && !saved.volume.is_anonymous())
            };
            let check = match mount.kind.as_str() {
                "bind" => "expect_mount",
                "volume" if is_named(&mount.source) => "expect_volume",
                _ => continue,
            };
            calls.push(self.call([check, &container.name, &mount.target, &mount.source]));
        }
        calls
    }

    /// Starts the server of `engine` in `container`, and waits until it responds.
    pub(crate) fn start_server(&self, container: &Container, engine: &str) -> CommandLine {
        self.call(["serve", &self.name_of(container), engine])
    }

    /// Starts the containers that ran at backup time, and waits until they are stable and healthy.
    pub(crate) fn start_services(&self) -> Vec<CommandLine> {
        let names = || self.record.containers_to_start().map(|one| self.name_of(one));
        let start = self.compose_up("-d", self.record.containers_to_start());
        let start = start.unwrap_or_else(|| self.call(to_argv(["start"]).into_iter().chain(names())));
        // A container that was not running may be a one-shot task.
        let marked = self
            .record
            .containers_to_start()
            .map(|one| format!("{}{}", if one.is_running { "" } else { "?" }, self.name_of(one)));
        // A drill's copy cannot reach other projects on a shared network, and a service may retry for a long time
        // before it exits.
        let seconds = if self.name_prefix.is_empty() || self.record.networks.is_empty() { "5" } else { "30" };
        vec![start, self.call(to_argv(["stay_up", seconds]).into_iter().chain(marked))]
    }
}

/// The digest of `image` from the registry in its name; it may have digests from several.
fn digest_for(image: &SavedImage) -> &str {
    if image.name.contains('@') {
        return &image.name;
    }
    let is_same_registry =
        |digest: &&String| digest.split('@').next().is_some_and(|repository| image.name.contains(repository));
    image.digests.iter().find(is_same_registry).or(image.digests.first()).map_or(&image.id, String::as_str)
}

pub(crate) fn to_argv<'w>(words: impl IntoIterator<Item = &'w str>) -> Vec<String> {
    words.into_iter().map(str::to_owned).collect()
}
