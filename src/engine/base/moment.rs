//! Parses points in time as people write them, in the time zone of this machine.
//!
//! An input denotes a whole period, such as a day or a minute (`06:00`). So "the newest snapshot of
//! 2026-12-01" searches up to the end of that day, and "modified since 2026-12-01" starts at its beginning.

use chrono::{DateTime, Datelike as _, Days, Local, LocalResult, NaiveDate, NaiveDateTime, NaiveTime};
use chrono::{TimeDelta, TimeZone, Weekday};

use crate::base::time::Timestamp;

/// The accepted forms, for messages and help.
pub const FORMS: &str =
    "2026-12-01, \"2026-12-01 06:00\", 2026-12-01T06:00:00Z, yesterday, \"last tuesday\" or \"3 days ago\"";

/// The period that a user's text stands for: a day, a minute or a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    pub first: Timestamp,
    pub last: Timestamp,
}

/// Parses `DAY`, `DAY TIME`, `N hours ago` or an RFC 3339 time.
///
/// A day is `2026-12-01`, `today`, `yesterday`, `last tuesday` (the one before today), `3 days ago` or
/// `2 weeks ago`; a time is `06:00` or `06:00:30`.
pub fn parse(text: &str, now: Timestamp) -> Result<Moment, String> {
    let text = text.trim();
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        let seconds = time.timestamp();
        let nanos = time.timestamp_subsec_nanos().min(999_999_999);
        let last = if nanos == 0 { 999_999_999 } else { nanos };
        return Ok(Moment { first: Timestamp { seconds, nanos }, last: Timestamp { seconds, nanos: last } });
    }
    let expected = || format!("a time is written {FORMS}");
    let now = DateTime::from_timestamp(now.seconds, 0).ok_or_else(expected)?.with_timezone(&Local);
    // `2026-12-01T06:00` is accepted as well.
    let words = match text.split_once('T') {
        Some((day, time)) if day.len() == 10 => format!("{day} {time}"),
        _ => text.to_lowercase(),
    };
    let words: Vec<&str> = words.split_whitespace().collect();
    if let [number, "hour" | "hours", "ago"] = words[..] {
        let hours: u32 = number.parse().map_err(|_| expected())?;
        let time = now.checked_sub_signed(TimeDelta::hours(hours.into())).ok_or_else(expected)?.timestamp();
        return Ok(span(time, 1));
    }
    let (day, time) = match words.split_last() {
        Some((last, before)) if last.contains(':') => (before, Some(time_of_day(last).ok_or_else(expected)?)),
        _ => (&words[..], None),
    };
    let day = day_of(day, now.date_naive()).ok_or_else(expected)?;
    match time {
        Some((time, length)) => Ok(span(local(day.and_time(time))?, length)),
        None => {
            let next = day.checked_add_days(Days::new(1)).ok_or_else(expected)?;
            let (begin, end) = (midnight(day)?, midnight(next)?);
            Ok(span(begin, end - begin))
        }
    }
}

fn span(begin: i64, length: i64) -> Moment {
    let last = Timestamp { seconds: begin + length - 1, nanos: 999_999_999 };
    Moment { first: Timestamp { seconds: begin, nanos: 0 }, last }
}

/// A time of day, and the length of the period that it names, in seconds.
fn time_of_day(text: &str) -> Option<(NaiveTime, i64)> {
    let parse = |format| NaiveTime::parse_from_str(text, format).ok();
    parse("%H:%M:%S").map(|time| (time, 1)).or_else(|| Some((parse("%H:%M")?, 60)))
}

fn day_of(words: &[&str], today: NaiveDate) -> Option<NaiveDate> {
    let back = |days: u64| today.checked_sub_days(Days::new(days));
    match words {
        ["today"] => Some(today),
        ["yesterday"] => back(1),
        ["last", day] => {
            let day: Weekday = day.parse().ok()?;
            let past = today.weekday().days_since(day);
            back(if past == 0 { 7 } else { u64::from(past) })
        }
        [number, "day" | "days", "ago"] => back(number.parse().ok()?),
        [number, "week" | "weeks", "ago"] => back(number.parse::<u64>().ok()?.checked_mul(7)?),
        [date] if date.len() == 10 => NaiveDate::parse_from_str(date, "%Y-%m-%d").ok(),
        _ => None,
    }
}

