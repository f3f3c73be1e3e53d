//! Reads PostgreSQL's data as `pg_restore --data-only` prints it, in any encoding.
//!
//! Rows are normalised before they are hashed. Columns are sorted by name, because inherited ones may come back in
//! another order. Timestamps with a time zone are converted to UTC, because a dump uses its server's zone, and the
//! target server may use another.

use std::io::{self, BufRead};

use memchr::{memchr, memchr_iter};

use crate::action::checksums::{DatabaseChecksums, RowChecksum};

/// The line that follows the last data.
pub const END_MARKER: &str = "-- PostgreSQL database dump complete";
/// The table under whose name a server prints its large objects, in pieces.
const LARGE_OBJECT_TABLE: &str = "pg_catalog.pg_largeobject";
/// The length of those pieces, in hexadecimal digits. The last piece of an object is shorter, or empty.
const PIECE_DIGITS: usize = 2 * 65_536;

/// Reads up to and including the line [`END_MARKER`].
pub fn read(text: &mut dyn BufRead) -> io::Result<DatabaseChecksums> {
    let (mut checksums, mut line) = (DatabaseChecksums::default(), Vec::new());
    let mut object = LargeObject::default();
    loop {
        next_line(text, &mut line)?;
        if line == END_MARKER.as_bytes() {
            return Ok(checksums);
        }
        if !line.starts_with(b"--") {
            complete_statement(text, &mut line)?;
        }
        if let Some(rest) = line.strip_prefix(b"COPY ") {
            let (name, rest) = parse_qualified_name(rest);
            let order = column_order(rest);
            let sum = match name.as_str() {
                LARGE_OBJECT_TABLE => checksums.large_objects.get_or_insert_default(),
                _ => checksums.tables.entry(name).or_default(),
            };
            add_rows(text, &order, sum)?;
        } else if let Some(rest) = line.strip_prefix(b"INSERT INTO ") {
            checksums.unread.insert(parse_qualified_name(rest).0);
        } else if let Some(rest) = line.strip_prefix(b"SELECT pg_catalog.setval(") {
            checksums.sequences.extend(parse_sequence(rest));
        } else if let Some(rest) = line.strip_prefix(b"SELECT pg_catalog.lo_open('") {
            let id = rest.iter().copied().take_while(u8::is_ascii_digit).collect();
            object = LargeObject { id, ..LargeObject::default() };
        } else if let Some(rest) = line.strip_prefix(b"SELECT pg_catalog.lowrite(0, ") {
            let digits = rest.strip_suffix(b"');").and_then(|rest| Some(&rest[memchr(b'x', rest)? + 1..]));
            object.write(digits.unwrap_or_default(), checksums.large_objects.get_or_insert_default());
        } else if line.starts_with(b"SELECT pg_catalog.lo_close(") {
            object.add_piece(checksums.large_objects.get_or_insert_default());
        }
    }
}

fn next_line(text: &mut dyn BufRead, line: &mut Vec<u8>) -> io::Result<()> {
    line.clear();
    let buffered = match text.fill_buf() {
        Err(error) if error.kind() == io::ErrorKind::Interrupted => &[],
        buffered => buffered?,
    };
    if let Some(end) = memchr(b'\n', buffered) {
        line.extend_from_slice(&buffered[..end]);
        text.consume(end + 1);
        return Ok(());
    }
    text.read_until(b'\n', line)?;
    match line.pop() {
        Some(b'\n') => Ok(()),
        _ => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "unexpected end of data")),
    }
}

/// Appends lines to `statement` for as long as it ends within a quoted name or a literal.
pub fn complete_statement(text: &mut dyn BufRead, statement: &mut Vec<u8>) -> io::Result<()> {
    let quote_after = |open: Option<u8>, line: &[u8]| {
        line.iter().fold(open, |open, byte| match open {
            None => Some(*byte).filter(|byte| matches!(byte, b'"' | b'\'')),
            Some(quote) => Some(quote).filter(|quote| quote != byte),
        })
    };
    let (mut open_quote, mut line) = (quote_after(None, statement), Vec::new());
    while open_quote.is_some() {
        next_line(text, &mut line)?;
        open_quote = quote_after(open_quote, &line);
        statement.push(b'\n');
        statement.extend_from_slice(&line);
    }
    Ok(())
}

/// Splits a leading quoted string off `text`, and returns its contents and the rest. A doubled quote is an escaped
/// quote.
fn split_quoted(text: &[u8], quote: u8) -> (Vec<u8>, &[u8]) {
    let (mut inner, mut rest) = (Vec::new(), text);
    while let Some(part) = rest.strip_prefix(&[quote]) {
        inner.extend((rest.len() < text.len()).then_some(quote));
        let end = memchr(quote, part).unwrap_or(part.len());
        inner.extend_from_slice(&part[..end]);
        rest = part.get(end + 1..).unwrap_or_default();
    }
    (inner, rest)
}

