//! Makes the rebuilt machine bootable: initial RAM disk, boot loader and the firmware's entry.
//!
//! This runs the restored machine's own tools in a chroot, with the kernel's file systems mounted, because
//! those tools know what their release's boot loader needs. A UEFI boot loader is also installed at the
//! removable path, which any firmware tries if it has no boot entry.

use crate::action::{
    ActionOperation, CommandLine, DiskLocation, PlanAction, RestoreStage, StdinSource, disk_placeholder,
};
use crate::model::boot::{BootLoader, EfiEntry, Firmware};
use crate::model::packages::PackageManager;
use crate::model::storage::content::DeviceContent;
use crate::model::storage::{DeviceKind, StorageDevice};
use crate::rebuild::actions::volatile_bind;
use crate::rebuild::compare;
use crate::rebuild::error::RebuildError;
use crate::rebuild::fixups;
use crate::rebuild::identity::{step, uuid_of};
use crate::rebuild::inspect::BootInspection;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::stack::DeviceStack;
use crate::script;

/// Directories that are bind-mounted below the new root.
const BIND_MOUNTS: &[&str] = &["/dev", "/proc", "/sys", "/run"];
const EFI_VARIABLES: &str = "/sys/firmware/efi/efivars";
const EFI_DIRECTORY: &str = "/boot/efi";

/// Creates the swap file `$0` of `$1` bytes, since backups exclude it, unless its disk is not rebuilt. On btrfs, a swap
/// file must have copy-on-write disabled.
const SWAP_FILE_SCRIPT: &str = script!("boot/swap_file.sh").trim_ascii();

/// With `MODULES=dep`, the drivers would be those for the rescue system's loop device.
const ANY_HARDWARE_SCRIPT: &str = script!("boot/any_hardware.sh").trim_ascii();

/// Replaces the root device `$1` with `$2` in the file `$0`. Unless udev runs, grub-mkconfig names the rescue system's
/// device.
const ROOT_BY_NAME_SCRIPT: &str =
    r#"for node in "$1" "$(readlink -f "$1")"; do sed -i "s|root=$node\\b|root=$2|" "$0"; done"#;

/// Adds the key file `$1` to the LUKS container `$0`. Reads the passphrase from standard input.
const ADD_KEY_SCRIPT: &str = script!("boot/add_key.sh").trim_ascii();

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    fixups::configure_cloud_init(stack, rebuild);
    let mut needs = rebuild.mount_action_ids.clone();
    needs.extend(
        rebuild
            .actions
            .iter()
            .filter(|action| action.stage == RestoreStage::Boot)
            .map(|action| action.id.clone()),
    );
    let has_efi_variables = stack.options.firmware == Firmware::Uefi;
    let bind_paths = BIND_MOUNTS.iter().chain(has_efi_variables.then_some(&EFI_VARIABLES));
    for path in bind_paths {
        let action = bind(stack.root, path, &needs);
        needs.push(action.id.clone());
        rebuild.bind_action_ids.push(action.id.clone());
        rebuild.actions.push(action);
    }
    let planner = BootPlanner { stack, is_rpm: stack.state.packages.manager == PackageManager::Rpm };
    let mut add = |id: &str, title: &str, commands: Vec<CommandLine>| {
        let action = step(id, title, commands.into(), &needs);
        needs.push(action.id.clone());
        rebuild.actions.push(action);
    };
    for (id, title, commands) in fixups::steps(stack) {
        add(id, title, commands);
    }
    for (name, command) in planner.key_files() {
        add(&format!("key-file:{name}"), &format!("add the key file to {name}"), vec![command]);
    }
    // A board's kernel and initial RAM disk are for that kind of board, wherever its disk is written.
    let needs_loader = stack.state.needs_boot_loader();
    if needs_loader && !stack.options.is_same_hardware {
        match planner.initramfs() {
            Some(command) => add("initramfs", "build the initial RAM disks for this hardware", vec![command]),
            None => rebuild.warnings.push(
                "the tool that built the initial RAM disk is unknown: the captured image is kept, and \
                 may lack drivers"
                    .into(),
            ),
        }
    }
    let loaders = &stack.state.boot.loaders;
    let mut installed = Vec::new();
    for loader in loaders {
        match planner.loader_steps(loader) {
            Ok(steps) => {
                steps.into_iter().for_each(|(id, title, commands)| add(&id, &title, commands));
                installed.push(loader);
            }
            Err(warning) => rebuild.warnings.push(warning),
        }
    }
    if !needs_loader {
        let remark = "the machine had no boot loader of its own, so it gets none: its firmware or its host must load the kernel";
        rebuild.hardware.remarks.push(remark.into());
    } else if loaders.is_empty() {
        rebuild
            .warnings
            .push("no boot loader was captured, so none is installed: install one before rebooting".into());
    }
    for (id, title, commands) in planner.other_efi_partitions() {
        add(&id, &title, commands);
    }
    if let Some((title, command)) = planner.firmware_entry() {
        add("boot-entry", &title, vec![command]);
    }
    for swap in stack.storage().swaps.iter().filter(|swap| swap.is_file && swap.name.starts_with('/')) {
        // The kernel does not count the header page.
        let bytes = swap.size_bytes.div_ceil(1 << 20).saturating_mul(1 << 20).to_string();
        let command = if stack.options.machine.is_foreign {
            CommandLine::new(["sh", "-c", SWAP_FILE_SCRIPT, &format!("{}{}", stack.root, swap.name), &bytes])
        } else {
            planner.in_chroot(&["sh", "-c", SWAP_FILE_SCRIPT, &swap.name, &bytes])
        };
        add(&format!("swap:{}", swap.name), &format!("create the swap file {}", swap.name), vec![command]);
    }
    let inspect = ActionOperation::Inspect(planner.inspection(installed.first().copied()));
    rebuild.actions.push(step("inspect", "check the devices and files needed to boot", inspect, &needs));
    Ok(())
}

