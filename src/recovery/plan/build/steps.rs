//! Turns a component into the steps that restore and check it.

use std::time::Duration;

use database::throwaway::ThrowawayServer;
use engine::restore::options::literal_pattern;
use engine::sys::exact_path::{ExactPath, bytes_of, path_of};
use machine::action::{CommandLine, DoneCheck, PlanAction, RestoreStage, StdinSource};
use machine::rebuild::bare_metal::NEVER_RESTORED;

use crate::plan::artefact::{FilesStep, PlanStep, StepWork};
use crate::plan::build::component::ComponentContext;
use crate::plan::build::{graph, sql};
use crate::plan::error::PlanError;
use crate::plan::file::model::{PlanCommand, PlanFailurePolicy, TargetKind, VerifySpec};
use crate::plan::files::abbreviate_paths;
use crate::plan::probe::{PathPair, VerifyProbe, VerifyStep};

const DEFAULT_RETRIES: u32 = 3;
const DEFAULT_RETRY_DELAY: Duration = Duration::from_secs(5);
/// The snapshot directory for attachments, which are not part of the machine's file system.
const ATTACHMENTS: &str = "/.lifeboat";

impl ComponentContext<'_> {
    fn step(&self, name: &str, title: String, work: StepWork, needs: Vec<String>) -> PlanStep {
        let (file, component) = (self.file, self.component);
        let on_failure = component.on_failure.or(file.on_failure).unwrap_or_default();
        let retries = component.retries.or(file.retries).unwrap_or(DEFAULT_RETRIES);
        let delay = component.retry_delay.or(file.retry_delay).unwrap_or(DEFAULT_RETRY_DELAY);
        PlanStep {
            id: format!("{}/{name}", self.name),
            component: self.name.to_owned(),
            title,
            snapshot: self.snapshot,
            work,
            reads: None,
            needs,
            after: Vec::new(),
            on_failure,
            retries: if on_failure == PlanFailurePolicy::Retry { retries } else { 0 },
            retry_delay_seconds: delay.as_secs(),
        }
    }

    pub(crate) fn action_step(&self, action: PlanAction, needs: Vec<String>) -> PlanStep {
        let (id, title) = (action.id.clone(), action.title.clone());
        self.step(&id, title, StepWork::Action(Box::new(action)), needs)
    }

    /// The step that restores files; its size is added later.
    pub(crate) fn files_step(&self) -> PlanStep {
        let component = self.component;
        let includes_root =
            component.paths.iter().any(|path| bytes_of(path).iter().all(|byte| *byte == b'/'));
        let paths = if includes_root { Vec::new() } else { component.paths.clone() };
        let mut exclude = component.exclude.clone();
        if component.from.is_none() && !component.paths.iter().any(|path| path.starts_with(ATTACHMENTS)) {
            exclude.push(literal_pattern(ATTACHMENTS));
        }
        if includes_root {
            let kernel_patterns = NEVER_RESTORED.iter().filter(|pattern| **pattern != ATTACHMENTS);
            exclude.extend(kernel_patterns.map(|pattern| (*pattern).to_owned()));
        }
        let from = component.from.clone();
        let title = match &from {
            Some(from) => format!("restore {from}"),
            None => format!("restore {}", abbreviate_paths(&component.paths)),
        };
        let files = FilesStep {
            from,
            to: component.to.clone().unwrap_or_else(|| "/".into()),
            paths,
            exclude,
            may_overwrite: component.overwrite.is_some(),
            overwrite: component.overwrite.clone().unwrap_or_else(|| "if-changed".into()),
            delete: component.delete,
            owners: component.owners.clone().unwrap_or_else(|| "by-name".into()),
            untrusted: component.untrusted,
            allow_devices: component.allow_devices,
            allow_setuid: component.allow_setuid,
            read_back: component.read_back,
            sample: component.sample,
            ..FilesStep::default()
        };
        self.step("restore", title, StepWork::Files(Box::new(files)), self.prerequisites.clone())
    }

    pub(crate) fn command_step(&self) -> Result<PlanStep, PlanError> {
        let component = self.component;
        let plan_command = component.run.as_ref().ok_or_else(|| self.error("the key `run` is missing"))?;
        let mut command = self.command_line(plan_command, component.inside);
        command.env = component.environment.clone();
        command.user = component.user.clone();
        if let Some(path) = &component.input {
            command.stdin = StdinSource::Entry(path.clone());
        }
        if let Some(name) = &component.secret {
            command.stdin = StdinSource::Secret(name.clone());
        }
        let check = component.check.as_ref().map(|words| {
            let line = CommandLine {
                env: component.environment.clone(),
                ..self.command_line(words, component.inside)
            };
            DoneCheck::Succeeds(CommandLine { user: component.user.clone(), ..line })
        });
        let title = component.purpose.clone().unwrap_or_else(|| format!("run {}", plan_command.0.join(" ")));
        let action = PlanAction {
            check,
            // With a check, the command can be repeated safely.
            repeatable: component.repeat || component.check.is_some() || component.volatile,
            volatile: component.volatile,
            ..PlanAction::new(self.name, &title, RestoreStage::Custom, vec![command])
        };
        Ok(self.step("run", title, StepWork::Action(Box::new(action)), self.prerequisites.clone()))
    }

    /// The verification steps, which run after this component's `steps`. `servers` lists the temporary
    /// servers that the run starts.
    pub(crate) fn verify_steps(
        &self,
        steps: &[PlanStep],
        servers: &[ThrowawayServer],
    ) -> Result<Vec<PlanStep>, PlanError> {
        let final_steps = graph::final_steps_of(steps, self.name);
        let after = if final_steps.is_empty() { self.prerequisites.clone() } else { final_steps };
        let mut verify_steps: Vec<PlanStep> = Vec::new();
        for (number, verify) in self.component.verify.iter().enumerate() {
            let probe = self.probe(verify, servers)?;
            let within_seconds = verify.within.unwrap_or_default().as_secs();
            let earlier_same_kind =
                self.component.verify[..number].iter().filter(|other| other.kind == verify.kind);
            let name = match earlier_same_kind.count() {
                0 => format!("verify-{}", verify.kind),
                count => format!("verify-{}-{}", verify.kind, count + 1),
            };
            let title = format!("verify {}", describe(&probe));
            let work = StepWork::Verify(Box::new(VerifyStep { probe, within_seconds }));
            verify_steps.push(self.step(&name, title, work, after.clone()));
        }
        Ok(verify_steps)
    }

    fn probe(&self, verify: &VerifySpec, servers: &[ThrowawayServer]) -> Result<VerifyProbe, PlanError> {
        let require = |value: &Option<String>, key: &str| {
            value.clone().ok_or_else(|| self.error(format!("a verification lacks the key `{key}`")))
        };
        Ok(match verify.kind.as_str() {
            "sql" => sql::probe(self, verify, servers)?,
            "http" => VerifyProbe::Http {
                url: require(&verify.url, "url")?,
                status: verify.status,
                contains: verify.contains.clone(),
            },
            "file" => VerifyProbe::File {
                path: require(&verify.path, "path")?,
                contains: verify.contains.clone(),
                min_bytes: verify.min_size,
            },
            "checksum" => self.checksum_probe(verify)?,
            "port" => VerifyProbe::Port {
                host: verify.host.clone().unwrap_or_else(|| "127.0.0.1".into()),
                port: verify.port.ok_or_else(|| self.error("a verification lacks the key `port`"))?,
            },
            "unit" => self.unit_probe(&require(&verify.unit, "unit")?),
            _ => {
                let plan_command =
                    verify.run.as_ref().ok_or_else(|| self.error("a verification lacks the key `run`"))?;
                VerifyProbe::Command {
                    command: self.command_line(plan_command, verify.inside),
                    expect: verify.expect.clone(),
                    contains: verify.contains.clone(),
                }
            }
        })
    }

    /// Checks that `unit` is active or, if the restored system is not running, that it is enabled.
    fn unit_probe(&self, unit: &str) -> VerifyProbe {
        let argv = match self.file.target.kind {
            TargetKind::RunningSystem if self.root == "/" => {
                vec!["systemctl", "is-active", "--quiet", "--", unit]
            }
            _ => vec!["systemctl", "--root", self.root, "is-enabled", "--quiet", "--", unit],
        };
        let command = PlanCommand(argv.into_iter().map(str::to_owned).collect());
        VerifyProbe::Command { command: self.command_line(&command, false), expect: None, contains: None }
    }

    fn checksum_probe(&self, verify: &VerifySpec) -> Result<VerifyProbe, PlanError> {
        let component = self.component;
        let to = ExactPath(component.to.as_deref().unwrap_or("/").into());
        let restored_paths: Vec<PathPair> = match &component.from {
            Some(from) => vec![PathPair { from: from.clone(), to }],
            None => component
                .paths
                .iter()
                .map(|path| PathPair { from: path.clone(), to: join(&to, bytes_of(path)) })
                .collect(),
        };
        let paths = match (&verify.path, component.kind.as_str()) {
            (None, "files") => restored_paths,
            (None, _) => {
                return Err(self.error("a checksum verification in this component requires the key `path`"));
            }
            // `path` is relative to the target root, so map it back to its location in the snapshot.
            (Some(path), _) => {
                let path = ExactPath(path.into());
                let snapshot_path = restored_paths.iter().find_map(|one| {
                    let rest = path.strip_prefix(&*one.to).ok()?;
                    Some(PathPair { from: join(&one.from, bytes_of(rest)), to: path.clone() })
                });
                vec![snapshot_path.unwrap_or_else(|| PathPair { from: path.clone(), to: path.clone() })]
            }
        };
        Ok(VerifyProbe::Checksum { paths, exclude: component.exclude.clone() })
    }
}

/// `rest` below `base`, with one slash between them.
fn join(base: &ExactPath, rest: &[u8]) -> ExactPath {
    let base = bytes_of(base);
    let end = base.iter().rposition(|byte| *byte != b'/').map_or(0, |last| last + 1);
    let start = rest.iter().position(|byte| *byte != b'/').unwrap_or(rest.len());
    ExactPath(path_of([&base[..end], b"/", &rest[start..]].concat()))
}

fn describe(probe: &VerifyProbe) -> String {
    match probe {
        VerifyProbe::Command { command, .. } => command.display(),
        VerifyProbe::Http { url, .. } => url.clone(),
        VerifyProbe::File { path, .. } => format!("the file {path}"),
        VerifyProbe::Checksum { paths, .. } => {
            let paths: Vec<ExactPath> = paths.iter().map(|path| path.to.clone()).collect();
            format!("the contents of {}", abbreviate_paths(&paths))
        }
        VerifyProbe::Port { host, port } => format!("port {port} of {host}"),
    }
}
