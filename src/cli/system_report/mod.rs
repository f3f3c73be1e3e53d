//! A machine's state as a readable report, section by section, the most important facts first.
//!
//! It contains no secrets: a password is `set` or `locked`, and a variable is only its name.

mod host;
mod software;
mod storage;

use clap::ValueEnum;
use engine::text::format;
use engine::text::report::{ReportDocument, SectionBody};
use machine::model::{CollectorOutcome, SystemState};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum SystemSection {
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

impl SystemSection {
    /// True if `name` is this section's name in the state document.
    pub(crate) fn has_name(self, name: &str) -> bool {
        self.to_possible_value().is_some_and(|value| value.get_name() == name)
    }
}

type SectionWriter = fn(&SystemState, &mut ReportDocument);

pub(crate) fn machine_name(state: &SystemState) -> String {
    match state.host.name.as_str() {
        "" => "a machine without a name".to_owned(),
        name => name.to_owned(),
    }
}

/// Builds a report of `sections`; an empty list selects all sections except `Files`.
pub(crate) fn report(state: &SystemState, title: String, sections: &[SystemSection]) -> ReportDocument {
    let mut report = ReportDocument::new(title);
    let mut overview = vec![("captured".to_owned(), format::timestamp(state.captured))];
    if state.root != "/" {
        overview.push(("root".to_owned(), state.root.clone()));
    }
    let missing = state
        .collectors
        .iter()
        .filter(|one| matches!(one.outcome, CollectorOutcome::Failed | CollectorOutcome::TimedOut));
    let missing: Vec<&str> = missing.map(|one| one.name.as_str()).collect();
    if !missing.is_empty() {
        overview.push(("not captured".to_owned(), missing.join(", ")));
    }
    report.continue_section(SectionBody::Pairs(overview));
    let wants = |section: SystemSection| sections.is_empty() || sections.contains(&section);
    let writers: [(SystemSection, SectionWriter); 12] = [
        (SystemSection::Host, host::host),
        (SystemSection::Boot, host::boot),
        (SystemSection::Storage, storage::storage),
        (SystemSection::Network, host::network),
        (SystemSection::Packages, software::packages),
        (SystemSection::Services, software::services),
        (SystemSection::Schedules, software::schedules),
        (SystemSection::Accounts, software::accounts),
        (SystemSection::Settings, host::settings),
        (SystemSection::Containers, software::containers),
        (SystemSection::Collectors, collectors),
        // A list of hundreds of files is only useful on request.
        (SystemSection::Files, files),
    ];
    for (section, write) in writers {
        if wants(section) && (section != SystemSection::Files || sections.contains(&section)) {
            write(state, &mut report);
        }
    }
    report
}

/// The display form of a value; empty if there is nothing to show.
trait CellText {
    fn cell_text(&self) -> String;
}

impl CellText for String {
    fn cell_text(&self) -> String {
        self.clone()
    }
}

impl CellText for &str {
    fn cell_text(&self) -> String {
        (*self).to_owned()
    }
}

impl CellText for u32 {
    fn cell_text(&self) -> String {
        self.to_string()
    }
}

impl CellText for bool {
    fn cell_text(&self) -> String {
        if *self { "yes".to_owned() } else { String::new() }
    }
}

impl CellText for Vec<String> {
    fn cell_text(&self) -> String {
        self.join(", ")
    }
}

impl<T: CellText> CellText for Option<T> {
    fn cell_text(&self) -> String {
        self.as_ref().map(T::cell_text).unwrap_or_default()
    }
}

/// Adds name-value pairs, skipping empty values.
fn add_pairs(report: &mut ReportDocument, heading: &str, all: &[(&str, &dyn CellText)]) {
    let all = all.iter().map(|(name, value)| ((*name).to_owned(), value.cell_text()));
    report.add(heading, SectionBody::Pairs(all.filter(|(_, value)| !value.is_empty()).collect()));
}

/// Adds a table, unless it has no rows.
fn add_table(
    report: &mut ReportDocument,
    heading: &str,
    titles: &[&'static str],
    rows: impl IntoIterator<Item = Vec<String>>,
) {
    let rows: Vec<Vec<String>> = rows.into_iter().collect();
    if !rows.is_empty() {
        report.add(heading, SectionBody::Rows { titles: titles.to_vec(), rows });
    }
}

fn row(cells: &[&dyn CellText]) -> Vec<String> {
    cells.iter().map(|cell| cell.cell_text()).collect()
}

fn on_or_off(flag: bool) -> &'static str {
    if flag { "on" } else { "off" }
}

fn collectors(state: &SystemState, report: &mut ReportDocument) {
    let collectors = state.collectors.iter().map(|one| {
        let outcome = match one.outcome {
            CollectorOutcome::Complete => "complete",
            CollectorOutcome::Partial => "partial",
            CollectorOutcome::Absent => "none",
            CollectorOutcome::Failed => "failed",
            CollectorOutcome::TimedOut => "timed out",
        };
        row(&[&one.name, &outcome, &format!("{} ms", one.milliseconds), &one.warnings.join("; ")])
    });
    add_table(report, "Capture results", &["COLLECTOR", "OUTCOME", "TIME", "WARNINGS"], collectors);
}

fn files(state: &SystemState, report: &mut ReportDocument) {
    let files = state.files.iter().map(|file| {
        let remark = match (file.is_secret, file.is_cut) {
            (true, _) => "secret",
            (_, true) => "truncated",
            _ => "",
        };
        row(&[&file.path, &format::size(file.size_bytes), &file.source, &remark])
    });
    add_table(report, "Captured files", &["FILE", "SIZE", "SOURCE", "REMARK"], files);
}
