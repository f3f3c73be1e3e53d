//! A year of one job as a drawing: a square for each day, a ring for each drill, and the size of the source.

use std::fmt::Write as _;

use chrono::{DateTime, Datelike as _};
use engine::base::time::Timestamp;
use engine::text::html::escape;
use engine::text::{figure, format};

use crate::health::record::DailySummary;
use crate::health::report::JobHealth;

const DAY_SECONDS: i64 = 86_400;
/// Weeks shown: a full year plus the current week.
const WEEKS: i64 = 53;
/// Width and height of a day in the drawing.
const CELL_SIZE: i64 = 10;
/// Height of the days, and of the curve below them.
const GRID_HEIGHT: i64 = 7 * CELL_SIZE;
const CURVE_HEIGHT: i64 = 30;
/// Fewer days than this make a line that is too short to be seen.
const CURVE_MIN_DAYS: i64 = 14;

/// The drawing as HTML, with a legend of what it contains.
pub(crate) fn year_chart(job: &JobHealth, now: Timestamp) -> String {
    let today = now.seconds.div_euclid(DAY_SECONDS);
    // Day 0 was a Thursday; each column begins on a Monday.
    let first_day = today - (today + 3).rem_euclid(7) - (WEEKS - 1) * 7;
    let is_shown = |day: &&DailySummary| (first_day..=today).contains(&day.day);
    let days: Vec<&DailySummary> = job.days.iter().filter(is_shown).collect();
    let drills: Vec<&DailySummary> = job.drill_days.iter().filter(is_shown).collect();
    let mut drawing: String = (first_day..=today).map(|number| square(&days, number, first_day)).collect();
    drawing.extend(drills.iter().map(|day| ring(day, first_day)));
    let good_day_count = days.iter().filter(|day| day.ok > 0).count() as u64;
    let mut legend = format!(
        "One square per day: {} with a good backup, {} with only failed or incomplete ones.",
        format::pluralize(good_day_count, "day", "days"),
        days.len() as u64 - good_day_count
    );
    if !drills.is_empty() {
        legend.push_str(&format!(" Ringed: {}.", format::pluralize(drills.len() as u64, "drill", "drills")));
    }
    let mut height = GRID_HEIGHT;
    if let Some((line, max_bytes)) = curve(&days, first_day) {
        drawing.push_str(&line);
        legend
            .push_str(&format!(" The line is the size of the source, at most {}.", format::size(max_bytes)));
        height += CURVE_HEIGHT + 8;
    }
    format!(
        "<div class=\"panel\">{}<svg class=\"year\" role=\"img\" aria-label=\"{}\" viewBox=\"-2 -2 {} {}\">\
         {drawing}</svg>{}</div>",
        month_labels(first_day, today),
        escape(&legend),
        WEEKS * CELL_SIZE + 2,
        height + 2,
        figure::note(&legend)
    )
}

fn cell_position(day: i64, first_day: i64) -> (i64, i64) {
    ((day - first_day) / 7 * CELL_SIZE, (day - first_day) % 7 * CELL_SIZE)
}

fn square(days: &[&DailySummary], day_number: i64, first_day: i64) -> String {
    let (class, tooltip) = match days.binary_search_by_key(&day_number, |day| day.day).map(|at| days[at]) {
        Err(_) => ("none", "no backup".to_owned()),
        Ok(day) => {
            let class = match (day.ok, day.bad) {
                (_, 0) => "good",
                (0, _) => "bad",
                _ => "warn",
            };
            (
                class,
                format!("{} of {} good, {} stored", day.ok, day.ok + day.bad, format::size(day.stored_bytes)),
            )
        }
    };
    let ((x, y), edge) = (cell_position(day_number, first_day), CELL_SIZE - 2);
    format!(
        "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{edge}\" height=\"{edge}\">\
         <title>{}: {tooltip}</title></rect>",
        date(day_number).format("%Y-%m-%d")
    )
}

fn ring(day: &DailySummary, first_day: i64) -> String {
    let (x, y) = cell_position(day.day, first_day);
    let (class, verb) = if day.ok > 0 { ("good", "passed") } else { ("bad", "failed") };
    format!(
        "<circle class=\"{class}\" cx=\"{}\" cy=\"{}\" r=\"5\"><title>{}: drill {verb}</title></circle>",
        x + CELL_SIZE / 2 - 1,
        y + CELL_SIZE / 2 - 1,
        date(day.day).format("%Y-%m-%d")
    )
}

/// The size of the source as a line, and its highest value; `None` if there would be nothing to see.
fn curve(days: &[&DailySummary], first_day: i64) -> Option<(String, u64)> {
    let days = &days[days.iter().position(|day| day.source_bytes > 0)?..];
    if days.last()?.day - days.first()?.day < CURVE_MIN_DAYS {
        return None;
    }
    let max_bytes = days.iter().map(|day| day.source_bytes).max()?;
    let mut points = String::new();
    for day in days {
        let x = (day.day - first_day) as f64 / 7.0 * CELL_SIZE as f64;
        let y = (GRID_HEIGHT + 4) as f64
            + CURVE_HEIGHT as f64 * (1.0 - day.source_bytes as f64 / max_bytes as f64);
        // Writing to a string cannot fail.
        let _ = write!(points, "{x:.1},{y:.1} ");
    }
    Some((format!("<polyline points=\"{}\"/>", points.trim_end()), max_bytes))
}

/// The names of the months above their weeks, outside the drawing, so that they are not scaled with it.
fn month_labels(first_day: i64, today: i64) -> String {
    let month_starts = (first_day..=today).filter(|day| date(*day).day() == 1);
    // A name at the right edge would not fit on the page.
    let names = month_starts.filter(|day| day + 21 < today).map(|day| {
        let left = (day - first_day) as f64 / (WEEKS * 7) as f64 * 100.0;
        format!("<span style=\"left:{left:.1}%\">{}</span>", date(day).format("%b"))
    });
    format!("<div class=\"months\" aria-hidden=\"true\">{}</div>", names.collect::<String>())
}

fn date(day: i64) -> DateTime<chrono::Utc> {
    DateTime::from_timestamp(day.saturating_mul(DAY_SECONDS), 0).unwrap_or_default()
}
