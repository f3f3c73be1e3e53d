//! Recreates layers above partitions, parents first: md arrays, LUKS containers, volume groups.
//!
//! Each layer is created once. Activation does not persist, so every run that needs a layer repeats it.

use crate::action::{CommandLine, DoneCheck, PlanAction, StdinSource};
use crate::model::DIRECTORY;
use crate::model::storage::content::{DeviceContent, Luks};
use crate::model::storage::{CryptMapping, DeviceKind, Raid, StorageDevice};
use crate::rebuild::actions::{activation, creation, guarded_command};
use crate::rebuild::error::RebuildError;
use crate::rebuild::lvm;
use crate::rebuild::request::RebuildPlan;
use crate::rebuild::stack::DeviceStack;
use crate::script;

pub(super) fn plan(stack: &DeviceStack<'_>, rebuild: &mut RebuildPlan) -> Result<(), RebuildError> {
    let mut groups: Vec<&str> = Vec::new();
    for device in stack.devices() {
        match &device.kind {
            DeviceKind::Raid(raid) => rebuild.actions.extend(raid_actions(stack, device, raid)?),
            DeviceKind::Opened(opened) => {
                let parent = device.parents.first().and_then(|key| stack.storage().device(key));
                let Some((parent, DeviceContent::Luks(luks))) =
                    parent.and_then(|below| Some((below, below.content.as_ref()?)))
                else {
                    return Err(unsupported(device, "a dm-crypt mapping without a LUKS header"));
                };
                rebuild.actions.extend(luks_actions(stack, parent, luks, opened, &mut rebuild.warnings));
            }
            // Create a group on reaching its first volume, when all its physical volumes are planned.
            DeviceKind::Volume(volume) if !groups.contains(&volume.group.as_str()) => {
                groups.push(&volume.group);
                rebuild.actions.extend(lvm::group_actions(stack, &volume.group)?);
            }
            DeviceKind::Other { name } => {
                return Err(unsupported(device, &format!("a device of type {name}")));
            }
            _ => {}
        }
    }
    Ok(())
}

fn unsupported(device: &StorageDevice, what: &str) -> RebuildError {
    RebuildError::Unsupported { device: device.name.clone(), what: what.to_owned() }
}

// The scripts below compare resolved paths. `readlink` prints nothing if the parent directory is missing, so
// they fall back to the plain path; otherwise two missing paths would compare equal.

/// Tests that array `$0` has UUID `$1` and uses only the listed devices: the old disks may be attached.
const IS_ASSEMBLED_SCRIPT: &str = script!("layers/assembled.sh").trim_ascii();
/// Whether the mapping `$0` is open, and belongs to the device `$1`.
const IS_OPEN_SCRIPT: &str = script!("layers/opened.sh").trim_ascii();

fn raid_actions(
    stack: &DeviceStack<'_>,
    device: &StorageDevice,
    raid: &Raid,
) -> Result<[PlanAction; 2], RebuildError> {
    if !raid.level.starts_with("raid") && raid.level != "linear" {
        return Err(unsupported(device, &format!("an array with RAID level {}", raid.level)));
    }
    let name = device.name.as_str();
    let mut argv: Vec<String> = ["mdadm", "--create", name, "--run", "--force"].map(Into::into).to_vec();
    let mut option = |option: &str, value: &str| argv.push(format!("--{option}={value}"));
    option("level", &raid.level);
    option("metadata", if raid.metadata.is_empty() { "default" } else { &raid.metadata });
    option("uuid", &raid.uuid);
    option("raid-devices", &raid.devices.to_string());
    if raid.chunk_bytes > 0 {
        option("chunk", &format!("{}K", raid.chunk_bytes >> 10));
    }
    if let Some(name) = raid.name.as_deref() {
        // mdadm prints `HOST:NAME`, but takes the two parts as separate options.
        let (host, array_name) = name.split_once(':').unwrap_or(("any", name));
        option("homehost", host);
        option("name", array_name);
    }
    // mdadm prints `-unknown-` for a RAID 0 array that needs no layout.
    if let Some(layout) = raid.layout.as_deref().filter(|name| raid.level != "raid1" && *name != "-unknown-")
    {
        option("layout", &layout_option(device, layout)?);
    }
    // mdadm 4.2 refuses even `none` for these.
    if !["raid0", "linear"].contains(&raid.level.as_str()) {
        option("bitmap", raid.bitmap.as_deref().filter(|bitmap| *bitmap == "internal").unwrap_or("none"));
    }
    if stack.targets_only_images() && raid.level == "raid1" {
        // The initial sync would copy one empty image to the other, and so allocate all of its blocks.
        argv.push("--assume-clean".into());
    }
    let mut needs = Vec::new();
    let mut slots = vec!["missing".to_owned(); raid.devices as usize];
    let mut spares = Vec::new();
    for (index, key) in device.parents.iter().enumerate() {
        let Some(member) = stack.storage().device(key).filter(|_| stack.is_rebuilt(key)) else { continue };
        needs.push(stack.ready_action_id(key));
        let role = raid.members.iter().find(|member| member.device == *key).map(|member| member.role);
        match role.unwrap_or(Some(index as u32)).and_then(|role| slots.get_mut(role as usize)) {
            Some(slot) => *slot = stack.node(member),
            None => spares.push(stack.node(member)),
        }
    }
    if !spares.is_empty() {
        argv.push(format!("--spare-devices={}", spares.len()));
    }
    let members = slots.iter().filter(|slot| *slot != "missing").chain(&spares).cloned();
    let members: Vec<String> = members.collect();
    let check_args: Vec<&str> =
        [name, &raid.uuid].into_iter().chain(members.iter().map(String::as_str)).collect();
    argv.extend(slots);
    argv.extend(spares);
    let exists = DoneCheck::Succeeds(guarded_command(IS_ASSEMBLED_SCRIPT, "", &check_args));
    let title = format!("create the {} array {name}", raid.level);
    let create = PlanAction {
        check: Some(exists.clone()),
        needs,
        ..creation(stack, device, format!("raid:{name}"), title, vec![CommandLine::new(argv)])
    };
    let uuid = format!("--uuid={}", raid.uuid);
    let assemble =
        ["mdadm", "--assemble", "--run", name, &uuid].into_iter().chain(check_args[2..].iter().copied());
    let (id, title) = (format!("assemble:{name}"), format!("assemble the array {name}"));
    let assemble = PlanAction {
        check: Some(exists),
        release: vec![guarded_command(IS_ASSEMBLED_SCRIPT, "mdadm --stop \"$0\"", &check_args)],
        ..activation(id, title, &create, vec![CommandLine::new(assemble)])
    };
    Ok([create, assemble])
}