/// Seconds since 1970 at a local time; the first of two if clocks are set back.
pub fn seconds_in(zone: &impl TimeZone, time: NaiveDateTime) -> Option<i64> {
    match zone.from_local_datetime(&time) {
        // `Local` orders the pair by offset, and also returns a pair for the second after the repeated hour.
        LocalResult::Ambiguous(one, other) => [one, other]
            .iter()
            .filter(|found| found.with_timezone(zone).naive_local() == time)
            .map(DateTime::timestamp)
            .min(),
        found => found.single().map(|found| found.timestamp()),
    }
}

fn local(time: NaiveDateTime) -> Result<i64, String> {
    seconds_in(&Local, time)
        .ok_or_else(|| format!("{time} does not exist in this time zone: the clocks are set forward then"))
}

/// The beginning of a day, which is later than midnight if clocks are set forward then.
fn midnight(day: NaiveDate) -> Result<i64, String> {
    let begin = day.and_time(NaiveTime::MIN);
    local(begin).or_else(|_| local(begin + TimeDelta::hours(1)))
}

#[cfg(test)]
mod tests {
    use chrono::{DateTime, Local};

    use super::{Moment, parse};
    use crate::base::time::Timestamp;

    /// Thursday noon, local time, wherever the tests run.
    fn now() -> Timestamp {
        let noon = parse("2026-12-17 12:00", Timestamp::default()).unwrap();
        noon.first
    }

    fn days(text: &str) -> (String, String) {
        let Moment { first, last } = parse(text, now()).unwrap_or_else(|error| panic!("{text}: {error}"));
        let show = |time: Timestamp| {
            let utc = DateTime::from_timestamp(time.seconds, 0).unwrap();
            utc.with_timezone(&Local).format("%Y-%m-%d %H:%M:%S").to_string()
        };
        (show(first), show(last))
    }

    #[test]
    fn a_day_is_all_of_it_however_it_is_named() {
        for (text, day) in [
            ("2026-12-01", "2026-12-01"),
            ("today", "2026-12-17"),
            ("Yesterday", "2026-12-16"),
            ("last tuesday", "2026-12-15"),
            ("last thursday", "2026-12-10"),
            ("last Fri", "2026-12-11"),
            ("3 days ago", "2026-12-14"),
            ("1 week ago", "2026-12-10"),
        ] {
            assert_eq!(days(text), (format!("{day} 00:00:00"), format!("{day} 23:59:59")), "{text}");
        }
    }

    #[test]
    fn a_time_of_day_is_its_minute_or_second() {
        let pair = |one: &str, two: &str| (one.to_owned(), two.to_owned());
        assert_eq!(days("2026-12-01 06:00"), pair("2026-12-01 06:00:00", "2026-12-01 06:00:59"));
        assert_eq!(days("2026-12-01T06:00:30"), pair("2026-12-01 06:00:30", "2026-12-01 06:00:30"));
        assert_eq!(days("yesterday 23:15"), pair("2026-12-16 23:15:00", "2026-12-16 23:15:59"));
        assert_eq!(days("2 hours ago"), pair("2026-12-17 10:00:00", "2026-12-17 10:00:00"));
        let zoned = parse("1970-01-01T01:00:00.5+01:00", now()).unwrap();
        assert_eq!(zoned.first, Timestamp { seconds: 0, nanos: 500_000_000 });
    }

    #[test]
    fn anything_else_is_refused() {
        for text in [
            "",
            "now",
            "tuesday",
            "last",
            "last week",
            "2026-02-30",
            "2026-1-1",
            "31.01.2026",
            "ago",
            "-1 days ago",
            "99999999999999999999 days ago",
            "999999999999 weeks ago",
            "2026-12-01 25:00",
            "06:00",
            "2 hours ago 06:00",
        ] {
            assert!(parse(text, now()).is_err(), "{text}");
        }
    }
}
