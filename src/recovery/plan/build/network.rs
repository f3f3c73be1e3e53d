//! Reads what a plan would restore of a machine's network settings, for `machine::rebuild::network` to decide.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use engine::repo::snapshot::Snapshot;
use engine::restore::options::literal_pattern;
use machine::action::{ActionOperation, PlanAction};
use machine::capture;
use machine::model::SystemState;
use machine::rebuild::hardware::HardwareComparison;
use machine::rebuild::network::{NetworkChoice, mentions};
use machine::rebuild::running_network::{
    INTERFACE_PATHS, PROFILE_DIRECTORY, RELATED_PATHS, RunningNetwork, UNIT_PREFIXES, is_wired_profile,
    rename_interfaces,
};

use crate::plan::build::BuildContext;
use crate::plan::build::restored::RestoredFiles;
use crate::plan::error::PlanError;
use crate::plan::file::model::PlanFile;
use crate::plan::hardware::network_interfaces;

const SETTINGS_DIRECTORIES: [&str; 2] = ["/etc", "/usr/local/etc"];
/// Files that only record the past, or that the rebuild makes cloud-init ignore.
const UNUSED_PREFIXES: [&str; 4] = ["/etc/.git/", "/etc/lvm/", "/etc/cloud/", "/etc/ssh/ssh_known_hosts"];
/// The files that decide whether anybody can log in.
const ACCESS_PREFIXES: [&str; 7] = [
    "/etc/ssh/sshd_config",
    "/etc/systemd/system/ssh",
    "/etc/nftables",
    "/etc/iptables/",
    "/etc/sysconfig/iptables",
    "/etc/ufw/user",
    "/etc/firewalld/zones/",
];

/// The files that set addresses or resolvers, by path. One that is not UTF-8 cannot be rewritten.
pub(crate) fn network_files(restored: &RestoredFiles<'_>) -> BTreeMap<String, String> {
    let tops = INTERFACE_PATHS.into_iter().chain([PROFILE_DIRECTORY, "/etc/resolv.conf"]);
    tops.flat_map(|top| restored.texts_below(top))
        .filter(|(_, text)| !text.contains(char::REPLACEMENT_CHARACTER))
        .collect()
}

pub(crate) fn choice(file: &PlanFile) -> Option<NetworkChoice> {
    file.target.network.as_deref().and_then(NetworkChoice::parse)
}

/// Decides about the network of the running system, onto which the machine with `state` is restored. Returns the patterns
/// of the files that it keeps, if it keeps its own settings.
pub(crate) fn plan_running_system(
    context: &BuildContext<'_>,
    restored: &RestoredFiles<'_>,
    state: Option<&SystemState>,
    (hardware, actions): (&mut HardwareComparison, &mut Vec<PlanAction>),
) -> Result<Option<Vec<String>>, PlanError> {
    let profiles = restored.texts_below(PROFILE_DIRECTORY).filter(|(_, text)| is_wired_profile(text));
    let mut paths =
        Vec::from_iter(INTERFACE_PATHS.into_iter().filter(|path| restored.has(path)).map(str::to_owned));
    paths.extend(profiles.map(|(path, _)| path));
    if paths.is_empty() && state.is_none() {
        return Ok(None);
    }
    let own_id = context.indexed.repository().machine_id();
    let is_own = |snapshot: &Snapshot| {
        snapshot.machine.as_ref().zip(own_id.as_ref()).is_some_and(|(one, own)| one.has_identity(own))
    };
    let (old, restores_files) = (state.map(|state| &state.network), !paths.is_empty());
    let present = capture::network_summary(context.interrupt);
    // Without `ip`, the kernel still shows whether there is any route.
    let has_routes = || fs::read_to_string("/proc/net/route").is_ok_and(|table| table.lines().count() > 1);
    let running = RunningNetwork {
        old,
        present: Some(&present).filter(|present| !present.interfaces.is_empty() || !has_routes()),
        restores_files,
        is_same_machine: restored.parts.iter().all(|(.., snapshot)| is_own(snapshot)),
        choice: choice(context.file),
    };
    if running.decide(hardware) == NetworkChoice::Present {
        paths.extend(RELATED_PATHS.into_iter().filter(|path| restored.has(path)).map(str::to_owned));
        let units = UNIT_PREFIXES.map(|prefix| format!("/etc/systemd/system/**/{prefix}*"));
        let units = units.into_iter().filter(|_| restored.has("/etc/systemd/system"));
        let patterns = paths.iter().map(literal_pattern).chain(units).collect();
        hardware.kept_files = paths;
        return Ok(Some(patterns));
    }
    let Some(old) = old.filter(|_| restores_files) else { return Ok(None) };
    let renames = rename_interfaces(old, &network_interfaces(context.interrupt), hardware);
    actions.extend(
        renames
            .map_err(|error| PlanError::Component { component: "services".into(), why: error.to_string() })?,
    );
    Ok(None)
}

/// Lists the restored files that will name an address which the machine no longer has.
pub(crate) fn report_stale_files(
    restored: &RestoredFiles<'_>,
    actions: &[PlanAction],
    hardware: &mut HardwareComparison,
) {
    let comparisons = &hardware.network;
    let addresses = Vec::from_iter(comparisons.iter().flat_map(|one| one.lost_addresses()));
    // A rebuild gives the interfaces their old names, but an installed system keeps its own.
    let interfaces = comparisons.iter().filter(|_| !hardware.kept_files.is_empty());
    let interfaces =
        interfaces.filter_map(|one| Some((&one.old.as_ref()?.interface, &one.present.as_ref()?.interface)));
    let interfaces =
        Vec::from_iter(interfaces.filter(|(old, present)| old != present).map(|(old, _)| old.as_str()));
    if addresses.is_empty() && interfaces.is_empty() {
        return;
    }
    let mut files = BTreeMap::from_iter(
        SETTINGS_DIRECTORIES.into_iter().flat_map(|top| restored.below(top.as_ref(), usize::MAX)),
    );
    let is_of_compose = |path: &Path| {
        path.ends_with(".env") || path.extension().is_some_and(|end| end == "yml" || end == "yaml")
    };
    for source in restored.parts.iter().flat_map(|(component, ..)| &component.paths) {
        files.extend(restored.below(source, 1).into_iter().filter(|(path, _)| is_of_compose(path)));
    }
    files.retain(|path, _| hardware.kept_files.iter().all(|kept| !path.starts_with(kept)));
    let (mut stale, mut barriers) = (Vec::new(), BTreeSet::new());
    for (path, mut text) in
        restored.texts(files).filter(|(path, _)| !UNUSED_PREFIXES.iter().any(|start| path.starts_with(start)))
    {
        for action in actions {
            if let ActionOperation::RewriteFile { path: rewritten, rewrite, .. } = &action.operation
                && *rewritten == path
            {
                text = String::from_utf8_lossy(&rewrite.apply(text.as_bytes())).into_owned();
            }
        }
        if ACCESS_PREFIXES.iter().any(|start| path.starts_with(start)) {
            let word = addresses.iter().chain(&interfaces).find(|word| mentions(&text, word));
            barriers.extend(word.map(|word| {
                format!("{path} still names {word}, which may lock you out: edit it before rebooting")
            }));
        }
        stale.extend(addresses.iter().any(|address| mentions(&text, address)).then_some(path));
    }
    if !stale.is_empty() {
        let remark =
            format!("edit these files, which still name {}: {}", addresses.join(" or "), stale.join(", "));
        hardware.remarks.push(remark);
    }
    hardware.lacks.extend(barriers);
    hardware.stale_files = stale;
}
