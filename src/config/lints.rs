//! Warnings about a valid configuration: values that are probably unintended, and patterns that cannot match.

use std::ops::Range;
use std::path::Path;

use engine::filter::{Filter, FilterOptions, read_exclude_file};
use engine::sys::home::HomeDir;
use monitoring::notify::channel::url::is_in_domain;
use support::schema::check::{named_tables, parse, spanned_strings};
use support::schema::diagnostic::{Diagnostic, locate_and_sort};
use support::schema::lints::{lint_path, lint_unexpanded_path};
use toml::de::DeTable;

use crate::model::{JobSettings, Settings};

/// The warnings about values in `source`, the text of `settings`.
pub fn lint_values(source: &str, settings: &Settings) -> Vec<Diagnostic> {
    let (document, mut diagnostics) = parse(source, Settings::KEYS);
    // `$HOME` is not expanded if a directory has that name.
    for (key, table) in named_tables(document.get_ref(), "repository") {
        let Some(repository) = settings.repository.get(key.get_ref().as_ref()) else { continue };
        let url_spans = spanned_strings(table.get("url"))
            .into_iter()
            .filter(|(url, _)| lint_unexpanded_path(url).is_none());
        diagnostics.extend(
            url_spans.filter_map(|(_, span)| Some(Diagnostic::warning(span, lint_path(&repository.url)?))),
        );
    }
    for (key, _) in named_tables(document.get_ref(), "channel") {
        let Some(channel) = settings.channel.get(key.get_ref().as_ref()) else { continue };
        if channel.r#type == "opsgenie"
            && channel.url.as_ref().is_none_or(|url| is_in_domain(url, "opsgenie.com"))
        {
            let text = "Opsgenie's API shuts down on 2027-04-05; after moving to Jira Service Management, set \
                        type = \"jsm\" without a `url`";
            diagnostics.push(Diagnostic::warning(key.span(), text.to_owned()));
        }
    }
    locate_and_sort(source, diagnostics)
}

/// The warnings about the patterns of all jobs, including those in exclude files.
pub fn lint_patterns(source: &str, settings: &Settings, home: &HomeDir) -> Vec<Diagnostic> {
    let (document, _) = DeTable::parse_recoverable(source);
    let mut diagnostics = Vec::new();
    for (key, table) in named_tables(document.get_ref(), "job") {
        let Some(job) = settings.job.get(key.get_ref().as_ref()) else { continue };
        let exclude_files_span = table.get("exclude_files").map_or(key.span(), |files| files.span());
        let pattern_spans =
            [spanned_strings(table.get("exclude")), spanned_strings(table.get("iexclude"))].concat();
        let span_of = |pattern: &str| -> Range<usize> {
            pattern_spans
                .iter()
                .find(|(text, _)| *text == pattern)
                .map_or(exclude_files_span.clone(), |(_, span)| span.clone())
        };
        match build_filter(job, home) {
            Ok(filter) => {
                let lints = filter.lints(&job.sources, true);
                diagnostics
                    .extend(lints.iter().map(|it| Diagnostic::warning(span_of(&it.pattern), it.to_string())));
            }
            // A hook may write the file, or it may be on another machine.
            Err(why) => diagnostics
                .push(Diagnostic::warning(exclude_files_span, format!("the job cannot run now: {why}"))),
        }
    }
    locate_and_sort(source, diagnostics)
}

fn build_filter(job: &JobSettings, home: &HomeDir) -> Result<Filter, String> {
    let read = |path: &Path| read_exclude_file(path).map_err(|error| format!("{error}: {}", error.source));
    let options = FilterOptions {
        exclude: job.exclude.clone(),
        iexclude: job.iexclude.clone(),
        exclude_files: job.exclude_files.iter().map(|path| read(path)).collect::<Result<_, _>>()?,
        home: home.clone(),
        sources: job.sources.clone(),
        ..FilterOptions::default()
    };
    Filter::new(options).map_err(|error| error.to_string())
}
