//! Decides whether a disk may be overwritten. If in doubt, the answer is no.
//!
//! A disk is checked immediately before each step that overwrites a part of it. It must be the only disk with
//! the plan's identity; it must not be protected by the plan, or contain the running system, the repository
//! or lifeboat's own files; it must be writable, large enough and not in use in any namespace; and, unless
//! the plan says `wipe`, it must be empty. If any of this cannot be determined, the disk is not overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::disk::{self, DiskInfo, DiskUse};
use engine::sys::process;
use machine::action::{DiskIdentity, DiskLocation, SCRATCH_PREFIX, is_same_serial};
use machine::parse::lsblk::parse_blkid;
use machine::programs::PATH;
use serde::{Deserialize, Serialize};

use crate::plan::artefact::{PlanContent, PlanDisk};
use crate::plan::error::PlanError;

/// Timeout for probing a disk for signatures.
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);
/// The exit status of `blkid -p` if it finds nothing.
const NOTHING_FOUND: ExitReason = ExitReason::Exited(2);

/// The identity of a disk at the moment this run started to overwrite it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClaimedDisk {
    /// The disk's identity; empty for an image.
    pub identity: DiskIdentity,
    /// The boot id at the time. A disk without a serial number cannot be recognised after a reboot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<String>,
}

/// A disk, or an image, that is about to be overwritten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskToOverwrite {
    /// The name by which actions refer to the disk.
    pub name: String,
    pub device: String,
    /// The disk's identifying attributes; empty for an image.
    pub identity: DiskIdentity,
    pub size_bytes: u64,
    /// Descriptions of the data found on the disk; empty if it is blank.
    pub contents: Vec<String>,
    pub is_image: bool,
}

impl DiskToOverwrite {
    pub fn describe(&self) -> String {
        if self.is_image {
            format!("the image {}", self.device)
        } else {
            format!("{} ({})", self.device, self.identity)
        }
    }

    /// Whether `input` names exactly this disk, by device node, kernel name, serial number or WWN.
    pub fn is_named(&self, input: &str) -> bool {
        let input = input.trim();
        let matches = |own: &Option<String>, word: &str| {
            own.as_ref().is_some_and(|own| is_same_serial(own, input.strip_prefix(word).unwrap_or(input)))
        };
        !input.is_empty()
            && (input == self.device
                || input.strip_prefix("path:").or(input.strip_prefix("image:")) == Some(&self.device)
                || !self.is_image && Some(input) == self.device.strip_prefix("/dev/")
                || matches(&self.identity.serial, "serial:")
                || matches(&self.identity.wwn, "wwn:"))
    }
}

pub fn identity_of(disk: &DiskInfo) -> DiskIdentity {
    DiskIdentity {
        wwn: disk.wwn.clone(),
        serial: disk.serial.clone(),
        model: disk.model.clone(),
        path: Some(disk.path.clone()),
    }
}

/// Whether `wanted` identifies `disk`. A path may be any symlink to the device node.
pub(crate) fn matches_identity(wanted: &DiskIdentity, disk: &DiskInfo) -> bool {
    let node =
        |path: &String| std::fs::canonicalize(path).map_or(path.clone(), |node| node.display().to_string());
    DiskIdentity { path: wanted.path.as_ref().map(node), ..wanted.clone() }.identifies(&identity_of(disk))
}

pub fn find(wanted: &DiskIdentity) -> Result<DiskInfo, PlanError> {
    pick(wanted, &disk::disks().map_err(PlanError::Inspect)?)
}

/// Finds the disk with this identity, and checks that it is the one this run started to overwrite.
pub(crate) fn find_claimed(
    wanted: &DiskIdentity,
    claim: Option<&ClaimedDisk>,
) -> Result<DiskInfo, PlanError> {
    let disk = find(wanted)?;
    if let Some(claim) = claim {
        let current = identity_of(&disk);
        ensure_same_disk(wanted, claim, &current, process::boot_id().as_deref())
            .map_err(|why| PlanError::Refused { disk: current.to_string(), why })?;
    }
    Ok(disk)
}

