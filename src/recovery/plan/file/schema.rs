//! Every key of a plan file. Used for validation and for the manual page lifeboat-plan-file(5).

use engine::repo::snapshot::choose::name::SnapshotName;
use engine::sys::exact_path::ExactPath;
use support::schema::values::{validate_command, validate_pattern};
use support::schema::{
    PATTERNS_DESCRIPTION, SchemaField, TableVariant, ValueKind, deprecated_field, field, required, variant,
};

use crate::plan::file::model::{DiskName, SCHEMA};

/// A name that is used in ids and file names.
pub(crate) const NAME: ValueKind =
    ValueKind::Checked("a name in quotes: letters, digits, `.`, `_` and `-`", validate_name);
const PATH: ValueKind = ValueKind::Checked("an absolute path in quotes, without `..`", path);
const PATHS: ValueKind =
    ValueKind::CheckedList("a list of absolute paths, such as [\"/etc\", \"/home\"]", validate_stored_path);
const STORED_PATH: ValueKind =
    ValueKind::Checked("an absolute path in quotes, without `..`", validate_stored_path);
const EXCLUDES: ValueKind = ValueKind::CheckedList(PATTERNS_DESCRIPTION, validate_pattern);
const SNAPSHOT: ValueKind = ValueKind::Checked(
    "a snapshot in quotes, as on the command line: latest, latest@HOST/JOB, yesterday",
    validate_snapshot,
);
const DISK_NAME: ValueKind = ValueKind::Checked(
    "a disk in quotes: \"wwn:0x…\", \"serial:…\", \"path:/dev/disk/by-…\" or \"image:/FILE\"",
    validate_disk,
);
const DISKS: ValueKind = ValueKind::CheckedList(
    "a list of disks, such as [\"serial:S3Z9NX0M\", \"wwn:0x5002538e40a1b2c3\"]",
    validate_disk,
);
const COMMAND_LINE: ValueKind = ValueKind::Value(
    "a program with its arguments, such as [\"systemctl\", \"start\", \"app\"], or text for sh -c",
    validate_command,
);
const COMMANDS: ValueKind =
    ValueKind::Value("a list of commands, each a list of words or text for sh -c", |value| {
        let commands = value.as_array().ok_or(String::new())?;
        commands.iter().try_for_each(|one| validate_command(one.get_ref()))
    });

fn validate_name(text: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if text.len() <= 64 && !text.starts_with(['.', '-']) && text.chars().all(is_allowed) {
        return Ok(());
    }
    Err("a name may have at most 64 letters, digits, `.`, `_` and `-`, and must not begin with a dot or dash"
        .into())
}

fn path(text: &str) -> Result<(), String> {
    match text {
        _ if text.starts_with(['~', '$']) => {
            Err("`~` and `$HOME` are not allowed, because a plan must work for any user and machine; use the full path".into())
        }
        _ if !text.starts_with('/') => Err("it does not begin with a slash".into()),
        _ if text.contains('\0') || text.split('/').any(|name| name == "..") => {
            Err("it contains `..`".into())
        }
        _ => Ok(()),
    }
}

/// A path in a snapshot, which need not be UTF-8.
fn validate_stored_path(text: &str) -> Result<(), String> {
    path(&ExactPath::decode(text).to_string_lossy())
}

fn validate_snapshot(text: &str) -> Result<(), String> {
    text.parse::<SnapshotName>().map(drop)
}

fn validate_disk(text: &str) -> Result<(), String> {
    DiskName::parse(text).map(drop)
}

const ON_FAILURE: ValueKind = ValueKind::Word(&["halt", "continue", "retry"]);
const RETRIES: ValueKind = ValueKind::Integer(1, 1000);

pub const FILE: &[SchemaField] = &[
    required("schema", ValueKind::Word(&[SCHEMA]), "The version of this format."),
    required("name", NAME, "The plan's name."),
    field("snapshot", SNAPSHOT, "Which snapshot is restored (default: the newest of any host)."),
    field("rto", ValueKind::Duration, "The recovery time objective: how long the whole plan may take."),
    field("rpo", ValueKind::Duration, "The recovery point objective: how old the snapshot may be."),
    field("parallel", ValueKind::Integer(1, 64), "How many steps may run at once (default: 2)."),
    field("on_failure", ON_FAILURE, "What happens when a step fails. A component can override it."),
    field("retries", RETRIES, "How many times `retry` repeats a failed step (default: 3)."),
    field("retry_delay", ValueKind::Duration, "The delay before the first retry (default: 5s)."),
    field(
        "protect",
        DISKS,
        "Disks that are never written to, whatever else this file says. The disks with the running \
         system, the repository and the local state are always protected.",
    ),
    field("cleanup", COMMANDS, "Commands that run at the end, regardless of the result."),
    required("target", ValueKind::Table(TARGET), "Where to restore."),
    field("disk", ValueKind::List(DISK), "Maps each disk in the snapshot to a disk on this machine."),
    field("interface", ValueKind::List(INTERFACE), "Network interfaces that keep their original names."),
    field("component", ValueKind::Named(COMPONENT), "Components to restore, each with a unique name."),
];

