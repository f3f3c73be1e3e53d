//! `lifeboat monitor`: the state of all backups for Prometheus, Nagios and Zabbix.

use std::io::Write as _;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::time::Duration;

use config::values::{parse_duration, parse_host};
use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection;
use engine::base::error_kind::ErrorKind;
use engine::base::hex::percent_encode_component;
use engine::sys::file::atomic_write_with;
use engine::sys::http::{HttpClient, HttpOptions, HttpRequest};
use monitoring::health::monitor::nagios::{AgeThresholds, NagiosState, check, line};
use monitoring::health::monitor::{dashboard, prometheus, rules, serve, zabbix};
use monitoring::health::overview;
use monitoring::health::record::TaskHistoryStore;
use monitoring::health::report::is_named;

use crate::cli::commands::status;

/// Commands for monitoring systems.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum MonitorCommand {
    /// Print, write, serve or push Prometheus metrics, or print alert rules
    ///
    /// The metrics come from this machine's own records, like `lifeboat status`, not from the repository.
    #[command(after_help = examples! {
        "lifeboat monitor prometheus --textfile /var/lib/prometheus/node-exporter":
            "From cron, every few minutes: node_exporter exports the metrics.",
        "lifeboat monitor prometheus --listen 127.0.0.1:9739":
            "As a service, which Prometheus scrapes at /metrics.",
        "lifeboat monitor prometheus --push http://pushgateway:9091":
            "Push the metrics if Prometheus cannot reach this machine.",
        "lifeboat monitor prometheus --rules > /etc/prometheus/lifeboat.yml":
            "An alert for each kind of problem.",
    })]
    Prometheus(PrometheusArgs),
    /// Print a status line for Nagios, Icinga, Naemon or Checkmk
    ///
    /// Exit status 0 is OK, 1 WARNING, 2 CRITICAL and 3 UNKNOWN. A missed objective is critical, a failed or
    /// incomplete run a warning. The line comes from this machine's own records, so the monitor must run the
    /// command here, as the user that runs the backups: through NRPE, ssh or an agent.
    #[command(after_help = examples! {
        "lifeboat monitor nagios": "All jobs, compared with the objectives.",
        "lifeboat monitor nagios home -w 24h -c 48h": "One job, with its own thresholds.",
        "lifeboat monitor nagios web1": "Check one host from the machine that monitors the fleet.",
    })]
    Nagios(NagiosArgs),
    /// Send the status to a Zabbix server or proxy, which discovers the hosts and jobs in it
    #[command(after_help = examples! {
        "lifeboat monitor zabbix --template > lifeboat.yaml": "Write the template to import and link to the host.",
        "lifeboat monitor zabbix --server zabbix.example.com": "From cron, every few minutes.",
        "lifeboat monitor zabbix --user-parameter > /etc/zabbix/zabbix_agentd.d/lifeboat.conf":
            "Let the Zabbix agent poll the status instead.",
    })]
    Zabbix(ZabbixArgs),
}

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("way"))]
pub struct PrometheusArgs {
    /// Write lifeboat.prom into this directory, from which node_exporter reads
    #[arg(long, value_name = "DIR", group = "way")]
    pub textfile: Option<PathBuf>,

    /// Push to this Pushgateway, replacing earlier metrics
    #[arg(long, value_name = "URL", group = "way")]
    pub push: Option<String>,

    /// Serve the metrics at http://ADDRESS:PORT/metrics until stopped
    #[arg(long, value_name = "ADDRESS:PORT", group = "way")]
    pub listen: Option<SocketAddr>,

    /// Print alert rules
    #[arg(long, group = "way")]
    pub rules: bool,

    /// Print a dashboard for Grafana
    #[arg(long, group = "way")]
    pub dashboard: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct NagiosArgs {
    /// Only this job; or another host, or HOST/JOB
    #[arg(value_name = "JOB")]
    pub job: Option<String>,

    /// Warn if the newest backup is older than this
    #[arg(long, short, value_name = "TIME", value_parser = parse_duration)]
    pub warning: Option<Duration>,

    /// The state is critical if the newest backup is older than this; the objectives also apply
    #[arg(long, short, value_name = "TIME", value_parser = parse_duration)]
    pub critical: Option<Duration>,
}

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("way").required(true))]
pub struct ZabbixArgs {
    /// The server or proxy to send to; the default port is 10051
    #[arg(long, value_name = "HOST[:PORT]", group = "way")]
    pub server: Option<String>,

    /// This machine's name in Zabbix, if it differs
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Print the template to import
    #[arg(long, group = "way")]
    pub template: bool,

    /// Print the line for an agent's configuration; then set the type of the item `lifeboat.status` to Zabbix
    /// agent
    #[arg(long, group = "way")]
    pub user_parameter: bool,
}

