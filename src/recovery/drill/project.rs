//! Starts a copy of a compose project on the files that a drill has restored, using the same steps as a rescue.
//!
//! Compose gets a file of our own (`isolated`), under another name. The dumps are loaded into the copy's own servers,
//! which have the settings and extensions of the original. If the files are a point-in-time copy, the services start on
//! those first, as in a rescue, and the dumps are tried afterwards.

pub(crate) mod databases;
mod isolated;

use std::path::PathBuf;

use engine::base::hex;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::dumps_in_instant;
use engine::sys::process;
use machine::action::CommandLine;
use machine::action::task::EXIT_STATUS_VARIABLES;
use machine::container::exec::ContainerExec;
use machine::container::record::{KIND, ProjectRecord, RESOLVED_NAME, RootDirectory};
use machine::container::{ContainerRuntime, release};
use machine::model::containers::Container;

use crate::drill::project::databases::{ProjectDatabases, component_of};
use crate::drill::project::isolated::ComposeSandbox;
use crate::plan::file::model::{ComponentSpec, PlanFailurePolicy, PlanFile};
use crate::plan::files::below;
use crate::rescue::context::RescueContext;
use crate::rescue::project::steps::{ComposeCommands, EXAMINE, to_argv};
use crate::rescue::project::{kind_in, read_attachment_file, report_unstarted};
use crate::rescue::record::{JobRecovery, RecoveryFinding, RecoveryVerdict};

const CONTAINERS: &str = "containers";
const STOPPED: &str = "stopped";
const START: &str = "start";
/// The destination for dumps of file-based databases that the services must not see.
const HIDDEN_DUMPS_DIR: &str = "/.lifeboat-dumps/";
const EXAMINE_INSIDE: &str = include_str!("project/examine.sh");
const EXAMINE_OUTSIDE: &str = include_str!("project/examine_outside.sh");

/// Adds the steps that start the project `record` of `snapshot` to the drill's `file`. Returns its database checks.
pub(crate) fn add(
    context: &RescueContext<'_>,
    file: &mut PlanFile,
    record: &ProjectRecord,
    snapshot: &Snapshot,
    recovery: &mut JobRecovery,
) -> ProjectDatabases {
    let root = file.target.root.clone().unwrap_or_default();
    let mut record = record.clone();
    record.containers.dedup_by(|later, earlier| later.service() == earlier.service());
    let databases = ProjectDatabases::of(&record, snapshot, &root);
    let (runtime, program) = match tools(&record) {
        Ok(found) => found,
        Err(why) => {
            let finding = RecoveryFinding::new(
                RecoveryVerdict::Partial,
                KIND,
                &record.name,
                format!("the project was not started: {why}"),
            );
            recovery.add_finding(finding.not_checked(true));
            return databases;
        }
    };
    report_unstarted(&record, recovery);
    let name = format!("lifeboat-{}", hex::encode(&blake3::hash(root.as_bytes()).as_bytes()[..8]));
    let (stem, own) = (format!("{name}-"), format!("{root}/.lifeboat-project"));
    // Variables that are in no service's environment, such as those for secrets, come from the restored `.env`.
    let directory = record.directory.as_ref().map(|path| record.real_paths.get(path).unwrap_or(path));
    let directory = directory.map_or_else(|| own.clone().into(), |path| below(&root, path));
    let options = to_argv([
        "-p",
        &name,
        "--project-directory",
        &directory.to_string_lossy(),
        "-f",
        &format!("{own}/compose.yml"),
    ]);
    let steps = ComposeCommands::new(&record, runtime, Some([program, options].concat()), &stem, false);
    let copy =
        ProjectCopy { context, snapshot, record: &record, runtime, steps, root: &root, compose_dir: &own };
    let loads = copy.route_loads(file);
    let is_load = |name: &&String| loads.iter().any(|load| load.component == **name);
    let is_aside =
        |load: &ComponentSpec| load.file.as_ref().is_some_and(|path| path.starts_with(HIDDEN_DUMPS_DIR));
    let before = file.component.iter().filter(|(name, one)| !is_load(name) && !is_aside(one));
    let before = before.map(|(name, _)| name.clone()).collect();
    let added =
        [(CONTAINERS.into(), copy.create_step(before, recovery))].into_iter().chain(copy.start_steps(&loads));
    for (name, component) in added {
        let (snapshot, on_failure) = (Some(snapshot.id.to_string()), Some(PlanFailurePolicy::Continue));
        file.component.insert(name, ComponentSpec { snapshot, on_failure, ..component });
    }
    databases
}

