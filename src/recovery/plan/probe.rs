//! Declarative checks: conditions that must hold after a component has been restored.

use engine::sys::exact_path::ExactPath;
use machine::action::CommandLine;
use serde::{Deserialize, Serialize};

/// A check with its retry timeout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerifyStep {
    pub probe: VerifyProbe,
    /// The time limit for retries, in seconds.
    pub within_seconds: u64,
}

/// A condition that must hold after a restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(clippy::large_enum_variant)] // A plan has a handful, and most are commands.
pub enum VerifyProbe {
    /// A command succeeds, and its output has the expected text. Queries run in the database's client.
    Command {
        command: CommandLine,
        /// The exact output, ignoring surrounding whitespace.
        expect: Option<String>,
        contains: Option<String>,
    },
    /// A URL returns the expected response.
    Http {
        url: String,
        /// The expected status; `None` accepts any 2xx.
        status: Option<u16>,
        contains: Option<String>,
    },
    File {
        /// The path below the root.
        path: String,
        contains: Option<String>,
        min_bytes: Option<u64>,
    },
    /// Files match the snapshot byte for byte.
    Checksum {
        /// The paths to compare.
        paths: Vec<PathPair>,
        /// Paths to leave out, in gitignore syntax.
        exclude: Vec<String>,
    },
    Port {
        host: String,
        port: u16,
    },
}

/// A snapshot path paired with its restored location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PathPair {
    /// The path in the snapshot.
    pub from: ExactPath,
    /// The path below the target root.
    pub to: ExactPath,
}
