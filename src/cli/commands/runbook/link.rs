//! `runbook link` and `serve`: answers by link.

use crate::base::time::Clock as _;
use crate::cli::commands::runbook::args::{LinkArgs, ServeArgs};
use crate::cli::commands::runbook::services::grants;
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::runbook::answer::find_step;
use crate::runbook::link::Links;
use crate::runbook::runs::Runs;
use crate::runbook::serve::{Context as ServerContext, serve as serve_links};
use crate::sys::clock::SystemClock;
use crate::sys::file::{atomic_write, create_private_dir, read_bounded, remove_if_present};
use crate::text::escape;

pub fn run(args: &LinkArgs, context: &Context) -> CommandResult {
    let state_dir = context.state_dir()?;
    let runs = Runs::of(&state_dir);
    let run = runs.find(&args.run)?;
    let state = runs.read(&run)?.state;
    let path = find_step(&state, &args.step);
    let asked = path.as_ref().and_then(|path| state.steps.get(path)?.asked.as_ref());
    let (Some(path), Some(asked)) = (&path, asked) else {
        return Err(Failure::usage(format!("step {} of run {run} is not waiting for an answer", args.step)));
    };
    let served = read_bounded(&runs.serve_file(), 4096).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let base = args.public_url.clone().or(served.map(|url| url.trim().to_owned())).ok_or_else(|| {
        Failure::usage("no server is running for answers by link")
            .hint("run `lifeboat runbook serve`, or give its address with --public-url")
    })?;
    let links = Links::open(&state_dir)?;
    let expires = SystemClock.now().seconds.saturating_add_unsigned(args.within.as_secs());
    let made = grants(&run, path, asked.ask.kind, &asked.ask.options, &args.whose, expires);
    let rows: Vec<_> = made
        .into_iter()
        .map(|(answer, grant)| {
            object! {
                answer,
                url: format!("{}/a/{}", base.trim_end_matches('/'), links.token(&grant)),
            }
        })
        .collect();
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.runbook-link/1", links: rows });
    }
    let text: String =
        rows.iter().map(|row| format!("{}: {}\n", escape::text(&row.answer), row.url)).collect();
    context.output.text(&text)
}

pub fn serve(args: &ServeArgs, context: &Context) -> CommandResult {
    if !args.listen.ip().to_canonical().is_loopback() && !args.behind_proxy {
        let message = format!(
            "links to {} would be sent unencrypted, and anybody who sees one can answer with it",
            args.listen
        );
        return Err(Failure::usage(message).hint(
            "listen on 127.0.0.1, or put a TLS proxy in front and add --behind-proxy --public-url https://…",
        ));
    }
    let state_dir = context.state_dir()?;
    let runs = Runs::of(&state_dir);
    let interrupt = context.interrupt()?;
    create_private_dir(&runs.root())?;
    let links = Links::open(&state_dir)?;
    let server = ServerContext { runs: runs.clone(), links, clock: Box::new(SystemClock) };
    let file = runs.serve_file();
    let served = serve_links(args.listen, server, interrupt, |address| {
        let url = args.public_url.clone().unwrap_or_else(|| format!("http://{address}"));
        let url = url.trim_end_matches('/').to_owned();
        if let Err(error) = atomic_write(&file, url.as_bytes()) {
            context.output.warn(&format!("warning: messages carry no links: {error}"));
        }
        if context.output.json {
            let address = address.to_string();
            let line =
                serde_json::json!({ "schema": "lifeboat.runbook-serve/1", "address": address, "url": url });
            // Keep serving answers even if standard output is closed.
            let _ = context.output.document(&line);
        } else {
            context.output.note(&format!("listening at {address}, reached as {url}"));
        }
    });
    // Stop advertising the URL (best effort): links are dead once the server stops.
    let _ = remove_if_present(&file);
    served?;
    Ok(Outcome::Done)
}
