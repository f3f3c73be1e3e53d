//! The unit that a drill adds to its copy of a machine: it waits until the boot has finished, runs the job's checks,
//! and reports on the second serial port.

use std::collections::{BTreeMap, BTreeSet};

use engine::sys::quote;
use machine::capture::contribute::BootTestSpec;
use machine::model::SystemState;
use machine::model::network::NetworkState;
use machine::rebuild::interfaces;

use crate::rescue::record::{JobRecovery, RecoveryVerdict};

const INSTALL_SCRIPT: &str = include_str!("install.sh");
const PROBE_SCRIPT: &str = include_str!("probe.sh");
/// The start of each line of the report. The firmware may write to that port too.
const LINE_PREFIX: &str = "lifeboat: ";
const UNITS_CHECK: &str = "units";
const NETWORK_CHECK: &str = "network";

/// The script that installs the probe in the rebuilt system.
pub(crate) fn script(checks: &[String], network: &NetworkState) -> String {
    let interface_names =
        interfaces::used_interfaces(network).into_iter().map(|interface| format!("{}\n", interface.name));
    let wired = network.connected().into_iter().filter(|one| !one.name.starts_with("wl"));
    let addresses = wired.filter_map(|one| {
        Some(format!("{}\n", one.addresses.iter().find(|address| address.is_static())?.address))
    });
    let variables = [
        ("PROBE".to_owned(), PROBE_SCRIPT.to_owned()),
        ("CARDS".into(), interface_names.collect()),
        ("ADDRESSES".into(), addresses.collect()),
    ];
    let checks = checks.iter().enumerate().map(|(number, check)| (format!("CHECK_{number}"), check.clone()));
    variables
        .into_iter()
        .chain(checks)
        .map(|(name, value)| format!("export {name}={}\n", quote::for_script(&value)))
        .collect::<String>()
        + INSTALL_SCRIPT
}

/// The probe's report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProbeReport {
    /// Units that have failed or keep restarting, each with the end of its log.
    failed_units: BTreeMap<String, String>,
    /// Units that need a network, and so were masked or have failed.
    offline_units: BTreeSet<String>,
    active_units: BTreeSet<String>,
    /// The original's network interfaces and configured addresses, each with whether the copy has it.
    network: BTreeMap<String, bool>,
    /// The exit status and the last output of each check, by its number.
    checks: BTreeMap<usize, (String, String)>,
    pub is_complete: bool,
}

impl ProbeReport {
    /// `None` until the machine is up.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut report: Option<Self> = None;
        for line in text.lines().filter_map(|line| Some(line.split_once(LINE_PREFIX)?.1)) {
            let mut words = line.splitn(3, ' ');
            let [kind, name, rest] = [(); 3].map(|()| words.next().unwrap_or_default().to_owned());
            match (kind.as_str(), &mut report) {
                ("up", _) => report = Some(Self::default()),
                ("failed", Some(report)) => drop(report.failed_units.insert(name, rest)),
                ("offline", Some(report)) => drop(report.offline_units.insert(name)),
                ("active", Some(report)) => drop(report.active_units.insert(name)),
                ("has" | "lacks", Some(report)) => drop(report.network.insert(name, kind == "has")),
                ("check", Some(report)) => {
                    let (status, output) = rest.split_once(' ').unwrap_or((&rest, ""));
                    report.checks.extend(name.parse().map(|number| (number, (status.into(), output.into()))));
                }
                ("end", Some(report)) => report.is_complete = true,
                _ => {}
            }
        }
        report
    }
}

