//! Basic types for all other layers: ids, sizes, limits, time, secrets, the monitor trait.
//!
//! Nothing here does input or output, or knows a file format.

pub mod budget;
pub(crate) mod buffer_pool;
pub mod check;
pub mod duration;
pub mod error_kind;
pub mod hex;
pub mod ids;
pub mod limits;
pub mod lru;
pub mod monitor;
pub mod order;
pub mod password;
pub mod period;
pub mod role;
pub mod secret;
pub mod size;
pub mod text_decode;
pub mod time;
pub mod warnings;
