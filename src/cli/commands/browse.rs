//! `lifeboat browse`: serves the repository to a web browser, read-only.

use std::ffi::OsString;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::ffi::OsStrExt as _;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::global::{GlobalArgs, opening_options};
use config::values::parse_duration;
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::hints::DAMAGE_HINT;
use context::opening;
use crossbeam_channel::{Sender, bounded, unbounded};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::browse::path::SnapPath;
use engine::repo::open::Repository;
use engine::repo::open::prefetch::OpenPurpose;
use engine::store::directory_of;
use engine::sys::file::absolute;
use engine::text::{escape, format};
use monitoring::health::report::HealthReport;
use operations::status::health;
use web_ui::access::{AccessControl, PublicUrl};
use web_ui::catalogue::SharedFolder;
use web_ui::server::serve;
use web_ui::site::{PortalSite, SiteOptions};

/// Find and download files in a web browser
///
/// Serves the repository read-only, and prints a link. The site shows the status of each host, a calendar of
/// snapshots, their folders, and the versions of each file for download. Anyone with the link can read
/// everything that is served, regardless of file permissions. Use --only to serve a single folder.
///
/// The command runs until Ctrl-C, SIGTERM or --expires, and each run has a new link. Downloads are logged on
/// standard error. Exits with status 4 if damaged data was read. See `lifeboat man browsing`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat browse": "Browse everything, on this machine.",
    "lifeboat browse --only files1:/home/anna --expires 8h": "Share one folder for a working day.",
    "lifeboat browse --listen 127.0.0.1:8740 --url https://example.org/backups": "Behind a reverse proxy.",
})]
pub struct Args {
    /// Serve only this folder of this host, in all its snapshots
    #[arg(long, value_name = "HOST:PATH", value_parser = OsStringValueParser::new().try_map(parse_share))]
    pub only: Option<SharedFolder>,

    /// Exit after this time, such as 8h; downloads in progress may finish
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub expires: Option<Duration>,

    /// The address to listen on; port 0 selects any free port
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:0")]
    pub listen: SocketAddr,

    /// Allow an address other than loopback: the link and the files then cross the network unencrypted
    #[arg(long)]
    pub allow_unencrypted: bool,

    /// The server's public URL, if it is behind a reverse proxy or has another host name
    #[arg(long, value_name = "URL", value_parser = PublicUrl::parse)]
    pub url: Option<PublicUrl>,
}

fn parse_share(text: OsString) -> Result<SharedFolder, String> {
    let text = text.as_bytes();
    let colon =
        text.iter().position(|byte| *byte == b':').filter(|at| *at > 0 && text[at + 1..].starts_with(b"/"));
    let colon = colon.ok_or("expected a host and an absolute path, such as files1:/home/anna")?;
    let path = SnapPath::parse(&text[colon + 1..]).map_err(|error| error.to_string())?;
    Ok(SharedFolder { host: String::from_utf8_lossy(&text[..colon]).into_owned(), path })
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if !args.listen.ip().is_loopback() && !args.allow_unencrypted {
        let text =
            format!("on {}, the link and the files would cross the network unencrypted", args.listen.ip());
        return Err(Failure::usage(text).hint(
            "use an SSH tunnel or a reverse proxy (`lifeboat man browsing`), or add --allow-unencrypted",
        ));
    }
    if args.expires.is_some_and(|time| time < Duration::from_secs(1)) {
        return Err(Failure::usage("--expires must be at least 1s"));
    }
    let listen_error =
        |error| Failure::new(ErrorKind::Failed, format!("cannot listen on {}: {error}", args.listen));
    let listener = TcpListener::bind(args.listen).map_err(listen_error)?;
    let (address, interrupt) = (listener.local_addr().map_err(listen_error)?, context.interrupt()?);
    let repository = opening::repository(context, None, Role::Restorer)?;
    repository.keyring().require_role(Role::Maintainer, "listing files")?;
    // Only this thread can read the configuration, so the site requests the status over a channel. `None` ends the
    // loop.
    let (status_sender, status_requests) = unbounded::<Option<Sender<HealthReport>>>();
    let (output, shutdown_sender) = (context.output, status_sender.clone());
    let options = SiteOptions {
        share: args.only.clone(),
        command_options: command_options(args, context)?,
        log: Box::new(move |line| output.log(&escape::text(line))),
        status: Box::new(move || {
            let (reply_sender, reply_receiver) = bounded(1);
            status_sender.send(Some(reply_sender)).ok().and_then(|()| reply_receiver.recv().ok())
        }),
    };
    let indexed = repository.clone().load_for_reading(OpenPurpose::Other)?;
    let access =
        AccessControl::create(args.url.clone().unwrap_or_else(|| PublicUrl::of(address)), args.expires);
    let site = PortalSite::open(indexed, access, options)
        .map_err(|unread| Failure::new(unread.kind, unread.reason))?;
    args.only.iter().try_for_each(|share| expect_one_machine(&site, share))?;
    print_link(args, context, &site.access, address, repository.keyring().role() >= Role::Restorer)?;
    let mut serve_result = Ok(());
    thread::scope(|scope| {
        scope.spawn(|| {
            serve_result = serve(listener, Arc::clone(&site), interrupt);
            drop(shutdown_sender.send(None));
        });
        for reply in
            status_requests.into_iter().map_while(|reply| reply).filter(|_| context.global.as_of.is_none())
        {
            match status(context, &repository) {
                Ok(health) => drop(reply.send(health)),
                Err(failure) => output.warning(&format!("the status is not shown: {}", failure.message())),
            }
        }
    });
    serve_result.map_err(listen_error)?;
    if !interrupt.is_set() {
        output.note("the link has expired");
    }
    if site.has_seen_damage() {
        return Err(
            Failure::new(ErrorKind::Damage, "some of the data that was read is damaged").hint(DAMAGE_HINT)
        );
    }
    Ok(CommandOutcome::Done)
}

