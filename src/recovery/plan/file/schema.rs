//! Every key of a plan file. Used for validation and for the manual page lifeboat-plan-file(5).

use engine::repo::snapshot::choose::name::SnapshotName;
use engine::sys::exact_path::ExactPath;
use support::schema::values::{command, pattern};
use support::schema::{PATTERNS, SchemaField, TableVariant, ValueKind, field, former, required, variant};

use crate::plan::file::model::{DiskName, SCHEMA};

/// A name that is used in ids and file names.
pub(crate) const NAME: ValueKind =
    ValueKind::Checked("a name in quotes: letters, digits, `.`, `_` and `-`", name);
const PATH: ValueKind = ValueKind::Checked("an absolute path in quotes, without `..`", path);
const PATHS: ValueKind =
    ValueKind::CheckedList("a list of absolute paths, such as [\"/etc\", \"/home\"]", stored_path);
const STORED_PATH: ValueKind = ValueKind::Checked("an absolute path in quotes, without `..`", stored_path);
const EXCLUDES: ValueKind = ValueKind::CheckedList(PATTERNS, pattern);
const SNAPSHOT: ValueKind = ValueKind::Checked(
    "a snapshot in quotes, as on the command line: latest, latest@HOST/JOB, yesterday",
    snapshot,
);
const DISK_NAME: ValueKind = ValueKind::Checked(
    "a disk in quotes: \"wwn:0x…\", \"serial:…\", \"path:/dev/disk/by-…\" or \"image:/FILE\"",
    disk,
);
const DISKS: ValueKind = ValueKind::CheckedList(
    "a list of disks, such as [\"serial:S3Z9NX0M\", \"wwn:0x5002538e40a1b2c3\"]",
    disk,
);
const COMMAND_LINE: ValueKind = ValueKind::Value(
    "a program with its arguments, such as [\"systemctl\", \"start\", \"app\"], or text for sh -c",
    command,
);
const COMMANDS: ValueKind =
    ValueKind::Value("a list of commands, each a list of words or text for sh -c", |value| {
        let commands = value.as_array().ok_or(String::new())?;
        commands.iter().try_for_each(|one| command(one.get_ref()))
    });

fn name(text: &str) -> Result<(), String> {
    let fits = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if text.len() <= 64 && !text.starts_with(['.', '-']) && text.chars().all(fits) {
        return Ok(());
    }
    Err("a name has at most 64 letters, digits, `.`, `_` and `-`, and does not begin with a dot or dash"
        .into())
}

fn path(text: &str) -> Result<(), String> {
    match text {
        _ if text.starts_with(['~', '$']) => {
            Err("a plan is for any user and machine, so it has no `~` or `$HOME`; write out the path".into())
        }
        _ if !text.starts_with('/') => Err("it does not begin with a slash".into()),
        _ if text.contains('\0') || text.split('/').any(|name| name == "..") => {
            Err("it contains `..`".into())
        }
        _ => Ok(()),
    }
}

/// A path in a snapshot, which need not be UTF-8.
fn stored_path(text: &str) -> Result<(), String> {
    path(&ExactPath::decode(text).to_string_lossy())
}

fn snapshot(text: &str) -> Result<(), String> {
    text.parse::<SnapshotName>().map(drop)
}

fn disk(text: &str) -> Result<(), String> {
    DiskName::parse(text).map(drop)
}

const ON_FAILURE: ValueKind = ValueKind::Word(&["halt", "continue", "retry"]);
const RETRIES: ValueKind = ValueKind::Integer(1, 1000);

pub const FILE: &[SchemaField] = &[
    required("schema", ValueKind::Word(&[SCHEMA]), "The version of this format."),
    required("name", NAME, "The plan's name."),
    field("snapshot", SNAPSHOT, "Which snapshot is restored (default: the newest of any host)."),
    field("rto", ValueKind::Duration, "The recovery time objective: how long the whole may take."),
    field("rpo", ValueKind::Duration, "The recovery point objective: how old the snapshot may be."),
    field("parallel", ValueKind::Integer(1, 64), "How many steps may run at once (default: 2)."),
    field("on_failure", ON_FAILURE, "The effect of a failed step, unless its component says otherwise."),
    field("retries", RETRIES, "How often `retry` tries again (default: 3 times)."),
    field("retry_delay", ValueKind::Duration, "How long `retry` waits first (default: 5s)."),
    field(
        "protect",
        DISKS,
        "Disks that are never written to, whatever else this file says. The disks with the running \
         system, the repository and the local state are always protected.",
    ),
    field("cleanup", COMMANDS, "Commands that run at the end, whatever the result."),
    required("target", ValueKind::Table(TARGET), "Where to restore."),
    field("disk", ValueKind::List(DISK), "Which disk here replaces which disk of the snapshot."),
    field("interface", ValueKind::List(INTERFACE), "Network interfaces that keep their captured names here."),
    field("component", ValueKind::Named(COMPONENT), "Components to restore, each with a unique name."),
];