/// Picks the disk in `disks` with this identity. Fails unless exactly one matches.
fn pick(wanted: &DiskIdentity, disks: &[DiskInfo]) -> Result<DiskInfo, PlanError> {
    let refused = |why: String| PlanError::Refused { disk: wanted.to_string(), why };
    let matches: Vec<&DiskInfo> = disks.iter().filter(|disk| matches_identity(wanted, disk)).collect();
    match matches.as_slice() {
        [one] => Ok((*one).clone()),
        [] => {
            let available: Vec<String> = disks.iter().map(|disk| identity_of(disk).to_string()).collect();
            Err(refused(format!(
                "no disk on this machine has this identity; available disks: {}",
                available.join("; ")
            )))
        }
        several => {
            let names: Vec<&str> = several.iter().map(|disk| disk.path.as_str()).collect();
            Err(refused(format!("{} all have this identity, so it is ambiguous", names.join(", "))))
        }
    }
}

/// Decides whether the target may be overwritten. `claim` is set if this run has already started to overwrite
/// it, in which case its contents are the run's own. `was_attached` means that this run attached the image but has
/// not written to it yet.
pub(crate) fn check_overwritable(
    content: &PlanContent,
    target: &PlanDisk,
    protected_paths: &[PathBuf],
    claim: Option<&ClaimedDisk>,
    was_attached: bool,
) -> Result<DiskToOverwrite, PlanError> {
    match &target.disk.place {
        DiskLocation::Image { path } => {
            check_image(&content.target.root, target, path, protected_paths, (claim.is_some(), was_attached))
        }
        DiskLocation::Device(identity) => check_device(content, target, identity, protected_paths, claim),
    }
}

/// Rejects a target that must not be overwritten even with confirmation: a disk that contains the running
/// system or a path in `protected_paths`, a disk in use outside `root`, or an image inside `protected_paths`. Used when a plan is
/// built or shown; `check_overwritable` checks again before anything is written.
pub fn ensure_unused(
    location: &DiskLocation,
    root: &str,
    protected_paths: &[PathBuf],
) -> Result<(), PlanError> {
    let identity = match location {
        DiskLocation::Image { path } => return ensure_outside(path, protected_paths),
        DiskLocation::Device(identity) => identity,
    };
    // A plan may be read on a machine other than its target.
    let Ok(disk) = find(identity) else { return Ok(()) };
    let users: Vec<DiskUse> = disk.uses().into_iter().filter(|user| is_foreign_use(user, root)).collect();
    let why = match vital_data_on(&disk.name, protected_paths) {
        Some(holder) => format!("it contains {holder}"),
        None if users.is_empty() => return Ok(()),
        None => format!("{}; if this is the right disk, unmount or stop it first", DiskUse::list(&users)),
    };
    Err(PlanError::Refused { disk: identity_of(&disk).to_string(), why })
}

/// Rejects an image path inside the repository or lifeboat's own directories.
fn ensure_outside(path: &str, protected_paths: &[PathBuf]) -> Result<(), PlanError> {
    if !protected_paths.iter().any(|held| Path::new(path).starts_with(held)) {
        return Ok(());
    }
    let why = "it is inside the repository or one of lifeboat's state directories".to_owned();
    Err(PlanError::Refused { disk: format!("the image {path}"), why })
}

/// Checks that this is still the disk in `claim`, given its current identity `current` and boot id `boot_id`.
fn ensure_same_disk(
    wanted: &DiskIdentity,
    claim: &ClaimedDisk,
    current: &DiskIdentity,
    boot_id: Option<&str>,
) -> Result<(), String> {
    let restart_hint = "check which disk it is, then start over with --restart";
    let is_path_only = wanted.is_anonymous();
    if is_path_only && (boot_id.is_none() || claim.boot.as_deref() != boot_id) {
        return Err(format!(
            "it has no serial number, and the machine was rebooted since the run began, so it may be \
             a different disk now; {restart_hint}"
        ));
    }
    let claimed_identity = &claim.identity;
    if claimed_identity.is_unchanged(current) && (!is_path_only || claimed_identity.path == current.path) {
        Ok(())
    } else {
        Err(format!(
            "it is not the disk that this run began to overwrite ({claimed_identity}); {restart_hint}"
        ))
    }
}

/// Whether a use of a disk is not this run's own: a mount outside `root`, or swap. Arrays and volumes are not
/// counted, because there is no way to tell who set them up.
fn is_foreign_use(user: &DiskUse, root: &str) -> bool {
    match user {
        DiskUse::MountedAt(at) => !at.starts_with(root) && !at.to_string_lossy().starts_with(SCRATCH_PREFIX),
        DiskUse::Swap(_) => true,
        DiskUse::PartOf(_) => false,
    }
}

