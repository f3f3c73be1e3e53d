//! Kernel parameters, kernel modules, locale and SELinux, as configured in files.

use std::collections::BTreeMap;

use crate::model::settings::{KernelModules, Sysctl};
use crate::parse::text;

/// Adds the parameters of one file to `parameters`; later values replace earlier ones.
pub(crate) fn read_sysctl(file: &str, path: &str, parameters: &mut BTreeMap<String, Sysctl>) {
    for line in text::lines(file, "#;") {
        let Some((key, value)) = line.split_once('=') else { continue };
        let key = to_dotted_key(key.trim().trim_start_matches('-'));
        if key.is_empty() {
            continue;
        }
        let value = value.split_whitespace().collect::<Vec<_>>().join(" ");
        parameters.insert(key.clone(), Sysctl { key, value, file: path.to_owned(), running: None });
    }
}

/// Converts a key like `net/ipv4/conf/eth0.1/x` to dotted form. Its first dot or slash is the separator.
fn to_dotted_key(key: &str) -> String {
    let swap = |c| match c {
        '/' => '.',
        '.' => '/',
        other => other,
    };
    match key.find(['/', '.']).map(|at| key.as_bytes()[at]) {
        Some(b'/') => key.chars().map(swap).collect(),
        _ => key.to_owned(),
    }
}

pub(crate) fn parse_running_sysctl(output: &str) -> BTreeMap<String, String> {
    let pair = |line: &str| {
        let (key, value) = line.split_once(" =")?;
        Some((key.trim().to_owned(), value.split_whitespace().collect::<Vec<_>>().join(" ")))
    };
    output.lines().filter_map(pair).collect()
}

/// Reads `/proc/modules` or `lsmod`: names, sorted.
pub(crate) fn parse_loaded_modules(file: &str) -> Vec<String> {
    let name = |line: &str| line.split_whitespace().next().map(str::to_owned);
    let mut names: Vec<String> = file.lines().filter_map(name).filter(|name| name != "Module").collect();
    names.sort_unstable();
    names
}

/// Adds the module names listed in a `modules-load.d` file.
pub(crate) fn read_modules_load(file: &str, modules: &mut KernelModules) {
    for line in text::lines(file, "#;") {
        let name = line.split_whitespace().next().unwrap_or_default().to_owned();
        if !modules.at_boot.contains(&name) {
            modules.at_boot.push(name);
        }
    }
}

/// Adds the settings of a `modprobe.d` file.
pub(crate) fn read_modprobe(file: &str, modules: &mut KernelModules) {
    for line in text::lines(file, "#") {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            ["blacklist", name] => modules.blacklisted.push((*name).to_owned()),
            ["install", name, "/bin/false" | "/bin/true" | "/usr/bin/false" | "/usr/bin/true"] => {
                modules.blacklisted.push((*name).to_owned());
            }
            ["options", name, rest @ ..] => {
                let options = modules.options.entry((*name).to_owned()).or_default();
                let space = if options.is_empty() { "" } else { " " };
                options.push_str(&format!("{space}{}", rest.join(" ")));
            }
            _ => {}
        }
    }
    modules.blacklisted.sort_unstable();
    modules.blacklisted.dedup();
}

pub(crate) fn parse_locale_gen(file: &str) -> Vec<String> {
    text::lines(file, "#").map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// The time zone for a link such as `/usr/share/zoneinfo/Europe/Berlin`.
pub(crate) fn parse_time_zone(link: &str) -> Option<String> {
    let zone = link.split_once("zoneinfo/")?.1;
    text::non_empty(zone.trim_start_matches("posix/").trim_start_matches("right/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_file_that_sets_a_parameter_counts() {
        let mut found = BTreeMap::new();
        read_sysctl("# x\nnet.ipv4.ip_forward=0\n-kernel.printk = 4 4\t1  7\n", "/a", &mut found);
        read_sysctl("net/ipv4/ip_forward = 1\nnet/ipv4/conf/eth0.1/rp_filter=2\nbad\n=1\n", "/b", &mut found);
        assert_eq!((found["net.ipv4.ip_forward"].value.as_str(), found.len()), ("1", 3));
        assert_eq!(found["kernel.printk"].value, "4 4 1 7");
        assert!(found.contains_key("net.ipv4.conf.eth0/1.rp_filter"));
        assert_eq!(parse_running_sysctl("kernel.printk = 4\t4\t1\t7\nx\n")["kernel.printk"], "4 4 1 7");
    }

    #[test]
    fn modules_are_read_from_all_their_files() {
        let mut modules = KernelModules::default();
        read_modules_load("# c\nloop\nbonding mode=1\nloop\n", &mut modules);
        read_modprobe(
            "blacklist pcspkr\ninstall usb-storage /bin/false\noptions kvm nested=1\noptions kvm x=2\n",
            &mut modules,
        );
        assert_eq!(modules.at_boot, ["loop", "bonding"]);
        assert_eq!(modules.blacklisted, ["pcspkr", "usb-storage"]);
        assert_eq!(modules.options["kvm"], "nested=1 x=2");
        assert_eq!(parse_loaded_modules("Module Size Used\nxfs 1 0 - Live\next4 2 1\n"), ["ext4", "xfs"]);
        assert_eq!(parse_time_zone("../usr/share/zoneinfo/Europe/Berlin").as_deref(), Some("Europe/Berlin"));
        assert_eq!(parse_locale_gen("# de_DE\nen_US.UTF-8  UTF-8\n"), ["en_US.UTF-8 UTF-8"]);
    }
}