/// The container runtime and compose command that start the copy, or why they are unavailable.
fn tools(record: &ProjectRecord) -> Result<(ContainerRuntime, Vec<String>), String> {
    if !process::is_root() {
        return Err("restoring the file owners that its services need requires root".into());
    }
    let runtime = [record.runtime]
        .into_iter()
        .chain(ContainerRuntime::ALL)
        .find(|one| one.volume_directory().is_some());
    let runtime = runtime.ok_or_else(|| format!("{} is not responding", record.runtime.program()))?;
    Ok((runtime, runtime.compose_command().ok_or("compose is not installed")?))
}

/// The load of a dump into one of the copy's servers.
struct DumpLoad<'r> {
    component: String,
    container: &'r Container,
    engine: &'static str,
    /// True if the load runs after the services have started on the server's restored files; false if it runs before.
    after_services: bool,
}

/// The name of the component that starts the server in `container` for a load.
fn server_component(container: &Container) -> String {
    format!("serve-{}", container.service())
}

/// The copy of a project in a sandbox.
struct ProjectCopy<'a> {
    context: &'a RescueContext<'a>,
    snapshot: &'a Snapshot,
    /// With one container for each service.
    record: &'a ProjectRecord,
    runtime: ContainerRuntime,
    steps: ComposeCommands<'a>,
    root: &'a str,
    /// The directory of its compose file, which is also the label of its containers.
    compose_dir: &'a str,
}

impl<'a> ProjectCopy<'a> {
    /// The step that writes the compose file and creates the containers, after the components `before`.
    fn create_step(&self, before: Vec<String>, recovery: &mut JobRecovery) -> ComponentSpec {
        let Self { context, snapshot, record, ref steps, root, compose_dir: own, .. } = *self;
        let is_restored = |path: &PathBuf| kind_in(context, snapshot, path).is_some();
        let made: Vec<&RootDirectory> =
            record.dumped.iter().map(|(_, top)| top).chain(&record.left_out).collect();
        let is_there =
            |path: &PathBuf| is_restored(path) || made.iter().any(|top| top.path.starts_with(path));
        let resolved = read_attachment_file(context, snapshot, RESOLVED_NAME).unwrap_or_default();
        let resolved = String::from_utf8_lossy(&resolved);
        if let Some(why) = release::unapplied_variables_warning(record, &resolved) {
            recovery.report(RecoveryVerdict::Partial, KIND, &record.name, why);
        }
        let sandbox =
            ComposeSandbox { root, label: own, is_there: &is_there, is_podman: self.runtime.is_podman() };
        let isolated = isolated::compose(record, &release::parse(&resolved), steps, &sandbox);
        recovery.not_compared.extend(isolated.withheld);
        // Passed as input, where other users of this machine cannot read its variables.
        let mut calls = vec![steps.call(["begin_copy", own]).with_stdin(isolated.text)];
        let is_instant = dumps_in_instant(&snapshot.attachments).is_some();
        for top in &made {
            let path = below(root, &top.path);
            calls.push(steps.call(["expect_within", root, &path.to_string_lossy()]));
            // Server files that are not a point-in-time copy are moved aside, and the dump is loaded instead.
            let is_torn = !is_instant && is_restored(&top.path) && !record.left_out.contains(top);
            calls.extend(is_torn.then(|| steps.call(["set_aside", &path.to_string_lossy()])));
            calls.push(steps.call(top.script_call("own", &path)));
        }
        calls.extend(isolated.mounted.iter().map(|path| steps.call(["expect_within", root, path])));
        calls.extend(steps.fetch_images().into_iter().chain(steps.create_containers()));
        let mut create =
            steps.component("create", format!("create a copy of {}", record.name), calls, before);
        if let Some(action) = &mut create.action {
            action.volatile = true;
            action.release = vec![steps.call(["end_copy", own].into_iter().chain(steps.fetched()))];
        }
        create
    }

