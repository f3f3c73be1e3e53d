//! Generates the compose file for a drill's copy of a project, isolated from the original and from everything else.
//!
//! It is built from a list of allowed keys. Every mount is inside the sandbox, and every network is new and internal. There
//! are no ports, labels, devices, sockets, namespaces of the machine or added privileges. Variables and mounts come from
//! the recorded containers, and the rest from the resolved file, if the snapshot has one.

use std::collections::BTreeSet;
use std::path::PathBuf;

use machine::container::compose::{SANDBOX_LABEL, holds_data};
use machine::container::inspected::Endpoint;
use machine::container::record::ProjectRecord;
use machine::model::containers::Container;
use serde_json::{Map, Value, json};
use yaml_rust2::Yaml;

use crate::drill::group::DrillGroup;
use crate::plan::files::path_under_root;
use crate::rescue::project::steps::ComposeCommands;

/// The keys of a service that reach nothing outside its container.
const ALLOWED_KEYS: [&str; 19] = [
    "command",
    "domainname",
    "entrypoint",
    "extra_hosts",
    "group_add",
    "healthcheck",
    "hostname",
    "init",
    "mem_limit",
    "platform",
    "read_only",
    "shm_size",
    "stdin_open",
    "stop_signal",
    "tmpfs",
    "tty",
    "ulimits",
    "user",
    "working_dir",
];
/// Host files that reveal only the time zone.
const TIME_ZONE_FILES: [&str; 2] = ["/etc/localtime", "/etc/timezone"];
/// The capabilities that every container has unless they are dropped.
const DEFAULT_CAPABILITIES: [&str; 14] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

pub(crate) struct ComposeSandbox<'a> {
    pub root: &'a str,
    /// Marks the copy's containers and networks.
    pub label: &'a str,
    /// Whether the sandbox has this path of the original.
    pub path_exists: &'a dyn Fn(&PathBuf) -> bool,
    pub is_podman: bool,
    pub group: Option<&'a DrillGroup>,
}

#[derive(Default)]
pub(crate) struct IsolatedCompose {
    pub text: String,
    /// The paths in the sandbox that it mounts.
    pub mounted: BTreeSet<String>,
    /// For each service, a sentence listing what was removed from it.
    pub withheld: Vec<String>,
}

