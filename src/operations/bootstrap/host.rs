//! Finds the lost host whose configuration is wanted.

use config::environment;
use context::Context;
use context::exit::Failure;
use context::published::CONFIG_NAME;
use context::selection::own_host;
use engine::base::error_kind::ErrorKind;
use engine::repo::open::Repository;
use engine::text::escape::{self, shell};
use engine::text::format;
use recovery::runbook::library;

const CHOOSE_HINT: &str =
    "choose the configuration for this machine; `rescue` can restore every host with any of them";

/// Picks the lost host: `requested_host`, else the only candidate, else this machine, else the user is asked.
pub(crate) fn choose_lost_host(
    requested_host: Option<&str>,
    repository: &Repository,
    context: &Context,
) -> Result<Option<String>, Failure> {
    let published = library::published_files(repository.client())?;
    let mut hosts: Vec<String> =
        published.into_iter().filter(|(file, _)| file == CONFIG_NAME).map(|(_, host)| host).collect();
    if let Some(requested_host) = requested_host {
        if hosts.iter().any(|host| host == requested_host) {
            return Ok(Some(requested_host.to_owned()));
        }
        let available = if hosts.is_empty() { "none".to_owned() } else { hosts.join(", ") };
        return Err(Failure::usage(format!("the repository has no configuration for host {requested_host}"))
            .hint(format!("choose with --host; hosts with a configuration: {available}")));
    }
    if hosts.len() < 2 {
        return Ok(hosts.pop());
    }
    let local_host = own_host(context)?;
    if hosts.contains(&local_host) {
        return Ok(Some(local_host));
    }
    let dated_hosts: Vec<(&String, String)> =
        hosts.iter().map(|host| (host, describe_publish_time(host, repository))).collect();
    if !context.output.json {
        let list: String =
            dated_hosts.iter().map(|(host, when)| format!("  {}, {when}\n", escape::text(host))).collect();
        let heading = "The repository has these configurations; `rescue` restores every host with any";
        match context.output.prompt(&format!("{heading}:\n{list}Which one is for this machine? "), "") {
            Ok(typed) if hosts.contains(&typed) => return Ok(Some(typed)),
            Err(failure) if failure.kind() == ErrorKind::Interrupted => return Err(failure),
            _ => {}
        }
    }
    let words = environment::command_line_args().map(|word| shell(&word));
    let command = words.collect::<Vec<_>>().join(" ");
    let commands =
        dated_hosts.iter().map(|(host, when)| format!("\n  {command} --host {}  # {when}", shell(host)));
    Err(Failure::usage("the repository has the configurations of several hosts")
        .hint(format!("{CHOOSE_HINT}:{}", commands.collect::<String>())))
}

fn describe_publish_time(host: &str, repository: &Repository) -> String {
    let name = format!("{CONFIG_NAME}@{host}");
    match library::fetch(repository.client(), repository.keyring(), &name, None) {
        Ok(found) => format!("published {}", format::timestamp(found.time)),
        Err(_) => "which cannot be read".into(),
    }
}
