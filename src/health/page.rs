//! The state of all backups as one web page: problems, each job, and a year of its backups.

use std::fmt::Write as _;

use chrono::{DateTime, Datelike as _};

use crate::health::picture::{Health, JobHealth, Problem};
use crate::health::record::Day;
use crate::health::screen::{cells_of, knowledge};
use crate::text::format;
use crate::text::html::escape;
use crate::text::report::{Body, Report};

const DAY_SECONDS: i64 = 86_400;
/// Weeks shown: a full year plus the current week.
const WEEKS: i64 = 53;
/// Width and height of a day in the drawing.
const CELL: i64 = 10;
/// Height of the curve below the days.
const CURVE: f64 = 40.0;

pub fn page(health: &Health) -> String {
    let mut report = Report::new(format!("Backups of {}", health.host));
    let state = match (health.has_objectives, health.is_met) {
        (false, _) => "No objectives are set.",
        (true, true) => "All objectives are met.",
        (true, false) => "Objectives are missed.",
    };
    let made = format!("This page was made at {}.", format::utc(health.time));
    report.add("State", Body::Text(format!("{state} {} {made}", knowledge(health))));
    if !health.problems.is_empty() {
        let row = |problem: &Problem| {
            let tone = if problem.is_critical { "missed" } else { "at risk" };
            [tone, &problem.about, &problem.text, &problem.command].map(str::to_owned).to_vec()
        };
        let titles = vec!["", "What", "Problem", "Command"];
        report.add("To do", Body::Rows { titles, rows: health.problems.iter().map(row).collect() });
    }
    let row = |job: &JobHealth| {
        let state = if job.goals.iter().any(|goal| goal.is_missed) { "missed" } else { "met" };
        let state = if job.goals.is_empty() { "–" } else { state };
        let cells = [state, &job.job, &job.host].map(str::to_owned);
        cells.into_iter().chain(cells_of(job, health)).collect()
    };
    let titles =
        vec!["", "Job", "Host", "Age / limit", "Size", "Growth in 30 days", "Checked", "Drilled", "Copies"];
    report.add("Jobs", Body::Rows { titles, rows: health.jobs.iter().map(row).collect() });
    for job in health.jobs.iter().filter(|job| !job.days.is_empty()) {
        report.add(format!("A year of {}", job.job), year(job, health.time.seconds.div_euclid(DAY_SECONDS)));
    }
    report.html()
}

/// The days of a year, one column per week, with the source's size below and a mark for each drill.
fn year(job: &JobHealth, today: i64) -> Body {
    // Day 0 was a Thursday; each column begins on a Monday.
    let monday = today - (today + 3).rem_euclid(7);
    let first = monday - (WEEKS - 1) * 7;
    let mut drawing = String::new();
    let most = job.days.iter().map(|day| day.source_bytes).max().unwrap_or(0).max(1);
    let place = |day: i64| ((day - first) / 7 * CELL, (day - first) % 7 * CELL);
    for number in first..=today {
        let (x, y) = place(number);
        let (class, said) = match find(&job.days, number) {
            None => ("none", "no backup".to_owned()),
            Some(day) => {
                let class = match (day.ok, day.bad) {
                    (_, 0) => "good",
                    (0, _) => "bad",
                    _ => "warn",
                };
                let (ok, all) = (day.ok, day.ok + day.bad);
                (class, format!("{ok} of {all} good, {} stored", format::size(day.stored_bytes)))
            }
        };
        let edge = CELL - 2;
        // Writing to a string cannot fail; the same applies below.
        let _ = write!(
            drawing,
            "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{edge}\" height=\"{edge}\">\
             <title>{}: {said}</title></rect>",
            date(number).format("%Y-%m-%d")
        );
    }
    let days_high = 7 * CELL;
    for day in job.drill_days.iter().filter(|day| day.day >= first) {
        let (x, y) = place(day.day);
        let (class, how) = if day.ok > 0 { ("good", "passed") } else { ("bad", "failed") };
        let _ = write!(
            drawing,
            "<circle class=\"{class} drill\" cx=\"{}\" cy=\"{}\" r=\"5\">\
             <title>{}: drill {how}</title></circle>",
            x + CELL / 2 - 1,
            y + CELL / 2 - 1,
            date(day.day).format("%Y-%m-%d")
        );
    }
    let mut curve = String::new();
    for day in job.days.iter().filter(|day| day.day >= first) {
        let x = (day.day - first) as f64 / 7.0 * CELL as f64;
        let y = days_high as f64 + 4.0 + CURVE * (1.0 - day.source_bytes as f64 / most as f64);
        let _ = write!(curve, "{x:.1},{y:.1} ");
    }
    let _ = write!(drawing, "<polyline points=\"{}\"/>", curve.trim_end());
    let good = job.days.iter().filter(|day| day.day >= first && day.ok > 0).count() as u64;
    let bad = job.days.iter().filter(|day| day.day >= first && day.ok == 0).count() as u64;
    let drills = job.drill_days.iter().filter(|day| day.day >= first).count() as u64;
    let text = format!(
        "{} with a good backup, {} with only failures; {}. The line is the size of the source, at most {}.",
        format::counted(good, "day", "days"),
        format::counted(bad, "day", "days"),
        format::counted(drills, "drill (ringed)", "drills (ringed)"),
        format::size(most)
    );
    let svg = format!(
        "<svg class=\"year\" role=\"img\" aria-label=\"{}\" viewBox=\"0 0 {} {}\">{drawing}</svg>",
        escape(&text),
        WEEKS * CELL,
        days_high + CURVE as i64 + 8
    );
    Body::Drawing { html: format!("{}{svg}", months(first, today)), text }
}

/// The names of the months above their weeks, outside the drawing, so that they are not scaled with it.
fn months(first: i64, today: i64) -> String {
    let begins = (first..=today).filter(|day| date(*day).day() == 1);
    // A name at the right edge would not fit on the page.
    let names = begins.filter(|day| day + 21 < today).map(|day| {
        let left = (day - first) as f64 / (WEEKS * 7) as f64 * 100.0;
        format!("<span style=\"left:{left:.1}%\">{}</span>", date(day).format("%b"))
    });
    format!("<div class=\"months\" aria-hidden=\"true\">{}</div>", names.collect::<String>())
}

fn find(days: &[Day], number: i64) -> Option<&Day> {
    days.binary_search_by_key(&number, |day| day.day).ok().map(|at| &days[at])
}

fn date(day: i64) -> DateTime<chrono::Utc> {
    DateTime::from_timestamp(day.saturating_mul(DAY_SECONDS), 0).unwrap_or_default()
}
