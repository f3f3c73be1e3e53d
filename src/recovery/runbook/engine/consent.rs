//! Makes a step wait for an approval if its command would overwrite contents that no snapshot has.
//!
//! The command itself finds that out, and exits before it has changed anything. The run passes it only the consent that
//! the runbook's author has written, or that a person has given for this very list: an answer may come days later, so the
//! command is asked again, and a list that has changed needs a new approval.

use serde_json::Value;

use crate::runbook::engine::RunbookEngine;
use crate::runbook::engine::action::{ActionOutput, ActionResult};
use crate::runbook::engine::arguments::consent_option;
use crate::runbook::engine::scope::RunbookScope;
use crate::runbook::error::RunbookError;
use crate::runbook::model::{AnswerPolicy, EvidenceForm, RunbookStep};
use crate::runbook::record::{OperatorQuestion, QuestionKind, RunbookRecord};

impl RunbookEngine<'_> {
    /// Runs a step that is a command of Lifeboat, or goes on with one that waits for its approval.
    pub(super) fn run_with_consent(
        &self,
        scope: &RunbookScope<'_>,
        step: &RunbookStep,
        path: &str,
        values: &Value,
    ) -> Result<ActionResult, RunbookError> {
        let run = |consent: Option<String>| {
            self.run_lifeboat(scope, step, path, (values, consent))
                .unwrap_or_else(|why| (ActionResult::failed_permanently(why), None))
        };
        loop {
            let (mut approved, mut decided_by) = (None, None);
            if let Some(asked) = self.question_state(path) {
                match self.await_decision(scope, step, path, (&AnswerPolicy::default(), false))? {
                    ActionResult::Succeeded(approval) => decided_by = approval.decided_by,
                    refused_or_paused => return Ok(refused_or_paused),
                }
                approved = Some(asked.question.question);
                // The step is running again, so that a crash leaves it in doubt.
                let attempt = self.log.with_state(|state| state.steps.get(path).map_or(1, |it| it.attempts));
                self.record_intent(scope, step, path, attempt)?;
            }
            let (result, unsaved) = run(None);
            let (Some(unsaved), Some(option)) = (unsaved, consent_option(&step.action)) else {
                return Ok(result);
            };
            let host = values["run"]["host"].as_str().unwrap_or_default();
            let question = format!("On {host}, {unsaved}\nRestore them all the same?");
            if approved.as_ref() == Some(&question) {
                return Ok(match run(Some(option)).0 {
                    ActionResult::Succeeded(done) => {
                        ActionResult::Succeeded(ActionOutput { decided_by, ..done })
                    }
                    other => other,
                });
            }
            self.log.write(RunbookRecord::Asked { step: path.to_owned(), ask: approval_of(question) })?;
        }
    }
}

/// It has no time limit: the step's `timeout` is that of its command.
fn approval_of(question: String) -> OperatorQuestion {
    OperatorQuestion {
        kind: QuestionKind::Approval,
        question,
        who: Vec::new(),
        quorum: 1,
        options: Vec::new(),
        evidence: EvidenceForm::None,
        within_ms: None,
        other_key: false,
    }
}
