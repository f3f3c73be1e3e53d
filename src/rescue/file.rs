//! Writes the plan file of one host's rescue, with all its jobs in it.

use std::path::Path;

use crate::filter::Patterns;
use crate::plan::build::databases::RESUME;
use crate::plan::file::check::check;
use crate::plan::file::model::{Component, OnFailure, PlanFile};
use crate::plan::forecast::Lost;
use crate::plan::init::CONVERGE_KEEPS;
use crate::repo::attachment::{Attachment, KIND_SYSTEM};
use crate::repo::snapshot::Snapshot;
use crate::rescue::error::RescueError;
use crate::rescue::state::Rescue;
use crate::rescue::whole::{DATABASE, FILES, components};
use crate::restore::options::literal_pattern;

/// The components that restore the machine's packages, accounts and units.
const MACHINE: &str = "[component.users]\nkind = \"users\"\n\
                       [component.packages]\nkind = \"packages\"\nneeds = [\"users\"]\n\
                       [component.services]\nkind = \"services\"\n";

/// The name prefix of components that start a database server.
const SERVER: &str = "server-";

/// Input for the plan file.
pub struct Context<'a> {
    pub rescue: &'a Rescue,
    pub host: &'a str,
    pub root: &'a Path,
    /// Pairs of (component name suffix, snapshot trimmed to the parts to restore), oldest first.
    pub parts: &'a [(String, &'a Snapshot)],
    /// Patterns of files that must not be overwritten.
    pub spared: &'a [String],
    /// Paths that are not restored from snapshots in which they are damaged.
    pub lost: &'a [Lost],
    /// Whether the snapshots include the machine's accounts, so that numeric owners stay valid.
    pub brings_accounts: bool,
}

/// Whether `root` contains an installed system.
pub fn has_system(root: &Path) -> bool {
    ["etc/os-release", "usr/lib/os-release"].iter().any(|file| root.join(file).exists())
}

/// The newest snapshot with system state (packages, accounts and units); `None` unless the target has an
/// installed system.
fn machine<'a>(context: &Context<'a>) -> Option<&'a Snapshot> {
    let has_state = |one: &&Snapshot| one.attachments.iter().any(|one| one.kind == KIND_SYSTEM);
    context.parts.iter().rev().map(|(_, part)| *part).find(has_state).filter(|_| has_system(context.root))
}

/// Returns the text, and the parsed file with further settings that a plan file cannot contain.
pub fn write(context: &Context<'_>) -> Result<(String, PlanFile), RescueError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let name: String = context.host.chars().map(|c| if is_plain(c) { c } else { '_' }).collect();
    let machine = machine(context);
    let mut text = format!(
        "schema = \"lifeboat.plan-file/1\"\nname = \"rescue-{name}\"\n[target]\nkind = \"running-system\"\n\
         root = {}\n",
        serde_json::Value::from(context.root.to_string_lossy())
    );
    text.extend(machine.map(|_| MACHINE));
    text.extend(context.parts.iter().map(|(suffix, part)| components(part, suffix)));
    for unit in servers(context) {
        text.push_str(&format!(
            "[component.{SERVER}{unit}]\nkind = \"command\"\nrepeat = true\n\
             run = [\"service\", \"{unit}\", \"start\"]\n"
        ));
    }
    let mut file = check(&text).map_err(|mistakes| {
        let first = mistakes.first().map(|mistake| mistake.message.clone()).unwrap_or_default();
        RescueError::Unfit(format!("no plan can be made for {}: {first}", context.host))
    })?;
    // A failure is reported, and does not stop the rest.
    file.on_failure = Some(OnFailure::Continue);
    let mut before = machine.map(|_| "packages".to_owned());
    for (suffix, part) in context.parts {
        before = complete(context, &mut file, (suffix, part), before);
    }
    for name in ["users", "packages", "services"] {
        let component = file.component.get_mut(name);
        component.into_iter().for_each(|one| one.snapshot = machine.map(|machine| machine.id.to_string()));
    }
    let servers: Vec<String> =
        file.component.keys().filter(|name| name.starts_with(SERVER)).cloned().collect();
    for (name, component) in &mut file.component {
        if name.starts_with(SERVER) {
            component.snapshot = context.parts.last().map(|(_, part)| part.id.to_string());
        }
        if name.starts_with(SERVER) || name == "services" {
            component.needs.extend(before.clone());
        } else if name.starts_with(DATABASE) {
            component.needs.extend(servers.clone());
        }
    }
    Ok((text, file))
}

