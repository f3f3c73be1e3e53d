//! Compares names, to suggest one for a mistyped name.

/// Minimum similarity for a name to be suggested.
pub(crate) const SIMILARITY_MIN: f64 = 0.8;

/// Jaro-Winkler similarity of two [`normalize`] names; swapped letters in a short name count as one mistake.
pub(crate) fn similarity(input: &str, name: &str) -> f64 {
    let is_typo = input.len() > 2 && strsim::osa_distance(input, name) == 1;
    strsim::jaro_winkler(input, name).max(if is_typo { 0.9 } else { 0.0 })
}

/// Normalises a name for comparison: case and surrounding spaces do not matter.
pub(crate) fn normalize(name: &[u8]) -> String {
    String::from_utf8_lossy(name).trim().to_lowercase()
}
