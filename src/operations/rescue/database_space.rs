//! Checks a rescue's dumps against the free space of this machine's database servers.
//!
//! A loaded database may be smaller than its dump, or many times larger. An estimate must not block a
//! recovery, so lack of space is only a warning. The data directory is assumed to be the same as on the lost
//! server.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use context::Context;
use context::exit::Failure;
use engine::repo::snapshot::choose::SnapshotList;
use engine::sys::space::free;
use engine::text::{escape, format};
use machine::action::task::LoadTask;
use recovery::plan::artefact::BuiltPlan;
use recovery::plan::environment::{LOAD_EXPANSION_FACTOR, nearest_existing_dir};
use recovery::rescue::state::{DumpKey, dump_key_of, loaded_dumps};

use crate::rescue::show::total_space;

/// Reports, per file system, the space that the databases need and the space left after restoring files.
pub(crate) fn report_space(
    plans: &[&BuiltPlan],
    snapshot_list: &SnapshotList,
    context: &Context,
) -> Result<(), Failure> {
    let steps =
        plans.iter().flat_map(|plan| &plan.content.steps).filter(|step| step.performs(&LoadTask::Preflight));
    let dumps: BTreeSet<DumpKey> = steps.filter_map(dump_key_of).collect();
    let mut by_device = BTreeMap::new();
    for (id, name) in dumps.difference(&loaded_dumps(&context.state_dir()?)) {
        let mut attachments =
            snapshot_list.snapshots.iter().filter(|one| one.id == *id).flat_map(|one| &one.attachments);
        let Some(dump) = attachments.find(|dump| dump.name == *name) else { continue };
        let host = dump.details.get("host").map_or("localhost", String::as_str);
        let is_localhost = host.starts_with('/') || ["localhost", "127.0.0.1", "::1"].contains(&host);
        let data_dir = dump
            .details
            .get("data_directory")
            .filter(|_| is_localhost)
            .map(|dir| nearest_existing_dir(dir.as_ref()));
        let Some((free_space, data_dir)) = data_dir.and_then(|place| Some((free(&place).ok()?, place)))
        else {
            context
                .output
                .note(&format!("cannot check the free space for the database {}", escape::text(name)));
            continue;
        };
        let (_, _, needed) =
            by_device.entry(free_space.device).or_insert((data_dir, free_space.free_bytes, 0u64));
        *needed += LOAD_EXPANSION_FACTOR * dump.files.iter().map(|file| file.bytes).sum::<u64>();
    }
    for (device, (data_dir, free_bytes, needed_bytes)) in by_device {
        let is_shared = |place: &str| free(Path::new(place)).is_ok_and(|room| room.device == device);
        let files = total_space(plans).into_iter().filter(|space| is_shared(&space.place));
        let remaining_bytes = free_bytes.saturating_sub(files.map(|space| space.needed_bytes).sum());
        let text = format!(
            "databases need about {} in {}, and {} are left for them",
            format::size(needed_bytes),
            escape::path(&data_dir),
            format::size(remaining_bytes)
        );
        if needed_bytes <= remaining_bytes {
            context.output.note(&text);
        } else {
            context.output.warn(&format!("{text}: free up space first, or the server may fill its disk"));
        }
    }
    Ok(())
}