/// `record` has one container for each service.
pub(crate) fn compose(
    record: &ProjectRecord,
    resolved: &Yaml,
    steps: &ComposeCommands<'_>,
    sandbox: &ComposeSandbox<'_>,
) -> IsolatedCompose {
    let (resolved, mut isolated) = (yaml_to_json(resolved), IsolatedCompose::default());
    let (mut services, mut networks, labels) =
        (Map::new(), Map::new(), json!({ SANDBOX_LABEL: escape_interpolation(sandbox.label) }));
    for container in &record.containers {
        let definition = &resolved["services"][container.service()];
        let mut service =
            if definition.is_object() { allowed_settings(definition) } else { recorded_settings(container) };
        let variables = container
            .environment
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), json!(escape_interpolation(value.expose()?)))));
        service.extend([
            ("image".into(), json!(steps.image_of(container))),
            ("container_name".into(), json!(steps.name_of(container))),
            ("environment".into(), variables.collect()),
            ("labels".into(), labels.clone()),
            // A service may count on being restarted until its database responds.
            (
                "restart".into(),
                json!(if ["", "no"].contains(&container.restart.as_str()) { "no" } else { "on-failure:20" }),
            ),
            ("depends_on".into(), dependencies(definition, record)),
        ]);
        for kind in ["configs", "secrets"] {
            let is_inline = |one: &&Value| {
                is_inline(&resolved[kind][one["source"].as_str().or(one.as_str()).unwrap_or_default()])
            };
            let inline: Vec<&Value> =
                definition[kind].as_array().into_iter().flatten().filter(is_inline).collect();
            service.extend((!inline.is_empty()).then(|| (kind.into(), json!(inline))));
        }
        add_mounts(&mut service, container, record, sandbox, &mut isolated);
        match network_owner(container, record) {
            Some(owner) => {
                let mode = owner.map_or("none".into(), |owner| format!("service:{}", owner.service()));
                service.insert("network_mode".into(), json!(mode));
            }
            None => {
                let mut attached = service_networks(&resolved["services"], container, record);
                let shared = shared_endpoints(container, record, sandbox);
                let aliases_on = |name: &String| {
                    let key =
                        attached.keys().find(|key| resolved["networks"][key]["name"] == **name).cloned();
                    key.and_then(|key| attached.remove(&key)).unwrap_or_default()["aliases"].clone()
                };
                let aliases = Vec::from_iter(shared.iter().map(|(name, _)| name).map(aliases_on));
                networks.extend(attached.keys().map(|name| (name.clone(), network(&labels, sandbox))));
                for ((_, endpoint), aliases) in shared.iter().zip(&aliases) {
                    let aliases = aliases.as_array().into_iter().flatten().filter_map(Value::as_str);
                    let aliases =
                        BTreeSet::from_iter(aliases.chain(endpoint.aliases.iter().map(String::as_str)));
                    let mut settings = json!({ "aliases": aliases });
                    endpoint.fixed_ipv4.iter().for_each(|address| settings["ipv4_address"] = json!(address));
                    attached.insert(endpoint.network.clone(), settings);
                    networks.insert(
                        endpoint.network.clone(),
                        json!({ "external": true, "name": endpoint.network }),
                    );
                }
                service.insert("networks".into(), attached.into());
            }
        }
        services.insert(container.service().into(), service.into());
    }
    let mut file = json!({ "services": services, "networks": networks });
    for kind in ["configs", "secrets"] {
        let all = resolved[kind].as_object().into_iter().flatten().filter(|(_, one)| is_inline(one));
        let inline_definition = |one: &Value| {
            one.as_object()
                .into_iter()
                .flatten()
                .filter(|(key, _)| *key != "name")
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect()
        };
        let inline: Map<String, Value> =
            all.map(|(name, one)| (name.clone(), inline_definition(one))).collect();
        if !inline.is_empty() {
            file[kind] = inline.into();
        }
    }
    IsolatedCompose { text: file.to_string(), ..isolated }
}

/// Whether a config or secret has its contents in the compose file or in a variable. One from a file is a bind mount.
fn is_inline(definition: &Value) -> bool {
    definition["file"].is_null() && !(definition["content"].is_null() && definition["environment"].is_null())
}

fn allowed_settings(definition: &Value) -> Map<String, Value> {
    ALLOWED_KEYS
        .iter()
        .filter(|key| !definition[key].is_null())
        .map(|key| ((*key).to_owned(), definition[key].clone()))
        .collect()
}

/// What is known of a service without the resolved file.
fn recorded_settings(container: &Container) -> Map<String, Value> {
    let list = |words: &[String]| {
        (!words.is_empty()).then(|| words.iter().map(|word| escape_interpolation(word)).collect::<Value>())
    };
    let text = |text: &Option<String>| text.as_deref().map(|text| json!(escape_interpolation(text)));
    let keys = [
        ("entrypoint", list(&container.entrypoint)),
        ("command", list(&container.command)),
        ("user", text(&container.user)),
        ("working_dir", text(&container.directory)),
    ];
    keys.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
}

/// The service's dependencies, limited to services that had containers.
fn dependencies(definition: &Value, record: &ProjectRecord) -> Value {
    let all = definition["depends_on"].as_object().into_iter().flatten();
    let with_containers = all.filter(|(name, _)| record.containers.iter().any(|one| one.service() == *name));
    let condition =
        |need: &Value| json!({ "condition": need["condition"].as_str().unwrap_or("service_started") });
    with_containers.map(|(name, need)| (name.clone(), condition(need))).collect()
}

