//! `lifeboat store policy`: prints a role's policy for the bucket's kind of server, and warns about what the server
//! cannot enforce.

use std::sync::Arc;

use context::Context;
use context::exit::{CommandResult, Failure};
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::role::Role;
use engine::repo::config::Config;
use engine::store::client::Client;
use engine::store::location;
use engine::store::s3::S3Store;
use engine::store::s3::options::S3Options;
use engine::store::s3::vendor::S3Vendor;
use engine::text::escape::shell;
use serde_json::{Value, json};

use crate::cli::commands::store::PolicyArgs;
use crate::cli::commands::store::iam::{BucketPolicyBuilder, LockLimits};

/// Amazon's limit on the total length of a user's inline policies, excluding whitespace.
const INLINE_POLICY_MAX_LEN: usize = 2048;
/// Lock limits for a bucket of which only the name is known: the default of `lock-for`, in either mode.
const ANY_LOCKS: LockLimits = (None, 30);

pub(crate) fn run(args: &PolicyArgs, context: &Context) -> CommandResult {
    let (options, is_full_address) = options(args, context)?;
    let store = Arc::new(S3Store::new(context.store_options(None).apply_to(options.clone()), false));
    let client = Client::new(store.clone())?;
    let detected_vendor =
        args.server.map_or_else(|| client.block_on(store.vendor()), |named| Ok(Some(named)));
    let vendor = detected_vendor.as_ref().ok().copied().flatten();
    refuse_without_policies(vendor)?;
    // Hosts apply the lock policy in the repository's config, even if their URL has none.
    let is_reachable = options.endpoint.is_some()
        && args.server.is_none()
        && detected_vendor.is_ok()
        && vendor != Some(S3Vendor::Amazon);
    let recorded_policy = is_reachable.then(|| Config::load(&client).ok()?.lock_policy()).flatten();
    let lock = recorded_policy.map(|recorded| recorded.or_stronger(options.lock)).or(options.lock);
    let locks = lock.map(|lock| (Some(lock.mode), lock.duration.as_secs().div_ceil(86_400)));
    let builder = BucketPolicyBuilder {
        vendor: vendor.unwrap_or(S3Vendor::Amazon),
        arn: format!("arn:{}:s3:::{}", args.partition, options.bucket),
        prefix: &options.prefix,
        locks: locks.or((!is_full_address).then_some(ANY_LOCKS)),
    };
    let host = args.host.as_deref().filter(|_| args.role == Role::Writer);
    let user = args.user.as_deref().or(host).unwrap_or(args.role.as_str());
    let mut statements = builder.statements(args.role, host.unwrap_or_default());
    if vendor == Some(S3Vendor::Ceph) {
        let existing_policy = client.block_on(store.owner_and_policy()).map_err(|error| {
            Failure::from(error).hint(
                "Ceph has one policy for all users of a bucket; run this with the access key of its owner",
            )
        })?;
        statements = merge_policy(&builder, (user, statements), existing_policy)?;
    }
    let policy = json!({ "Version": "2012-10-17", "Statement": statements });
    if vendor.is_none() {
        let why =
            detected_vendor.err().map_or("the server type is unknown".to_owned(), |error| chain(&error));
        context.output.warning(&format!(
            "this policy is in Amazon's format, which the server may refuse or ignore ({why}); see --server"
        ));
    }
    if !is_full_address {
        context.output.note("This allows locks of up to 30 days. For longer locks, pass the repository's address instead of --bucket.");
    }
    print_instructions(&builder, (&options, user), &policy, context);
    if context.output.json {
        context.output.document(&policy)
    } else {
        context.output.text(&format!("{policy:#}\n"))
    }
}

/// The bucket, and whether its options are known. `--bucket` takes them from a store of that name that is in use here.
fn options(args: &PolicyArgs, context: &Context) -> Result<(S3Options, bool), Failure> {
    let parsed = match (&args.bucket, &args.url) {
        (Some(bucket), _) => {
            let bare_options =
                S3Options::parse(&format!("{bucket}/{}", args.prefix.as_deref().unwrap_or_default()))
                    .map_err(Failure::usage)?;
            let (named, configured) = (context.named_repository()?, context.settings()?.repository.values());
            let urls =
                configured.flat_map(|one| one.replica.iter().map(|replica| &replica.url).chain([&one.url]));
            let mut known_buckets = named.iter().chain(urls).filter_map(|url| location::bucket(url)?.ok());
            let known_bucket = known_buckets
                .find(|one| (&one.bucket, &one.prefix) == (&bare_options.bucket, &bare_options.prefix));
            return Ok(known_bucket.map_or((bare_options, false), |known| (known, true)));
        }
        (None, Some(url)) => location::bucket(url),
        (None, None) => context.repository(None)?.urls().find_map(location::bucket),
    };
    let parsed = parsed.ok_or_else(|| {
        Failure::usage("a policy is for an S3 bucket")
            .hint("specify one with --bucket, or a URL s3://BUCKET/PREFIX")
    })?;
    Ok((parsed.map_err(Failure::usage)?, true))
}

