//! Findings of damage that is repairable from parity or a redundant copy. They count as damage until the object is
//! written back.

use crate::maintain::check::report::{CheckReport, Finding, Findings, NO_LOSS, Severity};
use crate::maintain::sides::mend::MendReport;
use crate::repo::remedy::Remedy;
use crate::store::key::Key;

fn mendable(findings: &[Finding]) -> impl Iterator<Item = &str> {
    findings.iter().filter(|one| one.is_mendable).map(|one| one.object.as_str())
}

impl Findings {
    pub fn mendable(&mut self, code: &'static str, object: &str, what: &str) {
        let id = self.damage(code, object, what, Remedy::Repair);
        if let Some(finding) = self.list.get_mut(id as usize).filter(|finding| finding.object == object) {
            (finding.is_mendable, finding.consequence.text) = (true, NO_LOSS.into());
        }
    }

    pub fn mendable_objects(&self) -> impl Iterator<Item = &str> {
        mendable(&self.list)
    }

    pub fn has_lost_snapshot(&self, id: &str) -> bool {
        self.lost_snapshots.contains(id)
    }

    /// Whether there is any finding about `object`.
    pub fn mentions(&self, object: &str) -> bool {
        self.list.iter().any(|finding| finding.object == object)
    }
}

impl CheckReport {
    pub fn mendable_objects(&self) -> impl Iterator<Item = &str> {
        mendable(&self.findings)
    }

    /// Applies the repairs `done` after the check: repaired objects become warnings, and new damage is added.
    pub fn mark_mended(&mut self, done: &MendReport) {
        let mut new = Findings::default();
        let is_new = |key: &&Key| self.findings.iter().all(|one| one.object != key.as_str());
        for key in done.mended.iter().chain(done.failed.keys()).filter(is_new) {
            new.mendable("mendable", key.as_str(), "it is damaged");
        }
        self.mendable_count += new.damage_count;
        for key in done.lost.iter().filter(is_new).filter(|key| key.kind().traits().is_bulk) {
            new.damage(
                "parity-exceeded",
                key.as_str(),
                "it is damaged, and cannot be mended",
                Remedy::ReadData,
            );
        }
        self.damage_count += new.damage_count;
        self.findings.append(&mut new.list);
        for finding in
            self.findings.iter_mut().filter(|one| one.is_mendable && one.severity == Severity::Damage)
        {
            if Key::new(&finding.object).is_ok_and(|key| done.mended.contains(&key)) {
                (finding.severity, finding.code, finding.is_mendable) = (Severity::Warning, "mended", false);
                finding.what =
                    "it was damaged or missing, and has been mended; its disk may be failing".into();
                finding.prescribe(Remedy::None);
                self.damage_count -= 1;
                self.mendable_count -= 1;
                self.warning_count += 1;
            }
        }
        self.counts.unprotected_objects = self.counts.unprotected_objects.saturating_sub(done.sides_added);
    }
}
