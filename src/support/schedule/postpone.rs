//! Reasons to postpone a scheduled run: the machine is on battery, or its connection is metered.

use std::fs;
use std::path::Path;
use std::time::Duration;

use engine::sys::command::{ChildInput, Invocation};

/// Where Linux lists batteries and power supplies.
pub const POWER_SUPPLY_DIR: &str = "/sys/class/power_supply";

/// Whether the machine is on battery power. Mouse and keyboard batteries are ignored.
pub fn is_on_battery(supply_dir: &Path) -> bool {
    let (mut is_discharging, mut has_mains) = (false, false);
    for supply in fs::read_dir(supply_dir).into_iter().flatten().flatten() {
        let read = |name: &str| fs::read_to_string(supply.path().join(name)).unwrap_or_default();
        match read("type").trim() {
            "Battery" if read("scope").trim() != "Device" => {
                is_discharging |= read("status").trim() == "Discharging";
            }
            "Mains" | "USB" => has_mains |= read("online").trim() == "1",
            _ => {}
        }
    }
    is_discharging && !has_mains
}

/// Whether the machine has a battery of its own, and so is probably often off or away.
pub fn is_laptop() -> bool {
    fs::read_dir(POWER_SUPPLY_DIR).into_iter().flatten().flatten().any(|supply| {
        let read = |name: &str| fs::read_to_string(supply.path().join(name)).unwrap_or_default();
        read("type").trim() == "Battery" && read("scope").trim() != "Device" && read("present").trim() != "0"
    })
}

/// Whether NetworkManager considers the network metered. Without NetworkManager, nothing is postponed.
pub fn is_metered() -> bool {
    let name = "org.freedesktop.NetworkManager";
    let words =
        ["--system", "--timeout=2", "get-property", name, "/org/freedesktop/NetworkManager", name, "Metered"];
    let result =
        Invocation::new("busctl", words).with_timeout(Duration::from_secs(5)).run(ChildInput::Nothing, None);
    // 1 means yes, 3 probably yes.
    result.is_ok_and(|answer| answer.is_success() && matches!(answer.text().trim(), "u 1" | "u 3"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_battery_that_feeds_the_machine_counts() {
        let supply = |power: &Path, name: &str, facts: &[(&str, &str)]| {
            fs::create_dir_all(power.join(name)).unwrap();
            facts.iter().for_each(|(fact, value)| fs::write(power.join(name).join(fact), value).unwrap());
        };
        let power = tempfile::tempdir().unwrap();
        let power = power.path();
        assert!(!is_on_battery(&power.join("none")));
        supply(power, "mouse", &[("type", "Battery\n"), ("scope", "Device\n"), ("status", "Discharging\n")]);
        assert!(!is_on_battery(power));
        supply(power, "BAT0", &[("type", "Battery\n"), ("status", "Discharging\n")]);
        assert!(is_on_battery(power));
        supply(power, "AC", &[("type", "Mains\n"), ("online", "1\n")]);
        assert!(!is_on_battery(power));
    }
}
