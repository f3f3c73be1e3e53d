//! Time zones of the IANA database (`Europe/Berlin`), which is built in.

use chrono::{DateTime, Local, NaiveDateTime, TimeDelta, TimeZone};
use chrono_tz::Tz;

use crate::base::period::local_to_unix_seconds;

/// The time zone used to display and parse times.
#[derive(Clone, Copy, Debug, Default)]
pub enum Zone {
    #[default]
    Local,
    /// A zone of the IANA database.
    Named(Tz),
}

impl Zone {
    pub fn parse(name: &str) -> Option<Self> {
        name.parse().ok().map(Self::Named)
    }

    /// Formats `seconds` since 1970 in this zone: `2026-01-31 07:45 CET`.
    pub fn format_time(self, seconds: i64) -> String {
        const FORMAT: &str = "%Y-%m-%d %H:%M %Z";
        let Some(utc) = DateTime::from_timestamp(seconds, 0) else { return format!("@{seconds}") };
        match self {
            Zone::Local => utc.with_timezone(&Local).format(FORMAT).to_string(),
            Zone::Named(zone) => utc.with_timezone(&zone).format(FORMAT).to_string(),
        }
    }

    /// Parses a local date and time, such as `2026-01-31T09:00`, to seconds since 1970.
    pub fn parse_time(self, text: &str) -> Option<i64> {
        let parse = |format| NaiveDateTime::parse_from_str(text, format).ok();
        self.to_seconds(parse("%Y-%m-%dT%H:%M").or_else(|| parse("%Y-%m-%dT%H:%M:%S"))?)
    }

    pub fn to_local(self, seconds: i64) -> Option<NaiveDateTime> {
        let utc = DateTime::from_timestamp(seconds, 0)?;
        Some(match self {
            Zone::Local => utc.with_timezone(&Local).naive_local(),
            Zone::Named(zone) => utc.with_timezone(&zone).naive_local(),
        })
    }

    /// Converts a local time to seconds since 1970.
    pub fn to_seconds(self, local_time: NaiveDateTime) -> Option<i64> {
        match self {
            Zone::Local => seconds_of(&Local, local_time),
            Zone::Named(zone) => seconds_of(&zone, local_time),
        }
    }
}

fn seconds_of<Z: TimeZone>(zone: &Z, local_time: NaiveDateTime) -> Option<i64> {
    let resolve = |clock| local_to_unix_seconds(zone, clock);
    // A time in the hour skipped when clocks go forward is moved one hour later.
    resolve(local_time).or_else(|| resolve(local_time.checked_add_signed(TimeDelta::hours(1))?))
}