pub(crate) fn run(command: &MonitorCommand, context: &Context) -> CommandResult {
    match command {
        MonitorCommand::Prometheus(args) => prometheus(args, context),
        MonitorCommand::Nagios(args) => nagios(args, context),
        MonitorCommand::Zabbix(args) => zabbix(args, context),
    }
}

fn prometheus(args: &PrometheusArgs, context: &Context) -> CommandResult {
    let render_metrics = || status::health_report(context).map(|health| prometheus::metrics(&health));
    if args.rules {
        context.output.text(&rules::rules())?;
    } else if args.dashboard {
        context.output.document(&dashboard::dashboard())?;
    } else if let Some(address) = args.listen {
        let on_ready =
            |address| context.output.note(&format!("metrics are served at http://{address}/metrics"));
        let render_metrics = || render_metrics().map_err(|failure| failure.message().to_owned());
        serve::serve(address, prometheus::CONTENT_TYPE, context.interrupt()?, on_ready, render_metrics)
            .map_err(|error| {
                Failure::new(ErrorKind::Failed, format!("cannot listen on {address}: {error}"))
            })?;
    } else if let Some(directory) = &args.textfile {
        let text = render_metrics()?;
        atomic_write_with(&directory.join("lifeboat.prom"), |file| {
            // node_exporter runs as another user.
            file.set_permissions(std::fs::Permissions::from_mode(0o644))?;
            file.write_all(text.as_bytes())
        })?;
    } else if let Some(url) = &args.push {
        push(url, render_metrics()?, context)?;
    } else {
        context.output.text(&render_metrics()?)?;
    }
    Ok(CommandOutcome::Done)
}

fn push(url: &str, text: String, context: &Context) -> Result<(), Failure> {
    let instance = percent_encode_component(&selection::event_host(context));
    let push_url = format!("{}/metrics/job/lifeboat/instance/{instance}", url.trim_end_matches('/'));
    let request = HttpRequest::new("PUT", push_url).body(prometheus::CONTENT_TYPE, text);
    let response = HttpClient::new(HttpOptions::default())?.send(&request)?;
    if response.is_success() {
        return Ok(());
    }
    let message = format!("the Pushgateway responded with {}: {}", response.status, response.text().trim());
    Err(Failure::new(ErrorKind::Failed, message))
}

fn nagios(args: &NagiosArgs, context: &Context) -> CommandResult {
    let check_result = status::health_report(context).and_then(|mut health| {
        if let Some(job) = &args.job {
            health.retain_job(job);
            if health.jobs.is_empty() {
                if let Some(muted_job) = health.resting.iter().find(|one| is_named(job, &one.host, &one.job))
                {
                    return Ok((
                        NagiosState::Ok,
                        line(NagiosState::Ok, &format!("{job}: {}", muted_job.rest)),
                    ));
                }
                return Err(Failure::usage(format!("there is no job {job}")));
            }
        }
        Ok(check(&health, AgeThresholds { warning: args.warning, critical: args.critical }))
    });
    // Report an error as UNKNOWN: it says nothing about the backups.
    let (state, mut text) = check_result
        .unwrap_or_else(|failure| (NagiosState::Unknown, line(NagiosState::Unknown, failure.message())));
    let has_records =
        || context.state_dir().is_ok_and(|state| !TaskHistoryStore::open(&state).list().is_empty());
    if state != NagiosState::Ok && !context.environment.is_root && !has_records() {
        let end = text.find(" |").unwrap_or(text.len());
        text.insert_str(
            end,
            "; run this check as the user that runs the backups, for example with `sudo -H`",
        );
    }
    context.output.text(&format!("{text}\n"))?;
    // These kinds are chosen only for their exit statuses, 1 to 3, which Nagios interprets its own way.
    Ok(match state {
        NagiosState::Ok => CommandOutcome::Done,
        NagiosState::Warning => CommandOutcome::Reported(ErrorKind::Failed),
        NagiosState::Critical => CommandOutcome::Reported(ErrorKind::Usage),
        NagiosState::Unknown => CommandOutcome::Reported(ErrorKind::Partial),
    })
}

fn zabbix(args: &ZabbixArgs, context: &Context) -> CommandResult {
    if args.template {
        context.output.text(zabbix::TEMPLATE)?;
    } else if args.user_parameter {
        context.output.text(zabbix::USER_PARAMETER)?;
    } else if let Some(server) = &args.server {
        let health = status::health_report(context)?;
        // These types can always be serialised.
        let document = serde_json::to_string(&overview::document(&health)).unwrap_or_default();
        let host = args.host.as_ref().unwrap_or(&health.host);
        zabbix::send(server, host, &document)
            .map_err(|why| Failure::new(ErrorKind::Failed, format!("Zabbix at {server}: {why}")))?;
    }
    Ok(CommandOutcome::Done)
}
