//! Dumps live databases into a snapshot, and loads them again.
//! The modules of this crate are not a stable API: any release may change them.
//!
//! Base backups of PostgreSQL are files, with a recovery of their own: see [`cluster`]. Otherwise, each kind of
//! database has a function that streams the output of the database's own program, uncompressed so that dumps
//! deduplicate; only SQLite takes a temporary file. The guarantees of each are described at the top of its
//! file. [`manifest`] is stored with a dump, and contains the data for checking a restored database;
//! [`load`] turns an attachment into actions.
//!
//! An incomplete dump is never accepted: the stream ends with an error unless the program succeeded, and a
//! dump that contains an end mark or a checksum must have a valid one.
//!
//! Passwords are read in `job`, `backup` decides when dumps are taken, and higher layers execute the actions.

pub mod caveats;
pub mod client;
pub mod cluster;
mod command;
pub mod driver;
pub mod engines;
pub mod error;
mod generator;
pub mod load;
pub mod manifest;
pub mod mysql;
pub mod name;
pub mod origin;
pub mod postgres;
pub mod redis;
pub mod resident;
pub mod restore;
pub mod running;
pub mod spec;
pub mod sqlite;
pub mod throwaway;

use engine::base::monitor::Interrupt;
use engine::repo::snapshot::attachment::{
    Attachment, AttachmentSink, ContributeError, Contributor, Necessity,
};
#[cfg(test)]
use testutils as _;

use crate::client::DumpSource;
use crate::spec::DatabaseSpec;

pub fn contributor(spec: &DatabaseSpec, interrupt: &Interrupt) -> Box<dyn Contributor> {
    Box::new(DumpSource { spec: spec.clone(), interrupt: interrupt.clone() })
}

impl Contributor for DumpSource {
    fn attachment(&self) -> Attachment {
        self.spec.attachment()
    }

    fn necessity(&self) -> Necessity {
        self.spec.necessity
    }

    fn contribute(
        &mut self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let result = engines::driver(self.spec.engine).dump(self, attachment, sink);
        self.spec.server.container.iter().for_each(|found| found.record_in(attachment));
        result
    }
}
