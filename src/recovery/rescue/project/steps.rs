//! The calls that get a project's images, create its containers and start them, for rescues and drills alike.
//!
//! `compose up --wait` is not used: it fails on a service that has done its work and ended, and not every compose has it.

use std::collections::BTreeSet;

use machine::action::{ActionOperation, CommandLine, PlanAction, RestoreStage, StdinSource};
use machine::container::ContainerRuntime;
use machine::container::record::{DIRECTORY, KIND, ProjectRecord, SavedImage};
use machine::container::recreate::{ContainerTask, NewContainer};
use machine::model::containers::Container;

use crate::plan::file::model::ComponentSpec;

const SCRIPT: &str = include_str!("steps.sh");
/// The id of the action in which a database server reads all its data files, to check them.
pub(crate) const CHECK_DATA_ACTION: &str = "examine";

/// How this machine gets an image.
#[derive(PartialEq, Eq)]
enum ImageSource {
    Local,
    /// From this file of the snapshot. Each of Docker's image stores gives it another id, so it is known by an alias.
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
    /// The words that precede a call which changes the files of a rootless project.
    namespace: &'r [String],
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
                    (alias(record, name_prefix, id), ImageSource::Load(format!("{DIRECTORY}/{file}")))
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
        Self {
            record,
            runtime,
            compose,
            name_prefix,
            images: ids.into_iter().map(image).collect(),
            namespace: &[],
        }
    }

    pub(crate) fn in_namespace(self, namespace: &'r [String]) -> Self {
        Self { namespace, ..self }
    }

    /// A call of one function of the script.
    pub(crate) fn call<W: AsRef<str>>(&self, call: impl IntoIterator<Item = W>) -> CommandLine {
        script_call(self.runtime, call)
    }

    /// Like `call`, for a function that changes the project's files or their owners.
    pub(crate) fn call_on_files<W: AsRef<str>>(&self, call: impl IntoIterator<Item = W>) -> CommandLine {
        let command = self.call(call);
        CommandLine { argv: [self.namespace, &command.argv].concat(), ..command }
    }

    pub(crate) fn component(
        &self,
        id: &str,
        title: String,
        operation: impl Into<ActionOperation>,
        needs: Vec<String>,
    ) -> ComponentSpec {
        ComponentSpec {
            action: Some(PlanAction::new(id, title, RestoreStage::Services, operation)),
            ..ComponentSpec::new(KIND, needs)
        }
    }

    /// The name of `container` on this machine.
    pub(crate) fn name_of(&self, container: &Container) -> String {
        self.prefixed(&container.name)
    }

    pub(crate) fn prefixed(&self, name: &str) -> String {
        format!("{}{name}", self.name_prefix)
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

    /// The images that `fetch_images` adds to this machine, or has added in a drill that was killed.
    pub(crate) fn fetched_images(&self) -> Vec<String> {
        let pulled = self.images.iter().filter(|image| image.source == ImageSource::Pull);
        let saved = self.record.images.iter().filter(|saved| saved.file.is_some());
        let aliases = saved.map(|saved| alias(self.record, self.name_prefix, &saved.id));
        pulled.map(|image| image.name.clone()).chain(aliases).collect()
    }

    /// Removes the aliases of the images that have got their own names.
    pub(crate) fn drop_aliases(&self) -> Vec<CommandLine> {
        let loaded = self.images.iter().filter(|image| matches!(image.source, ImageSource::Load(_)));
        loaded.map(|image| self.call(["drop_alias", &image.name])).collect()
    }

    pub(crate) fn fetch_images(&self) -> Vec<CommandLine> {
        let fetch = |image: &RequiredImage<'_>| match &image.source {
            ImageSource::Load(file) => Some(CommandLine {
                stdin: StdinSource::Entry(file.clone()),
                ..self.call(["load_image", &image.name])
            }),
            ImageSource::Pull => Some(self.call(["pull_image", &image.name])),
            ImageSource::Local | ImageSource::Unknown => None,
        };
        self.images.iter().filter_map(fetch).collect()
    }

    /// Gives each image the name that the compose file has for it, so that a later `compose up` keeps it too.
    pub(crate) fn tag_images(&self) -> Vec<CommandLine> {
        let containers =
            self.record.containers.iter().filter(|one| self.is_image_available(one) && has_tag(one));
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

    /// Creates the containers without compose.
    pub(crate) fn recreation(&self) -> ContainerTask {
        let new = |one: &Container| {
            let image = if has_tag(one) { &one.image } else { self.image_of(one) };
            NewContainer { name: one.name.clone(), image: image.to_owned(), copy: None }
        };
        ContainerTask::Create(self.record.in_start_order().into_iter().map(new).collect())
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

    /// Starts the containers that ran at backup time. It waits only where one depends on the health or the end of another.
    pub(crate) fn start_services(&self) -> Vec<CommandLine> {
        if let Some(call) = self.compose_up("-d", self.record.containers_to_start()) {
            return vec![call];
        }
        let is_started = |one: &Container| self.record.containers_to_start().any(|own| own.name == one.name);
        let mut calls = Vec::new();
        for container in self.record.in_start_order().into_iter().filter(|one| is_started(one)) {
            for (other, condition) in self.record.dependencies_of(container) {
                let awaits = is_started(other) && condition != "service_started";
                calls
                    .extend(awaits.then(|| self.call(["await_dependency", &self.name_of(other), condition])));
            }
            calls.push(self.call(["start", &self.name_of(container)]));
        }
        calls
    }

    /// Waits until those containers are stable and healthy. A copy that `lacks_neighbours` cannot reach other projects on a
    /// shared network, and a service may retry for a long time before it exits.
    pub(crate) fn await_services(&self, lacks_neighbours: bool) -> CommandLine {
        // A container that was not running may be a one-shot task.
        let marked = self
            .record
            .containers_to_start()
            .map(|one| format!("{}{}", if one.is_running { "" } else { "?" }, self.name_of(one)));
        self.call(to_argv(["stay_up", if lacks_neighbours { "30" } else { "5" }]).into_iter().chain(marked))
    }
}

/// A call of one function of the script.
pub(crate) fn script_call<W: AsRef<str>>(
    runtime: ContainerRuntime,
    call: impl IntoIterator<Item = W>,
) -> CommandLine {
    let prefix = to_argv(["sh", "-c", SCRIPT, "sh", runtime.program()]);
    let call = call.into_iter().map(|word| word.as_ref().to_owned());
    CommandLine { unconfined: true, ..CommandLine::new(prefix.into_iter().chain(call)) }
}

/// Whether `container` names its image by a tag, and not by a digest or an id.
fn has_tag(container: &Container) -> bool {
    let hex = |text: &str| text.trim_start_matches("sha256:").to_owned();
    !container.image.contains('@') && !hex(&container.image_id).starts_with(&hex(&container.image))
}

/// The name that the image `id` gets when it is loaded. Each project and each drill has its own, and may remove it.
fn alias(record: &ProjectRecord, name_prefix: &str, id: &str) -> String {
    let kind = if name_prefix.is_empty() { "rescue" } else { "drill" };
    format!(
        "localhost/lifeboat-{kind}:{}",
        &blake3::hash(format!("{} {id}", record.name).as_bytes()).to_hex()[..32]
    )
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
