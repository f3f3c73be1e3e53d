//! Fixes the settings, besides fstab and the network's, that tie a system to its old disks or its old instance.

use crate::action::CommandLine;
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::identity::{step, write_file_operation};
use crate::rebuild::network::NetworkChoice;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::stack::DeviceStack;
use crate::script;

const CLOUD_INIT_FILE: &str = "/etc/cloud/cloud.cfg.d/99_lifeboat.cfg";

/// The steps, each with its id and title. They run in the rebuilt system, before its initial RAM disk is built.
pub(super) fn steps(stack: &DeviceStack<'_>) -> Vec<(&'static str, &'static str, Vec<CommandLine>)> {
    let has_package =
        |prefix: &str| stack.state.packages.installed.iter().any(|package| package.name.starts_with(prefix));
    let in_chroot = |script: &str, words: Vec<String>| {
        CommandLine::new(["sh", "-c", script, "sh"].map(str::to_owned).into_iter().chain(words))
            .with_chroot(stack.root)
    };
    let mut steps = Vec::new();
    if !stack.storage().volume_groups.is_empty() {
        let command = in_chroot(script!("fixups/lvm_devices.sh"), Vec::new());
        steps.push(("lvm-devices", "set aside any list of the old disks in /etc/lvm/devices", vec![command]));
    }
    if has_package("debconf") && has_package("grub") {
        let debconf_answer = |question: &str, is_target: fn(&StorageDevice) -> bool| {
            // The future device name of an image is unknown. Without a debconf answer, the next upgrade asks.
            let nodes = stack
                .devices()
                .filter(|one| is_target(one) && !stack.targets_only_images())
                .map(|one| stack.node(one));
            in_chroot(
                script!("fixups/install_devices.sh"),
                [question.to_owned()].into_iter().chain(nodes).collect(),
            )
        };
        let commands = vec![
            debconf_answer(
                "grub-pc/install_devices",
                |one| matches!(&one.kind, DeviceKind::Disk(disk) if disk.has_grub),
            ),
            debconf_answer("grub-efi/install_devices", StorageDevice::is_efi_partition),
        ];
        steps.push(("install-devices", "configure GRUB upgrades to use the new disks", commands));
    }
    steps
}

/// Prevents cloud-init from resetting the identity and the network settings of what it takes for a new instance.
pub(super) fn configure_cloud_init(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) {
    if stack.state.packages.installed.iter().all(|package| package.name != "cloud-init") {
        return;
    }
    let mut addresses = stack.state.network.uplink().into_iter().flat_map(|uplink| &uplink.addresses);
    let keeps_network = addresses.any(|address| address.family == "inet" && address.is_static())
        || rebuild.hardware.network.iter().any(|one| one.uses == NetworkChoice::Present);
    let text = format!(
        "# Written by a rebuild, so that this stays the machine that it was.\npreserve_hostname: true\nssh_deletekeys: false\n{}",
        if keeps_network { "network: {config: disabled}\n" } else { "" }
    );
    let operation = write_file_operation(stack, CLOUD_INIT_FILE, &text, 0o644);
    let title = "prevent cloud-init from resetting the machine's identity";
    rebuild.actions.push(step("cloud-init", title, operation, &rebuild.mount_action_ids));
    rebuild.warnings.push(format!(
        "on a new instance, cloud-init runs its user data again; {CLOUD_INIT_FILE} keeps the host name{} and the SSH host keys",
        if keeps_network { ", the network settings" } else { "" }
    ));
}
