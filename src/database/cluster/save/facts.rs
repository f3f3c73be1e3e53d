//! The server's version, settings and tablespaces, queried before a base backup.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use engine::repo::snapshot::attachment::ContributeError;
use machine::container::exec::DatabaseContainer;
use serde::Deserialize;

use crate::manifest::layout::{ClusterLayout, ConfigurationPaths, Tablespace};
use crate::postgres::session::PsqlSession;

/// The server hides settings that contain file paths from non-superusers.
const QUERY: &str = "SELECT json_build_object('version', current_setting('server_version'), \
    'major', current_setting('server_version_num')::int / 10000, 'system', system_identifier::text, \
    'catalog_version', catalog_version_no, 'role', quote_ident(rolname), 'is_superuser', rolsuper, \
    'may_replicate', rolsuper OR rolreplication, 'is_standby', pg_is_in_recovery(), \
    'page_bytes', database_block_size, 'pages_per_file', blocks_per_segment, \
    'segment_bytes', bytes_per_wal_segment, 'has_checksums', current_setting('data_checksums') = 'on', \
    'has_subscriptions', EXISTS (SELECT FROM pg_subscription WHERE subenabled), \
    'slots', ARRAY(SELECT slot_name FROM pg_replication_slots WHERE NOT temporary), \
    'tablespaces', (SELECT coalesce(json_agg(json_build_object('oid', oid::bigint, 'name', spcname, \
      'location', pg_tablespace_location(oid))), '[]') FROM pg_tablespace WHERE oid >= 16384), \
    'options', (SELECT coalesce(json_object_agg(name, setting), '{}') FROM pg_settings \
      WHERE source = 'command line' OR source = 'environment variable' AND name = 'port'), \
    'settings', (SELECT json_object_agg(name, setting) FROM pg_settings WHERE name IN ('data_directory', \
      'config_file', 'hba_file', 'ident_file', 'port', 'listen_addresses', 'unix_socket_directories', \
      'shared_preload_libraries', 'max_replication_slots', 'max_active_replication_origins', \
      'synchronous_standby_names', 'cluster_name', 'ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_crl_file', \
      'ssl_dh_params_file', 'log_directory')))::text \
    FROM pg_control_system(), pg_control_init(), pg_roles WHERE rolname = current_user";

#[derive(Debug, Deserialize)]
pub(crate) struct ClusterFacts {
    pub version: String,
    pub major: u32,
    pub system: String,
    catalog_version: u32,
    /// Quoted as an SQL identifier.
    pub role: String,
    pub is_superuser: bool,
    pub may_replicate: bool,
    pub is_standby: bool,
    pub page_bytes: usize,
    pub pages_per_file: u32,
    pub segment_bytes: u64,
    pub has_checksums: bool,
    has_subscriptions: bool,
    slots: BTreeSet<String>,
    pub tablespaces: Vec<Tablespace>,
    options: BTreeMap<String, String>,
    settings: BTreeMap<String, String>,
}

impl ClusterFacts {
    pub(crate) fn query(session: &mut PsqlSession) -> Result<Self, ContributeError> {
        session.query_json(QUERY)
    }

    pub(crate) fn size_bits(&self) -> u32 {
        self.segment_bytes.trailing_zeros()
    }

    /// The layout, except for the parts that must be read from the file system.
    pub(crate) fn layout(&self, container: Option<&DatabaseContainer>) -> ClusterLayout {
        let mut settings = self.settings.clone();
        let [data, main, hba, ident] = ["data_directory", "config_file", "hba_file", "ident_file"]
            .map(|name| settings.remove(name).map(PathBuf::from));
        let paths = |((main, hba), ident)| ConfigurationPaths { main, hba, ident, directories: Vec::new() };
        ClusterLayout {
            data: data.unwrap_or_default(),
            version_directory: format!("PG_{}_{}", self.major, self.catalog_version),
            configuration: main.zip(hba).zip(ident).map(paths),
            settings,
            options: self.options.clone(),
            has_subscriptions: self.has_subscriptions,
            slots: self.slots.clone(),
            ..ClusterLayout::of_container(container)
        }
    }
}
