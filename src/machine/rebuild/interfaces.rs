//! Maps the new machine's network interfaces to those of the old machine.
//!
//! udev gives the new interface the old one's name, and its MAC address replaces the old one in the network
//! configuration. That works for netplan, networkd, NetworkManager and ifupdown, and for firewalls and anything else
//! that names an interface.

use std::collections::BTreeMap;

use crate::action::ActionOperation;
use crate::model::network::{NetworkInterface, NetworkState};
use crate::rebuild::error::RebuildError;
use crate::rebuild::hardware::TargetInterface;
use crate::rebuild::identity::step;
use crate::rebuild::network::IpSettings;
use crate::rebuild::readdress;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::rewrite::Rewrite;
use crate::rebuild::stack::DeviceStack;

const NAME_MAX_BYTES: usize = 15;
/// Files where installers and guides put MAC addresses, besides the network manager's configuration.
const OTHER_FILES: [&str; 3] = [
    "/etc/udev/rules.d/70-persistent-net.rules",
    "/etc/cloud/cloud.cfg.d/50-curtin-networking.cfg",
    "/etc/cloud/cloud.cfg.d/90-installer-network.cfg",
];

type MatchRule<'a> = &'a dyn Fn(&NetworkInterface, &TargetInterface) -> bool;

/// The physical interfaces that the machine used; those that lead to its gateway come first.
pub fn used_interfaces(network: &NetworkState) -> Vec<&NetworkInterface> {
    let connected = network.connected().into_iter().flat_map(|top| network.stack_of(top));
    let mut used: Vec<&NetworkInterface> = Vec::new();
    for one in connected.chain(network.interfaces.iter().filter(|one| one.master.is_some())) {
        // Azure shows an interface twice, with the same MAC address.
        if one.hardware_mac().is_some() && used.iter().all(|other| other.hardware_mac() != one.hardware_mac())
        {
            used.push(one);
        }
    }
    used
}

/// Picks an interface from `available` for each old name. `explicit` has explicit pairs of name and MAC address. The rest are
/// matched by the old MAC address, then by subnet, default route, link state, name and order.
pub fn match_interfaces<'a>(
    network: &'a NetworkState,
    available: &[TargetInterface],
    explicit: impl Iterator<Item = (&'a String, &'a String)>,
) -> BTreeMap<&'a str, TargetInterface> {
    let (mut free, mut matched) = (available.to_vec(), BTreeMap::new());
    for (name, mac) in explicit {
        let at = free.iter().position(|interface| interface.mac.eq_ignore_ascii_case(mac));
        matched.insert(
            name.as_str(),
            at.map_or_else(
                || TargetInterface { mac: mac.clone(), ..TargetInterface::default() },
                |at| free.remove(at),
            ),
        );
    }
    let rules: [MatchRule<'_>; 7] = [
        &|old, new| old.hardware_mac() == Some(&new.mac),
        &|old, new| network.subnets(&old.name).iter().any(|subnet| new.subnets.contains(subnet)),
        &|old, new| {
            let has_gateway = |settings: &IpSettings| settings.gateway().is_some();
            IpSettings::above(network, &old.name).as_ref().is_some_and(has_gateway)
                && new.settings.as_ref().is_some_and(has_gateway)
        },
        &|old, new| new.has_link == Some(true) && old.name == new.name,
        &|_, new| new.has_link == Some(true),
        &|old, new| old.name == new.name,
        &|_, _| true,
    ];
    let is_wireless = |name: &str| name.starts_with("wl");
    for rule in rules {
        for old in used_interfaces(network) {
            let at = free
                .iter()
                .position(|new| rule(old, new) && is_wireless(&old.name) == is_wireless(&new.name));
            if let Some(at) = at.filter(|_| !matched.contains_key(old.name.as_str())) {
                matched.insert(&old.name, free.remove(at));
            }
        }
    }
    matched
}

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    let (network, explicit) =
        (&stack.state.network, stack.options.interfaces.iter().map(|one| (&one.name, &one.mac)));
    let matched = match_interfaces(network, &stack.options.machine.interfaces, explicit);
    used_interfaces(network)
        .into_iter()
        .for_each(|old| compare(stack, old, matched.get(old.name.as_str()), rebuild));
    readdress::plan(stack, &matched, rebuild);
    keep_names(network, (&matched, &stack.options.machine.interfaces), stack.root, rebuild)
}

