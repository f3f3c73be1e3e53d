//! `docker inspect` and `podman inspect`: containers, images, volumes and networks.

use std::collections::BTreeMap;

use engine::base::time::{Clock as _, Timestamp};
use engine::sys::clock::SystemClock;
use serde_json::Value;

use crate::model::SensitiveString;
use crate::model::containers::{
    Container, ContainerImage, ContainerMount, ContainerNetwork, ContainerVolume,
};
use crate::parse::{json, text};

/// Pairs of restart count and seconds since the last restart that indicate a crash loop. A single restart is normal
/// after a boot, when a service starts before its database.
const CRASH_LOOP_THRESHOLDS: [(u64, i64); 2] = [(2, 60), (10, 600)];

const NULL: &Value = &Value::Null;

fn field<'a>(value: &'a Value, name: &str) -> &'a Value {
    value.get(name).unwrap_or(NULL)
}

/// Reads a field that is either a string or a list of strings, since docker and podman differ.
fn words(value: &Value, name: &str) -> Vec<String> {
    match value.get(name) {
        Some(Value::String(one)) => text::non_empty(one).into_iter().collect(),
        _ => json::texts(value, name),
    }
}

fn sorted(mut list: Vec<String>) -> Vec<String> {
    list.sort_unstable();
    list
}

pub(crate) fn parse_containers(output: &str) -> Option<Vec<Container>> {
    json::list(output, parse_container)
}

fn parse_container(item: &Value) -> Option<Container> {
    let (config, host) = (field(item, "Config"), field(item, "HostConfig"));
    // A name without `=` is unset in the container.
    let environment = json::texts(config, "Env").into_iter().filter_map(|variable| {
        let (name, value) = variable.split_once('=')?;
        Some((name.to_owned(), SensitiveString::new(value)))
    });
    let restart = json::text(field(host, "RestartPolicy"), "Name").unwrap_or_else(|| "no".into());
    let networks = field(field(item, "NetworkSettings"), "Networks").as_object();
    let mut mounts: Vec<ContainerMount> =
        json::items(item, "Mounts").iter().filter_map(parse_mount).collect();
    mounts.sort_by(|left, right| left.target.cmp(&right.target));
    let devices = json::items(host, "Devices").iter().filter_map(|device| json::text(device, "PathOnHost"));
    Some(Container {
        name: json::text(item, "Name")?.trim_start_matches('/').to_owned(),
        id: json::text(item, "Id")?,
        image: json::text(config, "Image").or_else(|| json::text(item, "ImageName")).unwrap_or_default(),
        image_id: with_digest_prefix(json::text(item, "Image").unwrap_or_default()),
        is_running: json::flag(field(item, "State"), "Running"),
        is_paused: json::flag(field(item, "State"), "Paused"),
        has_health_check: json::text(field(field(item, "State"), "Health"), "Status").is_some(),
        fault: describe_fault(item, SystemClock.now()),
        restart,
        entrypoint: words(config, "Entrypoint"),
        command: words(config, "Cmd"),
        environment: environment.collect(),
        labels: json::map(config, "Labels"),
        user: json::text(config, "User"),
        host_name: json::text(config, "Hostname"),
        directory: json::text(config, "WorkingDir"),
        network_mode: json::text(host, "NetworkMode").unwrap_or_default(),
        networks: networks.into_iter().flatten().map(|(name, _)| name.clone()).collect(),
        ports: ports(field(host, "PortBindings")),
        mounts,
        is_privileged: json::flag(host, "Privileged"),
        capabilities_added: sorted(json::texts(host, "CapAdd")),
        capabilities_dropped: sorted(json::texts(host, "CapDrop")),
        devices: sorted(devices.collect()),
        ..Container::default()
    })
}

/// Describes the fault of the container `item` at `now`, if any. A container that was stopped deliberately, or
/// exited successfully, is healthy.
fn describe_fault(item: &Value, now: Timestamp) -> Option<String> {
    let state = field(item, "State");
    let status = field(state, "ExitCode").as_i64().unwrap_or(0);
    let started =
        json::text(state, "StartedAt").and_then(|text| chrono::DateTime::parse_from_rfc3339(&text).ok());
    let is_crash_looping = |(restarts, seconds): &(u64, i64)| {
        field(item, "RestartCount").as_u64() >= Some(*restarts)
            && started.is_some_and(|time| now.seconds - time.timestamp() < *seconds)
    };
    let is_unhealthy = |name: &&str| json::text(field(state, name), "Status").as_deref() == Some("unhealthy");
    // A signal gives a status above 128, and `stop` sends one.
    let has_failed = (1..128).contains(&status)
        || [132, 134, 135, 139].contains(&status)
        || json::flag(state, "OOMKilled");
    // Some programs exit with an error on `stop`. After a real crash, the restart policy would have restarted the container.
    let policy = json::text(field(field(item, "HostConfig"), "RestartPolicy"), "Name");
    let was_stopped = matches!(policy.as_deref(), Some("always" | "unless-stopped" | "on-failure"))
        && field(item, "RestartCount").as_u64() == Some(0)
        && json::text(state, "Error").is_none_or(|error| error.is_empty());
    if json::flag(state, "Restarting") || CRASH_LOOP_THRESHOLDS.iter().any(is_crash_looping) {
        Some("kept restarting".into())
    } else if json::flag(state, "Running") {
        ["Health", "Healthcheck"].iter().any(is_unhealthy).then(|| "failed its health check".into())
    } else {
        (has_failed && !was_stopped).then(|| format!("had exited with status {status}"))
    }
}