fn bind(root: &str, path: &str, needs: &[String]) -> PlanAction {
    let mount_point = format!("{root}{path}");
    let operation =
        ActionOperation::Run { commands: vec![CommandLine::new(["mount", "--bind", path, &mount_point])] };
    volatile_bind(
        step(&format!("bind:{path}"), &format!("bind-mount {path} below the new root"), operation, needs),
        path,
        &mount_point,
    )
}

/// An id, a title and the commands.
type BootStep = (String, String, Vec<CommandLine>);

struct BootPlanner<'a> {
    stack: &'a DeviceStack<'a>,
    is_rpm: bool,
}

impl BootPlanner<'_> {
    fn in_chroot(&self, words: &[&str]) -> CommandLine {
        CommandLine::new(words.iter().copied()).with_chroot(self.stack.root)
    }

    /// `loader` is the active boot loader.
    fn inspection(&self, loader: Option<&BootLoader>) -> BootInspection {
        let stack = self.stack;
        let mut paths = Vec::new();
        for device in stack.devices() {
            match &device.kind {
                DeviceKind::Volume(volume) => paths.push(format!("/dev/{}/{}", volume.group, volume.name)),
                DeviceKind::Raid(raid) => {
                    let array_names = raid
                        .name
                        .iter()
                        .flat_map(|name| [name.as_str()].into_iter().chain(name.rsplit(':').next()));
                    paths.extend(array_names.map(|name| format!("/dev/md/{name}")));
                }
                DeviceKind::Opened(_) => {}
                _ => continue,
            }
            paths.push(stack.node(device));
        }
        let efi = loader.filter(|loader| loader.platform.ends_with("efi"));
        BootInspection {
            root: stack.root.to_owned(),
            nodes: stack.devices().map(|device| stack.node(device)).collect(),
            paths,
            grub: loader.filter(|loader| loader.name == "grub").map(|loader| self.grub_config_path(loader)),
            efi: efi.map(|loader| loader.efi_directory.as_deref().unwrap_or(EFI_DIRECTORY).to_owned()),
            kernels: stack
                .state
                .boot
                .kernels
                .iter()
                .filter_map(|kernel| kernel.image.clone().zip(kernel.initramfs.clone()))
                .collect(),
            has_loader: loader.is_some(),
            likeness: compare::expectations(stack),
        }
    }

    /// Each half of a mirror has an EFI system partition, but only one is mounted, and so in the backup.
    fn other_efi_partitions(&self) -> Vec<BootStep> {
        let stack = self.stack;
        let efi_partitions = || {
            stack.devices().filter(|one| {
                one.is_efi_partition() && matches!(one.content, Some(DeviceContent::FileSystem(_)))
            })
        };
        let Some(first) = efi_partitions().filter_map(|one| stack.mounted_at(&one.key)).min() else {
            return Vec::new();
        };
        let from = format!("{}{first}", stack.root);
        let others = efi_partitions()
            .filter(|one| stack.storage().mounts.iter().all(|mount| mount.device.as_ref() != Some(&one.key)));
        let copy = |device: &StorageDevice| {
            let command =
                CommandLine::new(["sh", "-c", script!("boot/copy_efi.sh"), "sh", &from, &stack.node(device)]);
            (
                format!("boot-loader:copy:{}", device.name),
                format!("copy {first} to {}", device.name),
                vec![command],
            )
        };
        others.filter(|one| stack.mounted_at(&one.key) != Some(first)).map(copy).collect()
    }

    /// Adds the key files to newly formatted LUKS containers, which only have the passphrase that the user entered.
    fn key_files(&self) -> Vec<(&str, CommandLine)> {
        let (stack, mut commands) = (self.stack, Vec::new());
        for entry in stack.storage().crypttab.iter().filter(|entry| entry.key_file.starts_with('/')) {
            let is_new = |key: &&str| stack.is_rebuilt(key) && stack.storage().children(key).next().is_some();
            let Some(device) =
                entry.device.as_deref().filter(is_new).and_then(|key| stack.storage().device(key))
            else {
                continue;
            };
            if matches!(&device.content, Some(DeviceContent::Luks(luks)) if luks.header_file.is_none()) {
                let file = format!("{}{}", stack.root, entry.key_file);
                let command = CommandLine::new(["sh", "-c", ADD_KEY_SCRIPT, &stack.node(device), &file]);
                let stdin = StdinSource::Secret(format!("luks-{}", entry.name));
                commands.push((entry.name.as_str(), CommandLine { stdin, ..command }));
            }
        }
        commands
    }

    fn initramfs(&self) -> Option<CommandLine> {
        let captured = self.stack.state.boot.initramfs.as_ref().map(|initramfs| initramfs.tool.as_str());
        let default_tool = match self.stack.state.packages.manager {
            PackageManager::Dpkg => Some("initramfs-tools"),
            PackageManager::Rpm => Some("dracut"),
            PackageManager::Pacman => Some("mkinitcpio"),
            PackageManager::Unknown => None,
        };
        match captured.or(default_tool)? {
            "initramfs-tools" if self.stack.targets_only_images() => {
                Some(self.in_chroot(&["sh", "-c", ANY_HARDWARE_SCRIPT]))
            }
            "dracut" if self.stack.targets_only_images() => {
                Some(self.in_chroot(&["dracut", "--force", "--regenerate-all", "--no-hostonly"]))
            }
            "initramfs-tools" => Some(self.in_chroot(&["update-initramfs", "-u", "-k", "all"])),
            "dracut" => Some(self.in_chroot(&["dracut", "--force", "--regenerate-all"])),
            "mkinitcpio" => Some(self.in_chroot(&["mkinitcpio", "-P"])),
            "booster" => Some(self.in_chroot(&["/usr/lib/booster/regenerate_images"])),
            _ => None,
        }
    }

    fn loader_steps(&self, loader: &BootLoader) -> Result<Vec<BootStep>, String> {
        match (loader.name.as_str(), loader.platform.as_str()) {
            ("grub", "bios" | "i386-pc") => Ok(self.grub_bios(loader)),
            ("grub", platform) if platform == "efi" || platform.ends_with("-efi") => {
                Ok(self.grub_efi(loader))
            }
            ("systemd-boot", _) => Ok(vec![self.systemd_boot(loader)]),
            (name, platform) => Err(format!(
                "the boot loader {name} ({platform}) is not reinstalled: install it manually before rebooting"
            )),
        }
    }

    fn grub_program(&self, tool: &str) -> String {
        format!("{}-{tool}", if self.is_rpm { "grub2" } else { "grub" })
    }

    fn grub_bios(&self, loader: &BootLoader) -> Vec<BootStep> {
        let stack = self.stack;
        let disks = stack.mapping.iter().filter(|(key, _)| {
            let has_grub = stack
                .storage()
                .device(key)
                .is_some_and(|device| matches!(&device.kind, DeviceKind::Disk(disk) if disk.has_grub));
            has_grub || loader.disks.iter().any(|disk| disk == *key)
        });
        let mut target_disks: Vec<_> = disks.map(|(_, mapped)| mapped).collect();
        if target_disks.is_empty() {
            target_disks = stack
                .mapping
                .iter()
                .filter(|(key, _)| stack.holds_root(key))
                .map(|(_, mapped)| mapped)
                .collect();
        }
        let mut steps = vec![self.grub_config(loader)];
        for mapped in target_disks {
            let name = &mapped.to.name;
            let (install, node) = (self.grub_program("install"), disk_placeholder(name));
            steps.push((
                format!("boot-loader:bios:{name}"),
                format!("install GRUB for BIOS on {name}"),
                vec![self.in_chroot(&[&install, "--target=i386-pc", "--no-floppy", &node])],
            ));
        }
        steps
    }

    fn grub_directory(&self) -> &'static str {
        if self.is_rpm { "/boot/grub2" } else { "/boot/grub" }
    }

    fn grub_config_path(&self, loader: &BootLoader) -> String {
        let captured_path = loader.configuration.clone().filter(|path| path.starts_with("/boot/"));
        captured_path.unwrap_or_else(|| format!("{}/grub.cfg", self.grub_directory()))
    }

    /// The node of the root file system while it is rebuilt, and a name that its kernel will find it by.
    fn root_names(&self) -> Option<(String, String)> {
        let stack = self.stack;
        let key = stack.storage().mounts.iter().rfind(|mount| mount.target == "/")?.device.as_deref()?;
        let device = stack.storage().device(key)?;
        if matches!(device.kind, DeviceKind::Volume(_) | DeviceKind::Opened(_)) {
            return None;
        }
        let is_plain = |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || "=-_/.".contains(c));
        let words = stack.state.boot.command_line.iter().flat_map(|line| line.split_whitespace());
        let captured_root = words.filter_map(|word| word.strip_prefix("root=")).next_back();
        // A kernel without an initial RAM disk finds only a PARTUUID.
        let captured_root = captured_root.filter(|name| name.starts_with("PARTUUID=")).filter(is_plain);
        let name =
            captured_root.map(str::to_owned).or_else(|| Some(format!("UUID={}", uuid_of(stack, key)?)))?;
        Some((stack.node(device), name))
    }

    /// Regenerates GRUB's configuration. Removes any `device.map`, which still refers to the old disks.
    fn grub_config(&self, loader: &BootLoader) -> BootStep {
        let (directory, config) = (self.grub_directory(), &self.grub_config_path(loader));
        let mkconfig = self.in_chroot(&[&self.grub_program("mkconfig"), "-o", config]);
        // The rescue system must not appear in the menu.
        let mkconfig = mkconfig.with_env("GRUB_DISABLE_OS_PROBER", "true");
        let mut commands = vec![self.in_chroot(&["rm", "-f", &format!("{directory}/device.map")]), mkconfig];
        let rename_root = |(node, name): (String, String)| {
            self.in_chroot(&["sh", "-c", ROOT_BY_NAME_SCRIPT, config, &node, &name])
        };
        commands.extend(self.root_names().map(rename_root));
        let id = format!("boot-loader:config:{}", loader.platform);
        (id, "write the boot loader's configuration".to_owned(), commands)
    }

    fn grub_efi(&self, loader: &BootLoader) -> Vec<BootStep> {
        let directory = loader.efi_directory.as_deref().unwrap_or(EFI_DIRECTORY);
        let vendor = self.vendor(loader);
        let mut commands = Vec::new();
        if self.is_rpm {
            // The signed binaries were restored with the files; grub2-install would overwrite them.
            commands.push(self.fallback_loader_command(directory, &vendor));
        } else {
            let install = self.grub_program("install");
            let (target, directory_option) =
                (format!("--target={}", self.efi_target(loader)), format!("--efi-directory={directory}"));
            let id = format!("--bootloader-id={vendor}");
            commands.push(self.in_chroot(&[&install, &target, &directory_option, &id, "--no-nvram"]));
            commands.push(self.in_chroot(&[
                &install,
                &target,
                &directory_option,
                "--removable",
                "--no-nvram",
            ]));
        }
        let install_step = ("boot-loader:efi".to_owned(), "install GRUB for UEFI".to_owned(), commands);
        if self.is_rpm { vec![install_step] } else { vec![self.grub_config(loader), install_step] }
    }

    /// The directory below `EFI` with the loader's own programs.
    fn vendor(&self, loader: &BootLoader) -> String {
        let program =
            loader.efi_programs.iter().find(|path| !path.to_ascii_uppercase().contains("/EFI/BOOT/"));
        let parts = program.map(|path| path.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>());
        let vendor = parts.and_then(|parts| (parts.len() > 1).then(|| parts[1].to_owned()));
        vendor.unwrap_or_else(|| self.stack.state.host.os.id.clone())
    }

    fn efi_target(&self, loader: &BootLoader) -> String {
        if loader.platform.ends_with("-efi") {
            return loader.platform.clone();
        }
        let is_32_bit = self.stack.state.boot.firmware_bits == Some(32);
        match self.stack.state.host.architecture.as_str() {
            "aarch64" => "arm64-efi".to_owned(),
            "riscv64" => "riscv64-efi".to_owned(),
            _ if is_32_bit => "i386-efi".to_owned(),
            _ => "x86_64-efi".to_owned(),
        }
    }

    /// Copies the vendor's programs to the firmware's default path, unless a loader is already there.
    fn fallback_loader_command(&self, directory: &str, vendor: &str) -> CommandLine {
        let script = script!("boot/removable.sh");
        self.in_chroot(&["sh", "-c", script, directory, vendor])
    }

    fn systemd_boot(&self, loader: &BootLoader) -> BootStep {
        let directory = loader.efi_directory.as_deref().unwrap_or(EFI_DIRECTORY);
        let path = format!("--esp-path={directory}");
        let command = self.in_chroot(&["bootctl", &path, "--no-variables", "install"]);
        ("boot-loader:systemd-boot".to_owned(), "install systemd-boot".to_owned(), vec![command])
    }

    /// Creates the UEFI boot entry, if this machine uses UEFI and will boot from the target disk.
    fn firmware_entry(&self) -> Option<(String, CommandLine)> {
        let efi =
            self.stack.state.boot.efi.as_ref().filter(|_| self.stack.options.firmware == Firmware::Uefi)?;
        let by_number = |number: &String| efi.entries.iter().find(|entry| entry.number == *number);
        let boot_order = efi.current.iter().chain(&efi.order).filter_map(by_number);
        let (entry, name, number) = boot_order.filter_map(|entry| self.entry_partition(entry)).next()?;
        let (uuid, loader) = (entry.partition.as_deref()?, entry.loader.as_deref()?);
        // The machine also boots from the removable path, so a full variable store is not an error.
        let script = script!("boot/firmware_entry.sh");
        let (node, number) = (disk_placeholder(&name), number.to_string());
        let command = CommandLine::new(["sh", "-c", script, uuid, &node, &number, &entry.label, loader]);
        Some((format!("create the UEFI boot entry {}", entry.label), command))
    }

    /// The target disk and partition of an entry; `None` for an image, which this machine will not boot.
    fn entry_partition<'e>(&self, entry: &'e EfiEntry) -> Option<(&'e EfiEntry, String, u32)> {
        let uuid = entry.partition.as_deref()?;
        self.stack.devices().find_map(|device| match &device.kind {
            DeviceKind::Partition(part) if part.uuid.as_deref() == Some(uuid) => {
                let mapped = self.stack.mapping.get(device.parents.first()?.as_str())?;
                let is_local_device = matches!(mapped.to.place, DiskLocation::Device(_));
                is_local_device.then(|| (entry, mapped.to.name.clone(), part.number))
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::DoneCheck;

    #[test]
    #[ignore = "system"]
    fn a_bind_within_one_file_system_is_seen_and_another_mount_is_not_taken_for_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        let (root, from, other) = (path("root"), path("from"), path("other"));
        let place = format!("{root}{from}");
        for made in [&from, &other, &place] {
            std::fs::create_dir_all(made).unwrap();
        }
        let action = bind(&root, &from, &[]);
        let Some(DoneCheck::Succeeds(check)) = &action.check else { panic!("{action:?}") };
        let quoted = |command: &CommandLine| command.display();
        let (check, release) = (quoted(check), quoted(&action.release[0]));
        let ActionOperation::Run { commands } = &action.operation else { panic!("{action:?}") };
        let absent = format!("if {check}; then exit 9; fi");
        let script = format!(
            "set -ex; {absent}; {mount}; {check}; {release}; {absent}; \
             mount --bind {other} {place}; {absent}; {release}; findmnt --mountpoint {place}",
            mount = quoted(&commands[0])
        );
        let unshare = |script: &str| {
            let mut command = std::process::Command::new("unshare");
            command.args(["--user", "--map-root-user", "--mount", "sh", "-c", script]).output().unwrap()
        };
        if !testutils::skip::are_there(&["unshare", "mount", "findmnt"]) {
            return;
        }
        if !unshare("true").status.success() {
            return testutils::skip::skip("there are no user namespaces for us");
        }
        let ended = unshare(&script);
        assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    }
}
