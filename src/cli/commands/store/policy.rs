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
const INLINE_MAX: usize = 2048;
/// Lock limits for a bucket of which only the name is known: the default of `lock-for`, in either mode.
const ANY_LOCKS: LockLimits = (None, 30);

pub(crate) fn run(args: &PolicyArgs, context: &Context) -> CommandResult {
    let (options, is_whole_address) = options(args, context)?;
    let store = Arc::new(S3Store::new(context.store_options(None).apply_to(options.clone()), false));
    let client = Client::new(store.clone())?;
    let found = args.server.map_or_else(|| client.block_on(store.vendor()), |named| Ok(Some(named)));
    let maker = found.as_ref().ok().copied().flatten();
    refuse_without_policies(maker)?;
    // Hosts apply the lock policy in the repository's config, even if their URL has none.
    let is_reached = options.endpoint.is_some()
        && args.server.is_none()
        && found.is_ok()
        && maker != Some(S3Vendor::Amazon);
    let recorded = is_reached.then(|| Config::load(&client).ok()?.lock_policy()).flatten();
    let lock = recorded.map(|recorded| recorded.or_stronger(options.lock)).or(options.lock);
    let locks = lock.map(|lock| (Some(lock.mode), lock.duration.as_secs().div_ceil(86_400)));
    let bucket = BucketPolicyBuilder {
        maker: maker.unwrap_or(S3Vendor::Amazon),
        arn: format!("arn:{}:s3:::{}", args.partition, options.bucket),
        prefix: &options.prefix,
        locks: locks.or((!is_whole_address).then_some(ANY_LOCKS)),
    };
    let host = args.host.as_deref().filter(|_| args.role == Role::Writer);
    let user = args.user.as_deref().or(host).unwrap_or(args.role.as_str());
    let mut statements = bucket.statements(args.role, host.unwrap_or_default());
    if maker == Some(S3Vendor::Ceph) {
        let present = client.block_on(store.owner_and_policy()).map_err(|error| {
            Failure::from(error).hint(
                "Ceph has one policy for all users of a bucket; run this with the access key of its owner",
            )
        })?;
        statements = merge_policy(&bucket, (user, statements), present)?;
    }
    let policy = json!({ "Version": "2012-10-17", "Statement": statements });
    if maker.is_none() {
        let why = found.err().map_or("the server type is unknown".to_owned(), |error| chain(&error));
        context.output.warning(&format!(
            "this policy is in Amazon's format, which the server may refuse or ignore ({why}); see --server"
        ));
    }
    if !is_whole_address {
        context.output.note("This allows locks of up to 30 days. For longer locks, pass the repository's address instead of --bucket.");
    }
    print_instructions(&bucket, (&options, user), &policy, context);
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
            let bare = S3Options::parse(&format!("{bucket}/{}", args.prefix.as_deref().unwrap_or_default()))
                .map_err(Failure::usage)?;
            let (named, configured) = (context.named_repository()?, context.settings()?.repository.values());
            let urls =
                configured.flat_map(|one| one.replica.iter().map(|replica| &replica.url).chain([&one.url]));
            let mut known = named.iter().chain(urls).filter_map(|url| location::bucket(url)?.ok());
            let known = known.find(|one| (&one.bucket, &one.prefix) == (&bare.bucket, &bare.prefix));
            return Ok(known.map_or((bare, false), |known| (known, true)));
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

fn refuse_without_policies(maker: Option<S3Vendor>) -> Result<(), Failure> {
    let (name, instead) = match maker {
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
    Err(Failure::usage(format!("{name} does not support policies")).hint(instead))
}

/// The statements of the bucket's `present` policy, with `own` replacing those generated earlier for `user`.
fn merge_policy(
    bucket: &BucketPolicyBuilder<'_>,
    (user, own): (&str, Vec<Value>),
    (owner, present): (String, Option<String>),
) -> Result<Vec<Value>, Failure> {
    if user == owner {
        return Err(Failure::usage(format!("{user} owns the bucket, and can change its policy"))
            .hint("specify another user with --user"));
    }
    let present: Value = serde_json::from_str(present.as_deref().unwrap_or("{}"))
        .map_err(|error| Failure::of(ErrorKind::Failed, &error).context("the bucket's policy"))?;
    let mut all = match &present["Statement"] {
        Value::Array(all) => all.clone(),
        one => Vec::from_iter(one.is_object().then(|| one.clone())),
    };
    // An object belongs to whoever has written it, so even the bucket's owner needs a grant.
    for (who, statements) in
        [(owner.as_str(), vec![bucket.on_objects("Own", "Allow", &["s3:*"], &["*".into()])]), (user, own)]
    {
        let mark =
            format!("Lifeboat{}", &blake3::hash(format!("{who} {}", bucket.prefix).as_bytes()).to_hex()[..8]);
        let (tenant, name) = who.split_once('$').unwrap_or(("", who));
        all.retain(|one| !one["Sid"].as_str().is_some_and(|name| name.starts_with(&mark)));
        for mut one in statements {
            one["Sid"] = format!("{mark}{}", one["Sid"].as_str().unwrap_or_default()).into();
            one["Principal"] = json!({ "AWS": [format!("arn:aws:iam::{tenant}:user/{name}")] });
            all.push(one);
        }
    }
    Ok(all)
}

/// Says how to attach the policy, and what it does not prevent.
fn print_instructions(
    bucket: &BucketPolicyBuilder<'_>,
    (options, user): (&S3Options, &str),
    policy: &Value,
    context: &Context,
) {
    let (user, name, endpoint) = (shell(user), &options.bucket, options.endpoint.as_deref().unwrap_or("URL"));
    let (server, commands) = match bucket.maker {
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
        _ if policy.to_string().len() > INLINE_MAX => {
            return context.output.note("Attach this as a managed policy: it is too long for an inline one.");
        }
        _ => return,
    };
    context.output.note(&format!("For {server}'s user {user}. Save the policy, and run: {commands}"));
    let rest = match bucket.locks {
        Some(_) => {
            "nor limit a lock's duration; `lifeboat recover` undoes overwrites, and a quota limits the cost of long locks"
        }
        None => "so enable versioning on the bucket: `lifeboat recover` can then undo overwrites",
    };
    context.output.warning(&format!("no policy on {server} can forbid overwriting an object, {rest}"));
}
