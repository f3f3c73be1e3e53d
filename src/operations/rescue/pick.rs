//! `rescue --to-disk ask`: lets the user pick the backup, the new disks, the interfaces and the network settings. Only an
//! empty disk is ever proposed.

use std::collections::BTreeSet;
use std::time::Duration;

use context::Context;
use context::exit::Failure;
use engine::base::period;
use engine::base::time::Timestamp;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::{SnapshotList, host_of};
use engine::sys::disk::{self, DiskInfo};
use engine::text::{escape, format};
use machine::model::SystemState;
use machine::model::storage::StorageLayout;
use machine::rebuild::hardware::TargetInterface;
use machine::rebuild::interfaces::{match_interfaces, used_interfaces};
use machine::rebuild::network::{NetworkChoice, NetworkComparison};
use machine::rebuild::survivors;
use recovery::boot_image::is_image;
use recovery::plan::disks::signatures;
use recovery::plan::file::model::{DiskSpec, InterfaceSpec};
use recovery::plan::hardware;
use recovery::rescue::components::is_selected;
use recovery::rescue::disks::{is_full_system, mapping};

use crate::rescue::screen;

const NONE: &str = "none";
const WITHOUT_TERMINAL: &str = "specify the disks with --to-disk";
const BACKUPS_PER_PAGE: usize = 12;

/// A time for `--before` that selects `snapshot`, and not the `next` one.
pub(crate) fn time_between(snapshot: &Snapshot, next: &Snapshot) -> Timestamp {
    let latest = snapshot.finished.max(Timestamp { seconds: next.time.seconds - 1, nanos: 0 });
    // The store's clock may be a little ahead. But the WAL of a database must not be replayed into an attack.
    latest.min(snapshot.finished.plus(Duration::from_secs(300)))
}

/// Lists the backups from which the machine can be rebuilt, and returns the time for `--before`; `None` for the newest.
pub(crate) fn prompt_backup(
    names: &[String],
    list: &SnapshotList,
    context: &Context,
) -> Result<Option<Timestamp>, Failure> {
    let is_named = |one: &Snapshot| names.is_empty() || names.iter().any(|name| is_selected(name, one));
    let backups =
        Vec::from_iter(list.snapshots.iter().rev().filter(|one| is_named(one) && is_full_system(one)));
    // Without exactly one host, the rescue is refused with the reason.
    let hosts = Vec::from_iter(BTreeSet::from_iter(backups.iter().map(|one| host_of(one))));
    let [host] = hosts.as_slice() else { return Ok(None) };
    let now = context.clock.now();
    let rows = Vec::from_iter(backups.iter().enumerate().map(|(at, one)| backup_row(at + 1, one, now)));
    let mut pages = rows.chunks(BACKUPS_PER_PAGE).cycle();
    let more = if rows.len() > BACKUPS_PER_PAGE { ", or `more` for the next page" } else { "" };
    let mut answer = "more".to_owned();
    loop {
        match (answer.as_str(), answer.parse::<usize>(), period::parse(&answer, now)) {
            ("" | "1", ..) => return Ok(None),
            ("more", ..) => {
                let (page, output) = (pages.next().unwrap_or_default(), &context.output);
                let table = screen::table(
                    "#NO.  BACKUP OF  #AGE  #SIZE  NOTE",
                    page,
                    output.width,
                    output.error_style,
                );
                output.log(&format!("\n{} has these backups:\n{table}", escape::text(host)));
            }
            (_, Ok(number), _) if (2..=backups.len()).contains(&number) => {
                return Ok(Some(time_between(backups[number - 1], backups[number - 2])));
            }
            (_, Err(_), Ok(period)) => return Ok(Some(period.last)),
            _ => context.output.warn(&format!("answer with a number from 1 to {}, or a time", backups.len())),
        }
        let question = format!(
            "Type a number, a time such as 2026-03-01 14:00{more}.\n\
             After an attack, take one from before it. Which backup (Enter: 1)? "
        );
        answer = context.output.prompt(&question, WITHOUT_TERMINAL)?;
    }
}

fn backup_row(number: usize, snapshot: &Snapshot, now: Timestamp) -> Vec<String> {
    let age = Duration::from_secs(now.seconds.saturating_sub(snapshot.time.seconds).max(0) as u64);
    let notes = [
        (snapshot.statistics.suspicion.is_some(), "mass change"),
        (snapshot.faults > 0 || !snapshot.missing.is_empty(), "partial"),
    ];
    vec![
        number.to_string(),
        format::timestamp(snapshot.time),
        format::duration(age),
        format::size(snapshot.statistics.total_bytes),
        Vec::from_iter(notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| *note)).join(", "),
    ]
}

/// Whether the old and the present settings of an interface differ, so that there is something to choose.
pub(crate) fn has_network_choice(comparison: &NetworkComparison) -> bool {
    comparison.old.as_ref().zip(comparison.present.as_ref()).is_some_and(|(old, present)| {
        let is_leased = old.lease.is_some() && present.lease.is_some();
        !is_leased && (old.address(), old.gateway()) != (present.address(), present.gateway())
    })
}

/// Asks which network settings the machine gets; `None` if the user accepts those that `comparison` uses.
pub(crate) fn prompt_network(
    comparison: &NetworkComparison,
    context: &Context,
) -> Result<Option<String>, Failure> {
    let [old, present] = NetworkChoice::NAMES;
    let default = if comparison.uses == NetworkChoice::Old { old } else { present };
    let question = "Which network settings does it get, old or present";
    let answer = prompt_choice(question, default, &NetworkChoice::NAMES, context)?;
    Ok(Some(answer).filter(|answer| answer != default))
}

/// Asks until the answer is the default or one of `others`.
fn prompt_choice(
    question: &str,
    default: &str,
    others: &[&str],
    context: &Context,
) -> Result<String, Failure> {
    loop {
        let prompt = format!("{} (Enter: {default})? ", escape::text(question));
        match context.output.prompt(&prompt, WITHOUT_TERMINAL)?.trim().trim_start_matches("/dev/") {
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
    let (mut rows, mut free) = (Vec::new(), Vec::new());
    for disk in disk::disks()?.into_iter().filter(|disk| !disk.is_read_only && !is_image(disk.path.as_ref()))
    {
        let is_free = disk.is_unused().unwrap_or(false);
        let contents = if is_free { signatures(&disk)?.join(", ") } else { "in use".into() };
        let shown = if contents.is_empty() { "nothing" } else { &contents };
        let identity =
            Vec::from_iter(disk.model.iter().chain(&disk.serial).map(|text| text.trim())).join(", ");
        rows.push(vec![disk.name.clone(), format::size(disk.size_bytes), identity, shown.to_owned()]);
        free.extend(is_free.then_some((disk, contents.is_empty())));
    }
    let output = &context.output;
    let table = screen::table("DISK  #SIZE  MODEL, SERIAL  HOLDS", &rows, output.width, output.error_style);
    screen::page(&format!("\n{table}"), 3, context)?;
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
            .hint("type the name of a disk; if it is not listed, its driver is missing, or its RAID controller has no volume"));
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
