//! Creates a container again from its recorded `inspect`, and compares the two.
//!
//! The settings go to Docker's API as they came from it. Turning them into options of `docker run` would silently drop
//! those that we do not know. The comparison names whatever the new daemon has dropped or changed.

use std::collections::BTreeMap;

use engine::sys::command::{ChildInput, Invocation};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::container::compose::SANDBOX_LABEL;
use crate::container::inspected::{Endpoint, Inspected, NAMESPACE_KEYS};
use crate::container::record::ProjectRecord;
use crate::container::{ContainerRuntime, QUERY_TIMEOUT, is_valid_name};
use crate::script;

const RUNTIME: ContainerRuntime = ContainerRuntime::Docker;
const REQUEST_SCRIPT: &str = script!("request.sh");
/// The keys of `Config` and `HostConfig` that reach nothing outside the container.
const ISOLATED_CONFIG: [&str; 11] = [
    "Cmd",
    "Domainname",
    "Entrypoint",
    "Env",
    "Healthcheck",
    "Hostname",
    "OpenStdin",
    "StopSignal",
    "Tty",
    "User",
    "WorkingDir",
];
const ISOLATED_HOST_CONFIG: [&str; 8] =
    ["ExtraHosts", "GroupAdd", "Init", "Memory", "ReadonlyRootfs", "ShmSize", "Tmpfs", "Ulimits"];

/// What a plan does with the containers that its snapshot records. It has no variables, because plans are shown and stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ContainerTask {
    /// Creates those that do not exist, in this order.
    Create(Vec<NewContainer>),
    /// Fails unless each has the settings that it had.
    Compare,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewContainer {
    /// Its name in the record.
    pub name: String,
    pub image: String,
    pub copy: Option<IsolatedCopy>,
}

/// What a drill's copy has in place of the original's name, labels, mounts and networks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IsolatedCopy {
    pub name: String,
    pub label: String,
    pub binds: Vec<String>,
    pub tmpfs: Vec<String>,
    pub network_mode: String,
    pub endpoints: Vec<Endpoint>,
}

impl ContainerTask {
    pub fn describe(&self) -> String {
        match self {
            ContainerTask::Create(all) => {
                let names = Vec::from_iter(all.iter().map(|one| one.name.as_str()));
                format!("create {} with the recorded settings", names.join(", "))
            }
            ContainerTask::Compare => "compare `docker inspect` with the recorded settings".into(),
        }
    }

    /// One container's failure does not stop the others.
    pub fn run(&self, record: &ProjectRecord) -> Result<(), String> {
        let results: Vec<Result<(), String>> = match self {
            ContainerTask::Create(all) => {
                let named = |one: &NewContainer| {
                    create(one, record).map_err(|why| {
                        format!("the container {} cannot be created as it was: {why}", one.name)
                    })
                };
                all.iter().map(named).collect()
            }
            ContainerTask::Compare => {
                record.containers.iter().map(|one| compare(&one.name, record)).collect()
            }
        };
        let failures = Vec::from_iter(results.into_iter().filter_map(Result::err));
        if failures.is_empty() { Ok(()) } else { Err(failures.join("; ")) }
    }
}

/// A container's settings, without what belongs to one instance of it, such as its id.
struct ContainerSettings {
    config: Map<String, Value>,
    host: Map<String, Value>,
    endpoints: Vec<Endpoint>,
}

impl ContainerSettings {
    /// `peers` has the names of the containers that it refers to.
    fn of(inspected: &Inspected, peers: &BTreeMap<String, String>) -> Self {
        let object = |key: &str| inspected.0[key].as_object().cloned().unwrap_or_default();
        let (mut config, mut host, endpoints) =
            (object("Config"), object("HostConfig"), inspected.endpoints());
        config.retain(|key, value| {
            key != "Image"
                && !(key == "Hostname" && value.as_str().is_some_and(|it| inspected.is_short_id(it)))
        });
        host.retain(|key, _| !["ConsoleSize", "ContainerIDFile"].contains(&key.as_str()));
        let name_of = |peer: &str| peers.get(peer).map_or(peer, String::as_str).to_owned();
        for (_, mode) in host.iter_mut().filter(|(key, _)| NAMESPACE_KEYS.contains(&key.as_str())) {
            if let Some(peer) = mode.as_str().and_then(|mode| mode.strip_prefix("container:")) {
                *mode = json!(format!("container:{}", name_of(peer)));
            }
        }
        for source in host.get_mut("VolumesFrom").and_then(Value::as_array_mut).into_iter().flatten() {
            let text = source.as_str().unwrap_or_default();
            let (peer, mode) = text.split_at(text.find(':').unwrap_or(text.len()));
            *source = json!(name_of(peer) + mode);
        }
        let mode = network_mode(inspected, &host, &endpoints);
        host.insert("NetworkMode".into(), json!(mode));
        Self { config, host, endpoints }
    }