const TARGET: &[SchemaField] = &[required("kind", ValueKind::Variant(TARGETS), "The kind of target.")];

const TARGETS: &[TableVariant] = &[
    variant(
        "bare-metal",
        "To empty disks, from a rescue system.",
        &[&[
            field("root", PATH, "Where file systems are mounted meanwhile (default: /mnt/lifeboat)."),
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
                "It runs on the same hardware: the initial RAM disk is kept.",
            ),
            field("host_name", NAME, "Another host name."),
            field("new_machine_id", ValueKind::Bool, "A new machine id, for a copy beside the original."),
            field("new_ssh_host_keys", ValueKind::Bool, "New SSH host keys, for such a copy."),
        ]],
    ),
    variant(
        "running-system",
        "To the running, freshly installed system.",
        &[&[field("root", PATH, "Its root (default: /).")]],
    )
    .formerly("converge"),
    variant(
        "sandbox",
        "To a separate place that is removed at the end.",
        &[&[
            required("root", PATH, "A directory that does not exist yet, or is empty."),
            field("image", PATH, "An image file to create, with a file system that is mounted at `root`."),
            field("size", ValueKind::Size, "The size of that file system. Required with `image`."),
            field("keep", ValueKind::Bool, "Leave the sandbox there at the end."),
        ]],
    ),
];

const INTERFACE: &[SchemaField] = &[
    required("name", ValueKind::Text, "The name in the snapshot, such as \"enp3s0\"."),
    required("mac", ValueKind::Text, "The hardware address of the interface here that gets this name."),
];

const DISK: &[SchemaField] = &[
    required("from", DISK_NAME, "The disk of the snapshot, by the identity that `plan init` wrote."),
    required(
        "to",
        DISK_NAME,
        "The disk here, by an identity that exactly one disk has, or `image:` and the path of an image file \
         to create.",
    ),
    field("size", ValueKind::Size, "How large such an image is (default: as large as the captured disk)."),
    field("wipe", ValueKind::Bool, "Overwrite old data on it; without this, only an empty disk is used."),
];

const COMPONENT: &[SchemaField] = &[
    required("kind", ValueKind::Variant(COMPONENTS), "The kind."),
    field("needs", ValueKind::Names(&["component"]), "Components that must be restored and verified first."),
    field("group", NAME, "The group it belongs to: for --step, --from and --until, and for `order`."),
    field(
        "order",
        ValueKind::Integer(-1000, 1000),
        "Its place in its group: it waits for all with a lower one.",
    ),
    field("snapshot", SNAPSHOT, "The snapshot to restore it from, if it is a different one."),
    field("rto", ValueKind::Duration, "The time by which it must be restored, from the start of the run."),
    field("rpo", ValueKind::Duration, "How old its snapshot may be."),
    field(
        "on_failure",
        ON_FAILURE,
        "`halt` (the default): no new step starts. `continue`: components that need it are skipped, the \
         others run. `retry`: it is tried again, then `halt`.",
    ),
    field("retries", RETRIES, "How often `retry` tries again."),
    field("retry_delay", ValueKind::Duration, "How long `retry` waits first."),
    field("time_limit", ValueKind::Duration, "How long each of its commands may take (default: unlimited)."),
    field("verify", ValueKind::List(VERIFY), "Checks that must succeed afterwards."),
    field("cleanup", COMMANDS, "Commands that run at the end if it was started, whatever the result."),
];

const COMPONENTS: &[TableVariant] = &[
    variant("disks", "Partitions, arrays, volumes and encryption.", &[]),
    variant("file-systems", "File systems, made and mounted.", &[]),
    variant("files", "Files of the snapshot.", &[FILES]),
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
        "Paths of the snapshot to restore to their original places below the root. One that is not \
         UTF-8 is written as 'escaped:/srv/B\\xfcro'.",
    ),
    field("from", STORED_PATH, "A directory whose contents are restored to `to`, instead of `paths`."),
    field("to", PATH, "The destination under the root (default: the root itself)."),
    field("exclude", EXCLUDES, "Files to leave out, by patterns as in a backup."),
    field(
        "overwrite",
        ValueKind::Word(&["never", "if-changed", "always"]),
        "What happens to existing files (default: `if-changed`).",
    ),
    field("delete", ValueKind::Bool, "Remove files that the snapshot does not have."),
    field(
        "owners",
        ValueKind::Word(&["by-name", "numeric", "none"]),
        "Owners of files (default: `by-name`).",
    ),
    field("untrusted", ValueKind::Bool, "Leave out devices, setuid and setgid bits and file capabilities."),
    field(
        "allow_devices",
        ValueKind::Bool,
        "Make device nodes (default: unless the snapshot's key was removed).",
    ),
    field(
        "allow_setuid",
        ValueKind::Bool,
        "Keep setuid and setgid bits and file capabilities (default: unless the snapshot's key was removed).",
    ),
    field("read_back", ValueKind::Bool, "Read every file back and compare it with the snapshot."),
];