fn add_mounts(
    service: &mut Map<String, Value>,
    container: &Container,
    record: &ProjectRecord,
    sandbox: &ComposeSandbox<'_>,
    isolated: &mut IsolatedCompose,
) {
    let (binds, targets) = copy_mounts(container, record, sandbox, isolated);
    let mut tmpfs_mounts = match service.remove("tmpfs") {
        Some(Value::Array(all)) => all,
        one => Vec::from_iter(one),
    };
    for target in targets.iter().map(|target| escape_interpolation(target)) {
        if tmpfs_mounts
            .iter()
            .all(|known| known.as_str().and_then(|known| known.split(':').next()) != Some(&target))
        {
            tmpfs_mounts.push(json!(target));
        }
    }
    let volumes = Vec::from_iter(binds.iter().map(|bind| escape_interpolation(bind)));
    service.extend([("volumes".into(), json!(volumes)), ("tmpfs".into(), json!(tmpfs_mounts))]);
}

/// The bind mounts of the copy of `container`, and the targets of its mounts in memory. `isolated` gets what it lacks.
pub(super) fn copy_mounts(
    container: &Container,
    record: &ProjectRecord,
    sandbox: &ComposeSandbox<'_>,
    isolated: &mut IsolatedCompose,
) -> (Vec<String>, Vec<String>) {
    let (mut binds, mut tmpfs, mut withheld) = (Vec::new(), Vec::new(), Vec::new());
    for mount in &container.mounts {
        let (target, mode) = (&mount.target, if mount.is_writable { "z" } else { "ro,z" });
        match record.path_of(mount) {
            _ if TIME_ZONE_FILES.contains(&mount.source.as_str()) => {
                binds.extend(
                    PathBuf::from(&mount.source).exists().then(|| format!("{}:{target}:ro", mount.source)),
                );
            }
            Some(path) if holds_data(&path) && (sandbox.path_exists)(&path) => {
                let path = path_under_root(sandbox.root, path).display().to_string();
                binds.push(format!("{path}:{target}:{mode}"));
                isolated.mounted.insert(path);
            }
            Some(_) => withheld.push(mount.source.clone()),
            None => tmpfs.push(target.clone()),
        }
    }
    let added_capabilities = container.capabilities_added.iter().map(|name| name.trim_start_matches("CAP_"));
    withheld.extend(
        added_capabilities
            .filter(|name| !DEFAULT_CAPABILITIES.contains(name))
            .map(|name| format!("CAP_{name}")),
    );
    withheld.extend(
        container.devices.iter().cloned().chain(container.is_privileged.then(|| "its privileges".into())),
    );
    let outside = record.networks.iter().filter(|network| container.networks.contains(&network.name));
    let shared = |name: &str| sandbox.group.and_then(|group| group.shared(name));
    let outside = outside.filter(|network| shared(&network.name).is_none());
    withheld.extend(outside.map(|network| format!("other projects on the network {}", network.name)));
    let mut endpoints = record.endpoints_of(container);
    endpoints.retain(|one| shared(&one.network).is_none_or(|copy| copy.address_options.is_empty()));
    withheld.extend(endpoints.iter().filter_map(|one| Some(format!("its address {}", one.fixed_ipv4?))));
    if !withheld.is_empty() {
        isolated.withheld.push(format!(
            "the behaviour of service {} with {}",
            container.service(),
            withheld.join(", ")
        ));
    }
    (binds, tmpfs)
}

/// For a container without a network of its own: the container whose network it uses, if any. Those that used host
/// networking share the network of the first one.
pub(super) fn network_owner<'r>(
    container: &Container,
    record: &'r ProjectRecord,
) -> Option<Option<&'r Container>> {
    let find_container = |predicate: &dyn Fn(&Container) -> bool| {
        record.in_start_order().into_iter().find(|one| predicate(one))
    };
    match (container.network_mode.as_str(), container.network_mode.strip_prefix("container:")) {
        ("none", _) => Some(None),
        ("host", _) => find_container(&|one| one.network_mode == "host" && one.is_running)
            .filter(|one| one.id != container.id)
            .map(Some),
        (_, Some(other)) => Some(find_container(&|one| one.id == other || one.name == other)),
        _ => None,
    }
}

