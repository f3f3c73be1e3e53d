//! The only error type of this layer: the failed operation, its object, and the system's message.
//!
//! Paths are bytes. They are displayed losslessly, with control characters escaped for terminals and logs.

use std::fmt::Write as _;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use crate::base::error_kind::ErrorKind;

/// A failed operating system call.
#[derive(Debug, thiserror::Error)]
#[error("cannot {op} {}", show_path(.path))]
pub struct SysError {
    /// The operation, as a phrase to follow "cannot": "open", "set the owner of".
    pub op: &'static str,
    /// The path's bytes, or the name of something that is not a file.
    pub path: Vec<u8>,
    pub source: io::Error,
}

pub type SysResult<T> = Result<T, SysError>;

impl SysError {
    pub fn new(op: &'static str, path: impl Into<Vec<u8>>, source: impl Into<io::Error>) -> Self {
        Self { op, path: path.into(), source: source.into() }
    }

    pub fn at(op: &'static str, path: &Path, source: impl Into<io::Error>) -> Self {
        Self::new(op, path.as_os_str().as_bytes(), source)
    }

    pub fn kind(&self) -> ErrorKind {
        match self.source.kind() {
            io::ErrorKind::Interrupted => ErrorKind::Interrupted,
            _ => ErrorKind::Failed,
        }
    }

    pub fn io_kind(&self) -> io::ErrorKind {
        self.source.kind()
    }

    pub fn is_not_found(&self) -> bool {
        self.source.kind() == io::ErrorKind::NotFound
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.source.kind() == io::ErrorKind::PermissionDenied
    }

    /// Whether this process, or the system, has too many files open.
    pub(crate) fn is_out_of_descriptors(&self) -> bool {
        matches!(self.source.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
    }
}

/// Formats `path` for display. Control characters, backslashes and invalid UTF-8 are escaped as `\xNN`, `\n`,
/// `\t`, `\r` or `\\`, so that two different paths never look alike.
pub fn show_path(path: &[u8]) -> String {
    let mut escaped = String::with_capacity(path.len());
    for chunk in path.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\\' => escaped.push_str("\\\\"),
                '\n' => escaped.push_str("\\n"),
                '\r' => escaped.push_str("\\r"),
                '\t' => escaped.push_str("\\t"),
                _ if is_printable(character) => escaped.push(character),
                _ => {
                    let mut bytes = [0; 4];
                    push_hex(&mut escaped, character.encode_utf8(&mut bytes).as_bytes());
                }
            }
        }
        push_hex(&mut escaped, chunk.invalid());
    }
    escaped
}

/// Whether the character is neither a control character nor one that rearranges or hides the text around it.
pub fn is_printable(character: char) -> bool {
    const INVISIBLE: [std::ops::RangeInclusive<char>; 4] =
        ['\u{200b}'..='\u{200f}', '\u{2028}'..='\u{202e}', '\u{2060}'..='\u{2069}', '\u{feff}'..='\u{feff}'];
    let is_invisible = character == '\u{061c}' || INVISIBLE.iter().any(|range| range.contains(&character));
    !character.is_control() && !is_invisible
}

fn push_hex(escaped: &mut String, bytes: &[u8]) {
    for byte in bytes {
        // Writing to a String cannot fail.
        let _ = write!(escaped, "\\x{byte:02x}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_shown_without_loss_and_without_control_characters() {
        assert_eq!(show_path("/etc/süß".as_bytes()), "/etc/süß");
        assert_eq!(show_path(b"a\nb\x1b[31m\xff\\"), "a\\nb\\x1b[31m\\xff\\\\");
        assert_eq!(show_path("\u{202e}gpj.exe".as_bytes()), "\\xe2\\x80\\xaegpj.exe");
        assert_eq!(show_path(&[0xc3, 0x28]), "\\xc3(");
        assert_ne!(show_path(b"\xff"), show_path(b"\\xff"));
    }

    #[test]
    fn an_error_names_operation_and_path_and_leaves_the_cause_to_its_source() {
        let error = SysError::new("open", *b"/x\n", io::Error::from_raw_os_error(libc::ENOENT));
        assert_eq!(error.to_string(), "cannot open /x\\n");
        assert!(error.is_not_found() && error.kind() == ErrorKind::Failed);
        assert!(std::error::Error::source(&error).is_some());
    }
}
