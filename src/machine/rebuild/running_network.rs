//! What an installed system keeps of its network when another machine is restored onto it.
//!
//! Its own files are known to work, so they are kept rather than rewritten. So are the programs that read them: a
//! second network manager would compete for the interface.

use crate::action::{PlanAction, RestoreStage};
use crate::model::SystemState;
use crate::model::network::NetworkState;
use crate::parse::text;
use crate::rebuild::error::RebuildError;
use crate::rebuild::hardware::{HardwareComparison, TargetInterface};
use crate::rebuild::interfaces::{keep_names, match_interfaces};
use crate::rebuild::network::{IpSettings, NetworkChoice, NetworkComparison};
use crate::rebuild::request::RebuildPlan;

/// The files and directories in which interfaces get their addresses. NetworkManager's profiles are judged one by one.
pub const INTERFACE_PATHS: [&str; 7] = [
    "/etc/network/interfaces",
    "/etc/network/interfaces.d",
    "/etc/netplan",
    "/etc/systemd/network",
    "/etc/sysconfig/network-scripts",
    "/etc/sysconfig/network",
    "/etc/dhcpcd.conf",
];
pub const PROFILE_DIRECTORY: &str = "/etc/NetworkManager/system-connections";
/// What else belongs to a machine's place in its network.
pub const RELATED_PATHS: [&str; 9] = [
    "/etc/resolv.conf",
    "/etc/resolvconf",
    "/etc/systemd/resolved.conf",
    "/etc/systemd/resolved.conf.d",
    "/etc/NetworkManager/NetworkManager.conf",
    "/etc/NetworkManager/conf.d",
    "/etc/udev/rules.d/70-persistent-net.rules",
    "/etc/cloud",
    "/var/lib/cloud",
];
/// The names of the units that set up the network begin with these.
pub const UNIT_PREFIXES: [&str; 12] = [
    "ifup",
    "netplan",
    "networking.",
    "NetworkManager",
    "systemd-network",
    "systemd-resolved",
    "resolvconf",
    "dhcpcd",
    "wicked",
    "cloud-init",
    "cloud-config",
    "cloud-final",
];
const PACKAGE_PREFIXES: [&str; 10] = [
    "ifupdown",
    "netplan",
    "network-manager",
    "NetworkManager",
    "systemd-resolved",
    "libnss-resolve",
    "resolvconf",
    "openresolv",
    "dhcpcd",
    "cloud-init",
];

/// Whether a profile of NetworkManager is one for a cable. Those for Wi-Fi and VPNs work anywhere.
pub fn is_wired_profile(profile: &str) -> bool {
    let kind = text::assignment(profile, "type");
    kind.is_some_and(|kind| {
        ["ethernet", "802-3-ethernet", "bridge", "bond", "team", "vlan"].contains(&kind.as_str())
    })
}

/// The facts from which `decide` chooses.
pub struct RunningNetwork<'a> {
    /// `None` if the snapshot has no system state.
    pub old: Option<&'a NetworkState>,
    /// `None` if the machine is on a network, but its settings cannot be read.
    pub present: Option<&'a NetworkState>,
    /// Whether files that configure interfaces are about to be restored.
    pub restores_files: bool,
    pub is_same_machine: bool,
    pub choice: Option<NetworkChoice>,
}

impl RunningNetwork<'_> {
    /// Chooses the settings, and adds the comparison to `hardware`.
    pub fn decide(&self, hardware: &mut HardwareComparison) -> NetworkChoice {
        let (old, present) =
            (self.old.and_then(IpSettings::of_uplink), self.present.and_then(IpSettings::of_uplink));
        let keeps_present = match (&old, &present) {
            (_, None) => self.present.is_none() && !self.is_same_machine,
            _ if !self.restores_files => !self.is_same_machine,
            (None, _) => !self.is_same_machine,
            // Even for DHCP: the old files may name a resolver or a route that exists only on the old network.
            (Some(old), Some(present)) => {
                old.conflicts_with(present) || old.lease.is_some() && !old.shares_network(present)
            }
        };
        let by_conflict = if keeps_present { NetworkChoice::Present } else { NetworkChoice::Old };
        let uses = self.choice.filter(|_| self.restores_files).unwrap_or(by_conflict);
        let differs = old.as_ref().map(IpSettings::address) != present.as_ref().map(IpSettings::address);
        if uses == NetworkChoice::Present && self.restores_files {
            hardware.lacks.extend(self.left_out_interfaces(old.as_ref()));
        }
        if self.restores_files && (uses == NetworkChoice::Present || differs && old.is_some()) {
            hardware.add_network(NetworkComparison { old, present, uses });
        } else if differs && old.is_some() && present.is_some() {
            // Without those files there is nothing to choose, and so nothing to remark.
            hardware.network.push(NetworkComparison { old, present, uses: NetworkChoice::Present });
        }
        uses
    }

    /// The bridges, and the further interfaces with a fixed address, that only the old files would set up.
    fn left_out_interfaces(&self, uplink: Option<&IpSettings>) -> Option<String> {
        let (network, present) = (self.old?, self.present.map(NetworkState::connected).unwrap_or_default());
        let mut lost = network.connected();
        lost.retain(|old| {
            let is_further = uplink.is_some_and(|uplink| uplink.interface != old.name);
            let is_needed = old.kind.as_deref() == Some("bridge")
                || is_further && IpSettings::of(network, old).lease.is_none();
            is_needed && present.iter().all(|new| new.name != old.name)
        });
        let names = Vec::from_iter(lost.iter().map(|one| one.name.as_str())).join(", ");
        (!lost.is_empty())
            .then(|| format!("this machine keeps its own network files, which do not set up {names}"))
    }
}

/// Takes the network managers and their units out of `captured`, so that those of this machine stay as they are.
pub fn leave_managers_alone(captured: &mut SystemState, current: &SystemState) {
    let begins_with = |name: &str, prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    captured.services.units.retain(|unit| !begins_with(&unit.name, &UNIT_PREFIXES));
    captured.packages.installed.retain(|package| {
        !begins_with(&package.name, &PACKAGE_PREFIXES)
            || current.packages.installed.iter().any(|here| here.name == package.name)
    });
}

/// The actions with which the `old` files, once they are restored, find the `available` interfaces.
pub fn rename_interfaces(
    old: &NetworkState,
    available: &[TargetInterface],
    hardware: &mut HardwareComparison,
) -> Result<Vec<PlanAction>, RebuildError> {
    let mut plan = RebuildPlan::default();
    keep_names(old, (&match_interfaces(old, available, std::iter::empty()), available), "/", &mut plan)?;
    hardware.lacks.append(&mut plan.hardware.lacks);
    Ok(plan
        .actions
        .into_iter()
        .map(|action| PlanAction { stage: RestoreStage::Services, ..action })
        .collect())
}
