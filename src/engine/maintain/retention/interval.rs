//! How far back a retention rule reaches: a number of periods, or a length of time.

use std::fmt;

use chrono::{Days, Months};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::base::time::Timestamp;
use crate::text::zone::Zone;

/// How far back a rule reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeepRule {
    /// This many periods that have a snapshot.
    Count(u32),
    /// All periods within this interval before now.
    Within(CalendarInterval),
}

/// A length of time in calendar units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CalendarInterval {
    months: i32,
    days: i32,
    minutes: i32,
}

impl KeepRule {
    /// A number of periods, an interval such as `30d`, or `unlimited`, which restic also writes as -1.
    pub fn parse(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(count) => Ok(KeepRule::Count(count)),
            Err(_) if ["unlimited", "-1"].contains(&text) => Ok(KeepRule::Count(1_000_000)),
            Err(_) => CalendarInterval::parse(text).map(KeepRule::Within),
        }
    }

    pub(crate) fn is_none(&self) -> bool {
        matches!(self, KeepRule::Count(0))
    }
}

impl CalendarInterval {
    /// Parses numbers with units: `14d`, `1y6mo`.
    pub fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str =
            "an interval is a number followed by min, h, d, w, mo or y, such as 14d or 1y6mo";
        let (mut interval, mut rest) = (Self::default(), text.trim());
        if rest.is_empty() {
            return Err(EXPECTED.into());
        }
        while !rest.is_empty() {
            let digit_count = rest.find(|c: char| !c.is_ascii_digit()).ok_or(EXPECTED)?;
            let count: i32 = rest[..digit_count].parse().map_err(|_| EXPECTED.to_owned())?;
            let unit = &rest[digit_count..];
            let end = unit.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(unit.len());
            let (field, factor) = match &unit[..end] {
                "min" => (&mut interval.minutes, 1),
                "h" => (&mut interval.minutes, 60),
                "d" => (&mut interval.days, 1),
                "w" => (&mut interval.days, 7),
                "mo" => (&mut interval.months, 1),
                "y" => (&mut interval.months, 12),
                "m" => return Err("write `min` for minutes or `mo` for months, not `m`".into()),
                _ => return Err(EXPECTED.into()),
            };
            let added = count.checked_mul(factor).and_then(|count| field.checked_add(count));
            // More than a century is pointless, and could overflow date arithmetic.
            *field = added.filter(|sum| *sum <= 60_000_000).ok_or("the interval is too long")?;
            rest = &unit[end..];
        }
        if interval.months > 1200 || interval.days > 36_600 {
            return Err("the interval is too long".into());
        }
        Ok(interval)
    }

    pub(super) fn of_days(days: u32) -> Self {
        Self { days: days.cast_signed(), ..Self::default() }
    }

    pub(super) fn is_shorter_than_days(&self, days: u32) -> bool {
        self.months == 0 && i64::from(self.days) + i64::from(self.minutes) / (24 * 60) < i64::from(days)
    }

    /// The start of the interval that ends at `now`.
    pub(crate) fn start_before(&self, now: Timestamp, zone: Zone) -> i64 {
        let day = zone
            .to_local(now.seconds)
            .and_then(|clock| clock.checked_sub_months(Months::new(self.months.unsigned_abs())))
            .and_then(|clock| clock.checked_sub_days(Days::new(self.days.unsigned_abs().into())))
            .and_then(|clock| zone.to_seconds(clock));
        day.map_or(i64::MIN, |begin| begin.saturating_sub(i64::from(self.minutes) * 60))
    }
}

impl fmt::Display for CalendarInterval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::default() {
            return f.write_str("0d");
        }
        let parts = [
            (self.months / 12, "y"),
            (self.months % 12, "mo"),
            (self.days, "d"),
            (self.minutes / 60, "h"),
            (self.minutes % 60, "min"),
        ];
        parts.iter().filter(|(count, _)| *count > 0).try_for_each(|(count, unit)| write!(f, "{count}{unit}"))
    }
}

impl<'de> Deserialize<'de> for KeepRule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Count {
            Number(u32),
            Text(String),
        }
        match Count::deserialize(deserializer)? {
            Count::Number(count) => Ok(KeepRule::Count(count)),
            Count::Text(text) => KeepRule::parse(&text).map_err(D::Error::custom),
        }
    }
}
