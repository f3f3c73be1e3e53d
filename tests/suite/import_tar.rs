//! Importing archives made by real tar. Lifeboat must then restore the same files as tar extracts.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

use serde_json::Value;
use tar::{EntryType, Header};

use crate::file_types::{self, assert_identical};
use crate::program::finish;
use crate::world::{World, tree};

/// Runs a shell script in the world's directory.
fn shell(world: &World, script: &str) {
    let mut command = Command::new("sh");
    command.args(["-ec", script]).current_dir(world.path(""));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{script} {run:?}");
}

fn has_gnu_tar() -> bool {
    let is_there =
        Command::new("tar").arg("--version").output().is_ok_and(|it| it.stdout.starts_with(b"tar (GNU"));
    if !is_there {
        crate::skip::skip("GNU tar is missing");
    }
    is_there
}

fn restore(world: &World, report: &Value, name: &str) -> Option<i32> {
    world.run(&["restore", report["snapshots"][0]["snapshot"].as_str().unwrap(), "--target", name]).status
}

#[test]
fn every_kind_of_entry_in_every_format_is_restored_as_tar_unpacks_it() {
    if !has_gnu_tar() {
        return;
    }
    let world = World::new();
    file_types::make(&world.path("source"));
    let forms = [
        "--format=gnu --sparse",
        "--format=oldgnu --gzip --label=volume",
        "--format=pax --xattrs --acls --sparse",
        "--format=pax --sparse-version=0.0 --xattrs --xattrs-include='*'",
        // For a user who cannot give a file that group, tar keeps its setgid bit, and a restore does not.
        if rustix::process::geteuid().is_root() {
            "--format=pax --sparse-version=0.1 --pax-option=gid=77,gname=nobody77"
        } else {
            "--format=pax --sparse-version=0.1"
        },
    ];
    for (number, form) in forms.iter().enumerate() {
        let (archive, theirs, ours) =
            (format!("{number}.tar"), format!("theirs{number}"), format!("ours{number}"));
        let unpack = format!(
            "tar -xpf {archive} --xattrs --xattrs-include='*' {} -C {theirs}",
            if number == 2 { "--acls" } else { "" }
        );
        shell(&world, &format!("tar -cf {archive} {form} source; mkdir {theirs}; {unpack}"));
        let report = world.json(&["import", "tar", &archive, "--json"]);
        assert_eq!(restore(&world, &report, &ours), Some(0), "{form}");
        assert_identical(&world.path(theirs), &world.path(&ours));
        let blocks = fs::metadata(world.path(ours).join("source/sparse")).unwrap().blocks();
        assert!(!form.contains("sparse") || blocks * 512 < 4 << 20, "{form}: {blocks} blocks");
    }
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
fn a_piped_dump_is_imported_once_with_any_compression() {
    let world = World::new();
    file_types::make(&world.path("source"));
    let place = format!("latest:{}", world.path("source").display());
    world.json(&["backup", "source", "--json"]);
    world.json(&["dump", &place, "--output", "plain", "--json"]);
    shell(
        &world,
        "(head -c 9999 plain | gzip -1; tail -c +10000 plain | gzip -1; head -c 700 /dev/zero) > gzip",
    );
    fs::write(world.path("zstd"), zstd::encode_all(File::open(world.path("plain")).unwrap(), 1).unwrap())
        .unwrap();
    for (name, result) in [("zstd", "imported"), ("gzip", "present"), ("plain", "present")] {
        let mut command = world.command(&["import", "tar", "-", "--below", "/old/place", "--json"]);
        command.stdin(File::open(world.path(name)).unwrap());
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{run:?}");
        let report: Value = serde_json::from_str(&run.stdout).unwrap();
        assert_eq!(report["snapshots"][0]["result"], result, "{name}");
        assert_eq!(restore(&world, &report, &format!("out-{name}")), Some(0));
    }
    let source = world.path("source");
    assert_identical(&source, &world.path("out-zstd/old/place").join(source.strip_prefix("/").unwrap()));
}

/// An archive with names that the `tar` crate would refuse to write.
fn crafted(members: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (kind, name, text) in members {
        let mut header = Header::new_gnu();
        let data = if *kind == EntryType::Regular { text.as_bytes() } else { &[] };
        header.as_mut_bytes()[..name.len()].copy_from_slice(name.as_bytes());
        header.as_mut_bytes()[157..157 + text.len()].copy_from_slice(text.as_bytes());
        header.set_entry_type(*kind);
        header.set_size(data.len() as u64);
        header.set_mode(0o755);
        header.set_cksum();
        archive.append(&header, data).unwrap();
    }
    archive.into_inner().unwrap()
}

#[test]
fn no_member_escapes_the_root_and_each_skipped_member_is_reported() {
    use EntryType::{Link, Regular, Symlink};
    let world = World::new();
    fs::create_dir(world.path("beside")).unwrap();
    let members = [
        (Regular, "/absolute", "first"),
        (Regular, "../beside/up", "x"),
        (Regular, "a/../../beside/round", "x"),
        (Symlink, "link", "../beside"),
        (Regular, "link/through", "x"),
        (Link, "hard", "../identity"),
        (Link, "second name", "./absolute"),
        (Regular, "absolute", "later"),
        (Symlink, ".", "../beside"),
    ];
    fs::write(world.path("odd.tar"), crafted(&members)).unwrap();
    let run = world.run(&["import", "tar", "odd.tar", "--json"]);
    assert_eq!(run.status, Some(3), "{run:?}");
    let report: Value = serde_json::from_str(&run.stdout).unwrap();
    let lost = report["snapshots"][0]["lost"]["named"].as_array().unwrap().iter();
    let lost: Vec<&str> = lost.map(|loss| loss["path"].as_str().unwrap()).collect();
    assert_eq!(lost, ["/../beside/up", "/a/../../beside/round", "/link/through", "/hard", "/"]);
    restore(&world, &report, "out");
    assert_eq!(tree(&world.path("out")).into_keys().collect::<Vec<_>>(), ["absolute", "link", "second name"]);
    assert_eq!(fs::read(world.path("out/absolute")).unwrap(), b"later");
    assert_eq!(fs::read(world.path("out/second name")).unwrap(), b"first");
    assert!(tree(&world.path("beside")).is_empty());
}

#[test]
fn truncated_damaged_or_non_tar_input_creates_no_snapshot() {
    let world = World::new();
    let whole = crafted(&[(EntryType::Regular, "one", "1"), (EntryType::Regular, "two", "2")]);
    fs::write(world.path("whole"), &whole).unwrap();
    shell(&world, "gzip < whole > whole.gz");
    let packed = fs::read(world.path("whole.gz")).unwrap();
    let flipped = |bytes: &[u8], at: usize| [&bytes[..at], &[!bytes[at]], &bytes[at + 1..]].concat();
    for (what, bytes, status) in [
        ("between members", whole[..1024].to_vec(), 4),
        ("in a header", whole[..1100].to_vec(), 4),
        ("in data", whole[..1536].to_vec(), 4),
        ("a damaged header", flipped(&whole, 1030), 4),
        ("gzip's checksum", flipped(&packed, packed.len() - 6), 4),
        ("without gzip's end", packed[..packed.len() - 4].to_vec(), 4),
        ("text", b"no archive\n".repeat(100), 2),
        ("xz", b"\xfd7zXZ\0 and so on".to_vec(), 2),
        ("no members", vec![0; 1024], 1),
        ("nothing", Vec::new(), 1),
    ] {
        fs::write(world.path("archive"), bytes).unwrap();
        let run = world.run(&["import", "tar", "archive"]);
        assert_eq!(run.status, Some(status), "{what}: {run:?}");
    }
    assert!(world.objects("snapshots").is_empty() && world.objects("sessions").is_empty());
}

#[test]
fn libarchives_attributes_and_a_long_window_are_read() {
    let (world, archive) = (World::new(), include_bytes!("../../fuzz/seeds/tar/valid-libarchive"));
    let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
    std::io::copy(&mut &archive[..], &mut encoder).unwrap();
    let mut packed = encoder.finish().unwrap();
    // The frame's header then requires a window of 1 GiB, as after `zstd --long=30`.
    packed[5] = 20 << 3;
    fs::write(world.path("a.tar.zst"), packed).unwrap();
    world.json(&["import", "tar", "a.tar.zst", "--host", "old", "--json"]);
    world.json(&["restore", "latest@old", "--target", "out", "--no-owner", "--json"]);
    let mut value = [0; 1];
    rustix::fs::getxattr(world.path("out/s/f"), "user.a", &mut value).unwrap();
    assert_eq!(&value, b"b");
}

#[test]
fn an_incremental_archive_is_incomplete_unless_the_full_one_precedes_it() {
    if !has_gnu_tar() {
        return;
    }
    for format in ["gnu", "pax"] {
        let world = World::new();
        shell(
            &world,
            &format!(
                "mkdir e; echo 1 > e/a; sleep 0.1; tar -H {format} -g seen -cf full e
                echo 2 > e/b; tar -H {format} -g seen -cf later e; cat full later > both"
            ),
        );
        for (name, status, files) in [("full", 0, 1), ("later", 3, 1), ("both", 0, 2)] {
            assert_eq!(world.run(&["import", "tar", name, "--host", name]).status, Some(status));
            let target = format!("of-{name}");
            assert_eq!(
                world.run(&["restore", &format!("latest@{name}"), "-t", &target]).status,
                Some(status)
            );
            assert_eq!(fs::read_dir(world.path(&target).join("e")).unwrap().count(), files);
        }
    }
}

#[test]
#[ignore = "system"]
fn root_also_imports_devices_and_owners() {
    if crate::skip::has_root() {
        every_kind_of_entry_in_every_format_is_restored_as_tar_unpacks_it();
    }
}
