//! Starts a copy of a compose project on the files that a drill has restored, by the steps of a rescue.
//!
//! Compose gets a file of our own (`isolated`), under another name. The dumps are loaded into the copy's own servers,
//! which have the settings and extensions of the original. If the files are a point-in-time copy, the services start on
//! those first, as in a rescue, and the dumps are tried afterwards.

pub mod databases;
mod isolated;

use std::path::PathBuf;

use engine::base::hex;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::dumps_in_instant;
use engine::sys::process;
use machine::action::CommandLine;
use machine::action::task::STATUSES;
use machine::container::inside::Inside;
use machine::container::record::{KIND, RESOLVED_NAME, Record, Top};
use machine::container::{Runtime, release};
use machine::model::containers::Container;

use crate::drill::project::databases::{Databases, component_of};
use crate::drill::project::isolated::Sandbox;
use crate::plan::file::model::{Component, OnFailure, PlanFile};
use crate::plan::files::below;
use crate::rescue::context::Context;
use crate::rescue::project::steps::{EXAMINE, Steps, words};
use crate::rescue::project::{attached, kind_in, note_unstarted};
use crate::rescue::record::{Finding, Rehearsal, Verdict};

const CONTAINERS: &str = "containers";
const STOPPED: &str = "stopped";
const START: &str = "start";
/// The destination for dumps of file-based databases that the services must not see.
const DUMPS_ASIDE: &str = "/.lifeboat-dumps/";
const EXAMINE_INSIDE: &str = include_str!("project/examine.sh");
const EXAMINE_OUTSIDE: &str = include_str!("project/examine_outside.sh");

/// Adds the start of `record`, the project of `snapshot`, to the drill's `file`. Returns the checks for its databases.
pub fn add(
    context: &Context<'_>,
    file: &mut PlanFile,
    record: &Record,
    snapshot: &Snapshot,
    rehearsal: &mut Rehearsal,
) -> Databases {
    let root = file.target.root.clone().unwrap_or_default();
    let mut record = record.clone();
    record.containers.dedup_by(|later, earlier| later.service() == earlier.service());
    let databases = Databases::of(&record, snapshot, &root);
    let (runtime, program) = match tools(&record) {
        Ok(found) => found,
        Err(why) => {
            let finding =
                Finding::new(Verdict::Partial, KIND, &record.name, format!("it was not started: {why}"));
            rehearsal.add(finding.not_checked(true));
            return databases;
        }
    };
    note_unstarted(&record, rehearsal);
    let name = format!("lifeboat-{}", hex::encode(&blake3::hash(root.as_bytes()).as_bytes()[..8]));
    let (stem, own) = (format!("{name}-"), format!("{root}/.lifeboat-project"));
    // Variables that no service has, as those of secrets, come from the restored `.env`.
    let directory = record.directory.as_ref().map(|path| record.real_paths.get(path).unwrap_or(path));
    let directory = directory.map_or_else(|| own.clone().into(), |path| below(&root, path));
    let options = words([
        "-p",
        &name,
        "--project-directory",
        &directory.to_string_lossy(),
        "-f",
        &format!("{own}/compose.yml"),
    ]);
    let steps = Steps::new(&record, runtime, Some([program, options].concat()), &stem, false);
    let copy = ProjectCopy { context, snapshot, record: &record, runtime, steps, root: &root, own: &own };
    let loads = copy.direct_loads(file);
    let is_load = |name: &&String| loads.iter().any(|load| load.component == **name);
    let is_aside = |load: &Component| load.file.as_ref().is_some_and(|path| path.starts_with(DUMPS_ASIDE));
    let before = file.component.iter().filter(|(name, one)| !is_load(name) && !is_aside(one));
    let before = before.map(|(name, _)| name.clone()).collect();
    let added =
        [(CONTAINERS.into(), copy.creating(before, rehearsal))].into_iter().chain(copy.starting(&loads));
    for (name, component) in added {
        let (snapshot, on_failure) = (Some(snapshot.id.to_string()), Some(OnFailure::Continue));
        file.component.insert(name, Component { snapshot, on_failure, ..component });
    }
    databases
}

