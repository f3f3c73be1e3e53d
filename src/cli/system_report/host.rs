//! Reports on host, boot, network and settings.

use std::collections::BTreeMap;

use engine::text::format;
use engine::text::report::{ReportDocument, SectionBody};
use machine::model::SystemState;
use machine::model::boot::Firmware;

use crate::cli::system_report::{CellText, add_pairs, add_table, on_or_off, row};

pub(crate) fn host(state: &SystemState, report: &mut ReportDocument) {
    let host = &state.host;
    let hardware = &host.hardware;
    let memory = (hardware.memory_bytes != 0).then(|| format::size(hardware.memory_bytes));
    let product = format!("{} {}", hardware.vendor.cell_text(), hardware.product.cell_text());
    let facts: &[(&str, &dyn CellText)] = &[
        ("name", &host.name),
        ("operating system", &host.os.title),
        ("architecture", &host.architecture),
        ("machine id", &host.machine_id),
        ("virtualization", &host.virtualization),
        ("hardware", &product.trim()),
        ("serial number", &hardware.serial),
        ("processors", &(hardware.processors != 0).then_some(hardware.processors)),
        ("memory", &memory),
    ];
    add_pairs(report, "Host", facts);
}

pub(crate) fn boot(state: &SystemState, report: &mut ReportDocument) {
    let boot = &state.boot;
    let firmware = match boot.firmware {
        Firmware::Bios => "BIOS",
        Firmware::Uefi => "UEFI",
        Firmware::DeviceTree => "device tree",
        Firmware::Unknown => "unknown",
    };
    let tool = boot.initramfs.as_ref().map(|one| format!("{} {}", one.tool, one.version.cell_text()));
    let facts: &[(&str, &dyn CellText)] = &[
        ("firmware", &firmware),
        ("secure boot", &boot.secure_boot.map(on_or_off)),
        ("running kernel", &boot.running_kernel),
        ("command line", &boot.command_line),
        ("initramfs tool", &tool.as_deref().map(str::trim)),
    ];
    add_pairs(report, "Boot", facts);
    let loaders = boot.loaders.iter().map(|one| {
        let locations: Vec<String> = one.disks.iter().chain(&one.efi_programs).cloned().collect();
        row(&[&one.name, &one.platform, &one.version, &one.configuration, &locations])
    });
    add_table(report, "Boot loaders", &["LOADER", "PLATFORM", "VERSION", "CONFIGURATION", "ON"], loaders);
    let kernels =
        boot.kernels.iter().map(|one| row(&[&one.release, &one.image, &one.initramfs, &one.has_modules]));
    add_table(report, "Kernels", &["RELEASE", "IMAGE", "INITIAL RAM DISK", "MODULES"], kernels);
    let entries = boot.efi.iter().flat_map(|efi| {
        efi.entries.iter().map(|entry| {
            let position = efi.order.iter().position(|number| *number == entry.number);
            let order = position.map(|place| place as u32 + 1);
            row(&[&entry.number, &order, &entry.is_active, &entry.label, &entry.loader])
        })
    });
    add_table(report, "EFI boot entries", &["NUMBER", "ORDER", "ACTIVE", "LABEL", "PROGRAM"], entries);
}

pub(crate) fn network(state: &SystemState, report: &mut ReportDocument) {
    let network = &state.network;
    let facts: &[(&str, &dyn CellText)] = &[
        ("managed by", &network.managers),
        ("files", &network.configuration),
        ("name servers", &network.dns.servers),
        ("search", &network.dns.search),
        ("resolv.conf manager", &network.dns.manager),
        ("firewall manager", &network.firewall.managers),
    ];
    add_pairs(report, "Network", facts);
    let interfaces = network.interfaces.iter().map(|one| {
        let addresses = one.addresses.iter().map(|address| format!("{}/{}", address.address, address.prefix));
        let kind = one.kind.as_ref().unwrap_or(&one.link_type);
        row(&[&one.name, kind, &one.state, &one.mac, &one.driver, &addresses.collect::<Vec<_>>()])
    });
    add_table(report, "Interfaces", &["NAME", "KIND", "STATE", "MAC", "DRIVER", "ADDRESSES"], interfaces);
    let routes = network.routes.iter().map(|one| {
        row(&[&one.destination, &one.gateway, &one.interface, &one.table, &one.metric, &one.protocol])
    });
    add_table(report, "Routes", &["TO", "VIA", "INTERFACE", "TABLE", "METRIC", "BY"], routes);
    let hosts = network.hosts.iter().map(|one| row(&[&one.address, &one.names.join(" ")]));
    add_table(report, "/etc/hosts", &["ADDRESS", "NAMES"], hosts);
    let firewall = &network.firewall;
    for (heading, text) in [
        ("Firewall (nftables)", &firewall.nft),
        ("Firewall (iptables)", &firewall.iptables),
        ("Firewall (ip6tables)", &firewall.ip6tables),
    ] {
        if let Some(text) = text {
            // A tab would be shown escaped, and this text is only for display.
            let lines = text.lines().map(|line| line.replace('\t', "    "));
            report.add(heading, SectionBody::Lines(lines.collect()));
        }
    }
}

pub(crate) fn settings(state: &SystemState, report: &mut ReportDocument) {
    let settings = &state.settings;
    let format_map = |map: &BTreeMap<String, String>| {
        map.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
    };
    let selinux = settings.selinux.as_ref().map(|one| {
        let running = one.running.as_deref().unwrap_or("not running");
        format!("{running}, {} in the file, policy {}", one.configured.cell_text(), one.policy.cell_text())
    });
    let facts: &[(&str, &dyn CellText)] = &[
        ("locale", &format_map(&settings.locale)),
        ("keyboard", &format_map(&settings.keyboard)),
        ("time zone", &settings.time_zone),
        ("SELinux", &selinux),
        ("AppArmor", &settings.apparmor.map(on_or_off)),
        ("modules at boot", &settings.modules.at_boot),
        ("blacklisted modules", &settings.modules.blacklisted),
    ];
    add_pairs(report, "Settings", facts);
    let sysctl = settings.sysctl.iter().map(|one| {
        let running = one.running.clone().filter(|running| *running != one.value);
        row(&[&one.key, &one.value, &running, &one.file])
    });
    add_table(report, "Kernel parameters", &["KEY", "VALUE", "RAN WITH", "FILE"], sysctl);
}
