//! Asks people, waits for their answers, and escalates if none come.

use std::time::Duration;

use monitoring::notify::event::Severity;
use serde_json::{Value, json};

use crate::runbook::engine::act::Done;
use crate::runbook::engine::scope::Scope;
use crate::runbook::engine::{Engine, Flow, INBOX_EVERY};
use crate::runbook::error::RunbookError;
use crate::runbook::expr::Template;
use crate::runbook::model::{Action, Asking, Drill, EvidenceForm, OnTimeout, Step};
use crate::runbook::record::{Answer, Ask, AskKind, BY_TIME_OUT, Mode, OperatorAction, Record, StepEnd};
use crate::runbook::services::{Delivery, Message, OpenQuestion};
use crate::runbook::state::{Asked, between};

impl Engine<'_> {
    /// Asks the step's question, unless already asked, and waits for the answer. If the message reached nobody,
    /// escalates at once.
    pub fn people(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        (values, is_unheard): (&Value, bool),
    ) -> Result<Done, RunbookError> {
        let Some(asking) = step.action.asks() else { return Ok(Done::failed_for_good("it asks nobody")) };
        if let Some(done) = self.record_question(step, path, values)? {
            return Ok(done);
        }
        self.call(step, path, asking, values);
        loop {
            let Some(asked) = self.asked(path) else {
                return Ok(Done::failed_for_good("its question is missing"));
            };
            if let Some(done) = answered(&asked) {
                return Ok(done);
            }
            if self.stop.is_set() {
                return Ok(Done::Unfinished(Flow::Stop));
            }
            if is_unheard && !self.has_escalated(scope, step, asking, &asked) {
                match self.late(scope, step, path, asking, (&asked, "nobody was reached"))? {
                    Some(done) => return Ok(done),
                    None => continue,
                }
            }
            if let Some(within) = asked.ask.within_ms.map(Duration::from_millis) {
                let waited = between(asked.since, self.context.clock.now());
                if waited >= within {
                    match self.late(scope, step, path, asking, (&asked, "nobody answered in time"))? {
                        Some(done) => return Ok(done),
                        None => continue,
                    }
                }
                if self.context.is_patient {
                    self.log.wait((within - waited).min(INBOX_EVERY));
                    continue;
                }
            }
            if !self.context.is_patient && !self.has_mail() {
                // The inbox thread may have recorded an answer since the check above.
                return Ok(self
                    .asked(path)
                    .as_ref()
                    .and_then(answered)
                    .unwrap_or(Done::Unfinished(Flow::People)));
            }
            self.log.wait(INBOX_EVERY);
        }
    }

    /// Records the question of `step`, unless already recorded. Answers are valid only after this, so call it
    /// before sending any message with a link. Returns the step's failure if the question cannot be rendered.
    pub fn record_question(
        &self,
        step: &Step,
        path: &str,
        values: &Value,
    ) -> Result<Option<Done>, RunbookError> {
        let Some(asking) = step.action.asks().filter(|_| self.asked(path).is_none()) else { return Ok(None) };
        match ask(step, asking, values) {
            Ok(ask) => self.log.write(Record::Asked { step: path.to_owned(), ask })?,
            Err(why) => return Ok(Some(Done::failed_for_good(why))),
        }
        Ok(None)
    }

    fn has_mail(&self) -> bool {
        !crate::runbook::answer::read_inbox(&self.context.inbox).is_empty()
    }

    fn asked(&self, path: &str) -> Option<Asked> {
        self.log.with(|state| state.steps.get(path).and_then(|known| known.asked.clone()))
    }

    /// Whether the escalation of `step` has finished and reached somebody.
    fn has_escalated(&self, scope: &Scope<'_>, step: &Step, asking: &Asking, asked: &Asked) -> bool {
        let Some(handler) = asking.escalate.as_ref().filter(|_| asked.escalated) else { return false };
        let with = escalation(scope, &handler.name, step);
        self.log.with(|state| {
            let told = state.steps.get(&with).map(|known| known.output.get("told"));
            state.ended(&with) == Some(StepEnd::Done)
                && !told.flatten().and_then(Value::as_array).is_some_and(Vec::is_empty)
        })
    }

    /// Handles an unanswered question by escalating or applying `on_timeout`. `why` is the failure text.
    fn late(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        asking: &Asking,
        (asked, why): (&Asked, &str),
    ) -> Result<Option<Done>, RunbookError> {
        let handler = asking.escalate.as_ref().and_then(|name| scope.runbook.step(&name.name));
        if let Some(handler) = handler.filter(|_| !asked.escalated) {
            let with = escalation(scope, &handler.id, step);
            let flow = self.step(scope, handler, with.clone())?;
            if flow > Flow::RollBack {
                return Ok(Some(Done::Unfinished(flow)));
            }
            self.log.write(Record::Escalated { step: path.to_owned(), with })?;
            return Ok(None);
        }
        Ok(Some(match &asking.on_timeout {
            OnTimeout::Fail => Done::failed_for_good(why),
            OnTimeout::Proceed => Done::decided(Value::Null, BY_TIME_OUT),
            OnTimeout::Choose(value) => Done::decided(value.as_str(), BY_TIME_OUT),
        }))
    }

    /// Notifies people that an answer is needed.
    fn call(&self, step: &Step, path: &str, asking: &Asking, values: &Value) {
        if asking.notify.is_empty() {
            return;
        }
        let filled: Result<Vec<String>, _> = asking.notify.iter().map(|to| to.render(values)).collect();
        let Some(asked) = self.asked(path) else { return };
        let told = filled.and_then(|to| {
            let message = Message {
                // A question that is asked again gets a new id, so that its message is sent too.
                id: self.message_id(path, &format!("asked-{}.{}", asked.first.seconds, asked.first.nanos)),
                run: self.log.with(|state| state.header.run.clone()),
                to,
                title: step.title_with(values),
                text: asked.ask.question.clone(),
                severity: Severity::Warning,
                is_drill: false,
                asks: self.asks(path),
            };
            self.submit(step, message, values)
        });
        if let Some(why) = told.map_or_else(Some, |told| told.unreached) {
            self.context.watcher.note(&format!("step {path}: {why}"));
        }
    }

    /// The question that `record_question` has recorded, for inclusion in a message.
    pub fn asks(&self, path: &str) -> Option<OpenQuestion> {
        let run = self.log.with(|state| state.header.run.clone());
        Some(OpenQuestion { run, step: path.to_owned(), ask: self.asked(path)?.ask })
    }

    /// A deterministic message id, which stays the same when the run is resumed.
    pub fn message_id(&self, path: &str, what: &str) -> String {
        self.log.with(|state| format!("{}/{path}/{what}", state.header.run))
    }

    /// Submits a message. In a drill, it is marked, and may be redirected or suppressed.
    pub fn submit(&self, step: &Step, mut message: Message, values: &Value) -> Result<Delivery, String> {
        if self.log.with(|state| state.header.mode == Mode::Drill) {
            message.is_drill = true;
            message.text = format!("This is a drill.\n\n{}", message.text);
            match &step.drill {
                Drill::Run => {}
                Drill::Skip => return Ok(Delivery::default()),
                Drill::Redirect(to) => {
                    message.to = to.iter().map(|to| to.render(values)).collect::<Result<_, _>>()?;
                }
            }
        }
        self.context.services.notify(&message)
    }
}

