//! Breaks lines between words, for consoles that would break them anywhere.

/// The columns that `text` takes, without its colours.
fn columns(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| part.split_once('m').map_or(part, |(_, shown)| shown));
    rest.chain([first]).map(|part| part.chars().count()).sum()
}

/// Breaks one line into lines of at most `width` columns. A longer word gets a line of its own.
pub fn break_line(line: &str, width: usize, indent: usize) -> Vec<String> {
    let (mut lines, mut current) = (Vec::new(), String::new());
    for word in line.split_inclusive(' ') {
        let has_word = !word.trim().is_empty();
        if has_word && !current.trim().is_empty() && columns(&current) + columns(word.trim_end()) > width {
            lines.push(current.trim_end().to_owned());
            current = " ".repeat(indent);
        }
        current.push_str(word);
    }
    lines.push(current);
    lines
}

/// Breaks each line of `text`, and indents its continuation.
pub fn wrap(text: &str, width: usize) -> String {
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len() + 2;
    Vec::from_iter(text.split('\n').flat_map(|line| break_line(line, width, indent(line)))).join("\n")
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn lines_break_between_words_and_keep_their_spacing() {
        assert_eq!(wrap("a  table  row\n\nWhat now? ", 13), "a  table  row\n\nWhat now? ");
        assert_eq!(wrap("  one two three", 10), "  one two\n    three");
        assert_eq!(wrap("see /a/very/long/path now", 10), "see\n  /a/very/long/path\n  now");
        assert_eq!(wrap("\x1b[1mone two\x1b[0m", 7), "\x1b[1mone two\x1b[0m");
    }
}
