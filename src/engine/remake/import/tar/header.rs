//! The fields of a tar header, and the pax records that override them (POSIX.1-2001).

use std::ops::Range;

use crate::base::time::Timestamp;

pub(crate) const BLOCK_BYTES: usize = 512;
const CHECKSUM_FIELD: Range<usize> = 148..156;

pub struct TarHeader(pub [u8; BLOCK_BYTES]);

impl TarHeader {
    pub(crate) fn is_zeros(&self) -> bool {
        self.0.iter().all(|byte| *byte == 0)
    }

    /// Whether the checksum is right. Some old programs added the bytes up as signed numbers.
    pub(crate) fn is_valid(&self) -> bool {
        let sum = |value: fn(u8) -> i64| -> i64 {
            self.0
                .iter()
                .enumerate()
                .map(|(at, byte)| value(if CHECKSUM_FIELD.contains(&at) { b' ' } else { *byte }))
                .sum()
        };
        self.number(CHECKSUM_FIELD)
            .is_some_and(|given| given == sum(i64::from) || given == sum(|byte| i64::from(byte as i8)))
    }

    pub(crate) fn kind(&self) -> u8 {
        self.0[156]
    }

    pub(crate) fn text(&self, field: Range<usize>) -> &[u8] {
        until_nul(&self.0[field])
    }

    /// A number in octal digits, or in GNU's base 256 if the first bit is set.
    pub(crate) fn number(&self, field: Range<usize>) -> Option<i64> {
        if let [first @ 0x80..=0xff, rest @ ..] = &self.0[field.clone()] {
            let high_bits = i64::from((first << 1) as i8 >> 1);
            return rest
                .iter()
                .try_fold(high_bits, |sum, byte| sum.checked_mul(256)?.checked_add(i64::from(*byte)));
        }
        match self.text(field).trim_ascii() {
            [] => Some(0),
            digits => i64::from_str_radix(str::from_utf8(digits).ok()?, 8).ok(),
        }
    }

    /// Whether it has the fields that came after Version 7: owners' names and devices.
    pub(crate) fn is_ustar(&self) -> bool {
        self.0[257..].starts_with(b"ustar")
    }

    pub(crate) fn path(&self) -> Vec<u8> {
        // GNU's format, whose magic ends with a space, has other fields in the place of the prefix.
        match self.text(345..500) {
            prefix if self.0[257..].starts_with(b"ustar\0") && !prefix.is_empty() => {
                [prefix, b"/", self.text(0..100)].concat()
            }
            _ => self.text(0..100).to_vec(),
        }
    }
}

pub(crate) fn until_nul(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| *byte == 0).next().unwrap_or_default()
}

/// Keys and values, in their order: sparse files of format 0.0 repeat keys.
#[derive(Clone, Default)]
pub struct PaxRecords(pub Vec<(Vec<u8>, Vec<u8>)>);

impl PaxRecords {
    /// Adds the records in `data`, each `LENGTH KEY=VALUE` and a line feed; `None` if they are malformed.
    pub(crate) fn add(&mut self, mut data: &[u8]) -> Option<()> {
        while data.first().is_some_and(|byte| *byte != 0) {
            let space = data.iter().position(|byte| *byte == b' ')?;
            let (record, rest) = data.split_at_checked(parse_decimal(&data[..space])?.try_into().ok()?)?;
            let record = record.strip_suffix(b"\n")?.get(space + 1..)?;
            let equals_pos = record.iter().position(|byte| *byte == b'=')?;
            self.0.push((record[..equals_pos].to_vec(), record[equals_pos + 1..].to_vec()));
            data = rest;
        }
        Some(())
    }

    /// The last value of `key`; an empty one means that the header's field applies.
    pub(crate) fn get(&self, key: &str) -> Option<&[u8]> {
        let found = self.0.iter().rfind(|(record_key, _)| record_key == key.as_bytes());
        found.map(|(_, value)| value.as_slice()).filter(|value| !value.is_empty())
    }
}

pub(crate) fn parse_decimal(digits: &[u8]) -> Option<u64> {
    str::from_utf8(digits).ok()?.parse().ok()
}

/// Seconds with a fraction, such as `-5.25`.
pub(crate) fn parse_time(text: &[u8]) -> Option<Timestamp> {
    let text = str::from_utf8(text).ok()?;
    // Python writes very small numbers with an exponent.
    let plain =
        text.contains('e').then(|| text.parse::<f64>().ok().map(|time| format!("{time:.9}"))).flatten();
    let text = plain.as_deref().unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let (seconds, nanos) = (whole.parse::<i64>().ok()?, format!("{fraction:0<9.9}").parse::<u32>().ok()?);
    if whole.starts_with('-') && nanos > 0 {
        return Some(Timestamp { seconds: seconds.checked_sub(1)?, nanos: 1_000_000_000 - nanos });
    }
    Some(Timestamp { seconds, nanos })
}
