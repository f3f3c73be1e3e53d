//! Warnings about a valid configuration: values that are probably unintended, and patterns that cannot match.

use std::ops::Range;
use std::path::Path;

use engine::filter::{Filter, FilterOptions, read_exclude_file};
use engine::sys::home::Home;
use monitoring::notify::channel::url::is_at;
use support::schema::check::{named, parse, texts};
use support::schema::doubts::{of_path, of_written_path};
use support::schema::mistake::{Mistake, in_order};
use toml::de::DeTable;

use crate::model::{JobSettings, Settings};

/// The warnings about values in `source`, the text of `settings`.
pub fn of_values(source: &str, settings: &Settings) -> Vec<Mistake> {
    let (document, mut found) = parse(source, Settings::KEYS);
    // `$HOME` is not expanded if a directory has that name.
    for (key, table) in named(document.get_ref(), "repository") {
        let Some(repository) = settings.repository.get(key.get_ref().as_ref()) else { continue };
        let written = texts(table.get("url")).into_iter().filter(|(url, _)| of_written_path(url).is_none());
        found.extend(written.filter_map(|(_, span)| Some(Mistake::warning(span, of_path(&repository.url)?))));
    }
    for (key, _) in named(document.get_ref(), "channel") {
        let Some(channel) = settings.channel.get(key.get_ref().as_ref()) else { continue };
        if channel.r#type == "opsgenie" && channel.url.as_ref().is_none_or(|url| is_at(url, "opsgenie.com")) {
            let text = "Opsgenie's API ends on 2027-04-05; after moving to Jira Service Management, write \
                        type = \"jsm\" without a `url`";
            found.push(Mistake::warning(key.span(), text.to_owned()));
        }
    }
    in_order(source, found)
}

/// The warnings about the patterns of all jobs, including those in exclude files.
pub fn of_patterns(source: &str, settings: &Settings, home: &Home) -> Vec<Mistake> {
    let (document, _) = DeTable::parse_recoverable(source);
    let mut found = Vec::new();
    for (key, table) in named(document.get_ref(), "job") {
        let Some(job) = settings.job.get(key.get_ref().as_ref()) else { continue };
        let files = table.get("exclude_files").map_or(key.span(), |files| files.span());
        let written = [texts(table.get("exclude")), texts(table.get("iexclude"))].concat();
        let place = |pattern: &str| -> Range<usize> {
            written.iter().find(|(text, _)| *text == pattern).map_or(files.clone(), |(_, span)| span.clone())
        };
        match filter(job, home) {
            Ok(filter) => {
                let doubts = filter.doubts(&job.sources, true);
                found.extend(doubts.iter().map(|it| Mistake::warning(place(&it.pattern), it.to_string())));
            }
            // A hook may write the file, or it may be on another machine.
            Err(why) => found.push(Mistake::warning(files, format!("the job cannot run now: {why}"))),
        }
    }
    in_order(source, found)
}

fn filter(job: &JobSettings, home: &Home) -> Result<Filter, String> {
    let read = |path: &Path| read_exclude_file(path).map_err(|error| format!("{error}: {}", error.source));
    let options = FilterOptions {
        exclude: job.exclude.clone(),
        iexclude: job.iexclude.clone(),
        exclude_files: job.exclude_files.iter().map(|path| read(path)).collect::<Result<_, _>>()?,
        home: home.clone(),
        ..FilterOptions::default()
    };
    Filter::new(options).map_err(|error| error.to_string())
}
