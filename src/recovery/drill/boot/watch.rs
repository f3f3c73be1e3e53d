//! Watches a booting machine until it is up, has failed, or times out.
//!
//! A machine with the probe reports when it is up. Any other is up if it shuts down on the power button, which
//! firmware, boot loaders and emergency shells ignore, or if it asks for a login on its serial console.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use engine::base::monitor::Interrupt;
use engine::base::secret::SecretText;
use engine::text::format;

use crate::drill::boot::VmOptions;
use crate::drill::boot::probe::ProbeReport;
use crate::drill::boot::qemu::{CONSOLE_FILE, CONSOLE_SOCKET, Guest, REPORT_FILE, VmHardware, connect};
use crate::drill::error::DrillError;
use crate::plan::error::PlanError;
use crate::rescue::record::BootResult;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The boot timeouts with and without KVM.
const BOOT_TIMEOUTS: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(1800));
/// How long the screen must show nothing new before the power button is pressed.
const SCREEN_IDLE_TIME: Duration = Duration::from_secs(20);
/// How much of the end of the console, and of the probe's report, is read.
const TAIL_BYTES: u64 = 64 << 10;
/// Console messages that mean the boot is stuck.
const FATAL_MESSAGES: [&str; 9] = [
    "Kernel panic - not syncing",
    "(initramfs)",
    "Entering emergency mode",
    "You are in emergency mode",
    "grub rescue>",
    "grub>",
    "error: you need to load the kernel first",
    "No bootable",
    "UEFI Interactive Shell",
];

fn has_login_prompt(console: &str) -> bool {
    console.lines().any(|line| line.contains(" login:") && !line.contains("Last login:"))
        && !FATAL_MESSAGES.iter().any(|end| console.contains(end))
}

pub(crate) struct BootObservation {
    pub boot: BootResult,
    /// Why the machine is not up.
    pub failure: Option<String>,
    /// What the probe has reported, if the machine is up.
    pub probe_report: Option<ProbeReport>,
}

struct BootWatcher<'a> {
    guest: Guest,
    vm_dir: &'a Path,
    started: Instant,
    /// The hashes of all that the screen has shown, so that a blinking cursor is nothing new.
    frame_hashes: BTreeSet<[u8; 32]>,
    last_screen_change: Instant,
    screen: Option<Vec<u8>>,
    /// When the screen last changed before the power button was last pressed, and what it showed.
    last_power_press: Option<(Instant, Option<Vec<u8>>)>,
    /// The length of the console when a passphrase was last typed, and how many were.
    passphrase_input: (usize, usize),
}

/// Boots the machine with its files in `vm_dir`. It is given the `passphrases` in turn when it asks for one.
pub(crate) fn boot(
    hardware: &VmHardware,
    vm_dir: &Path,
    (has_probe, passphrases): (bool, &[&SecretText]),
    vm_options: &VmOptions,
    interrupt: &Interrupt,
) -> Result<BootObservation, DrillError> {
    let (guest, started) = (Guest::start(hardware, vm_dir, interrupt)?, Instant::now());
    let timeout =
        vm_options.boot_timeout.unwrap_or(if guest.has_kvm { BOOT_TIMEOUTS.0 } else { BOOT_TIMEOUTS.1 });
    let frame_hashes = BTreeSet::new();
    let mut watcher = BootWatcher {
        guest,
        vm_dir,
        started,
        frame_hashes,
        last_screen_change: started,
        screen: None,
        last_power_press: None,
        passphrase_input: (0, 0),
    };
    let mut booted_at = None;
    let result = loop {
        sleep(POLL_INTERVAL);
        if interrupt.is_set() {
            return Err(PlanError::Interrupted.into());
        }
        let (console, probe_report) = (
            read_tail(&vm_dir.join(CONSOLE_FILE)),
            ProbeReport::parse(&read_tail(&vm_dir.join(REPORT_FILE))),
        );
        booted_at = booted_at.or(probe_report.as_ref().map(|_| Instant::now()));
        if watcher.guest.is_off()? {
            let Some((changed_at, screen)) = watcher.last_power_press.take() else {
                break Err("the machine powered off unexpectedly".to_owned());
            };
            (booted_at, watcher.screen) = (Some(changed_at), screen);
            break Ok("the machine shut down when the power button was pressed");
        }
        watcher.poll_screen(!has_probe)?;
        match (probe_report, booted_at) {
            (Some(probe_report), Some(up)) if probe_report.is_complete || up.elapsed() > timeout => {
                break Ok("systemd finished starting up");
            }
            (Some(_), _) => continue,
            _ if !has_probe && has_login_prompt(&console) => break Ok("a login prompt appeared"),
            _ => watcher.answer_prompt(&console, passphrases),
        }
        if let Some(line) = console.lines().find(|line| FATAL_MESSAGES.iter().any(|end| line.contains(end))) {
            break Err(format!("the console shows: {}", line.trim()));
        }
        if started.elapsed() > timeout {
            let last = console.lines().last().unwrap_or("nothing");
            break Err(format!("timed out after {}; last console output: {last}", format::duration(timeout)));
        }
    };
    let boot = BootResult {
        firmware: if hardware.is_uefi { "UEFI" } else { "BIOS" }.into(),
        has_kvm: watcher.guest.has_kvm,
        sign: result.as_ref().ok().map(|sign| (*sign).to_owned()),
        seconds: (booted_at.unwrap_or_else(Instant::now) - watcher.started).as_secs_f64(),
        console: passphrases.iter().fold(read_tail(&vm_dir.join(CONSOLE_FILE)), |text, one| {
            text.replace(one.expose(), "(a secret)")
        }),
        screen: watcher.screen.as_ref().map(|png| BASE64.encode(png)),
        ..BootResult::default()
    };
    Ok(BootObservation {
        boot,
        probe_report: ProbeReport::parse(&read_tail(&vm_dir.join(REPORT_FILE))),
        failure: result.err(),
    })
}

