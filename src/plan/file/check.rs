//! Finds the mistakes in a plan file that the schema cannot: mutually exclusive keys and dependency cycles.
//!
//! Only a file without mistakes becomes a [`PlanFile`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use toml::de::DeTable;

use crate::plan::file::model::PlanFile;
use crate::plan::file::schema::{FILE, NAME};
use crate::schema::Kind;
use crate::schema::check::{Key, finish, named, parse, texts};
use crate::schema::mistake::Mistake;

/// Parses a plan file, or returns all of its mistakes in line order.
pub fn check(source: &str) -> Result<PlanFile, Vec<Mistake>> {
    let (document, mut mistakes) = parse(source, FILE);
    let file = document.get_ref();
    if let Some(target) = file.get("target").and_then(|target| target.get_ref().as_table()) {
        match (target.get("image"), target.get("size")) {
            (Some(image), None) => {
                let mistake =
                    Mistake::at(image.span(), "`target` lacks the key `size`, the size of its `image`");
                mistakes.push(mistake.expected(Kind::Size.expected()));
            }
            (None, Some(size)) => {
                mistakes.push(Mistake::at(
                    size.span(),
                    "`size` is the size of an `image`, and `image` is missing",
                ));
            }
            _ => {}
        }
    }
    let components = named(file, "component");
    if components.is_empty() {
        let mistake = Mistake::at(0..0, "the plan has no component: it would restore nothing");
        mistakes.push(mistake.expected("at least one [component.NAME]"));
    }
    for (key, table) in &components {
        component(key, table, &mut mistakes);
    }
    mistakes.extend(circle(&components));
    finish(source, mistakes)
}

fn component(key: &Key<'_>, table: &DeTable<'_>, mistakes: &mut Vec<Mistake>) {
    let name = key.get_ref().as_ref();
    let reserved = (name == "sandbox").then(|| "that is the sandbox itself".to_owned());
    let fault = match NAME {
        Kind::Checked(_, judge) => judge(name).err(),
        _ => None,
    };
    if let Some(why) = fault.or(reserved) {
        let mistake = Mistake::at(key.span(), format!("a component cannot be called `{name}`: {why}"));
        mistakes.push(mistake.expected(NAME.expected()));
    }
    for (one, other) in [("paths", "from"), ("input", "secret")] {
        if let (Some(_), Some(second)) = (table.get(one), table.get(other)) {
            let message = format!("`{other}` and `{one}` exclude each other");
            mistakes.push(Mistake::at(second.span(), message).expected("one of them"));
        }
    }
    let is_files = texts(table.get("kind")).first().is_some_and(|(kind, _)| *kind == "files");
    if is_files && !table.contains_key("from") {
        match table.get("paths") {
            None => {
                let mistake =
                    Mistake::at(key.span(), format!("[component.{name}] lacks the key `paths` or `from`"));
                mistakes.push(mistake.expected(Kind::Paths.expected()));
            }
            Some(paths) if paths.get_ref().as_array().is_some_and(|list| list.is_empty()) => {
                mistakes.push(Mistake::at(paths.span(), "`paths` is empty: nothing would be restored"));
            }
            _ => {}
        }
    }
}

/// The first dependency cycle among the components.
fn circle(components: &[(&Key<'_>, &DeTable<'_>)]) -> Option<Mistake> {
    let needs: BTreeMap<&str, Vec<(&str, Range<usize>)>> =
        components.iter().map(|(key, table)| (key.get_ref().as_ref(), texts(table.get("needs")))).collect();
    needs.iter().find_map(|(name, named)| {
        named.iter().find_map(|(needed, span)| {
            let way = way(&needs, needed, name)?.join(" → ");
            Some(Mistake::at(span.clone(), format!("components wait for each other: {name} → {way}")))
        })
    })
}

/// The dependency path from `from` to `to`, if there is one.
fn way<'a>(
    needs: &BTreeMap<&'a str, Vec<(&'a str, Range<usize>)>>,
    from: &'a str,
    to: &str,
) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::from([from]);
    let mut open = vec![vec![from]];
    while let Some(way) = open.pop() {
        let at = *way.last()?;
        if at == to {
            return Some(way);
        }
        for (next, _) in needs.get(at).into_iter().flatten().filter(|(next, _)| seen.insert(next)) {
            open.push([way.as_slice(), &[*next]].concat());
        }
    }
    None
}
