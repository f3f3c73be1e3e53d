//! Pauses the containers that write to a project's files, and makes sure that they resume.
//!
//! Pausing and resuming are done by a script in the state directory, which stays there until they have resumed. The
//! watchdog of `machine::freeze` runs it if the backup is killed or takes too long. If the watchdog is killed too,
//! systemd runs the script when the backup service stops; failing that, the next backup does.
//!
//! Docker reports a paused container as unhealthy until its next health check, which may be minutes away, and proxies and
//! supervisors act on that. So a container with a health check is frozen through its control group, if possible.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysResult;
use engine::sys::file::{atomic_write, create_private_dir};
use engine::sys::{process, quote};

use crate::container::ContainerRuntime;
use crate::container::processes::ContainerProcesses;
use crate::container::record::ProjectRecord;
use crate::freeze::FreezeSpec;
use crate::model::containers::Container;

const SCRIPT: &str = include_str!("pause.sh");
const RESUME_TIMEOUT: Duration = Duration::from_secs(60);

/// The script of the job `job`, which exists while its containers may be paused.
pub fn script_path(state_dir: &Path, job: &str) -> PathBuf {
    state_dir.join("paused").join(format!("{}.sh", &blake3::hash(job.as_bytes()).to_hex()[..32]))
}

/// Resumes containers that a killed backup left paused. Returns whether there was such a backup.
pub fn resume_leftovers(script: &Path) -> bool {
    let resume = Invocation::new("sh", [script.as_os_str(), "resume".as_ref()]).without_secrets();
    // If this fails, so does the next pause.
    script.exists() && resume.with_timeout(RESUME_TIMEOUT).run(ChildInput::Nothing, None).is_ok()
}

/// The containers to pause.
pub struct WriterContainers {
    pub runtime: ContainerRuntime,
    pub containers: Vec<Container>,
}

impl WriterContainers {
    /// The running containers that may write to the paths saved by `record`.
    pub fn of(record: &ProjectRecord) -> Result<Self, String> {
        let mut containers = record.present_containers(record.runtime)?;
        containers.retain(|one| one.is_running && !one.is_paused && record.writable_by(one).next().is_some());
        Ok(Self { runtime: record.runtime, containers })
    }

    /// Writes `script`, and returns the commands that pause for at most `timeout`.
    pub fn prepare(&self, script: &Path, timeout: Duration) -> SysResult<FreezeSpec> {
        let (processes, mut ids, mut freezers) =
            (ContainerProcesses::of(&self.containers), Vec::new(), Vec::new());
        let needs_cgroup_freezer =
            self.containers.iter().any(|one| one.has_health_check) && !self.runtime.is_podman();
        for container in &self.containers {
            let freezer =
                processes.freezer(container).filter(|_| needs_cgroup_freezer && container.has_health_check);
            // The script splits its lists at spaces.
            match freezer.and_then(|file| file.to_str().filter(|file| !file.contains(' ')).map(str::to_owned))
            {
                Some(file) => freezers.push(file),
                None => ids.push(container.id.as_str()),
            }
        }
        let [ids, freezers] = [ids.join(" "), freezers.join(" ")].map(|list| quote::for_script(&list));
        let (runtime, owner) = (self.runtime.program(), process::id());
        script.parent().map_or(Ok(()), create_private_dir)?;
        atomic_write(&script.with_extension("sh.pausing"), b"")?;
        let text = format!("runtime={runtime} owner={owner} ids={ids} freezers={freezers}\n{SCRIPT}");
        atomic_write(script, text.as_bytes())?;
        let quoted_script = quote::for_display(script);
        Ok(FreezeSpec {
            freeze: vec![format!("sh {quoted_script} pause")],
            thaw: vec![format!("test ! -e {quoted_script} || sh {quoted_script} resume")],
            deadline: timeout,
            variables: Vec::new(),
        })
    }

    pub fn mapped_inodes(&self) -> HashSet<u64> {
        ContainerProcesses::of(&self.containers).mapped_inodes()
    }
}
