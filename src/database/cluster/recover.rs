//! Restores a base backup, replays WAL on it, and moves the result into place.
//!
//! Everything is prepared in staging directories and moved into place at the very end, so a failure leaves an old
//! cluster as it was. Only a delta restore works in the old cluster's own files. No server can start on an unfinished
//! cluster: its `postgresql.auto.conf` asks for a library that does not exist.

mod fetch;
mod former;
mod journal;
mod place;
mod replay;
mod server;
mod settings;
mod site;
mod start;
mod swap;

use std::path::PathBuf;

use engine::browse::reading::Reading;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use engine::repo::wal::base::known_fault;
use engine::restore::guard::Guards;
use engine::sys::command::Invocation;
use machine::action::CommandLine;
use machine::action::recovery::Recovery;
use serde::Serialize;

use crate::cluster::recover::fetch::Fetched;
use crate::cluster::recover::former::Former;
use crate::cluster::recover::replay::Replayed;
use crate::cluster::recover::server::Server;
use crate::cluster::recover::settings::Settled;
use crate::cluster::recover::site::Site;
use crate::error::LoadError;

/// Where a recovery takes its files from, and how it runs programs.
pub struct Supply<'a> {
    pub reading: Reading<'a>,
    pub snapshot: &'a Snapshot,
    pub dump: &'a Attachment,
    pub guards: Guards<'a>,
    pub trusts_removed_keys: bool,
    pub prepare: &'a dyn Fn(&CommandLine) -> Result<Invocation, LoadError>,
}

/// The result of a completed recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Recovered {
    /// The command that starts its server; `None` in a sandbox.
    pub start: Option<String>,
    /// Its directories, the data directory first.
    pub places: Vec<String>,
    /// The paths to which the previous contents were moved.
    pub kept: Vec<String>,
    /// What is different from the original.
    pub remarks: Vec<String>,
    /// Why its server does not start with its own settings, or why its data are in doubt.
    pub flaw: Option<String>,
}

impl Recovered {
    /// The messages for the user, except `flaw`; the start command comes last.
    pub fn advice(&self) -> impl Iterator<Item = String> {
        let kept = (!self.kept.is_empty())
            .then(|| format!("files of the replaced cluster are kept in {}", self.kept.join(", ")));
        self.remarks
            .iter()
            .cloned()
            .chain(kept)
            .chain(self.start.iter().map(|start| format!("start it with: {start}")))
    }
}

pub fn recover(recovery: &Recovery, supply: &Supply<'_>) -> Result<Recovered, LoadError> {
    let layout = fetch::layout(supply)?;
    let mut server = Server::choose(recovery, &layout, supply)?;
    if recovery.replay.is_some() {
        server.find_programs()?;
    }
    let mut site = Site::claim(recovery, layout, server.owner, supply)?;
    let former = Former::read(&site);
    let fetched: Fetched = fetch::files(&mut site, &mut server, supply)?;
    let replayed: Replayed = replay::replay(&mut site, &mut server, &fetched, supply)?;
    let mut settled: Settled = settings::settle(&site, &fetched, &replayed, server.major, supply)?;
    former::keep_logs(&site);
    let mut kept: Vec<PathBuf> = swap::put_in_place(&mut site)?;
    kept.extend(settled.finish(&site)?);
    let shown = |paths: Vec<PathBuf>| paths.iter().map(|path| path.display().to_string()).collect();
    let recovered = Recovered {
        places: shown(site.directories()),
        kept: shown(kept),
        remarks: former.losses(&site),
        ..Recovered::default()
    };
    let mut recovered =
        start::complete(recovered, &site, &mut server, settled, (supply.dump, replayed.has_run));
    if site.is_delta() && !recovered.kept.is_empty() {
        recovered
            .remarks
            .push("a delta has overwritten the old data; only unarchived WAL and settings are kept".into());
    }
    let fault = known_fault(supply.dump)
        .map(|fault| format!("the cluster may have the faults of its base backup: {fault}"));
    recovered.flaw = recovered.flaw.or(fault);
    Ok(recovered)
}
