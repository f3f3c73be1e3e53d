//! Lets a rebuilt machine continue the snapshots of the lost one.
//!
//! Its hardware has another id, so it would count as a second machine of that name, and the lost one as overdue. Only the
//! machine itself can read its ids, so the rebuild leaves a file in its state directory, which its first task reads.

use std::path::Path;

use engine::base::warnings;
use engine::repo::snapshot::{SnapshotMachine, machines};
use engine::sys::file::{read_bounded, remove_if_present};

/// The file in the state directory with the lost machine, as JSON.
pub const REBUILT_FILE: &str = "rebuilt-from";
const FILE_MAX_BYTES: u64 = 4096;

/// Takes the identity of the lost machine, if this one has just been rebuilt.
pub fn take_over_if_rebuilt(state_dir: &Path) {
    let file = state_dir.join(REBUILT_FILE);
    let bytes = read_bounded(&file, FILE_MAX_BYTES).unwrap_or_default();
    if let Ok(lost) = serde_json::from_slice::<SnapshotMachine>(&bytes) {
        let result = machines::take_over_identity(state_dir, &lost).and_then(|()| remove_if_present(&file));
        warnings::record(result, "this machine may count as a second one of its name");
    }
}
