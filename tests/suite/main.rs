//! All integration tests, in one binary so that they are linked only once.
//!
//! - `generated`: man/ and completions/ match the CLI definitions
//! - `tidy`: src/ follows the project's conventions
//! - `guides`: the options and settings that the guides mention exist
//! - `progress`: terminal output during and after a backup
//! - `command_line`: exit statuses, output streams and the format of errors
//! - `fidelity`: files are restored exactly as they were backed up
//! - `backup`: which files are read, what is stored, and which errors stop a backup
//! - `memory`: the minimum memory limit gives the same snapshots and restores
//! - `sources`: sources that are nested, behind symlinks and mounts, wrongly sized, or missing
//! - `changing_sources`, `paused_backup`: files that change during a backup, and pausing their writers
//! - `file_systems`: USB drives, shares and mounts with quirks, as sources, targets and repositories
//! - `jobs`: which jobs run, their hooks, and how failures are reported
//! - `signals`: a command exits promptly on a signal, whatever it is waiting for
//! - `attachments`: data that a snapshot stores besides files
//! - `databases`: live databases are restored to a consistent state
//! - `databases_complete`: no part of a database server is silently omitted
//! - `databases_selected`: restoring one database recreates no dropped login, and no load discards newer rows
//! - `databases_in_use`: restores that would replace the files of a database that is in use
//! - `database_load_matrix`: loading dumps with each engine and kind of account
//! - `debian_databases`: a lost site is restored into Debian's stock database servers
//! - `corpus_postgres`, `corpus_mysql`, `corpus_redis`, `corpus_sqlite`: unusual databases are restored unchanged
//! - `point_in_time`: PostgreSQL is recovered with exactly the rows of a given moment, or not at all
//! - `databases_busy`: dumps during DDL, with too few privileges, and of tables with large objects
//! - `containers`, `compose_projects`: Compose projects and their databases are restored, and running servers are detected
//! - `cache`: a lost or corrupt cache or state directory costs only time
//! - `damage`: all damage is detected, and wrong data is never restored
//! - `parity_repair`: one bad sector loses no data
//! - `remedies`: after any damage, the suggested remedies repair the repository
//! - `foreign_repositories`: data of another program or repository is reported and left untouched
//! - `snapshot_selection`: every command resolves a name to the same snapshot, despite damage to others
//! - `large_repository`, `long_history`: commands download and list only what they need
//! - `consistency`: sources are quiesced while they are read, and always released
//! - `crash`: a kill at any point loses no acknowledged data
//! - `plan`: building, interrupting, resuming and cleaning up restore plans
//! - `plan_disks`: a plan never overwrites a disk that it must not touch
//! - `plan_killed`: a rebuilt disk is identical wherever the run was killed
//! - `plan_runs`: the inputs, records, evidence and terminal prompts of plan runs
//! - `plan_sandbox`: databases and services are started and queried in a sandbox
//! - `sftp`: repositories on real SFTP servers, over unreliable connections, and their kits
//! - `sftp_servers`: servers other than OpenSSH, and which key logs in
//! - `serve`: a host behind `lifeboat serve` can add backups, and its stolen key can damage none
//! - `keys`: a role can do only what the keys in its slot allow
//! - `stolen_key`: a stolen writer key cannot affect other hosts
//! - `forget_prune`: snapshots are forgotten, undeleted and pruned while backups run
//! - `copying`: snapshots are copied into other repositories, and old ones are rewritten
//! - `import_restic`, `import_tar`: imported backups are restored as the original program restores them
//! - `history_and_growth`: a file's versions, growth, source lists, and the space that `prune` would free
//! - `empty_results`: a check that did not run is not reported as passed, and an empty selection is explained
//! - `check_sharding`: checks split the reading of packs, over time and between machines
//! - `replicas`: a repository on several stores survives the loss of any of them
//! - `disk_rotation`: repositories and mirrors on rotating disks
//! - `format`: a repository can be read without lifeboat, and old ones stay readable
//! - `releases`: the repositories and plans of every release can be read and continued
//! - `deprecated_names`: the commands, keys and fields of earlier releases still work
//! - `vectors`: the format's computations match its test vectors
//! - `monitors`: status reporting to people, Prometheus, Nagios and Zabbix
//! - `monitors_agree`: each problem in `status` appears in all three monitors, with its host
//! - `fleet`: many hosts join one repository, and one machine monitors them all
//! - `notify`: notifications, sent to real peers
//! - `alarms`: each alarm is delivered once, in its service's format, and the digest daily
//! - `simulated_year`: which events in the year of a server and a laptop notify a person
//! - `mass_change`: ransomware-like changes are detected and marked, and ordinary changes are not
//! - `html_reports`: reports start with their verdict, and claim only the controls that were met
//! - `credentials`: each S3 credential provider, with mock services on loopback
//! - `network_faults`: transient faults do not fail a run, and no data is sent twice
//! - `policies`: each role can do all its work with only its printed permissions
//! - `restoring`: a restore over existing files changes nothing outside its selection
//! - `in_place`: a restore prompts before it overwrites newer files, but not in a script
//! - `mount`: a mount shows what was backed up or fails with EIO, whatever happens to the repository
//! - `browse`: the web interface shows and sends only what was saved, and only to authorized users
//! - `disks`: block devices are backed up whole, and written back only where that is safe and needed
//! - `guards`: every safety check of restores and loads applies at every entry point
//! - `only_copy`: without consent, no command, step or hint destroys the only copy of anything, or exposes it
//! - `s3`: repositories in buckets, on a real server
//! - `s3_providers`, `conditional_writes`, `cold_storage`: quirks of S3 servers, and archive storage classes
//! - `runbook`, `runbook_crash`, `runbook_database`, `runbook_approvals`, `runbook_plan`: disaster runbooks,
//!   including failures and interruptions
//! - `attacks`: after seeded attacks on a locked bucket, the printed commands restore everything
//! - `object_faults`: each kind of object is lost, hidden, damaged and planted under each operation
//! - `random_histories`: seeded histories with protections, clones, replicas, copies and a log lose no retained data
//! - `machine_identity`: which machine made a snapshot, in which repository, and when
//! - `bucket_recovery`: `recover` in specific cases, and getting data back from a wiped bucket
//! - `object_lock`: locked objects, and earlier states of a repository, on a real server
//! - `system`: the state of a machine is captured, shown and compared
//! - `converge`: a fresh system is converged to the captured one
//! - `small_machine`, `other_hardware`: a whole machine is backed up and rebuilt
//! - `boot_image`: the network and the screens of a rescue system, and the backups of the machine that it rebuilds
//! - `rescue`, `rescue_repeated`, `rescue_names`: one command restores lost hosts
//! - `drill`: rehearsed recoveries detect what is not restored, and produce evidence
//! - `drills_shared`: machines count each other's drills, and nobody counts a forged one
//! - `kit_secrets`: the secrets that are sealed into a kit work on an empty machine
//! - `kit`: an address and a key are enough to recover a machine
//! - `kit_archive`: a kit is sufficient for recovery, and leaks no secret
//! - `kit_keys`: after a key change, `status` and `kit test` agree about a kit
//! - `setup`: one command sets a machine up, and changes nothing without consent
//! - `setup_migration`: `setup` after restic or `init`, with a schedule that has run
//! - `systemd_lifecycle`: a machine under systemd, from `setup` through failed nightly runs to its loss and rescue
//! - `e2e`: one of the end-to-end scenarios in `tests/e2e`
//! - `schedule`: scheduling with systemd, cron and CI systems
//! - `demo`: the demo restores everything
//! - `properties`: values that are written or printed are parsed back unchanged
//! - `hostile_input`: the parsers' invariants hold for any input from an attacker or a foreign server

