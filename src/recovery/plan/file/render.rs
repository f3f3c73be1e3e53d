//! Prints a [`PlanFile`] as TOML. This is the only code that writes plan files; `check` reads them.
//!
//! Keys without a value are left out. The lists of keys name every field of the model, so a new field does
//! not compile until it is printed or left out on purpose.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::base::duration::format_duration;
use engine::sys::exact_path::ExactPath;
use engine::text::escape;

use crate::plan::file::model::{
    ComponentSpec, DiskName, DiskSpec, InterfaceSpec, PlanCommand, PlanFailurePolicy, PlanFile, TargetKind,
    TargetSpec, VerifySpec,
};

/// A table of a plan file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlanTable {
    Top,
    Target,
    Disk(usize),
    Interface(usize),
    Component(String),
    /// A check of a component.
    Verify(String, usize),
}

/// The comments and component order of a plan file. Comments are given without `#`, and may contain anything.
#[derive(Clone, Debug, Default)]
pub struct PlanLayout {
    pub header: String,
    /// The components that come first, in this order; the others follow by name.
    pub order: Vec<String>,
    /// Comments on the line of a key.
    pub inline_comments: BTreeMap<(PlanTable, &'static str), String>,
    /// Comments after the keys of a table.
    pub table_comments: BTreeMap<PlanTable, String>,
    pub footer: String,
}

type TomlEntries = Vec<(&'static str, Option<String>)>;

/// The printed fields of a struct, in this order; those after the semicolon are not printed.
macro_rules! keys {
    ($value:expr => $kind:ident { $($key:ident),* $(; $($other:ident),*)? }) => {{
        let $kind { $($key,)* $($($other: _,)*)? } = $value;
        vec![$((stringify!($key).trim_start_matches("r#"), $key.to_toml())),*]
    }};
}

pub fn render(file: &PlanFile, layout: &PlanLayout) -> String {
    let mut text = comment(&layout.header);
    let mut table = |table: PlanTable, header: &str, keys: TomlEntries| {
        text.push_str(if text.is_empty() { "" } else { "\n" });
        text.push_str(header);
        for (key, value) in keys.into_iter().filter_map(|(key, value)| Some((key, value?))) {
            let inline_comment = layout.inline_comments.get(&(table.clone(), key));
            let inline_comment =
                inline_comment.map(|text| format!("   # {}", escape::text(text))).unwrap_or_default();
            text.push_str(&format!("{key} = {value}{inline_comment}\n"));
        }
        text.extend(layout.table_comments.get(&table).map(|below| comment(below)));
    };
    let top = keys!(file => PlanFile {
        schema, name, snapshot, rto, rpo, parallel, on_failure, retries, retry_delay, protect, cleanup;
        target, disk, interface, component, is_compared
    });
    table(PlanTable::Top, "", top);
    let target = keys!(&file.target => TargetSpec {
        kind, root, image, size, keep, room, same_hardware, host_name, new_machine_id, new_ssh_host_keys, network
    });
    table(PlanTable::Target, "[target]\n", target);
    for (number, disk) in file.disk.iter().enumerate() {
        table(PlanTable::Disk(number), "[[disk]]\n", keys!(disk => DiskSpec { from, to, size, wipe }));
    }
    for (number, one) in file.interface.iter().enumerate() {
        table(PlanTable::Interface(number), "[[interface]]\n", keys!(one => InterfaceSpec { name, mac }));
    }
    let mut components: Vec<(&String, &ComponentSpec)> = file.component.iter().collect();
    components
        .sort_by_key(|(name, _)| layout.order.iter().position(|own| own == *name).unwrap_or(usize::MAX));
    for (name, component) in components {
        let path = format!("component.{}", key(name));
        table(PlanTable::Component(name.clone()), &format!("[{path}]\n"), component_keys(component));
        for (number, verify) in component.verify.iter().enumerate() {
            table(
                PlanTable::Verify(name.clone(), number),
                &format!("[[{path}.verify]]\n"),
                verify_keys(verify),
            );
        }
    }
    if layout.footer.is_empty() { text } else { text + "\n" + &comment(&layout.footer) }
}

fn component_keys(component: &ComponentSpec) -> TomlEntries {
    keys!(component => ComponentSpec {
        kind, needs, group, order, snapshot, rto, rpo, on_failure, retries, retry_delay, time_limit, cleanup,
        paths, from, to, only, exclude, overwrite, delete, owners, untrusted, allow_devices, allow_setuid,
        read_back, method, databases, r#as, tables, accept, bin_dir, run_as, inside, user, environment, input,
        secret, repeat, volatile, check, run, at, timeline, map, settings;
        verify, sample, resumes, restored, file, container, action, purpose
    })
}

fn verify_keys(verify: &VerifySpec) -> TomlEntries {
    keys!(verify => VerifySpec {
        kind, within, engine, database, dump, user, host, port, query, url, status, run, inside, path,
        min_size, unit, expect, contains
    })
}

fn comment(text: &str) -> String {
    text.lines().map(|line| format!("# {}", escape::text(line)).trim_end().to_owned() + "\n").collect()
}

fn key(name: &str) -> String {
    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !name.is_empty() && name.bytes().all(is_bare) { name.to_owned() } else { quoted(name) }
}

/// `text` as a TOML string on one line, in which invisible characters are escaped.
pub(crate) fn quoted(text: &str) -> String {
    let escaped = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        '\n' => "\\n".to_owned(),
        c if escape::text(&c.to_string()).len() > c.len_utf8() => format!("\\u{:04X}", u32::from(c)),
        c => c.to_string(),
    };
    format!("\"{}\"", text.chars().map(escaped).collect::<String>())
}

/// A value that can be written as TOML.
trait ToToml {
    /// The text for an empty value that must be written explicitly.
    const EMPTY: &str = "[]";

