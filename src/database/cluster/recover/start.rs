//! Finds the command that starts a recovered cluster, and tests its configuration.
//!
//! The test is a real start in the final directories, in which nobody can connect and nothing is archived. What this
//! machine lacks, and the data do not need, is switched off in the command.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::Path;

use engine::repo::snapshot::attachment::Attachment;
use engine::sys::process;
use engine::sys::quote::printed;
use engine::text::escape;
use machine::action::recovery::Purpose;

use crate::cluster::configuration::{self, names_place};
use crate::cluster::recover::Recovered;
use crate::cluster::recover::place::remove;
use crate::cluster::recover::replay::secluded;
use crate::cluster::recover::server::{NOT_ARCHIVED, Server};
use crate::cluster::recover::settings::Settled;
use crate::cluster::recover::site::{AUTO, Site};

const PORT: u16 = 5432;
const SOCKETS: &str = "unix_socket_directories";
/// Error messages about a missing optional feature, each with the setting that disables the feature.
const DISPENSABLE: [(&[&str], &str, &str); 3] = [
    (&["could not access file", "could not load library"], "shared_preload_libraries", ""),
    (&["certificate", "private key file", "SSL is not supported"], "ssl", "off"),
    (&["huge pages", "could not map anonymous shared memory"], "huge_pages", "off"),
];

type Options = BTreeMap<String, String>;

pub fn complete(
    mut recovered: Recovered,
    site: &Site<'_>,
    server: &mut Server<'_>,
    settled: Settled,
    (dump, has_run): (&Attachment, bool),
) -> Recovered {
    let (layout, data, purpose) = (&site.layout, &site.data.dir, site.recovery.purpose);
    if purpose == Purpose::Throwaway {
        return recovered;
    }
    recovered.remarks.extend(settled.remarks.iter().cloned());
    let mut options = layout.options.clone();
    options.retain(|name, value| {
        !settled.added.contains_key(name) && (site.is_in_place || !names_place(name, value))
    });
    if layout.mounts.is_some() && (site.is_in_place || server.image.is_some()) {
        return Recovered { start: Some(in_container(site, dump, &options)), ..recovered };
    }
    let paths = settled.paths.iter().flat_map(|paths| paths.each());
    let paths: Options = paths.map(|(name, path)| (name.to_owned(), path.display().to_string())).collect();
    let mut changes = free_address(site, &settled.added);
    if has_run && purpose != Purpose::Standby {
        let all = options.clone().into_iter().chain(paths.clone()).collect();
        let why = try_start(site, server, all, &mut changes, &mut recovered.remarks);
        recovered.flaw = why.map(|why| {
            format!("the data are recovered, but the server does not start with its settings:\n{why}")
        });
    }
    if !server.owner.reaches(data) {
        let (account, data) = (server.account.as_deref().unwrap_or("of the server"), escape::path(data));
        recovered.remarks.push(format!("the account {account} cannot get to {data}: open the way, or move the directory, before you start it"));
    }
    let debian =
        settled.paths.as_ref().filter(|_| changes.is_empty()).and_then(|paths| debian_command(&paths.main));
    options.extend(paths.into_iter().chain(changes));
    Recovered { start: Some(debian.unwrap_or_else(|| by_pg_ctl(server, data, &options))), ..recovered }
}

/// Returns why the server does not start, even with further `changes`.
fn try_start(
    site: &Site<'_>,
    server: &mut Server<'_>,
    mut options: Options,
    changes: &mut Options,
    remarks: &mut Vec<String>,
) -> Option<String> {
    options.extend(secluded(server.major));
    // Extensions would begin their scheduled work.
    options.insert("max_worker_processes".into(), "0".into());
    loop {
        let all: Vec<(String, String)> = options.clone().into_iter().collect();
        let run = server.run(&site.directories(), &all, &mut |_| Ok(NOT_ARCHIVED));
        let _ = site.owner.act(|| remove(&site.data.dir.join("postmaster.opts")));
        let run = match run {
            Ok(run) if run.was_ready && run.is_clean => return None,
            Ok(run) => run,
            Err(error) => return Some(error.why),
        };
        let fatal = run.log.lines().find(|line| line.starts_with("FATAL")).unwrap_or_default();
        let helps = |(signs, name, _): &&(&[&str], &str, &str)| {
            !changes.contains_key(*name) && signs.iter().any(|sign| fatal.contains(sign))
        };
        let Some((_, name, value)) = DISPENSABLE.iter().find(helps) else { return Some(run.quoted()) };
        remarks.push(format!(
            "the command below sets {name} to '{value}'; without that the server says {fatal}"
        ));
        options.insert((*name).into(), (*value).into());
        changes.insert((*name).into(), (*value).into());
    }
}

