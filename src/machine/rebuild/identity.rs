//! Adapts the configuration to differences from the captured machine: renamed and missing disks, and the machine's identity.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::{ActionOperation, CommandLine, PlanAction, RestoreStage};
use crate::rebuild::error::RebuildError;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::rewrite::Rewrite;
use crate::rebuild::stack::DeviceStack;

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    let needs = rebuild.mount_action_ids.clone();
    let mut add = |id: &str, title: &str, operation: ActionOperation| {
        rebuild.actions.push(step(id, title, operation, &needs));
    };
    add("skeleton", "create the mount points for virtual file systems", skeleton_operation(stack.root));
    if !rebuild.hardware.kept.is_empty() {
        // The next steps need /var/tmp, which may be on such a disk.
        let mount_points = rebuild.hardware.kept.iter().map(String::as_str);
        let mount_points =
            mount_points.chain(rebuild.hardware.is_on_surviving_fs("/var/tmp").then_some("/var/tmp"));
        let command =
            CommandLine::new(["mkdir", "-p"].into_iter().chain(mount_points)).with_chroot(stack.root);
        add("skeleton:kept", "create the mount points for the surviving disks", vec![command].into());
    }
    rewrite_tables(stack, &mut add);
    rewrite_resume_device(stack, &mut add);
    let values = subvolumes_by_name(stack);
    if !values.is_empty() {
        let (root, rewrite) = (stack.root.to_owned(), Rewrite::Field { field: 3, values });
        let operation = ActionOperation::RewriteFile { root, path: "/etc/fstab".into(), rewrite };
        add("fstab:subvolumes", "refer to subvolumes by path in /etc/fstab", operation);
    }
    change_identity(stack, &mut add)?;
    let selinux = stack.state.settings.selinux.as_ref();
    if selinux.is_some_and(|selinux| selinux.configured.as_deref() != Some("disabled")) {
        add(
            "relabel",
            "schedule SELinux relabelling for the first boot",
            write_file_operation(stack, "/.autorelabel", "", 0o644),
        );
    }
    Ok(())
}

/// A repeatable action that needs the file systems.
pub(super) fn step(id: &str, title: &str, operation: ActionOperation, needs: &[String]) -> PlanAction {
    PlanAction { needs: needs.to_vec(), ..PlanAction::new(id, title, RestoreStage::Boot, operation) }
}

pub(super) fn write_file_operation(
    stack: &DeviceStack<'_>,
    path: &str,
    contents: &str,
    mode: u32,
) -> ActionOperation {
    ActionOperation::WriteFile {
        root: stack.root.to_owned(),
        path: path.to_owned(),
        contents: contents.to_owned(),
        mode,
    }
}

fn skeleton_operation(root: &str) -> ActionOperation {
    let below = |names: &[&str]| names.iter().map(|name| format!("{root}/{name}")).collect::<Vec<_>>();
    let create_dirs = |mode: &str, names: &[&str]| {
        let prefix = ["install", "-d", "-m", mode].map(str::to_owned);
        CommandLine::new(prefix.into_iter().chain(below(names)))
    };
    ActionOperation::Run {
        commands: vec![create_dirs("755", &["dev", "proc", "sys", "run"]), create_dirs("1777", &["tmp"])],
    }
}

/// Updates fstab and crypttab: kernel names become UUIDs, and entries for missing devices are disabled.
fn rewrite_tables(stack: &DeviceStack<'_>, add: &mut impl FnMut(&str, &str, ActionOperation)) {
    let storage = stack.storage();
    let fstab = storage.fstab.iter().map(|entry| (entry.source.as_str(), entry.device.as_deref()));
    let crypttab = storage.crypttab.iter().map(|entry| (entry.source.as_str(), entry.device.as_deref()));
    let tables = [("fstab", 0, fstab.collect::<Vec<_>>()), ("crypttab", 1, crypttab.collect())];
    for (name, field, entries) in tables {
        let mut values = BTreeMap::new();
        let mut omitted = BTreeSet::new();
        for (source, key) in entries {
            let Some(key) = key else { continue };
            match (stack.is_rebuilt(key) || stack.has_survived(key), uuid_of(stack, key)) {
                (false, _) => drop(omitted.insert(source.to_owned())),
                (true, Some(uuid)) if is_hardware_dependent(source) => {
                    values.insert(source.to_owned(), format!("UUID={uuid}"));
                }
                (true, _) => {}
            }
        }
        let path = format!("/etc/{name}");
        let rewrite = |rewrite| ActionOperation::RewriteFile {
            root: stack.root.to_owned(),
            path: path.clone(),
            rewrite,
        };
        if !values.is_empty() {
            let title = format!("refer to disks by UUID in {path}");
            add(name, &title, rewrite(Rewrite::Field { field, values }));
        }
        if !omitted.is_empty() {
            let title = format!("disable the entries for omitted disks in {path}");
            add(&format!("{name}:left-out"), &title, rewrite(Rewrite::Disable { field, values: omitted }));
        }
    }
}

