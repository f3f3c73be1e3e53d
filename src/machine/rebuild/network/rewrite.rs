//! Replaces the addresses, routes and resolvers of one interface in a network manager's file.
//!
//! Everything else stays, such as the ports of a bridge. cloud-init needs no format: it writes one of these.

mod ifupdown;
mod ini;
mod netplan;

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{DEFAULT_ROUTE, IpSettings, is_in_subnet, is_ipv6, mentions};

const ETHERNET_MTU: u32 = 1500;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkFormat {
    Ifupdown,
    Netplan,
    Networkd,
    NetworkManager,
    ResolvConf,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkRewrite {
    pub format: NetworkFormat,
    pub old: IpSettings,
    /// The old and the new MAC address, if the interface is a physical one.
    pub macs: Vec<String>,
    /// `None` only removes the old settings, because another file gets the new ones.
    pub new: Option<IpSettings>,
}

/// A route that a file has to state.
struct StaticRoute<'a> {
    /// A network in CIDR notation.
    to: &'a str,
    via: &'a str,
    is_default: bool,
    /// True if the gateway lies in none of the interface's subnets, as with a /32 address.
    is_on_link: bool,
}

impl NetworkFormat {
    pub(crate) const ALL: [Self; 5] =
        [Self::Ifupdown, Self::Netplan, Self::Networkd, Self::NetworkManager, Self::ResolvConf];

    /// The format of the file at `path`, if it is one that sets addresses or resolvers.
    pub fn of(path: &str) -> Option<Self> {
        let is_below = |directory: &str| path.starts_with(directory);
        Some(match path {
            "/etc/resolv.conf" => Self::ResolvConf,
            _ if path == "/etc/network/interfaces" || is_below("/etc/network/interfaces.d/") => {
                Self::Ifupdown
            }
            _ if is_below("/etc/netplan/") && path.ends_with(".yaml") => Self::Netplan,
            _ if is_below("/etc/systemd/network/")
                && (path.ends_with(".network") || path.contains(".network.d/")) =>
            {
                Self::Networkd
            }
            _ if is_below("/etc/NetworkManager/system-connections/") => Self::NetworkManager,
            _ => return None,
        })
    }

    /// The name in `NetworkState::managers`.
    pub(crate) fn manager(self) -> Option<&'static str> {
        match self {
            Self::Ifupdown => Some("ifupdown"),
            Self::Netplan => Some("netplan"),
            Self::Networkd => Some("systemd-networkd"),
            Self::NetworkManager => Some("networkmanager"),
            Self::ResolvConf => None,
        }
    }
}

impl NetworkRewrite {
    /// The new contents of a file; `None` if it does not configure the interface.
    pub fn apply(&self, text: &str) -> Option<String> {
        match self.format {
            NetworkFormat::Ifupdown => ifupdown::rewrite(self, text),
            NetworkFormat::Netplan => netplan::rewrite(self, text),
            NetworkFormat::Networkd => ini::rewrite_networkd(self, text),
            NetworkFormat::NetworkManager => ini::rewrite_keyfile(self, text),
            NetworkFormat::ResolvConf => self.rewrite_resolvers(text),
        }
    }

    /// The rewrite for each of `files` that needs one. The file with the old address gets the new settings.
    pub(crate) fn for_files(&self, files: &BTreeMap<String, String>) -> Vec<(String, Self)> {
        let is_affected = |(path, text): &(&String, &String)| {
            NetworkFormat::of(path) == Some(self.format) && self.apply(text).is_some()
        };
        let mut affected = Vec::from_iter(files.iter().filter(is_affected));
        affected.sort_by_key(|(_, text)| !mentions(text, super::without_prefix(self.old.address())));
        // The other two managers use only one of the files that match an interface.
        let is_merged = matches!(self.format, NetworkFormat::Ifupdown | NetworkFormat::Netplan);
        let rewrites = affected
            .into_iter()
            .enumerate()
            .filter(|(at, (_, text))| *at == 0 || is_merged || self.names_old(text));
        rewrites
            .map(|(at, (path, _))| {
                (path.clone(), Self { new: self.new.clone().filter(|_| at == 0), ..self.clone() })
            })
            .collect()
    }

    fn has_old_address(&self, text: &str) -> bool {
        self.old.addresses.iter().any(|address| mentions(text, super::without_prefix(address)))
    }

    /// Whether `text` has an old address or gateway.
    fn names_old(&self, text: &str) -> bool {
        self.has_old_address(text) || self.old.routes.iter().any(|(_, via)| mentions(text, via))
    }

    /// Whether `pattern` is the interface's MAC address or its name, perhaps with a final `*`.
    fn is_selected_by(&self, pattern: &str) -> bool {
        let name = &self.old.interface;
        pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start))
            || self.macs.iter().any(|mac| mac.eq_ignore_ascii_case(pattern))
    }

    /// A resolver on the machine itself stays. Only the interface with the default route decides.
    fn rewrite_resolvers(&self, text: &str) -> Option<String> {
        let new = self.new.as_ref().filter(|new| !new.name_servers.is_empty() && new.gateway().is_some())?;
        let is_remote = |line: &&str| match Vec::from_iter(line.split_whitespace())[..] {
            ["nameserver", server, ..] => !server.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()),
            _ => false,
        };
        text.lines().find(is_remote)?;
        let kept = text.lines().filter(|line| !is_remote(line)).map(|line| format!("{line}\n"));
        Some(kept.chain(new.name_servers.iter().map(|server| format!("nameserver {server}\n"))).collect())
    }
}

/// What a file states. DHCP supplies the rest.
impl IpSettings {
    fn uses_dhcp4(&self) -> bool {
        self.lease.as_ref().is_some_and(|lease| !is_ipv6(lease))
    }

    fn fixed_addresses(&self, ipv6: bool) -> impl Iterator<Item = &String> {
        self.addresses.iter().filter(move |address| is_ipv6(address) == ipv6)
    }

    fn static_routes(&self) -> impl Iterator<Item = StaticRoute<'_>> {
        let is_static =
            |ipv6: bool| self.fixed_addresses(ipv6).next().is_some() && (ipv6 || !self.uses_dhcp4());
        self.routes.iter().filter(move |(_, via)| is_static(is_ipv6(via))).map(|(to, via)| StaticRoute {
            to: match (to == DEFAULT_ROUTE, is_ipv6(via)) {
                (true, true) => "::/0",
                (true, false) => "0.0.0.0/0",
                (false, _) => to,
            },
            via,
            is_default: to == DEFAULT_ROUTE,
            is_on_link: !is_in_subnet(via, "fe80::/10")
                && !self.addresses.iter().any(|own| is_in_subnet(via, own)),
        })
    }

    fn static_name_servers(&self) -> &[String] {
        if self.lease.is_some() { &[] } else { &self.name_servers }
    }

    fn unusual_mtu(&self) -> Option<u32> {
        Some(self.mtu).filter(|mtu| ![0, ETHERNET_MTU].contains(mtu))
    }
}