/// The identifier that `text` begins with, and the rest.
fn split_identifier(text: &[u8]) -> (Vec<u8>, &[u8]) {
    if text.starts_with(b"\"") {
        return split_quoted(text, b'"');
    }
    let end = text.iter().position(|byte| b". ,)".contains(byte)).unwrap_or(text.len());
    (text[..end].to_vec(), &text[end..])
}

/// The qualified name that `text` begins with, and the rest.
fn parse_qualified_name(text: &[u8]) -> (String, &[u8]) {
    let (schema, rest) = split_identifier(text);
    let (name, rest) = split_identifier(rest.strip_prefix(b".").unwrap_or(rest));
    (qualified_name(&schema, &name), rest)
}

/// The name of a table or sequence in [`DatabaseChecksums`]. It does not depend on the server version's reserved words.
pub fn qualified_name(schema: &[u8], name: &[u8]) -> String {
    let format_name = |name: &[u8]| {
        let text = std::str::from_utf8(name).map_or_else(|_| name.escape_ascii().to_string(), str::to_owned);
        let is_plain = name.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
        if is_plain { text } else { format!("\"{}\"", text.replace('"', "\"\"")) }
    };
    format!("{}.{}", format_name(schema), format_name(name))
}

/// The positions of the columns in ` (b, a) FROM stdin;`, sorted by name.
fn column_order(mut list: &[u8]) -> Vec<usize> {
    let mut names = Vec::new();
    while let Some(rest) = list.strip_prefix(b" (").or_else(|| list.strip_prefix(b", ")) {
        let (name, rest) = split_identifier(rest);
        names.push(name);
        list = rest;
    }
    let mut order: Vec<usize> = (0..names.len()).collect();
    order.sort_by(|left, right| names[*left].cmp(&names[*right]));
    order
}

/// The name and state in `'public.s', 7, true);`.
fn parse_sequence(call: &[u8]) -> Option<(String, String)> {
    let (name, rest) = split_quoted(call, b'\'');
    let state = std::str::from_utf8(rest).ok()?.strip_prefix(", ")?.strip_suffix(");")?;
    let (value, is_used) = state.split_once(", ")?;
    Some((
        parse_qualified_name(&name).0,
        if is_used == "true" { value.into() } else { format!("{value} (unused)") },
    ))
}

/// Adds the rows of a `COPY` statement. Each row is hashed as its fields in `order`, with a tab after every field.
fn add_rows(text: &mut dyn BufRead, order: &[usize], sum: &mut RowChecksum) -> io::Result<()> {
    let (mut line, mut fields, mut row) = (Vec::new(), Vec::new(), Vec::new());
    loop {
        next_line(text, &mut line)?;
        if line == b"\\." {
            return Ok(());
        }
        fields.clear();
        let mut start = 0;
        for end in memchr_iter(b'\t', &line).chain([line.len()]) {
            fields.push(start..end);
            start = end + 1;
        }
        row.clear();
        for at in 0..fields.len() {
            let at = if fields.len() == order.len() { order[at] } else { at };
            push_field(&line[fields[at].clone()], &mut row);
            row.push(b'\t');
        }
        sum.add(&row);
    }
}

/// Appends `field`, with zoned timestamps converted to UTC, also within arrays and ranges.
fn push_field(field: &[u8], row: &mut Vec<u8>) {
    let (mut copied, mut from) = (0, 0);
    while let Some(colon) = memchr(b':', &field[from..]).map(|at| from + at) {
        from = colon + 1;
        if let Some(time) = parse_zoned_time(&field[copied..], colon - copied) {
            row.extend_from_slice(&field[copied..copied + time.start]);
            row.push(0);
            row.extend_from_slice(&time.seconds.to_le_bytes());
            row.extend_from_slice(time.fraction);
            copied += time.end;
            from = copied;
        }
    }
    row.extend_from_slice(&field[copied..]);
}

/// A time such as `2024-03-01 14:07:00.25+05:30`, and its position in a text.
struct ZonedTime<'t> {
    start: usize,
    end: usize,
    /// Seconds since 1 March of the year 0, in UTC.
    seconds: i64,
    fraction: &'t [u8],
}