/// Checks that the disk is still at `node`, which commands use. Reconnecting can change the node.
pub(crate) fn ensure_at_node(candidate: &DiskToOverwrite, node: &str) -> Result<(), PlanError> {
    let refused = |why: String| PlanError::Refused { disk: candidate.describe(), why };
    if !candidate.is_image {
        return if candidate.device == node {
            Ok(())
        } else {
            Err(refused(format!(
                "{} was {node} and is {} now; apply the plan again",
                candidate.name, candidate.device
            )))
        };
    }
    let all = disk::disks().map_err(PlanError::Inspect)?;
    let image = Path::new(&candidate.device);
    if all.iter().any(|disk| disk.path == node && disk.is_backed_by(image)) {
        Ok(())
    } else {
        Err(refused(format!("it is no longer attached to {node}; apply the plan again")))
    }
}

fn check_device(
    content: &PlanContent,
    target: &PlanDisk,
    identity: &DiskIdentity,
    protected_paths: &[PathBuf],
    claim: Option<&ClaimedDisk>,
) -> Result<DiskToOverwrite, PlanError> {
    let disk = find_claimed(identity, claim)?;
    let current = identity_of(&disk);
    let refuse = |why: String| PlanError::Refused { disk: current.to_string(), why };
    if let Some(protected) =
        content.target.protect.iter().find(|protected| matches_identity(protected, &disk))
    {
        return Err(refuse(format!("the plan protects it ({protected})")));
    }
    if let Some(holder) = vital_data_on(&disk.name, protected_paths) {
        return Err(refuse(format!("it contains {holder}")));
    }
    if disk.is_read_only {
        return Err(refuse("it is read-only".into()));
    }
    if disk.size_bytes < target.disk.size_bytes {
        return Err(refuse(format!(
            "it has {} bytes, and had {} when the plan was built",
            disk.size_bytes, target.disk.size_bytes
        )));
    }
    // This run's own mounts and open devices do not count as use by others.
    let mut users = disk.uses();
    if claim.is_some() {
        users.retain(|user| is_foreign_use(user, &content.target.root));
    }
    if !users.is_empty() || claim.is_none() && !disk.is_unused().map_err(PlanError::Inspect)? {
        let users = if users.is_empty() { "it is in use".to_owned() } else { DiskUse::list(&users) };
        return Err(refuse(format!("{users}; if this is the right disk, unmount or stop it first")));
    }
    let existing_signatures = if claim.is_some() { Vec::new() } else { signatures(&disk)? };
    if !target.wipe && !existing_signatures.is_empty() {
        return Err(refuse(format!(
            "it contains {}; to overwrite it, set `wipe = true` for this disk in the plan file",
            existing_signatures.join(", ")
        )));
    }
    Ok(DiskToOverwrite {
        name: target.disk.name.clone(),
        device: disk.path.clone(),
        size_bytes: disk.size_bytes,
        identity: current,
        contents: existing_signatures,
        is_image: false,
    })
}

fn check_image(
    root: &str,
    target: &PlanDisk,
    path: &str,
    protected_paths: &[PathBuf],
    (is_claimed, was_attached): (bool, bool),
) -> Result<DiskToOverwrite, PlanError> {
    let refuse = |why: String| PlanError::Refused { disk: format!("the image {path}"), why };
    let length = disk::image_length(Path::new(path)).map_err(PlanError::Inspect)?;
    ensure_outside(path, protected_paths)?;
    let all = disk::disks().map_err(PlanError::Inspect)?;
    let attached: Vec<&DiskInfo> = all.iter().filter(|disk| disk.is_backed_by(Path::new(path))).collect();
    let nodes: Vec<&str> = attached.iter().map(|disk| disk.path.as_str()).collect();
    if !attached.is_empty() && !is_claimed && !was_attached {
        return Err(refuse(format!("it is already attached to {}", nodes.join(", "))));
    }
    // As with a real disk, somebody may have mounted the image since, through any loop device.
    let mut users: Vec<DiskUse> = attached.iter().flat_map(|disk| disk.uses()).collect();
    users.retain(|user| is_foreign_use(user, root));
    if !users.is_empty() {
        return Err(refuse(format!("{}: unmount or stop it first", DiskUse::list(&users))));
    }
    if nodes.len() > 1 {
        let nodes = nodes.join(" and ");
        return Err(refuse(format!(
            "it is attached to {nodes}; detach all but one (losetup --detach) first"
        )));
    }
    // If the run was interrupted right after it created the image, the image is still empty.
    let is_run_owned = is_claimed || was_attached && is_fully_sparse(Path::new(path));
    let contents =
        if length.unwrap_or(0) > 0 && !is_run_owned { vec!["an existing file".into()] } else { Vec::new() };
    if !target.wipe && !contents.is_empty() {
        return Err(refuse(
            "it already exists; remove it, or set `wipe = true` for this disk in the plan file".into(),
        ));
    }
    Ok(DiskToOverwrite {
        name: target.disk.name.clone(),
        device: path.to_owned(),
        identity: DiskIdentity::default(),
        size_bytes: target.disk.size_bytes,
        contents,
        is_image: true,
    })
}

