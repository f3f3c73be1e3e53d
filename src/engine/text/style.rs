//! The few colours of the output, and whether to use them.

/// Colours text, or leaves it unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    use_colors: bool,
}

impl Style {
    /// With or without colours (SGR sequences, ECMA-48).
    pub fn new(use_colors: bool) -> Self {
        Self { use_colors }
    }

    pub fn bold(self, text: &str) -> String {
        self.paint("1", text)
    }

    /// Less important text.
    pub fn dim(self, text: &str) -> String {
        self.paint("2", text)
    }

    /// Errors, and removed items.
    pub fn red(self, text: &str) -> String {
        self.paint("31", text)
    }

    /// Success, and added items.
    pub fn green(self, text: &str) -> String {
        self.paint("32", text)
    }

    /// Warnings, and changed items.
    pub fn yellow(self, text: &str) -> String {
        self.paint("33", text)
    }

    fn paint(self, code: &str, text: &str) -> String {
        if self.use_colors { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}
