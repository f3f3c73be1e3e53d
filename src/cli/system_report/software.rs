//! Reports on packages, services, schedules, accounts and containers.

use engine::text::report::ReportDocument;
use machine::model::SystemState;
use machine::model::accounts::PasswordState;
use machine::model::packages::{PackageManager, PackageStatus};

use crate::cli::system_report::{CellText, add_pairs, add_table, on_or_off, row};

pub(crate) fn packages(state: &SystemState, report: &mut ReportDocument) {
    let packages = &state.packages;
    let manager = match packages.manager {
        PackageManager::Dpkg => "dpkg",
        PackageManager::Rpm => "rpm",
        PackageManager::Pacman => "pacman",
        PackageManager::Unknown => "unknown",
    };
    let manual_count = packages.installed.iter().filter(|one| one.is_manual == Some(true)).count();
    let facts: &[(&str, &dyn CellText)] = &[
        ("manager", &manager),
        ("front end", &packages.front_end),
        ("architecture", &packages.architecture),
        ("foreign architectures", &packages.foreign_architectures),
        ("installed", &format!("{}, {manual_count} of them installed manually", packages.installed.len())),
        ("module streams", &packages.module_streams),
    ];
    add_pairs(report, "Packages", facts);
    let repositories = packages.repositories.iter().map(|one| {
        let what = one.suites.iter().chain(&one.components).cloned().collect::<Vec<_>>().join(" ");
        let what = if what.is_empty() { &one.id } else { &what };
        let verified = if one.is_verified { "yes" } else { "NO" };
        row(&[&one.kind, &on_or_off(one.is_enabled), &one.urls.join(" "), what, &verified, &one.file])
    });
    let titles = ["KIND", "STATE", "ADDRESS", "WHAT", "VERIFIED", "FILE"];
    add_table(report, "Repositories", &titles, repositories);
    add_table(report, "Keys", &["FILE"], packages.keys.iter().map(|one| row(&[&one.path])));
    let installed = packages.installed.iter().map(|one| {
        let status = match one.status {
            PackageStatus::Installed => "",
            PackageStatus::ConfigFiles => "config files only",
            PackageStatus::Broken => "broken",
        };
        row(&[&one.name, &one.version, &one.architecture, &one.is_manual, &one.is_held, &status])
    });
    let titles = ["PACKAGE", "VERSION", "ARCHITECTURE", "ASKED FOR", "HELD", "STATE"];
    add_table(report, "Installed packages", &titles, installed);
}

/// Reports timers, and units that are enabled, masked, linked, or disabled despite their preset.
pub(crate) fn services(state: &SystemState, report: &mut ReportDocument) {
    let services = &state.services;
    let facts: &[(&str, &dyn CellText)] = &[
        ("manager", &services.manager),
        ("boots to", &services.default_target),
        ("failed", &services.failed),
        ("changed unit files", &services.local_files),
    ];
    add_pairs(report, "Services", facts);
    let is_switched =
        |state: &str| state.starts_with("enabled") || state.starts_with("masked") || state == "linked";
    let units = services.units.iter().filter(|unit| {
        is_switched(&unit.state) || unit.preset.as_deref() == Some("enabled") && unit.state == "disabled"
    });
    let units = units.map(|unit| {
        let active_state = unit.is_active.map(|on| if on { "active" } else { "inactive" });
        row(&[&unit.name, &unit.state, &unit.preset, &active_state])
    });
    add_table(report, "Enabled, disabled and masked units", &["UNIT", "STATE", "PRESET", "RAN"], units);
    let timers = services.timers.iter().map(|one| row(&[&one.name, &one.activates, &one.is_enabled]));
    add_table(report, "Timers", &["TIMER", "STARTS", "ENABLED"], timers);
}

pub(crate) fn schedules(state: &SystemState, report: &mut ReportDocument) {
    let entries = state.schedules.crontabs.iter().flat_map(|table| {
        table.entries.iter().map(|one| row(&[&one.when, &one.user, &one.command, &table.path]))
    });
    add_table(report, "Crontabs", &["WHEN", "USER", "COMMAND", "FILE"], entries);
    let scripts = state.schedules.scripts.iter().map(|path| row(&[path]));
    add_table(report, "Periodic scripts", &["SCRIPT"], scripts);
}

pub(crate) fn accounts(state: &SystemState, report: &mut ReportDocument) {
    let users = state.accounts.users.iter().map(|user| {
        let password = match user.password {
            PasswordState::Unknown => "not read",
            PasswordState::None => "none",
            PasswordState::Locked => "locked",
            PasswordState::Set => "set",
            PasswordState::Empty => "EMPTY",
        };
        row(&[&user.name, &user.uid, &user.gid, &password, &user.home, &user.shell, &user.gecos])
    });
    add_table(report, "Users", &["USER", "UID", "GID", "PASSWORD", "HOME", "SHELL", "NAME"], users);
    let groups = state.accounts.groups.iter().map(|one| row(&[&one.name, &one.gid, &one.members]));
    add_table(report, "Groups", &["GROUP", "GID", "MEMBERS"], groups);
}

pub(crate) fn containers(state: &SystemState, report: &mut ReportDocument) {
    for engine in &state.containers.engines {
        let heading = |what: &str| format!("{what} of {} {}", engine.name, engine.version.cell_text());
        let containers = engine.containers.iter().map(|one| {
            let image = engine.images.iter().find(|image| image.id == one.image_id);
            let digest = image.and_then(|image| image.digests.first()).unwrap_or(&one.image_id);
            let mounts = one.mounts.iter().map(|mount| format!("{}:{}", mount.source, mount.target));
            let mounts: Vec<String> = mounts.collect();
            let state = if one.is_running { "running" } else { "stopped" };
            row(&[&one.name, &state, &one.image, &one.restart, &one.ports, &mounts, digest])
        });
        let titles = ["NAME", "STATE", "IMAGE", "RESTART", "PORTS", "MOUNTS", "DIGEST"];
        add_table(report, &heading("Containers"), &titles, containers);
        let volumes = engine.volumes.iter().map(|one| row(&[&one.name, &one.driver, &one.path]));
        add_table(report, &heading("Volumes"), &["VOLUME", "DRIVER", "PATH"], volumes);
    }
}
