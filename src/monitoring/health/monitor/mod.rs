//! The state of all backups for monitoring systems, with their rules, dashboards and templates.

pub mod dashboard;
pub mod nagios;
pub mod prometheus;
pub mod rules;
pub mod serve;
pub mod zabbix;
