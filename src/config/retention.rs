//! Retention policies, with the same names on the command line and in `[job.NAME.retention]`.

use engine::base::duration;
use engine::maintain::retention::interval::{CalendarInterval, KeepRule};
use engine::maintain::retention::{RetentionPeriod, RetentionPolicy};
use engine::text::zone::Zone;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use support::keys;
use support::schema::ValueKind;
use support::schema::keys::SchemaValue;
use support::schema::values::parse_percent;

use crate::values::{parse_tag, parse_time_zone};

pub(crate) const TAGS: ValueKind =
    ValueKind::CheckedList("a list of tags, each one word, such as [\"nightly\"]", |text| {
        parse_tag(text).map(drop)
    });

keys! {
    /// A policy as written by the user.
    #[derive(PartialEq, clap::Args)]
    #[command(next_help_heading = "What to keep")]
    pub struct RetentionSettings {
        /// Keep this many of the newest snapshots.
        keep_last: Option<u32> = ValueKind::Integer(0, 1_000_000) => #[arg(long, value_name = "N")],
        /// Keep all snapshots younger than this, such as 14d or 1y6mo.
        ///
        /// In a configured policy with rules for hours to years, the default is 7d, or the days of `keep_daily` if fewer.
        keep_within: Option<KeepWithin>
            => #[arg(long, value_name = "INTERVAL", value_parser = KeepWithin::parse_argument)],
        /// Keep the newest snapshot of each of N hours, or of each hour within an interval such as 2d.
        keep_hourly: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep the newest snapshot of each of N days, or of each day within an interval; days without a snapshot do
        /// not count.
        keep_daily: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep the newest snapshot of each of N weeks, which begin on Monday, or of each week within an interval.
        keep_weekly: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep the newest snapshot of each of N months, or of each month within an interval.
        keep_monthly: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep the newest snapshot of each of N quarters, or of each quarter within an interval.
        keep_quarterly: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep the newest snapshot of each of N years, or of each year within an interval. For any period, `unlimited`
        /// keeps one snapshot per period forever.
        keep_yearly: Option<KeepRule>
            => #[arg(long, value_name = "N|INTERVAL", value_parser = KeepRule::parse, allow_negative_numbers = true)],
        /// Keep all snapshots with this tag, or with any of several tags.
        keep_tags: Vec<String> = TAGS
            => #[arg(long = "keep-tag", value_name = "TAG", value_parser = parse_tag)],
        /// Use this time zone for calendar periods, such as Europe/Berlin, instead of this machine's.
        time_zone: Option<String> = TIME_ZONE
            => #[arg(long, value_name = "ZONE", value_parser = parse_time_zone)],
        /// Forget at most this percentage of a job's snapshots at once, the youngest first; 25% if not given.
        ///
        /// The limit stops a flood of new snapshots from displacing the older ones overnight. It is never
        /// lower than ten snapshots.
        max_forget: Option<f64> => #[arg(long, value_name = "P%", value_parser = parse_percent)],
    }
}

const TIME_ZONE: ValueKind =
    ValueKind::Checked("the name of a time zone such as \"Europe/Berlin\"", |text| {
        parse_time_zone(text).map(drop)
    });

/// The value of `keep_within`. The first release took a duration there, so a configuration may have one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepWithin {
    interval: CalendarInterval,
    /// True for `6m`, which may be meant as minutes or as months. Such a value never causes a snapshot to be forgotten.
    pub is_ambiguous: bool,
}

impl KeepWithin {
    fn parse_argument(text: &str) -> Result<Self, String> {
        CalendarInterval::parse(text).map(|interval| Self { interval, is_ambiguous: false })
    }

    fn parse_setting(text: &str) -> Result<Self, String> {
        const CENTURY_MINUTES: u64 = 36_525 * 24 * 60;
        Self::parse_argument(text).or_else(|why| {
            let seconds = duration::parse(text).map_err(|_| why)?.as_secs();
            let is_ambiguous =
                text.trim().strip_suffix('m').is_some_and(|count| count.parse::<u64>().is_ok());
            let minutes = if is_ambiguous { u64::MAX } else { seconds.div_ceil(60) };
            let interval = CalendarInterval::parse(&format!("{}min", minutes.min(CENTURY_MINUTES)))?;
            Ok(Self { interval, is_ambiguous })
        })
    }
}

impl<'de> Deserialize<'de> for KeepWithin {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse_setting(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl SchemaValue for KeepWithin {
    const KIND: ValueKind = ValueKind::Checked("an interval such as \"14d\" or \"1y6mo\"", |text| {
        KeepWithin::parse_setting(text).map(drop)
    });
}

impl RetentionSettings {
    /// The policy of a job or a fleet with these settings.
    pub fn job_policy(&self) -> RetentionPolicy {
        self.policy().with_whole_days()
    }

    /// Only the rules that are written.
    pub fn policy(&self) -> RetentionPolicy {
        let periods = [
            (RetentionPeriod::Hour, self.keep_hourly),
            (RetentionPeriod::Day, self.keep_daily),
            (RetentionPeriod::Week, self.keep_weekly),
            (RetentionPeriod::Month, self.keep_monthly),
            (RetentionPeriod::Quarter, self.keep_quarterly),
            (RetentionPeriod::Year, self.keep_yearly),
        ];
        RetentionPolicy {
            ignores_data_loss: false,
            includes_imported: false,
            last: self.keep_last,
            recent: None,
            within: self.keep_within.map(|within| within.interval),
            periods: periods.into_iter().filter_map(|(period, keep)| Some((period, keep?))).collect(),
            tags: self.keep_tags.clone(),
            // The name was checked when it was read.
            zone: self.time_zone.as_deref().and_then(Zone::parse),
            max_forget_percent: self.max_forget,
        }
    }
}