/// The connections of the copy of `container` to the networks that it shares with other projects of the drill, each with
/// the name of the original network.
pub(super) fn shared_endpoints(
    container: &Container,
    record: &ProjectRecord,
    sandbox: &ComposeSandbox<'_>,
) -> Vec<(String, Endpoint)> {
    let endpoint = |name: &String| {
        let shared = sandbox.group?.shared(name)?;
        let old =
            record.endpoints_of(container).into_iter().find(|one| one.network == *name).unwrap_or_default();
        let aliases = BTreeSet::from_iter(old.aliases.into_iter().chain([container.name.clone()]));
        // With its old address, it cannot take one that another has fixed.
        let fixed_ipv4 = old.fixed_ipv4.or(old.address).filter(|_| !shared.address_options.is_empty());
        let (network, aliases) = (shared.name.clone(), Vec::from_iter(aliases));
        Some((name.clone(), Endpoint { network, aliases, fixed_ipv4, ..Endpoint::default() }))
    };
    container.networks.iter().filter_map(endpoint).collect()
}

/// The service's networks. On each, its aliases include the original container's name and the link names that other
/// `services` use for it.
fn service_networks(services: &Value, container: &Container, record: &ProjectRecord) -> Map<String, Value> {
    let links = services.as_object().into_iter().flatten().filter_map(|(_, other)| other["links"].as_array());
    let linked = links
        .flatten()
        .filter_map(|link| link.as_str()?.strip_prefix(container.service())?.strip_prefix(':'));
    let names: Vec<&str> = linked.chain([container.name.as_str()]).collect();
    let mut networks = services[container.service()]["networks"].as_object().cloned().unwrap_or_default();
    if networks.is_empty() {
        // The resolved file lists network names without the project prefix.
        let strip_project =
            |name: &String| name.strip_prefix(&format!("{}_", record.name)).unwrap_or("default").to_owned();
        networks.extend(container.networks.iter().map(strip_project).map(|name| (name, Value::Null)));
    }
    if networks.is_empty() {
        networks.insert("default".into(), Value::Null);
    }
    for settings in networks.values_mut() {
        let aliases = settings["aliases"].as_array().into_iter().flatten().filter_map(Value::as_str);
        *settings = json!({ "aliases": BTreeSet::from_iter(aliases.chain(names.iter().copied())) });
    }
    networks
}

fn network(labels: &Value, sandbox: &ComposeSandbox<'_>) -> Value {
    let mut network = json!({ "internal": true, "labels": labels });
    if !sandbox.is_podman {
        // Otherwise this machine has an address there, at which the copy could reach the original's ports.
        network["driver_opts"] = json!({ "com.docker.network.bridge.inhibit_ipv4": "true" });
    }
    network
}

/// Escapes `text` so that compose does not interpolate variables in it.
fn escape_interpolation(text: &str) -> String {
    text.replace('$', "$$")
}

/// JSON is YAML too, and easier to build.
fn yaml_to_json(yaml: &Yaml) -> Value {
    match yaml {
        Yaml::String(text) => json!(text),
        Yaml::Real(text) => text.parse::<f64>().map_or(Value::Null, Value::from),
        Yaml::Integer(number) => json!(number),
        Yaml::Boolean(flag) => json!(flag),
        Yaml::Array(items) => items.iter().map(yaml_to_json).collect(),
        Yaml::Hash(table) => table
            .iter()
            .filter_map(|(key, value)| Some((key.as_str()?.to_owned(), yaml_to_json(value))))
            .collect(),
        Yaml::Alias(_) | Yaml::Null | Yaml::BadValue => Value::Null,
    }
}
