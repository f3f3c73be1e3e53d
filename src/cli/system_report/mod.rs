//! A machine's state as a readable report, section by section, the most important facts first.
//!
//! It contains no secrets: a password is `set` or `locked`, and a variable is only its name.

mod host;
mod storage;
mod work;

use clap::ValueEnum;
use engine::text::format;
use engine::text::report::{Body, Report};
use machine::model::{Outcome, SystemState};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Section {
    /// Names, operating system, hardware
    Host,
    /// Firmware, boot loaders, kernels
    Boot,
    /// Disks and their contents, mounts, fstab
    Storage,
    /// Packages, repositories, keys
    Packages,
    /// Units and timers
    Services,
    /// Crontabs
    Schedules,
    /// Users and groups
    Accounts,
    /// Locale, kernel parameters and modules, access control
    Settings,
    /// Interfaces, routes, names, firewall
    Network,
    /// Containers, images, volumes
    Containers,
    /// Results of the capture itself
    Collectors,
    /// Files that are kept with the state
    Files,
}

impl Section {
    /// True if `name` is this section's name in the state document.
    pub fn is_called(self, name: &str) -> bool {
        self.to_possible_value().is_some_and(|value| value.get_name() == name)
    }
}

type Writer = fn(&SystemState, &mut Report);

pub fn name(state: &SystemState) -> String {
    match state.host.name.as_str() {
        "" => "a machine without a name".to_owned(),
        name => name.to_owned(),
    }
}

/// Builds a report of `sections`; an empty list selects all sections except `Files`.
pub fn report(state: &SystemState, title: String, sections: &[Section]) -> Report {
    let mut report = Report::new(title);
    let mut about = vec![("captured".to_owned(), format::timestamp(state.captured))];
    if state.root != "/" {
        about.push(("root".to_owned(), state.root.clone()));
    }
    let missing =
        state.collectors.iter().filter(|one| matches!(one.outcome, Outcome::Failed | Outcome::TimedOut));
    let missing: Vec<&str> = missing.map(|one| one.name.as_str()).collect();
    if !missing.is_empty() {
        about.push(("not captured".to_owned(), missing.join(", ")));
    }
    report.more(Body::Pairs(about));
    let wants = |section: Section| sections.is_empty() || sections.contains(&section);
    let writers: [(Section, Writer); 12] = [
        (Section::Host, host::host),
        (Section::Boot, host::boot),
        (Section::Storage, storage::storage),
        (Section::Network, host::network),
        (Section::Packages, work::packages),
        (Section::Services, work::services),
        (Section::Schedules, work::schedules),
        (Section::Accounts, work::accounts),
        (Section::Settings, host::settings),
        (Section::Containers, work::containers),
        (Section::Collectors, collectors),
        // A list of hundreds of files is only useful on request.
        (Section::Files, files),
    ];
    for (section, write) in writers {
        if wants(section) && (section != Section::Files || sections.contains(&section)) {
            write(state, &mut report);
        }
    }
    report
}

/// The display form of a value; empty if there is nothing to show.
trait Shown {
    fn shown(&self) -> String;
}

impl Shown for String {
    fn shown(&self) -> String {
        self.clone()
    }
}

impl Shown for &str {
    fn shown(&self) -> String {
        (*self).to_owned()
    }
}

impl Shown for u32 {
    fn shown(&self) -> String {
        self.to_string()
    }
}

impl Shown for bool {
    fn shown(&self) -> String {
        if *self { "yes".to_owned() } else { String::new() }
    }
}

impl Shown for Vec<String> {
    fn shown(&self) -> String {
        self.join(", ")
    }
}

impl<T: Shown> Shown for Option<T> {
    fn shown(&self) -> String {
        self.as_ref().map(T::shown).unwrap_or_default()
    }
}

/// Adds name-value pairs, skipping empty values.
fn pairs(report: &mut Report, heading: &str, all: &[(&str, &dyn Shown)]) {
    let all = all.iter().map(|(name, value)| ((*name).to_owned(), value.shown()));
    report.add(heading, Body::Pairs(all.filter(|(_, value)| !value.is_empty()).collect()));
}

/// Adds a table, unless it has no rows.
fn rows(
    report: &mut Report,
    heading: &str,
    titles: &[&'static str],
    rows: impl IntoIterator<Item = Vec<String>>,
) {
    let rows: Vec<Vec<String>> = rows.into_iter().collect();
    if !rows.is_empty() {
        report.add(heading, Body::Rows { titles: titles.to_vec(), rows });
    }
}

fn row(cells: &[&dyn Shown]) -> Vec<String> {
    cells.iter().map(|cell| cell.shown()).collect()
}

fn on_or_off(flag: bool) -> &'static str {
    if flag { "on" } else { "off" }
}

fn collectors(state: &SystemState, report: &mut Report) {
    let collectors = state.collectors.iter().map(|one| {
        let outcome = match one.outcome {
            Outcome::Complete => "complete",
            Outcome::Partial => "partial",
            Outcome::Absent => "none",
            Outcome::Failed => "failed",
            Outcome::TimedOut => "timed out",
        };
        row(&[&one.name, &outcome, &format!("{} ms", one.milliseconds), &one.warnings.join("; ")])
    });
    rows(report, "How the capture went", &["COLLECTOR", "OUTCOME", "TIME", "WARNINGS"], collectors);
}

fn files(state: &SystemState, report: &mut Report) {
    let files = state.files.iter().map(|file| {
        let remark = match (file.is_secret, file.is_cut) {
            (true, _) => "secret",
            (_, true) => "truncated",
            _ => "",
        };
        row(&[&file.path, &format::size(file.size_bytes), &file.source, &remark])
    });
    rows(report, "Captured files", &["FILE", "SIZE", "SOURCE", "REMARK"], files);
}