/// The command-line options that select and open the repository, with absolute paths. A shared folder reveals none of
/// these paths, and no page shows `--passphrase-command`, which may contain the passphrase.
fn command_options(args: &Args, context: &Context) -> Result<String, Failure> {
    let (global, choice) = (&context.global, context.repository(None)?);
    let mut shown_args = GlobalArgs { as_of: global.as_of, ..GlobalArgs::default() };
    if args.only.is_none() {
        let location =
            directory_of(&choice.url).map_or(choice.url, |path| absolute(&path).display().to_string());
        shown_args.repo = global.repo.as_ref().map(|_| choice.name.unwrap_or(location));
        shown_args.identity = global.identity.iter().map(absolute).collect();
        shown_args.passphrase_file = global.passphrase_file.as_deref().map(absolute);
        shown_args.config = global.config.as_deref().map(absolute);
    }
    Ok(opening_options(None, &shown_args))
}

fn expect_one_machine(site: &PortalSite, SharedFolder { host, path }: &SharedFolder) -> Result<(), Failure> {
    let machines = Vec::from_iter(site.catalogue().machines());
    match machines.len() {
        1 => Ok(()),
        0 if site.has_seen_damage() => {
            Err(Failure::new(ErrorKind::Damage, format!("{path} of {host} cannot be read")).hint(DAMAGE_HINT))
        }
        0 => Err(Failure::usage(format!("no snapshot of {host} has a folder {path}")).hint(
            "`lifeboat snapshots` lists hosts and sources; the path must not lead through a symbolic link",
        )),
        _ => Err(Failure::usage(format!("several machines are named {host}"))
            .hint(format!("specify one of: {}", machines.join(", ")))),
    }
}

fn print_link(
    args: &Args,
    context: &Context,
    access: &AccessControl,
    address: SocketAddr,
    can_download: bool,
) -> CommandResult {
    let (link, expires) = (access.link(), access.expires());
    let scope = args
        .only
        .as_ref()
        .map_or("all backups".into(), |share| format!("{} of {}", share.path, escape::text(&share.host)));
    let expiry_text = expires.map_or("Ctrl-C".into(), format::timestamp);
    if !can_download {
        context.output.warning("a maintainer's key can only list files; downloads require a restorer's key");
    }
    if context.output.json {
        let expires = expires.map(format::rfc3339);
        return context
            .output
            .document(&object! { schema: "lifeboat.browse/1", link, address, expires, can_download });
    }
    context.output.note(&format!(
        "listening on {address}; until {expiry_text}, anyone with this link can read {scope}:"
    ));
    context.output.text(&format!("{link}\n"))
}

/// The result of `status --refresh`, restricted to this repository.
fn status(context: &Context, repository: &Repository) -> Result<HealthReport, Failure> {
    let title = context.repository(None)?.title();
    let (view, _) = health::query_view(&repository.with_newest_keys()?, &title)?;
    let mut inputs = health::collect_inputs(context, false)?;
    inputs.views = vec![view];
    // Drop the local records of ad hoc backups: the repository is more reliable about which host they belong to.
    let configured_jobs = &context.settings()?.job;
    inputs.jobs.retain(|job| job.repository == title && configured_jobs.contains_key(&job.name));
    inputs.policies.retain(|policy| policy.repository == title);
    inputs.repair_logs.retain(|note| note.repository == title);
    Ok(HealthReport::new(&inputs))
}
