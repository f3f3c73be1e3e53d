//! The databases of a job, as attachments of its snapshot.

use database::spec::DatabaseSpec;
use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{
    Attachment, AttachmentSink, ContributeError, Contributor, Necessity,
};

pub(crate) enum JobDump {
    Ready(Box<DatabaseSpec>),
    /// A database that is not required, and whose password or account is missing. The backup goes on.
    Unreachable {
        attachment: Box<Attachment>,
        why: String,
    },
}

impl JobDump {
    pub(super) fn name(&self) -> &str {
        match self {
            JobDump::Ready(spec) => &spec.name,
            JobDump::Unreachable { attachment, .. } => &attachment.name,
        }
    }

    pub(super) fn contributor(&self, interrupt: &Interrupt) -> Box<dyn Contributor> {
        match self {
            JobDump::Ready(spec) => database::contributor(spec, interrupt),
            JobDump::Unreachable { attachment, why } => {
                Box::new(UnreachableDump { attachment: (**attachment).clone(), why: why.clone() })
            }
        }
    }
}

struct UnreachableDump {
    attachment: Attachment,
    why: String,
}

impl Contributor for UnreachableDump {
    fn attachment(&self) -> Attachment {
        self.attachment.clone()
    }

    fn necessity(&self) -> Necessity {
        Necessity::Expected
    }

    fn contribute(&mut self, _: &mut Attachment, _: &mut dyn AttachmentSink) -> Result<(), ContributeError> {
        Err(ContributeError(self.why.clone()))
    }
}