    fn isolate(&mut self, copy: &IsolatedCopy) {
        let policy = self.host.get("RestartPolicy").and_then(|policy| policy["Name"].as_str());
        let restarts = policy.is_some_and(|name| !["", "no"].contains(&name));
        self.config.retain(|key, _| ISOLATED_CONFIG.contains(&key.as_str()));
        self.config.insert("Labels".into(), json!({ SANDBOX_LABEL: copy.label }));
        self.host.retain(|key, _| ISOLATED_HOST_CONFIG.contains(&key.as_str()));
        let mut tmpfs = Map::from_iter(copy.tmpfs.iter().map(|target| (target.clone(), json!(""))));
        tmpfs.extend(self.host.get("Tmpfs").and_then(Value::as_object).cloned().unwrap_or_default());
        self.host.insert("Tmpfs".into(), tmpfs.into());
        self.host.insert("Binds".into(), json!(copy.binds));
        self.host.insert("NetworkMode".into(), json!(copy.network_mode));
        if restarts {
            // A service may count on being restarted until its database responds.
            self.host
                .insert("RestartPolicy".into(), json!({ "Name": "on-failure", "MaximumRetryCount": 20 }));
        }
        self.endpoints.clone_from(&copy.endpoints);
    }

    fn mode(&self, key: &str) -> &str {
        self.host.get(key).and_then(Value::as_str).unwrap_or_default()
    }

    /// Removes what Docker shows of a container in another's namespace, but refuses for a new one.
    fn without_inherited(mut self) -> Self {
        let is_guest = self.mode("NetworkMode").starts_with("container:");
        if is_guest || self.mode("UTSMode") == "host" {
            self.config.retain(|key, _| key != "Hostname" && key != "Domainname");
        }
        if is_guest {
            self.config.remove("ExposedPorts");
            self.host.remove("ExtraHosts");
        }
        self
    }

    /// The body of `POST /containers/create`. Before Docker 25, it may have only one network.
    fn request(&self, image: &str) -> Value {
        let mut body = Value::from(self.config.clone());
        body["Image"] = json!(image);
        if is_unset(&body["Entrypoint"]) {
            // Otherwise a container that ran without its image's entry point would get it.
            body["Entrypoint"] = json!([""]);
        }
        body["HostConfig"] = self.host.clone().into();
        if let Some(first) = self.endpoints.iter().find(|one| one.network == self.mode("NetworkMode")) {
            let mut endpoint = json!({
                "Aliases": first.aliases,
                "Links": first.links,
                "DriverOpts": first.driver_options,
                "MacAddress": body["MacAddress"],
            });
            if first.fixed_ipv4.is_some() || first.fixed_ipv6.is_some() {
                endpoint["IPAMConfig"] =
                    json!({ "IPv4Address": first.fixed_ipv4, "IPv6Address": first.fixed_ipv6 });
            }
            body["NetworkingConfig"] = json!({ "EndpointsConfig": { first.network.as_str(): endpoint } });
        }
        body
    }

