//! Soak tests run only a seeded sample of their cases, unless `benches/soak.sh` runs them.

/// The value of the environment variable `variable`, or `usual` if it is unset.
pub fn number(variable: &str, usual: u64) -> u64 {
    std::env::var(variable).map_or(usual, |text| text.parse().expect(variable))
}

/// The seed that selects the samples and the cases of property tests.
pub fn seed() -> u64 {
    number("LIFEBOAT_TEST_SEED", 1)
}

pub fn is_whole() -> bool {
    number("LIFEBOAT_TEST_SOAK", 0) != 0
}

/// The distance between the cells that [`sample`] takes.
pub fn stride(every: usize) -> usize {
    if is_whole() { 1 } else { every }
}

/// Takes one in `every` cells of a table. `every` should be coprime with the table's width, so that all columns are
/// covered.
pub fn sample<T>(cells: impl IntoIterator<Item = T>, every: usize) -> impl Iterator<Item = T> {
    cells.into_iter().skip(seed() as usize % stride(every)).step_by(stride(every))
}