    /// The steps that start the copy, before or after each of its `loads`, and then check its databases. No database check
    /// depends on another check or on a service.
    fn start_steps(&self, loads: &[DumpLoad<'_>]) -> Vec<(String, ComponentSpec)> {
        let Self { record, ref steps, .. } = *self;
        let first = || loads.iter().filter(|load| !load.after_services);
        let needs = to_argv([CONTAINERS]).into_iter().chain(first().map(|load| load.component.clone()));
        let title = format!("start the services of {}, isolated", record.name);
        let mut added =
            vec![(KIND.to_owned(), steps.component(START, title, steps.start_services(), needs.collect()))];
        let after = |mut component: ComponentSpec, ids: Vec<String>| {
            component.action.iter_mut().for_each(|action| action.after.clone_from(&ids));
            component
        };
        // A server starts despite a damaged table, and reports the damage only when the table is read. An intact dump
        // proves nothing about the files, because the original may have served it from its cache.
        let has_files = |one: &&Container| {
            record.writable_by(one).next().is_some() && first().all(|load| load.container.name != one.name)
        };
        let mut earlier = vec![format!("{KIND}/{START}")];
        for container in record.containers.iter().filter(has_files) {
            let title = format!("read the databases of {}", container.service());
            let read = steps.component(
                EXAMINE,
                title,
                vec![self.check_data_command(container)],
                to_argv([CONTAINERS]),
            );
            added.push((component_of(container), after(read, earlier[..1].into())));
            earlier.push(format!("{}/{EXAMINE}", component_of(container)));
        }
        if loads.iter().any(|load| load.after_services) {
            let others = record
                .containers
                .iter()
                .filter(|one| loads.iter().all(|load| load.container.name != one.name));
            let calls = others.map(|one| steps.call(["kill_if_running", &steps.name_of(one)])).collect();
            let title = format!("stop the services of {}, to load its dumps", record.name);
            added.push((
                STOPPED.into(),
                after(steps.component("stop", title, calls, to_argv([CONTAINERS])), earlier),
            ));
        }
        for DumpLoad { container, engine, after_services: is_late, .. } in loads {
            let title = format!("start the database server of {}", container.service());
            let needs = to_argv([if *is_late { STOPPED } else { CONTAINERS }]);
            let start = steps.component(START, title, vec![steps.start_server(container, engine)], needs);
            added.push((server_component(container), start));
        }
        added
    }

    fn check_data_command(&self, container: &Container) -> CommandLine {
        let (script, name) =
            ([EXIT_STATUS_VARIABLES, EXAMINE_OUTSIDE].concat(), self.steps.name_of(container));
        let call = ["sh", "-c", &script, "sh", self.runtime.program(), &name, EXAMINE_INSIDE];
        CommandLine { unconfined: true, ..CommandLine::new(call) }
    }

    /// Directs the dumps of the project's containers into the copy.
    fn route_loads(&self, file: &mut PlanFile) -> Vec<DumpLoad<'a>> {
        let Self { snapshot, record, runtime, ref steps, .. } = *self;
        let (instant, mut loads) = (dumps_in_instant(&snapshot.attachments).unwrap_or_default(), Vec::new());
        for (name, load) in &mut file.component {
            let mut dumps = snapshot.attachments.iter().filter(|dump| load.only.contains(&dump.name));
            let Some((dump, engine)) = dumps.find_map(|dump| Some((dump, dump.engine()?))) else { continue };
            let is_late = instant.contains(&dump.name.as_str());
            if engine.is_file() {
                // The services must start on the same files as in a rescue.
                load.file = is_late.then(|| format!("{HIDDEN_DUMPS_DIR}{name}"));
                continue;
            }
            let container =
                record.containers.iter().find(|one| dump.details.get("container") == Some(&one.name));
            let Some(container) = container else { continue };
            let account = dump.details.get("container_user").cloned();
            let inside = Some(ContainerExec { runtime, name: steps.name_of(container), account });
            if engine.is_base_backup() {
                let data = record.dumped.iter().find(|(name, _)| *name == container.name);
                (load.to, load.container) =
                    data.map(|(_, top)| top.path.display().to_string()).zip(inside).unzip();
                continue;
            }
            (load.container, load.method) = (inside, Some("replace".into()));
            load.needs.push(server_component(container));
            loads.push(DumpLoad {
                component: name.clone(),
                container,
                engine: engine.name(),
                after_services: is_late,
            });
        }
        loads
    }
}