fn refuse_without_policies(vendor: Option<S3Vendor>) -> Result<(), Failure> {
    let (name, alternative) = match vendor {
        None | Some(S3Vendor::Amazon | S3Vendor::Minio | S3Vendor::Ceph) => return Ok(()),
        Some(S3Vendor::Garage) => (
            "Garage",
            "grant the key access with `garage bucket allow --read --write`; it can then delete \
            everything, so let another machine `lifeboat copy` to a location that the hosts cannot reach",
        ),
        Some(S3Vendor::Backblaze) => {
            ("Backblaze B2", "create an application key for this bucket alone, and use `lock=compliance`")
        }
        Some(S3Vendor::Cloudflare) => (
            "Cloudflare R2",
            "create a token for this bucket alone; it can delete everything, so let another \
            machine `lifeboat copy` to a location that the hosts cannot reach",
        ),
        Some(S3Vendor::Google) => (
            "Google Cloud Storage",
            "give the service account a role on this bucket alone, and keep soft delete on",
        ),
    };
    Err(Failure::usage(format!("{name} does not support policies")).hint(alternative))
}

/// The statements of the bucket's `existing` policy, with `user_statements` replacing those generated earlier for `user`.
fn merge_policy(
    builder: &BucketPolicyBuilder<'_>,
    (user, user_statements): (&str, Vec<Value>),
    (owner, existing): (String, Option<String>),
) -> Result<Vec<Value>, Failure> {
    if user == owner {
        return Err(Failure::usage(format!("{user} owns the bucket, and can change its policy"))
            .hint("specify another user with --user"));
    }
    let existing: Value = serde_json::from_str(existing.as_deref().unwrap_or("{}"))
        .map_err(|error| Failure::from_error(ErrorKind::Failed, &error).context("the bucket's policy"))?;
    let mut merged = match &existing["Statement"] {
        Value::Array(all) => all.clone(),
        one => Vec::from_iter(one.is_object().then(|| one.clone())),
    };
    // An object belongs to whoever has written it, so even the bucket's owner needs a grant.
    for (who, statements) in [
        (owner.as_str(), vec![builder.object_statement("Own", "Allow", &["s3:*"], &["*".into()])]),
        (user, user_statements),
    ] {
        let sid_prefix = format!(
            "Lifeboat{}",
            &blake3::hash(format!("{who} {}", builder.prefix).as_bytes()).to_hex()[..8]
        );
        let (tenant, name) = who.split_once('$').unwrap_or(("", who));
        merged.retain(|one| !one["Sid"].as_str().is_some_and(|name| name.starts_with(&sid_prefix)));
        for mut statement in statements {
            statement["Sid"] =
                format!("{sid_prefix}{}", statement["Sid"].as_str().unwrap_or_default()).into();
            statement["Principal"] = json!({ "AWS": [format!("arn:aws:iam::{tenant}:user/{name}")] });
            merged.push(statement);
        }
    }
    Ok(merged)
}

/// Says how to attach the policy, and what it does not prevent.
fn print_instructions(
    builder: &BucketPolicyBuilder<'_>,
    (options, user): (&S3Options, &str),
    policy: &Value,
    context: &Context,
) {
    let (user, name, endpoint) = (shell(user), &options.bucket, options.endpoint.as_deref().unwrap_or("URL"));
    let (server, commands) = match builder.vendor {
        S3Vendor::Minio => (
            "MinIO",
            format!(
                "mc admin policy create ALIAS {user} FILE && mc admin policy attach ALIAS {user} --user {user}"
            ),
        ),
        S3Vendor::Ceph => (
            "Ceph",
            format!(
                "aws s3api put-bucket-policy --endpoint-url {endpoint} --bucket {name} --policy file://FILE"
            ),
        ),
        _ if policy.to_string().len() > INLINE_POLICY_MAX_LEN => {
            return context.output.note("Attach this as a managed policy: it is too long for an inline one.");
        }
        _ => return,
    };
    context.output.note(&format!("For {server}'s user {user}. Save the policy, and run: {commands}"));
    let caveat = match builder.locks {
        Some(_) => {
            "nor limit a lock's duration; `lifeboat recover` undoes overwrites, and a quota limits the cost of long locks"
        }
        None => "so enable versioning on the bucket: `lifeboat recover` can then undo overwrites",
    };
    context.output.warning(&format!("no policy on {server} can forbid overwriting an object, {caveat}"));
}