/// Whether nothing was ever written to the file.
fn is_fully_sparse(file: &Path) -> bool {
    std::fs::metadata(file).is_ok_and(|metadata| metadata.blocks() == 0)
}

/// Describes any vital data on disk `name`: the running system, or the first match in `protected_paths`.
fn vital_data_on(name: &str, protected_paths: &[PathBuf]) -> Option<String> {
    let system = ["/", "/boot", "/usr", "/var", "/home"].map(PathBuf::from);
    let is_on = |path: &PathBuf| disk::disks_beneath(path).contains(name);
    if system.iter().any(is_on) {
        return Some("the running system".into());
    }
    protected_paths
        .iter()
        .find(|path| is_on(path))
        .map(|path| format!("{}, which lifeboat needs", path.display()))
}

/// Everything found on the disk and its partitions: partition tables, members of arrays, and file systems with their labels.
pub fn signatures(disk: &DiskInfo) -> Result<Vec<String>, PlanError> {
    let mut found = probe(&disk.path)?;
    for name in &disk.partitions {
        let contents = probe(&format!("/dev/{name}"))?;
        if contents.is_empty() {
            found.push(format!("the partition {name}"));
        }
        found.extend(contents.iter().map(|what| format!("{what} on {name}")));
    }
    Ok(found)
}