/// Compares the report with the state of the `original` at backup time. A machine without systemd sends no report.
pub(crate) fn evaluate_report(
    report: Option<&ProbeReport>,
    original: &SystemState,
    boot_checks: &BootTestSpec,
    recovery: &mut JobRecovery,
) {
    for (number, check) in boot_checks.checks.iter().enumerate() {
        let name = format!("check {check}");
        match report.and_then(|report| report.checks.get(&number)) {
            Some((status, _)) if status == "0" => recovery.register_check(&name),
            Some((status, output)) => recovery.report(
                RecoveryVerdict::Damage,
                &name,
                check,
                format!("the check exited with status {status}: {output}"),
            ),
            None => recovery.report(RecoveryVerdict::Partial, &name, check, "the check did not finish"),
        }
    }
    let Some(report) = report else { return recovery.not_compared.push("the machine's units".into()) };
    let (failed_originally, failed) = (
        &original.services.failed,
        report.failed_units.iter().filter(|(unit, _)| !report.offline_units.contains(*unit)),
    );
    recovery.register_check(UNITS_CHECK);
    if !report.is_complete {
        recovery.report(
            RecoveryVerdict::Partial,
            UNITS_CHECK,
            "the machine's report",
            "the report is truncated",
        );
    }
    for (name, is_present) in &report.network {
        recovery.register_check(NETWORK_CHECK);
        if !is_present {
            recovery.report(
                RecoveryVerdict::Partial,
                NETWORK_CHECK,
                name,
                "missing when the machine boots with different network hardware",
            );
        }
    }
    let may_fail = |unit: &String| {
        boot_checks.may_fail.iter().any(|one| one == unit || unit.strip_suffix(".service") == Some(one))
    };
    for (unit, log) in failed.clone().filter(|(unit, _)| !failed_originally.contains(unit) && !may_fail(unit))
    {
        let why = format!(
            "the unit failed, but had not failed on the original machine: {log}; if it needs hardware or a network, \
             add it to `boot_may_fail`"
        );
        recovery.report(RecoveryVerdict::Partial, UNITS_CHECK, unit, why);
    }
    let running_originally =
        original.services.units.iter().filter(|unit| unit.is_active == Some(true) && unit.state == "enabled");
    let is_idle = |name: &&String| {
        name.ends_with(".service")
            && !report.active_units.contains(*name)
            && !report.failed_units.contains_key(*name)
    };
    let idle: BTreeSet<&String> =
        running_originally.map(|unit| &unit.name).filter(is_idle).chain(&report.offline_units).collect();
    if !idle.is_empty() {
        let names: Vec<&str> = idle.into_iter().map(String::as_str).collect();
        recovery.not_compared.push(format!("units that did not run in the copy: {}", names.join(", ")));
    }
    if let Some(boot) = &mut recovery.boot {
        (boot.failed_units, boot.failed_before) =
            (failed.map(|(unit, _)| unit.clone()).collect(), failed_originally.clone());
    }
}

pub(crate) fn is_probe_check(name: &str) -> bool {
    [UNITS_CHECK, NETWORK_CHECK].contains(&name) || name.starts_with("check ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rescue::record::BootResult;

    #[test]
    fn only_units_that_have_newly_failed_and_checks_that_have_not_passed_are_findings() {
        assert_eq!(ProbeReport::parse("BdsDxe: starting\n"), None);
        let lines = [
            "up degraded",
            "failed old.service x",
            "failed new.service no such file",
            "failed smartd.service x",
            "failed nas.mount x",
            "offline nas.mount",
            "has eth0",
            "lacks 192.0.2.1",
            "check 0 0",
            "check 1 7 refused",
        ];
        let report = ProbeReport::parse(&lines.map(|line| format!("{LINE_PREFIX}{line}\n")).concat());
        let mut original = SystemState::default();
        original.services.failed = vec!["old.service".into()];
        let boot_checks =
            BootTestSpec { checks: ["a", "b", "c"].map(Into::into).into(), may_fail: vec!["smartd".into()] };
        let mut recovery = JobRecovery { boot: Some(BootResult::default()), ..JobRecovery::default() };
        evaluate_report(report.as_ref(), &original, &boot_checks, &mut recovery);
        let found: Vec<_> = recovery.findings.iter().map(|one| (one.what.as_str(), one.verdict)).collect();
        let partial = ["c", "the machine's report", "192.0.2.1", "new.service"]
            .map(|what| (what, RecoveryVerdict::Partial));
        assert_eq!(found, [&[("b", RecoveryVerdict::Damage)][..], &partial].concat());
        assert!(recovery.findings.iter().all(|one| is_probe_check(&one.check)));
        assert_eq!(recovery.boot.unwrap().failed_units, ["new.service", "old.service", "smartd.service"]);
    }
}
