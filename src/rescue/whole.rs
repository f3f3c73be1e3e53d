//! The recovery of one whole snapshot: its name, and the components that restore it.

use crate::plan::artefact::Step;
use crate::plan::build;
use crate::repo::attachment::{Attachment, KIND_DATABASE};
use crate::repo::choose::{host_of, series};
use crate::repo::snapshot::Snapshot;
use crate::rescue::record::{Rehearsal, Tested, Verdict};

/// Component names: `FILES` restores files; `DATABASE` prefixes components that load a database.
pub const FILES: &str = "files";
pub const DATABASE: &str = "database-";
/// Where a snapshot stores attachments, as opposed to the machine's own files.
const ATTACHMENTS: &str = "/.lifeboat/";

/// `HOST/JOB`, or the series name for a backup without a job.
pub fn name_of(snapshot: &Snapshot) -> String {
    match &snapshot.job {
        Some(job) => format!("{}/{job}", host_of(snapshot)),
        None => series(snapshot),
    }
}

/// Whether `name` matches the snapshot's job, host, machine or `HOST/JOB`.
pub fn is_selected(name: &str, snapshot: &Snapshot) -> bool {
    snapshot.host == name
        || host_of(snapshot) == name
        || snapshot.job.as_deref() == Some(name)
        || name_of(snapshot) == name
}

/// A rehearsal of `snapshot` that has not started.
pub fn of_nothing(snapshot: &Snapshot) -> Rehearsal {
    let tested = Tested { id: snapshot.id, host: snapshot.host.clone(), time: snapshot.time };
    let (name, plan) = (name_of(snapshot), plan_text(snapshot).1);
    Rehearsal { name, job: snapshot.job.clone(), plan, snapshots: vec![tested], ..Rehearsal::default() }
}

/// Components that restore all of `snapshot`: its files, then each database. Their names end with `suffix`.
pub fn components(snapshot: &Snapshot, suffix: &str) -> String {
    // A JSON string is a valid TOML string.
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let mut components = String::new();
    // Dumps are loaded, so they are not written as files too.
    let is_file = |source: &&String| !source.starts_with(ATTACHMENTS);
    let sources: Vec<&String> = snapshot.sources.iter().filter(is_file).collect();
    if !sources.is_empty() {
        let is_all = sources.iter().any(|source| !source.starts_with('/'));
        let paths =
            if is_all { vec![quoted("/")] } else { sources.iter().map(|path| quoted(path)).collect() };
        let paths = paths.join(", ");
        components = format!(
            "[component.\"{FILES}{suffix}\"]\nkind = \"files\"\nowners = \"numeric\"\npaths = [{paths}]\n"
        );
    }
    let needs =
        if components.is_empty() { String::new() } else { format!("needs = [\"{FILES}{suffix}\"]\n") };
    for (number, one) in snapshot.attachments.iter().enumerate().filter(|(_, one)| one.kind == KIND_DATABASE)
    {
        components.push_str(&format!(
            "[component.\"{DATABASE}{number}{suffix}\"]\nkind = \"databases\"\non_failure = \"continue\"\n\
             {needs}only = [{}]\n",
            quoted(&one.name)
        ));
    }
    components
}

/// Returns a plan file that restores all of `snapshot` (`None` if there is nothing to restore), and a hash
/// for detecting changes to the plan.
pub fn plan_text(snapshot: &Snapshot) -> (Option<String>, String) {
    let components = components(snapshot, "");
    let versions = snapshot.attachments.iter().filter_map(|one| one.version.as_deref());
    let basis = build::hash(&versions.fold(components.clone(), |text, version| text + version));
    // `built` replaces this placeholder with the real root.
    let target = "[target]\nkind = \"sandbox\"\nroot = \"/drill\"\n";
    let head = format!(
        "schema = \"lifeboat.plan-file/1\"\nname = \"drill\"\nsnapshot = \"{}\"\n{target}",
        snapshot.id
    );
    ((!components.is_empty()).then(|| head + &components), basis)
}

/// Records the data that the backup left out of `attachment`. The finding belongs to the backup rather than
/// to the database, because loading the dump again would not help.
pub fn note_incomplete(attachment: &Attachment, rehearsal: &mut Rehearsal) {
    for gap in attachment.fault.iter().chain(&attachment.omissions) {
        rehearsal.find(
            Verdict::Partial,
            "backup",
            &attachment.name,
            format!("the backup is incomplete: {gap}"),
        );
    }
}

/// The dump that `step` loads, from an id such as `databases/database:main:load:shop`.
pub fn database_of(step: &Step) -> Option<&str> {
    step.id.split_once("/database:")?.1.split(':').next()
}
