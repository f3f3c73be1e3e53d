//! Remembers that this machine replaces a lost one.

use engine::sys::file::{atomic_write, create_private_dir};

use crate::Context;
use crate::exit::Failure;

/// Marker file in the state directory; see [`mark_recovered`].
pub const RECOVERED_MARKER: &str = "recovered";

/// Records that this machine's configuration may come from a lost one, whose repositories exist somewhere. A `lost_host` that
/// is recorded already stays, unless another is given.
pub fn mark_recovered(context: &Context, lost_host: Option<&str>) -> Result<(), Failure> {
    let state = context.state_dir()?;
    create_private_dir(&state)?;
    let host = lost_host.map(str::to_owned).or_else(|| recovered_host(context)).unwrap_or_default();
    Ok(atomic_write(&state.join(RECOVERED_MARKER), host.as_bytes())?)
}

/// The host whose configuration this machine has taken.
pub fn recovered_host(context: &Context) -> Option<String> {
    std::fs::read_to_string(context.state_dir().ok()?.join(RECOVERED_MARKER))
        .ok()
        .filter(|host| !host.is_empty())
}