/// Converts a layout from the form that mdadm prints, such as `near=2`, to the form that it accepts, `n2`.
fn layout_option(device: &StorageDevice, layout: &str) -> Result<String, RebuildError> {
    match layout.split_once('=') {
        Some((kind @ ("near" | "far" | "offset"), copies)) if copies.parse::<u8>().is_ok() => {
            Ok(format!("{}{copies}", &kind[..1]))
        }
        None if !layout.contains(' ') => Ok(layout.to_owned()),
        _ => Err(unsupported(device, &format!("an array with the layout {layout}"))),
    }
}

fn luks_actions(
    stack: &DeviceStack<'_>,
    parent: &StorageDevice,
    luks: &Luks,
    mapping: &CryptMapping,
    warnings: &mut Vec<String>,
) -> [PlanAction; 2] {
    let (name, node) = (mapping.name.as_str(), stack.node(parent));
    let secret = format!("luks-{name}");
    let commands = match &luks.header_file {
        Some(file) => restore_header(&node, &luks.uuid, &format!("{DIRECTORY}/{file}")),
        None => {
            warnings.push(format!(
                "the LUKS container {name} gets a new key, unlocked by the passphrase that you enter; its \
                 other key slots and tokens are not restored"
            ));
            vec![CommandLine {
                stdin: StdinSource::Secret(secret.clone()),
                ..format_luks(&node, luks, stack.sector_bytes(&parent.key))
            }]
        }
    };
    let uuid = CommandLine::new(["cryptsetup", "luksUUID", &node]);
    let (id, title) = (format!("luks:{name}"), format!("create the LUKS container {name}"));
    let create = PlanAction {
        check: Some(DoneCheck::Prints { command: uuid, text: luks.uuid.clone() }),
        needs: vec![stack.ready_action_id(&parent.key)],
        ..creation(stack, parent, id, title, commands)
    };
    let open = CommandLine::new(["cryptsetup", "open", "--key-file=-", &node, name]);
    let open = CommandLine { stdin: StdinSource::Secret(secret), ..open };
    let (id, title) = (format!("open:{name}"), format!("open the LUKS container {name}"));
    let open = PlanAction {
        check: Some(DoneCheck::Succeeds(guarded_command(IS_OPEN_SCRIPT, "", &[name, &node]))),
        release: vec![guarded_command(IS_OPEN_SCRIPT, "cryptsetup close \"$0\"", &[name, &node])],
        ..activation(id, title, &create, vec![open])
    };
    [create, open]
}

/// Restores the header through a private temporary file, because cryptsetup cannot read it from a pipe.
fn restore_header(node: &str, uuid: &str, entry: &str) -> Vec<CommandLine> {
    let file = format!("/run/lifeboat-luks-{uuid}");
    let save = CommandLine::new(["sh", "-c", "umask 077 && cat > \"$0\"", &file]);
    vec![
        CommandLine { stdin: StdinSource::Entry(entry.to_owned()), ..save },
        CommandLine::new([
            "cryptsetup",
            "luksHeaderRestore",
            "--batch-mode",
            "--header-backup-file",
            &file,
            node,
        ]),
        CommandLine::new(["rm", "-f", &file]),
    ]
}

fn format_luks(node: &str, luks: &Luks, sector_bytes: u32) -> CommandLine {
    let mut argv: Vec<String> =
        ["cryptsetup", "luksFormat", "--batch-mode", "--key-file=-"].map(Into::into).to_vec();
    let mut option = |option: &str, value: Option<String>| {
        argv.extend(value.map(|value| format!("--{option}={value}")));
    };
    option("type", Some(format!("luks{}", luks.version)));
    option("uuid", Some(luks.uuid.clone()));
    option("cipher", luks.cipher.clone());
    option("key-size", luks.key_bits.map(|bits| bits.to_string()));
    option("hash", luks.hash.clone());
    if luks.version == 2 {
        option("label", luks.label.clone());
        option("subsystem", luks.subsystem.clone());
        option("sector-size", luks.sector_bytes.map(|bytes| bytes.max(sector_bytes).to_string()));
        // GRUB may have to unlock the container, and does not support the default KDF of newer tools.
        option("pbkdf", luks.slots.first().and_then(|slot| slot.kdf.clone()));
    }
    argv.push(node.to_owned());
    CommandLine::new(argv)
}