const TARGET: &[SchemaField] = &[required("kind", ValueKind::Variant(TARGETS), "The kind of target.")];

const NETWORK: SchemaField = field(
    "network",
    ValueKind::Word(&["old", "present"]),
    "The network settings of the machine: the `old` ones of the snapshot, or those that this machine has at `present`. By \
     default it keeps the present ones only if the old ones conflict with them; see lifeboat-network(7).",
);

const TARGETS: &[TableVariant] = &[
    variant(
        "bare-metal",
        "Restore to empty disks, from a rescue system.",
        &[&[
            field(
                "root",
                PATH,
                "Where file systems are mounted during the restore (default: /mnt/lifeboat).",
            ),
            field(
                "room",
                ValueKind::Word(&["keep", "grow", "fit"]),
                "`grow` (the default) gives the additional space of a larger disk to the partition of `/`; \
                 `keep` leaves it unused; `fit` also shrinks partitions for a smaller disk, as far as their \
                 files fit.",
            ),
            field(
                "same_hardware",
                ValueKind::Bool,
                "The hardware is unchanged, so keep the initial RAM disk.",
            ),
            NETWORK,
            field("host_name", NAME, "A new host name for the restored machine."),
            field(
                "new_machine_id",
                ValueKind::Bool,
                "Generate a new machine id, for a clone of a running host.",
            ),
            field("new_ssh_host_keys", ValueKind::Bool, "Generate new SSH host keys, for a clone."),
        ]],
    ),
    variant(
        "running-system",
        "Restore to the running, freshly installed system.",
        &[&[field("root", PATH, "The system's root directory (default: /)."), NETWORK]],
    )
    .with_deprecated_name("converge"),
    variant(
        "sandbox",
        "Restore to an isolated directory that is removed at the end.",
        &[&[
            required("root", PATH, "A directory that does not exist yet, or is empty."),
            field("image", PATH, "An image file to create, with a file system that is mounted at `root`."),
            field("size", ValueKind::Size, "The size of that file system. Required with `image`."),
            field("keep", ValueKind::Bool, "Do not remove the sandbox at the end."),
        ]],
    ),
];

const INTERFACE: &[SchemaField] = &[
    required("name", ValueKind::Text, "The name in the snapshot, such as \"enp3s0\"."),
    required("mac", ValueKind::Text, "The MAC address of the local interface that gets this name."),
];

const DISK: &[SchemaField] = &[
    required("from", DISK_NAME, "The disk in the snapshot, by the identity that `plan init` wrote."),
    required(
        "to",
        DISK_NAME,
        "The disk on this machine, by an identity that matches exactly one disk, or `image:` and the path of an image file \
         to create.",
    ),
    field("size", ValueKind::Size, "The size of the image (default: the size of the original disk)."),
    field("wipe", ValueKind::Bool, "Overwrite existing data on the disk; otherwise it must be empty."),
];

const COMPONENT: &[SchemaField] = &[
    required("kind", ValueKind::Variant(COMPONENTS), "The kind of component."),
    field("needs", ValueKind::Names(&["component"]), "Components that must be restored and verified first."),
    field("group", NAME, "The component's group, used by --step, --from, --until and `order`."),
    field(
        "order",
        ValueKind::Integer(-1000, 1000),
        "The component's position in its group. It runs after all members with a lower `order`.",
    ),
    field("snapshot", SNAPSHOT, "The snapshot for this component, if different from the plan's."),
    field(
        "rto",
        ValueKind::Duration,
        "The component's restore deadline, measured from the start of the run.",
    ),
    field("rpo", ValueKind::Duration, "The maximum age of the component's snapshot."),
    field(
        "on_failure",
        ON_FAILURE,
        "`halt` (the default): no new step starts. `continue`: dependent components are skipped, the \
         others run. `retry`: the step is retried, and the run halts if it still fails.",
    ),
    field("retries", RETRIES, "How many times `retry` repeats a failed step."),
    field("retry_delay", ValueKind::Duration, "The delay before the first retry."),
    field("time_limit", ValueKind::Duration, "The timeout for each of its commands (default: unlimited)."),
    field("verify", ValueKind::List(VERIFY), "Checks that must succeed afterwards."),
    field(
        "cleanup",
        COMMANDS,
        "Commands that run at the end if the component was started, even if it failed.",
    ),
];