    /// The names of the settings that `new` lacks, or has with other values. It may add the defaults of its daemon.
    fn differences(&self, new: &Self) -> Vec<String> {
        let mut names = Vec::new();
        for (old, new, is_host) in [(&self.config, &new.config, false), (&self.host, &new.host, true)] {
            let is_kept = |key: &String, value: &Value| {
                contains(new.get(key).unwrap_or(&Value::Null), value, is_host || key == "Env")
            };
            // Newer daemons show the address only with the network.
            let lost = old.iter().filter(|(key, value)| *key != "MacAddress" && !is_kept(key, value));
            names.extend(lost.map(|(key, _)| key.clone()));
        }
        let is_kept = |old: &Endpoint| {
            let mut same = new.endpoints.iter().filter(|one| one.network == old.network);
            same.any(|one| old.connect_options().iter().all(|option| one.connect_options().contains(option)))
        };
        let lost = self.endpoints.iter().filter(|old| !is_kept(old));
        names.extend(lost.map(|old| format!("the network {}", old.network)));
        names
    }
}

/// The network that a container is created on, by name. It may have been given by its id, or left since.
fn network_mode(inspected: &Inspected, host: &Map<String, Value>, endpoints: &[Endpoint]) -> String {
    let mode = host.get("NetworkMode").and_then(Value::as_str).filter(|mode| *mode != "default");
    let mode = mode.unwrap_or("bridge");
    let has_id = |one: &&Endpoint| {
        let id = &inspected.0["NetworkSettings"]["Networks"][&one.network]["NetworkID"];
        id.as_str().is_some_and(|id| id.starts_with(mode))
    };
    let named = endpoints.iter().find(|one| one.network == mode);
    let found = named.or_else(|| endpoints.iter().find(has_id)).or(endpoints.first());
    found.map_or(mode, |one| &one.network).to_owned()
}

fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) => false,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}

/// Whether `new` has all that `old` sets. With `is_unordered`, lists are sets.
fn contains(new: &Value, old: &Value, is_unordered: bool) -> bool {
    match old {
        _ if is_unset(old) => true,
        Value::Object(fields) => fields.iter().all(|(key, value)| contains(&new[key], value, is_unordered)),
        Value::Array(items) if is_unordered => items
            .iter()
            .all(|item| new.as_array().is_some_and(|all| all.iter().any(|one| contains(one, item, true)))),
        // Some releases add this prefix to capabilities.
        Value::String(text) if is_unordered => {
            new.as_str().is_some_and(|new| new.trim_start_matches("CAP_") == text.trim_start_matches("CAP_"))
        }
        _ => new == old,
    }
}

fn recorded_settings(name: &str, record: &ProjectRecord) -> Result<ContainerSettings, String> {
    let inspected = record.inspected.get(name).ok_or("the snapshot lacks its settings")?;
    Ok(ContainerSettings::of(inspected, &record.peers))
}

fn create(container: &NewContainer, record: &ProjectRecord) -> Result<(), String> {
    let mut settings = recorded_settings(&container.name, record)?;
    container.copy.iter().for_each(|copy| settings.isolate(copy));
    let settings = settings.without_inherited();
    let name = container.copy.as_ref().map_or(&container.name, |copy| &copy.name);
    if !is_valid_name(name) {
        return Err("its name is invalid".into());
    }
    let existing = RUNTIME.inspect(&[name]).ok().flatten().and_then(|mut all| all.pop());
    // `inspect` also takes a name for the start of an id.
    let connected = match existing.filter(|one| one.name == *name) {
        Some(existing) => existing.networks,
        None => {
            post(&format!("/containers/create?name={name}"), &settings.request(&container.image))?;
            vec![settings.mode("NetworkMode").to_owned()]
        }
    };
    for endpoint in settings.endpoints.iter().filter(|one| !connected.contains(&one.network)) {
        let options = endpoint.connect_options();
        let words = ["network", "connect"].into_iter().chain(options.iter().map(String::as_str));
        RUNTIME.query(&Vec::from_iter(words.chain(["--", &endpoint.network, name])))?;
    }
    Ok(())
}

fn post(path: &str, body: &Value) -> Result<(), String> {
    let body = body.to_string();
    let head = format!("Host: docker\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    let request = format!("POST {path} HTTP/1.0\r\n{head}\r\n\r\n{body}");
    let call = Invocation::new("sh", ["-c", REQUEST_SCRIPT]).without_secrets().with_timeout(QUERY_TIMEOUT);
    let output = call.run(ChildInput::Bytes(request.as_bytes()), None).map_err(|error| error.to_string())?;
    let response = output.text();
    let Some((head, body)) = response.split_once("\r\n\r\n") else {
        return Err(format!("docker {}", output.describe()));
    };
    if head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
        return Ok(());
    }
    let answer: Value = serde_json::from_str(body).unwrap_or_default();
    Err(answer["message"].as_str().unwrap_or(body).trim().replace('\n', " "))
}

