//! A virtual machine in QEMU, whose network interfaces are not connected, and which is controlled through its monitor
//! (QMP).
//!
//! Its first serial port is the console, and the second takes the report of the probe. Both go to files.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::base::monitor::Interrupt;
use engine::sys::child::ExitReason;
use engine::sys::child_session::ChildSession;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, read_bounded};
use engine::sys::process;
use machine::programs::find_program;
use serde_json::{Value, json};

use crate::boot_image::KERNEL;
use crate::drill::error::DrillError;
use crate::plan::packages::UEFI_FIRMWARE;

const PROGRAM: &str = "qemu-system-x86_64";
const RED_HAT_PROGRAM: &str = "/usr/libexec/qemu-kvm";
/// The number of connections that a rescue system can open to the repository.
pub(crate) const PORT_COUNT: usize = 12;
/// Files in the machine's directory.
pub(crate) const CONSOLE_FILE: &str = "console.txt";
pub(crate) const CONSOLE_SOCKET: &str = "console.socket";
pub(crate) const REPORT_FILE: &str = "report.txt";
pub(crate) const COMBINED_INITRD: &str = "initrd.whole";
const SCREENSHOT_FILE: &str = "screen.png";

const SCREEN_MAX_BYTES: u64 = 2 << 20;
const MEMORY_MIN_BYTES: u64 = 1 << 30;
const PROCESSORS_MAX: usize = 4;
/// Where distributions install the OVMF firmware. Its variable store has the same path, with `CODE` replaced by `VARS`.
const OVMF: [&str; 5] = [
    "/usr/share/OVMF/OVMF_CODE_4M.fd",
    "/usr/share/OVMF/OVMF_CODE.fd",
    "/usr/share/edk2/ovmf/OVMF_CODE.fd",
    "/usr/share/edk2/x64/OVMF_CODE.4m.fd",
    "/usr/share/edk2/x64/OVMF_CODE.fd",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskBus {
    Virtio,
    Sata,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct VmHardware {
    /// Raw images, in the order in which the firmware tries them. The machine writes to them.
    pub disks: Vec<(PathBuf, DiskBus)>,
    pub mac_addresses: Vec<String>,
    /// Whether the VM boots the rescue system in its directory, and has serial ports for repository access.
    pub is_rescue: bool,
    pub is_uefi: bool,
    pub memory_bytes: u64,
}

/// As much memory as the original had, but no more than half of what is free here.
pub(crate) fn memory_for(original_bytes: u64) -> u64 {
    let info = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let free = info
        .lines()
        .find_map(|line| line.strip_prefix("MemAvailable:")?.split_whitespace().next()?.parse().ok());
    original_bytes.min(free.unwrap_or(0u64) * 1024 / 2).max(MEMORY_MIN_BYTES)
}

pub fn program() -> Option<PathBuf> {
    find_program(PROGRAM).or_else(|| find_program(RED_HAT_PROGRAM))
}

/// The socket of a port to the repository.
pub(crate) fn port_socket_name(number: usize) -> String {
    format!("port{number}.socket")
}

/// Connects to the machine's socket `name`. The path of a socket must be short, and `place` may not be.
pub(crate) fn connect(vm_dir: &Path, name: &str) -> Result<UnixStream, DrillError> {
    File::open(vm_dir)
        .and_then(|place| UnixStream::connect(format!("/proc/self/fd/{}/{name}", place.as_raw_fd())))
        .map_err(failed)
}

fn find_ovmf() -> Option<&'static str> {
    OVMF.into_iter().find(|code| Path::new(code).exists())
}

impl VmHardware {
    /// The programs and firmware that must be installed to run this VM.
    pub(crate) fn missing_programs(&self) -> Vec<String> {
        let programs = [(PROGRAM, program()), ("setpriv", find_program("setpriv"))]
            .into_iter()
            .filter_map(|(name, found)| found.is_none().then_some(name));
        programs
            .chain((self.is_uefi && find_ovmf().is_none()).then_some(UEFI_FIRMWARE))
            .map(str::to_owned)
            .collect()
    }

    fn qemu_args(&self, has_kvm: bool) -> Vec<String> {
        // Without graphics, the BIOS and the boot loader write to the serial console as well.
        let mut line = format!(
            "{} -machine q35,graphics=off -m {}M -smp {} -device VGA -device virtio-rng-pci -qmp stdio -no-shutdown \
             -chardev socket,id=console,path={CONSOLE_SOCKET},server=on,wait=off,logfile={CONSOLE_FILE} -serial chardev:console \
             -serial file:{REPORT_FILE}",
            base_args(has_kvm),
            self.memory_bytes >> 20,
            // Emulated processors spin while one of them waits for a core.
            (process::cpu_count() / if has_kvm { 1 } else { 2 }).clamp(1, PROCESSORS_MAX),
        );
        if let Some(code) = find_ovmf().filter(|_| self.is_uefi) {
            line += &format!(" -drive if=pflash,format=raw,readonly=on,file={code}");
            line +=
                &format!(" -drive if=pflash,format=raw,snapshot=on,file={}", code.replace("CODE", "VARS"));
        }
        for mac in &self.mac_addresses {
            line += &format!(" -device virtio-net-pci,mac={mac},romfile=");
        }
        if self.is_rescue {
            line += &format!(
                " -no-reboot -kernel {KERNEL} -initrd {COMBINED_INITRD} -device virtio-serial-pci,addr=0x1e"
            );
            for name in (0..PORT_COUNT).map(port_socket_name) {
                line += &format!(
                    " -chardev socket,id={name},path={name},server=on,wait=off -device virtserialport,chardev={name}"
                );
            }
        }
        let mut args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        // Everything in the rescue system runs as root, so hardening would only cost time.
        args.extend(
            self.is_rescue
                .then(|| {
                    [
                        "-append".into(),
                        "console=ttyS0,115200 quiet mitigations=off norandmaps init_on_alloc=0".into(),
                    ]
                })
                .into_iter()
                .flatten(),
        );
        for (number, (image, bus)) in self.disks.iter().enumerate() {
            let file = image.to_string_lossy().replace(',', ",,");
            args.extend(["-drive".into(), format!("if=none,id=d{number},format=raw,cache=unsafe,discard=unmap,detect-zeroes=unmap,file={file}")]);
            let device = match bus {
                DiskBus::Virtio => "virtio-blk-pci".to_owned(),
                DiskBus::Sata => {
                    args.extend(["-device".into(), format!("ahci,id=sata{number}")]);
                    format!("ide-hd,bus=sata{number}.0")
                }
            };
            args.extend([
                "-device".into(),
                format!("{device},drive=d{number},serial=drill{number},bootindex={}", number + 1),
            ]);
        }
        args
    }
}

/// The QEMU options for a VM with a CPU and no devices.
fn base_args(has_kvm: bool) -> String {
    // Those three features are slow to emulate.
    let processor =
        if has_kvm { "-accel kvm -cpu host" } else { "-accel tcg -cpu max,la57=off,erms=off,smap=off" };
    format!("-no-user-config -nodefaults -nic none -display none {processor}")
}

/// QEMU with `args`, in the directory `vm_dir`. QEMU exits with this process, even if this process is killed.
fn invocation(args: Vec<String>, vm_dir: &Path) -> Invocation {
    let program = program().unwrap_or(PROGRAM.into()).display().to_string();
    let setpriv_args = ["--pdeathsig".to_owned(), "KILL".to_owned(), program];
    let mut invocation = Invocation::new("setpriv", setpriv_args.into_iter().chain(args)).without_secrets();
    invocation.environment.directory = Some(vm_dir.to_owned());
    invocation.with_env("TMPDIR", vm_dir)
}

/// /dev/kvm may exist and not work, as in some virtual machines. So a boot sector is run, which makes QEMU exit with
/// status 33.
fn has_kvm(vm_dir: &Path) -> bool {
    let mut sector = [0; 512];
    sector[..7].copy_from_slice(b"\xb0\x10\xba\x01\x05\xee\xf4");
    sector[510..].copy_from_slice(b"\x55\xaa");
    let line = base_args(true)
        + " -m 64 -device isa-debug-exit,iobase=0x501,iosize=1 -drive file=sector,format=raw,if=virtio";
    let trial = invocation(line.split(' ').map(str::to_owned).collect(), vm_dir)
        .with_timeout(Duration::from_secs(10));
    Path::new("/dev/kvm").exists()
        && std::fs::read_to_string("/proc/cpuinfo").is_ok_and(|text| can_virtualize(&text))
        && atomic_write(&vm_dir.join("sector"), &sector).is_ok()
        && trial.run(ChildInput::Nothing, None).is_ok_and(|finished| finished.exit == ExitReason::Exited(33))
}

/// Without hardware virtualisation, KVM (as PVM) may run a boot sector, but no ordinary kernel.
fn can_virtualize(cpuinfo: &str) -> bool {
    cpuinfo.split_whitespace().any(|flag| ["vmx", "svm"].contains(&flag))
}

/// A running machine. Dropping it switches it off.
pub(crate) struct Guest {
    monitor: ChildSession,
    vm_dir: PathBuf,
    pub has_kvm: bool,
}

impl Guest {
    pub(crate) fn start(
        hardware: &VmHardware,
        vm_dir: &Path,
        interrupt: &Interrupt,
    ) -> Result<Self, DrillError> {
        let has_kvm = has_kvm(vm_dir);
        let monitor = ChildSession::start(&invocation(hardware.qemu_args(has_kvm), vm_dir), interrupt)?;
        let mut guest = Self { monitor, vm_dir: vm_dir.to_owned(), has_kvm };
        // If QEMU fails to start, this read returns its error.
        guest.monitor.next_line().map_err(failed)?;
        guest.execute("qmp_capabilities", json!({}))?;
        Ok(guest)
    }

    /// Runs a QMP command and returns its result; null if QEMU rejects it.
    fn execute(&mut self, command: &str, arguments: Value) -> Result<Value, DrillError> {
        self.monitor
            .send(&format!("{}\n", json!({"execute": command, "arguments": arguments})))
            .map_err(failed)?;
        loop {
            let mut response: Value =
                serde_json::from_str(&self.monitor.next_line().map_err(failed)?).unwrap_or_default();
            if response.get("return").or(response.get("error")).is_some() {
                return Ok(response["return"].take());
            }
        }
    }

    /// Fails if the machine was stopped because its disk images ran out of space.
    pub(crate) fn is_off(&mut self) -> Result<bool, DrillError> {
        match self.execute("query-status", json!({}))?["status"].as_str() {
            Some("io-error") => Err(DrillError::Infeasible(
                "no space left for the virtual machine's disks; specify another --dir".into(),
            )),
            state => Ok(state == Some("shutdown")),
        }
    }

    /// The total bytes that the machine has read from and written to its disks.
    pub(crate) fn disk_traffic_bytes(&mut self) -> Result<u64, DrillError> {
        let disks = self.execute("query-blockstats", json!({}))?;
        let byte_counts = |disk: &Value| ["rd_bytes", "wr_bytes"].map(|name| disk["stats"][name].as_u64());
        Ok(disks.as_array().into_iter().flatten().flat_map(byte_counts).flatten().sum())
    }

    pub(crate) fn press_power_button(&mut self) -> Result<(), DrillError> {
        self.execute("system_powerdown", json!({})).map(drop)
    }

    /// The screen as a PNG; `None` from a QEMU before 7.1.
    pub(crate) fn screenshot(&mut self) -> Result<Option<Vec<u8>>, DrillError> {
        self.execute("screendump", json!({"filename": SCREENSHOT_FILE, "format": "png"}))?;
        Ok(read_bounded(&self.vm_dir.join(SCREENSHOT_FILE), SCREEN_MAX_BYTES).ok())
    }
}

fn failed(error: io::Error) -> DrillError {
    SysError::new("run", PROGRAM.as_bytes(), error).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machine_has_its_images_and_nothing_else_of_this_one() {
        let disks = vec![("/a,b/0".into(), DiskBus::Sata), ("/c d/1".into(), DiskBus::Virtio)];
        let words = VmHardware {
            disks,
            mac_addresses: vec!["52:54:00:00:00:01".into()],
            is_rescue: true,
            ..VmHardware::default()
        }
        .qemu_args(false);
        assert!(
            words.join(" ").contains("-nodefaults -nic none")
                && !words.iter().any(|word| word.contains("netdev") || word == "-net")
        );
        let files: Vec<&str> = words.iter().filter_map(|word| Some(word.split_once(",file=")?.1)).collect();
        assert_eq!(files, ["/a,,b/0", "/c d/1"]);
    }
}