/// The runtime and the compose that start the copy, or why there are none.
fn tools(record: &Record) -> Result<(Runtime, Vec<String>), String> {
    if !process::is_root() {
        return Err("only root restores the owners that its services need".into());
    }
    let runtime = [record.runtime].into_iter().chain(Runtime::ALL).find(|one| one.volume_store().is_some());
    let runtime = runtime.ok_or_else(|| format!("{} does not answer", record.runtime.program()))?;
    Ok((runtime, runtime.compose().ok_or("compose is not installed")?))
}

/// The load of a dump into one of the copy's servers.
struct Load<'r> {
    component: String,
    container: &'r Container,
    engine: &'static str,
    /// True if it waits for the services, which start on the server's files. Otherwise they wait for it.
    is_late: bool,
}

/// The name of the component that starts the server in `container` for a load.
fn server_component(container: &Container) -> String {
    format!("serve-{}", container.service())
}

/// The copy of a project in a sandbox.
struct ProjectCopy<'a> {
    context: &'a Context<'a>,
    snapshot: &'a Snapshot,
    /// With one container for each service.
    record: &'a Record,
    runtime: Runtime,
    steps: Steps<'a>,
    root: &'a str,
    /// The directory of its compose file, which is also the label of its containers.
    own: &'a str,
}

impl<'a> ProjectCopy<'a> {
    /// The step that writes the compose file and creates the containers, after the components `before`.
    fn creating(&self, before: Vec<String>, rehearsal: &mut Rehearsal) -> Component {
        let Self { context, snapshot, record, ref steps, root, own, .. } = *self;
        let is_restored = |path: &PathBuf| kind_in(context, snapshot, path).is_some();
        let made: Vec<&Top> = record.dumped.iter().map(|(_, top)| top).chain(&record.left_out).collect();
        let is_there =
            |path: &PathBuf| is_restored(path) || made.iter().any(|top| top.path.starts_with(path));
        let resolved = attached(context, snapshot, RESOLVED_NAME).unwrap_or_default();
        let resolved = String::from_utf8_lossy(&resolved);
        if let Some(why) = release::unapplied(record, &resolved) {
            rehearsal.find(Verdict::Partial, KIND, &record.name, why);
        }
        let sandbox = Sandbox { root, label: own, is_there: &is_there, is_podman: self.runtime.is_podman() };
        let isolated = isolated::compose(record, &release::parse(&resolved), steps, &sandbox);
        rehearsal.not_compared.extend(isolated.withheld);
        // Passed as input, where other users of this machine cannot read its variables.
        let mut calls = vec![steps.call(["begin_copy", own]).reads(isolated.text)];
        let is_instant = dumps_in_instant(&snapshot.attachments).is_some();
        for top in &made {
            let path = below(root, &top.path);
            calls.push(steps.call(["expect_within", root, &path.to_string_lossy()]));
            // Server files that are not a point-in-time copy are moved aside, and the dump is loaded instead.
            let is_torn = !is_instant && is_restored(&top.path) && !record.left_out.contains(top);
            calls.extend(is_torn.then(|| steps.call(["set_aside", &path.to_string_lossy()])));
            calls.push(steps.call(top.call("own", &path)));
        }
        calls.extend(isolated.mounted.iter().map(|path| steps.call(["expect_within", root, path])));
        calls.extend(steps.fetching().into_iter().chain(steps.creating()));
        let mut create =
            steps.component("create", format!("create a copy of {}", record.name), calls, before);
        if let Some(action) = &mut create.action {
            action.volatile = true;
            action.release = vec![steps.call(["end_copy", own].into_iter().chain(steps.fetched()))];
        }
        create
    }

