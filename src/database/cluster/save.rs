//! Makes a base backup: as files where the cluster can be read on this machine, or else with `pg_basebackup`.
//!
//! One connection is held from beginning to end. Its temporary slot makes the server keep the WAL that the backup
//! needs, and is dropped with the connection, however the backup ends.

mod archived;
mod facts;
mod files;
mod pages;
mod tar;
mod wal;

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use engine::repo::wal::base;
use engine::repo::wal::name::Lsn;
use engine::sys::file::read_bounded;
use engine::sys::meta::owners::OwnerCache;
use engine::sys::owner::AccountIds;
use zeroize::Zeroizing;

use crate::caveats;
use crate::client::{DumpSource, attached_file, io_context};
use crate::cluster::CONFIG_ROLE;
use crate::cluster::configuration::{ClusterConfig, ConfigReader};
use crate::cluster::save::facts::ClusterFacts;
use crate::manifest::layout::{ClusterLayout, join_normalized};
use crate::manifest::{DatabaseEntry, DumpManifest};
use crate::postgres::psql;
use crate::postgres::session::{PsqlSession, literal};

const PID_FILE_MAX_BYTES: u64 = 64 << 10;

/// The WAL range that makes a backup's files consistent.
#[derive(Clone, Copy, Debug)]
struct WalExtent {
    start: Lsn,
    end: Lsn,
    timeline: u32,
}

/// Who signs a server's WAL, as its data directory tells.
enum ArchiverSigner {
    Host(String),
    /// The key itself, in a cluster that was set up before 0.5.0.
    Key(Zeroizing<Vec<u8>>),
}

/// A base backup in progress.
struct BaseBackupWriter<'a> {
    source: &'a DumpSource,
    session: PsqlSession,
    facts: ClusterFacts,
    layout: ClusterLayout,
    /// The name of the slot, unless the server had no free slot.
    slot: Option<String>,
    /// What the tar says about the archiver's key, for a role that may not read files.
    archiver_signer: Option<ArchiverSigner>,
    sink: &'a mut dyn AttachmentSink,
}

impl DumpSource {
    pub(crate) fn dump_cluster(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let mut session = self.long_lived_session("postgres")?;
        let facts = ClusterFacts::query(&mut session)?;
        let mut layout = facts.layout(self.spec.server.container.as_ref());
        let local_data_dir = local_data_directory(&mut session, &facts, &mut layout)?;
        attachment.version = Some(facts.version.clone());
        attachment.details.insert(base::SYSTEM_ID_KEY.into(), facts.system.clone());
        let directory = layout.to_host_path(&layout.data).filter(|path| path.is_absolute());
        attachment
            .details
            .extend(directory.map(|path| (base::DATA_DIRECTORY_KEY.to_owned(), path.display().to_string())));
        self.record_unlogged_tables(attachment, sink)?;

        let slot = "SELECT slot_name FROM pg_create_physical_replication_slot('lifeboat_' || pg_backend_pid(), true, true)";
        let slot = session.try_query(slot)?;
        let mut writer =
            BaseBackupWriter { source: self, session, facts, layout, slot, archiver_signer: None, sink };
        let (extent, DumpManifest { restore, databases, .. }) =
            match local_data_dir.as_deref().filter(|_| self.spec.server.options.is_empty()) {
                Some(data) => writer.save_as_files(data)?,
                None => writer.save_as_tar(attachment, local_data_dir.is_some())?,
            };
        let finished_micros =
            writer.session.query("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint")?;
        attachment.details.insert(base::FINISHED_KEY.into(), finished_micros);
        attachment.position =
            extent.map(|WalExtent { start, end, timeline }| format!("{start} to {end}, timeline {timeline}"));
        if let Some(slot) = writer.slot.take() {
            writer.session.try_query(&format!("SELECT pg_drop_replication_slot('{slot}')"))?;
        }
        writer.save_configuration(attachment)?;
        if let Some(window) = self.spec.recovery_window {
            attachment.details.insert(base::WINDOW_KEY.into(), window.as_secs().to_string());
            writer.verify_archiving(attachment, extent, local_data_dir.is_some())?;
        }
        let BaseBackupWriter { session, layout, sink, .. } = writer;
        session.close()?;

        DumpManifest { restore, databases, cluster: Some(layout), ..DumpManifest::of(attachment) }.put(sink)
    }