mod alarms;
mod attachments;
mod attacks;
mod backup;
mod binary_log;
mod boot_image;
mod browse;
mod bucket_recovery;
mod cache;
mod changes;
mod changing_sources;
mod check_sharding;
mod cold_storage;
mod command_line;
mod compose;
mod compose_projects;
mod conditional_writes;
mod consistency;
mod container_image;
mod containers;
mod converge;
mod copying;
mod corpus_mysql;
mod corpus_postgres;
mod corpus_redis;
mod corpus_sqlite;
mod crash;
mod credentials;
mod cron_mail;
mod damage;
mod database_load_matrix;
mod database_names;
mod databases;
mod databases_busy;
mod databases_complete;
mod databases_in_use;
mod databases_own_server;
mod databases_replaced;
mod databases_selected;
mod databases_unsaved;
mod debian_databases;
mod demo;
mod deprecated_names;
mod disk_rotation;
mod disks;
mod drill;
mod drills_shared;
mod e2e;
mod empty_results;
mod fidelity;
mod file_systems;
mod file_types;
mod fleet;
mod foreign_repositories;
mod forget_prune;
mod format;
mod generated;
mod guards;
mod guides;
mod histories;
mod history_and_growth;
mod hostile_input;
mod html_reports;
mod import_restic;
mod import_tar;
mod in_place;
mod input;
mod input_limits;
mod jobs;
mod keys;
mod kill_points;
mod kit;
mod kit_archive;
mod kit_keys;
mod kit_secrets;
mod large_repository;
mod long_history;
mod machine_identity;
mod mass_change;
mod memory;
mod monitors;
mod monitors_agree;
mod mount;
mod moves;
mod network_faults;
mod notify;
mod object_faults;
mod object_lock;
mod only_copy;
mod other_accounts;
mod other_hardware;
mod parity_repair;
mod paused_backup;
mod pipelines;
mod plan;
mod plan_disks;
mod plan_files;
mod plan_killed;
mod plan_runs;
mod plan_sandbox;
mod point_in_time;
mod policies;
mod ports;
mod private_files;
mod program;
mod progress;
mod properties;
mod quoting;
mod random_histories;
mod rclone;
mod regrouping;
mod regrouping_newest;
mod releases;
mod remedies;
mod removed_secrets;
mod replicas;
mod rescue;
mod rescue_names;
mod rescue_repeated;
mod restoring;
mod retention_guards;
mod rng;
mod runbook;
mod runbook_approvals;
mod runbook_consent;
mod runbook_crash;
mod runbook_database;
mod runbook_machines;
mod runbook_plan;
mod runbook_rehearsals;
mod s3;
mod s3_providers;
mod schedule;
mod schedule_foreground;
mod seaweed;
mod serve;
mod servers;
mod setup;
mod setup_migration;
mod sftp;
mod sftp_servers;
mod signals;
mod simulated_year;
mod site;
mod small_machine;
mod snapshot_selection;
mod sources;
mod sshd;
mod stolen_key;
mod system;
mod systemd_lifecycle;
mod tidy;
mod trees;
mod upgrade;
mod vectors;
mod versity;
mod world;

use testutils::{skip, soak};
