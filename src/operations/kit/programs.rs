//! The executables that a kit carries for other CPU architectures, as `lifeboat-PROCESSOR`.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::sys::error::SysError;
use engine::sys::file::read_bounded;
use engine::text::escape;

use crate::kit::{KIT_DIR, PROGRAM, RCLONE_PROGRAM, SCHEMA};

const PROGRAM_MAX_BYTES: u64 = 512 << 20;
/// ELF `e_machine` values, with the names that `uname -m` prints.
const ARCHITECTURES: [(u8, &str); 2] = [(62, "x86_64"), (183, "aarch64")];

pub(crate) type ForeignExecutables = BTreeMap<&'static str, Vec<u8>>;

/// The archive path of the program for `arch`.
pub(crate) fn path_of(arch: &str) -> String {
    format!("{KIT_DIR}/{PROGRAM}-{arch}")
}

/// The `paths` executables, plus those for further architectures from the previous kit.
pub(crate) fn gather(paths: &[PathBuf], previous_kit: Option<&Path>) -> Result<ForeignExecutables, Failure> {
    let previous_programs =
        previous_kit.map(|kit| read_from_kit(kit).map_err(|error| SysError::at("read", kit, error)));
    let mut programs = previous_programs.transpose()?.unwrap_or_default();
    for path in paths {
        let program = read_bounded(path, PROGRAM_MAX_BYTES)
            .map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
        let reads_kits = || program.windows(SCHEMA.len()).any(|text| text == SCHEMA.as_bytes());
        let Some(arch) = architecture_of(&program).filter(|processor| *processor != ARCH && reads_kits())
        else {
            let text = format!(
                "{} is not a Lifeboat executable for an architecture other than {ARCH}",
                escape::path(path)
            );
            return Err(Failure::usage(text)
                .hint("unpack the release archive for that architecture, and specify its bin/lifeboat"));
        };
        programs.insert(arch, program);
    }
    Ok(programs)
}

fn read_from_kit(kit: &Path) -> io::Result<ForeignExecutables> {
    let mut programs = ForeignExecutables::new();
    for entry in tar::Archive::new(File::open(kit)?).entries_with_seek()? {
        let (mut entry, mut program) = (entry?, Vec::new());
        if entry.path()?.ends_with(RCLONE_PROGRAM) {
            continue;
        }
        entry.by_ref().take(20).read_to_end(&mut program)?;
        if let Some(arch) = architecture_of(&program).filter(|processor| *processor != ARCH) {
            entry.take(PROGRAM_MAX_BYTES).read_to_end(&mut program)?;
            programs.insert(arch, program);
        }
    }
    Ok(programs)
}

fn architecture_of(program: &[u8]) -> Option<&'static str> {
    let machine = program.get(18..20).filter(|_| program.starts_with(b"\x7fELF"))?;
    ARCHITECTURES.iter().find(|(number, _)| machine == [*number, 0]).map(|(_, name)| *name)
}