    /// The steps that start the copy around its `loads`, and then have its databases read. No database waits for another
    /// one, or for a service, to succeed.
    fn starting(&self, loads: &[Load<'_>]) -> Vec<(String, Component)> {
        let Self { record, ref steps, .. } = *self;
        let first = || loads.iter().filter(|load| !load.is_late);
        let needs = words([CONTAINERS]).into_iter().chain(first().map(|load| load.component.clone()));
        let title = format!("start the services of {}, isolated", record.name);
        let mut added =
            vec![(KIND.to_owned(), steps.component(START, title, steps.starting(), needs.collect()))];
        let after = |mut component: Component, ids: Vec<String>| {
            component.action.iter_mut().for_each(|action| action.after.clone_from(&ids));
            component
        };
        // A server starts despite a damaged table, and reports the damage only when the table is read. An intact dump
        // proves nothing about the files, because the original may have served it from its cache.
        let has_files = |one: &&Container| {
            record.written_by(one).next().is_some() && first().all(|load| load.container.name != one.name)
        };
        let mut earlier = vec![format!("{KIND}/{START}")];
        for container in record.containers.iter().filter(has_files) {
            let title = format!("read the databases of {}", container.service());
            let read = steps.component(EXAMINE, title, vec![self.examining(container)], words([CONTAINERS]));
            added.push((component_of(container), after(read, earlier[..1].into())));
            earlier.push(format!("{}/{EXAMINE}", component_of(container)));
        }
        if loads.iter().any(|load| load.is_late) {
            let others = record
                .containers
                .iter()
                .filter(|one| loads.iter().all(|load| load.container.name != one.name));
            let calls = others.map(|one| steps.call(["kill_if_running", &steps.name_of(one)])).collect();
            let title = format!("stop the services of {}, to load its dumps", record.name);
            added.push((
                STOPPED.into(),
                after(steps.component("stop", title, calls, words([CONTAINERS])), earlier),
            ));
        }
        for Load { container, engine, is_late, .. } in loads {
            let title = format!("start the database server of {}", container.service());
            let needs = words([if *is_late { STOPPED } else { CONTAINERS }]);
            let start = steps.component(START, title, vec![steps.serving(container, engine)], needs);
            added.push((server_component(container), start));
        }
        added
    }

    fn examining(&self, container: &Container) -> CommandLine {
        let (script, name) = ([STATUSES, EXAMINE_OUTSIDE].concat(), self.steps.name_of(container));
        let call = ["sh", "-c", &script, "sh", self.runtime.program(), &name, EXAMINE_INSIDE];
        CommandLine { unconfined: true, ..CommandLine::new(call) }
    }

    /// Directs the dumps of the project's containers into the copy.
    fn direct_loads(&self, file: &mut PlanFile) -> Vec<Load<'a>> {
        let Self { snapshot, record, runtime, ref steps, .. } = *self;
        let (instant, mut loads) = (dumps_in_instant(&snapshot.attachments).unwrap_or_default(), Vec::new());
        for (name, load) in &mut file.component {
            let mut dumps = snapshot.attachments.iter().filter(|dump| load.only.contains(&dump.name));
            let Some((dump, engine)) = dumps.find_map(|dump| Some((dump, dump.engine()?))) else { continue };
            let is_late = instant.contains(&dump.name.as_str());
            if engine.is_file() {
                // The services must start on what a rescue gives them.
                load.file = is_late.then(|| format!("{DUMPS_ASIDE}{name}"));
                continue;
            }
            let container =
                record.containers.iter().find(|one| dump.details.get("container") == Some(&one.name));
            let Some(container) = container else { continue };
            let account = dump.details.get("container_user").cloned();
            let inside = Some(Inside { runtime, name: steps.name_of(container), account });
            if engine.is_base_backup() {
                let data = record.dumped.iter().find(|(name, _)| *name == container.name);
                (load.to, load.container) =
                    data.map(|(_, top)| top.path.display().to_string()).zip(inside).unzip();
                continue;
            }
            (load.container, load.method) = (inside, Some("replace".into()));
            load.needs.push(server_component(container));
            loads.push(Load { component: name.clone(), container, engine: engine.name(), is_late });
        }
        loads
    }
}
