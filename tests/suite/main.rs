//! Every integration test, in one binary: what links once builds once.
//!
//! - `generated`: man/ and completions/ are what the definitions say
//! - `tidy`: the house rules hold in src/
//! - `guides`: the options and settings that the guides name exist
//! - `progress`: what a terminal shows during a backup, and what stays on it
//! - `command_line`: how the program ends, whatever is typed
//! - `fidelity`: what is backed up comes back as it was
//! - `backup`: what is read, what is stored, what ends a backup
//! - `memory`: with the least memory, the same snapshots are made and the same trees come back
//! - `sources`: sources inside each other, behind links and mounts, without a true length, or gone
//! - `file_systems`: sticks, shares and mounts with other habits, as sources, targets and repositories
//! - `jobs`: which jobs are run, what happens around them, and who hears of a failure
//! - `signals`: whatever a command waits for, it ends when it is asked to
//! - `attachments`: what a snapshot carries beside files
//! - `databases`: databases in use come back as one moment of theirs
//! - `databases_whole`: nothing of a database server is left out without a word
//! - `databases_selected`: one database brings back no dropped login, and no load discards later rows
//! - `postgres_zoo`: odd PostgreSQL databases, copies and single tables come back with the same bytes
//! - `point_in_time`: PostgreSQL comes back with exactly the rows of a moment, or not at all
//! - `databases_busy`: dumps beside DDL, with too few rights, and of tables with large objects
//! - `containers`: a compose project and its databases come back, and running servers are noticed
//! - `cache`: whatever becomes of local files costs time at most
//! - `damage`: no damage goes unnoticed, and nothing wrong is ever restored
//! - `remedies`: whatever is damaged, the remedies that are named lead out of it
//! - `foreign`: what belongs to another program or repository is named, and left as it is
//! - `choosing`: a name means one snapshot to every command, and damage beside it stops nobody
//! - `consistency`: files that hold still while they are read, and are let go whatever happens
//! - `crash`: what is killed at any moment loses nothing that was acknowledged
//! - `plan`: restores that are planned, cut off, gone on with, and cleaned up behind
//! - `plan_disks`: disks that a plan must not overwrite are not overwritten
//! - `plan_killed`: a machine's disk that is made again comes out the same wherever the run was killed
//! - `plan_runs`: what runs of plans leave behind, prove, are told, and ask at a terminal
//! - `plan_sandbox`: databases and services that come up in a sandbox and are asked there
//! - `sftp`: repositories on real SFTP servers, through bad lines, and their kits
//! - `sftp_servers`: servers other than OpenSSH's, and which key logs in
//! - `serve`: a host behind `lifeboat serve` can add backups, and its thief can harm none
//! - `keys`: roles hold what their slots hold
//! - `thief`: a stolen writer's key harms nobody else
//! - `life`: snapshots are forgotten, had back, and their space is freed beside running backups
//! - `copying`: snapshots are copied into other repositories, and old ones are rewritten
//! - `import_restic`, `import_tar`: what other programs have saved is restored as they restore it
//! - `questions`: versions of a file, growth, lists of sources, and what `prune` would free
//! - `verdicts`: a check that did not run has not passed, and an empty selection says why
//! - `verifying`: checks share the reading of packs, over time and between machines
//! - `replicas`: a repository on several stores loses nothing with any of them
//! - `format`: a repository is read without lifeboat, and old ones stay readable
//! - `releases`: the repositories and plans of every release are read and continued
//! - `interface`: whatever the manual of a release names is still there
//! - `former`: spellings of earlier releases do what they did
//! - `vectors`: what the format computes is what its test vectors say
//! - `monitors`: how things stand is told to people, Prometheus, Nagios and Zabbix
//! - `monitors_agree`: each problem that `status` knows shows in all three, with its host
//! - `fleet`: many hosts join one repository, and one machine knows how each of them stands
//! - `notify`: people are told, by real peers
//! - `alarms`: each arrives once, in the form that its service takes, and the digest daily
//! - `year`: which days of a server and a laptop reach a person
//! - `mass_change`: what ransomware does is noticed and marked, and ordinary days are not
//! - `pages`: they fit a telephone, and claim only what is so
//! - `credentials`: each way by which credentials come, with services on loopback
//! - `lines`: faults that pass do not end a run, and nothing that has arrived is sent again
//! - `policies`: each role does all of its work with the rights that are printed for it, and no more
//! - `restoring`: restores over what is there harm nothing that nobody asked for
//! - `in_place`: a person is asked before newer files are overwritten, and a script is not
//! - `mount`: a mount shows what was backed up or fails with EIO, whatever happens beneath it
//! - `portal`: `browse` shows and sends what was saved, to those who may see it, and nothing else
//! - `disks`: block devices are saved whole, and written back only where that is safe and needed
//! - `guards`: every guard of restores and of loads holds at every entrance
//! - `s3`: repositories in buckets, on a real server
//! - `runbook`, `runbook_crash`, `runbook_database`, `runbook_people`, `runbook_plan`: what is done in a
//!   disaster, whatever comes between
//! - `attacks`: after seeded attacks on a locked bucket, the printed commands bring everything back
//! - `kinds`: each kind of object is lost, hidden, damaged and planted under each operation
//! - `histories`: seeded lives with protections, clones, replicas, copies and a log lose nothing that is owed
//! - `identity`: which machine, which repository, and which time
//! - `recovery`: what `recover` says and does in particular cases, and the way from a wiped bucket to data
//! - `vault`: locked objects, and repositories as they were, on a real server
//! - `system`: the state of a machine is captured, shown and compared
//! - `converge`: a fresh system becomes what the captured one was
//! - `machine`: a whole machine, lost and rebuilt in QEMU
//! - `drill`: rehearsed recoveries find what does not come back, and prove it
//! - `kit`: an address and a key are enough to begin again
//! - `kit_archive`: a kit is enough, and tells no secret
//! - `kit_keys`: after a change of keys, `status` and `kit test` say the same of a kit
//! - `setup`: one command sets a machine up, and changes nothing unasked
//! - `takeover`: `setup` after restic or `init`, with a schedule that has run
//! - `nights`: a machine's life under systemd, from `setup` over bad nights to its loss and rescue
//! - `schedule`: what runs by itself, by systemd, cron and CI systems
//! - `demo`: the demo brings everything back
//! - `properties`: what is written or printed is read back as the same
//! - `hostile_input`: parsers keep their promises, whatever a thief or a foreign server sends

