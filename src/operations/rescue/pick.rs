//! `rescue --to-disk ask`: lets the user pick the new disks and network interfaces. Only an empty disk is ever
//! proposed.

use std::collections::BTreeSet;

use context::Context;
use context::exit::Failure;
use engine::sys::disk::{self, DiskInfo};
use engine::text::table::TextTable;
use engine::text::{escape, format};
use machine::model::SystemState;
use machine::model::storage::StorageLayout;
use machine::rebuild::hardware::TargetInterface;
use machine::rebuild::interfaces::{match_interfaces, used_interfaces};
use machine::rebuild::survivors;
use recovery::boot_image::is_image;
use recovery::plan::disks::signatures;
use recovery::plan::file::model::{DiskSpec, InterfaceSpec};
use recovery::plan::hardware;
use recovery::rescue::disks::mapping;

const NONE: &str = "none";

/// Asks until the answer is the default or one of `others`.
fn prompt_choice(
    question: &str,
    default: &str,
    others: &[&str],
    context: &Context,
) -> Result<String, Failure> {
    loop {
        let prompt = format!("{} (Enter: {default})? ", escape::text(question));
        match context
            .output
            .prompt(&prompt, "specify the disks with --to-disk")?
            .trim()
            .trim_start_matches("/dev/")
        {
            "" => return Ok(default.to_owned()),
            typed if typed == default || others.contains(&typed) => return Ok(typed.to_owned()),
            _ => context.output.warn(&format!("answer with one of {}", others.join(", "))),
        }
    }
}

/// What the machine had mounted from the disk `key`.
fn mount_points<'a>(storage: &'a StorageLayout, key: &str) -> BTreeSet<&'a str> {
    let is_on_disk = |device: &String| storage.disks_below(device).iter().any(|disk| disk == key);
    storage
        .mounts
        .iter()
        .filter(|mount| mount.device.as_ref().is_some_and(is_on_disk))
        .map(|mount| mount.target.as_str())
        .collect()
}

/// Lists this machine's disks except the boot USB drive, and returns those that can be written to, each with whether it
/// is empty.
fn list_writable_disks(context: &Context) -> Result<Vec<(DiskInfo, bool)>, Failure> {
    let (mut table, mut free) = (TextTable::from_header("DISK  #SIZE  MODEL  SERIAL  HOLDS"), Vec::new());
    for disk in disk::disks()?.into_iter().filter(|disk| !disk.is_read_only && !is_image(disk.path.as_ref()))
    {
        let is_free = disk.is_unused().unwrap_or(false);
        let contents = if is_free { signatures(&disk)?.join(", ") } else { "in use".into() };
        let shown = if contents.is_empty() { "nothing" } else { &contents };
        let [model, serial] =
            [&disk.model, &disk.serial].map(|text| escape::text(text.as_deref().unwrap_or("-")));
        table.add_row([disk.name.as_str(), &format::size(disk.size_bytes), &model, &serial, shown]);
        free.extend(is_free.then_some((disk, contents.is_empty())));
    }
    context.output.log(table.render(None, context.output.style).trim_end());
    Ok(free)
}

fn names_of(disk: &DiskInfo) -> impl Iterator<Item = &str> {
    [disk.name.as_str()].into_iter().chain(disk.serial.as_deref())
}

/// A disk that contains data may be picked too: the plan asks for its name again before it is overwritten.
pub(crate) fn prompt_disks(state: &SystemState, context: &Context) -> Result<Vec<DiskSpec>, Failure> {
    let (storage, local_signatures, mut free) =
        (&state.storage, hardware::signatures(), list_writable_disks(context)?);
    let survivors =
        survivors::find(storage, &local_signatures, |disk| mount_points(storage, disk).contains("/"));
    let mut specs = Vec::new();
    for (old, _) in mapping::system_disks(state) {
        if free.is_empty() {
            break;
        }
        let empty = free.iter().filter(|(_, is_empty)| *is_empty).map(|(disk, _)| disk);
        let nearest = empty.min_by_key(|disk| disk.size_bytes.abs_diff(old.size_bytes));
        let has_survived = survivors::has_fully_survived(storage, &survivors, &old.key);
        let default =
            if has_survived { "keep the surviving disk" } else { nearest.map_or(NONE, |disk| &disk.name) };
        let names: Vec<&str> = free.iter().flat_map(|(disk, _)| names_of(disk)).chain([NONE]).collect();
        let mount_list = Vec::from_iter(mount_points(storage, &old.key)).join(" ");
        let question =
            format!("Which disk replaces {}, {}, with {mount_list}", old.name, format::size(old.size_bytes));
        let answer = prompt_choice(&question, default, &names, context)?;
        let chosen = free.iter().position(|(disk, _)| names_of(disk).any(|name| name == answer));
        specs.extend(chosen.map(|at| format!("{}={}", old.name, free.remove(at).0.path)));
    }
    if specs.is_empty() {
        return Err(Failure::usage("no disk was chosen")
            .hint("if a disk is not listed, its driver is missing, or its RAID controller has no volume"));
    }
    Ok(mapping::map_disks(state, &specs, None, true)?)
}

/// Prompts for interface mappings and adds them to `chosen` if several interfaces have a link, since the right one is
/// then uncertain.
pub(crate) fn prompt_interfaces(
    state: &SystemState,
    local_interfaces: &[TargetInterface],
    chosen: &mut Vec<InterfaceSpec>,
    context: &Context,
) -> Result<(), Failure> {
    for old in used_interfaces(&state.network) {
        let free: Vec<&TargetInterface> = local_interfaces
            .iter()
            .filter(|card| card.has_link != Some(false) && chosen.iter().all(|one| one.mac != card.mac))
            .collect();
        let is_decided = chosen.iter().any(|one| one.name == old.name)
            || local_interfaces.iter().any(|card| old.hardware_mac() == Some(&card.mac));
        if is_decided || free.len() < 2 {
            continue;
        }
        for interface in &free {
            context.output.log(
                format!("{}  {}  {}", interface.name, interface.mac, interface.subnets.join(" ")).trim_end(),
            );
        }
        let names: Vec<&str> = free.iter().map(|card| card.name.as_str()).collect();
        let best_match = match_interfaces(
            &state.network,
            local_interfaces,
            chosen.iter().map(|one| (&one.name, &one.mac)),
        )
        .remove(old.name.as_str());
        let default = best_match.as_ref().map_or(names[0], |card| &card.name);
        let address = old
            .addresses
            .first()
            .map(|address| format!(", with {}", address.with_prefix()))
            .unwrap_or_default();
        let answer = prompt_choice(
            &format!("Which network interface replaces {}{address}", old.name),
            default,
            &names,
            context,
        )?;
        chosen.push(mapping::parse_interface(state, &format!("{}={answer}", old.name), local_interfaces)?);
    }
    Ok(())
}
