//! Terminal detection, terminal width and passphrase prompts.

use std::fs::{File, OpenOptions};
use std::io::{self, IsTerminal as _, Read, Write as _};

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, Termios};
use zeroize::{Zeroize as _, Zeroizing};

use crate::base::secret::SecretText;
use crate::sys::error::{SysError, SysResult};
use crate::sys::signal::{SignalAwareReader, TERMINATED};
use crate::sys::status_line::suspend;

const PASSPHRASE_MAX_BYTES: usize = 4096;

pub fn stdout_is_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Whether the user can be prompted: this process is in the foreground of a terminal that it reads and writes.
pub fn is_interactive() -> bool {
    stderr_is_terminal() && is_in_foreground()
}

/// Whether this command was typed at a prompt, wherever its output goes. An interactive shell gives each
/// command line a process group; a script does not.
pub fn is_run_from_prompt() -> bool {
    is_in_foreground() && rustix::process::getpgrp() == rustix::process::getpid()
}

fn is_in_foreground() -> bool {
    rustix::termios::tcgetpgrp(io::stdin()).is_ok_and(|group| group == rustix::process::getpgrp())
}

pub fn stderr_is_terminal() -> bool {
    io::stderr().is_terminal()
}

/// Columns of the terminal at standard output, or else at standard error; `None` if there is none.
pub fn width_columns() -> Option<usize> {
    let columns_of = |size: rustix::io::Result<rustix::termios::Winsize>| {
        size.ok().map(|size| usize::from(size.ws_col)).filter(|columns| *columns > 0)
    };
    columns_of(rustix::termios::tcgetwinsize(io::stdout()))
        .or_else(|| columns_of(rustix::termios::tcgetwinsize(io::stderr())))
}

/// Columns and rows of the terminal at standard error; 80 by 24 if they are unknown.
pub fn stderr_size() -> (usize, usize) {
    let size =
        rustix::termios::tcgetwinsize(io::stderr()).ok().filter(|size| size.ws_col > 0 && size.ws_row > 0);
    size.map_or((80, 24), |size| (size.ws_col.into(), size.ws_row.into()))
}

/// Prompts on the controlling terminal, bypassing the standard streams, and reads a line without echo. Ctrl-C
/// returns an `Interrupted` error, and end of input an `UnexpectedEof` error.
pub fn read_passphrase(prompt: &str) -> SysResult<SecretText> {
    let failed = |error| SysError::new("read a passphrase from", *b"/dev/tty", error);
    let terminal = OpenOptions::new().read(true).write(true).open("/dev/tty").map_err(failed)?;
    suspend(|| read_without_echo(&terminal, prompt)).map_err(failed)
}

/// Prompts on the controlling terminal, bypassing the standard streams, and reads a line with echo.
pub fn read_answer(prompt: &str) -> SysResult<String> {
    let failed = |error| SysError::new("read an answer from", *b"/dev/tty", error);
    let terminal = OpenOptions::new().read(true).write(true).open("/dev/tty").map_err(failed)?;
    let reader = SignalAwareReader::new(&terminal).map_err(failed)?;
    let answer = suspend(|| (&terminal).write_all(prompt.as_bytes()).and_then(|()| read_line(reader)));
    Ok(answer.map_err(failed)?.expose().to_owned())
}

fn read_without_echo(terminal: &File, prompt: &str) -> io::Result<SecretText> {
    let mut out = terminal;
    // Dropped after the `EchoOff` guard, so that the terminal is restored before a signal ends the process.
    let mut reader = SignalAwareReader::new(terminal)?;
    // Turn echo off before prompting: the switch discards pending input, which could lose the answer.
    let echo_off = EchoOff::start(terminal)?;
    out.write_all(prompt.as_bytes())?;
    let line = read_line(&mut reader);
    drop(echo_off);
    out.write_all(b"\n")?;
    line
}

/// A guard that turns off echo and line buffering. Ctrl-C arrives as a byte rather than a signal, so that the
/// terminal is always restored.
struct EchoOff<'a> {
    terminal: &'a File,
    saved_modes: Termios,
}

impl<'a> EchoOff<'a> {
    fn start(terminal: &'a File) -> io::Result<Self> {
        let saved_modes = rustix::termios::tcgetattr(terminal)?;
        let mut modes = saved_modes.clone();
        modes.local_modes -= LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ICANON | LocalModes::ISIG;
        modes.special_codes[SpecialCodeIndex::VMIN] = 1;
        modes.special_codes[SpecialCodeIndex::VTIME] = 0;
        rustix::termios::tcsetattr(terminal, OptionalActions::Flush, &modes)?;
        Ok(Self { terminal, saved_modes })
    }
}

impl Drop for EchoOff<'_> {
    fn drop(&mut self) {
        // Fails only if the terminal is gone.
        let _ = rustix::termios::tcsetattr(self.terminal, OptionalActions::Drain, &self.saved_modes);
    }
}

/// Reads one line, handling backspace and Ctrl-U.
fn read_line(mut input: impl Read) -> io::Result<SecretText> {
    const INTERRUPT: u8 = 3;
    const END_OF_FILE: u8 = 4;
    const KILL_LINE: u8 = 21;
    let mut line = Zeroizing::new(Vec::with_capacity(PASSPHRASE_MAX_BYTES));
    let mut byte = [0];
    loop {
        match input.read(&mut byte) {
            Err(error) if error.kind() == TERMINATED => return Err(io::ErrorKind::Interrupted.into()),
            Ok(0) if line.is_empty() => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(0) => break,
            result => result?,
        };
        match byte[0] {
            b'\n' | b'\r' => break,
            END_OF_FILE if line.is_empty() => return Err(io::ErrorKind::UnexpectedEof.into()),
            END_OF_FILE => break,
            INTERRUPT => return Err(io::ErrorKind::Interrupted.into()),
            KILL_LINE => line.clear(),
            8 | 127 => while line.pop().is_some_and(|last| last & 0xc0 == 0x80) {},
            _ if line.len() == PASSPHRASE_MAX_BYTES => {
                return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is too long"));
            }
            other => line.push(other),
        }
        byte.zeroize();
    }
    match std::str::from_utf8(&line) {
        Ok(text) => Ok(SecretText::new(text.to_owned())),
        Err(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_edited_as_on_a_terminal() {
        let read = |bytes: &[u8]| read_line(bytes).map(|text| text.expose().to_owned());
        assert_eq!(read(b"secret\nmore").unwrap(), "secret");
        assert_eq!(read("sü\x7f\x08x\r".as_bytes()).unwrap(), "x");
        assert_eq!(read(b"wrong\x15right\x04").unwrap(), "right");
        assert_eq!(read(b"\n").unwrap(), "");
        assert_eq!(read(b"abc\x03").unwrap_err().kind(), io::ErrorKind::Interrupted);
        assert_eq!(read(b"").unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert_eq!(read(b"\x04").unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert!(read(&[b'x'; PASSPHRASE_MAX_BYTES + 1]).is_err());
        assert!(read(b"\xff\n").is_err());
    }
}
