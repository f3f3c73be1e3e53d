//! A built plan: everything that will be done, as data, with the expected times.
//!
//! The id is BLAKE3 over the canonical JSON (sorted keys, no spaces) of `content`, which includes everything
//! that determines what `apply` does. The forecast is not part of it: times and free space change from hour
//! to hour, but building the same plan again must give the same id.

mod legacy;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use engine::base::hex;
use engine::base::ids::{PackName, SnapshotId};
use engine::base::time::Timestamp;
use engine::repo::tree::is_zero;
use engine::restore::options::FileSample;
use engine::sys::exact_path::ExactPath;
use engine::sys::file::{atomic_write, read_text};
use machine::action::task::{DumpTask, LoadTask};
use machine::action::{ActionOperation, CommandLine, DiskIdentity, PlanAction, StdinSource, TargetDisk};
use serde::{Deserialize, Serialize};

use crate::plan::error::PlanError;
use crate::plan::file::model::{PlanFailurePolicy, TargetKind};
use crate::plan::forecast::{Forecast, ObjectiveKind, ObjectiveVerdict, VerdictState};
use crate::plan::probe::VerifyStep;

const SCHEMA: &str = "lifeboat.plan/1";
const PLAN_MAX_BYTES: u64 = 256 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BuiltPlan {
    pub schema: String,
    /// The hash of `content`: 64 hexadecimal digits.
    pub id: String,
    /// Everything that determines what `apply` does.
    pub content: PlanContent,
    pub forecast: Forecast,
    /// The original JSON of a plan built by the first release. The id is the hash of that content, so it is written
    /// back unchanged.
    #[serde(skip)]
    as_built: Option<serde_json::Value>,
}

/// Everything that determines what `apply` does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanContent {
    pub name: String,
    /// The BLAKE3 hash of the source plan file.
    pub file: String,
    pub tool: String,
    pub repository: String,
    pub snapshots: Vec<PinnedSnapshot>,
    pub target: PlanTarget,
    /// The number of steps that may run at once.
    pub parallel: usize,
    /// Maximum duration of the whole plan, in seconds.
    pub rto_seconds: Option<u64>,
    /// Maximum age of the plan's snapshots, in seconds.
    pub rpo_seconds: Option<u64>,
    /// The components, in dependency order.
    pub components: Vec<PlanComponent>,
    /// The steps, in dependency order.
    pub steps: Vec<PlanStep>,
    /// Commands that run at the end, even after a failure. Each is paired with its component, if any.
    pub cleanup: Vec<(Option<String>, CommandLine)>,
    /// The state of the target when the plan was built, which must still hold.
    pub expects: Preconditions,
}

/// A snapshot name resolved to a fixed id.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinnedSnapshot {
    pub id: SnapshotId,
    pub named: String,
    pub host: String,
    pub time: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanTarget {
    pub kind: TargetKind,
    /// The absolute path of the directory that becomes the root.
    pub root: String,
    pub image: Option<SandboxImage>,
    /// Whether a sandbox is kept at the end.
    pub keep: bool,
    /// The disks to overwrite.
    pub disks: Vec<PlanDisk>,
    /// Disks that are never written to.
    pub protect: Vec<DiskIdentity>,
}

/// An image file that holds a sandbox's file system.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SandboxImage {
    /// An absolute path.
    pub path: String,
    pub size_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanDisk {
    /// The disk's location and the name by which actions refer to it.
    pub disk: TargetDisk,
    /// The disk in the snapshot that this disk replaces.
    pub takes_place_of: DiskIdentity,
    pub wipe: bool,
}

