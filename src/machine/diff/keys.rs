//! Defines which fields identify list items and which are ignored, by paths like `accounts.users.shell`.

use serde_json::Value;

/// Lists whose items are identified by fields other than `name`.
const LIST_KEY_FIELDS: [(&str, &[&str]); 24] = [
    ("accounts.sub_gids", &["owner", "start"]),
    ("accounts.sub_uids", &["owner", "start"]),
    ("boot.efi.entries", &["number"]),
    ("boot.kernels", &["release"]),
    ("boot.loaders", &["name", "platform"]),
    ("containers.engines.containers.mounts", &["target"]),
    ("containers.engines.images", &["id"]),
    ("files", &["path"]),
    ("network.hosts", &["address"]),
    ("network.interfaces.addresses", &["address", "prefix"]),
    ("network.routes", &["family", "table", "destination", "gateway", "interface"]),
    ("network.rules", &["family", "priority"]),
    ("packages.installed", &["name", "architecture"]),
    ("packages.keys", &["path"]),
    ("packages.repositories", &["file", "id"]),
    ("schedules.crontabs", &["path"]),
    ("schedules.crontabs.entries", &["when", "user", "command"]),
    ("settings.sysctl", &["key"]),
    ("storage.devices", &["key"]),
    ("storage.devices.content.slots", &["number"]),
    ("storage.devices.content.subvolumes", &["path"]),
    ("storage.devices.kind.members", &["device"]),
    ("storage.fstab", &["target", "source"]),
    ("storage.mounts", &["target"]),
];

/// Maps whose keys come from the machine, not from the model.
const MAPS: [&str; 11] = [
    "containers.engines.containers.environment",
    "containers.engines.containers.labels",
    "containers.engines.networks.options",
    "containers.engines.volumes.labels",
    "containers.engines.volumes.options",
    "network.interfaces.settings",
    "network.rules.fields",
    "packages.repositories.options",
    "settings.modules.options",
    "storage.devices.content.options",
    "storage.devices.content.profiles",
];

/// Unordered lists of names. Each name is compared as a separate item.
const SETS: [&str; 9] = [
    "network.configuration",
    "packages.foreign_architectures",
    "packages.module_streams",
    "schedules.scripts",
    "services.failed",
    "services.local_files",
    "settings.modules.blacklisted",
    "settings.modules.loaded",
    "storage.devices.content.features",
];

/// Paths that are not compared, with the reason.
const IGNORED: [(&str, &str); 18] = [
    ("schema", "both states use the supported schema"),
    ("captured", "the time of the capture"),
    ("tool", "the program that captured the state"),
    ("root", "reported separately where it matters"),
    ("collectors", "collector results; failures are reported separately"),
    ("files.source", "duplicates the file's path"),
    ("files.size_bytes", "the hash shows changes"),
    ("files.is_cut", "the hash shows changes"),
    ("files.is_secret", "set by lifeboat, not by the machine"),
    ("storage.devices.kind.used_bytes", "changes all the time"),
    ("storage.devices.kind.metadata_bytes", "grows with the pool"),
    ("storage.devices.content.used_bytes", "changes all the time"),
    ("storage.devices.content.used_inodes", "changes all the time"),
    ("storage.devices.content.dump", "raw text with kernel names; its parsed fields are compared"),
    ("storage.volume_groups.backup", "raw text with timestamps; its volumes are compared"),
    ("network.firewall.nft", "raw text with counters; its rules are compared"),
    ("packages.keys.file", "the path of the saved copy"),
    ("containers.engines.containers.id", "changes whenever the container is recreated"),
];

/// Paths that exist only for a running system. Skipped if either side was captured from a directory.
const LIVE_ONLY: [&str; 28] = [
    "boot.command_line",
    "boot.efi",
    "boot.firmware",
    "boot.firmware_bits",
    "boot.loaders.disks",
    "boot.running_kernel",
    "boot.secure_boot",
    "containers",
    "files",
    "host.architecture",
    "host.hardware",
    "host.virtualization",
    "network.firewall.ip6tables",
    "network.firewall.iptables",
    "network.firewall.rules",
    "network.interfaces",
    "network.routes",
    "network.rules",
    "services.failed",
    "services.timers",
    "services.units.is_active",
    "settings.apparmor",
    "settings.modules.loaded",
    "settings.selinux.running",
    "settings.sysctl.running",
    "storage.devices",
    "storage.mounts",
    "storage.swaps",
];

/// The path without bracketed keys: `accounts.users.shell` for `accounts.users[root].shell`.
pub(crate) fn without_keys(path: &str) -> String {
    let mut depth = 0usize;
    let mut schema_path = String::with_capacity(path.len());
    for c in path.chars() {
        match c {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            c if depth == 0 => schema_path.push(c),
            _ => {}
        }
    }
    schema_path
}

pub(crate) fn is_below(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The key of an item in the list `schema_path`; `None` if it has none.
pub(crate) fn key(schema_path: &str, item: &Value) -> Option<String> {
    let fields = LIST_KEY_FIELDS
        .iter()
        .find(|(list, _)| *list == schema_path)
        .map_or(&["name"][..], |(_, fields)| *fields);
    let texts = fields.iter().filter_map(|field| match item.get(field)? {
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    });
    // Brackets in a key would end it too early.
    let separator = if fields == ["address", "prefix"] { "/" } else { " " };
    let key = texts.collect::<Vec<_>>().join(separator);
    (!key.is_empty()).then(|| key.replace(['[', ']'], "_"))
}

/// True if the keys of the object at `schema_path` come from the machine.
pub(crate) fn is_map(schema_path: &str) -> bool {
    MAPS.contains(&schema_path) || matches!(schema_path, "settings.locale" | "settings.keyboard")
}

/// True if the list at `schema_path` is an unordered set of names.
pub(crate) fn is_set(schema_path: &str) -> bool {
    SETS.contains(&schema_path)
}

/// True if the value at `schema_path` must not be shown.
pub(crate) fn is_sensitive(schema_path: &str) -> bool {
    schema_path.ends_with(".password_hash") || schema_path == "containers.engines.containers.environment"
}

pub(crate) fn is_ignored(schema_path: &str) -> bool {
    IGNORED.iter().any(|(stem, _)| is_below(schema_path, stem))
}

/// True if `schema_path` only exists for a running system.
pub(crate) fn needs_running_system(schema_path: &str) -> bool {
    LIVE_ONLY.iter().any(|stem| is_below(schema_path, stem))
}

/// Strips the volatile parts of a value: the counters and dates in iptables-save output.
pub(crate) fn normalize(schema_path: &str, value: &Value) -> Value {
    let text = match (schema_path, value) {
        ("network.firewall.iptables" | "network.firewall.ip6tables", Value::String(text)) => text,
        _ => return value.clone(),
    };
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let lines = lines.map(|line| match (line.starts_with(':'), line.rfind(" [")) {
        (true, Some(at)) => &line[..at],
        _ => line,
    });
    Value::String(lines.collect::<Vec<_>>().join("\n"))
}
