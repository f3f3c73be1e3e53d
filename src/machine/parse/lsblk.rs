//! `lsblk -J -b -O` and `blkid -o export`: the block devices and their contents.

use std::collections::BTreeMap;

use engine::base::limits;
use serde_json::Value;

use crate::model::storage::settle::parents_first;
use crate::parse::json;

/// A block device as the kernel describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LsblkDevice {
    /// The kernel's name, such as `sda1` or `dm-0`.
    pub kname: String,
    /// The usual name, such as `vg-root` for `dm-0`.
    pub name: String,
    pub path: String,
    /// Kernel names of the underlying devices.
    pub parents: Vec<String>,
    /// `disk`, `part`, `raid1`, `crypt`, `lvm`, `loop`, `mpath`…
    pub kind: String,
    pub size_bytes: u64,
    /// All other columns with a value, by lsblk's names in lower case.
    pub columns: BTreeMap<String, String>,
}

impl LsblkDevice {
    pub(crate) fn column(&self, name: &str) -> Option<String> {
        self.columns.get(name).cloned()
    }

    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.columns.get(name)?.parse().ok()
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.columns.get(name).is_some_and(|value| value == "true" || value == "1")
    }
}

/// Reads `lsblk -J -b -O`: each device once, parents before children.
pub(crate) fn parse(text: &str) -> Option<Vec<LsblkDevice>> {
    let value = json::read(text)?;
    value.get("blockdevices")?;
    let mut blocks = Vec::new();
    for device in json::items(&value, "blockdevices") {
        gather(device, None, &mut blocks);
    }
    Some(parents_first(blocks, |block| (&block.kname, &block.parents)))
}

/// Adds a device and its descendants. Recursion is bounded by the JSON parser's limit of 128 levels.
fn gather(value: &Value, parent: Option<&str>, blocks: &mut Vec<LsblkDevice>) {
    let Some(name) = json::text(value, "name") else { return };
    let kname = json::text(value, "kname").unwrap_or_else(|| name.clone());
    let parents = || parent.map(str::to_owned).or_else(|| json::text(value, "pkname"));
    let is_full = blocks.len() >= limits::SYSTEM_DEVICES_MAX;
    match blocks.iter_mut().find(|block| block.kname == kname) {
        // lsblk lists an array once below each of its members.
        Some(known) => known.parents.extend(parents().filter(|parent| !known.parents.contains(parent))),
        None if is_full => return,
        None => {
            let kind = json::text(value, "type").unwrap_or_default();
            let is_mapped = kname.starts_with("dm-");
            let path = json::text(value, "path").unwrap_or_else(|| {
                if is_mapped { format!("/dev/mapper/{name}") } else { format!("/dev/{kname}") }
            });
            let size_bytes = json::number(value, "size").unwrap_or(0);
            let parents = parents().into_iter().collect();
            let columns = value.as_object().into_iter().flatten();
            let columns = columns
                .filter_map(|(column, _)| Some((column.clone(), json::text(value, column)?)))
                .collect();
            blocks.push(LsblkDevice { kname: kname.clone(), name, path, parents, kind, size_bytes, columns });
        }
    }
    for child in json::items(value, "children") {
        gather(child, Some(&kname), blocks);
    }
}

/// The output of `blkid -o export`, by node.
pub fn parse_blkid(text: &str) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut devices = BTreeMap::new();
    let mut current: Option<(String, BTreeMap<String, String>)> = None;
    for line in text.lines() {
        let Some((key, value)) = line.trim().split_once('=') else { continue };
        let value = unescape(value);
        match (key, &mut current) {
            ("DEVNAME", _) => {
                devices.extend(current.take());
                current = Some((value, BTreeMap::new()));
            }
            (_, Some((_, fields))) => {
                fields.insert(key.to_owned(), value);
            }
            (_, None) => {}
        }
    }
    devices.extend(current);
    devices
}

/// Removes the backslashes that blkid puts before shell metacharacters.
fn unescape(value: &str) -> String {
    let mut text = String::with_capacity(value.len());
    let mut characters = value.chars();
    while let Some(c) = characters.next() {
        match c {
            '\\' => text.extend(characters.next()),
            c => text.push(c),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_below_two_members_is_one_device_that_comes_after_both() {
        let text = r#"{"blockdevices":[
            {"name":"sda","kname":"sda","type":"disk","size":"10","children":[
                {"name":"sda1","kname":"sda1","type":"part","size":"5","children":[
                    {"name":"md0","kname":"md0","type":"raid1","size":5}]}]},
            {"name":"sdb","kname":"sdb","type":"disk","size":10,"children":[
                {"name":"md0","kname":"md0","type":"raid1","size":5}]}]}"#;
        let blocks = parse(text).unwrap();
        let names: Vec<&str> = blocks.iter().map(|block| block.kname.as_str()).collect();
        assert_eq!(names, ["sda", "sdb", "sda1", "md0"]);
        assert_eq!(blocks[3].parents, ["sda1", "sdb"]);
        assert_eq!((blocks[2].path.as_str(), blocks[2].size_bytes), ("/dev/sda1", 5));
    }

    #[test]
    fn nonsense_is_no_device_list_and_circles_end() {
        for text in ["", "[]", "{}", "null", "{\"blockdevices\":"] {
            assert_eq!(parse(text), None, "{text}");
        }
        let circle = r#"{"blockdevices":[{"name":"a","pkname":"b"},{"name":"b","pkname":"a"},{"x":1},7]}"#;
        assert_eq!(parse(circle).unwrap().len(), 2);
    }

    #[test]
    fn blkid_groups_fields_by_device() {
        let devices =
            parse_blkid("X=1\nDEVNAME=/dev/a\nTYPE=ext4\nLABEL=a\\ b\n\nDEVNAME=/dev/b\nPTTYPE=gpt\n");
        assert_eq!(devices["/dev/a"]["LABEL"], "a b");
        assert_eq!(devices["/dev/b"]["PTTYPE"], "gpt");
        assert_eq!(devices.len(), 2);
    }
}
