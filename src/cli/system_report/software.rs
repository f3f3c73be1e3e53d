//! Reports on packages, services, schedules, accounts and containers.

use engine::text::report::ReportDocument;
use machine::model::SystemState;
use machine::model::accounts::PasswordState;
use machine::model::packages::{PackageManager, PackageStatus};

use crate::cli::system_report::{CellText, on_or_off, pairs, row, rows};

pub(crate) fn packages(state: &SystemState, report: &mut ReportDocument) {
    let packages = &state.packages;
    let manager = match packages.manager {
        PackageManager::Dpkg => "dpkg",
        PackageManager::Rpm => "rpm",
        PackageManager::Pacman => "pacman",
        PackageManager::Unknown => "unknown",
    };
    let manual = packages.installed.iter().filter(|one| one.is_manual == Some(true)).count();
    let facts: &[(&str, &dyn CellText)] = &[
        ("manager", &manager),
        ("front end", &packages.front_end),
        ("architecture", &packages.architecture),
        ("foreign architectures", &packages.foreign_architectures),
        ("installed", &format!("{}, {manual} of them installed manually", packages.installed.len())),
        ("module streams", &packages.module_streams),
    ];
    pairs(report, "Packages", facts);
    let repositories = packages.repositories.iter().map(|one| {
        let what = one.suites.iter().chain(&one.components).cloned().collect::<Vec<_>>().join(" ");
        let what = if what.is_empty() { &one.id } else { &what };
        let verified = if one.is_verified { "yes" } else { "NO" };
        row(&[&one.kind, &on_or_off(one.is_enabled), &one.urls.join(" "), what, &verified, &one.file])
    });
    let titles = ["KIND", "STATE", "ADDRESS", "WHAT", "VERIFIED", "FILE"];
    rows(report, "Repositories", &titles, repositories);
    rows(report, "Keys", &["FILE"], packages.keys.iter().map(|one| row(&[&one.path])));
    let installed = packages.installed.iter().map(|one| {
        let status = match one.status {
            PackageStatus::Installed => "",
            PackageStatus::ConfigFiles => "config files only",
            PackageStatus::Broken => "broken",
        };
        row(&[&one.name, &one.version, &one.architecture, &one.is_manual, &one.is_held, &status])
    });
    let titles = ["PACKAGE", "VERSION", "ARCHITECTURE", "ASKED FOR", "HELD", "STATE"];
    rows(report, "Installed packages", &titles, installed);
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
    pairs(report, "Services", facts);
    let is_switched =
        |state: &str| state.starts_with("enabled") || state.starts_with("masked") || state == "linked";
    let units = services.units.iter().filter(|unit| {
        is_switched(&unit.state) || unit.preset.as_deref() == Some("enabled") && unit.state == "disabled"
    });
    let units = units.map(|unit| {
        let ran = unit.is_active.map(|on| if on { "active" } else { "inactive" });
        row(&[&unit.name, &unit.state, &unit.preset, &ran])
    });
    rows(report, "Enabled, disabled and masked units", &["UNIT", "STATE", "PRESET", "RAN"], units);
    let timers = services.timers.iter().map(|one| row(&[&one.name, &one.activates, &one.is_enabled]));
    rows(report, "Timers", &["TIMER", "STARTS", "ENABLED"], timers);
}

pub(crate) fn schedules(state: &SystemState, report: &mut ReportDocument) {
    let entries = state.schedules.crontabs.iter().flat_map(|table| {
        table.entries.iter().map(|one| row(&[&one.when, &one.user, &one.command, &table.path]))
    });
    rows(report, "Crontabs", &["WHEN", "USER", "COMMAND", "FILE"], entries);
    let scripts = state.schedules.scripts.iter().map(|path| row(&[path]));
    rows(report, "Periodic scripts", &["SCRIPT"], scripts);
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
    rows(report, "Users", &["USER", "UID", "GID", "PASSWORD", "HOME", "SHELL", "NAME"], users);
    let groups = state.accounts.groups.iter().map(|one| row(&[&one.name, &one.gid, &one.members]));
    rows(report, "Groups", &["GROUP", "GID", "MEMBERS"], groups);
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
        rows(report, &heading("Containers"), &titles, containers);
        let volumes = engine.volumes.iter().map(|one| row(&[&one.name, &one.driver, &one.path]));
        rows(report, &heading("Volumes"), &["VOLUME", "DRIVER", "PATH"], volumes);
    }
}
