//! This machine's record of the objects that have needed repair, for `status` and the monitors.

use std::path::{Path, PathBuf};

use engine::repo::read::wear::{COUNTED_DAYS, Wear};
use engine::sys::error::SysResult;
use engine::sys::file::{read_json, read_json_files, remove_if_present, write_json};
use engine::text::escape::shell;
use engine::text::format;
use serde::{Deserialize, Serialize};

use crate::health::kind::Kind;
use crate::health::picture::Problem;

const FOLDER: &str = "mended";
const FILE_MAX_BYTES: u64 = 16 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WearNote {
    /// The repository's title.
    pub repository: String,
    /// Its address, with a directory as an absolute path. The title does not identify a repository uniquely.
    pub place: String,
    /// The name of the disk, if disks are rotated.
    #[serde(skip)]
    pub disk: Option<String>,
    pub wear: Wear,
}

impl WearNote {
    pub fn load(state: &Path, repository: String, place: String) -> Self {
        let wear =
            read_json(&path(state, &place), FILE_MAX_BYTES).map(|note: Self| note.wear).unwrap_or_default();
        Self { repository, place, disk: None, wear }
    }

    /// All records. Damaged files are skipped.
    pub fn list(state: &Path) -> Vec<Self> {
        read_json_files(&state.join(FOLDER), FILE_MAX_BYTES)
    }

    pub fn save(&self, state: &Path) -> SysResult<()> {
        if self.wear.is_empty() {
            return remove_if_present(&path(state, &self.place)).map(drop);
        }
        write_json(&path(state, &self.place), self)
    }

    pub fn problem(&self) -> Option<Problem> {
        let count = format::counted(self.wear.len() as u64, "object has", "objects have");
        let text =
            format!("{} may be failing: {count} needed mending", self.disk.as_deref().unwrap_or("its disk"));
        let (text, command) = match self.wear.waiting().count() {
            0 => {
                (format!("{text} within {COUNTED_DAYS} days; replace the disk"), "lifeboat man parity".into())
            }
            waiting => (
                format!("{text}; not yet seen repaired: {waiting}"),
                format!("lifeboat repair --repo {}", shell(&self.repository)),
            ),
        };
        let occasion = Some(format!("{} {:?}", self.place, self.wear.newest()?));
        let occasion = occasion.filter(|_| self.wear.waiting().next().is_none());
        Some(Problem { occasion, ..Problem::new(&self.repository, text, command).of_kind(Kind::DiskFailing) })
    }
}

fn path(state: &Path, place: &str) -> PathBuf {
    state.join(FOLDER).join(format!("{}.json", &blake3::hash(place.as_bytes()).to_hex()[..16]))
}