/// The path under which `handler` runs when it escalates `step`.
fn escalation(scope: &Scope<'_>, handler: &str, step: &Step) -> String {
    format!("{}{handler}@{}", scope.prefix, step.id)
}

fn kind_of(action: &Action) -> AskKind {
    match action {
        Action::Approval(_) => AskKind::Approval,
        Action::Manual(_) => AskKind::Manual,
        Action::Choice(_) => AskKind::Choice,
        _ => AskKind::Acknowledgement,
    }
}

pub fn ask(step: &Step, asking: &Asking, values: &Value) -> Result<Ask, String> {
    let (template, quorum, options, evidence) = match &step.action {
        Action::Approval(approval) => (&approval.question, approval.quorum, Vec::new(), EvidenceForm::None),
        Action::Manual(manual) => (&manual.instruction, 1, Vec::new(), manual.evidence),
        Action::Choice(choice) => (&choice.question, 1, choice.options.clone(), EvidenceForm::None),
        Action::Notify(notify) => (&notify.message, 1, Vec::new(), EvidenceForm::None),
        _ => return Err("it asks nobody".into()),
    };
    let text = |template: &Template| template.render(values);
    Ok(Ask {
        kind: kind_of(&step.action),
        question: text(template)?,
        who: asking.who.iter().map(text).collect::<Result<_, String>>()?,
        quorum,
        options,
        evidence,
        within_ms: step.timeout.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
    })
}

/// The step's result, if the answers so far are enough to decide it.
fn answered(asked: &Asked) -> Option<Done> {
    let with = |deed: OperatorAction| asked.answers.iter().filter(move |answer| answer.deed == deed);
    let told = |answer: &Answer| answer.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
    let refused = with(OperatorAction::Refuse).chain(with(OperatorAction::Fail)).next();
    if let Some(answer) = refused {
        return Some(Done::Failed {
            error: format!("{} {}{}", answer.by, answer.deed.past(), told(answer)),
            status: None,
            by: Some(answer.by.clone()),
            may_retry: false,
        });
    }
    match asked.ask.kind {
        AskKind::Approval => {
            let names: Vec<&str> = with(OperatorAction::Approve).map(|answer| answer.by.as_str()).collect();
            (names.len() >= asked.ask.quorum as usize).then(|| Done::decided(json!(names), &names.join(", ")))
        }
        AskKind::Choice => {
            with(OperatorAction::Choose).next().map(|answer| Done::decided(json!(answer.value), &answer.by))
        }
        AskKind::Manual | AskKind::Acknowledgement => {
            with(OperatorAction::Ack).next().map(|answer| match &answer.file {
                Some(file) => Done::decided(json!(file), &answer.by),
                None => Done::decided(json!(answer.note), &answer.by),
            })
        }
    }
}
