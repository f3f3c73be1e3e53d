//! Turns the options for excludes and retention into TOML lines of the job.

use std::ffi::OsStr;
use std::path::PathBuf;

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

use crate::setup::SetupOptions;

const ITEMS_PER_LINE: usize = 6;
const DEFAULT_RETENTION: &str = "retention = { keep_daily = 14, keep_weekly = 8, keep_monthly = 12 }\n";

/// Quotes a string for TOML, which accepts JSON's escapes, and needs one more character escaped.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

/// The sources that `request` and the configuration name; none for a whole machine.
pub(crate) fn known_sources(request: &SetupOptions, context: &Context) -> Vec<PathBuf> {
    let home = context.environment.home();
    let jobs = context.settings().into_iter().flat_map(|settings| settings.job.values());
    let typed = request.sources.iter().map(|source| home.resolve_argument(source));
    typed.chain(jobs.flat_map(|job| job.sources.clone())).filter(|_| !request.whole_machine).collect()
}

/// `excludes`, with absolute paths, once its patterns and files are known to be usable.
pub(crate) fn validate_excludes(excludes: &ExcludeArgs, context: &Context) -> Result<ExcludeArgs, Failure> {
    let mut checked = excludes.clone();
    for pattern in excludes.exclude.iter().chain(&excludes.iexclude) {
        check_pattern(pattern).map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
    }
    for file in &mut checked.exclude_file {
        *file = absolute(context.environment.home().resolve_argument(file));
        read_exclude_file(file).map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
    }
    Ok(checked)
}

/// The patterns of `excludes`, which `checked` has returned.
pub(crate) fn compile_excludes(excludes: &ExcludeArgs, context: &Context) -> Result<ExcludeRules, Failure> {
    let ExcludeArgs { exclude, iexclude, exclude_file: exclude_files, .. } = excludes.clone();
    let job = JobSettings { exclude, iexclude, exclude_files, ..JobSettings::default() };
    job.exclude_rules(&context.environment.home()).map_err(Failure::usage)
}

pub(crate) fn exclude_lines(excludes: &ExcludeArgs) -> String {
    let keys = [
        ("exclude", json!(excludes.exclude)),
        ("iexclude", json!(excludes.iexclude)),
        ("exclude_files", json!(to_strings(&excludes.exclude_file))),
        ("exclude_caches", json!(excludes.exclude_caches)),
        ("exclude_if_present", json!(to_strings(&excludes.exclude_if_present))),
        ("exclude_larger_than", json!(excludes.exclude_larger_than.map(|bytes| format!("{bytes}B")))),
        ("exclude_xattrs", json!(to_strings(&excludes.exclude_xattr))),
        ("nodump", json!(excludes.nodump)),
        ("one_file_system", json!(excludes.one_file_system)),
    ];
    assignments(keys).map(|line| line + "\n").collect()
}

/// Whether `job` excludes everything that `given` does.
pub(crate) fn has_excludes(job: &JobSettings, excludes: &ExcludeArgs) -> bool {
    let lists = [
        (job.exclude.clone(), excludes.exclude.clone()),
        (job.iexclude.clone(), excludes.iexclude.clone()),
        (to_strings(&job.exclude_files), to_strings(&excludes.exclude_file)),
        (job.exclude_if_present.clone(), to_strings(&excludes.exclude_if_present)),
        (job.exclude_xattrs.clone(), to_strings(&excludes.exclude_xattr)),
    ];
    let flags = [
        (job.exclude_caches, excludes.exclude_caches),
        (job.nodump, excludes.nodump),
        (job.one_file_system, excludes.one_file_system),
    ];
    lists.iter().all(|(own, given)| given.iter().all(|one| own.contains(one)))
        && flags.iter().all(|(own, given)| !given || *own == Some(true))
        && excludes.exclude_larger_than.is_none_or(|bytes| job.exclude_larger_than == Some(bytes))
}

pub(crate) fn retention_line(retention: &RetentionSettings) -> Result<String, Failure> {
    if *retention == RetentionSettings::default() {
        return Ok(DEFAULT_RETENTION.into());
    }
    if retention.policy().is_empty() {
        return Err(
            Failure::usage("this retention policy keeps nothing").hint("pass a rule such as --keep-daily 14")
        );
    }
    Ok(given_rules_line(retention))
}

/// The `retention` line with the rules that are given, even if they keep nothing by themselves.
pub(crate) fn given_rules_line(retention: &RetentionSettings) -> String {
    let policy = retention.policy();
    let keep = |keep: Option<KeepRule>| match keep {
        Some(KeepRule::Count(count)) => json!(count),
        Some(KeepRule::Within(interval)) => json!(interval.to_string()),
        None => Value::Null,
    };
    let keys = [
        ("keep_last", json!(retention.keep_last)),
        ("keep_within", keep(policy.within.map(KeepRule::Within))),
        ("keep_hourly", keep(retention.keep_hourly)),
        ("keep_daily", keep(retention.keep_daily)),
        ("keep_weekly", keep(retention.keep_weekly)),
        ("keep_monthly", keep(retention.keep_monthly)),
        ("keep_quarterly", keep(retention.keep_quarterly)),
        ("keep_yearly", keep(retention.keep_yearly)),
        ("keep_tags", json!(retention.keep_tags)),
        ("time_zone", json!(retention.time_zone)),
        ("max_forget", json!(retention.max_forget.map(|percent| format!("{percent}%")))),
    ];
    format!("retention = {{ {} }}\n", Vec::from_iter(assignments(keys)).join(", "))
}

fn to_strings(names: &[impl AsRef<OsStr>]) -> Vec<String> {
    names.iter().map(|name| name.as_ref().to_string_lossy().into_owned()).collect()
}

/// `key = value` for each key that is set. TOML writes these values as JSON does.
fn assignments<const N: usize>(keys: [(&'static str, Value); N]) -> impl Iterator<Item = String> {
    keys.into_iter().filter_map(|(key, value)| match value {
        Value::Null | Value::Bool(false) => None,
        Value::Array(items) if items.is_empty() => None,
        Value::Array(items) if items.len() > ITEMS_PER_LINE => Some(format!(
            "{key} = [\n    {},\n]",
            Vec::from_iter(items.iter().map(Value::to_string)).join(",\n    ")
        )),
        Value::Array(items) => {
            Some(format!("{key} = [{}]", Vec::from_iter(items.iter().map(Value::to_string)).join(", ")))
        }
        value => Some(format!("{key} = {value}")),
    })
}
