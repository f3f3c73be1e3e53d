//! The result of a check: passed, failed, or not checked.
//!
//! A missing tool, an empty selection or an earlier failure keeps a check from running. That is neither success nor
//! damage, so there is no conversion to `bool`. Each subject has its own record, so one failure does not hide other results.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum CheckResult {
    Passed,
    Failed { why: String },
    NotChecked { why: String },
}

impl CheckResult {
    pub fn failed(reason: impl Into<String>) -> Self {
        Self::Failed { why: reason.into() }
    }

    pub fn not_checked(reason: impl Into<String>) -> Self {
        Self::NotChecked { why: reason.into() }
    }

    pub fn label(&self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed { .. } => "failed",
            Self::NotChecked { .. } => "not checked",
        }
    }

    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Passed => None,
            Self::Failed { why } | Self::NotChecked { why } => Some(why),
        }
    }
}

/// The result for one subject, such as a database, a store or an objective.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckRecord {
    pub subject: String,
    #[serde(flatten)]
    pub result: CheckResult,
    /// True if the user asked for the check, or the manual promises it. If it cannot run, the result is partial.
    pub is_required: bool,
}

impl CheckRecord {
    pub fn required(subject: impl Into<String>, result: CheckResult) -> Self {
        Self { subject: subject.into(), result, is_required: true }
    }

    /// A check that is only listed if it cannot run.
    pub fn optional(subject: impl Into<String>, result: CheckResult) -> Self {
        Self { subject: subject.into(), result, is_required: false }
    }

    pub fn is_not_checked(&self) -> bool {
        matches!(self.result, CheckResult::NotChecked { .. })
    }

    /// True if the check rules out exit status 0: it failed, or it is required and did not run.
    pub fn prevents_success(&self) -> bool {
        match self.result {
            CheckResult::Passed => false,
            CheckResult::Failed { .. } => true,
            CheckResult::NotChecked { .. } => self.is_required,
        }
    }
}

impl fmt::Display for CheckRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.result.label(), self.subject)?;
        self.result.reason().map_or(Ok(()), |why| write!(f, ": {why}"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{CheckRecord, CheckResult};

    #[test]
    fn a_check_that_did_not_run_prevents_success_only_if_it_is_required() {
        let results = [CheckResult::Passed, CheckResult::failed("torn"), CheckResult::not_checked("no tool")];
        let required = results.clone().map(|result| CheckRecord::required("db", result).prevents_success());
        let optional = results.map(|result| CheckRecord::optional("db", result).prevents_success());
        assert_eq!((required, optional), ([false, true, true], [false, true, false]));
    }

    #[test]
    fn a_record_is_one_flat_object() {
        let record = CheckRecord::optional("redis", CheckResult::not_checked("it only had to start"));
        let stored = json!({
            "subject": "redis", "result": "not-checked", "why": "it only had to start", "is_required": false
        });
        assert_eq!(serde_json::to_value(&record).unwrap(), stored);
        assert_eq!(serde_json::from_value::<CheckRecord>(stored).unwrap(), record);
        assert_eq!(record.to_string(), "not checked: redis: it only had to start");
    }
}
