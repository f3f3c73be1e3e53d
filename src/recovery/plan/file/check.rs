//! Finds the errors in a plan file that the schema cannot: mutually exclusive keys and dependency cycles.
//!
//! Only a valid file becomes a [`PlanFile`].

use engine::base::order::by_need;
use engine::filter::doubt;
use support::schema::Kind;
use support::schema::check::{Key, finish, named, parse, texts};
use support::schema::mistake::{Mistake, in_order};
use support::schema::values::integer;
use toml::de::DeTable;

use crate::plan::file::model::PlanFile;
use crate::plan::file::schema::{FILE, NAME};

/// Maximum components in a plan.
const COMPONENTS_MAX: usize = 1000;
/// Maximum dependency edges between components; `order` adds one for every earlier member of the group.
const WAITS_MAX: usize = 50_000;
/// Maximum `exclude` entries per component.
const EXCLUDED_MAX: usize = 10_000;

/// Parses a plan file, or returns all validation errors in line order.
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
    if let Some((key, _)) = components.get(COMPONENTS_MAX) {
        let message = format!("the plan has {} components; the limit is {COMPONENTS_MAX}", components.len());
        return finish(source, vec![Mistake::at(key.span(), message)]);
    }
    for (key, table) in &components {
        component(key, table, &mut mistakes);
    }
    mistakes.extend(too_many_waits(&components).or_else(|| circle(&components)));
    finish(source, mistakes)
}

/// The warnings for a valid plan file.
pub fn warnings(source: &str) -> Vec<Mistake> {
    let (document, mut warnings) = parse(source, FILE);
    for (_, table) in named(document.get_ref(), "component") {
        for (pattern, span) in texts(table.get("exclude")) {
            let message = doubt(pattern).map(|why| format!("`{pattern}` will hardly match: {why}"));
            warnings.extend(message.map(|message| Mistake::warning(span, message)));
        }
    }
    in_order(source, warnings)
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
    if let Some((_, span)) = texts(table.get("exclude")).into_iter().nth(EXCLUDED_MAX) {
        mistakes.push(Mistake::at(span, format!("`exclude` has more than {EXCLUDED_MAX} entries")));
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

fn too_many_waits(components: &[(&Key<'_>, &DeTable<'_>)]) -> Option<Mistake> {
    let order = |table: &DeTable<'_>| table.get("order").and_then(|order| integer(order.get_ref()));
    let places: Vec<(Option<&str>, i64)> = components
        .iter()
        .map(|(_, table)| {
            (table.get("group").and_then(|it| it.get_ref().as_str()), order(table).unwrap_or(0))
        })
        .collect();
    let mut waits = 0;
    let ((key, _), _) = components.iter().zip(&places).find(|((_, table), (group, place))| {
        let before = places.iter().filter(|(other, at)| group.is_some() && other == group && at < place);
        waits += texts(table.get("needs")).len() + before.count();
        waits > WAITS_MAX
    })?;
    let message = format!("components wait for each other in more than {WAITS_MAX} pairs");
    Some(Mistake::at(key.span(), message).expected("a chain of `needs` instead of a long `order`"))
}

/// A dependency cycle among the components.
fn circle(components: &[(&Key<'_>, &DeTable<'_>)]) -> Option<Mistake> {
    let all: Vec<(&str, _)> =
        components.iter().map(|(key, table)| (key.get_ref().as_ref(), texts(table.get("needs")))).collect();
    let mut way = by_need(&all, |(name, _)| name, |(_, needs)| needs.iter().map(|(need, _)| *need)).err()?;
    way.push(*way.first()?);
    let (_, needs) = all.iter().find(|(name, _)| *name == way[0])?;
    let (_, span) = needs.iter().find(|(need, _)| *need == way[1])?;
    Some(Mistake::at(span.clone(), format!("components wait for each other: {}", way.join(" → "))))
}
