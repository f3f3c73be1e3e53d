//! Machines that are rebuilt on other disks and cards than they had.

use super::*;
use crate::model::network::{InterfaceAddress, NetworkInterface, NetworkRoute};
use crate::model::storage::content::DeviceContent;
use crate::rebuild::expectations::RebuildExpectations;
use crate::rebuild::fixture::MIB;
use crate::rebuild::hardware::TargetInterface;
use crate::rebuild::survivors::DeviceSignature;

fn fitting() -> RebuildOptions {
    RebuildOptions { resize: ResizePolicy::Fit, ..RebuildOptions::default() }
}

fn number_after(text: &str, mark: &str) -> u64 {
    text.rsplit_once(mark).unwrap().1.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
}

#[test]
fn any_disk_on_which_the_contents_fit_is_large_enough_below_raid_luks_and_lvm() {
    for mib in (2000..9500).step_by(37) {
        let disks = [to_image(SDA, "disk0", mib), to_image(SDB, "disk1", mib + 500)];
        let rebuild = match try_plan(&layered(), &disks, &fitting()) {
            Ok(rebuild) => rebuild,
            Err(error) => {
                assert!(mib < 3120 && error.to_string().contains("too small"), "{mib}: {error}");
                continue;
            }
        };
        let (table, commands) =
            (fed(&rebuild.actions, "partition:disk0"), shown(&rebuild.actions).join("\n"));
        let [start, member] = ["start=", "size="].map(|mark| number_after(&table, mark) / 2048);
        let [root, home] =
            ["root", "home"].map(|name| number_after(&commands, &format!("--name {name} --size ")) / MIB);
        // The headers of the three layers take 27 MiB.
        assert!(start + member < mib && root + home + 27 <= member, "{mib}: {table}{commands}");
        assert!(root >= 2200 && home >= 300 && member - root - home < 1010, "{mib}: {root} {home}");
    }
}

#[test]
fn an_array_of_data_disks_survives_only_with_enough_members() {
    for (level, left, is_kept) in
        [("raid1", 1, true), ("raid5", 2, true), ("raid5", 1, false), ("raid1", 0, false)]
    {
        let mut machine = small();
        let members = ["sdb", "sdc", "sdd"].map(|name| {
            let disk = machine.disk(name, 1000, "gpt");
            machine.part(&disk, 1, 1, 900, Some(DeviceContent::RaidMember { array: "aa:bb".into() }))
        });
        let array = machine.raid1(&members.each_ref().map(String::as_str), 890, fs("ext4", "da7a", 10));
        let Some(DeviceKind::Raid(raid)) = machine.state.storage.devices.last_mut().map(|one| &mut one.kind)
        else {
            panic!()
        };
        raid.level = level.into();
        machine.fstab("UUID=da7a", "/srv", &array);
        let mut options = fitting();
        options.machine.signatures = vec![
            DeviceSignature {
                disk: "/dev/sdx".into(),
                serial: Some("S-sdc".into()),
                uuid: "AAB-B".into()
            };
            left
        ];
        let rebuild = planned(&machine, &[to_device(SDA, "disk0", "N", 10_000)], &options);
        assert_eq!(rebuild.hardware.is_on_surviving_fs("/srv/orders"), is_kept, "{level} {left}");
        assert_eq!(rebuild.actions.iter().any(|action| action.id == "fstab:left-out"), !is_kept);
        assert!(!rebuild.hardware.is_on_surviving_fs("/srv2") && rebuild.hardware.lacks.is_empty());
        options.machine.signatures.iter_mut().for_each(|one| one.serial = Some("another".into()));
        let rebuild = planned(&machine, &[to_device(SDA, "disk0", "N", 10_000)], &options);
        assert_eq!(rebuild.hardware.lacks.concat().contains("partly restored"), left > 0);
    }
}

/// eno1 is on a private network, eno2 leads to the gateway through a bridge, and eno3 is unused.
fn with_cards(here: &[(&str, &str, bool)]) -> (Vec<String>, RebuildPlan) {
    let mut machine = small();
    let at = |address: &str| {
        vec![InterfaceAddress {
            scope: "global".into(),
            address: address.into(),
            prefix: 25,
            ..InterfaceAddress::default()
        }]
    };
    let card = |name: &str| NetworkInterface {
        name: name.into(),
        link_type: "ether".into(),
        mac: Some(format!("of-{name}")),
        ..NetworkInterface::default()
    };
    machine.state.network.interfaces = vec![
        NetworkInterface { addresses: at("192.0.2.7"), ..card("eno1") },
        NetworkInterface { master: Some("br0".into()), ..card("eno2") },
        card("eno3"),
        NetworkInterface { kind: Some("bridge".into()), addresses: at("192.0.2.130"), ..card("br0") },
    ];
    let (gateway, interface) = (Some("g".into()), Some("br0".into()));
    machine.state.network.routes = vec![NetworkRoute {
        destination: "default".into(),
        table: "main".into(),
        gateway,
        interface,
        ..NetworkRoute::default()
    }];
    let mut options = fitting();
    let new = |(name, mac, has_link): &(&str, &str, bool)| TargetInterface {
        name: (*name).into(),
        mac: (*mac).into(),
        has_link: Some(*has_link),
        driver: None,
        settings: None,
        subnets: Vec::from_iter((*mac == "near-gateway").then(|| "192.0.2.128/25".into())),
    };
    options.machine.interfaces = here.iter().map(new).collect();
    let rebuild = planned(&machine, &[to_device(SDA, "disk0", "N", 10_000)], &options);
    let names = rebuild.actions.iter().filter_map(|action| action.title.strip_prefix("keep the name "));
    (names.map(str::to_owned).collect(), rebuild)
}

