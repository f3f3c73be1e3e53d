//! Normalises the kernel's view of LVM devices. Earlier releases stored that view unchanged, so this also runs when a
//! state is read.

use std::collections::BTreeSet;

use serde::{Deserialize as _, Deserializer};

use crate::model::storage::{StorageDevice, StorageLayout};

/// Sorts devices topologically, parents first; `links` returns the names of a device and its parents. Those in a cycle,
/// which no kernel reports, come last.
pub(crate) fn parents_first<T>(mut remaining: Vec<T>, links: fn(&T) -> (&String, &Vec<String>)) -> Vec<T> {
    let mut ordered = Vec::with_capacity(remaining.len());
    loop {
        let unplaced: BTreeSet<String> = remaining.iter().map(|one| links(one).0.clone()).collect();
        let count = ordered.len();
        ordered
            .extend(remaining.extract_if(.., |one| !links(one).1.iter().any(|name| unplaced.contains(name))));
        if ordered.len() == count {
            ordered.append(&mut remaining);
            return ordered;
        }
    }
}

pub(crate) fn normalized(mut storage: StorageLayout) -> StorageLayout {
    // The kernel may list a volume before physical volumes of its group that it does not use.
    let (mut later, mut backwards) = (BTreeSet::new(), storage.devices.iter().rev());
    if !backwards.all(|one| later.insert(&one.key) && !one.parents.iter().any(|key| later.contains(key))) {
        storage.devices = parents_first(storage.devices, |device| (&device.key, &device.parents));
    }
    let fstab = storage.fstab.iter_mut().map(|entry| &mut entry.device);
    for key in fstab.chain(storage.crypttab.iter_mut().map(|entry| &mut entry.device)).flatten() {
        if let Some(volume) = volume_with_same_uuid(&storage.devices, key) {
            key.clone_from(&volume.key);
        }
    }
    storage
}

pub(crate) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<StorageLayout, D::Error> {
    StorageLayout::deserialize(deserializer).map(normalized)
}

/// The volume that has the same UUID as the internal LVM device `key`.
fn volume_with_same_uuid<'a>(devices: &'a [StorageDevice], key: &str) -> Option<&'a StorageDevice> {
    let uuid = devices.iter().find(|one| one.key == key && one.is_lvm_internal())?.uuid()?;
    devices
        .iter()
        .filter(|one| one.uuid() == Some(uuid) && !one.is_lvm_internal())
        .min_by_key(|one| one.is_snapshot())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::SystemState;
    use crate::model::storage::DeviceKind;
    use crate::model::storage::content::{DeviceContent, FileSystem};
    use crate::model::storage::mounts::FstabEntry;

    #[test]
    fn a_stored_volume_follows_its_group_and_fstab_names_it_rather_than_its_half() {
        let disk = |key: &str| StorageDevice { key: key.into(), ..StorageDevice::default() };
        let above = |key, kind, parents: &[&str]| StorageDevice {
            kind,
            parents: parents.iter().map(|key| (*key).into()).collect(),
            content: Some(DeviceContent::FileSystem(FileSystem {
                uuid: Some("F".into()),
                ..FileSystem::default()
            })),
            ..disk(key)
        };
        let mut state = SystemState::default();
        state.storage.devices = vec![
            disk("a"),
            above("half", DeviceKind::Other { name: "lvm".into() }, &["a"]),
            above("volume", DeviceKind::Volume(Default::default()), &["a", "b"]),
            disk("b"),
        ];
        state.storage.fstab = vec![FstabEntry { device: Some("half".into()), ..FstabEntry::default() }];
        let read: SystemState = serde_json::from_value(serde_json::to_value(state).unwrap()).unwrap();
        assert_eq!(
            Vec::from_iter(read.storage.devices.iter().map(|one| &one.key)),
            ["a", "b", "half", "volume"]
        );
        assert_eq!(read.storage.fstab[0].device.as_deref(), Some("volume"));
    }
}
