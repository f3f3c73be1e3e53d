//! Findings of damage that is repairable from parity or a redundant copy. They count as damage until the object is
//! written back.

use crate::maintain::check::report::{CheckFinding, CheckReport, CheckSeverity, FindingCollector, NO_LOSS};
use crate::maintain::sidecars::repair::SidecarRepairReport;
use crate::repo::remedy::Remedy;
use crate::store::key::ObjectKey;

fn repairable(findings: &[CheckFinding]) -> impl Iterator<Item = &str> {
    findings.iter().filter(|one| one.is_mendable).map(|one| one.object.as_str())
}

impl FindingCollector {
    pub(crate) fn add_repairable(&mut self, code: &'static str, object: &str, message: &str) {
        let id = self.add_damage(code, object, message, Remedy::Repair);
        if let Some(finding) = self.findings.get_mut(id as usize).filter(|finding| finding.object == object) {
            (finding.is_mendable, finding.consequence.text) = (true, NO_LOSS.into());
        }
    }

    pub(crate) fn repairable_objects(&self) -> impl Iterator<Item = &str> {
        repairable(&self.findings)
    }

    pub(crate) fn has_lost_snapshot(&self, id: &str) -> bool {
        self.lost_snapshots.contains(id)
    }

    /// Whether there is any finding about `object`.
    pub(crate) fn mentions(&self, object: &str) -> bool {
        self.findings.iter().any(|finding| finding.object == object)
    }
}

impl CheckReport {
    pub fn repairable_objects(&self) -> impl Iterator<Item = &str> {
        repairable(&self.findings)
    }

    /// Applies the repairs `repairs` after the check: repaired objects become warnings, and new damage is added.
    pub fn mark_repaired(&mut self, repairs: &SidecarRepairReport) {
        let mut new_findings = FindingCollector::default();
        let is_new = |key: &&ObjectKey| self.findings.iter().all(|one| one.object != key.as_str());
        for key in repairs.repaired.iter().chain(repairs.failed.keys()).filter(is_new) {
            new_findings.add_repairable("mendable", key.as_str(), "it is damaged");
        }
        self.mendable_count += new_findings.damage_count;
        for key in repairs.lost.iter().filter(is_new).filter(|key| key.kind().properties().is_bulk) {
            new_findings.add_damage(
                "parity-exceeded",
                key.as_str(),
                "it is damaged, and cannot be repaired",
                Remedy::ReadData,
            );
        }
        self.damage_count += new_findings.damage_count;
        self.findings.append(&mut new_findings.findings);
        for finding in
            self.findings.iter_mut().filter(|one| one.is_mendable && one.severity == CheckSeverity::Damage)
        {
            if ObjectKey::new(&finding.object).is_ok_and(|key| repairs.repaired.contains(&key)) {
                (finding.severity, finding.code, finding.is_mendable) =
                    (CheckSeverity::Warning, "mended", false);
                finding.what =
                    "it was damaged or missing, and has been repaired; its disk may be failing".into();
                finding.set_remedy(Remedy::None);
                self.damage_count -= 1;
                self.mendable_count -= 1;
                self.warning_count += 1;
            }
        }
        self.counts.unprotected_objects =
            self.counts.unprotected_objects.saturating_sub(repairs.sidecars_added);
    }
}
