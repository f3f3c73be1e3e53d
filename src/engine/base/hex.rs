//! Lower-case hexadecimal, used for every id in names and messages.

/// `bytes` as lower-case hexadecimal, two digits per byte.
pub fn encode(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(bytes.len() * 2);
    for byte in bytes {
        text.push(DIGITS[usize::from(byte >> 4)] as char);
        text.push(DIGITS[usize::from(byte & 15)] as char);
    }
    text
}

/// Decodes `text`; `None` unless it is exactly `2 * N` lower-case digits.
pub fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digits = text.as_bytes();
    if digits.len() != N * 2 {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, &[high, low]) in bytes.iter_mut().zip(digits.as_chunks::<2>().0) {
        *byte = digit_value(high)? << 4 | digit_value(low)?;
    }
    Some(bytes)
}

fn digit_value(character: u8) -> Option<u8> {
    match character {
        b'0'..=b'9' => Some(character - b'0'),
        b'a'..=b'f' => Some(character - b'a' + 10),
        _ => None,
    }
}

/// Percent-encodes all but `/` and the unreserved characters of RFC 3986.
pub fn percent_encode(bytes: &[u8]) -> String {
    percent_encode_except(bytes, b"-._~/")
}

/// Percent-encodes text for one part of a URL's path or query, or for a file's name.
pub fn percent_encode_component(text: &str) -> String {
    percent_encode_except(text.as_bytes(), b"-._~")
}

/// Percent-encodes all but letters, digits and `safe_chars`.
pub fn percent_encode_except(bytes: &[u8], safe_chars: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for byte in bytes {
        if byte.is_ascii_alphanumeric() || safe_chars.contains(byte) {
            text.push(char::from(*byte));
        } else {
            text.push_str(&format!("%{byte:02X}"));
        }
    }
    text
}

/// Decodes percent-encoded text.
pub fn percent_decode(text: &str) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        decoded.push(match byte {
            b'%' => {
                let digits = [bytes.next()?, bytes.next()?].map(|digit| digit.to_ascii_lowercase());
                decode::<1>(std::str::from_utf8(&digits).ok()?)?[0]
            }
            byte => byte,
        });
    }
    Some(decoded)
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_is_encoded_decodes_and_nothing_else_does() {
        assert_eq!(super::encode(&[0, 0xff, 0x1a]), "00ff1a");
        assert_eq!(super::decode::<3>("00ff1a"), Some([0, 0xff, 0x1a]));
        for wrong in ["00FF1a", "00ff1", "00ff1ab", "00ff1g", "00ff1é"] {
            assert_eq!(super::decode::<3>(wrong), None, "{wrong}");
        }
    }
}