impl BootWatcher<'_> {
    /// Takes a screenshot, and presses the power button if `may_press` is set and the screen is idle.
    fn poll_screen(&mut self, may_press: bool) -> Result<(), DrillError> {
        self.screen = self.guest.screenshot()?;
        let console = self.vm_dir.join(CONSOLE_FILE).metadata().map_or(0, |file| file.len()).to_le_bytes();
        let frame = blake3::Hasher::new()
            .update(&console)
            .update(self.screen.as_deref().unwrap_or_default())
            .finalize();
        if self.frame_hashes.insert(frame.into()) {
            self.last_screen_change = Instant::now();
        } else if may_press && self.last_screen_change.elapsed() > SCREEN_IDLE_TIME {
            self.last_power_press = Some((self.last_screen_change, self.screen.clone()));
            self.last_screen_change = Instant::now();
            self.guest.press_power_button()?;
        }
        Ok(())
    }

    fn answer_prompt(&mut self, console: &str, passphrases: &[&SecretText]) {
        let last = console.lines().last().unwrap_or_default().to_lowercase();
        let is_prompt = ["unlock disk", "enter passphrase"].iter().any(|prompt| last.contains(prompt));
        if !is_prompt || passphrases.is_empty() || console.len() == self.passphrase_input.0 {
            return;
        }
        let line = format!("{}\n", passphrases[self.passphrase_input.1 % passphrases.len()].expose());
        if connect(self.vm_dir, CONSOLE_SOCKET).is_ok_and(|mut keyboard| {
            keyboard.write_all(line.as_bytes()).map(|()| sleep(POLL_INTERVAL)).is_ok()
        }) {
            self.passphrase_input =
                (read_tail(&self.vm_dir.join(CONSOLE_FILE)).len(), self.passphrase_input.1 + 1);
        }
    }
}

/// The end of what a serial port has written to `file`, as plain lines.
pub(crate) fn read_tail(file: &Path) -> String {
    let mut bytes = Vec::new();
    // A port that has written nothing may have no file.
    let _ = File::open(file).and_then(|mut file| {
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    strip_control_sequences(&String::from_utf8_lossy(&bytes))
}

/// `text` without a terminal's control sequences, and without empty lines.
fn strip_control_sequences(text: &str) -> String {
    let (mut plain, mut chars) = (String::new(), text.chars());
    while let Some(ch) = chars.next() {
        match ch {
            '\x1b' if chars.next() == Some('[') => {
                // Treat a cursor movement as a line break.
                plain.extend((chars.find(|last| ('@'..='~').contains(last)) == Some('H')).then_some('\n'));
            }
            '\r' | '\n' => plain.push('\n'),
            _ => plain.extend((!ch.is_control()).then_some(ch)),
        }
    }
    plain.lines().map(str::trim_end).filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_prompt_on_a_living_machine_counts() {
        let consoles =
            ["web1 login: [5.1] late", "Last login: Mon", "web1 login:\nKernel panic - not syncing"];
        assert_eq!(consoles.map(super::has_login_prompt), [true, false, false]);
    }

    #[test]
    fn a_console_is_read_without_its_colours_and_moves() {
        let text =
            "\x1bc\x1b[2JGRUB\x1b[3;1HBooting\r\n\r\n[\x1b[0;32m  OK  \x1b[0m] Started\x07\r\nweb1 login: ";
        assert_eq!(super::strip_control_sequences(text), "GRUB\nBooting\n[  OK  ] Started\nweb1 login:\n");
    }
}
