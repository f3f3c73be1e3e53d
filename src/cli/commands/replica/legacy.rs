//! `lifeboat replica add`, `heal` and `verify`: deprecated forms of `sync` and `status`, with their own JSON output and
//! exit statuses.

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening;
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::store::replicas::compare::CompareDepth;
use engine::store::replicas::spec::{self, PRIMARY_NAME, ReplicaRole, ReplicaSpec};
use engine::text::escape;
use monitoring::health::record::RunMetrics;

use crate::cli::commands::replica::{ReplicaSyncArgs, status, sync};

#[derive(Clone, Debug, clap::Args)]
pub struct ReplicaAddArgs {
    /// The replica's name
    #[arg(value_name = "NAME")]
    pub name: String,

    /// The replica's location, unless it is in the configuration already
    #[arg(long, value_name = "URL")]
    pub url: Option<String>,

    /// The replica's failure domain
    #[arg(long, value_name = "ZONE")]
    pub zone: Option<String>,

    /// The replica receives all data, but writes do not wait for it
    #[arg(long)]
    pub mirror: bool,

    /// The replica's share of the reads
    #[arg(long, value_name = "N")]
    pub weight: Option<u32>,
}

pub(crate) fn add(args: &ReplicaAddArgs, context: &Context) -> CommandResult {
    let mut choice = context.repository(None)?;
    let mut extended = choice.clone();
    let configuration = extend(args, &mut extended)?;
    // Create nothing unless there is a repository to copy.
    opening::store_and_config(context, &choice)?.1.map_err(|error| Failure::from(&error))?;
    choice.replicas = extended.replicas;
    let sync_args = ReplicaSyncArgs { names: vec![args.name.clone()], deep: false, from: None };
    let outcome = sync::run_with(&sync_args, &choice, context, &mut RunMetrics::default(), |synced, _| {
        context.output.document(&object! {
            schema: "lifeboat.replica-add/1",
            #[serde(flatten)] synced: synced.first(),
            configuration: &configuration,
        })
    })?;
    if let Some(lines) = configuration.filter(|_| !context.output.json) {
        let lines = escape::lines(&lines);
        context.output.text(&format!("\nAdd this to the configuration of every host:\n\n{lines}"))?;
    }
    Ok(outcome)
}

/// Adds the replica to `choice` unless it is configured. Returns the lines that the configuration lacks.
fn extend(args: &ReplicaAddArgs, choice: &mut RepositoryChoice) -> Result<Option<String>, Failure> {
    let name = escape::text(&args.name);
    let url = match (choice.replicas.iter().find(|spec| spec.name == args.name), &args.url) {
        (None, Some(url)) => url,
        (None, None) => {
            return Err(Failure::usage(format!("the configuration has no replica `{name}`"))
                .hint("specify its location with --url, or add it to the configuration first"));
        }
        (Some(known), Some(url)) if known.url != *url => {
            return Err(Failure::usage(format!("replica `{name}` is at {}", escape::text(&known.url))));
        }
        (Some(_), _) => return Ok(None),
    };
    if choice.replicas.is_empty() {
        choice.replicas.push(ReplicaSpec::new(PRIMARY_NAME, choice.url.clone()));
    }
    let weight = args.weight.unwrap_or(1);
    // It does not count towards the quorum before the configuration says so.
    choice.replicas.push(ReplicaSpec {
        role: ReplicaRole::Mirror,
        weight,
        ..ReplicaSpec::new(&args.name, url)
    });
    if let Some(why) = spec::validation_error(&choice.replicas, choice.replica_options.write_quorum) {
        return Err(Failure::usage(why));
    }
    // A JSON string is a TOML string as well.
    let line = |key: &str, text: &str| format!("{key} = {}\n", serde_json::Value::from(text));
    let mut lines = format!("[[repository.{}.replica]]\n", choice.name.as_deref().unwrap_or("NAME"));
    lines.extend([line("name", &args.name), line("url", url)]);
    lines.extend(args.zone.as_deref().map(|zone| line("zone", zone)));
    lines.extend(args.mirror.then(|| line("role", ReplicaRole::Mirror.as_str())));
    lines.extend((weight != 1).then(|| format!("weight = {weight}\n")));
    Ok(Some(lines))
}

pub(crate) fn heal(context: &Context, metrics: &mut RunMetrics) -> CommandResult {
    let sync_args = ReplicaSyncArgs { names: Vec::new(), deep: true, from: None };
    sync::run_with(&sync_args, &context.repository(None)?, context, metrics, |synced, healed| {
        let (repaired, unrepaired) = (&healed.repaired, &healed.unrepaired);
        context.output.document(&object! { schema: "lifeboat.replica-heal/1", synced, repaired, unrepaired })
    })
}

pub(crate) fn verify(context: &Context, is_deep: bool) -> CommandResult {
    let (client, config) = opening::store_and_config(context, &context.repository(None)?)?;
    let comparison = status::compare(context, &client, CompareDepth::deep_if(is_deep))?;
    if comparison.objects == 0 {
        config.map_err(|error| Failure::from(&error))?;
    }
    let has_missing = comparison.replicas.iter().any(|one| one.is_reachable && !one.missing.is_empty());
    let outcome =
        if has_missing { CommandOutcome::Reported(ErrorKind::Damage) } else { status::outcome(&comparison) };
    if context.output.json {
        context.output.document(&object! {
            schema: "lifeboat.replica-verify/1",
            same: matches!(outcome, CommandOutcome::Done),
            #[serde(flatten)] comparison: &comparison,
        })?;
    } else {
        context.output.text(&status::summary(&comparison))?;
    }
    Ok(outcome)
}