/// Plans to give the `matched` interfaces, out of the `available` ones, their old names in the system below `root`.
pub(super) fn keep_names(
    network: &NetworkState,
    (matched, available): (&BTreeMap<&str, TargetInterface>, &[TargetInterface]),
    root: &str,
    rebuild: &mut RebuildPlan,
) -> Result<(), RebuildError> {
    let mut replacements = BTreeMap::new();
    let mut links = Vec::new();
    for (name, new) in matched {
        let old = network.interfaces.iter().find(|old| old.name == *name);
        match old.and_then(|old| old.permanent_mac.as_ref().or(old.mac.as_ref())) {
            Some(mac) if !mac.eq_ignore_ascii_case(&new.mac) => {
                drop(replacements.insert(mac.clone(), new.mac.clone()))
            }
            Some(_) if new.name == *name || new.name.is_empty() => continue,
            _ => {}
        }
        if let Some(first) = named_by_kernel(name, available).filter(|first| first.mac != new.mac) {
            rebuild.hardware.lacks.push(format!(
                "the kernel gives the name {name} to the interface {0}, and udev may fail to reassign it to {1}; move the cable to {0}, \
                 and choose that interface",
                first.mac, new.mac
            ));
        }
        links.push(((*name).to_owned(), &new.mac));
    }
    let has_name_conflict = |interface: &&TargetInterface| {
        matched.contains_key(interface.name.as_str()) && matched.values().all(|one| one.mac != interface.mac)
    };
    let displaced = available.iter().filter(has_name_conflict);
    links.extend(displaced.enumerate().map(|(number, card)| (format!("spare{number}"), &card.mac)));
    let mut needs = rebuild.mount_action_ids.clone();
    let paths = network.configuration.iter().map(String::as_str).chain(OTHER_FILES);
    for path in paths.filter(|path| {
        path.starts_with('/') && !path.starts_with("/etc/network/if-") && !replacements.is_empty()
    }) {
        let rewrite = Rewrite::Words { words: replacements.clone(), ignore_case: true };
        let operation =
            ActionOperation::RewriteFile { root: root.to_owned(), path: path.to_owned(), rewrite };
        let action = step(
            &format!("network:{path}"),
            &format!("update the MAC addresses in {path}"),
            operation,
            &rebuild.mount_action_ids,
        );
        needs.push(action.id.clone());
        rebuild.actions.push(action);
    }
    for (name, mac) in links {
        if name.is_empty()
            || name.len() > NAME_MAX_BYTES
            || !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c))
        {
            return Err(RebuildError::InvalidName { what: "network interface", name });
        }
        // A bridge, bond or VLAN inherits its interface's MAC address, but has no path.
        let text = format!("[Match]\nMACAddress={mac}\nPath=*\n\n[Link]\nName={name}\n");
        let path = format!("/etc/systemd/network/10-lifeboat-{name}.link");
        let operation =
            ActionOperation::WriteFile { root: root.to_owned(), path, contents: text, mode: 0o644 };
        rebuild.actions.push(step(
            &format!("network:{name}"),
            &format!("keep the name {name} for {mac}"),
            operation,
            &needs,
        ));
    }
    Ok(())
}

/// The interface that has `name` before udev runs.
fn named_by_kernel<'a>(name: &str, available: &'a [TargetInterface]) -> Option<&'a TargetInterface> {
    let number: usize = name.strip_prefix("eth")?.parse().ok()?;
    available.iter().find(|card| card.name == name).or(available.get(number)).filter(|_| available.len() > 1)
}

fn compare(
    stack: &DeviceStack<'_>,
    old: &NetworkInterface,
    new: Option<&TargetInterface>,
    rebuild: &mut RebuildPlan,
) {
    let (network, name) = (&stack.state.network, &old.name);
    let upper_interfaces = network.connected().into_iter().filter(|top| network.stack_of(top).contains(&old));
    let address = upper_interfaces.flat_map(|top| &top.addresses).find(|address| address.scope == "global");
    let is_leased = address.is_some_and(|address| address.is_dynamic);
    let address = address
        .map(|one| if is_leased { ", DHCP".into() } else { format!(", {}", one.with_prefix()) })
        .unwrap_or_default();
    let new = match new {
        Some(new) => {
            if is_leased && old.hardware_mac() != Some(&new.mac) {
                rebuild.warnings.push(format!(
                    "{name} may get a different IP address: if it has a DHCP reservation, change the reservation to {}",
                    new.mac
                ));
            }
            if new.has_link == Some(false) {
                rebuild
                    .warnings
                    .push(format!("the interface that replaces {name}, {}, has no link", new.mac));
            }
            format!("{} {}{}", new.name, new.mac, if new.has_link == Some(false) { ", NO LINK" } else { "" })
        }
        None if stack.boots_elsewhere() => {
            rebuild.warnings.push(format!(
                "the system expects its original interface {name}; for different hardware, add --interface {name}=HARDWARE-ADDRESS"
            ));
            "unknown".into()
        }
        None => {
            rebuild.hardware.lacks.push(format!(
                "no network interface replaces {name}, so the machine will not be on that network"
            ));
            "NONE".into()
        }
    };
    rebuild.hardware.add(
        "card",
        format!("{name} {}{address}", old.hardware_mac().unwrap_or_default()),
        new.trim().to_owned(),
    );
}