/// Booting waits for the resume swap device. If fstab uses its kernel name, these files may too.
fn rewrite_resume_device(stack: &DeviceStack<'_>, add: &mut impl FnMut(&str, &str, ActionOperation)) {
    let swaps = stack
        .storage()
        .fstab
        .iter()
        .filter(|entry| entry.fs_type == "swap" && is_hardware_dependent(&entry.source));
    let words = BTreeMap::from_iter(swaps.filter_map(|entry| {
        Some((entry.source.clone(), format!("UUID={}", uuid_of(stack, entry.device.as_ref()?)?)))
    }));
    for path in
        ["/etc/initramfs-tools/conf.d/resume", "/etc/default/grub"].into_iter().filter(|_| !words.is_empty())
    {
        let rewrite = Rewrite::Words { words: words.clone(), ignore_case: false };
        let operation =
            ActionOperation::RewriteFile { root: stack.root.to_owned(), path: path.into(), rewrite };
        add(&format!("resume:{path}"), &format!("refer to swap by UUID in {path}"), operation);
    }
}

/// Old and new options of the entries in fstab that have `subvolid`, because recreated subvolumes get other ids.
fn subvolumes_by_name(stack: &DeviceStack<'_>) -> BTreeMap<String, String> {
    let (storage, mut values) = (stack.storage(), BTreeMap::new());
    for entry in &storage.fstab {
        let mut options = entry.options.clone();
        options.retain(|option| !option.starts_with("subvolid=") || option == "subvolid=5");
        if options.len() == entry.options.len() {
            continue;
        }
        if !options.iter().any(|option| option.starts_with("subvol=")) {
            let Some(mount) = storage.mounts.iter().rfind(|mount| mount.target == entry.target) else {
                continue;
            };
            options.push(format!("subvol={}", mount.fs_root.replace(' ', "\\040")));
        }
        values.insert(entry.options.join(","), options.join(","));
    }
    values
}

/// True if a name depends on the hardware. Names given by LVM, LUKS and md are restored.
fn is_hardware_dependent(source: &str) -> bool {
    let stable =
        ["/dev/mapper/", "/dev/md", "/dev/disk/by-uuid/", "/dev/disk/by-label/", "/dev/disk/by-part"];
    let is_volume = |path: &str| path.strip_prefix("/dev/").is_some_and(|rest| rest.contains('/'));
    source.starts_with("/dev/disk/by-id/")
        || source.starts_with("/dev/disk/by-path/")
        || (source.starts_with("/dev/")
            && !stable.iter().any(|prefix| source.starts_with(prefix))
            && !is_volume(source))
}

pub(super) fn uuid_of<'a>(stack: &DeviceStack<'a>, key: &str) -> Option<&'a str> {
    stack.storage().device(key)?.uuid()
}

/// Changes host name, machine id and SSH keys, if requested.
fn change_identity(
    stack: &DeviceStack<'_>,
    add: &mut impl FnMut(&str, &str, ActionOperation),
) -> Result<(), RebuildError> {
    let identity = &stack.options.identity;
    if let Some(new) = &identity.host_name {
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
        if new.is_empty() || new.starts_with('-') || !new.chars().all(is_name_char) {
            return Err(RebuildError::InvalidName { what: "host name", name: new.clone() });
        }
        add(
            "host-name",
            &format!("set the host name to {new}"),
            write_file_operation(stack, "/etc/hostname", &format!("{new}\n"), 0o644),
        );
        let old = stack.state.host.name.clone();
        if !old.is_empty() {
            let rewrite = Rewrite::Words { words: [(old, new.clone())].into(), ignore_case: false };
            let (root, path) = (stack.root.to_owned(), "/etc/hosts".to_owned());
            add(
                "hosts",
                "update the host name in /etc/hosts",
                ActionOperation::RewriteFile { root, path, rewrite },
            );
        }
    }
    if identity.new_machine_id {
        // An empty file makes the first boot create an id; a missing file would also start first-time setup.
        add(
            "machine-id",
            "generate a new machine-id at the first boot",
            write_file_operation(stack, "/etc/machine-id", "", 0o444),
        );
        let script = "test -L \"$0\" || rm -f \"$0\"";
        let path = format!("{}/var/lib/dbus/machine-id", stack.root);
        let commands = vec![CommandLine::new(["sh", "-c", script, &path])];
        add("machine-id:dbus", "make D-Bus use the new machine-id", commands.into());
    }
    if identity.new_ssh_host_keys {
        let script = "rm -f /etc/ssh/ssh_host_*; ssh-keygen -A";
        let commands = vec![CommandLine::new(["sh", "-c", script]).with_chroot(stack.root)];
        add("ssh-host-keys", "generate new SSH host keys", commands.into());
    }
    Ok(())
}
