//! The whole output of `inspect` for one container, and the parts of it that `Container` lacks.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::parse::json;

/// The keys of `HostConfig` that may have the value `container:OTHER`.
pub(crate) const NAMESPACE_KEYS: [&str; 3] = ["NetworkMode", "PidMode", "IpcMode"];
/// The prefixes of the labels of containers that an orchestrator creates again by itself.
const ORCHESTRATOR_LABELS: [&str; 3] = ["com.docker.swarm.", "io.kubernetes.", "com.hashicorp.nomad."];
const SHORT_ID_LEN: usize = 12;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Inspected(pub Value);

impl fmt::Debug for Inspected {
    /// Its variables may be passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Inspected(…)")
    }
}

/// A container's connection to a network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    pub network: String,
    pub aliases: Vec<String>,
    pub fixed_ipv4: Option<Ipv4Addr>,
    pub fixed_ipv6: Option<String>,
    pub links: Vec<String>,
    pub driver_options: BTreeMap<String, String>,
    /// The address that it had, fixed or not.
    #[serde(skip)]
    pub address: Option<Ipv4Addr>,
}

impl Endpoint {
    /// The options of `network connect`.
    pub fn connect_options(&self) -> Vec<String> {
        let mut options = Vec::from_iter(self.aliases.iter().map(|alias| format!("--alias={alias}")));
        options.extend(self.fixed_ipv4.map(|address| format!("--ip={address}")));
        options.extend(self.fixed_ipv6.iter().map(|address| format!("--ip6={address}")));
        options.extend(self.links.iter().map(|link| format!("--link={link}")));
        options
            .extend(self.driver_options.iter().map(|(name, value)| format!("--driver-opt={name}={value}")));
        options
    }
}

impl Inspected {
    /// Whether `word` is the start of the container's id, which Docker makes its host name and an alias.
    pub(crate) fn is_short_id(&self, word: &str) -> bool {
        word.len() == SHORT_ID_LEN && self.0["Id"].as_str().is_some_and(|id| id.starts_with(word))
    }

    pub fn endpoints(&self) -> Vec<Endpoint> {
        let endpoint = |(network, settings): (&String, &Value)| {
            let mut aliases = json::texts(settings, "Aliases");
            aliases.retain(|alias| !self.is_short_id(alias));
            aliases.sort();
            aliases.dedup();
            let address = |value: &Value| value.as_str()?.parse().ok();
            Endpoint {
                network: network.clone(),
                aliases,
                fixed_ipv4: address(&settings["IPAMConfig"]["IPv4Address"]),
                fixed_ipv6: json::text(&settings["IPAMConfig"], "IPv6Address"),
                links: json::texts(settings, "Links"),
                driver_options: json::map(settings, "DriverOpts"),
                address: address(&settings["IPAddress"]),
            }
        };
        self.0["NetworkSettings"]["Networks"].as_object().into_iter().flatten().map(endpoint).collect()
    }

    /// The names or ids of the containers whose namespaces, volumes or links it uses.
    pub(crate) fn peer_references(&self) -> Vec<String> {
        let host = &self.0["HostConfig"];
        let shared = NAMESPACE_KEYS.iter().filter_map(|key| host[key].as_str()?.strip_prefix("container:"));
        let listed = [json::texts(host, "VolumesFrom"), json::texts(host, "Links")].concat();
        let listed = listed.iter().filter_map(|one| one.trim_start_matches('/').split(':').next());
        shared.chain(listed).map(str::to_owned).collect()
    }

    /// Whether it is meant to stay, and nothing else would create it again: it is no task, shell or part of a cluster.
    pub fn is_long_lived(&self) -> bool {
        let (config, host) = (&self.0["Config"], &self.0["HostConfig"]);
        let restarts = json::text(&host["RestartPolicy"], "Name").is_some_and(|policy| policy != "no");
        let is_orchestrated = json::map(config, "Labels")
            .keys()
            .any(|label| ORCHESTRATOR_LABELS.iter().any(|prefix| label.starts_with(prefix)));
        !is_orchestrated
            && !json::flag(host, "AutoRemove")
            && (restarts || !json::flag(config, "AttachStdout"))
    }
}
