//! Offers to dump the database servers that run on this machine.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use crate::app::context::Context;
use crate::app::exit::Failure;
use crate::database::running::{Running, servers};
use crate::setup::Request;
use crate::text::escape;

/// A server here is somebody's experiment, unless a source contains it.
const TEMPORARY: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// The tables of the job `job` for the servers that the user wants dumped.
pub fn offer(
    request: &Request,
    job: &str,
    sources: &[PathBuf],
    context: &Context,
) -> Result<String, Failure> {
    let matters = |running: &Running| {
        let Some(directory) = &running.directory else { return true };
        sources.iter().any(|source| directory.starts_with(source))
            || !TEMPORARY.iter().any(|place| directory.starts_with(place))
    };
    let (mut text, mut names) = (String::new(), Vec::new());
    for mut running in servers().into_iter().filter(matters) {
        let what = describe(&running);
        if !running.find_user() {
            context.output.warning(&format!(
                "{what} does not answer without a password, so it is not dumped; add it by hand: `lifeboat man databases`"
            ));
        } else if request.yes && !request.dump_databases {
            context.output.warning(&format!("{what} is not dumped; --dump-databases adds it to a new configuration, or see `lifeboat man databases`"));
        } else if request.dump_databases || is_wanted(&what, context)? {
            let engine = running.engine.name();
            names.push(engine);
            let name = match names.iter().filter(|name| **name == engine).count() {
                1 => engine.to_owned(),
                number => format!("{engine}-{number}"),
            };
            text.push_str(&table(job, &name, &running));
        }
    }
    Ok(text)
}

fn describe(running: &Running) -> String {
    let place = match (&running.server.container, &running.directory) {
        (Some(found), _) => format!("the container {}", found.inside.name),
        (None, directory) => escape::path(directory.as_deref().unwrap_or(Path::new("?"))).to_string(),
    };
    format!("the database server in {place} ({})", running.engine.name())
}

fn is_wanted(what: &str, context: &Context) -> Result<bool, Failure> {
    let typed = context
        .output
        .answer(&format!("Dump {what} with each backup? [Y/n] "), "--dump-databases answers this")?;
    Ok(!["n", "no"].contains(&typed.to_ascii_lowercase().as_str()))
}

fn table(job: &str, name: &str, running: &Running) -> String {
    let server = &running.server;
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let path = |path: &PathBuf| quoted(&path.to_string_lossy());
    let keys = [
        ("name", Some(quoted(name))),
        ("engine", Some(quoted(running.engine.name()))),
        ("container", server.container.as_ref().map(|found| quoted(&found.inside.name))),
        ("host", server.host.as_deref().map(quoted)),
        ("socket", server.socket.as_ref().map(path)),
        ("port", server.port.map(|port| port.to_string())),
        ("user", server.user.as_deref().map(quoted)),
        ("run_as", server.run_as.as_ref().map(|(name, _)| quoted(name))),
        ("bin_dir", server.bin_dir.as_ref().map(path)),
    ];
    let mut text = format!("\n[[job.{job}.database]]\n");
    for (key, value) in keys.into_iter().filter_map(|(key, value)| Some((key, value?))) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{key} = {value}");
    }
    text
}
