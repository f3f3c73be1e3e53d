//! The messages between `lifeboat serve` and its client; docs/ssh.md describes them.
//!
//! Each is one line of JSON, followed by as many bytes as its `bytes` says. Fields that a reader does not know
//! are ignored, so the protocol can grow without a new version.

use std::io::{self, BufRead, Read as _};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::store::ssh::error::RemoteError;

pub const VERSION: u32 = 1;
/// Maximum line length, including the newline.
pub const LINE_MAX_BYTES: u64 = 8 << 10;

/// The client's first message.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClientHello {
    /// The versions that the client supports.
    pub lifeboat: Vec<u32>,
    /// The directory that the client expects, so that the server can reject a wrong address.
    pub path: String,
    #[serde(default)]
    pub create: bool,
}

/// The server's first message.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ServerHello {
    /// The protocol version in use.
    pub lifeboat: u32,
    /// Absent if everything is allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roles: Option<Vec<Role>>,
    /// Why the server closes the connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<RemoteError>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ServeOp {
    Create,
    Put,
    Get,
    Range,
    Stat,
    List,
    Delete,
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ServeRequest {
    /// Repeated in the reply; replies come in any order.
    pub id: u64,
    pub op: ServeOp,
    /// A key, or the prefix of a listing.
    pub key: String,
    #[serde(default)]
    pub bytes: u64,
    /// Where a range begins.
    #[serde(default)]
    pub start: u64,
    /// Where a range ends, or the size limit for a whole object.
    #[serde(default)]
    pub end: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ServeReply {
    pub id: u64,
    #[serde(default)]
    pub bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<RemoteError>,
    /// The server's file system cannot choose one of several racing creates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lax: bool,
}

/// The body of a reply to `stat` or `list` is an array of these: key, size and time.
pub type ListedObject = (String, u64, Option<Timestamp>);

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    // These types can always be serialised.
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

/// Parses a `line` that was read up to its newline or the length limit.
pub(crate) fn decode<T: DeserializeOwned>(line: &[u8]) -> io::Result<T> {
    let invalid = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
    match line.last() {
        Some(b'\n') => {
            serde_json::from_slice(line).map_err(|error| invalid(format!("invalid message: {error}")))
        }
        _ if line.len() as u64 >= LINE_MAX_BYTES => {
            Err(invalid(format!("a message is longer than {LINE_MAX_BYTES} bytes")))
        }
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

/// The next message; `None` at the end of the input.
pub fn read<T: DeserializeOwned>(input: &mut impl BufRead) -> io::Result<Option<T>> {
    let mut line = Vec::new();
    input.by_ref().take(LINE_MAX_BYTES).read_until(b'\n', &mut line)?;
    (!line.is_empty()).then(|| decode(&line)).transpose()
}
