//! What holds data on this machine, and whether a job saves it.
//!
//! `list` names everything and subtracts what is known to be harmless, so that a kind of storage that we have never heard
//! of is shown rather than passed over. `cover` compares that list with the jobs. `setup`, backups, `status` and rescues
//! all go through both.

pub mod cover;

use std::fs;
use std::path::{Path, PathBuf};

use database::running::{self, Running};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::monitor::Interrupt;
use engine::filter::Rules;
use engine::sys::process;
use engine::text::{escape, format};
use machine::capture;
use machine::container::Runtime;
use machine::container::compose::Project;
use machine::container::record::{Backing, Record};
use machine::model::containers::Container;
use machine::model::storage::content::Content;
use machine::model::storage::mounts::{Keeping, Mount};
use machine::model::storage::{Device, DeviceKind, Storage};

/// Data in these directories is treated as temporary, unless a source contains it.
const TEMPORARY: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// Where Docker keeps its containers, unless it is configured otherwise.
const DOCKER_CONTAINERS: &str = "/var/lib/docker/containers";

/// Something that holds data.
pub enum Holder {
    FileSystem(Mount),
    /// A partition or volume that is not mounted.
    Device(Box<Device>),
    Server(Box<Running>),
    Project(Box<Record>),
    /// A volume that belongs to no project with containers.
    Volume {
        name: String,
        path: PathBuf,
    },
    /// A container that belongs to no project.
    Container(String),
}

pub struct Inventory {
    pub storage: Storage,
    pub holders: Vec<Holder>,
    /// The directories in which the runtimes keep their volumes.
    pub volume_stores: Vec<PathBuf>,
    /// What may hold data, but could not be inspected.
    pub not_checked: Vec<CheckRecord>,
}

/// Lists everything that holds data. Users other than root get only what they own.
pub fn list(interrupt: &Interrupt) -> Inventory {
    let storage = capture::storage_in_brief(interrupt);
    let is_own = |mount: &&Mount| process::is_root() || is_owned(Path::new(&mount.target));
    let mut holders: Vec<Holder> =
        file_systems(&storage).filter(is_own).cloned().map(Holder::FileSystem).collect();
    if process::is_root() {
        holders.extend(unmounted(&storage).map(|device| Holder::Device(Box::new(device.clone()))));
    }
    holders.extend(running::servers().into_iter().map(|server| Holder::Server(Box::new(server))));
    let (mut volume_stores, mut not_checked) = (Vec::new(), Vec::new());
    for runtime in Runtime::ALL {
        // `docker` may be podman under another name.
        if let Some(store) = runtime.volume_store().filter(|store| !volume_stores.contains(store)) {
            let is_of_container = |mount: &Mount| {
                mount.keeping() == Keeping::View
                    && store.parent().is_some_and(|top| Path::new(&mount.target).starts_with(top))
            };
            holders.retain(|holder| !matches!(holder, Holder::FileSystem(mount) if is_of_container(mount)));
            holders.extend(of_runtime(runtime, &mut not_checked));
            volume_stores.push(store);
        } else if runtime == Runtime::Docker
            && fs::read_dir(DOCKER_CONTAINERS).is_ok_and(|mut all| all.next().is_some())
        {
            let result =
                CheckResult::not_checked("docker does not answer; start it, and run `lifeboat setup` again");
            // Its files may be left over from before it was removed.
            not_checked.push(CheckRecord::optional("the projects and volumes of Docker", result));
        }
    }
    Inventory { storage, holders, volume_stores, not_checked }
}

fn is_owned(path: &Path) -> bool {
    path.metadata().is_ok_and(|found| std::os::unix::fs::MetadataExt::uid(&found) == process::own_ids().0)
}

/// The mounts that can be seen, without those of single files.
fn file_systems(storage: &Storage) -> impl Iterator<Item = &Mount> {
    let is_last = |mount: &&Mount| {
        storage
            .mounts
            .iter()
            .rfind(|other| other.target == mount.target)
            .is_some_and(|last| std::ptr::eq(last, *mount))
    };
    let local = storage
        .mounts
        .iter()
        .filter(is_last)
        .filter(|mount| matches!(mount.keeping(), Keeping::Own | Keeping::View));
    local.filter(|mount| !Path::new(&mount.target).is_file())
}

