//! Captures system-wide settings: locale, time zone, kernel parameters and modules, access control.

use std::collections::BTreeMap;

use crate::capture::probe::SystemProbe;
use crate::model::settings::{KernelModules, SeLinux, Sysctl, SystemSettings};
use crate::parse::{settings, text};

/// Directories of configuration files; a file hides those with the same name in later directories.
const DROP_IN_ROOTS: [&str; 4] = ["/etc", "/run", "/usr/local/lib", "/usr/lib"];

pub(crate) fn collect(probe: &mut SystemProbe) -> SystemSettings {
    let generated = probe.capture_file("/etc/locale.gen").map(|file| settings::parse_locale_gen(&file));
    SystemSettings {
        locale: assignments(probe, &["/etc/locale.conf", "/etc/default/locale"]),
        generated_locales: generated.unwrap_or_default(),
        keyboard: assignments(probe, &["/etc/vconsole.conf", "/etc/default/keyboard"]),
        time_zone: time_zone(probe),
        has_local_clock: probe
            .capture_file("/etc/adjtime")
            .is_some_and(|file| file.lines().any(|line| line == "LOCAL")),
        sysctl: sysctl(probe),
        modules: modules(probe),
        selinux: selinux(probe),
        apparmor: probe.peek("/sys/module/apparmor/parameters/enabled").map(|state| state == "Y"),
    }
}

fn assignments(probe: &mut SystemProbe, paths: &[&str]) -> BTreeMap<String, String> {
    let file = paths.iter().find_map(|path| probe.capture_file(path));
    file.map(|file| text::assignments(&file).into_iter().collect()).unwrap_or_default()
}

fn time_zone(probe: &mut SystemProbe) -> Option<String> {
    let link = probe.read_link("/etc/localtime").and_then(|link| settings::parse_time_zone(&link));
    link.or_else(|| probe.capture_file("/etc/timezone").and_then(|file| text::non_empty(&file)))
}

/// The files `PLACE/NAME.d/*.conf`, in the order in which they apply.
fn drop_ins(probe: &mut SystemProbe, name: &str) -> Vec<(String, String)> {
    let mut files_by_name: BTreeMap<String, (String, String)> = BTreeMap::new();
    for root in DROP_IN_ROOTS {
        for (path, file) in probe.capture_files(&format!("{root}/{name}"), |name| name.ends_with(".conf")) {
            let key = path.rsplit('/').next().unwrap_or_default().to_owned();
            files_by_name.entry(key).or_insert((path, file));
        }
    }
    files_by_name.into_values().collect()
}

fn sysctl(probe: &mut SystemProbe) -> Vec<Sysctl> {
    let mut parameters = BTreeMap::new();
    for (path, file) in drop_ins(probe, "sysctl.d") {
        settings::read_sysctl(&file, &path, &mut parameters);
    }
    // Every tool reads /etc/sysctl.conf last.
    if let Some(file) = probe.capture_file("/etc/sysctl.conf") {
        settings::read_sysctl(&file, "/etc/sysctl.conf", &mut parameters);
    }
    if probe.is_live() {
        // sysctl exits with 255 if even one parameter is unreadable.
        let output = probe.run_allowing("sysctl.txt", "sysctl", &["-a"], &[1, 255]).unwrap_or_default();
        let running = settings::parse_running_sysctl(&output);
        for parameter in parameters.values_mut() {
            parameter.running = running.get(&parameter.key).cloned();
        }
    }
    parameters.into_values().collect()
}

fn modules(probe: &mut SystemProbe) -> KernelModules {
    let mut modules = KernelModules::default();
    if let Some(file) = probe.capture_file("/etc/modules") {
        settings::read_modules_load(&file, &mut modules);
    }
    for (_, file) in drop_ins(probe, "modules-load.d") {
        settings::read_modules_load(&file, &mut modules);
    }
    for (_, file) in drop_ins(probe, "modprobe.d") {
        settings::read_modprobe(&file, &mut modules);
    }
    if probe.is_live() {
        let loaded = probe.peek("/proc/modules");
        modules.loaded = loaded.map(|file| settings::parse_loaded_modules(&file)).unwrap_or_default();
    }
    modules
}

fn selinux(probe: &mut SystemProbe) -> Option<SeLinux> {
    let file = probe.capture_file("/etc/selinux/config");
    let has_selinuxfs = probe.is_live() && probe.is_dir("/sys/fs/selinux");
    if file.is_none() && !has_selinuxfs {
        return None;
    }
    let get = |key: &str| file.as_deref().and_then(|file| text::assignment(file, key));
    let enforces = probe.peek("/sys/fs/selinux/enforce");
    let running = match (probe.is_live(), has_selinuxfs, enforces.as_deref()) {
        (false, _, _) => None,
        (_, true, Some("1")) => Some("enforcing"),
        (_, true, Some(_)) => Some("permissive"),
        _ => Some("disabled"),
    };
    Some(SeLinux {
        running: running.map(str::to_owned),
        configured: get("SELINUX"),
        policy: get("SELINUXTYPE"),
        relabels_at_boot: probe.exists("/.autorelabel"),
    })
}
