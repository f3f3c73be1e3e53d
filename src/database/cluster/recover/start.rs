//! Finds the command that starts a recovered cluster, and tests its configuration.
//!
//! The test is a real start in the final directories, with logins and archiving disabled. The command disables optional
//! features that this machine lacks and the data does not need.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::Path;

use engine::repo::snapshot::attachment::Attachment;
use engine::sys::process;
use engine::sys::quote::for_display;
use engine::text::escape;
use machine::action::recovery::ClusterRole;

use crate::cluster::configuration::{self, is_original_path_setting};
use crate::cluster::recover::RecoveredCluster;
use crate::cluster::recover::directory::remove;
use crate::cluster::recover::replay::isolation_settings;
use crate::cluster::recover::server::{NOT_ARCHIVED_STATUS, RecoveryServer};
use crate::cluster::recover::settings::AppliedConfig;
use crate::cluster::recover::target::{AUTO_CONF, TargetCluster};

const DEFAULT_PORT: u16 = 5432;
const SOCKET_DIRS_SETTING: &str = "unix_socket_directories";
/// Error messages about a missing optional feature, each with the setting that disables the feature.
const OPTIONAL_FEATURES: [(&[&str], &str, &str); 3] = [
    (&["could not access file", "could not load library"], "shared_preload_libraries", ""),
    (&["certificate", "private key file", "SSL is not supported"], "ssl", "off"),
    (&["huge pages", "could not map anonymous shared memory"], "huge_pages", "off"),
];

type ServerOptions = BTreeMap<String, String>;

pub(crate) fn complete(
    mut recovered: RecoveredCluster,
    target: &TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    config: AppliedConfig,
    (dump, has_run): (&Attachment, bool),
) -> RecoveredCluster {
    let (layout, data, purpose) = (&target.layout, &target.data.dir, target.recovery.purpose);
    if purpose == ClusterRole::Throwaway {
        return recovered;
    }
    recovered.remarks.extend(config.remarks.iter().cloned());
    let mut options = layout.options.clone();
    options.retain(|name, value| {
        !config.added_settings.contains_key(name)
            && (target.is_in_place || !is_original_path_setting(name, value))
    });
    if layout.mounts.is_some() && (target.is_in_place || server.image.is_some()) {
        return RecoveredCluster { start: Some(container_command(target, dump, &options)), ..recovered };
    }
    let paths = config.paths.iter().flat_map(|paths| paths.by_setting());
    let paths: ServerOptions =
        paths.map(|(name, path)| (name.to_owned(), path.display().to_string())).collect();
    let mut changes = free_address_options(target, &config.added_settings);
    if has_run && purpose != ClusterRole::Standby {
        let all_options = options.clone().into_iter().chain(paths.clone()).collect();
        let why = try_start(target, server, all_options, &mut changes, &mut recovered.remarks);
        recovered.flaw = why.map(|why| {
            format!("the data was recovered, but the server does not start with its settings:\n{why}")
        });
    }
    if !server.owner.can_access(data) {
        let (account, data) = (server.account.as_deref().unwrap_or("of the server"), escape::path(data));
        recovered.remarks.push(format!(
            "the account {account} cannot access {data}: grant access, or move the directory, \
            before you start the server"
        ));
    }
    let debian =
        config.paths.as_ref().filter(|_| changes.is_empty()).and_then(|paths| debian_command(&paths.main));
    options.extend(paths.into_iter().chain(changes));
    RecoveredCluster {
        start: Some(debian.unwrap_or_else(|| pg_ctl_command(server, data, &options))),
        ..recovered
    }
}

/// Returns why the server does not start, even with further `changes`.
fn try_start(
    target: &TargetCluster<'_>,
    server: &mut RecoveryServer<'_>,
    mut options: ServerOptions,
    changes: &mut ServerOptions,
    remarks: &mut Vec<String>,
) -> Option<String> {
    options.extend(isolation_settings(server.major));
    // Extensions would begin their scheduled work.
    options.insert("max_worker_processes".into(), "0".into());
    loop {
        let all_options: Vec<(String, String)> = options.clone().into_iter().collect();
        let run = server.run(&target.directories(), &all_options, &mut |_| Ok(NOT_ARCHIVED_STATUS));
        let _ = target.owner.run_as(|| remove(&target.data.dir.join("postmaster.opts")));
        let run = match run {
            Ok(run) if run.was_ready && run.exited_cleanly => return None,
            Ok(run) => run,
            Err(error) => return Some(error.message),
        };
        let fatal = run.log.lines().find(|line| line.starts_with("FATAL")).unwrap_or_default();
        let matches_error = |(patterns, name, _): &&(&[&str], &str, &str)| {
            !changes.contains_key(*name) && patterns.iter().any(|sign| fatal.contains(sign))
        };
        let Some((_, name, value)) = OPTIONAL_FEATURES.iter().find(matches_error) else {
            return Some(run.log_excerpt());
        };
        remarks.push(format!(
            "the command below sets {name} to '{value}'; otherwise the server fails with {fatal}"
        ));
        options.insert((*name).into(), (*value).into());
        changes.insert((*name).into(), (*value).into());
    }
}

