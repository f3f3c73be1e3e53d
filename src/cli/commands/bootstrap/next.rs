//! The next steps after a bootstrap: which secrets to supply again and which command to run.

use std::collections::BTreeSet;

use crate::cli::settings::HOOK_FILE;
use crate::cli::settings::model::Settings;
use crate::notify::model::SecretSource;
use crate::repo::choose::SnapshotList;
use crate::repo::layout::host_for_key;
use crate::text::escape::shell;

/// Suggested restore directory, so that files the new machine needs to run are not overwritten.
const TARGET: &str = "restored";

/// Returns the command that restores the jobs in `settings` (or all hosts), and the hosts it omits.
pub fn commands(
    snapshot_list: &SnapshotList,
    host: Option<&str>,
    settings: &Settings,
    options: &str,
) -> (Vec<String>, Vec<String>) {
    let all: BTreeSet<&str> = snapshot_list.snapshots.iter().map(|snapshot| snapshot.host.as_str()).collect();
    if all.is_empty() {
        return (Vec::new(), Vec::new());
    }
    let own = |host: &str| all.iter().find(|other| host_for_key(other) == host_for_key(host)).copied();
    let hosts = settings.job.values().filter_map(|job| job.host.as_deref().or(host));
    let hosts: BTreeSet<&str> = hosts.filter_map(own).collect();
    let hosts = if hosts == all { BTreeSet::new() } else { hosts };
    let others = all.difference(&hosts).filter(|_| !hosts.is_empty()).map(|host| (*host).to_owned());
    let names: String = hosts.iter().map(|host| format!(" {}", shell(host))).collect();
    // Reuse `argv[0]`, because the program may not be installed.
    let program =
        std::env::args_os().next().map_or("lifeboat".into(), |name| name.to_string_lossy().into_owned());
    let command = format!("{} rescue{names} --target {TARGET}{options}", shell(&program));
    (vec![command], others.collect())
}

/// Lists the configured secrets and files that this machine lacks, each with its purpose.
pub fn missing(settings: &mut Settings) -> Vec<String> {
    use SecretSource::{Command, File, Variable};
    let mut named = Vec::new();
    for (name, repository) in &settings.repository {
        let files = repository.identity_file.iter().chain(&repository.passphrase_file).cloned().map(File);
        let sources = files.chain(repository.passphrase_command.clone().map(Command));
        named.extend(sources.map(|source| (source, format!("opens the repository {name}"))));
    }
    for (name, job) in &settings.job {
        let rules = job.exclude_files.iter().cloned().map(File);
        named.extend(rules.map(|source| (source, format!("says what job {name} leaves out"))));
        for database in &job.database {
            let files = database.password_file.iter().chain(&database.credentials_file).cloned().map(File);
            let others = database.password_env.clone().map(Variable).into_iter();
            let sources = files.chain(others).chain(database.password_command.clone().map(Command));
            let what = format!("password of the database {} in job {name}", database.name);
            named.extend(sources.map(|source| (source, what.clone())));
        }
    }
    for (name, channel) in &mut settings.channel {
        let certificates = channel.ca_file.clone().map(File);
        let secrets = channel.secrets().filter_map(|text| SecretSource::parse(text));
        let sources: Vec<SecretSource> = secrets.chain(certificates).collect();
        for source in sources {
            let is_hook = matches!(&source, File(path) if path.ends_with(HOOK_FILE));
            let how = if is_hook { "; after the rescue, run `lifeboat setup --tell URL`" } else { "" };
            named.push((source, format!("for the channel {name}{how}")));
        }
    }
    named.into_iter().filter_map(|(source, what)| Some(format!("{}: {what}", lacking(&source)?))).collect()
}

/// Describes `source` if it may be missing. Variables and commands cannot be checked until used.
fn lacking(source: &SecretSource) -> Option<String> {
    Some(match source {
        SecretSource::File(path) if path.exists() => return None,
        SecretSource::File(path) => path.to_string_lossy().into_owned(),
        SecretSource::Variable(name) => format!("the variable {name}"),
        SecretSource::Command(command) => format!("the output of `{command}`"),
        SecretSource::Credential(name) => format!("systemd's credential {name}"),
        SecretSource::Program(_) | SecretSource::Plain(_) => return None,
    })
}