/// The database server units to start when restoring to `/`. Installing their packages does not start them.
fn servers<'a>(context: &Context<'a>) -> Vec<&'a str> {
    let dumps = context.parts.iter().flat_map(|(_, part)| &part.attachments);
    let mut units: Vec<&str> = dumps
        .filter_map(|dump| match dump.engine.as_deref()? {
            "postgres" => Some("postgresql"),
            engine @ ("mysql" | "mariadb") => Some(engine),
            _ => None,
        })
        .filter(|_| context.root == Path::new("/"))
        .collect();
    units.sort_unstable();
    units.dedup();
    units
}

/// Fills in one snapshot's components, making them depend on `before`. Returns the component that the next
/// snapshot should depend on.
fn complete(
    context: &Context<'_>,
    file: &mut PlanFile,
    (suffix, part): (&str, &Snapshot),
    before: Option<String>,
) -> Option<String> {
    let own: Vec<(&String, &mut Component)> =
        file.component.iter_mut().filter(|(name, _)| is_of(name, suffix)).collect();
    let files = own.iter().any(|(name, _)| name.starts_with(FILES)).then(|| format!("{FILES}{suffix}"));
    for (name, component) in own {
        component.snapshot = Some(part.id.to_string());
        let is_files = files.as_ref() == Some(name);
        if is_files {
            component.exclude = context.spared.to_vec();
            let lost = context.lost.iter().filter(|(id, _)| *id == part.id);
            component.exclude.extend(lost.map(|(_, path)| literal_pattern(path)));
        }
        if is_files && (has_system(context.root) || !context.brings_accounts) {
            component.owners = None;
        }
        if is_files && has_system(context.root) {
            component.exclude.extend(kept_here(&part.sources));
        }
        if is_files || files.is_none() {
            component.needs.extend(before.clone());
        }
        let dump = part.attachments.iter().find(|dump| component.only.contains(&dump.name));
        component.method = dump.and_then(|dump| method(context.rescue, part, dump));
    }
    files.or(before)
}

fn method(rescue: &Rescue, part: &Snapshot, dump: &Attachment) -> Option<String> {
    let is_ours = rescue.loading.contains(&(part.id, dump.name.clone()));
    match dump.engine.as_deref() {
        // Replace the restored database file: it was copied while in use, so it may be inconsistent.
        Some("sqlite" | "redis") => Some("replace".into()),
        _ => is_ours.then(|| RESUME.into()),
    }
}

/// Whether the component `name` belongs to the snapshot with this `suffix`.
fn is_of(name: &str, suffix: &str) -> bool {
    let Some(start) = name.strip_suffix(suffix) else { return false };
    start == FILES || start.strip_prefix(DATABASE).is_some_and(|number| number.parse::<usize>().is_ok())
}

/// Patterns of files that are left alone on a running system, except those that the job names itself.
pub fn kept_here(sources: &[String]) -> Vec<String> {
    let is_named = |pattern: &str| {
        // The patterns are built in, so they are valid.
        let rule = Patterns::new(&[pattern.to_owned()]).unwrap_or_default();
        sources.iter().any(|source| rule.covers(source.as_bytes(), 0, true))
    };
    CONVERGE_KEEPS.iter().filter(|pattern| !is_named(pattern)).map(|pattern| (*pattern).to_owned()).collect()
}

/// Patterns that match the `directories` below `root`, expressed as snapshot paths.
pub fn below<'a>(root: &Path, directories: impl Iterator<Item = &'a Path>) -> Vec<String> {
    let inside = directories.filter_map(|path| path.strip_prefix(root).ok());
    inside
        .filter(|path| *path != Path::new(""))
        .map(|path| literal_pattern(&path.to_string_lossy()))
        .collect()
}