/// The settings in the two main files of the data directory `data`.
fn settings_in(data: &Path) -> ServerOptions {
    let texts = ["postgresql.conf", AUTO_CONF].map(|name| fs::read(data.join(name)).unwrap_or_default());
    texts
        .iter()
        .flat_map(|text| configuration::lines(text))
        .filter_map(configuration::parse_setting)
        .collect()
}

/// The options that give the server a port and a directory for its socket that it can use here.
fn free_address_options(target: &TargetCluster<'_>, added: &ServerOptions) -> ServerOptions {
    // The server hides some settings from a replication-only role.
    let configured_sockets = settings_in(&target.data.dir).remove(SOCKET_DIRS_SETTING);
    let setting = |name: &str| added.get(name).map(String::as_str).or(target.layout.setting(name));
    let sockets: Vec<&str> = setting(SOCKET_DIRS_SETTING)
        .or(configured_sockets.as_deref())
        .into_iter()
        .flat_map(|all| all.split(','))
        .map(str::trim)
        .collect();
    let mut changes = ServerOptions::new();
    if sockets.iter().any(|dir| dir.starts_with('/') && !Path::new(dir).is_dir()) {
        changes.insert(SOCKET_DIRS_SETTING.into(), "/tmp".into());
    }
    let is_taken = |port: u16| {
        let lock_pid = |dir: &&str| {
            fs::read_to_string(format!("{dir}/.s.PGSQL.{port}.lock")).ok()?.lines().next()?.parse().ok()
        };
        let has_tcp = setting("listen_addresses").is_some() || target.layout.settings.is_empty();
        sockets.iter().chain(&["/tmp"]).filter_map(lock_pid).any(process::is_alive)
            || has_tcp && TcpListener::bind(("127.0.0.1", port)).is_err()
    };
    let configured_port = setting("port").and_then(|port| port.parse().ok()).unwrap_or(DEFAULT_PORT);
    // Applications must not mistake a copy for an original that happens to be stopped.
    let has_local_original = !target.is_in_place
        && target
            .layout
            .to_host_path(&target.layout.data.join("PG_VERSION"))
            .is_some_and(|it| it.is_absolute() && it.exists());
    if !added.contains_key("port") && !target.is_in_place && (has_local_original || is_taken(configured_port))
    {
        changes.extend(
            (configured_port.saturating_add(1)..u16::MAX)
                .find(|port| !is_taken(*port))
                .map(|port| ("port".into(), port.to_string())),
        );
    }
    changes
}

fn debian_command(main: &Path) -> Option<String> {
    let (version, name) = main.strip_prefix("/etc/postgresql").ok()?.parent()?.to_str()?.split_once('/')?;
    Path::new("/usr/bin/pg_ctlcluster")
        .exists()
        .then(|| format!("pg_ctlcluster {} {} start", for_display(version), for_display(name)))
}

fn arguments(options: &ServerOptions) -> String {
    options
        .iter()
        .map(|(name, value)| format!("-c {}", for_display(format!("{name}={value}"))))
        .collect::<Vec<_>>()
        .join(" ")
}

fn pg_ctl_command(server: &mut RecoveryServer<'_>, data: &Path, options: &ServerOptions) -> String {
    let program = server
        .find_programs()
        .map_or_else(|_| "pg_ctl".to_owned(), |dir| for_display(format!("{dir}/pg_ctl")));
    let account = server
        .account
        .as_ref()
        .filter(|_| server.owner.uid != 0)
        .map(|name| format!("runuser -u {} -- ", for_display(name)));
    let options = (!options.is_empty()).then(|| format!(" -o {}", for_display(arguments(options))));
    let (account, options, log) =
        (account.unwrap_or_default(), options.unwrap_or_default(), data.join("postmaster.log"));
    format!("{account}{program} -D {} -l {}{options} start", for_display(data), for_display(log))
}

fn container_command(target: &TargetCluster<'_>, dump: &Attachment, options: &ServerOptions) -> String {
    let detail = |name: &str| for_display(dump.details.get(name).map_or("", String::as_str));
    let runtime = detail("runtime");
    if target.is_in_place {
        return format!("{runtime} start {}", detail("container"));
    }
    let volumes: String = target
        .directories()
        .iter()
        .map(|dir| format!(" -v {}", for_display(format!("{0}:{0}", dir.display()))))
        .collect();
    let (data, owner) = (for_display(&target.data.dir), target.owner);
    let start = format!(
        "{runtime} run -d --user {}:{}{volumes} --entrypoint postgres {} -D {data}",
        owner.uid,
        owner.gid,
        detail("image")
    );
    format!("{start} {}", arguments(options)).trim_end().to_owned()
}
