//! Turns the options for excludes and retention into TOML lines of the job.

use std::ffi::OsStr;

use config::excludes::ExcludeArgs;
use config::model::JobSettings;
use config::retention::RetentionSettings;
use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::filter::{ExcludeRules, check_pattern, read_exclude_file};
use engine::maintain::retention::interval::KeepRule;
use engine::sys::file::absolute;
use serde_json::{Value, json};

const ITEMS_IN_A_LINE: usize = 6;
const DEFAULT_RETENTION: &str = "retention = { keep_daily = 14, keep_weekly = 8, keep_monthly = 12 }\n";

/// Quotes a string for TOML, which accepts JSON's escapes, and needs one more character escaped.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

/// `given`, with absolute paths, once its patterns and files are known to be usable.
pub(crate) fn checked(given: &ExcludeArgs, context: &Context) -> Result<ExcludeArgs, Failure> {
    let mut checked = given.clone();
    for pattern in given.exclude.iter().chain(&given.iexclude) {
        check_pattern(pattern).map_err(|error| Failure::of(ErrorKind::Usage, &error))?;
    }
    for file in &mut checked.exclude_file {
        *file = absolute(context.environment.home().resolve_argument(file));
        read_exclude_file(file).map_err(|error| Failure::of(ErrorKind::Usage, &error))?;
    }
    Ok(checked)
}

/// The patterns of `given`, which `checked` has returned.
pub(crate) fn compiled(given: &ExcludeArgs, context: &Context) -> Result<ExcludeRules, Failure> {
    let ExcludeArgs { exclude, iexclude, exclude_file: exclude_files, .. } = given.clone();
    let job = JobSettings { exclude, iexclude, exclude_files, ..JobSettings::default() };
    job.rules(&context.environment.home()).map_err(Failure::usage)
}

pub(crate) fn exclude_lines(given: &ExcludeArgs) -> String {
    let keys = [
        ("exclude", json!(given.exclude)),
        ("iexclude", json!(given.iexclude)),
        ("exclude_files", json!(texts(&given.exclude_file))),
        ("exclude_caches", json!(given.exclude_caches)),
        ("exclude_if_present", json!(texts(&given.exclude_if_present))),
        ("exclude_larger_than", json!(given.exclude_larger_than.map(|bytes| format!("{bytes}B")))),
        ("exclude_xattrs", json!(texts(&given.exclude_xattr))),
        ("nodump", json!(given.nodump)),
        ("one_file_system", json!(given.one_file_system)),
    ];
    assignments(keys).map(|line| line + "\n").collect()
}

/// Whether `job` excludes everything that `given` does.
pub(crate) fn has_excludes(job: &JobSettings, given: &ExcludeArgs) -> bool {
    let lists = [
        (job.exclude.clone(), given.exclude.clone()),
        (job.iexclude.clone(), given.iexclude.clone()),
        (texts(&job.exclude_files), texts(&given.exclude_file)),
        (job.exclude_if_present.clone(), texts(&given.exclude_if_present)),
        (job.exclude_xattrs.clone(), texts(&given.exclude_xattr)),
    ];
    let flags = [
        (job.exclude_caches, given.exclude_caches),
        (job.nodump, given.nodump),
        (job.one_file_system, given.one_file_system),
    ];
    lists.iter().all(|(own, given)| given.iter().all(|one| own.contains(one)))
        && flags.iter().all(|(own, given)| !given || *own == Some(true))
        && given.exclude_larger_than.is_none_or(|bytes| job.exclude_larger_than == Some(bytes))
}

pub(crate) fn retention_line(given: &RetentionSettings) -> Result<String, Failure> {
    if *given == RetentionSettings::default() {
        return Ok(DEFAULT_RETENTION.into());
    }
    let policy = given.policy();
    if policy.is_empty() {
        return Err(
            Failure::usage("this retention policy keeps nothing").hint("pass a rule such as --keep-daily 14")
        );
    }
    let keep = |keep: Option<KeepRule>| match keep {
        Some(KeepRule::Count(count)) => json!(count),
        Some(KeepRule::Within(interval)) => json!(interval.to_string()),
        None => Value::Null,
    };
    let keys = [
        ("keep_last", json!(given.keep_last)),
        ("keep_within", keep(policy.within.map(KeepRule::Within))),
        ("keep_hourly", keep(given.keep_hourly)),
        ("keep_daily", keep(given.keep_daily)),
        ("keep_weekly", keep(given.keep_weekly)),
        ("keep_monthly", keep(given.keep_monthly)),
        ("keep_quarterly", keep(given.keep_quarterly)),
        ("keep_yearly", keep(given.keep_yearly)),
        ("keep_tags", json!(given.keep_tags)),
        ("time_zone", json!(given.time_zone)),
        ("max_forget", json!(given.max_forget.map(|percent| format!("{percent}%")))),
    ];
    Ok(format!("retention = {{ {} }}\n", Vec::from_iter(assignments(keys)).join(", ")))
}

fn texts(names: &[impl AsRef<OsStr>]) -> Vec<String> {
    names.iter().map(|name| name.as_ref().to_string_lossy().into_owned()).collect()
}

/// `key = value` for each key that is set. TOML writes these values as JSON does.
fn assignments<const N: usize>(keys: [(&'static str, Value); N]) -> impl Iterator<Item = String> {
    keys.into_iter().filter_map(|(key, value)| match value {
        Value::Null | Value::Bool(false) => None,
        Value::Array(items) if items.is_empty() => None,
        Value::Array(items) if items.len() > ITEMS_IN_A_LINE => Some(format!(
            "{key} = [\n    {},\n]",
            Vec::from_iter(items.iter().map(Value::to_string)).join(",\n    ")
        )),
        Value::Array(items) => {
            Some(format!("{key} = [{}]", Vec::from_iter(items.iter().map(Value::to_string)).join(", ")))
        }
        value => Some(format!("{key} = {value}")),
    })
}
