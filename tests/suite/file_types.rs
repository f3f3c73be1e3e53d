//! A tree with every kind of entry, and a comparison that includes extended attributes.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _, lchown, symlink};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{CWD, FileType, Mode, XattrFlags, makedev, mknodat};

use crate::world::{assert_same, make_sample, noise, tree};

/// Fills `root`. Devices and other owners require root, and extended attributes a file system that supports them.
pub fn make(root: &Path) {
    make_sample(root);
    let deep = root.join("d".repeat(120)).join("e".repeat(120));
    fs::create_dir_all(&deep).unwrap();
    for name in [
        "x".repeat(255).as_str(),
        "line\nfeed \x1b[31m",
        "back\\slash \"quoted\"",
        "zero\u{200b}width 日本 🚀",
    ] {
        fs::write(deep.join(name), name).unwrap();
    }
    symlink(OsStr::from_bytes(b"to \xff nowhere"), root.join("odd link")).unwrap();
    symlink("t".repeat(300), root.join("long link")).unwrap();
    fs::hard_link(deep.join("x".repeat(255)), root.join("third name")).unwrap();
    let sparse = File::create(root.join("sparse")).unwrap();
    sparse.set_len(12 << 20).unwrap();
    (1..30).for_each(|number| sparse.write_all_at(&noise(5000, number), number << 16).unwrap());
    sparse.write_all_at(b"island", 8 << 20).unwrap();
    mknodat(CWD, root.join("pipe"), FileType::Fifo, Mode::from(0o640), 0).unwrap();
    if rustix::process::geteuid().is_root() {
        lchown(root.join("small-1"), Some(3_000_000), Some(54_321)).unwrap();
        // A container may forbid devices.
        let _ = mknodat(
            CWD,
            root.join("char"),
            FileType::CharacterDevice,
            Mode::from(0o600),
            makedev(240, 70_000),
        );
        let _ = mknodat(CWD, root.join("block"), FileType::BlockDevice, Mode::from(0o600), makedev(241, 3));
    }
    for (name, mode) in [("small-2", 0o4755), ("small-3", 0o2750), ("dir/empty", 0o1777)] {
        fs::set_permissions(root.join(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    for (name, value) in [("user.binary", &b"\0\n9 a=b\n\xff"[..]), ("user.a=b%", b"x"), ("user.empty", b"")]
    {
        let _ = rustix::fs::setxattr(root.join("small-4"), name, value, XattrFlags::empty());
    }
    for (rule, name) in [("u:12345:rw", "small-5"), ("d:g:root:rx", "dir/empty")] {
        let _ = Command::new("setfacl").args(["-m", rule]).arg(root.join(name)).status();
    }
    File::open(root.join("dir/text"))
        .unwrap()
        .set_modified(UNIX_EPOCH - Duration::new(5, 123_456_789))
        .unwrap();
    File::open(root.join("dir")).unwrap().set_modified(UNIX_EPOCH + Duration::new(7, 7)).unwrap();
}

fn attributes(root: &Path) -> BTreeMap<(OsString, Vec<u8>), Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in tree(root).into_keys() {
        let (path, mut names, mut value) = (root.join(&entry), [0u8; 4096], [0u8; 4096]);
        let len = rustix::fs::llistxattr(&path, &mut names[..]).unwrap_or(0);
        for name in names[..len].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
            let len = rustix::fs::lgetxattr(&path, name, &mut value[..]).unwrap();
            found.insert((entry.clone(), name.to_vec()), value[..len].to_vec());
        }
    }
    found
}

/// Fails unless both trees are the same, and not empty.
pub fn assert_identical(one: &Path, other: &Path) {
    assert!(!tree(one).is_empty());
    assert_same(one, other);
    assert_eq!(attributes(one), attributes(other));
}
