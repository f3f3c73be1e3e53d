//! Captures units and timers, from systemd itself or from the links that enable them.

use std::collections::BTreeMap;

use crate::capture::probe::SystemProbe;
use crate::model::services::{ServiceInventory, ServiceUnit};
use crate::parse::systemd;

pub(crate) fn collect(probe: &mut SystemProbe) -> ServiceInventory {
    let manager = detect_manager(probe);
    let mut services = match manager {
        Some("systemd") => systemd(probe),
        Some("openrc") => openrc(probe),
        Some(_) => sysv(probe),
        None => return ServiceInventory::default(),
    };
    services.manager = manager.map(str::to_owned);
    services
}

fn detect_manager(probe: &SystemProbe) -> Option<&'static str> {
    let markers = [
        ("systemd", ["/usr/lib/systemd/systemd", "/lib/systemd/systemd"]),
        ("openrc", ["/sbin/openrc", "/usr/sbin/openrc"]),
        ("sysvinit", ["/etc/inittab", "/etc/rc2.d"]),
    ];
    markers.into_iter().find(|(_, paths)| paths.iter().any(|path| probe.exists(path))).map(|(name, _)| name)
}

fn systemd(probe: &mut SystemProbe) -> ServiceInventory {
    let mut services = ServiceInventory::default();
    let root = format!("--root={}", probe.root());
    let list = ["list-unit-files", "--no-pager", "-o", "json"];
    let offline_args: Vec<&str> = [root.as_str()].into_iter().chain(list).collect();
    // If systemd is too busy to respond, the files contain the same information.
    let attempts = [probe.is_live().then(|| list.to_vec()), Some(offline_args)];
    for arguments in attempts.into_iter().flatten() {
        let output = probe.run("unit-files.json", "systemctl", &arguments);
        services.units = output.map(|output| systemd::parse_unit_files(&output)).unwrap_or_default();
        if !services.units.is_empty() {
            break;
        }
    }
    if services.units.is_empty() {
        services.units = linked_units(probe);
    }
    let target = ["/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];
    let target = target.iter().find_map(|place| probe.read_link(&format!("{place}/default.target")));
    services.default_target = target.and_then(|path| path.rsplit('/').next().map(str::to_owned));
    // Runtime state is only available if systemd is running.
    if probe.is_live() && probe.is_dir("/run/systemd/system") {
        read_running(probe, &mut services);
    }
    for directory in ["/etc/systemd/system", "/etc/systemd/user"] {
        services.local_files.extend(probe.capture_tree(directory, false));
    }
    for (path, _) in probe.capture_files("/etc/systemd", |name| name.ends_with(".conf")) {
        services.local_files.push(path);
    }
    services.local_files.sort_unstable();
    services
}

fn read_running(probe: &mut SystemProbe, services: &mut ServiceInventory) {
    let list_units_args = ["list-units", "--all", "--no-pager", "--plain", "-o", "json"];
    let states =
        probe.run("units.json", "systemctl", &list_units_args).map(|output| systemd::parse_units(&output));
    if let Some(states) = states {
        for unit in &mut services.units {
            unit.is_active = Some(states.get(&unit.name).is_some_and(|state| state == "active"));
        }
        let failed = states.iter().filter(|(_, state)| *state == "failed");
        services.failed = failed.map(|(name, _)| name.clone()).collect();
    }
    let list_timers_args = ["list-timers", "--all", "--no-pager", "-o", "json"];
    let timers = probe.run("timers.json", "systemctl", &list_timers_args);
    services.timers = timers.map(|output| systemd::parse_timers(&output)).unwrap_or_default();
    for timer in &mut services.timers {
        let unit = services.units.iter().find(|unit| unit.name == timer.name);
        timer.is_enabled = unit.is_some_and(|unit| unit.state == "enabled");
    }
}

/// Units according to the links below `/etc/systemd/system`, for systems without systemctl.
fn linked_units(probe: &mut SystemProbe) -> Vec<ServiceUnit> {
    const DIRECTORY: &str = "/etc/systemd/system";
    let mut units: BTreeMap<String, ServiceUnit> = BTreeMap::new();
    for name in probe.list(DIRECTORY) {
        let path = format!("{DIRECTORY}/{name}");
        if probe.read_link(&path).as_deref() == Some("/dev/null") {
            let unit =
                ServiceUnit { name: name.clone(), state: "masked".to_owned(), ..ServiceUnit::default() };
            units.insert(name, unit);
        } else if name.ends_with(".wants") || name.ends_with(".requires") {
            for name in probe.list(&path) {
                let unit =
                    ServiceUnit { name: name.clone(), state: "enabled".to_owned(), ..ServiceUnit::default() };
                units.entry(name).or_insert(unit);
            }
        }
    }
    units.into_values().collect()
}

fn openrc(probe: &mut SystemProbe) -> ServiceInventory {
    let mut services =
        ServiceInventory { default_target: Some("default".to_owned()), ..ServiceInventory::default() };
    for level in probe.list("/etc/runlevels") {
        for name in probe.list(&format!("/etc/runlevels/{level}")) {
            services.units.push(ServiceUnit {
                name,
                state: format!("enabled in {level}"),
                ..ServiceUnit::default()
            });
        }
    }
    services.units.sort_by(|left, right| left.name.cmp(&right.name));
    services.local_files = probe.capture_tree("/etc/conf.d", false);
    services
}

/// Services of System V init: `S20ssh` in the directory of the usual run level means that `ssh` is started.
fn sysv(probe: &mut SystemProbe) -> ServiceInventory {
    let directories = ["/etc/rc5.d", "/etc/rc3.d", "/etc/rc2.d", "/etc/rc.d/rc3.d"];
    let Some(directory) = directories.into_iter().find(|path| probe.is_dir(path)) else {
        return ServiceInventory::default();
    };
    let parse_start_link = |name: String| {
        let rest = name.strip_prefix('S')?;
        let unit = rest.trim_start_matches(|c: char| c.is_ascii_digit()).to_owned();
        (unit.len() < rest.len()).then(|| ServiceUnit {
            name: unit,
            state: "enabled".to_owned(),
            ..ServiceUnit::default()
        })
    };
    let mut units: Vec<ServiceUnit> =
        probe.list(directory).into_iter().filter_map(parse_start_link).collect();
    units.sort_by(|left, right| left.name.cmp(&right.name));
    probe.capture_file("/etc/inittab");
    ServiceInventory { units, ..ServiceInventory::default() }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use engine::base::monitor::Interrupt;

    use super::*;
    use crate::capture::fixture::Scripted;
    use crate::capture::machine::{CallOutcome, ProgramCall};

    #[test]
    fn units_are_read_from_their_files_where_systemd_does_not_answer() {
        let mut machine = Scripted::default().holds("/usr/lib/systemd/systemd", b"");
        let answer = |call: &ProgramCall, _: Duration| {
            let is_offline = call.arguments.iter().any(|argument| argument == "--root=/");
            let units = r#"[{"unit_file":"a.service","state":"enabled","preset":"enabled"}]"#;
            CallOutcome::Ran {
                output: if is_offline { units.into() } else { Vec::new() },
                is_truncated: false,
                status: Some(if is_offline { 0 } else { 1 }),
                is_timed_out: false,
                exit_description: "exited with status 1: Connection timed out".into(),
            }
        };
        machine.programs.insert("systemctl", Box::new(answer));
        let deadline = Instant::now() + Duration::from_secs(60);
        let mut probe = SystemProbe::new(Arc::new(machine), Interrupt::default(), deadline);
        let units = collect(&mut probe).units;
        assert_eq!(units.len(), 1);
        assert_eq!((units[0].name.as_str(), units[0].state.as_str()), ("a.service", "enabled"));
        assert!(probe.warnings[0].contains("Connection timed out"), "{:?}", probe.warnings);
    }
}
