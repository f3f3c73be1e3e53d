//! Parses human-readable schedules (`daily 02:17`) and cron expressions, and translates them for systemd and cron.

use std::time::Duration;

use chrono::NaiveDate;
use engine::text::zone::Zone;

use crate::schedule::cron::{self, CronExpression, WEEKDAYS};

/// A human-readable description of the schedule syntax.
pub const EXPECTED_SYNTAX: &str = "\"hourly\", or days and times such as \"daily 02:17\", \"daily 06:00,18:00\", \
                            \"mon,thu 22:00\" or \"monthly 04:30\", or a cron expression such as \"17 2 * * *\"";

pub const FORGET_DAILY: &str = "daily 04:20";
pub const FORGET_WEEKLY: &str = "sun 04:20";

/// The times at which a scheduled run starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CalendarSchedule {
    /// Values of `OnCalendar=`.
    pub systemd: Vec<String>,
    /// The five time fields of each crontab line.
    pub cron: Vec<String>,
    /// Runs are at most this far apart.
    max_gap_hours: u64,
    days: CronExpression,
    /// Hour and minute of each run on these days, in ascending order.
    times: Vec<(u32, u32)>,
}

impl CalendarSchedule {
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim().to_lowercase();
        if text == "hourly" {
            return Self::from_cron("@hourly");
        }
        if text.starts_with(|c: char| c.is_ascii_digit() || c == '*' || c == '@') && !text.contains(':') {
            return Self::from_cron(&text);
        }
        let (days, times) = text.split_once(' ').ok_or("a schedule needs both days and times")?;
        let (date, cron_days) = match days {
            "daily" => ("*-*-*".to_owned(), "* * *".to_owned()),
            "monthly" => ("*-*-01".to_owned(), "1 * *".to_owned()),
            days => {
                let number = |day| WEEKDAYS.iter().position(|known| *known == day).map(|at| at.to_string());
                let numbers: Option<Vec<String>> = days.split(',').map(number).collect();
                let numbers =
                    numbers.ok_or_else(|| format!("`{days}` is not daily, monthly or a list of weekdays"))?;

                (format!("{days} *-*-*"), format!("* * {}", numbers.join(",")))
            }
        };
        let day_schedule = Self::from_cron(&format!("0 0 {cron_days}"))?;
        let mut calendar = Self { systemd: Vec::new(), cron: Vec::new(), times: Vec::new(), ..day_schedule };
        for time in times.split(',') {
            let (hour, minute) =
                parse_clock_time(time.trim()).ok_or_else(|| format!("`{time}` is not a time of day"))?;
            calendar.systemd.push(format!("{date} {hour:02}:{minute:02}"));
            calendar.cron.push(format!("{minute} {hour} {cron_days}"));
            calendar.times.push((hour, minute));
        }
        calendar.times.sort_unstable();
        Ok(calendar)
    }

    fn from_cron(text: &str) -> Result<Self, String> {
        let line = cron::normalise(text)?;
        let days = CronExpression::parse(&line)?;
        let gap_days = days.max_gap_days().ok_or("the cron expression matches no date")?;
        let max_gap_hours = if gap_days == 1 && days.hours.len() == 24 { 1 } else { gap_days * 24 };
        let times =
            days.hours.iter().flat_map(|hour| days.minutes.iter().map(|minute| (*hour, *minute))).collect();
        Ok(Self { systemd: days.to_on_calendar(), cron: vec![line], max_gap_hours, days, times })
    }

    /// The runs after `seconds` since 1970, in ascending order, with times of day in `zone`.
    pub fn runs_after(&self, seconds: i64, zone: Zone) -> impl Iterator<Item = i64> {
        let days = zone.to_local(seconds).into_iter().flat_map(|clock| clock.date().iter_days());
        let runs_on_day = move |day: NaiveDate| {
            self.times
                .iter()
                .filter_map(move |(hour, minute)| zone.to_seconds(day.and_hms_opt(*hour, *minute, 0)?))
        };
        days.filter(|day| self.days.runs_on(*day)).flat_map(runs_on_day).filter(move |run| *run > seconds)
    }

    /// The schedule of `forget` for a job with this backup schedule: weekly, unless there are several backups a day.
    /// One run forgets only a limited number of snapshots, so frequent backups would pile up over a week.
    pub fn forget_schedule(&self) -> &'static str {
        if self.times.len() > 1 { FORGET_DAILY } else { FORGET_WEEKLY }
    }

    /// The age at which a backup is overdue: two hours are allowed for jitter and for the run itself.
    pub fn overdue_hours(&self) -> u64 {
        self.max_gap_hours + 2
    }
}