/// What is on the device `node`.
fn probe(node: &str) -> Result<Vec<String>, PlanError> {
    let run = |program: &str, args: &[&str]| {
        // Set `PATH`, because cron's default does not include blkid's directory.
        let invocation = Invocation::new(program, args.iter().copied().chain([node])).with_env("PATH", PATH);
        invocation.with_timeout(PROBE_TIMEOUT).run(ChildInput::Nothing, None)
    };
    let probe = run("blkid", &["-p", "-o", "export", "--"]).map_err(PlanError::Inspect)?;
    if probe.kill_reason.is_none() && probe.exit == NOTHING_FOUND && probe.stdout.trim_ascii().is_empty() {
        return Ok(Vec::new());
    }
    // An ambiguous or failed probe also counts as not empty.
    let mut found = Vec::from_iter(
        (!probe.is_success()).then(|| format!("unidentified data (blkid {})", probe.describe())),
    );
    let tags = parse_blkid(&format!("DEVNAME=-\n{}", probe.text())).into_values().flatten();
    let tags = BTreeMap::from_iter(tags);
    found.extend(tags.get("PTTYPE").map(|kind| format!("a {kind} partition table")));
    let Some(kind) = tags.get("TYPE") else { return Ok(found) };
    let label = tags.get("LABEL").map(|label| format!(" labelled \"{label}\"")).unwrap_or_default();
    // The file systems of inactive volumes cannot be read, but their names say as much.
    let listing =
        (kind == "LVM2_member").then(|| run("pvs", &["--readonly", "--noheadings", "-o", "lv_full_name"]));
    let listing = listing.and_then(Result::ok).map(|listed| listed.text()).unwrap_or_default();
    let volumes = BTreeSet::from_iter(listing.split_whitespace().filter(|name| !name.ends_with('/')));
    let volumes =
        if volumes.is_empty() { String::new() } else { format!(" ({})", Vec::from_iter(volumes).join(" ")) };
    found.push(format!("{kind} data{label}{volumes}"));
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate() -> DiskToOverwrite {
        DiskToOverwrite {
            name: "disk0".into(),
            device: "/dev/sdb".into(),
            identity: DiskIdentity {
                wwn: Some("naa.5002538E40A1B2C3".into()),
                serial: Some("S3Z9 ".into()),
                ..DiskIdentity::default()
            },
            size_bytes: 1,
            contents: Vec::new(),
            is_image: false,
        }
    }

    #[test]
    fn a_disk_is_confirmed_by_its_own_names_alone() {
        for typed in ["/dev/sdb", "sdb", "S3Z9", "serial:s3z9", "wwn:0x5002538e40a1b2c3", "path:/dev/sdb"] {
            assert!(candidate().is_named(typed), "{typed}");
        }
        for typed in ["", " ", "yes", "/dev/sda", "sd", "disk0", "serial:", "serial:S3Z", "wwn:S3Z9x"] {
            assert!(!candidate().is_named(typed), "{typed}");
        }
    }

    #[test]
    fn a_disk_that_was_begun_is_the_same_one_in_the_same_boot_unless_a_number_tells_it() {
        let identity = |serial: Option<&str>, path: &str, model: &str| DiskIdentity {
            serial: serial.map(Into::into),
            path: Some(path.into()),
            model: Some(model.into()),
            ..DiskIdentity::default()
        };
        let begun = |identity| ClaimedDisk { identity, boot: Some("b1".into()) };
        let (known, plain) = (identity(Some("S1"), "/dev/sdb", "M"), identity(None, "/dev/sdb", "M"));
        let renamed = identity(Some("S1"), "/dev/sdc", "M");
        assert_eq!(ensure_same_disk(&known, &begun(known.clone()), &renamed, Some("b2")), Ok(()));
        assert_eq!(ensure_same_disk(&plain, &begun(plain.clone()), &plain, Some("b1")), Ok(()));
        for boot in [Some("b2"), None] {
            let why = ensure_same_disk(&plain, &begun(plain.clone()), &plain, boot).unwrap_err();
            assert!(why.contains("was rebooted") && why.contains("--restart"), "{why}");
        }
        for other in [identity(None, "/dev/sdb", "N"), known.clone()] {
            let why = ensure_same_disk(&plain, &begun(plain.clone()), &other, Some("b1")).unwrap_err();
            assert!(why.contains("not the disk that this run began to overwrite"), "{why}");
        }
    }

    #[test]
    #[ignore = "system"]
    fn a_begun_disk_that_is_known_by_its_path_alone_is_not_found_after_a_restart() {
        let Some(disk) = disk::disks().unwrap().into_iter().next() else {
            testutils::skip::skip("there is no disk here");
            return;
        };
        let wanted = DiskIdentity { path: Some(disk.path.clone()), ..DiskIdentity::default() };
        let begun = |boot: Option<String>| ClaimedDisk { identity: identity_of(&disk), boot };
        assert_eq!(find_claimed(&wanted, None).unwrap().path, disk.path);
        assert_eq!(find_claimed(&wanted, Some(&begun(process::boot_id()))).unwrap().path, disk.path);
        let refused = find_claimed(&wanted, Some(&begun(Some("an earlier one".into())))).unwrap_err();
        assert!(refused.to_string().contains("was rebooted"), "{refused}");
    }

    #[test]
    fn who_uses_a_disk_that_was_begun_is_none_of_ours_outside_of_the_target() {
        for own in [
            DiskUse::MountedAt("/mnt/new".into()),
            DiskUse::MountedAt("/mnt/new/boot".into()),
            DiskUse::MountedAt("/run/lifeboat-b.x".into()),
            DiskUse::PartOf("md0".into()),
        ] {
            assert!(!is_foreign_use(&own, "/mnt/new"), "{own:?}");
        }
        for other in [
            DiskUse::MountedAt("/mnt/newer".into()),
            DiskUse::MountedAt("/home".into()),
            DiskUse::Swap("/dev/sdb2".into()),
        ] {
            assert!(is_foreign_use(&other, "/mnt/new"), "{other:?}");
        }
    }

    #[test]
    fn commands_that_name_another_node_than_the_disk_has_now_are_refused() {
        assert!(ensure_at_node(&candidate(), "/dev/sdb").is_ok());
        let error = ensure_at_node(&candidate(), "/dev/sdc").unwrap_err().to_string();
        assert!(error.contains("disk0 was /dev/sdc and is /dev/sdb now"), "{error}");
        let image = DiskToOverwrite { device: "/nowhere/disk.img".into(), is_image: true, ..candidate() };
        assert!(ensure_at_node(&image, "/dev/loop0").is_err());
    }

    #[test]
    fn identities_are_compared_whatever_a_tool_puts_before_them() {
        let disk = DiskInfo {
            name: "sdb".into(),
            path: "/dev/sdb".into(),
            size_bytes: 1,
            sector_bytes: 512,
            wwn: Some("0x5002".into()),
            serial: Some("S1".into()),
            model: None,
            is_read_only: false,
            backing_file: None,
            partitions: Vec::new(),
        };
        let wanted = |wwn: Option<&str>, serial: Option<&str>, path: Option<&str>| DiskIdentity {
            wwn: wwn.map(Into::into),
            serial: serial.map(Into::into),
            model: None,
            path: path.map(Into::into),
        };
        assert!(matches_identity(&wanted(Some("naa.5002"), None, None), &disk));
        assert!(matches_identity(&wanted(Some("0x5002"), Some(" s1"), Some("/dev/sda")), &disk));
        assert!(!matches_identity(&wanted(Some("0x5002"), Some("S2"), Some("/dev/sdb")), &disk));
        assert!(matches_identity(&wanted(None, None, Some("/dev/sdb")), &disk));
        assert!(!matches_identity(&wanted(None, None, None), &disk));
        let twin = DiskInfo { name: "sdc".into(), path: "/dev/sdc".into(), ..disk.clone() };
        let error = pick(&wanted(None, Some("S1"), None), &[disk.clone(), twin.clone()]).unwrap_err();
        assert!(error.to_string().contains("/dev/sdb, /dev/sdc all have this identity"), "{error}");
        let error = pick(&wanted(None, Some("S9"), None), &[disk.clone(), twin]).unwrap_err();
        assert!(error.to_string().contains("no disk on this machine has this identity"), "{error}");
        // A number that the disk does not tell is none that agrees.
        let silent = DiskInfo { serial: None, ..disk };
        assert!(!matches_identity(&wanted(None, Some("S1"), Some("/dev/sdb")), &silent));
    }

    /// Runs a command of which the failure is this machine's.
    fn can(words: &[&str]) -> Option<String> {
        let output = std::process::Command::new(words[0]).args(&words[1..]).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    #[test]
    #[ignore = "system"]
    fn an_image_that_was_begun_and_is_mounted_elsewhere_is_not_written_to() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("disk.img").display().to_string();
        let other = dir.path().join("other");
        std::fs::create_dir(&other).unwrap();
        std::fs::File::create(&path).unwrap().set_len(8 << 20).unwrap();
        let other = other.to_str().unwrap();
        let device =
            can(&["mkfs.ext4", "-q", &path]).and_then(|_| can(&["losetup", "--find", "--show", &path]));
        let Some(device) = device.filter(|device| can(&["mount", device, other]).is_some()) else {
            return testutils::skip::skip("no loop device can be mounted here");
        };
        let place = DiskLocation::Image { path: path.clone() };
        let disk = machine::action::TargetDisk { name: "disk0".into(), place, size_bytes: 8 << 20 };
        let target = PlanDisk { disk, takes_place_of: DiskIdentity::default(), wipe: false };
        let look = |root: &str| check_image(root, &target, &path, &[], (true, false));
        let refused = look("/mnt/new");
        let own = look(other);
        // Somebody's device, beside the one that a killed run left.
        let second = can(&["losetup", "--find", "--show", &path]).unwrap();
        can(&["umount", other]);
        let mounted = can(&["mount", &second, other]).is_some();
        let beside = look("/mnt/new");
        can(&["umount", other]);
        let twice = look("/mnt/new");
        can(&["losetup", "--detach", &second]);
        // The kernel detaches a device only once its last user, such as another test that lists disks, has closed it.
        let mut free = look("/mnt/new");
        for _ in 0..600 {
            if free.is_ok() {
                break;
            }
            std::thread::sleep(std::time::Duration::from_millis(50));
            free = look("/mnt/new");
        }
        can(&["losetup", "--detach", &device]);
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains(&format!("mounted at {other}")), "{refused}");
        assert!(own.is_ok(), "{own:?}");
        let beside = beside.unwrap_err().to_string();
        assert!(mounted && beside.contains(&format!("mounted at {other}")), "{beside}");
        let twice = twice.unwrap_err().to_string();
        assert!(twice.contains(&device) && twice.contains(&second), "{twice}");
        assert!(free.is_ok(), "{free:?}");
    }
}
