//! Reads the five time fields of a crontab line, as crontab(5) defines them.

use std::collections::BTreeSet;

use chrono::{Datelike as _, NaiveDate};

pub(crate) const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CronExpression {
    pub minutes: BTreeSet<u32>,
    pub hours: BTreeSet<u32>,
    days: BTreeSet<u32>,
    months: BTreeSet<u32>,
    /// Sunday is 0.
    weekdays: BTreeSet<u32>,
    /// If neither the day of the month nor the weekday begins with `*`, a match of one of them is enough.
    matches_either_day: bool,
}

/// The five fields of `text`, which is in lower case, with names replaced by numbers, because not every cron accepts
/// names in lists.
pub(crate) fn normalise(text: &str) -> Result<String, String> {
    let text = match text {
        "@hourly" => "0 * * * *",
        "@daily" | "@midnight" => "0 0 * * *",
        "@weekly" => "0 0 * * 0",
        "@monthly" => "0 0 1 * *",
        "@yearly" | "@annually" => "0 0 1 1 *",
        text => text,
    };
    let [minute, hour, day, month, weekday] = fields(text)?;
    let replace_names = |field: &str, names: &[&str], first: u32| {
        names
            .iter()
            .zip(first..)
            .fold(field.to_owned(), |field, (name, number)| field.replace(name, &number.to_string()))
    };
    let (month, weekday) =
        (replace_names(month, &MONTHS, 1), replace_names(&weekday.replace("-sun", "-7"), &WEEKDAYS, 0));
    Ok(format!("{minute} {hour} {day} {month} {weekday}"))
}

fn fields(text: &str) -> Result<[&str; 5], String> {
    Vec::from_iter(text.split_whitespace()).try_into().map_err(|_| "a cron expression has five fields".into())
}

impl CronExpression {
    /// Reads what [`normalise`] returns.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let [minute, hour, day, month, weekday] = fields(text)?;
        Ok(Self {
            minutes: parse_field(minute, "minute", 0, 59)?,
            hours: parse_field(hour, "hour", 0, 23)?,
            days: parse_field(day, "day", 1, 31)?,
            months: parse_field(month, "month", 1, 12)?,
            weekdays: parse_field(weekday, "weekday", 0, 7)?.into_iter().map(|day| day % 7).collect(),
            matches_either_day: !day.starts_with('*') && !weekday.starts_with('*'),
        })
    }

    pub(crate) fn runs_on(&self, date: NaiveDate) -> bool {
        let by_day = self.days.contains(&date.day());
        let by_weekday = self.weekdays.contains(&date.weekday().num_days_from_sunday());
        self.months.contains(&date.month())
            && if self.matches_either_day { by_day || by_weekday } else { by_day && by_weekday }
    }

    /// The longest gap between runs, in days; `None` if it hardly ever runs.
    pub(crate) fn max_gap_days(&self) -> Option<u64> {
        // Dates fall on the same weekdays every 28 years.
        let span_days = if self.days.len() == 31 && self.months.len() == 12 { 14 } else { 29 * 366 };
        let dates = NaiveDate::default().iter_days().zip(0..span_days);
        let runs: Vec<u64> = dates.filter(|(date, _)| self.runs_on(*date)).map(|(_, at)| at).collect();
        runs.windows(2).map(|pair| pair[1] - pair[0]).max()
    }

    /// The same times as values of `OnCalendar=`, where date and weekday must both match.
    pub(crate) fn to_on_calendar(&self) -> Vec<String> {
        let list = |values: &BTreeSet<u32>, full_count: usize| {
            let numbers: Vec<String> = values.iter().map(|value| format!("{value:02}")).collect();
            if numbers.len() == full_count { "*".to_owned() } else { numbers.join(",") }
        };
        let weekdays = Vec::from_iter(self.weekdays.iter().map(|day| WEEKDAYS[*day as usize])).join(",");
        let (days, months) = (list(&self.days, 31), list(&self.months, 12));
        let time = format!("{}:{}", list(&self.hours, 24), list(&self.minutes, 60));
        let dated = format!("*-{months}-{days} {time}");
        match self.weekdays.len() {
            _ if self.matches_either_day => vec![dated, format!("{weekdays} *-{months}-* {time}")],
            7 => vec![dated],
            _ => vec![format!("{weekdays} {dated}")],
        }
    }
}

fn parse_field(field: &str, field_name: &str, min: u32, max: u32) -> Result<BTreeSet<u32>, String> {
    let number = |text: &str| text.parse::<u32>().ok().filter(|_| !text.starts_with('+'));
    let parse_item = |item: &str| {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let (from, to) = match range.split_once('-') {
            Some((from, to)) => (number(from)?, number(to)?),
            None if range == "*" => (min, max),
            None => (number(item)?, number(item)?),
        };
        let step = number(step).filter(|step| (1..=max + 1).contains(step))?;
        (min <= from && from <= to && to <= max).then(|| (from..=to).step_by(step as usize))
    };
    let items: Option<Vec<_>> = field.split(',').map(parse_item).collect();
    Ok(items
        .ok_or_else(|| format!("`{field}` is not a valid {field_name} in a cron expression"))?
        .into_iter()
        .flatten()
        .collect())
}