fn parse_clock_time(time: &str) -> Option<(u32, u32)> {
    let (hour, minute) = time.split_once(':')?;
    let (hour, minute) = (hour.parse().ok()?, minute.parse().ok()?);
    (hour < 24 && minute < 60).then_some((hour, minute))
}

/// The least frequent schedule whose runs are never more than `interval` apart, with some hours to spare for
/// jitter and for the run itself. It runs at `minute` past an hour of the morning.
pub fn schedule_within(interval: Duration, hour: u8, minute: u8) -> String {
    let days = match interval.as_secs() / 86_400 {
        0 => return "hourly".into(),
        1 => return format!("daily {hour:02}:{minute:02},{:02}:{minute:02}", (hour + 12) % 24),
        2..=4 => "daily",
        5..=7 => "mon,thu",
        8..=31 => "sun",
        _ => "monthly",
    };
    format!("{days} {hour:02}:{minute:02}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_means_the_same_to_systemd_and_cron() {
        for (text, systemd, cron) in [
            ("hourly", "*-*-* *:00", "0 * * * *"),
            ("@weekly", "sun *-*-* 00:00", "0 0 * * 0"),
            ("*/30  2-6/2 * * Fri-Sun", "sun,fri,sat *-*-* 02,04,06:00,30", "*/30 2-6/2 * * 5-7"),
            ("5 4 1,15 jan mon", "*-01-01,15 04:05|mon *-01-* 04:05", "5 4 1,15 1 1"),
            ("5 4 */15 * 1", "mon *-*-01,16,31 04:05", "5 4 */15 * 1"),
            ("Daily 2:17", "*-*-* 02:17", "17 2 * * *"),
            ("mon,thu 22:00", "mon,thu *-*-* 22:00", "0 22 * * 1,4"),
            ("monthly 04:30", "*-*-01 04:30", "30 4 1 * *"),
            ("daily 06:00, 18:05", "*-*-* 06:00|*-*-* 18:05", "0 6 * * *|5 18 * * *"),
        ] {
            let calendar = CalendarSchedule::parse(text).unwrap();
            assert_eq!((calendar.systemd.join("|"), calendar.cron.join("|")), (systemd.into(), cron.into()));
        }
        for (text, hours) in
            [("7 * * * *", 3), ("0 2 * * 1-5", 74), ("0 0 31 * *", 61 * 24 + 2), ("monthly 1:00", 746)]
        {
            assert_eq!(CalendarSchedule::parse(text).unwrap().overdue_hours(), hours, "{text}");
        }
        for text in
            ["@reboot", "* * * *", "60 * * * *", "0 0 30 2 *", "*/0 * * * *", "5/2 * * * *", "0 5-1 * * *"]
        {
            assert!(CalendarSchedule::parse(text).is_err(), "{text}");
        }
        for text in ["", "daily", "daily 24:00", "daily 2", "someday 02:00", "mon,,tue 02:00", "02:17"] {
            assert!(CalendarSchedule::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn runs_are_predicted_on_the_days_and_at_the_times_of_the_schedule() {
        let zone = Zone::parse("Europe/Berlin").unwrap();
        let friday = zone.parse_time("2026-03-27T12:00").unwrap();
        for (text, wanted) in [
            ("hourly", ["03-27 13:00 CET", "03-27 14:00 CET", "03-27 15:00 CET"]),
            ("daily 18:00,06:00", ["03-27 18:00 CET", "03-28 06:00 CET", "03-28 18:00 CET"]),
            ("sun,thu 02:30", ["03-29 03:30 CEST", "04-02 02:30 CEST", "04-05 02:30 CEST"]),
            ("monthly 04:30", ["04-01 04:30 CEST", "05-01 04:30 CEST", "06-01 04:30 CEST"]),
        ] {
            let calendar = CalendarSchedule::parse(text).unwrap();
            let runs: Vec<String> =
                calendar.runs_after(friday, zone).take(3).map(|run| zone.format_time(run)).collect();
            assert_eq!(runs, wanted.map(|run| format!("2026-{run}")), "{text}");
        }
    }

    #[test]
    fn an_interval_is_never_exceeded() {
        for (days, gap) in
            [(1, 0.5), (2, 1.0), (5, 4.0), (7, 4.0), (8, 7.0), (31, 7.0), (32, 31.0), (90, 31.0)]
        {
            let text = schedule_within(Duration::from_secs(days * 86_400), 5, 10);
            let longest = match text.split(' ').next().unwrap() {
                "daily" if text.contains(',') => 0.5,
                "daily" => 1.0,
                "mon,thu" => 4.0,
                "sun" => 7.0,
                _ => 31.0,
            };
            assert!(
                longest == gap && gap < days as f64 && CalendarSchedule::parse(&text).is_ok(),
                "{days}: {text}"
            );
        }
    }
}
