//! Makes a base backup: as files where the cluster can be read on this machine, or else with `pg_basebackup`.
//!
//! One connection is held from beginning to end. Its temporary slot makes the server keep the WAL that the backup
//! needs, and is dropped with the connection, however the backup ends.

mod archived;
mod facts;
mod files;
mod log;
mod pages;
mod tar;

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use engine::repo::wal::base;
use engine::repo::wal::name::Lsn;
use engine::sys::file::read_bounded;
use engine::sys::meta::owners::Owners;
use engine::sys::owner::Owner;
use zeroize::Zeroizing;

use crate::caveats;
use crate::client::{Source, fault, file};
use crate::cluster::CONFIGURATION;
use crate::cluster::configuration::{Configuration, Reader};
use crate::cluster::save::facts::Facts;
use crate::manifest::layout::{Layout, joined};
use crate::manifest::{Database, Manifest};
use crate::postgres::psql;
use crate::postgres::session::{Session, literal};

const PID_FILE_MAX_BYTES: u64 = 64 << 10;

/// The WAL range that makes a backup's files consistent.
#[derive(Clone, Copy, Debug)]
struct Extent {
    start: Lsn,
    end: Lsn,
    timeline: u32,
}

/// A base backup in progress.
struct Saving<'a> {
    source: &'a Source,
    session: Session,
    facts: Facts,
    layout: Layout,
    /// The name of the slot, unless the server had none to spare.
    slot: Option<String>,
    /// The archiver's key as the tar has it, for a role that may not read files.
    key: Option<Zeroizing<Vec<u8>>>,
    sink: &'a mut dyn Sink,
}

impl Source {
    pub(crate) fn dump_cluster(
        &self,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        let mut session = self.held_session("postgres")?;
        let facts = Facts::ask(&mut session)?;
        let mut layout = facts.layout(self.spec.server.container.as_ref());
        let here = directory_here(&mut session, &facts, &mut layout)?;
        into.version = Some(facts.version.clone());
        into.details.insert(base::SYSTEM.into(), facts.system.clone());
        let directory = layout.outside(&layout.data).filter(|path| path.is_absolute());
        into.details.extend(directory.map(|path| (base::DIRECTORY.to_owned(), path.display().to_string())));
        self.name_unlogged(into, sink)?;

        let slot = "SELECT slot_name FROM pg_create_physical_replication_slot('lifeboat_' || pg_backend_pid(), true, true)";
        let slot = session.attempt(slot)?;
        let mut saving = Saving { source: self, session, facts, layout, slot, key: None, sink };
        let (extent, Manifest { restore, databases, .. }) =
            match here.as_deref().filter(|_| self.spec.server.options.is_empty()) {
                Some(data) => saving.as_files(data)?,
                None => saving.as_tar(into, here.is_some())?,
            };
        let finished =
            saving.session.ask("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint")?;
        into.details.insert(base::FINISHED.into(), finished);
        into.position =
            extent.map(|Extent { start, end, timeline }| format!("{start} to {end}, timeline {timeline}"));
        if let Some(slot) = saving.slot.take() {
            saving.session.attempt(&format!("SELECT pg_drop_replication_slot('{slot}')"))?;
        }
        saving.configuration(into)?;
        if let Some(window) = self.spec.point_in_time {
            into.details.insert(base::WINDOW.into(), window.as_secs().to_string());
            saving.expect_archived(into, extent, here.is_some())?;
        }
        let Saving { session, layout, sink, .. } = saving;
        session.close()?;

        Manifest { restore, databases, cluster: Some(layout), ..Manifest::of(into) }.put(sink)
    }

    /// Records a caveat that lists the unlogged tables, whose rows no base backup has.
    fn name_unlogged(&self, into: &mut Attachment, sink: &mut dyn Sink) -> Result<(), ContributeError> {
        let server = &self.spec.server;
        // A session in the template would make an application's CREATE DATABASE wait.
        let databases =
            "SELECT datname FROM pg_database WHERE datallowconn AND datname <> 'template1' ORDER BY 1";
        let query = "SELECT format('%s in %I', oid::regclass, current_database()) FROM pg_class \
                     WHERE relkind = 'r' AND relpersistence = 'u' ORDER BY 1";
        let mut tables = Vec::new();
        for name in self.ask(psql(server, "postgres"), databases)?.lines() {
            // A replication user may not have access to every database.
            let found = self.ask(psql(server, name), query);
            let found =
                found.unwrap_or_else(|_| format!("any such tables in {name} (which cannot be queried)"));
            tables.extend(found.lines().map(str::to_owned));
        }
        let what = "unlogged tables are restored EMPTY (`method = \"dump\"` keeps their rows)";
        caveats::record(into, sink, what, &tables);
        Ok(())
    }
}