/// The settings in the two main files of the data directory `data`.
fn written_in(data: &Path) -> Options {
    let texts = ["postgresql.conf", AUTO].map(|name| fs::read(data.join(name)).unwrap_or_default());
    texts.iter().flat_map(|text| configuration::lines(text)).filter_map(configuration::setting).collect()
}

/// The options that give the server a port and a directory for its socket that it can use here.
fn free_address(site: &Site<'_>, added: &Options) -> Options {
    // The server hides some settings from a replication-only role.
    let written = written_in(&site.data.dir).remove(SOCKETS);
    let setting = |name: &str| added.get(name).map(String::as_str).or(site.layout.setting(name));
    let sockets: Vec<&str> = setting(SOCKETS)
        .or(written.as_deref())
        .into_iter()
        .flat_map(|all| all.split(','))
        .map(str::trim)
        .collect();
    let mut changes = Options::new();
    if sockets.iter().any(|dir| dir.starts_with('/') && !Path::new(dir).is_dir()) {
        changes.insert(SOCKETS.into(), "/tmp".into());
    }
    let is_taken = |port: u16| {
        let lock = |dir: &&str| {
            fs::read_to_string(format!("{dir}/.s.PGSQL.{port}.lock")).ok()?.lines().next()?.parse().ok()
        };
        let has_tcp = setting("listen_addresses").is_some() || site.layout.settings.is_empty();
        sockets.iter().chain(&["/tmp"]).filter_map(lock).any(process::is_alive)
            || has_tcp && TcpListener::bind(("127.0.0.1", port)).is_err()
    };
    let own = setting("port").and_then(|port| port.parse().ok()).unwrap_or(PORT);
    // Applications must not take a copy for an original that happens to be stopped.
    let is_beside = !site.is_in_place
        && site
            .layout
            .outside(&site.layout.data.join("PG_VERSION"))
            .is_some_and(|it| it.is_absolute() && it.exists());
    if !added.contains_key("port") && !site.is_in_place && (is_beside || is_taken(own)) {
        changes.extend(
            (own.saturating_add(1)..u16::MAX)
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
        .then(|| format!("pg_ctlcluster {} {} start", printed(version), printed(name)))
}

fn arguments(options: &Options) -> String {
    options
        .iter()
        .map(|(name, value)| format!("-c {}", printed(format!("{name}={value}"))))
        .collect::<Vec<_>>()
        .join(" ")
}

fn by_pg_ctl(server: &mut Server<'_>, data: &Path, options: &Options) -> String {
    let program =
        server.find_programs().map_or_else(|_| "pg_ctl".to_owned(), |dir| printed(format!("{dir}/pg_ctl")));
    let account = server
        .account
        .as_ref()
        .filter(|_| server.owner.uid != 0)
        .map(|name| format!("runuser -u {} -- ", printed(name)));
    let options = (!options.is_empty()).then(|| format!(" -o {}", printed(arguments(options))));
    let (account, options, log) =
        (account.unwrap_or_default(), options.unwrap_or_default(), data.join("postmaster.log"));
    format!("{account}{program} -D {} -l {}{options} start", printed(data), printed(log))
}

fn in_container(site: &Site<'_>, dump: &Attachment, options: &Options) -> String {
    let detail = |name: &str| printed(dump.details.get(name).map_or("", String::as_str));
    let runtime = detail("runtime");
    if site.is_in_place {
        return format!("{runtime} start {}", detail("container"));
    }
    let volumes: String = site
        .directories()
        .iter()
        .map(|dir| format!(" -v {}", printed(format!("{0}:{0}", dir.display()))))
        .collect();
    let (data, owner) = (printed(&site.data.dir), site.owner);
    let start = format!(
        "{runtime} run -d --user {}:{}{volumes} --entrypoint postgres {} -D {data}",
        owner.uid,
        owner.gid,
        detail("image")
    );
    format!("{start} {}", arguments(options)).trim_end().to_owned()
}
