//! The setting for how much parity an object gets.

/// More would need more memory than a small machine has, and a second copy is the better use of the space.
const PERCENT_MAX: u8 = 25;

/// Parity as a percentage of an object's size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParityRatio(u8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParityChoice {
    Fixed(ParityRatio),
    /// The default ratio, unless the stores verify checksums. That is known only once they have been used.
    ByStore,
}

impl ParityRatio {
    pub(crate) const OFF: Self = Self(0);
    pub const DEFAULT: Self = Self(3);

    /// Reads `on`, `off`, or a percentage such as `10%`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let percent = |text: &str| text.strip_suffix('%')?.trim_end().parse().ok();
        match text.trim().to_ascii_lowercase().as_str() {
            "on" => Ok(Self::DEFAULT),
            "off" => Ok(Self::OFF),
            text => percent(text).filter(|percent| *percent <= PERCENT_MAX).map(Self).ok_or_else(|| {
                format!(
                    "parity must be \"on\", \"off\", or a whole percentage from \"1%\" to \"{PERCENT_MAX}%\""
                )
            }),
        }
    }

    pub(crate) fn percent(self) -> usize {
        self.0.into()
    }
}