/// The time in `text` whose first colon is at `colon`, if there is one.
fn parse_zoned_time(text: &[u8], colon: usize) -> Option<ZonedTime<'_>> {
    let number = |digits: &[u8]| digits.iter().fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
    // Two digits after `separator`.
    let two_digits = |at: usize, separator: u8| match text.get(at..at + 3)? {
        [first, digits @ ..] if *first == separator && digits.iter().all(u8::is_ascii_digit) => {
            Some(number(digits))
        }
        _ => None,
    };
    let date_at = colon.checked_sub(9)?;
    let (month, day, hour) =
        (two_digits(date_at, b'-')?, two_digits(date_at + 3, b'-')?, two_digits(date_at + 6, b' ')?);
    let time_of_day = hour * 3600 + two_digits(colon, b':')? * 60 + two_digits(colon + 3, b':')?;
    let start =
        date_at - text[..date_at].iter().rev().take(6).take_while(|byte| byte.is_ascii_digit()).count();
    let after = &text[colon + 6..];
    let fraction =
        &after[..after.iter().take(7).take_while(|byte| matches!(byte, b'.' | b'0'..=b'9')).count()];
    let mut end = colon + 6 + fraction.len();
    let sign = *text.get(end).filter(|sign| matches!(sign, b'+' | b'-'))?;
    let mut offset = two_digits(end, sign)? * 3600;
    end += 3;
    for unit in [60, 1] {
        let Some(more) = two_digits(end, b':') else { break };
        (offset, end) = (offset + more * unit, end + 3);
    }
    let mut year = number(&text[start..date_at]);
    if text[end..].starts_with(b" BC") {
        (year, end) = (1 - year, end + 3);
    }
    // Years that begin in March have their leap day at the end.
    let (year, month) = if month <= 2 { (year - 1, month + 9) } else { (year, month - 3) };
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    let days = year * 365 + leap_days + (153 * month + 2) / 5 + day - 1;
    let seconds = days * 86_400 + time_of_day + if sign == b'+' { -offset } else { offset };
    Some(ZonedTime { start, end, seconds, fraction })
}

/// A large object of a dump, cut into the rows that a server prints for it.
#[derive(Default)]
struct LargeObject {
    id: Vec<u8>,
    piece_count: u64,
    digits: Vec<u8>,
}

impl LargeObject {
    fn write(&mut self, digits: &[u8], sum: &mut RowChecksum) {
        self.digits.extend_from_slice(digits);
        while self.digits.len() >= PIECE_DIGITS {
            self.add_piece(sum);
        }
    }

    fn add_piece(&mut self, sum: &mut RowChecksum) {
        let rest = self.digits.split_off(self.digits.len().min(PIECE_DIGITS));
        let number = format!("\t{}\t", self.piece_count);
        sum.add(&[self.id.as_slice(), number.as_bytes(), self.digits.as_slice(), b"\t".as_slice()].concat());
        (self.piece_count, self.digits) = (self.piece_count + 1, rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> DatabaseChecksums {
        read(&mut format!("{text}\n{END_MARKER}\n").as_bytes()).unwrap()
    }

    fn row(value: &str) -> DatabaseChecksums {
        of(&format!("COPY public.t (a) FROM stdin;\n{value}\n\\."))
    }

    #[test]
    fn neither_quoting_nor_the_order_of_columns_matters() {
        let one = of("COPY public.\"a\"\"\nb\" (json, \"x, y\") FROM stdin;\n1\t2\n\\.");
        assert_eq!(one.tables.keys().collect::<Vec<_>>(), ["public.\"a\"\"\nb\""]);
        assert_eq!(one, of("COPY \"public\".\"a\"\"\nb\" (\"x, y\", \"json\") FROM stdin;\n2\t1\n\\."));
        assert_ne!(one, of("COPY public.\"a\"\"\nb\" (json, \"x, y\") FROM stdin;\n2\t1\n\\."));
        let sequences = of("SELECT pg_catalog.setval('public.\"it''s\"', 7, false);").sequences;
        assert_eq!(sequences, [("public.\"it's\"".to_owned(), "7 (unused)".to_owned())].into());
    }

    #[test]
    fn a_time_is_its_instant_in_every_zone() {
        for (one, other) in [
            ("2024-03-01 00:30:00.25+05:30", "2024-02-29 19:00:00.25+00"),
            ("{\"1850-01-01 00:53:28+00:53:28\"}", "{\"1849-12-31 19:00:00-05\"}"),
            ("0001-01-01 00:00:00+00", "0001-12-31 23:00:00-01 BC"),
            ("10000-01-01 00:00:00+00", "9999-12-31 23:00:00-01"),
        ] {
            assert_eq!(row(one), row(other));
            assert_ne!(row(one), row(&other.replacen(":00:00", ":00:01", 1)));
        }
        assert_ne!(row("2024-03-01 00:30:00.25+00"), row("2024-03-01 00:30:00.26+00"));
    }

    #[test]
    fn a_text_that_is_cut_short_is_refused_and_a_row_does_not_end_it() {
        let text = format!("COPY public.t (a) FROM stdin;\n{END_MARKER}\n\\.\n{END_MARKER}\n");
        assert!((0..text.len()).all(|end| read(&mut &text.as_bytes()[..end]).is_err()));
        assert_eq!(read(&mut text.as_bytes()).unwrap().tables["public.t"].rows, 1);
    }
}
