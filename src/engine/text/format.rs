//! Human-readable numbers, sizes and times.
//!
//! Sizes are in units of 1024 with their proper names (IEC 80000-13). Exact numbers are for `--json`.

use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Local};

use crate::base::time::Timestamp;

/// Bytes in at most four digits: `0 B`, `1023 B`, `1.5 KiB`, `12.3 GiB`, `117 GiB`.
pub fn size(bytes: u64) -> String {
    crate::base::size::format_size(bytes)
}

/// A number with thousands separators: `1,234,567`.
pub fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// A count with a singular or plural noun: `1 file`, `2 files`.
pub fn pluralize(number: u64, singular: &str, plural: &str) -> String {
    format!("{} {}", count(number), if number == 1 { singular } else { plural })
}

/// More paths than this are counted instead of listed.
pub(crate) const PATHS_LISTED_MAX: usize = 8;

/// A list of paths for one line: `/etc /home`, or `1,500 paths below /srv/data`.
pub fn paths(paths: &[String]) -> String {
    let Some(first) = paths.first().filter(|_| paths.len() > PATHS_LISTED_MAX) else {
        return paths.join(" ");
    };
    let is_common = |ancestor: &&Path| paths.iter().all(|path| Path::new(path).starts_with(ancestor));
    match Path::new(first).ancestors().find(is_common).filter(|above| above.file_name().is_some()) {
        Some(above) => format!("{} paths below {}", count(paths.len() as u64), above.display()),
        None => format!("{} and {} more", paths[..3].join(" "), count(paths.len() as u64 - 3)),
    }
}

/// A duration in its two largest units: `0.4 s`, `12 s`, `3 min 05 s`, `2 h 07 min`, `3 d 04 h`.
pub fn duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0..10 => format!("{:.1} s", duration.as_secs_f64()),
        10..60 => format!("{seconds} s"),
        60..3600 => format!("{} min {:02} s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{} h {:02} min", seconds / 3600, seconds % 3600 / 60),
        _ => format!("{} d {:02} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

/// Like [`duration`], but clamps `seconds`, which may come from a file.
pub fn seconds(seconds: f64) -> String {
    duration(Duration::from_secs_f64(seconds.clamp(0.0, 1e9)))
}

/// Date and time to the second, in local time.
pub fn timestamp(time: Timestamp) -> String {
    match DateTime::from_timestamp(time.seconds, time.nanos) {
        Some(utc) => utc.with_timezone(&Local).format("%Y-%m-%d %H:%M:%S").to_string(),
        None => format!("@{}", time.seconds),
    }
}

/// Local time with the weekday if recent (`Tuesday 02:17`), otherwise with the date.
pub fn weekday_or_date(time: Timestamp, now: Timestamp) -> String {
    const RECENT_MAX_SECONDS: i64 = 6 * 86_400;
    let is_recent = (0..RECENT_MAX_SECONDS).contains(&now.seconds.saturating_sub(time.seconds));
    match DateTime::from_timestamp(time.seconds, time.nanos) {
        Some(utc) => {
            let pattern = if is_recent { "%A %H:%M" } else { "%Y-%m-%d %H:%M" };
            utc.with_timezone(&Local).format(pattern).to_string()
        }
        None => timestamp(time),
    }
}

/// Date and time in UTC to the second (RFC 3339), for output that is read on other machines.
pub fn utc(time: Timestamp) -> String {
    rfc3339(Timestamp { nanos: 0, ..time })
}

/// Date and time for scripts: RFC 3339 in UTC, with fractional seconds where needed.
pub fn rfc3339(time: Timestamp) -> String {
    match DateTime::from_timestamp(time.seconds, time.nanos) {
        Some(utc) => utc.to_rfc3339_opts(chrono::SecondsFormat::AutoSi, true),
        None => format!("@{}.{:09}", time.seconds, time.nanos),
    }
}

/// The first `max_chars` characters of `text`, and an ellipsis if there are more.
pub fn truncate(text: &str, max_chars: usize) -> String {
    text.char_indices().nth(max_chars).map_or_else(|| text.to_owned(), |(at, _)| format!("{}…", &text[..at]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_three_or_four_digits_whatever_their_magnitude() {
        for (bytes, text) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1024, "1.0 KiB"),
            (1536, "1.5 KiB"),
            ((1 << 20) - 1, "1.0 MiB"),
            (102_300, "99.9 KiB"),
            (102_400, "100 KiB"),
            (5 << 40, "5.0 TiB"),
            (u64::MAX, "16.0 EiB"),
        ] {
            assert_eq!(size(bytes), text);
        }
    }

    #[test]
    fn counts_are_grouped_and_agree_with_their_word() {
        assert_eq!(count(0), "0");
        assert_eq!(count(999), "999");
        assert_eq!(count(1000), "1,000");
        assert_eq!(count(u64::MAX), "18,446,744,073,709,551,615");
        assert_eq!(pluralize(1, "file", "files"), "1 file");
        assert_eq!(pluralize(0, "file", "files"), "0 files");
    }

    #[test]
    fn durations_show_their_two_largest_units() {
        for (milliseconds, text) in [
            (0, "0.0 s"),
            (420, "0.4 s"),
            (12_900, "12 s"),
            (185_000, "3 min 05 s"),
            (7_620_000, "2 h 07 min"),
            (273_600_000, "3 d 04 h"),
        ] {
            assert_eq!(duration(Duration::from_millis(milliseconds)), text);
        }
    }

    #[test]
    fn times_far_off_are_still_told() {
        let at = |seconds| Timestamp { seconds, nanos: 0 };
        assert_eq!(timestamp(at(i64::MAX)), "@9223372036854775807");
        assert_eq!(rfc3339(Timestamp { seconds: -1, nanos: 500_000_000 }), "1969-12-31T23:59:59.500Z");
    }
}
