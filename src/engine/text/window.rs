//! Hours that recur daily or on certain days of the week, such as quiet hours and office hours.

use chrono::{Datelike as _, Days, NaiveTime, Weekday};

use crate::text::zone::Zone;

#[derive(Clone, Copy, Debug)]
pub struct TimeWindow<'a> {
    pub from: NaiveTime,
    /// The end time. If it is not later than `from`, the window ends on the next day.
    pub until: NaiveTime,
    /// The days on which the window starts; empty means every day.
    pub days: &'a [Weekday],
}

impl TimeWindow<'_> {
    /// The end of the window if `now` is within it; both in seconds since 1970.
    pub fn end(&self, zone: Zone, now: i64) -> Option<i64> {
        let local_now = zone.to_local(now)?;
        let begins_on = |day: Weekday| self.days.is_empty() || self.days.contains(&day);
        let (time, date) = (local_now.time(), local_now.date());
        let spans_midnight = self.until <= self.from;
        let yesterday = date.pred_opt()?;
        let begun_today = time >= self.from && begins_on(date.weekday());
        let begun_yesterday = spans_midnight && begins_on(yesterday.weekday());
        let end_date = if spans_midnight && begun_today {
            date.checked_add_days(Days::new(1))?
        } else if time < self.until && (begun_yesterday || !spans_midnight && begun_today) {
            date
        } else {
            return None;
        };
        zone.to_seconds(end_date.and_time(self.until))
    }
}
