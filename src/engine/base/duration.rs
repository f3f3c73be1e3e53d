//! Parses and formats durations, in the same way for the command line, `lifeboat.toml` and runbooks.

use std::time::Duration;

/// Parses numbers with units, largest first (`90s`, `1h30m`, `7d`). The error says what was expected.
pub fn parse(text: &str) -> Result<Duration, String> {
    const SYNTAX_ERROR: &str =
        "expected a duration: a number followed by s, m, h, d or w, such as 90s or 1h30m";
    let mut rest = text.trim();
    let mut seconds = 0u64;
    let mut last_unit = u64::MAX;
    if rest.is_empty() {
        return Err(SYNTAX_ERROR.into());
    }
    while !rest.is_empty() {
        let digit_count = rest.find(|c: char| !c.is_ascii_digit()).ok_or(SYNTAX_ERROR)?;
        let count: u64 = rest[..digit_count].parse().map_err(|_| SYNTAX_ERROR.to_owned())?;
        let unit_seconds = match rest[digit_count..].chars().next() {
            Some('s') => 1,
            Some('m') => 60,
            Some('h') => 3600,
            Some('d') => 86_400,
            Some('w') => 604_800,
            _ => return Err(SYNTAX_ERROR.into()),
        };
        if unit_seconds >= last_unit {
            return Err(SYNTAX_ERROR.into());
        }
        last_unit = unit_seconds;
        let part_seconds = count.checked_mul(unit_seconds).ok_or("this duration is too long")?;
        seconds = seconds.checked_add(part_seconds).ok_or("this duration is too long")?;
        rest = &rest[digit_count + 1..];
    }
    Ok(Duration::from_secs(seconds))
}

/// The shortest text that `parse` reads as this duration, in whole seconds: `1h30m`.
pub fn format_duration(duration: Duration) -> String {
    let mut seconds = duration.as_secs();
    let mut text = String::new();
    for (unit, unit_seconds) in [("w", 604_800), ("d", 86_400), ("h", 3600), ("m", 60), ("s", 1)] {
        if seconds >= unit_seconds {
            text.push_str(&format!("{}{unit}", seconds / unit_seconds));
            seconds %= unit_seconds;
        }
    }
    if text.is_empty() { "0s".into() } else { text }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{format_duration, parse};

    #[test]
    fn what_is_spelled_is_read_as_the_same() {
        for seconds in [0, 1, 59, 60, 61, 3600, 5400, 86_400, 604_801] {
            let duration = Duration::from_secs(seconds);
            assert_eq!(parse(&format_duration(duration)), Ok(duration));
        }
        assert_eq!(format_duration(Duration::from_secs(5400)), "1h30m");
    }
}
