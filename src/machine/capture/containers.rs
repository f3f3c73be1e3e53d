//! Captures containers, images, volumes and networks of docker and podman.

use crate::capture::probe::SystemProbe;
use crate::model::containers::{ContainerEngine, ContainerInventory};
use crate::parse::{containers, text};

/// Maximum items per inspect command, because command lines are limited in length.
const INSPECT_BATCH_MAX: usize = 200;

pub(crate) fn collect(probe: &mut SystemProbe) -> ContainerInventory {
    let mut inventory = ContainerInventory::default();
    if !probe.is_live() {
        return inventory;
    }
    // An installed client is not enough: the engine is only present if its socket exists.
    let sockets = ["/var/run/docker.sock", "/run/docker.sock"];
    if sockets.iter().any(|path| probe.exists(path)) {
        inventory.engines.extend(engine(probe, "docker", "{{.Server.Version}}"));
    }
    if ["/var/lib/containers/storage", "/etc/containers"].iter().any(|path| probe.is_dir(path)) {
        inventory.engines.extend(engine(probe, "podman", "{{.Client.Version}}"));
    }
    for tree in ["/etc/containers/systemd", "/etc/docker"] {
        // Keeps daemon.json and registry certificates. Marked secret because of swarm and registry keys.
        probe.capture_tree(tree, true);
    }
    inventory
}

fn engine(probe: &mut SystemProbe, program: &str, format: &str) -> Option<ContainerEngine> {
    let version = probe.run(&format!("{program}-version.txt"), program, &["version", "--format", format])?;
    let mut engine = ContainerEngine {
        name: program.to_owned(),
        version: text::non_empty(&version),
        ..ContainerEngine::default()
    };
    let parts: [(&str, &[&str], &[&str]); 4] = [
        ("containers", &["ps", "-aq", "--no-trunc"], &["inspect", "--type", "container"]),
        ("images", &["image", "ls", "-q", "--no-trunc"], &["image", "inspect"]),
        ("volumes", &["volume", "ls", "-q"], &["volume", "inspect"]),
        ("networks", &["network", "ls", "-q"], &["network", "inspect"]),
    ];
    for (kind, list, inspect) in parts {
        let names = probe.run(&format!("{program}-{kind}.txt"), program, list).unwrap_or_default();
        let mut names: Vec<&str> = text::lines(&names, "").collect();
        names.sort_unstable();
        names.dedup();
        for (number, batch) in names.chunks(INSPECT_BATCH_MAX).enumerate() {
            let arguments: Vec<&str> = inspect.iter().chain(batch).copied().collect();
            let name = format!("{program}-{kind}-{number}.json");
            // Environments may contain passwords.
            let Some(output) = probe.run_secret(&name, program, &arguments) else { continue };
            if !read(kind, &output, &mut engine) {
                probe.warn(format!("`{program} {}` printed invalid output", inspect.join(" ")));
            }
        }
    }
    // Sort across batches.
    engine.containers.sort_by(|left, right| left.name.cmp(&right.name));
    engine.images.sort_by(|left, right| left.id.cmp(&right.id));
    engine.volumes.sort_by(|left, right| left.name.cmp(&right.name));
    engine.networks.sort_by(|left, right| left.name.cmp(&right.name));
    Some(engine)
}

/// Adds the parsed output to `engine`. Returns false if it cannot be parsed.
fn read(kind: &str, output: &str, engine: &mut ContainerEngine) -> bool {
    fn add<T>(list: &mut Vec<T>, parsed: Option<Vec<T>>) -> bool {
        let is_parsed = parsed.is_some();
        list.extend(parsed.unwrap_or_default());
        is_parsed
    }
    match kind {
        "containers" => add(&mut engine.containers, containers::parse_containers(output)),
        "images" => add(&mut engine.images, containers::parse_images(output)),
        "volumes" => add(&mut engine.volumes, containers::parse_volumes(output)),
        _ => add(&mut engine.networks, containers::parse_networks(output)),
    }
}