/// Adds the `sha256:` prefix, which podman omits.
fn with_digest_prefix(id: String) -> String {
    let is_bare = id.len() == 64 && id.chars().all(|c| c.is_ascii_hexdigit());
    if is_bare { format!("sha256:{id}") } else { id }
}

fn parse_mount(item: &Value) -> Option<ContainerMount> {
    let kind = json::text(item, "Type").unwrap_or_else(|| "bind".into());
    let source = if kind == "volume" { "Name" } else { "Source" };
    Some(ContainerMount {
        source: json::text(item, source).unwrap_or_default(),
        target: json::text(item, "Destination")?,
        is_writable: json::flag(item, "RW"),
        path_outside: json::text(item, "Source")
            .filter(|path| kind != "tmpfs" && path.starts_with('/'))
            .map(Into::into),
        kind,
    })
}

/// `{"5432/tcp":[{"HostIp":"127.0.0.1","HostPort":"5432"}]}` as `127.0.0.1:5432:5432/tcp`.
fn ports(bindings: &Value) -> Vec<String> {
    let mut ports = Vec::new();
    for (container_port, host_bindings) in bindings.as_object().into_iter().flatten() {
        for binding in json::items(host_bindings, "") {
            let port = json::text(binding, "HostPort").unwrap_or_default();
            let address =
                json::text(binding, "HostIp").map(|ip| if ip.contains(':') { format!("[{ip}]") } else { ip });
            let address = address.map(|ip| format!("{ip}:")).unwrap_or_default();
            ports.push(format!("{address}{port}:{container_port}"));
        }
    }
    sorted(ports)
}

pub(crate) fn parse_images(output: &str) -> Option<Vec<ContainerImage>> {
    let mut images = json::list(output, |item| {
        Some(ContainerImage {
            id: with_digest_prefix(json::text(item, "Id")?),
            tags: sorted(json::texts(item, "RepoTags")),
            digests: sorted(json::texts(item, "RepoDigests")),
            size_bytes: json::number(item, "Size").unwrap_or(0),
        })
    })?;
    images.sort_by(|left, right| left.id.cmp(&right.id));
    images.dedup_by(|left, right| left.id == right.id);
    Some(images)
}

pub(crate) fn parse_volumes(output: &str) -> Option<Vec<ContainerVolume>> {
    json::list(output, |item| {
        Some(ContainerVolume {
            name: json::text(item, "Name")?,
            driver: json::text(item, "Driver").unwrap_or_default(),
            path: json::text(item, "Mountpoint").unwrap_or_default(),
            options: json::map(item, "Options"),
            labels: json::map(item, "Labels"),
        })
    })
}

