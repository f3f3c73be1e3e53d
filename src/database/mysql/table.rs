//! A table's definition, read from the `CREATE TABLE` statement in a dump.
//!
//! Dumping, loading and comparing all take a table's columns from here, so they need nothing but the dump.
//! Only the form that the server prints is understood, not SQL in general.

use std::ops::Range;

/// Storage engines whose rows are stored elsewhere. The dump program leaves those rows out.
const INDIRECT_ENGINES: [&str; 6] = ["MRG_MYISAM", "FEDERATED", "CONNECT", "OQGRAPH", "SPIDER", "VP"];

/// How the values of a column are written and compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColumnKind {
    /// Written without quotes, and printed exactly.
    Number,
    Double,
    /// `FLOAT` without a fixed number of decimals, of which the server prints six digits.
    Float,
    Bytes,
    /// Characters in the column's character set.
    Text,
    /// `ENUM` or `SET`.
    Choice,
    /// MySQL's binary JSON. MariaDB stores JSON as text.
    Json,
    /// Dates, addresses and whatever else is written as an ASCII string.
    Other,
}

impl ColumnKind {
    fn of(name: &str, has_size: bool) -> Self {
        match name {
            "float" if !has_size => ColumnKind::Float,
            "float" | "double" => ColumnKind::Double,
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "year" => {
                ColumnKind::Number
            }
            "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => ColumnKind::Text,
            "enum" | "set" => ColumnKind::Choice,
            "json" => ColumnKind::Json,
            "bit" | "binary" | "varbinary" | "vector" => ColumnKind::Bytes,
            _ if name.starts_with("geom") => ColumnKind::Bytes,
            _ if ["blob", "point", "linestring", "polygon"].iter().any(|end| name.ends_with(end)) => {
                ColumnKind::Bytes
            }
            _ => ColumnKind::Other,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnDefinition {
    pub name: String,
    pub kind: ColumnKind,
    pub character_set: String,
    /// True if the server computes the value, so that it is neither loaded nor compared.
    pub is_computed: bool,
    /// True for the start and end of a row in a system-versioned table.
    pub is_period: bool,
    /// The byte range in the statement of ` DEFAULT …`, if the default uses a sequence.
    pub sequence_default: Option<Range<usize>>,
}

impl ColumnDefinition {
    /// A column that the server provides without defining it, such as `row_start`.
    pub(crate) fn implicit(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            kind: ColumnKind::Other,
            character_set: String::new(),
            is_computed: false,
            is_period: true,
            sequence_default: None,
        }
    }

    pub(crate) fn is_utf8(&self) -> bool {
        matches!(self.character_set.as_str(), "utf8" | "utf8mb3" | "utf8mb4")
    }

    /// Parses the definition at `start` of `text`. `masked` is that definition with quoted text masked.
    fn parse(text: &[u8], start: usize, masked: &str, character_set: &str) -> Option<Self> {
        let open = masked.find('`').filter(|at| masked[..*at].trim().is_empty())?;
        let (name, len) = parse_identifier(&text[start + open..])?;
        let rest = masked.get(open + len..)?;
        let mut words = words(rest);
        let (_, type_) = words.next()?;
        let type_name = type_.split('(').next().unwrap_or_default().to_ascii_lowercase();
        let words: Vec<(usize, &str)> = words.collect();
        let word_after = |word: &str| words.iter().skip_while(|(_, one)| *one != word).nth(1);
        let collated = || word_after("COLLATE").and_then(|(_, collation)| collation.split('_').next());
        let column_charset = word_after("SET").map(|(_, set)| *set).or_else(collated);
        let generated = word_after("AS").filter(|_| word_after("GENERATED").is_some()).map(|(_, word)| *word);
        let uses_sequence = |value: &str| ["nextval(`", "lastval(`"].iter().any(|call| value.contains(call));
        let default = word_after("DEFAULT").filter(|(_, value)| uses_sequence(value));
        let base = start + open + len;
        Some(Self {
            name,
            kind: ColumnKind::of(&type_name, type_.contains('(')),
            character_set: column_charset.unwrap_or(character_set).to_owned(),
            is_computed: generated.is_some_and(|word| word != "ROW" || type_name == "bigint"),
            is_period: generated == Some("ROW"),
            sequence_default: default
                .map(|(at, value)| base + at - " DEFAULT ".len()..base + at + value.len()),
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TableDefinition {
    pub name: String,
    pub columns: Vec<ColumnDefinition>,
    /// Empty if the dump does not name it.
    pub engine: String,
    pub is_versioned: bool,
}

impl TableDefinition {
    pub(crate) fn parse(statement: &[u8]) -> Option<Self> {
        let masked = mask_quoted(statement);
        let (name, _) = parse_identifier(&statement[masked.find('`')?..])?;
        let open = masked.find('(')?;
        let (mut depth, mut start, mut parts) = (0, open + 1, Vec::new());
        for (at, byte) in masked.bytes().enumerate().skip(open) {
            depth += i32::from(byte == b'(') - i32::from(byte == b')');
            if depth == 0 || depth == 1 && byte == b',' {
                parts.push(start..at);
                start = at + 1;
            }
            if depth == 0 {
                break;
            }
        }
        let options = &masked[start..];
        let option = |key: &str| {
            let value = options.split_once(key).and_then(|(_, rest)| rest.split([' ', ';', '\n']).next());
            value.unwrap_or_default()
        };
        let column = |part: Range<usize>| {
            ColumnDefinition::parse(statement, part.start, &masked[part], option(" CHARSET="))
        };
        Some(Self {
            name,
            columns: parts.into_iter().filter_map(column).collect(),
            engine: option(" ENGINE=").to_owned(),
            is_versioned: options.contains(" WITH SYSTEM VERSIONING"),
        })
    }

    /// True if the table shows rows that are stored elsewhere.
    pub(crate) fn is_indirect(&self) -> bool {
        is_indirect(&self.engine)
    }

    /// True if the history is ordered by transaction ids, which mean nothing to another server.
    pub(crate) fn has_transaction_history(&self) -> bool {
        self.columns.iter().any(|column| column.is_period && column.is_computed)
    }
}

pub(crate) fn is_indirect(engine: &str) -> bool {
    INDIRECT_ENGINES.iter().any(|one| one.eq_ignore_ascii_case(engine))
}

/// The words of masked text with their offsets. Spaces within parentheses do not end a word.
fn words(masked: &str) -> impl Iterator<Item = (usize, &str)> {
    let (mut depth, mut next) = (0, 0);
    let pieces = masked.split(move |c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0 && c.is_ascii_whitespace()
    });
    let with_offsets = pieces.map(move |word| {
        let at = next;
        next += word.len() + 1;
        (at, word)
    });
    with_offsets.filter(|(_, word)| !word.is_empty())
}

/// `text` with `_` in place of every byte that is quoted or not ASCII, so that keywords can be searched for.
pub(crate) fn mask_quoted(text: &[u8]) -> String {
    let (mut quote, mut is_escaped) = (None, false);
    let mask = |&byte: &u8| {
        let is_kept = match quote {
            _ if std::mem::take(&mut is_escaped) => false,
            Some(open) if open == byte => quote.take().is_some(),
            Some(open) => {
                is_escaped = open == b'\'' && byte == b'\\';
                false
            }
            None => {
                quote = matches!(byte, b'\'' | b'`').then_some(byte);
                byte.is_ascii()
            }
        };
        if is_kept { char::from(byte) } else { '_' }
    };
    text.iter().map(mask).collect()
}

/// The identifier at the start of `text`, quoted or not, and the number of bytes that it takes.
pub(crate) fn parse_identifier(text: &[u8]) -> Option<(String, usize)> {
    let Some(&quote) = text.first().filter(|first| matches!(first, b'`' | b'"')) else {
        let is_plain = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..);
        let len = text.iter().take_while(is_plain).count();
        return (len > 0).then(|| (String::from_utf8_lossy(&text[..len]).into_owned(), len));
    };
    let (mut name, mut at) = (Vec::new(), 1);
    loop {
        let byte = *text.get(at)?;
        if byte == quote && text.get(at + 1) != Some(&quote) {
            return Some((String::from_utf8_lossy(&name).into_owned(), at + 1));
        }
        name.push(byte);
        at += if byte == quote { 2 } else { 1 };
    }
}

/// Quotes `name` as an identifier.
pub(crate) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_quoted_is_never_taken_for_a_keyword() {
        let text = "CREATE TABLE `é``(` (\n  `a, b` float DEFAULT NULL COMMENT 'GENERATED ALWAYS AS (\\'',\n  \
            `e` enum('a','b,''c)') CHARACTER SET cp932 DEFAULT NULL,\n  \
            `v` float(7,3) GENERATED ALWAYS AS (cast(`z` as char charset utf8)) VIRTUAL,\n  \
            `n` text COLLATE utf8mb4_bin DEFAULT (nextval(`d`.`s`) + 1) COMMENT 'x',\n  \
            `s` timestamp(6) GENERATED ALWAYS AS ROW START,\n  KEY `k` (`e`,`n`(3))\n\
            ) ENGINE=Aria DEFAULT CHARSET=latin1 COMMENT=' ENGINE=x' WITH SYSTEM VERSIONING;\n";
        let table = TableDefinition::parse(text.as_bytes()).unwrap();
        assert_eq!((&*table.name, &*table.engine, table.is_versioned), ("é`(", "Aria", true));
        let about = |it: &ColumnDefinition| {
            format!("{} {:?} {} {}", it.name, it.kind, it.character_set, it.is_computed)
        };
        let expected = [
            "a, b Float latin1 false",
            "e Choice cp932 false",
            "v Double latin1 true",
            "n Text utf8mb4 false",
            "s Other latin1 false",
        ];
        assert_eq!(table.columns.iter().map(about).collect::<Vec<_>>(), expected);
        let default = table.columns[3].sequence_default.clone().unwrap();
        assert_eq!(&text[default], " DEFAULT (nextval(`d`.`s`) + 1)");
    }
}
