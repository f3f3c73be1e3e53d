//! Parses points in time as people write them, in the time zone of this machine.
//!
//! An input denotes a whole period, such as a day or a minute (`06:00`). So "the newest snapshot of
//! 2026-12-01" searches up to the end of that day, and "modified since 2026-12-01" starts at its beginning.

use chrono::{DateTime, Datelike as _, Days, FixedOffset, Local, LocalResult, NaiveDate, NaiveDateTime};
use chrono::{NaiveTime, TimeDelta, TimeZone, Timelike as _, Weekday};

use crate::base::time::Timestamp;

/// The accepted forms, for messages and help.
pub(crate) const ACCEPTED_FORMATS: &str = "2026-12-01, \"2026-12-01 06:00\", 2026-12-01T06:00:00Z, 14:06:59, yesterday, \"last tuesday\" or \"3 days ago\"";

/// The period that a user's text stands for: a day, a minute or a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimePeriod {
    pub first: Timestamp,
    pub last: Timestamp,
}

/// Parses `DAY`, `DAY TIME`, `TIME`, `N hours ago`, or a time with its offset, as RFC 3339 or PostgreSQL write it.
///
/// A day is `2026-12-01`, `today`, `yesterday`, `last tuesday` (the one before today), `3 days ago` or `2 weeks ago`; a
/// time is `06:00`, `06:00:30` or `06:00:30.25`. A time without a day means its most recent occurrence. A time that is
/// ambiguous because clocks are set back is rejected.
pub fn parse(text: &str, now: Timestamp) -> Result<TimePeriod, String> {
    parse_with(text, now, resolve_unique)
}

/// Like `parse`, for a label or a filter: an ambiguous time means its first occurrence.
pub fn parse_lenient(text: &str, now: Timestamp) -> Result<TimePeriod, String> {
    parse_with(text, now, resolve_earliest)
}

fn parse_with(
    text: &str,
    now: Timestamp,
    resolve: fn(NaiveDateTime) -> Result<i64, String>,
) -> Result<TimePeriod, String> {
    let text = text.trim();
    let with_offset = text.strip_suffix(" UTC").map_or_else(|| text.to_owned(), |time| format!("{time}+00"));
    let postgres_time = DateTime::parse_from_str(&with_offset, "%Y-%m-%d %H:%M:%S%.f%#z");
    if let Ok(time) = DateTime::parse_from_rfc3339(text).or(postgres_time) {
        return Ok(second_or_instant(
            time.timestamp(),
            text.contains('.').then(|| time.timestamp_subsec_nanos()),
        ));
    }
    let syntax_error = || format!("expected a time such as {ACCEPTED_FORMATS}");
    let now = DateTime::from_timestamp(now.seconds, 0).ok_or_else(syntax_error)?.with_timezone(&Local);
    // `2026-12-01T06:00` is accepted as well.
    let words = match text.split_once('T') {
        Some((day, time)) if day.len() == 10 => format!("{day} {time}"),
        _ => text.to_lowercase(),
    };
    let words: Vec<&str> = words.split_whitespace().collect();
    if let [number, "hour" | "hours", "ago"] = words[..] {
        let hours: u32 = number.parse().map_err(|_| syntax_error())?;
        let time =
            now.checked_sub_signed(TimeDelta::hours(hours.into())).ok_or_else(syntax_error)?.timestamp();
        return Ok(span(time, 1));
    }
    let (day, time) = match words.split_last() {
        Some((last, before)) if last.contains(':') => {
            (before, Some(parse_time_of_day(last).ok_or_else(syntax_error)?))
        }
        _ => (&words[..], None),
    };
    let day = match time.filter(|_| day.is_empty()) {
        // A time slightly in the future still means today: another machine's clock may differ.
        Some((time, _)) if time - now.time() > TimeDelta::hours(1) => now.date_naive().pred_opt(),
        Some(_) => Some(now.date_naive()),
        None => parse_day(day, now.date_naive()),
    };
    let day = day.ok_or_else(syntax_error)?;
    match time {
        Some((time, 0)) => Ok(second_or_instant(resolve(day.and_time(time))?, Some(time.nanosecond()))),
        Some((time, length)) => Ok(span(resolve(day.and_time(time))?, length)),
        None => {
            let next_day = day.checked_add_days(Days::new(1)).ok_or_else(syntax_error)?;
            let (begin, end) = (start_of_day(day)?, start_of_day(next_day)?);
            Ok(span(begin, end - begin))
        }
    }
}

/// True if `text` is a date, with or without a time, even if daylight saving time skips or repeats that time.
pub(crate) fn has_day(text: &str) -> bool {
    // Any value will do for the current time.
    let parsed = parse(text, Timestamp { seconds: 1 << 31, nanos: 0 });
    parse_time_of_day(text.trim()).is_none() && !parsed.is_err_and(|why| why.ends_with(ACCEPTED_FORMATS))
}

