//! Character classes, `[…]`, translated from git's syntax to globset's.
//!
//! Git allows escapes and POSIX names inside a class and never lets one match a slash; globset has neither
//! rule. Classes match bytes, as in git, except that a class that is not negated may contain characters
//! beyond ASCII. A class that globset cannot express is refused and never approximated: a pattern that
//! matches slightly too much would silently leave out files.

use std::iter::Peekable;
use std::str::Chars;

/// Maximum number of non-ASCII characters in one range.
const NON_ASCII_RANGE_MAX: u32 = 512;

#[derive(Debug, Default)]
struct CharClass {
    negated: bool,
    /// One bit for each ASCII character.
    ascii: u128,
    /// Non-ASCII characters.
    non_ascii: Vec<char>,
}

/// Translates the class after a `[`. If there is no closing `]`, the `[` is a literal: returns `None` and
/// consumes nothing.
pub(super) fn translate(
    chars: &mut Peekable<Chars<'_>>,
    ignore_case: bool,
) -> Result<Option<String>, String> {
    let mut lookahead = chars.clone();
    let Some(class) = CharClass::parse(&mut lookahead)? else { return Ok(None) };
    *chars = lookahead;
    class.into_glob(ignore_case).map(Some)
}

impl CharClass {
    fn parse(chars: &mut Peekable<Chars<'_>>) -> Result<Option<Self>, String> {
        let negated = chars.next_if(|c| matches!(c, '!' | '^')).is_some();
        let mut class = Self { negated, ..Self::default() };
        let mut is_first = true;
        loop {
            let Some(c) = chars.next() else { return Ok(None) };
            let low = match c {
                ']' if !is_first => return Ok(Some(class)),
                '[' if chars.peek() == Some(&':') => match posix_name(chars) {
                    Some(name) => {
                        class.add_named(&name)?;
                        is_first = false;
                        continue;
                    }
                    None => '[',
                },
                '\\' => match chars.next() {
                    Some(escaped) => escaped,
                    None => return Ok(None),
                },
                c => c,
            };
            is_first = false;
            match range_end(chars) {
                Some(high) => class.add_range(low, high)?,
                None => class.add(low),
            }
        }
    }

    fn add(&mut self, c: char) {
        if c.is_ascii() { self.ascii |= 1 << (c as u32) } else { self.non_ascii.push(c) }
    }

    fn add_range(&mut self, low: char, high: char) -> Result<(), String> {
        if low > high {
            return Err(format!("the range {low}-{high} is in reverse order"));
        }
        if (high as u32) - (low as u32) > NON_ASCII_RANGE_MAX {
            return Err(format!("the range {low}-{high} is too wide"));
        }
        (low..=high).for_each(|c| self.add(c));
        Ok(())
    }

    fn add_named(&mut self, name: &str) -> Result<(), String> {
        let is_member: fn(&u8) -> bool = match name {
            "alnum" => u8::is_ascii_alphanumeric,
            "alpha" => u8::is_ascii_alphabetic,
            "blank" => |c| matches!(c, b' ' | b'\t'),
            "cntrl" => u8::is_ascii_control,
            "digit" => u8::is_ascii_digit,
            "graph" => u8::is_ascii_graphic,
            "lower" => u8::is_ascii_lowercase,
            "print" => |c| c.is_ascii_graphic() || *c == b' ',
            "punct" => u8::is_ascii_punctuation,
            "space" => |c| c.is_ascii_whitespace() || *c == 0x0b,
            "upper" => u8::is_ascii_uppercase,
            "xdigit" => u8::is_ascii_hexdigit,
            _ => return Err(format!("unknown character class [:{name}:]")),
        };
        (0..128).filter(is_member).for_each(|c| self.ascii |= 1 << c);
        Ok(())
    }

    fn has(&self, c: char) -> bool {
        self.ascii & (1 << (c as u32)) != 0
    }

    /// Renders the class for globset, using `{a,b}` alternatives where a class cannot express it.
    fn into_glob(mut self, ignore_case: bool) -> Result<String, String> {
        if self.negated {
            if !self.non_ascii.is_empty() {
                return Err("a negated class can only contain ASCII characters".to_owned());
            }
            self.ascii |= 1 << ('/' as u32);
            return Ok(format!("[!{}]", self.ascii_members()));
        }
        self.ascii &= !(1 << ('/' as u32));
        let mut choices = Vec::new();
        if self.ascii_ranges().is_empty() && !self.has(']') {
            // Only special characters remain. Use alternatives, as a leading `!` or `^` would negate a class.
            choices.extend(['-', '!', '^'].into_iter().filter(|c| self.has(*c)).map(|c| format!("\\{c}")))
        } else {
            choices.push(format!("[{}]", self.ascii_members()))
        }
        for c in &self.non_ascii {
            for_each_case(*c, ignore_case, |c| choices.push(c.to_string()));
        }
        match choices.len() {
            0 => Err("it has a class that matches nothing".to_owned()),
            1 => Ok(choices.remove(0)),
            _ => Ok(format!("{{{}}}", choices.join(","))),
        }
    }

    /// The ASCII members, ordered so that globset takes them literally: `]` first, `-` last, `!` and `^` not
    /// first.
    fn ascii_members(&self) -> String {
        let mut members = String::new();
        if self.has(']') {
            members.push(']');
        }
        members.push_str(&self.ascii_ranges());
        members.extend(['!', '^', '-'].into_iter().filter(|c| self.has(*c)));
        members
    }

    /// The non-special ASCII members, with consecutive characters written as ranges.
    fn ascii_ranges(&self) -> String {
        let mut runs = String::new();
        let is_plain_member = |c: u8| self.has(char::from(c)) && !matches!(c, b']' | b'-' | b'!' | b'^');
        let mut c = 0u8;
        while c < 128 {
            if is_plain_member(c) {
                let low = c;
                while c < 127 && is_plain_member(c + 1) {
                    c += 1;
                }
                runs.push(char::from(low));
                if c > low {
                    runs.push('-');
                    runs.push(char::from(c));
                }
            }
            c += 1;
        }
        runs
    }
}

/// Calls `visit` with `c` and, if `ignore_case` is set, with its single-character case variants.
pub(super) fn for_each_case(c: char, ignore_case: bool, mut visit: impl FnMut(char)) {
    visit(c);
    if !ignore_case {
        return;
    }
    let (mut lower, mut upper) = (c.to_lowercase(), c.to_uppercase());
    for (other, rest) in [(lower.next(), lower.next()), (upper.next(), upper.next())] {
        if let (Some(other), None) = (other, rest)
            && other != c
        {
            visit(other);
        }
    }
}

/// Reads the `name` of `[:name:]` after its first bracket; consumes nothing if it is incomplete.
fn posix_name(chars: &mut Peekable<Chars<'_>>) -> Option<String> {
    let mut lookahead = chars.clone();
    lookahead.next_if_eq(&':')?;
    let mut name = String::new();
    while let Some(c) = lookahead.next_if(char::is_ascii_alphabetic) {
        name.push(c);
    }
    lookahead.next_if_eq(&':')?;
    lookahead.next_if_eq(&']')?;
    *chars = lookahead;
    Some(name)
}

/// The end of a range, if `-` and a member follow.
fn range_end(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    let mut lookahead = chars.clone();
    lookahead.next_if_eq(&'-')?;
    let high = match lookahead.next()? {
        ']' => return None,
        '\\' => lookahead.next()?,
        c => c,
    };
    *chars = lookahead;
    Some(high)
}