    /// Records a caveat that lists the unlogged tables, whose rows no base backup has.
    fn record_unlogged_tables(
        &self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let server = &self.spec.server;
        // A session in the template would make an application's CREATE DATABASE wait.
        let databases =
            "SELECT datname FROM pg_database WHERE datallowconn AND datname <> 'template1' ORDER BY 1";
        let query = "SELECT format('%s in %I', oid::regclass, current_database()) FROM pg_class \
                     WHERE relkind = 'r' AND relpersistence = 'u' ORDER BY 1";
        let mut tables = Vec::new();
        for name in self.output_of(psql(server, "postgres"), databases)?.lines() {
            // A replication user may not have access to every database.
            let output = self.output_of(psql(server, name), query);
            let output = output
                .unwrap_or_else(|_| format!("any such tables in {name} (this database cannot be queried)"));
            tables.extend(output.lines().map(str::to_owned));
        }
        let description = "unlogged tables are restored EMPTY (`method = \"dump\"` keeps their rows)";
        caveats::record(attachment, sink, description, &tables);
        Ok(())
    }
}

/// How to restore `file` without Lifeboat.
fn manual_restore_manifest(file: &str, steps: Vec<String>, version: &str) -> DumpManifest {
    let start =
        format!("pg_ctl -D DIR start   # PostgreSQL {version}, the same major version and architecture");
    let configuration = format!("# {CONFIG_ROLE}/ has the configuration files, by their original paths");
    let database = DatabaseEntry { name: "cluster".into(), file: file.into(), ..DatabaseEntry::default() };
    DumpManifest {
        restore: [steps, vec![configuration, start]].concat(),
        databases: vec![database],
        ..DumpManifest::default()
    }
}

/// The data directory, if it is on this machine and belongs to the connected server; its owner goes into `layout`. A
/// standby has the same path and system identifier as its primary, but not the same `postmaster.pid`.
fn local_data_directory(
    session: &mut PsqlSession,
    facts: &ClusterFacts,
    layout: &mut ClusterLayout,
) -> Result<Option<PathBuf>, ContributeError> {
    let Some(data) = layout.to_host_path(&layout.data).filter(|_| facts.is_superuser) else {
        return Ok(None);
    };
    let (name, path) = (Path::new("postmaster.pid"), data.join("postmaster.pid"));
    let local_pid_file = read_bounded(&path, PID_FILE_MAX_BYTES).ok();
    let (true, Ok(stat)) =
        (local_pid_file.is_some() && local_pid_file == session.read(name), path.metadata())
    else {
        return Ok(None);
    };
    layout.owner = Some(AccountIds { uid: stat.uid(), gid: stat.gid() });
    layout.mode = data.metadata().ok().map(|stat| stat.mode() & 0o777);
    layout.account =
        OwnerCache::new().user_name(stat.uid()).filter(|_| layout.mounts.is_none()).map(|it| it.to_string());
    layout.log = data.join("pg_wal").read_link().ok().map(|link| join_normalized(&layout.data, link));
    Ok(Some(data))
}

/// The server reads its own files: it has exactly the permissions needed, wherever it runs.
impl ConfigReader for PsqlSession {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
        let query = format!("SELECT encode(pg_read_binary_file({}), 'hex')", literal(path.to_str()?));
        let digits = self.try_query(&query).ok()??;
        let byte = |pair: &[u8]| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok();
        digits.as_bytes().chunks(2).map(byte).collect()
    }

    fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
        let names = self.try_query(&format!("SELECT pg_ls_dir({})", literal(directory.to_str()?))).ok()??;
        Some(names.lines().map(str::to_owned).collect())
    }
}

impl BaseBackupWriter<'_> {
    /// Saves the configuration files, and the certificates that they name outside the data directory.
    fn save_configuration(&mut self, attachment: &mut Attachment) -> Result<(), ContributeError> {
        let layout = &self.layout;
        let Some(paths) = layout.configuration.clone().filter(|_| self.facts.is_superuser) else {
            // Debian names its clusters like `15/main`. Elsewhere the files are usually in the tar.
            let has_debian_layout = layout.setting("cluster_name").is_some_and(|name| name.contains('/'));
            let description = "the configuration in /etc/postgresql is not saved, because this role is not a superuser and \
                        cannot read it";
            caveats::record(
                attachment,
                self.sink,
                description,
                &Vec::from_iter(has_debian_layout.then(|| self.facts.role.clone())),
            );
            self.layout.configuration = None;
            return Ok(());
        };
        let certificates = layout.certificates().map(|(_, path)| path).collect();
        let config = ClusterConfig::read(paths, certificates, &mut self.session);
        if !config.files.contains_key(&config.paths.main) {
            let (name, path) = (&self.source.spec.name, config.paths.main.display());
            self.sink.report_omission(&format!(
                "database {name}: the server can no longer read its configuration file {path}"
            ));
        }
        for (path, text) in &config.files {
            let path = path.display().to_string();
            let stored = attached_file(format!("{CONFIG_ROLE}{path}"), CONFIG_ROLE, &path);
            self.sink.put(stored, &mut text.as_slice()).map_err(io_context(&path))?;
        }
        self.layout.configuration = Some(config.paths);
        Ok(())
    }
}
