//! `[[repository.NAME.hours]]`: bandwidth limits for certain times of the day.

use std::sync::Arc;

use chrono::Weekday;
use engine::base::time::Clock as _;
use engine::store::options::{BandwidthSchedule, RateLimits};
use engine::sys::clock::SystemClock;
use engine::text::window::TimeWindow;
use engine::text::zone::Zone;
use monitoring::notify::quiet::{DAYS, parse_day, parse_time_of_day};
use support::keys;
use support::schema::ValueKind;

use crate::notify::model::TIME_OF_DAY;

keys! {
    pub struct HoursSettings {
        /// The start of the period in this machine's local time, such as "08:00".
        from: String [required] = TIME_OF_DAY,
        /// The end of the period, such as "18:00". A time that is not later than `from` means the next day.
        until: String [required] = TIME_OF_DAY,
        /// The days on which the period starts (default: all).
        days: Vec<String> = ValueKind::Words(&DAYS),
        /// Upload limit during the period, in bytes per second; 0 for no limit (default: the repository's).
        limit_upload: Option<u64>,
        /// Download limit during the period, in bytes per second; 0 for no limit (default: the repository's).
        limit_download: Option<u64>,
    }
}

impl HoursSettings {
    fn contains(&self, zone: Zone, now: i64) -> bool {
        let days: Vec<Weekday> = self.days.iter().filter_map(|day| parse_day(day)).collect();
        let times = parse_time_of_day(&self.from).zip(parse_time_of_day(&self.until));
        times.and_then(|(from, until)| TimeWindow { from, until, days: &days }.end(zone, now)).is_some()
    }
}

/// The timetable for `hours`, if there are any. Limits from the command line apply at all times.
pub fn bandwidth_schedule(hours: &[HoursSettings], overrides: RateLimits) -> Option<BandwidthSchedule> {
    let hours = Some(hours.to_vec()).filter(|hours| !hours.is_empty())?;
    Some(BandwidthSchedule(Arc::new(move || {
        rate_limits_at(&hours, overrides, Zone::Local, SystemClock.now().seconds)
    })))
}

/// For each direction, the first of `hours` that covers `now` and sets a limit decides.
fn rate_limits_at(hours: &[HoursSettings], overrides: RateLimits, zone: Zone, now: i64) -> RateLimits {
    hours.iter().filter(|hours| hours.contains(zone, now)).fold(overrides, |found, hours| RateLimits {
        upload: found.upload.or(hours.limit_upload),
        download: found.download.or(hours.limit_download),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_hours_that_cover_the_moment_decide_unless_a_limit_was_typed() {
        let hours = [
            "from = '08:00'\nuntil = '18:00'\ndays = ['mon']\nlimit_upload = 1000",
            "from = '17:00'\nuntil = '06:00'\nlimit_upload = 0\nlimit_download = 5",
        ];
        let hours = hours.map(|text| toml::from_str::<HoursSettings>(text).unwrap());
        let zone = Zone::parse("Europe/Berlin").unwrap();
        let at = |time: &str, upload| {
            let found = rate_limits_at(
                &hours,
                RateLimits { upload, download: None },
                zone,
                zone.parse_time(time).unwrap(),
            );
            (found.upload, found.download)
        };
        assert_eq!(at("2026-01-05T07:59", None), (None, None));
        assert_eq!(at("2026-01-05T17:30", None), (Some(1000), Some(5)));
        assert_eq!(at("2026-01-06T05:59", None), (Some(0), Some(5)));
        assert_eq!(at("2026-01-06T09:00", None), (None, None));
        assert_eq!(at("2026-01-05T09:00", Some(7)), (Some(7), None));
    }
}
