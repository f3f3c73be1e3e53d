//! The databases of a job, as attachments of its snapshot.

use database::spec::DatabaseSpec;
use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{Attachment, ContributeError, Contributor, Necessity, Sink};

pub enum Dump {
    Ready(Box<DatabaseSpec>),
    /// A database that is not required, and whose password or account is missing. The backup goes on.
    Unreachable {
        attachment: Box<Attachment>,
        why: String,
    },
}

impl Dump {
    pub(super) fn name(&self) -> &str {
        match self {
            Dump::Ready(spec) => &spec.name,
            Dump::Unreachable { attachment, .. } => &attachment.name,
        }
    }

    pub(super) fn contributor(&self, interrupt: &Interrupt) -> Box<dyn Contributor> {
        match self {
            Dump::Ready(spec) => database::contributor(spec, interrupt),
            Dump::Unreachable { attachment, why } => {
                Box::new(Unreachable { attachment: (**attachment).clone(), why: why.clone() })
            }
        }
    }
}

struct Unreachable {
    attachment: Attachment,
    why: String,
}

impl Contributor for Unreachable {
    fn attachment(&self) -> Attachment {
        self.attachment.clone()
    }

    fn necessity(&self) -> Necessity {
        Necessity::Wanted
    }

    fn contribute(&mut self, _: &mut Attachment, _: &mut dyn Sink) -> Result<(), ContributeError> {
        Err(ContributeError(self.why.clone()))
    }
}
