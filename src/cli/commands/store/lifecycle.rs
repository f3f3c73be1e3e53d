//! `lifeboat store lifecycle`: the rules that move file contents, and nothing else, to a cheaper class.
//!
//! A lifecycle rule selects objects by one prefix, and cannot exclude any. Packs of trees begin with one
//! hexadecimal digit, so each of the other fifteen gets a rule.

use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::limits::META_PACK_DIGIT;
use engine::store::kind::ObjectKind;
use engine::store::location;
use serde_json::{Value, json};

const STORAGE_CLASSES: [&str; 6] =
    ["STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE"];
/// Minimum age at which S3 moves an object to an infrequent-access class.
const INFREQUENT_MIN_DAYS: u16 = 30;

/// Print the lifecycle rules that move old file contents to a cheaper storage class
///
/// The rules select only the packs with file contents. The index, the keys, the snapshots and the packs with
/// directories must stay readable: every command needs them. Nothing is changed in the bucket. Applying a
/// lifecycle configuration replaces the bucket's current one, so merge any existing rules with these.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat store lifecycle s3://backups/prod --class DEEP_ARCHIVE --after-days 90 > rules.json":
        "Rules for `aws s3api put-bucket-lifecycle-configuration`; see `lifeboat man cold-storage`.",
})]
pub struct Args {
    /// The store as an s3:// URL (default: the repository given by --repo)
    #[arg(value_name = "URL")]
    pub url: Option<String>,

    /// The storage class to move to
    #[arg(long, value_name = "CLASS", default_value = "GLACIER", value_parser = STORAGE_CLASSES)]
    pub class: String,

    /// The age at which a pack is moved
    #[arg(long, value_name = "DAYS", default_value_t = 30)]
    pub after_days: u16,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let url = match &args.url {
        Some(url) => url.clone(),
        None => context.repository(None)?.url,
    };
    let parsed = location::bucket(&url).ok_or_else(|| {
        Failure::usage("lifecycle rules are for an S3 bucket").hint("specify one as s3://BUCKET/PREFIX")
    })?;
    let options = parsed.map_err(Failure::usage)?;
    if args.class.ends_with("_IA") && args.after_days < INFREQUENT_MIN_DAYS {
        return Err(Failure::usage(format!(
            "S3 moves objects to {} only after {INFREQUENT_MIN_DAYS} days or more",
            args.class
        )));
    }
    let rules = rules(&options.prefix, args);
    if context.output.json {
        context.output.document(&rules)
    } else {
        context.output.text(&format!("{rules:#}\n"))
    }
}

/// `prefix` is empty, or ends in `/`.
fn rules(prefix: &str, args: &Args) -> Value {
    // Rule ids must be unique in the bucket and are too short to hold a long prefix, so hash it.
    let prefix_hash = &blake3::hash(prefix.as_bytes()).to_hex()[..8];
    let rule = |digit: char| {
        json!({
            "ID": format!("lifeboat-{prefix_hash}-contents-{digit}"),
            "Status": "Enabled",
            "Filter": { "Prefix": format!("{prefix}{}{digit}", ObjectKind::Pack.prefix()) },
            "Transitions": [{ "Days": args.after_days, "StorageClass": args.class }],
        })
    };
    let digits = "0123456789abcdef".chars().filter(|digit| *digit != META_PACK_DIGIT);
    json!({ "Rules": digits.map(rule).collect::<Vec<Value>>() })
}