#[test]
fn cards_are_paired_by_address_then_by_network_then_by_cable_and_the_gateway_comes_first() {
    assert_eq!(with_cards(&[("eno1", "of-eno1", true), ("eno2", "of-eno2", false)]).0, [""; 0]);
    assert_eq!(with_cards(&[("ens3", "of-eno1", true), ("eno2", "of-eno2", true)]).0, ["eno1 for of-eno1"]);
    let (names, rebuild) = with_cards(&[("eno1", "a", false), ("ens4", "b", true), ("ens5", "c", true)]);
    assert_eq!(names, ["eno1 for c", "eno2 for b", "spare0 for a"]);
    assert_eq!(rebuild.hardware.lacks, [""; 0]);
    let crossed = with_cards(&[("eno1", "near-gateway", true), ("eno2", "b", true)]).0;
    assert_eq!(crossed, ["eno1 for b", "eno2 for near-gateway"]);
    let (names, rebuild) = with_cards(&[("wlan0", "a", true), ("ens4", "b", false)]);
    assert_eq!(names, ["eno2 for b"]);
    assert!(rebuild.warnings.concat().contains("has no link"));
    assert!(rebuild.hardware.lacks.concat().contains("no network interface replaces eno1"));
}

#[test]
fn a_name_that_the_kernel_gives_to_another_card_is_not_promised() {
    let (mut machine, mut options) = (small(), fitting());
    machine.state.network.interfaces = vec![NetworkInterface {
        name: "eth0".into(),
        link_type: "ether".into(),
        mac: Some("old".into()),
        addresses: vec![InterfaceAddress { scope: "global".into(), ..InterfaceAddress::default() }],
        ..NetworkInterface::default()
    }];
    for cabled in ["eth0", "eth1"] {
        let card = |name: &str| TargetInterface {
            name: name.into(),
            mac: name.into(),
            has_link: Some(name == cabled),
            ..TargetInterface::default()
        };
        options.machine.interfaces = ["eth0", "eth1"].map(card).into();
        let lacks = planned(&machine, &[to_device(SDA, "disk0", "N", 10_000)], &options).hardware.lacks;
        assert_eq!(lacks.concat().contains("move the cable"), cabled == "eth1");
    }
}

#[test]
fn a_newer_mkfs_is_told_to_leave_out_its_new_features_and_is_caught_if_it_does_not() {
    let (mut machine, mut options) = (layered(), fitting());
    let set = |machine: &mut Machine, features: &[&str]| {
        let home = machine.state.storage.devices.last_mut().unwrap();
        let Some(DeviceContent::FileSystem(fs)) = &mut home.content else { panic!() };
        fs.features = features.iter().map(|name| (*name).to_owned()).collect();
        home.clone()
    };
    let same = set(&mut machine, &["crc"]);
    options.machine.mkfs_help.insert("xfs".into(), "[-i sparse=0|1,nrext64=0|1]".into());
    let rebuild =
        planned(&machine, &[to_image(SDA, "disk0", 10_000), to_image(SDB, "disk1", 10_000)], &options);
    let command = shown(&rebuild.actions).into_iter().find(|line| line.starts_with("mkfs.xfs")).unwrap();
    assert!(command.contains("nrext64=0") && !command.contains("parent"), "{command}");
    let ActionOperation::Inspect(inspection) = &rebuild.actions.last().unwrap().operation else { panic!() };
    let RebuildExpectations { devices, .. } = &inspection.likeness;
    let differences = |made| devices.last().unwrap().differences(Some(&made)).concat();
    assert_eq!(differences(same), "");
    assert!(
        differences(set(&mut machine, &["crc", "nrext64"])).contains("/home has gained the feature nrext64")
    );
}

#[test]
fn files_that_were_compressed_are_compressed_again() {
    let mut machine = Machine::default();
    let disk = machine.disk("sda", 1000, "gpt");
    let device = Some(machine.part(&disk, 1, 1, 900, fs("btrfs", "b7", 500)));
    let options = vec!["ro".into(), "compress=zstd:1".into()];
    machine.state.storage.mounts.push(CapturedMount {
        target: "/".into(),
        fs_root: "/".into(),
        device,
        options,
        ..CapturedMount::default()
    });
    let commands = shown(&planned(&machine, &[to_image(SDA, "disk0", 1000)], &fitting()).actions);
    assert!(
        commands.contains(&"mount -t btrfs -o compress=zstd:1 %{disk0:1} /mnt/new".into()),
        "{commands:?}"
    );
}
