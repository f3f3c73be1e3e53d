//! A rescue system made of this machine's kernel, drivers and tools, for a kit that boots and for drills.
//!
//! It lives in its initial RAM disk, so it needs no driver for the USB drive that it booted from. It knows nothing of a
//! repository: a second archive (`overlay`) supplies its task: the interactive kit, or a drill's script. Later releases
//! run drills on rescue systems built by earlier ones, so the entry point stays `/task`, and a task may use only
//! commands that those systems have.

pub mod dhcp;
pub mod overlay;

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::process;
use machine::programs::{PATH, find_program};

use crate::boot_image::overlay::InitrdOverlay;
use crate::plan::packages::install_command;

/// Where a machine keeps the rescue system for its bootable kit. Backups include it, so any machine can drill with it.
pub const RESCUE_SYSTEM_DIR: &str = "/var/lib/lifeboat-rescue";
pub const KERNEL: &str = "kernel";
pub const INITRD: &str = "initrd";
/// Where an ISO 9660 image has its label.
const LABEL: (u64, [u8; 8]) = (0x8028, *b"LIFEBOAT");
const INSTALLERS: [&str; 2] = ["/usr/lib/dracut/dracut-install", "/usr/share/initramfs-tools/hook-functions"];

#[derive(Debug, thiserror::Error)]
pub enum BootImageError {
    #[error("this machine cannot build a rescue system: {0}")]
    Unsupported(&'static str),
    #[error("the rescue system needs {}; run: {}", .0.join(", "), install_command(.0).unwrap_or_default())]
    MissingPrograms(Vec<String>),
    #[error("cannot build the rescue system: {0}")]
    Failed(String),
    #[error("interrupted")]
    Interrupted,
    #[error(transparent)]
    Sys(#[from] SysError),
}

impl BootImageError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unsupported(_) => ErrorKind::Usage,
            Self::Interrupted => ErrorKind::Interrupted,
            Self::MissingPrograms(_) | Self::Failed(_) | Self::Sys(_) => ErrorKind::Failed,
        }
    }
}

/// Builds a rescue system from this machine's kernel and tools.
pub struct RescueSystemBuilder {
    pub kernel_release: String,
    kernel: PathBuf,
    installer: &'static str,
}

impl RescueSystemBuilder {
    /// Uses the running kernel, or the newest one if an upgrade removed it. Fails unless `programs` are installed.
    pub fn find(programs: &[String]) -> Result<Self, BootImageError> {
        if !cfg!(target_arch = "x86_64") || !process::is_root() {
            return Err(BootImageError::Unsupported("building one requires root and an x86-64 processor"));
        }
        let running_release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let installed =
            Path::new("/lib/modules").read_dir().into_iter().flatten().flatten().filter_map(|entry| {
                let release =
                    entry.file_name().into_string().ok().filter(|_| entry.path().join("kernel").exists())?;
                let candidates = [format!("/boot/vmlinuz-{release}").into(), entry.path().join("vmlinuz")];
                let (time, kernel) = candidates
                    .into_iter()
                    .find_map(|path| Some((path.metadata().ok()?.modified().ok()?, path)))?;
                Some((release == running_release.trim(), time, release, kernel))
            });
        let (.., release, kernel) = installed
            .max()
            .ok_or(BootImageError::Unsupported("it has no kernel of its own, as in a container"))?;
        let installer = INSTALLERS.into_iter().find(|path| Path::new(path).exists());
        let base_programs = ["cpio", "ip", "sfdisk", "wipefs", "partx"]
            .into_iter()
            .chain(programs.iter().map(String::as_str));
        let missing = base_programs
            .filter(|program| find_program(program).is_none())
            .chain(installer.is_none().then_some("dracut"));
        match (installer, Vec::from_iter(missing.map(str::to_owned))) {
            (Some(installer), lacking) if lacking.is_empty() => {
                Ok(Self { kernel_release: release, kernel, installer })
            }
            (_, lacking) => Err(BootImageError::MissingPrograms(lacking)),
        }
    }

    /// Writes `KERNEL` and `INITRD` into the directory `dir`, with the program `rclone` if one is given.
    pub fn build(
        &self,
        dir: &Path,
        rclone: Option<&Path>,
        interrupt: &Interrupt,
    ) -> Result<(), BootImageError> {
        let script = Invocation::shell(include_str!("system.sh"))
            .with_env("version", &self.kernel_release)
            .with_env("kernel", &self.kernel)
            .with_env("installer", self.installer)
            .with_env("program", format!("/proc/{}/exe", std::process::id()))
            .with_env("rclone", rclone.unwrap_or(Path::new("")))
            .with_env("init", include_str!("init.sh"));
        run(script, dir, interrupt).map(drop)
    }
}

/// Writes the boot image `image` from the rescue system in `rescue_dir` and `overlay`. Returns a warning for each kind of
/// firmware that cannot boot it.
pub fn write_image(
    rescue_dir: &Path,
    overlay: &InitrdOverlay,
    image: &Path,
    interrupt: &Interrupt,
) -> Result<Vec<String>, BootImageError> {
    overlay.append_to(&rescue_dir.join(INITRD), &rescue_dir.join("whole"))?;
    let output =
        run(Invocation::shell(include_str!("image.sh")).with_env("image", image), rescue_dir, interrupt)?;
    Ok(output.lines().map(str::to_owned).collect())
}

/// Whether the file or disk at `path` contains a boot image made by `write_image`.
pub fn is_image(path: &Path) -> bool {
    let mut label = [0; 8];
    File::open(path).is_ok_and(|file| file.read_exact_at(&mut label, LABEL.0).is_ok()) && label == LABEL.1
}

fn run(script: Invocation, dir: &Path, interrupt: &Interrupt) -> Result<String, BootImageError> {
    let mut script = script.without_secrets().with_env("PATH", PATH).with_env("LC_ALL", "C");
    script.environment.directory = Some(dir.to_owned());
    match script.run(ChildInput::Nothing, Some(interrupt))? {
        _ if interrupt.is_set() => Err(BootImageError::Interrupted),
        finished if finished.is_success() => Ok(finished.text()),
        finished => Err(BootImageError::Failed(format!("the build script {}", finished.describe()))),
    }
}