const COMPONENTS: &[TableVariant] = &[
    variant("disks", "Partitions, arrays, volumes and encryption.", &[]),
    variant("file-systems", "File systems, created and mounted.", &[]),
    variant("files", "Files from the snapshot.", &[FILES]),
    variant("packages", "Installed packages.", &[SELECTION, OBSOLETE]),
    variant("users", "Users and groups.", &[SELECTION, OBSOLETE]),
    variant("services", "Enabled services.", &[SELECTION, OBSOLETE]),
    variant("databases", "Dumps, loaded into their servers.", &[DATABASES]),
    variant(
        "containers",
        "Containers.",
        &[
            SELECTION,
            &[field("method", NAME, "The program that pulls images (default: the captured engine).")],
        ],
    ),
    variant("boot", "The boot loader and the initial RAM disk.", &[]),
    variant("command", "A command of your own.", &[COMMAND]),
];

const FILES: &[SchemaField] = &[
    field(
        "paths",
        PATHS,
        "Snapshot paths to restore to their original locations below the root. A path that is not \
         UTF-8 is written as 'escaped:/srv/B\\xfcro'.",
    ),
    field("from", STORED_PATH, "A directory whose contents are restored to `to`, instead of `paths`."),
    field("to", PATH, "The destination under the root (default: the root itself)."),
    field("exclude", EXCLUDES, "Patterns of files to exclude, in the same syntax as for a backup."),
    field(
        "overwrite",
        ValueKind::Word(&["never", "if-changed", "always"]),
        "What happens to existing files. The default is `if-changed`, after a confirmation if no snapshot has their contents.",
    ),
    field("delete", ValueKind::Bool, "Remove files that are not in the snapshot."),
    field(
        "owners",
        ValueKind::Word(&["by-name", "numeric", "none"]),
        "How file owners are restored (default: `by-name`).",
    ),
    field("untrusted", ValueKind::Bool, "Skip device nodes, setuid and setgid bits and file capabilities."),
    field(
        "allow_devices",
        ValueKind::Bool,
        "Create device nodes (default: true, unless the snapshot's key was removed).",
    ),
    field(
        "allow_setuid",
        ValueKind::Bool,
        "Keep setuid and setgid bits and file capabilities (default: true, unless the snapshot's key was removed).",
    ),
    field("read_back", ValueKind::Bool, "Read every file back and compare it with the snapshot."),
];

const OBSOLETE: &[SchemaField] = &[deprecated_field("method", NAME)];

const SELECTION: &[SchemaField] = &[
    field("only", ValueKind::Texts, "Only these names (default: all)."),
    field(
        "exclude",
        ValueKind::Texts,
        "Names to exclude. A dependency or restored files may still add them.",
    ),
];

const DATABASES: &[SchemaField] = &[
    field("only", ValueKind::Texts, "Only these dumps, as NAME or JOB/NAME (default: all)."),
    field("exclude", ValueKind::Texts, "Names of dumps to exclude."),
    field(
        "method",
        ValueKind::Word(&["keep", "replace"]),
        "`keep` (the default): fail if a database already exists. `replace`: replace it, which is always \
         allowed in a sandbox. A dump of engine `command` is loaded only with `replace`.",
    ),
    field("databases", ValueKind::Texts, "Only these databases of each dump (default: all)."),
    field(
        "as",
        ValueKind::Text,
        "Load the single selected database under this name, alongside the live one.",
    ),
    field("tables", ValueKind::Texts, "Only these tables of the single selected database (default: all)."),
    field(
        "accept",
        ValueKind::Bool,
        "Keep a database that loaded with known errors; the run is then partial.",
    ),
    field(
        "at",
        ValueKind::Text,
        "Recover databases with `point_in_time` to this time, to `latest`, `random`, a position in the log or a \
         restore point. The target must be later than the snapshot, and is resolved when the plan is built.",
    ),
    field("timeline", ValueKind::Integer(1, 4_294_967_295), "With `at`: the timeline to follow."),
    field("to", PATH, "The data directory for a base backup (default with `at`: the original one)."),
    field(
        "map",
        ValueKind::Map,
        "For a base backup: other directories for `pg_wal`, and for tablespaces by name or location.",
    ),
    field(
        "settings",
        ValueKind::Map,
        "For a base backup: PostgreSQL settings for WAL replay and for the recovered cluster.",
    ),
    field("bin_dir", PATH, "The directory of a sandbox server's programs, if not in a standard location."),
    field(
        "run_as",
        NAME,
        "The user that runs a sandbox's servers (default: `postgres`, `mysql` or `nobody`).",
    ),
];

