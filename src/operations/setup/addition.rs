//! Extends a configuration written by `setup` with projects, servers and disks that have appeared since.
//!
//! Text is only inserted, so manual edits are kept. Pausing is never enabled for an existing job.

use std::path::{Path, PathBuf};

use config::retention::RetentionSettings;
use context::Context;
use context::exit::Failure;
use machine::coverage::Fate;
use toml::de::DeTable;

use crate::inventory::Inventory;
use crate::inventory::cover::Jobs;
use crate::setup::propose::{Basis, FILES, Proposal};
use crate::setup::rules::quoted;
use crate::setup::whole_machine::Disks;
use crate::setup::{Request, rules};
use crate::status::inventory::{Told, jobs};

pub struct Addition {
    pub path: PathBuf,
    /// The whole configuration, with the proposal.
    pub text: String,
    pub proposal: Proposal,
}

impl Addition {
    /// `None` if there is nothing to add to the configuration at `path`, which `context` has.
    pub fn find(
        request: &Request,
        path: &Path,
        inventory: &Inventory,
        context: &Context,
    ) -> Result<Option<Self>, Failure> {
        let settings = context.settings()?;
        let Some(files) = settings.job.get(FILES).filter(|_| context.is_made_by_setup()) else {
            return Ok(None);
        };
        let mut upkeep = String::new();
        upkeep.extend(files.repository.as_ref().map(|name| format!("repository = {}\n", quoted(name))));
        if files.retention != RetentionSettings::default() {
            upkeep += &rules::retention_line(&files.retention)?;
        }
        upkeep.extend(files.schedule.as_ref().map(|when| format!("schedule = {}\n", quoted(when))));
        let databases = Some(files.database.iter().map(|database| database.name.clone()).collect());
        let (jobs, declined) = (&jobs(settings, context), Told::read(context).unwrap_or_default().accepted);
        let mut proposal =
            Basis { request, inventory, jobs, databases, upkeep, declined, context }.propose()?;
        let mut text = config::read(path)? + &proposal.text;
        let disks = new_disks(jobs, inventory, &context.repository(Some(files))?.url, context);
        let sources = disks.sources.iter().map(|path| path.to_string_lossy().into_owned()).collect();
        for (key, items) in [("exclude", disks.exclude), ("sources", sources)] {
            let items = Vec::from_iter(items.iter().map(|item| quoted(item))).join(", ");
            if let Some(end) = end_of_list(&text, key).filter(|_| !items.is_empty()) {
                text.insert_str(end, &format!(", {items}"));
                proposal.text.insert_str(0, &format!("# `{key}` of [job.{FILES}] also gets {items}\n"));
                proposal.jobs.insert(FILES.into());
            }
        }
        if proposal.text.is_empty() {
            return Ok(None);
        }
        if config::parse(&text, path, &context.environment).is_err() {
            context.output.warning(&format!(
                "this cannot be appended to the configuration; add it by hand:\n{}",
                proposal.text
            ));
            return Ok(None);
        }
        Ok(Some(Self { path: path.to_owned(), text, proposal }))
    }
}

/// The mounted file systems that the whole-machine job skips, and that no other job saves.
fn new_disks(jobs: &Jobs, inventory: &Inventory, url: &str, context: &Context) -> Disks {
    let Some(job) = jobs.jobs.iter().find(|job| job.name == FILES && job.files.is_whole()) else {
        return Disks::default();
    };
    let (mut fates, missing) = (job.files.fates(&inventory.storage), jobs.missing(inventory));
    fates.retain(|point, fate| *fate == Fate::Passed && missing.iter().any(|(title, _)| title == point));
    Disks::sort(fates, &job.files.rules, url, &inventory.storage, context)
}

/// The offset in `text` behind the last item of the list `key` of the job `FILES`.
fn end_of_list(text: &str, key: &str) -> Option<usize> {
    let top = DeTable::parse(text).ok()?;
    let list = top.get_ref().get("job")?.get_ref().get(FILES)?.get_ref().get(key)?;
    Some(list.get_ref().as_array()?.last()?.span().end)
}