/// Reads `network inspect`; omits the default networks of every engine.
pub(crate) fn parse_networks(output: &str) -> Option<Vec<ContainerNetwork>> {
    json::list(output, |item| {
        // Docker capitalises field names; podman does not.
        let either = |one: &str, two: &str| json::text(item, one).or_else(|| json::text(item, two));
        let name = either("Name", "name")?;
        if matches!(name.as_str(), "bridge" | "host" | "none" | "podman") {
            return None;
        }
        let docker = json::items(field(item, "IPAM"), "Config").iter();
        let podman = json::items(item, "subnets").iter();
        let subnet = |config: &Value| {
            let either = |one: &str, two: &str| json::text(config, one).or_else(|| json::text(config, two));
            let subnet = either("Subnet", "subnet")?;
            Some(match either("Gateway", "gateway") {
                Some(gateway) => format!("{subnet} via {gateway}"),
                None => subnet,
            })
        };
        let options: BTreeMap<String, String> =
            json::map(item, "Options").into_iter().chain(json::map(item, "options")).collect();
        Some(ContainerNetwork {
            driver: either("Driver", "driver").unwrap_or_default(),
            subnets: sorted(docker.chain(podman).filter_map(subnet).collect()),
            is_internal: json::flag(item, "Internal") || json::flag(item, "internal"),
            options,
            name,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_has_a_fault_if_it_crashes_or_is_unhealthy_but_not_if_it_was_stopped() {
        let now = Timestamp { seconds: 1_000_000_010, nanos: 0 };
        let (young, old) =
            (r#""StartedAt": "2001-09-09T01:46:40.5Z""#, r#""StartedAt": "2001-01-01T00:00:00Z""#);
        for (state, restarts, expected) in [
            (r#""Running": true, "Restarting": true"#.to_owned(), 1, Some("kept restarting")),
            (format!(r#""Running": true, {young}"#), 2, Some("kept restarting")),
            (format!(r#""Running": true, {young}"#), 1, None),
            (format!(r#""Running": true, {old}"#), 40, None),
            (
                r#""Running": true, "Health": {"Status": "unhealthy"}"#.to_owned(),
                0,
                Some("failed its health check"),
            ),
            (r#""ExitCode": 1"#.to_owned(), 0, Some("had exited with status 1")),
            (r#""ExitCode": 137, "Health": {"Status": "unhealthy"}"#.to_owned(), 0, None),
            (r#""ExitCode": 0"#.to_owned(), 0, None),
        ] {
            let item =
                serde_json::from_str(&format!(r#"{{"State": {{{state}}}, "RestartCount": {restarts}}}"#));
            assert_eq!(describe_fault(&item.unwrap(), now).as_deref(), expected, "{state}");
        }
        for (policy, restarts, error, has_fault) in [
            ("unless-stopped", 0, "", false),
            ("unless-stopped", 0, "executable file not found", true),
            ("on-failure", 3, "", true),
            ("no", 0, "", true),
        ] {
            let item = serde_json::json!({
                "State": {"ExitCode": 1, "Error": error},
                "RestartCount": restarts,
                "HostConfig": {"RestartPolicy": {"Name": policy}},
            });
            assert_eq!(describe_fault(&item, now).is_some(), has_fault, "{item}");
        }
    }

    #[test]
    fn a_container_is_read_whole_and_its_variables_stay_hidden() {
        let output = r#"[{"Id":"abc","Name":"/db","Image":"sha256:1","State":{"Running":true},
            "Config":{"Image":"postgres:16","Env":["POSTGRES_PASSWORD=hush","EMPTY"],"Cmd":["postgres"],
            "Entrypoint":"docker-entrypoint.sh","Labels":{"a":"b"},"Hostname":"h"},
            "HostConfig":{"RestartPolicy":{"Name":"always"},"NetworkMode":"app",
            "PortBindings":{"5432/tcp":[{"HostIp":"127.0.0.1","HostPort":"5432"},{"HostIp":"::1",
              "HostPort":"1"}]},
            "CapAdd":null,"Devices":[{"PathOnHost":"/dev/fuse"}]},
            "NetworkSettings":{"Networks":{"app":{}}},
            "Mounts":[{"Type":"volume","Name":"data","Source":"/var/lib/x","Destination":"/data",
              "RW":true}]}]"#;
        let found = parse_containers(output).unwrap();
        let one = &found[0];
        assert_eq!((one.name.as_str(), one.image.as_str(), one.is_running), ("db", "postgres:16", true));
        assert_eq!(one.ports, ["127.0.0.1:5432:5432/tcp", "[::1]:1:5432/tcp"]);
        assert_eq!((one.mounts[0].source.as_str(), one.entrypoint.len()), ("data", 1));
        assert_eq!(one.environment["POSTGRES_PASSWORD"].expose(), Some("hush"));
        assert!(!one.environment.contains_key("EMPTY"));
        assert!(!format!("{one:?}").contains("hush"));
    }

    #[test]
    fn images_volumes_and_networks_of_both_engines_are_read() {
        let id = "a".repeat(64);
        let images =
            format!(r#"[{{"Id":"{id}","RepoTags":["x:1"],"RepoDigests":["x@sha256:2"],"Size":5}},{{}}]"#);
        assert_eq!(parse_images(&images).unwrap()[0].id, format!("sha256:{id}"));
        let volumes =
            r#"[{"Name":"v","Driver":"local","Mountpoint":"/m","Options":{"o":"bind"},"Labels":null}]"#;
        assert_eq!(parse_volumes(volumes).unwrap()[0].options["o"], "bind");
        let docker = r#"[{"Name":"bridge"},{"Name":"app","Driver":"bridge",
          "IPAM":{"Config":[{"Subnet":"10.1.0.0/16","Gateway":"10.1.0.1"}]},"Internal":true}]"#;
        let podman = r#"[{"name":"podman"},{"name":"app","driver":"bridge",
          "subnets":[{"subnet":"10.1.0.0/16","gateway":"10.1.0.1"}],"internal":true}]"#;
        assert_eq!(parse_networks(docker), parse_networks(podman));
        assert_eq!(parse_networks("no"), None);
    }
}
