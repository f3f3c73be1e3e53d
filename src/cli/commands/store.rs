//! `lifeboat store`: tests a store, and prints the access policies and the lifecycle rules that a bucket needs.

mod iam;
mod lifecycle;
mod policy;
mod probe;

use config::values::parse_host;
use context::Context;
use context::exit::CommandResult;
use engine::base::role::Role;
use engine::store::s3::vendor::S3Vendor;

use crate::cli::commands::key::ROLES;
use crate::cli::values::Choices;
use crate::cli::values::one_of;

const SERVERS: &Choices<S3Vendor> = &[
    ("amazon", S3Vendor::Amazon, "A policy for an IAM user or role"),
    ("minio", S3Vendor::Minio, "A policy for `mc admin policy`"),
    ("ceph", S3Vendor::Ceph, "The bucket's policy, with the user added; needs the owner's access key"),
];

/// Commands for stores.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum StoreCommand {
    /// Test whether a store is safe for a repository
    ///
    /// Writes a few objects below `probe/` in the store, and removes them again. Tests that new objects can be read
    /// and listed immediately, that ranged reads are exact, and that creating an existing name fails. For an S3 server,
    /// it also tests optional features: upload checksums, batch deletes, restoring and deleting versions, and Object
    /// Lock. If objects can be locked, it locks one for a minute, renews the lock, and tries to delete and unlock it; a
    /// hidden version may remain for that minute. Exits with status 1 if a repository would not be safe in the store.
    #[command(after_help = examples! {
        "lifeboat store probe 's3://bucket/prefix?endpoint=https://s3.example.com'":
            "Can a repository be kept there? Nothing is left behind.",
        "lifeboat store probe --repo offsite": "The same for a configured repository.",
    })]
    Probe(ProbeArgs),

    /// Print the policy that a role needs, for the bucket's kind of server
    ///
    /// A writer can add its own host's backups, and delete nothing. A maintainer can also delete unneeded data. A
    /// restorer can do everything that a machine configured by `setup` does, but cannot destroy versions. Instructions
    /// for attaching the policy, and what the server cannot enforce, are printed to standard error; see
    /// lifeboat-stores(7).
    ///
    /// With ?lock=MODE in the URL, or `lock` in the configuration, it also grants what locking needs,
    /// and denies what would undo it. Objects encrypted with a KMS key also need kms:GenerateDataKey and
    /// kms:Decrypt on that key.
    #[command(after_help = examples! {
        "lifeboat store policy --role writer --host web1 --bucket backups --prefix prod":
            "The permissions that this backup host needs: it can delete only its own sessions.",
        "lifeboat store policy --role writer --host web1 's3://backups/prod?lock=compliance&lock-for=30d'":
            "The same with Object Lock: it may lock for at most 30 days, and unlock nothing.",
        "lifeboat store policy --role restorer s3://backups/prod":
            "The permissions for the machine that `setup` has configured, and for its kit.",
    })]
    Policy(PolicyArgs),

    Lifecycle(lifecycle::Args),
}

#[derive(Clone, Debug, clap::Args)]
pub struct ProbeArgs {
    /// The store: a directory, or an s3://, sftp://, ssh:// or rclone: address (default: the repository given by --repo)
    #[arg(value_name = "URL")]
    pub url: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PolicyArgs {
    /// The role
    #[arg(long, value_name = "ROLE", value_parser = one_of(ROLES))]
    pub role: Role,

    /// The host of a writer's key: it writes its own snapshots only, and reads its own key slot
    ///
    /// The slot's label must be the host's name, as set by `lifeboat key add --host`.
    #[arg(long, value_name = "NAME", value_parser = parse_host, required_if_eq("role", "writer"))]
    pub host: Option<String>,

    /// The store as an s3:// URL (default: the repository given by --repo)
    #[arg(value_name = "URL", conflicts_with = "bucket")]
    pub url: Option<String>,

    /// The bucket, instead of a URL
    #[arg(long, value_name = "BUCKET")]
    pub bucket: Option<String>,

    /// The repository's key prefix in that bucket
    #[arg(long, value_name = "PREFIX", requires = "bucket")]
    pub prefix: Option<String>,

    /// The kind of server (default: Amazon without an endpoint, otherwise detected from the server's response)
    #[arg(long, value_name = "KIND", value_parser = one_of(SERVERS))]
    pub server: Option<S3Vendor>,

    /// The user on the server who gets the permissions (default: the name of the host, or of the role)
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,

    /// The AWS partition: aws, aws-cn or aws-us-gov
    #[arg(long, value_name = "NAME", default_value = "aws", value_parser = ["aws", "aws-cn", "aws-us-gov"])]
    pub partition: String,

    /// Has no effect
    #[arg(long, hide = true)]
    pub time_based: bool,
}

pub(crate) fn run(command: &StoreCommand, context: &Context) -> CommandResult {
    match command {
        StoreCommand::Probe(args) => probe::run(args, context),
        StoreCommand::Policy(args) => policy::run(args, context),
        StoreCommand::Lifecycle(args) => lifecycle::run(args, context),
    }
}