/// A component of a built plan. Its steps are in `PlanContent::steps`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanComponent {
    pub name: String,
    /// The component's kind, as written in the plan file.
    pub kind: String,
    pub group: Option<String>,
    pub needs: Vec<String>,
    /// The deadline for the component to be ready, in seconds from the start of the run.
    pub rto_seconds: Option<u64>,
    /// Maximum age of the component's snapshot, in seconds.
    pub rpo_seconds: Option<u64>,
    pub snapshot: SnapshotId,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanStep {
    /// `COMPONENT/NAME`, where the name is unique within the component.
    pub id: String,
    pub component: String,
    pub title: String,
    pub snapshot: SnapshotId,
    pub work: StepWork,
    /// Snapshot files that the step's commands read, mostly dumps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads: Option<Box<StepInputs>>,
    pub needs: Vec<String>,
    /// Steps that must finish first, whether or not they succeed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// How a failure of this step affects the others.
    pub on_failure: PlanFailurePolicy,
    pub retries: u32,
    /// The delay before the first retry, in seconds; it doubles each time.
    pub retry_delay_seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepWork {
    Action(Box<PlanAction>),
    Files(Box<FilesStep>),
    Verify(Box<VerifyStep>),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FilesStep {
    /// The snapshot directory to restore to `to`; `None` if files keep their original paths.
    pub from: Option<ExactPath>,
    /// The directory below the target's root; `/` for the root itself.
    pub to: String,
    /// Restore only these snapshot paths; empty means everything.
    pub paths: Vec<ExactPath>,
    /// Restore only files that match these gitignore patterns; empty means everything.
    pub include: Vec<String>,
    /// Skip files that match these gitignore patterns.
    pub exclude: Vec<String>,
    /// `never`, `if-changed` or `always`.
    pub overwrite: String,
    /// Whether the plan file sets `overwrite`, and so consents to the loss of contents that no snapshot has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_overwrite: bool,
    /// Whether to delete files that are not in the snapshot.
    pub delete: bool,
    /// `by-name`, `numeric` or `none`.
    pub owners: String,
    /// Whether devices, setuid and setgid bits and capabilities are left out.
    pub untrusted: bool,
    /// Whether device nodes are created; if `None`, it depends on whether the snapshot's key is trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_devices: Option<bool>,
    /// Whether setuid and setgid bits and capabilities are kept; if `None`, it depends on whether the snapshot's key is
    /// trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_setuid: Option<bool>,
    pub read_back: bool,
    /// Restore only this sample of the files; `None` means all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample: Option<FileSample>,
    /// The first 1,000 existing files that differed at build time and will be overwritten.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overwritten: Vec<ExactPath>,
    /// The first 1,000 files and directories that `delete` would have removed at build time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<ExactPath>,
    /// What other accounts could not read at the build, and can afterwards. Not stored: `apply` looks again.
    #[serde(skip)]
    pub reopened: Vec<ExactPath>,
    /// File systems of a rebuilt machine that stay empty, because no snapshot in the plan contains their files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfilled: Vec<String>,
    pub amount: WorkSize,
    pub packs: Vec<PackUse>,
}

/// Files of the snapshot that commands read without restoring them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepInputs {
    pub paths: Vec<String>,
    pub amount: WorkSize,
    /// The packs that contain these files.
    pub packs: Vec<PackUse>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkSize {
    pub files: u64,
    pub entries: u64,
    /// Entries that overwrite something that existed when the plan was built.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub replaced: u64,
    pub bytes: u64,
    pub fetch_bytes: u64,
    /// The number of range requests for packs.
    pub requests: u64,
}

/// The part of one pack that is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackUse {
    pub pack: PackName,
    pub requests: u64,
    /// Plaintext bytes read from the pack.
    pub bytes: u64,
}

/// The state of the target when the plan was built, which must still hold when it is applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Preconditions {
    /// The hash of each program that the plan runs outside the root, keyed by name.
    pub tools: BTreeMap<String, String>,
    /// The identity and size of each disk to overwrite, keyed by name. Images are not listed.
    pub disks: BTreeMap<String, ExpectedDisk>,
    /// Whether the root existed, and whether it was empty.
    pub root: RootState,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedDisk {
    pub identity: DiskIdentity,
    pub size_bytes: u64,
}

/// The state of the target's root.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RootState {
    #[default]
    Absent,
    Empty,
    /// The directory was not empty.
    Filled,
}

impl PlanContent {
    /// How the version that built the plan compares with `version`.
    pub(crate) fn compare_version(&self, version: &str) -> std::cmp::Ordering {
        let number = |part: &str| part.parse().unwrap_or(u64::MAX);
        self.tool.split('.').map(number).cmp(version.split('.').map(number))
    }

    /// Whether the plan and its components meet `objective`. `time` returns the expected and worst-case
    /// seconds for a component or, given `None`, for the whole plan.
    pub(crate) fn verdicts(
        &self,
        objective: ObjectiveKind,
        time: impl Fn(Option<&PlanComponent>) -> (f64, f64),
    ) -> Vec<ObjectiveVerdict> {
        let limit = |rto, rpo| if objective == ObjectiveKind::Rto { rto } else { rpo };
        let plan_limit = (None, limit(self.rto_seconds, self.rpo_seconds));
        let component_limits =
            self.components.iter().map(|part| (Some(part), limit(part.rto_seconds, part.rpo_seconds)));
        let evaluate = |(part, limit): (Option<&PlanComponent>, Option<u64>)| {
            let limit_seconds = limit?;
            let (expected_seconds, high_seconds) = time(part);
            let state = match limit_seconds as f64 {
                limit if expected_seconds > limit => VerdictState::Missed,
                limit if high_seconds > limit => VerdictState::AtRisk,
                _ => VerdictState::Met,
            };
            let component = part.map(|part| part.name.clone());
            Some(ObjectiveVerdict {
                objective,
                component,
                limit_seconds,
                expected_seconds,
                high_seconds,
                state,
            })
        };
        std::iter::once(plan_limit).chain(component_limits).filter_map(evaluate).collect()
    }
}

