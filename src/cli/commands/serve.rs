//! `lifeboat serve`: the server's end of an `ssh://` address.

use std::fs::File;
use std::io::{self, BufReader};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::PathBuf;

use config::values::{parse_host, parse_size};
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::keys::permissions;
use engine::store::serve::access::AccessPolicy;
use engine::store::serve::quota::HostQuota;
use engine::store::serve::server::StoreServer;

use crate::cli::values::{Choices, one_of};

const SERVE_ROLES: &Choices<Option<Role>> = &[
    ("writer", Some(Role::Writer), "Adds this host's snapshots; cannot delete, replace or hide anything"),
    ("maintainer", Some(Role::Maintainer), "Also reads everything, forgets and prunes"),
    ("restorer", Some(Role::Restorer), "Reads everything and manages keys; cannot delete data"),
    ("all", None, "Full access, as required by `repair` and an administrator's machine"),
];

/// Serve a repository to hosts that log in over SSH
///
/// Runs on the server as the forced command of a key in authorized_keys, and serves Lifeboat clients that use
/// an ssh:// address. It restricts that key to the permissions of a role, the same permissions that `lifeboat
/// store policy` prints for a bucket. It needs no repository key and no configuration. See `lifeboat man ssh`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat serve --role writer --host web1 --quota 500G /srv/backups":
        "The command for a host's key: an attacker on web1 cannot damage stored data.",
    "lifeboat serve --role all /srv/backups": "The command for an administrator's key.",
})]
pub struct Args {
    /// The role of this key; repeat the option to combine roles
    #[arg(long, value_name = "ROLE", required = true, value_parser = one_of(SERVE_ROLES))]
    pub role: Vec<ServeRole>,

    /// The host whose key this is; a writer adds snapshots under this name only
    #[arg(long, value_name = "NAME", value_parser = parse_host, required_if_eq("role", "writer"))]
    pub host: Option<String>,

    /// Limit the total size of the data that this host has added and that is still stored
    #[arg(long, value_name = "SIZE", value_parser = parse_size, requires = "host")]
    pub quota: Option<u64>,

    /// Reject objects larger than this; each object is buffered in memory until it is complete
    #[arg(long, value_name = "SIZE", value_parser = parse_size, default_value = "256M")]
    pub object_max: u64,

    /// The repository's directory; the client's address must specify the same directory
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
}

/// A role, or `None` for unrestricted access.
type ServeRole = Option<Role>;

pub(crate) fn run(args: &Args) -> CommandResult {
    let roles: Option<Vec<Role>> = args.role.iter().copied().collect();
    let host = args.host.clone().unwrap_or_default();
    let grants = roles.iter().flatten().flat_map(|role| permissions::grants(*role, &host)).collect();
    let service = StoreServer {
        directory: args.directory.clone(),
        access: AccessPolicy { roles, grants, object_max_bytes: args.object_max },
        quota: args.quota.map(|bytes| HostQuota { host, limit_bytes: bytes }),
    };
    // The standard streams would buffer by lines.
    let unbuffered = |stream: BorrowedFd<'_>| stream.try_clone_to_owned().map(File::from);
    let served = unbuffered(io::stdin().as_fd())
        .and_then(|input| service.serve(BufReader::new(input), unbuffered(io::stdout().as_fd())?));
    served.map_err(|error| Failure::new(ErrorKind::Failed, format!("cannot serve this client: {error}")))?;
    Ok(CommandOutcome::Done)
}