/// How to restore `file` without Lifeboat.
fn manual(file: &str, steps: Vec<String>, version: &str) -> Manifest {
    let start =
        format!("pg_ctl -D DIR start   # PostgreSQL {version}, the same major version and architecture");
    let configuration = format!("# {CONFIGURATION}/ has the configuration files, by their original paths");
    let database = Database { name: "cluster".into(), file: file.into(), ..Database::default() };
    Manifest {
        restore: [steps, vec![configuration, start]].concat(),
        databases: vec![database],
        ..Manifest::default()
    }
}

/// The data directory, if it is on this machine and belongs to the connected server; its owner goes into `layout`. A
/// standby has the same path and system identifier as its primary, but not the same `postmaster.pid`.
fn directory_here(
    session: &mut Session,
    facts: &Facts,
    layout: &mut Layout,
) -> Result<Option<PathBuf>, ContributeError> {
    let Some(data) = layout.outside(&layout.data).filter(|_| facts.is_superuser) else { return Ok(None) };
    let (name, path) = (Path::new("postmaster.pid"), data.join("postmaster.pid"));
    let own = read_bounded(&path, PID_FILE_MAX_BYTES).ok();
    let (true, Ok(stat)) = (own.is_some() && own == session.read(name), path.metadata()) else {
        return Ok(None);
    };
    layout.owner = Some(Owner { uid: stat.uid(), gid: stat.gid() });
    layout.mode = data.metadata().ok().map(|stat| stat.mode() & 0o777);
    layout.account =
        Owners::new().user_name(stat.uid()).filter(|_| layout.mounts.is_none()).map(|it| it.to_string());
    layout.log = data.join("pg_wal").read_link().ok().map(|link| joined(&layout.data, link));
    Ok(Some(data))
}

/// The server reads its own files: it has exactly the permissions needed, wherever it runs.
impl Reader for Session {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
        let query = format!("SELECT encode(pg_read_binary_file({}), 'hex')", literal(path.to_str()?));
        let digits = self.attempt(&query).ok()??;
        let byte = |pair: &[u8]| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok();
        digits.as_bytes().chunks(2).map(byte).collect()
    }

    fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
        let names = self.attempt(&format!("SELECT pg_ls_dir({})", literal(directory.to_str()?))).ok()??;
        Some(names.lines().map(str::to_owned).collect())
    }
}

impl Saving<'_> {
    /// Saves the configuration files, and the certificates that they name outside the data directory.
    fn configuration(&mut self, into: &mut Attachment) -> Result<(), ContributeError> {
        let layout = &self.layout;
        let Some(paths) = layout.configuration.clone().filter(|_| self.facts.is_superuser) else {
            // Debian names its clusters like `15/main`. Elsewhere the files are usually in the tar.
            let is_apart = layout.setting("cluster_name").is_some_and(|name| name.contains('/'));
            let what = "the configuration in /etc/postgresql is not saved, because only a superuser may read it, and not";
            caveats::record(
                into,
                self.sink,
                what,
                &Vec::from_iter(is_apart.then(|| self.facts.role.clone())),
            );
            self.layout.configuration = None;
            return Ok(());
        };
        let certificates = layout.certificates().map(|(_, path)| path).collect();
        let found = Configuration::read(paths, certificates, &mut self.session);
        if !found.files.contains_key(&found.paths.main) {
            let (name, path) = (&self.source.spec.name, found.paths.main.display());
            self.sink
                .lack(&format!("database {name}: the server cannot read its configuration {path} any more"));
        }
        for (path, text) in &found.files {
            let path = path.display().to_string();
            let stored = file(format!("{CONFIGURATION}{path}"), CONFIGURATION, &path);
            self.sink.put(stored, &mut text.as_slice()).map_err(fault(&path))?;
        }
        self.layout.configuration = Some(found.paths);
        Ok(())
    }
}