/// A whole second, or an instant in it.
fn second_or_instant(seconds: i64, nanos: Option<u32>) -> TimePeriod {
    let instant = nanos.map(|nanos| Timestamp { seconds, nanos: nanos.min(999_999_999) });
    instant.map_or(span(seconds, 1), |first| TimePeriod { first, last: first })
}

fn span(begin: i64, length_seconds: i64) -> TimePeriod {
    let last = Timestamp { seconds: begin + length_seconds - 1, nanos: 999_999_999 };
    TimePeriod { first: Timestamp { seconds: begin, nanos: 0 }, last }
}

/// A time of day, and the length of the period that it names, in seconds; 0 for an instant.
fn parse_time_of_day(text: &str) -> Option<(NaiveTime, i64)> {
    let parse = |format| NaiveTime::parse_from_str(text, format).ok();
    parse("%H:%M:%S%.f")
        .map(|time| (time, i64::from(!text.contains('.'))))
        .or_else(|| Some((parse("%H:%M")?, 60)))
}

fn parse_day(words: &[&str], today: NaiveDate) -> Option<NaiveDate> {
    let days_ago = |days: u64| today.checked_sub_days(Days::new(days));
    match words {
        ["today"] => Some(today),
        ["yesterday"] => days_ago(1),
        ["last", day] => {
            let day: Weekday = day.parse().ok()?;
            let days_since = today.weekday().days_since(day);
            days_ago(if days_since == 0 { 7 } else { u64::from(days_since) })
        }
        [number, "day" | "days", "ago"] => days_ago(number.parse().ok()?),
        [number, "week" | "weeks", "ago"] => days_ago(number.parse::<u64>().ok()?.checked_mul(7)?),
        [date] if date.len() == 10 => NaiveDate::parse_from_str(date, "%Y-%m-%d").ok(),
        _ => None,
    }
}

/// Seconds since 1970 at a local time; the first of two if clocks are set back.
pub(crate) fn local_to_unix_seconds(zone: &impl TimeZone, time: NaiveDateTime) -> Option<i64> {
    instants_in(zone, time).first().map(DateTime::timestamp)
}

/// The instants at which a clock in `zone` shows `time`, in order.
fn instants_in(zone: &impl TimeZone, time: NaiveDateTime) -> Vec<DateTime<FixedOffset>> {
    let instants = match zone.from_local_datetime(&time) {
        // `Local` orders the pair by offset, and also returns a pair for the second after the repeated hour.
        LocalResult::Ambiguous(one, other) => {
            [one, other].into_iter().filter(|found| found.with_timezone(zone).naive_local() == time).collect()
        }
        found => Vec::from_iter(found.single()),
    };
    let mut instants: Vec<_> = instants.iter().map(DateTime::fixed_offset).collect();
    instants.sort();
    instants
}

fn resolve_earliest(time: NaiveDateTime) -> Result<i64, String> {
    local_to_unix_seconds(&Local, time).ok_or_else(|| {
        format!("{time} does not exist in this time zone: the clocks are set forward at that time")
    })
}

/// Like `resolve_earliest`, but rejects an ambiguous `time`.
fn resolve_unique(time: NaiveDateTime) -> Result<i64, String> {
    match instants_in(&Local, time)[..] {
        [first, second] => Err(format!(
            "{time} is ambiguous in this time zone, because the clocks are set back at that time: specify {} or {}",
            first.to_rfc3339(),
            second.to_rfc3339()
        )),
        _ => resolve_earliest(time),
    }
}

/// The beginning of a day, which is later than midnight if clocks are set forward then.
fn start_of_day(day: NaiveDate) -> Result<i64, String> {
    let begin = day.and_time(NaiveTime::MIN);
    resolve_earliest(begin).or_else(|_| resolve_earliest(begin + TimeDelta::hours(1)))
}

#[cfg(test)]
mod tests {
    use chrono::{DateTime, Local};

    use super::{TimePeriod, parse};
    use crate::base::time::Timestamp;

    /// Thursday noon, local time, wherever the tests run.
    fn now() -> Timestamp {
        let noon = parse("2026-12-17 12:00", Timestamp::default()).unwrap();
        noon.first
    }

    fn days(text: &str) -> (String, String) {
        let TimePeriod { first, last } = parse(text, now()).unwrap_or_else(|error| panic!("{text}: {error}"));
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
        assert_eq!(days("12:30"), pair("2026-12-17 12:30:00", "2026-12-17 12:30:59"));
        assert_eq!(days("14:06:59.5"), pair("2026-12-16 14:06:59", "2026-12-16 14:06:59"));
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
            "2 hours ago 06:00",
        ] {
            assert!(parse(text, now()).is_err(), "{text}");
        }
    }
}