mod alarms;
mod attachments;
mod attacks;
mod backup;
mod buckets;
mod cache;
mod choosing;
mod cold;
mod command_line;
mod compose;
mod consistency;
mod containers;
mod converge;
mod copying;
mod crash;
mod credentials;
mod damage;
mod databases;
mod databases_busy;
mod databases_replaced;
mod databases_selected;
mod databases_whole;
mod demo;
mod dice;
mod disks;
mod drill;
mod every_kind;
mod fidelity;
mod file_systems;
mod fleet;
mod foreign;
mod format;
mod former;
mod generated;
mod guards;
mod guides;
mod habits;
mod healing;
mod histories;
mod hostile_input;
mod identity;
mod import_restic;
mod import_tar;
mod in_place;
mod in_use;
mod input;
mod input_limits;
mod instant;
mod interface;
mod jobs;
mod journeys;
mod keys;
mod killing;
mod kinds;
mod kit;
mod kit_archive;
mod kit_keys;
mod large;
mod life;
mod lines;
mod loads;
mod long;
mod mass_change;
mod memory;
mod monitors;
mod monitors_agree;
mod mount;
mod moving;
mod nights;
mod notify;
mod other_hardware;
mod pages;
mod plan;
mod plan_disks;
mod plan_files;
mod plan_killed;
mod plan_runs;
mod plan_sandbox;
mod point_in_time;
mod policies;
mod portal;
mod ports;
mod postgres_zoo;
mod program;
mod progress;
mod projects;
mod properties;
mod questions;
mod quoting;
mod recovery;
mod regrouping;
mod releases;
mod remedies;
mod replicas;
mod rescue;
mod rescue_again;
mod rescue_names;
mod restoring;
mod rotation;
mod runbook;
mod runbook_crash;
mod runbook_database;
mod runbook_people;
mod runbook_plan;
mod s3;
mod schedule;
mod seaweed;
mod serve;
mod servers;
mod setup;
mod sftp;
mod sftp_servers;
mod signals;
mod small_machine;
mod sources;
mod sshd;
mod stock;
mod system;
mod takeover;
mod thief;
mod tidy;
mod trees;
mod upgrade;
mod vault;
mod vectors;
mod verdicts;
mod verifying;
mod versity;
mod world;
mod year;
mod zoo_mysql;
mod zoo_redis;
mod zoo_sqlite;

use testutils::{campaign, skip};
