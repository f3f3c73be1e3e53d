//! Quiet hours: when people are not disturbed, in their own time zone.
//!
//! Messages that are not urgent enough wait until the quiet hours end.

use chrono::{NaiveTime, Weekday};
use engine::text::window::TimeWindow;
use engine::text::zone::Zone;

use crate::notify::event::EventSeverity;

const WINDOWS_MAX: usize = 32;

/// A quiet period that recurs daily or on certain days of the week.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuietHours {
    pub from: NaiveTime,
    /// The end of the window. It falls on the next day unless it is later than `from`.
    pub until: NaiveTime,
    /// The days on which the window starts; empty means every day.
    pub days: Vec<Weekday>,
    /// Messages of this severity or higher are sent anyway.
    pub min_exempt_severity: EventSeverity,
}

/// Names of days, Monday first.
pub const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

pub fn parse_day(word: &str) -> Option<Weekday> {
    let at = DAYS.iter().position(|day| *day == word)?;
    Weekday::try_from(u8::try_from(at).ok()?).ok()
}

/// A time of day such as `22:00`.
pub fn parse_time_of_day(text: &str) -> Option<NaiveTime> {
    let (hour, minute) = text.split_once(':')?;
    if hour.len() != 2 || minute.len() != 2 {
        return None;
    }
    NaiveTime::from_hms_opt(hour.parse().ok()?, minute.parse().ok()?, 0)
}

impl QuietHours {
    /// The end of the window if `now` is within it; both in seconds since 1970.
    fn end(&self, zone: Zone, now: i64) -> Option<i64> {
        TimeWindow { from: self.from, until: self.until, days: &self.days }.end(zone, now)
    }
}

/// The earliest Unix time, at or after `now`, when a message of this severity may be sent.
pub(crate) fn not_before(windows: &[QuietHours], zone: Zone, severity: EventSeverity, now: i64) -> i64 {
    let mut send_at = now;
    for _ in 0..WINDOWS_MAX {
        let ends = windows
            .iter()
            .filter(|window| severity < window.min_exempt_severity)
            .filter_map(|window| window.end(zone, send_at));
        match ends.filter(|end| *end > send_at).max() {
            Some(end) => send_at = end,
            None => break,
        }
    }
    send_at
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn window(from: &str, until: &str, days: &[&str]) -> QuietHours {
        QuietHours {
            from: parse_time_of_day(from).unwrap(),
            until: parse_time_of_day(until).unwrap(),
            days: days.iter().map(|day| parse_day(day).unwrap()).collect(),
            min_exempt_severity: EventSeverity::Critical,
        }
    }

    fn seconds(text: &str) -> i64 {
        text.parse::<DateTime<chrono::Utc>>().unwrap().timestamp()
    }

    /// The time at which a warning raised at `now` may be sent, in Berlin.
    fn told(windows: &[QuietHours], now: &str) -> String {
        let zone = Zone::parse("Europe/Berlin").unwrap();
        let at = not_before(windows, zone, EventSeverity::Warning, seconds(now));
        DateTime::from_timestamp(at, 0).unwrap().to_rfc3339_opts(chrono::SecondsFormat::Secs, true)
    }

    #[test]
    fn nights_end_in_the_morning_of_the_persons_own_zone() {
        let night = [window("22:00", "07:00", &[])];
        for (now, at) in [
            ("2026-01-10T20:59:59Z", "2026-01-10T20:59:59Z"),
            ("2026-01-10T21:00:00Z", "2026-01-11T06:00:00Z"),
            ("2026-01-11T05:59:00Z", "2026-01-11T06:00:00Z"),
            ("2026-01-11T06:00:00Z", "2026-01-11T06:00:00Z"),
            // Summer time: an hour earlier.
            ("2026-07-10T20:00:00Z", "2026-07-11T05:00:00Z"),
            // The night in which clocks go forward.
            ("2026-03-28T22:00:00Z", "2026-03-29T05:00:00Z"),
            // The night in which they go back.
            ("2026-10-24T21:00:00Z", "2026-10-25T06:00:00Z"),
        ] {
            assert_eq!(told(&night, now), at, "{now}");
        }
    }

    #[test]
    fn windows_of_days_and_windows_in_a_row_are_kept() {
        let windows = [window("22:00", "07:00", &["fri"]), window("07:00", "12:00", &["sat"])];
        assert_eq!(told(&windows, "2026-01-09T22:00:00Z"), "2026-01-10T11:00:00Z");
        assert_eq!(told(&windows, "2026-01-08T22:00:00Z"), "2026-01-08T22:00:00Z");
        let whole = [window("00:00", "00:00", &["sun"])];
        assert_eq!(told(&whole, "2026-01-11T10:00:00Z"), "2026-01-11T23:00:00Z");
        let always = [window("00:00", "00:00", &[])];
        // It never ends, but a message is held for some days at the most.
        assert_ne!(told(&always, "2026-01-11T10:00:00Z"), "2026-01-11T10:00:00Z");
    }

    #[test]
    fn what_is_urgent_comes_through() {
        let zone = Zone::parse("Asia/Kolkata").unwrap();
        let night = [window("22:00", "07:00", &[])];
        let now = seconds("2026-01-10T18:00:00Z");
        assert_eq!(not_before(&night, zone, EventSeverity::Critical, now), now);
        assert_eq!(not_before(&night, zone, EventSeverity::Error, now), seconds("2026-01-11T01:30:00Z"));
    }

    #[test]
    fn only_real_zones_days_and_times_are_taken() {
        assert!(Zone::parse("Europe/Atlantis").is_none() && Zone::parse("UTC").is_some());
        assert!(parse_day("monday").is_none() && parse_day("sun").is_some());
        for bad in ["24:00", "7:00", "07:60", "", "07:00:00"] {
            assert!(parse_time_of_day(bad).is_none(), "{bad}");
        }
    }
}