impl BuiltPlan {
    pub fn new(content: PlanContent, forecast: Forecast) -> Result<Self, PlanError> {
        let id = id_of(&content)?;
        Ok(Self { schema: SCHEMA.to_owned(), id, content, forecast, as_built: None })
    }

    /// Reads a plan, and verifies its id.
    pub fn read(path: &Path) -> Result<Self, PlanError> {
        let text = read_text(path, PLAN_MAX_BYTES).map_err(PlanError::Read)?;
        let invalid = |why: String| PlanError::Invalid { path: path.to_owned(), why };
        let plan = match serde_json::from_str::<Self>(&text) {
            Ok(plan) if id_of(&plan.content)? == plan.id => Ok(plan),
            other => legacy::read(text.as_bytes()).map_or(other, Ok),
        };
        let changed = || invalid("it was changed after it was built".into());
        let mut plan = plan.map_err(|error| {
            if legacy::is_changed(text.as_bytes()) { changed() } else { invalid(error.to_string()) }
        })?;
        if plan.schema != SCHEMA {
            return Err(invalid(format!("its schema is {:?}, not {SCHEMA}", plan.schema)));
        }
        if plan.as_built.is_none() && id_of(&plan.content)? != plan.id {
            return Err(changed());
        }
        for step in &mut plan.content.steps {
            if let StepWork::Action(action) = &mut step.work {
                action.dump = DumpTask::from_action_id(&action.id);
            }
        }
        Ok(plan)
    }

    pub fn write(&self, path: &Path) -> Result<(), PlanError> {
        let mut bytes = self.as_built.as_ref().map_or_else(|| canonical_json(self), canonical_json)?;
        bytes.push(b'\n');
        atomic_write(path, &bytes).map_err(PlanError::Write)
    }

    /// The plan as `--json` prints it, except for its summary.
    pub fn document(&self) -> Result<serde_json::Value, PlanError> {
        legacy::document(self)
    }

    /// The abbreviated id, for display.
    pub fn short_id(&self) -> &str {
        &self.id[..12.min(self.id.len())]
    }

    pub(crate) fn step(&self, id: &str) -> Option<&PlanStep> {
        self.content.steps.iter().find(|step| step.id == id)
    }
}

impl PlanStep {
    pub(crate) fn packs(&self) -> impl Iterator<Item = &PackUse> {
        let files = match &self.work {
            StepWork::Files(files) => files.packs.as_slice(),
            _ => &[],
        };
        files.iter().chain(self.reads.iter().flat_map(|reads| &reads.packs))
    }

    pub fn amount(&self) -> WorkSize {
        match &self.work {
            StepWork::Files(files) => files.amount,
            _ => self.reads.as_ref().map(|reads| reads.amount).unwrap_or_default(),
        }
    }

    /// The existing files that this step overwrites: the first 1,000, plus all databases.
    pub(crate) fn overwritten_paths(&self) -> Vec<ExactPath> {
        match &self.work {
            StepWork::Files(files) => files.overwritten.clone(),
            StepWork::Action(action) if self.amount().replaced > 0 => {
                action.writes.iter().map(|path| ExactPath(path.into())).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The dump that this step works on, and what it does with it.
    pub fn dump(&self) -> Option<&DumpTask> {
        if let StepWork::Action(action) = &self.work { action.dump.as_ref() } else { None }
    }

    pub fn performs(&self, task: &LoadTask) -> bool {
        self.dump().is_some_and(|dump| dump.task == *task)
    }

    /// The snapshot files that this step's commands read.
    pub(crate) fn input_paths(&self) -> Vec<&str> {
        let StepWork::Action(action) = &self.work else { return Vec::new() };
        let commands = match &action.operation {
            ActionOperation::Run { commands } => commands,
            ActionOperation::RestoreDisk { path, .. } => return vec![path],
            ActionOperation::Recover(recovery) => {
                return recovery.entries.iter().map(String::as_str).collect();
            }
            _ => return Vec::new(),
        };
        let read = commands.iter().filter_map(|command| match &command.stdin {
            StdinSource::Entry(path) => Some(path.as_str()),
            _ => None,
        });
        // Deduplicate, because a dump may be read twice: to check it and to load it.
        read.collect::<BTreeSet<&str>>().into_iter().collect()
    }
}

/// The plan's id: the hash of `content`.
fn id_of(content: &PlanContent) -> Result<String, PlanError> {
    Ok(hex::encode(blake3::hash(&canonical_json(content)?).as_bytes()))
}

/// JSON with sorted keys and without spaces.
fn canonical_json<T: Serialize>(value: &T) -> Result<Vec<u8>, PlanError> {
    let mut value = serde_json::to_value(value).map_err(PlanError::Encode)?;
    value.sort_all_objects();
    serde_json::to_vec(&value).map_err(PlanError::Encode)
}