    /// `None` if the key is left out.
    fn to_toml(&self) -> Option<String>;
}

macro_rules! values {
    ($($($kind:ty),+: |$value:ident| $text:expr;)*) => {
        $($(impl ToToml for $kind {
            fn to_toml(&self) -> Option<String> {
                let $value = self;
                $text
            }
        })+)*
    };
}

values! {
    u16, u32, u64, usize, i64: |number| Some(number.to_string());
    Duration: |duration| Some(quoted(&format_duration(*duration)));
    ExactPath: |path| Some(quoted(&path.encode()));
    PlanCommand: |words| words.0.to_toml();
    PlanFailurePolicy, TargetKind: |word| serde_json::to_value(word).ok()?.as_str().map(quoted);
}

impl ToToml for bool {
    const EMPTY: &str = "false";

    fn to_toml(&self) -> Option<String> {
        self.then(|| "true".to_owned())
    }
}

impl ToToml for String {
    fn to_toml(&self) -> Option<String> {
        // A script stays readable, line by line.
        let is_script = self.ends_with('\n') && !self.contains("'''") && escape::lines(self) == **self;
        Some(if is_script { format!("'''\n{self}'''") } else { quoted(self) })
    }
}

impl ToToml for DiskName {
    fn to_toml(&self) -> Option<String> {
        Some(quoted(&self.to_spec()))
    }
}

impl<T: ToToml> ToToml for Option<T> {
    fn to_toml(&self) -> Option<String> {
        // A key that is set to `false` is not the same as a missing one.
        self.as_ref().map(|value| value.to_toml().unwrap_or_else(|| T::EMPTY.to_owned()))
    }
}

impl<T: ToToml> ToToml for Vec<T> {
    fn to_toml(&self) -> Option<String> {
        let items: Vec<String> = self.iter().filter_map(ToToml::to_toml).collect();
        (!items.is_empty()).then(|| format!("[{}]", items.join(", ")))
    }
}

impl ToToml for BTreeMap<String, String> {
    fn to_toml(&self) -> Option<String> {
        let pair = |(name, text): (&String, &String)| format!("{} = {}", key(name), quoted(text));
        let pairs: Vec<String> = self.iter().map(pair).collect();
        (!pairs.is_empty()).then(|| format!("{{ {} }}", pairs.join(", ")))
    }
}
