//! Starts the services of a compose project on the files that a drill has restored, without a network.
//!
//! Each runs from its recorded image, command and environment, with its volumes and bind mounts taken from the sandbox.
//! They share one loopback, that of the first database's temporary server if there is one, and find each other there by
//! name. Nothing is pulled, no port is published, and a service that needs a part of the machine is not started.

use std::path::Path;

use crate::base::hex;
use crate::database::throwaway::image::{Image, container_of};
use crate::plan::file::model::{Component, OnFailure, PlanFile};
use crate::plan::files::below;
use crate::repo::snapshot::Snapshot;
use crate::rescue::record::Rehearsal;
use crate::sys::process;
use crate::system::action::{Action, CommandLine, Stage};
use crate::system::container::Runtime;
use crate::system::container::record::{KIND, Record};
use crate::system::model::containers::Container;

const START: &str = include_str!("project.sh");

/// Adds the start of `record`, the project of `snapshot`, to the drill's `file`.
pub fn add(file: &mut PlanFile, record: &Record, snapshot: &Snapshot, rehearsal: &mut Rehearsal) {
    if !process::is_root() {
        return rehearsal
            .not_compared
            .push(format!("the services of {}, which only root starts", record.name));
    }
    let root = file.target.root.clone().unwrap_or_default();
    let servers =
        snapshot.attachments.iter().filter(|dump| dump.engine().is_some_and(|engine| !engine.is_file()));
    let servers: Vec<_> = servers.filter_map(|dump| Some((dump.details.get("container")?, dump))).collect();
    let mut skip =
        |name: &str, why: &str| rehearsal.not_compared.push(format!("the service {name}, which {why}"));
    let mut services = Vec::new();
    for container in
        record.wanted().filter(|container| servers.iter().all(|(name, _)| **name != container.name))
    {
        let mut names = [&container.image_id, &container.image]
            .into_iter()
            .filter(|name| name.starts_with(char::is_alphanumeric));
        match (
            names.find_map(|name| Some((Runtime::with_image(name)?, name))),
            options(container, record, snapshot, &root),
        ) {
            (None, _) => skip(container.service(), "was not started: this machine does not have its image"),
            (_, None) => skip(container.service(), "was not started: it needs a part of the machine"),
            (Some((runtime, image)), Some(options)) => services.push((container, runtime, image, options)),
        }
    }
    let Some(runtime) = services.first().map(|(_, runtime, ..)| *runtime) else { return };
    let is_shared = |dump| Image::of(dump).is_some_and(|image| image.runtime == runtime);
    let server =
        servers.first().filter(|(_, dump)| is_shared(dump)).map(|(_, dump)| container_of(&root, &dump.name));
    let stem = format!("lifeboat-{}-", hex::encode(&blake3::hash(root.as_bytes()).as_bytes()[..8]));
    let call = |words: Vec<&str>| {
        let fixed = ["sh", "-c", START, "sh", runtime.program(), &root, &stem];
        CommandLine { unconfined: true, ..CommandLine::new(fixed.into_iter().chain(words)) }
    };
    let hosts = record.containers.iter().flat_map(|container| [container.service(), &container.name]);
    let mut commands = vec![call(["begin"].into_iter().chain(hosts).collect())];
    for (container, _, image, options) in &services {
        let mut words = vec!["start", &container.name, server.as_deref().unwrap_or_default()];
        let long = long_variables(container);
        if !long.is_empty() {
            let export =
                |(name, value): &(&str, &str)| format!("export {name}='{}'\n", value.replace('\'', r"'\''"));
            commands.push(call(vec!["keep"]).reads(long.iter().map(export).collect::<String>()));
        }
        words.extend(long.iter().flat_map(|(name, _)| ["--env", name]));
        words.extend(options.iter().map(String::as_str).chain([image.as_str()]));
        words.extend(container.entrypoint.iter().skip(1).chain(&container.command).map(String::as_str));
        // Passed as input, where other users of this machine cannot read it.
        let variables = container
            .environment
            .iter()
            .filter_map(|(name, value)| Some(format!("{name}={}\n", value.expose()?)));
        commands.push(
            call(words).reads(variables.filter(|line| line.matches('\n').count() == 1).collect::<String>()),
        );
    }
    commands.push(call(
        ["stay_up"]
            .into_iter()
            .chain(services.iter().map(|(container, ..)| container.name.as_str()))
            .collect(),
    ));
    let ran = services.iter().filter(|(container, ..)| container.is_running);
    commands.push(call(
        ["expect_running"].into_iter().chain(ran.map(|(container, ..)| container.name.as_str())).collect(),
    ));
    rehearsal.not_compared.push(format!(
        "the health checks of {}, and its services after their first five seconds",
        record.name
    ));
    let title = format!("start the services of {}, without a network", record.name);
    let action = Action {
        volatile: true,
        release: vec![call(vec!["end"])],
        ..Action::new("start", title, Stage::Services, commands)
    };
    let component = Component {
        action: Some(action),
        snapshot: Some(snapshot.id.to_string()),
        on_failure: Some(OnFailure::Continue),
        ..Component::new(KIND, file.component.keys().cloned())
    };
    file.component.insert(KIND.into(), component);
}

/// The variables that no file of variables can hold. Names in small letters are left to the script.
fn long_variables(container: &Container) -> Vec<(&str, &str)> {
    let is_plain = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let all = container.environment.iter().filter_map(|(name, value)| Some((name.as_str(), value.expose()?)));
    all.filter(|(name, value)| value.contains('\n') && is_plain(name)).collect()
}

/// The options that run `container` on the files below `root`; `None` if it needs more than the snapshot has.
fn options(container: &Container, record: &Record, snapshot: &Snapshot, root: &str) -> Option<Vec<String>> {
    let mut options =
        vec![format!("--entrypoint={}", container.entrypoint.first().map_or("", String::as_str))];
    options.extend(container.user.iter().map(|user| format!("--user={user}")));
    options.extend(container.directory.iter().map(|directory| format!("--workdir={directory}")));
    let sources = snapshot.source_paths();
    for mount in container
        .mounts
        .iter()
        .filter(|mount| !["/etc/localtime", "/etc/timezone"].contains(&mount.source.as_str()))
    {
        let volume =
            record.volumes.iter().find(|saved| mount.kind == "volume" && saved.volume.name == mount.source);
        let path = volume
            .map_or(Some(Path::new(&mount.source)), |saved| saved.top.as_ref().map(|top| top.path.as_path()));
        options.push(match path.filter(|_| mount.kind != "tmpfs") {
            None => format!("--tmpfs={}", mount.target),
            Some(path) if !sources.iter().any(|source| path.starts_with(source)) => return None,
            Some(path) => format!("--volume={}:{}:z", below(root, path).display(), mount.target),
        });
    }
    (!container.is_privileged && container.devices.is_empty() && container.capabilities_added.is_empty())
        .then_some(options)
}
