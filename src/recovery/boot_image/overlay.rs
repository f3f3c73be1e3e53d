//! Files that are added to a rescue system: the kernel unpacks every archive in an initial RAM disk, one over the other.
//!
//! The format is cpio's "newc", as in the kernel's Documentation/driver-api/early-userspace/buffer-format.rst.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

use engine::sys::error::SysResult;
use engine::sys::file::atomic_write_with;
use zeroize::Zeroizing;

const ALIGN_BYTES: usize = 4;

#[derive(Default)]
pub struct InitrdOverlay(Zeroizing<Vec<u8>>);

impl InitrdOverlay {
    pub fn directory(&mut self, path: &str) {
        self.add(path, 0o040_700, b"");
    }

    /// Adds a file that only root can read and execute. Its directory must exist.
    pub fn add_file(&mut self, path: &str, contents: impl AsRef<[u8]>) {
        self.add(path, 0o100_700, contents.as_ref());
    }

    fn add(&mut self, path: &str, mode: usize, contents: &[u8]) {
        let fields = [0, mode, 0, 0, 1, 0, contents.len(), 0, 0, 0, 0, path.len() + 1, 0];
        let header = format!("070701{}{path}\0", fields.map(|field| format!("{field:08x}")).concat());
        for part in [header.as_bytes(), contents] {
            self.0.extend(part);
            let end = self.0.len().next_multiple_of(ALIGN_BYTES);
            self.0.resize(end, 0);
        }
    }

    /// Writes `initrd`, followed by these files, to `combined`.
    pub(crate) fn append_to(&self, initrd: &Path, combined: &Path) -> SysResult<()> {
        let mut trailer = Self::default();
        trailer.add("TRAILER!!!", 0, b"");
        atomic_write_with(combined, |file| {
            let length = io::copy(&mut File::open(initrd)?, file)? as usize;
            [&[0; ALIGN_BYTES][length % ALIGN_BYTES..], &self.0, &trailer.0]
                .into_iter()
                .try_for_each(|part| file.write_all(part))
        })
    }
}
