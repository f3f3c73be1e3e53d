//! Evaluates conditions: true, false, or unknown.

use std::io::ErrorKind;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::Path;
use std::time::Duration;

use engine::sys::child::Ending;
use engine::sys::command::Cut;
use serde_json::Value;

use crate::runbook::engine::act::Done;
use crate::runbook::engine::program::{self, hide, prepare};
use crate::runbook::engine::scope::Scope;
use crate::runbook::engine::{Engine, Flow};
use crate::runbook::expr::Template;
use crate::runbook::model::{Condition, OutputForm, Program, Step};

const TCP_LIMIT: Duration = Duration::from_secs(5);
/// The exit statuses that shells use for a missing or non-executable program.
const NOT_RUN: [i32; 2] = [126, 127];
/// The lowest HTTP status that indicates a server error.
const SERVER_ERRORS: u16 = 500;

/// Why a condition is not satisfied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unmet {
    /// The condition is false; the text describes the actual state.
    False(String),
    /// The condition could not be evaluated; the text says why.
    Unknown(String),
}

impl Unmet {
    pub fn into_text(self) -> String {
        match self {
            Unmet::False(why) | Unmet::Unknown(why) => why,
        }
    }
}

impl Engine<'_> {
    /// Tests a condition. The inner error says why it is unmet; the outer one means the run must stop.
    pub fn condition(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        condition: &Condition,
    ) -> Result<Result<(), Unmet>, Flow> {
        let values = self.log.with(|state| scope.values(state, Some(step)));
        Ok(match condition {
            Condition::Program(program) => return self.ask_program(scope, step, path, program, &values),
            Condition::Http(call) => match self.request(scope, step, call, &values) {
                Ok((_, _, None)) => Ok(()),
                Ok((status, _, Some(why))) if status < SERVER_ERRORS => Err(Unmet::False(why)),
                Ok((_, _, Some(why))) | Err((why, _)) => Err(Unmet::Unknown(why)),
            },
            Condition::Tcp(address) => render(address, &values).and_then(|at| listens(&at)),
            Condition::File(file) => {
                let home = self.context.services.home();
                render(file, &values).and_then(|file| match home.typed(Path::new(&file)).try_exists() {
                    Ok(true) => Ok(()),
                    Ok(false) => Err(Unmet::False(format!("there is no {file}"))),
                    Err(error) => Err(Unmet::Unknown(format!("{file}: {error}"))),
                })
            }
            Condition::Expression(expression) => match expression.holds(&values) {
                Ok(true) => Ok(()),
                Ok(false) => Err(Unmet::False(format!("`{}` is false", expression.text))),
                Err(error) => Err(Unmet::Unknown(error)),
            },
        })
    }

    /// Runs a program as a condition. The result is unknown if it could not start or was killed.
    fn ask_program(
        &self,
        scope: &Scope<'_>,
        step: &Step,
        path: &str,
        program: &Program,
        values: &Value,
    ) -> Result<Result<(), Unmet>, Flow> {
        let prepared = match prepare(program, scope, values, path, self.context.services) {
            Ok(prepared) => prepared,
            Err(why) => return Ok(Err(Unmet::Unknown(why))),
        };
        let finished = match program::run(&prepared, step.timeout, &self.stop) {
            Ok(finished) if finished.cut == Some(Cut::Interrupted) => return Err(Flow::Stop),
            Ok(finished) => finished,
            Err(why) => return Ok(Err(Unmet::Unknown(hide(&why, &prepared.secrets)))),
        };
        let is_known = finished.cut.is_none()
            && matches!(finished.ending, Ending::Exited(code) if !NOT_RUN.contains(&code));
        match self.judge(&finished, &prepared, &program.success, OutputForm::Text) {
            Done::Succeeded { .. } => Ok(Ok(())),
            Done::Failed { error, .. } if is_known => Ok(Err(Unmet::False(error))),
            Done::Failed { error, .. } => Ok(Err(Unmet::Unknown(error))),
            Done::Unfinished(flow) => Err(flow),
        }
    }
}

fn render(template: &Template, values: &Value) -> Result<String, Unmet> {
    template.render(values).map_err(Unmet::Unknown)
}

/// Whether a server listens at `at`. Only a refused connection proves that there is none.
fn listens(at: &str) -> Result<(), Unmet> {
    let found = at.to_socket_addrs().map_err(|error| Unmet::Unknown(format!("{at}: {error}")))?;
    let mut unknown = None;
    for one in found {
        match TcpStream::connect_timeout(&one, TCP_LIMIT) {
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {}
            Err(error) => unknown = Some(Unmet::Unknown(format!("cannot connect to {at}: {error}"))),
        }
    }
    Err(unknown.unwrap_or_else(|| Unmet::False(format!("nothing listens at {at}"))))
}