fn compare(name: &str, record: &ProjectRecord) -> Result<(), String> {
    let old = recorded_settings(name, record)?.without_inherited();
    let found = RUNTIME.inspect(&[name]).ok().flatten().unwrap_or_default();
    let new = found.first().ok_or_else(|| format!("the container {name} was not created"))?;
    let names = old.differences(&ContainerSettings::of(&new.inspected, &RUNTIME.peers_of(&found)));
    if names.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the container {name} differs from the original in {}; /.lifeboat/project/project.json of the snapshot has its settings",
        names.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(id: &str, change: impl FnOnce(&mut Value)) -> ContainerSettings {
        let short = &id[..12];
        let mut inspected = json!({
            "Id": id,
            "Config": {"Hostname": short, "Image": "app", "Cmd": ["a", "b"], "Env": ["A=1", "B=2"], "Labels": {"proxy": "on"}},
            "HostConfig": {"NetworkMode": "77", "PidMode": "container:99", "CapAdd": ["NET_ADMIN"], "Memory": 9, "Privileged": true,
                "NeverHeardOf": 1, "Dns": [], "PortBindings": {"80/tcp": [{"HostPort": "80"}]}},
            "NetworkSettings": {"Networks": {
                "back": {"NetworkID": "66"},
                "front": {"NetworkID": "77", "Aliases": ["www", short], "IPAMConfig": {"IPv4Address": "10.0.0.5"}},
            }},
        });
        change(&mut inspected);
        ContainerSettings::of(&Inspected(inspected), &[("99".into(), "vpn".into())].into())
    }

    #[test]
    fn a_request_has_every_setting_and_no_id_of_the_lost_machine() {
        let body = settings("0123456789abcd", |_| ()).request("app:1");
        assert!(!body.to_string().contains("0123456789ab"), "{body}");
        let host = &body["HostConfig"];
        assert_eq!(
            json!([host["NetworkMode"], host["PidMode"], host["NeverHeardOf"]]),
            json!(["front", "container:vpn", 1])
        );
        assert_eq!(
            body["NetworkingConfig"]["EndpointsConfig"]["front"]["IPAMConfig"]["IPv4Address"],
            "10.0.0.5"
        );
    }

    #[test]
    fn what_the_new_daemon_drops_is_named_and_what_it_adds_is_not() {
        let old = settings("0123456789abcd", |_| ());
        let respelled = settings("ffffffffffffff", |new| {
            new["Config"]["Env"] = json!(["B=2", "A=1"]);
            new["HostConfig"]["CapAdd"] = json!(["CAP_NET_ADMIN"]);
            new["HostConfig"]["Dns"] = Value::Null;
            new["HostConfig"]["NewDefault"] = json!(true);
        });
        assert_eq!(old.differences(&respelled), [""; 0]);
        let changed = settings("ffffffffffffff", |new| {
            new["Config"]["Cmd"] = json!(["b", "a"]);
            new["HostConfig"]["NeverHeardOf"] = Value::Null;
            new["NetworkSettings"]["Networks"]["front"]["IPAMConfig"] = Value::Null;
        });
        assert_eq!(old.differences(&changed), ["Cmd", "NeverHeardOf", "the network front"]);
    }

    #[test]
    fn a_copy_has_nothing_that_reaches_outside_it() {
        let mut copy = settings("0123456789abcd", |_| ());
        copy.isolate(&IsolatedCopy {
            name: "copy".into(),
            label: "/drill".into(),
            binds: Vec::new(),
            tmpfs: Vec::new(),
            network_mode: "none".into(),
            endpoints: Vec::new(),
        });
        let text = copy.request("app").to_string();
        for word in ["proxy", "Privileged", "PortBindings", "NET_ADMIN", "vpn", "front", "NeverHeardOf"] {
            assert!(!text.contains(word), "{word} in {text}");
        }
        assert!(text.contains("A=1") && text.contains("Memory"), "{text}");
    }
}