/// The devices that hold data but are not in use on this machine.
fn unmounted(storage: &Storage) -> impl Iterator<Item = &Device> {
    // A container sees the disks of its host.
    let is_machine = storage
        .mounts
        .iter()
        .any(|mount| mount.target == "/" && (mount.device.is_some() || mount.fs_type == "zfs"));
    let has_zfs = storage.mounts.iter().any(|mount| mount.fs_type == "zfs");
    let uuid_of = |device: &'_ Device| match &device.content {
        Some(Content::FileSystem(fs)) => fs.uuid.clone(),
        _ => None,
    };
    storage.devices.iter().filter(move |device| {
        // Only one device of a btrfs is named in its mount.
        let is_it = |key: &String| {
            *key == device.key
                || uuid_of(device).is_some() && storage.device(key).and_then(uuid_of) == uuid_of(device)
        };
        let is_used = storage.mounts.iter().filter_map(|mount| mount.device.as_ref()).any(is_it)
            || storage.swaps.iter().filter_map(|swap| swap.device.as_ref()).any(is_it)
            || storage.children(&device.key).next().is_some();
        let is_file =
            |key: &String| storage.device(key).is_some_and(|disk| matches!(disk.kind, DeviceKind::Loop(_)));
        let holds = match (&device.content, &device.kind) {
            (Some(Content::Swap(_) | Content::PhysicalVolume(_)), _) => false,
            (Some(Content::Other { name, .. }), _) if name == "zfs_member" => !has_zfs,
            // An empty table holds nothing, but the partitions of a guest's volume are not shown.
            (Some(Content::PartitionTable(_)) | None, DeviceKind::Disk(_) | DeviceKind::Partition(_)) => {
                false
            }
            // A thin pool's data are those of its volumes.
            _ if storage.devices.iter().any(|one| one.name.strip_suffix("_tdata") == Some(&device.name)) => {
                false
            }
            (None, _) => !device.name.ends_with("pool"),
            (Some(_), _) => true,
        };
        is_machine
            && holds
            && !is_used
            && !device.is_snapshot()
            && !storage.disks_below(&device.key).iter().any(is_file)
    })
}

fn of_runtime(runtime: Runtime, not_checked: &mut Vec<CheckRecord>) -> Vec<Holder> {
    let mut note = |what: &str, why: String| {
        let subject = format!("{what} of {}", runtime.program());
        not_checked.push(CheckRecord::required(subject, CheckResult::not_checked(why)));
    };
    let containers = runtime.containers(&[]).map_err(|why| note("the containers", why));
    let (projects, others) = Project::among(runtime, containers.ok().flatten().unwrap_or_default());
    let surveys = projects.iter().map(|project| project.survey(&Rules::default()));
    let records: Vec<Record> = surveys
        .filter_map(|survey| Some(survey.map_err(|why| note("a project", why.to_string())).ok()?.record))
        .collect();
    let is_used = |name: &str| others.iter().flat_map(|one| &one.mounts).any(|mount| mount.source == name);
    let mut holders = Vec::new();
    for volume in runtime.all_volumes().map_err(|why| note("the volumes", why)).unwrap_or_default() {
        let is_of_project =
            records.iter().flat_map(|record| &record.volumes).any(|own| own.volume.name == volume.name);
        // An anonymous volume without a container is a leftover that nothing can use.
        if !is_of_project
            && volume.backing() == Backing::Runtime
            && (is_used(&volume.name) || !volume.is_anonymous())
        {
            holders.push(Holder::Volume { name: volume.name, path: volume.path.into() });
        }
    }
    let lasts = |one: &&Container| one.is_running && !["", "no"].contains(&one.restart.as_str());
    holders.extend(others.iter().filter(lasts).map(|one| Holder::Container(one.name.clone())));
    records.into_iter().map(|record| Holder::Project(Box::new(record))).chain(holders).collect()
}

impl Holder {
    /// The display name, which is stable for as long as the data source exists.
    pub fn title(&self) -> String {
        match self {
            Holder::FileSystem(mount) => mount.target.clone(),
            Holder::Device(device) => device.name.clone(),
            Holder::Server(running) => match (&running.server.container, &running.directory) {
                (Some(found), _) => {
                    format!("{} in the container {}", running.engine.name(), found.inside.name)
                }
                (None, directory) => {
                    format!(
                        "{} in {}",
                        running.engine.name(),
                        escape::path(directory.as_deref().unwrap_or("?".as_ref()))
                    )
                }
            },
            Holder::Project(record) => format!("project {}", record.name),
            Holder::Volume { name, .. } => format!("volume {name}"),
            Holder::Container(name) => format!("container {name}"),
        }
    }

    /// A few more words on what it is.
    pub fn detail(&self) -> String {
        match self {
            Holder::FileSystem(mount) => mount.fs_type.clone(),
            Holder::Device(device) => format!("{}, not mounted", format::size(device.size_bytes)),
            Holder::Server(_) => "database server".into(),
            Holder::Project(record) => {
                let named = record.volumes.iter().filter(|saved| !saved.volume.is_anonymous());
                let parts = record.directory.iter().map(|path| escape::path(path).to_string());
                Vec::from_iter(parts.chain(named.map(|saved| saved.volume.name.clone()))).join(", ")
            }
            Holder::Volume { .. } => String::new(),
            Holder::Container(_) => "not made by compose".into(),
        }
    }

    /// The directory by which it is known.
    pub fn place(&self) -> Option<&Path> {
        match self {
            Holder::FileSystem(mount) => Some(Path::new(&mount.target)),
            Holder::Server(running) => running.directory.as_deref(),
            Holder::Project(record) => record.directory.as_deref(),
            Holder::Volume { path, .. } => Some(path),
            Holder::Device(_) | Holder::Container(_) => None,
        }
    }

    /// Whether it is worth reporting to a user who backs up `sources`.
    pub fn matters<'s>(&self, mut sources: impl Iterator<Item = &'s PathBuf>) -> bool {
        if matches!(self, Holder::Server(running) if running.server.container.is_some()) {
            return true;
        }
        let Some(place) = self.place().filter(|place| TEMPORARY.iter().any(|top| place.starts_with(top)))
        else {
            return true;
        };
        sources.any(|source| place.starts_with(source) && source.parent().is_some())
    }
}