const COMMAND: &[SchemaField] = &[
    required("run", COMMAND_LINE, "The command."),
    field(
        "check",
        COMMAND_LINE,
        "A command that succeeds if the work is already done: `run` is then skipped. With it, `run` can be \
         repeated after an interruption.",
    ),
    field(
        "repeat",
        ValueKind::Bool,
        "Repeat the command if a crash left its result unknown (default: false).",
    ),
    field(
        "volatile",
        ValueKind::Bool,
        "The command's effect ends with the session, like a server started in a sandbox. A resumed run that \
         depends on the command runs it again, unless its check succeeds (default: false).",
    ),
    field("inside", ValueKind::Bool, "Run the command in a chroot of the target root (default: false)."),
    field("input", PATH, "A file in the snapshot that the command reads as standard input."),
    field(
        "secret",
        NAME,
        "The name of a secret that the command reads as standard input, without a newline. Pass the value with \
         `plan apply --secret NAME=FILE`, or type it at the terminal. The plan, its journal and its records \
         contain only the name.",
    ),
    field(
        "environment",
        ValueKind::Map,
        "Environment variables. Do not put secrets here: they are stored in the plan.",
    ),
    field("user", NAME, "The user that runs the command (default: the one that runs lifeboat)."),
];

const VERIFY: &[SchemaField] = &[
    required("kind", ValueKind::Variant(CHECKS), "The kind of check."),
    field("within", ValueKind::Duration, "How long to retry until the check succeeds (default: no retry)."),
];

const CONTAINS: SchemaField =
    field("contains", ValueKind::Text, "Text that the output, response or file must contain.");
const EXPECT: SchemaField =
    field("expect", ValueKind::Text, "The exact output, ignoring leading and trailing whitespace.");
const INSIDE: SchemaField =
    field("inside", ValueKind::Bool, "Run the command in a chroot of the target root.");

const CHECKS: &[TableVariant] = &[
    variant(
        "sql",
        "A SQL query succeeds.",
        &[&[
            required("engine", ValueKind::Word(&["postgres", "mysql", "mariadb", "sqlite"]), "The engine."),
            required("query", ValueKind::Text, "The query."),
            EXPECT,
            CONTAINS,
            INSIDE,
            field("database", ValueKind::Text, "The database's name, or the SQLite file below the root."),
            field("dump", ValueKind::Text, "The dump whose server is queried, if a sandbox has several."),
            field("host", ValueKind::Text, "The server to query, if not the dump's own; a path is a socket."),
            field("port", ValueKind::Integer(1, 65535), "That server's port."),
            field("user", ValueKind::Text, "The database user (default: the server's superuser)."),
        ]],
    ),
    variant(
        "http",
        "A URL answers.",
        &[&[
            required("url", ValueKind::Text, "The URL."),
            field(
                "status",
                ValueKind::Integer(100, 599),
                "The expected status (default: any from 200 to 299).",
            ),
            CONTAINS,
        ]],
    ),
    variant(
        "command",
        "A program succeeds.",
        &[&[required("run", COMMAND_LINE, "The command."), EXPECT, CONTAINS, INSIDE]],
    ),
    variant(
        "file",
        "A file exists.",
        &[&[
            required("path", PATH, "The file, below the root."),
            CONTAINS,
            field("min_size", ValueKind::Size, "The minimum file size."),
        ]],
    ),
    variant(
        "checksum",
        "Files are the same as in the snapshot.",
        &[&[field("path", PATH, "Only files below this path.")]],
    ),
    variant(
        "port",
        "A TCP port accepts connections.",
        &[&[
            required("port", ValueKind::Integer(1, 65535), "The port."),
            field("host", ValueKind::Text, "The host (default: 127.0.0.1)."),
        ]],
    ),
    variant(
        "unit",
        "A systemd unit is active, or enabled if the restored system is not running.",
        &[&[required("unit", ValueKind::Text, "The unit's name.")]],
    ),
];