const OBSOLETE: &[SchemaField] = &[former("method", NAME)];

const SELECTION: &[SchemaField] = &[
    field("only", ValueKind::Texts, "Only these names (default: all)."),
    field(
        "exclude",
        ValueKind::Texts,
        "Names to leave out. A dependency or restored files may still add them.",
    ),
];

const DATABASES: &[SchemaField] = &[
    field("only", ValueKind::Texts, "Only these dumps (default: all)."),
    field("exclude", ValueKind::Texts, "Names of dumps that are left out."),
    field(
        "method",
        ValueKind::Word(&["keep", "replace"]),
        "`keep` (the default): fail if a database already exists. `replace`: replace it, which is always \
         allowed in a sandbox. A dump of engine `command` is loaded only with `replace`.",
    ),
    field("databases", ValueKind::Texts, "Only these databases of each dump (default: all)."),
    field("as", ValueKind::Text, "Load the one chosen database under this name, beside the live one."),
    field("tables", ValueKind::Texts, "Only these tables of the one chosen database (default: all)."),
    field("accept", ValueKind::Bool, "Put a load with known errors in place; the run is then partial."),
    field(
        "at",
        ValueKind::Text,
        "Recover base backups of PostgreSQL to this time, to `latest`, `random`, a position in the WAL or a \
         restore point. It must lie after the snapshot, and is fixed when the plan is built.",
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
        "For a base backup: settings of PostgreSQL for the replay and the result.",
    ),
    field("bin_dir", PATH, "The directory of a sandbox server's programs, if not in the usual places."),
    field("run_as", NAME, "The account of a sandbox's servers (default: `postgres`, `mysql` or `nobody`)."),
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
        "Run it again if a crash left unknown whether it was done (default: false).",
    ),
    field(
        "volatile",
        ValueKind::Bool,
        "What it does ends with the session, as a server that it starts in a sandbox does: a run that was \
         cut off and needs it runs it again, unless its check succeeds (default: false).",
    ),
    field("inside", ValueKind::Bool, "Run it inside the root, by chroot (default: false)."),
    field("input", PATH, "A file of the snapshot that it reads as standard input."),
    field(
        "secret",
        NAME,
        "A secret that it reads as standard input, without a line feed: what `plan apply --secret \
         NAME=FILE` gives, or what is typed at the terminal. The plan, its journal and its records contain \
         only the name.",
    ),
    field("environment", ValueKind::Map, "Environment variables. No secrets: the plan would contain them."),
    field("user", NAME, "The account that runs it (default: the one that runs lifeboat)."),
];

const VERIFY: &[SchemaField] = &[
    required("kind", ValueKind::Variant(CHECKS), "The kind of check."),
    field("within", ValueKind::Duration, "How long to retry until it succeeds (default: once)."),
];

const CONTAINS: SchemaField =
    field("contains", ValueKind::Text, "Text that the answer or file must contain.");
const EXPECT: SchemaField =
    field("expect", ValueKind::Text, "The whole answer, without leading and trailing blanks.");
const INSIDE: SchemaField = field("inside", ValueKind::Bool, "Run it inside the root (chroot).");

const CHECKS: &[TableVariant] = &[
    variant(
        "sql",
        "A query answers.",
        &[&[
            required("engine", ValueKind::Word(&["postgres", "mysql", "mariadb", "sqlite"]), "The server."),
            required("query", ValueKind::Text, "The query."),
            EXPECT,
            CONTAINS,
            INSIDE,
            field("database", ValueKind::Text, "The database's name, or the file of SQLite below the root."),
            field("dump", ValueKind::Text, "The dump whose server is asked, if a sandbox has several."),
            field("host", ValueKind::Text, "The server to ask, if not the dump's own; a path is a socket."),
            field("port", ValueKind::Integer(1, 65535), "That server's port."),
            field("user", ValueKind::Text, "The database user (default: the server's superuser)."),
        ]],
    ),
    variant(
        "http",
        "A URL answers.",
        &[&[
            required("url", ValueKind::Text, "The URL."),
            field("status", ValueKind::Integer(100, 599), "The status (default: any from 200 to 299)."),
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
            field("min_size", ValueKind::Size, "Its least size."),
        ]],
    ),
    variant(
        "checksum",
        "Files are the same as in the snapshot.",
        &[&[field("path", PATH, "Only files below this path.")]],
    ),
    variant(
        "port",
        "Something listens.",
        &[&[
            required("port", ValueKind::Integer(1, 65535), "The port."),
            field("host", ValueKind::Text, "The host (default: 127.0.0.1)."),
        ]],
    ),
    variant(
        "unit",
        "A systemd unit is active, or enabled where nothing runs.",
        &[&[required("unit", ValueKind::Text, "Its name.")]],
    ),
];
