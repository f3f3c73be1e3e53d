//! Finds what a scheduled run will lack: it has no terminal, and neither the options nor the variables of the
//! shell that installs it.

use std::collections::BTreeSet;

use config::environment;
use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::store::scheme::Scheme;
use recovery::drill::boot::qemu;
use support::schedule::files::ScheduledTask;

use crate::kit;
use crate::schedule::rclone;

/// The configured host name, which a container must have: its own changes, and each name has its own retention.
pub(crate) fn ensure_host(context: &Context) -> Result<String, Failure> {
    context.settings()?.defaults.host.clone().ok_or_else(|| {
        Failure::usage("the configuration has no `host`, and a container's own name may change at any start")
            .hint("add `host = \"NAME\"` to [defaults] of lifeboat.toml")
    })
}

/// Fails if the keys that the configuration names for a task are not on this machine.
pub(crate) fn ensure_keys_exist(tasks: &[&ScheduledTask], context: &Context) -> Result<(), Failure> {
    let repositories = &context.settings()?.repository;
    let Some(task) = tasks.iter().find(|task| repositories[&task.repository].are_key_files_missing()) else {
        return Ok(());
    };
    let text = format!("[repository.{}] refers to a key that is not on this machine", task.repository);
    Err(Failure::new(ErrorKind::Key, text)
        .hint("`lifeboat setup` creates a new key, and installs the schedule"))
}

/// Warns about things a scheduled run may lack. Not errors: a drop-in or an instance role may supply them.
pub(crate) fn warn(
    tasks: &[&ScheduledTask],
    has_credentials: bool,
    context: &Context,
) -> Result<(), Failure> {
    let has_file =
        context.environment.path("HOME").is_some_and(|home| home.join(".aws/credentials").exists());
    let is_in_shell = !has_file && environment::named("AWS_ACCESS_KEY_ID").is_some();
    for name in tasks.iter().map(|task| &task.repository).collect::<BTreeSet<_>>() {
        let repository = &context.settings()?.repository[name];
        let warn = |text: &str| context.output.warning(&format!("[repository.{name}] {text}"));
        if !repository.has_key_source() && !has_credentials {
            warn(
                "has no key, and scheduled runs cannot prompt for one: add identity_file or passphrase_file",
            );
        }
        if kit::is_only_key(repository) {
            warn("opens only with the passphrase in the kit: `lifeboat setup` gives this machine a key");
        }
        let mut urls = repository.replica.iter().map(|replica| &replica.url).chain([&repository.url]);
        if is_in_shell && urls.any(|url| Scheme::of(url).is_bucket()) {
            warn("will not get AWS_ACCESS_KEY_ID from this shell: put the key into ~/.aws/credentials");
        }
        if rclone::is_used_by(repository)
            && let names @ [_, ..] = &rclone::unsaved_variables(context)[..]
        {
            warn(&format!("will not get {} from this shell: see `lifeboat man rclone`", names.join(", ")));
        }
    }
    if tasks.iter().any(|task| task.arguments.iter().any(|word| word == "--boot"))
        && qemu::program().is_none()
    {
        context.output.warning(
            "`boot_every` needs QEMU, which is not installed; `lifeboat drill --boot` lists the packages",
        );
    }
    if environment::current_exe().is_ok_and(|program| kit::is_unpacked(&program)) {
        context.output.warning(
            "the schedule runs the program in the kit: before you delete the kit, copy the program to \
             /usr/local/bin, and run `lifeboat schedule install`",
        );
    }
    Ok(())
}
