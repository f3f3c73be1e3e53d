//! Finds the errors in a plan file that the schema cannot: mutually exclusive keys and dependency cycles.
//!
//! Only a valid file becomes a [`PlanFile`].

use engine::base::order::topological_sort;
use engine::filter::lint_pattern;
use support::schema::ValueKind;
use support::schema::check::{TomlKey, finish, named_tables, parse, spanned_strings};
use support::schema::diagnostic::{Diagnostic, locate_and_sort};
use support::schema::values::integer;
use toml::de::DeTable;

use crate::plan::file::model::PlanFile;
use crate::plan::file::schema::{FILE, NAME};

/// Maximum components in a plan.
const COMPONENTS_MAX: usize = 1000;
/// Maximum dependency edges between components; `order` adds one for every earlier member of the group.
const DEPENDENCIES_MAX: usize = 50_000;
/// Maximum `exclude` entries per component.
const EXCLUDED_MAX: usize = 10_000;

/// Parses a plan file, or returns all validation errors in line order.
pub fn check(source: &str) -> Result<PlanFile, Vec<Diagnostic>> {
    let (document, mut errors) = parse(source, FILE);
    let file = document.get_ref();
    if let Some(target) = file.get("target").and_then(|target| target.get_ref().as_table()) {
        match (target.get("image"), target.get("size")) {
            (Some(image), None) => {
                let error =
                    Diagnostic::at(image.span(), "`target` lacks the key `size`, the size of its `image`");
                errors.push(error.expected(ValueKind::Size.expected()));
            }
            (None, Some(size)) => {
                errors.push(Diagnostic::at(size.span(), "`size` requires the key `image`"));
            }
            _ => {}
        }
    }
    let components = named_tables(file, "component");
    if components.is_empty() {
        let error = Diagnostic::at(0..0, "the plan has no component: it would restore nothing");
        errors.push(error.expected("at least one [component.NAME]"));
    }
    if let Some((key, _)) = components.get(COMPONENTS_MAX) {
        let message = format!("the plan has {} components; the limit is {COMPONENTS_MAX}", components.len());
        return finish(source, vec![Diagnostic::at(key.span(), message)]);
    }
    for (key, table) in &components {
        check_component(key, table, &mut errors);
    }
    errors.extend(check_dependency_count(&components).or_else(|| find_cycle(&components)));
    finish(source, errors)
}

/// The warnings for a valid plan file.
pub fn warnings(source: &str) -> Vec<Diagnostic> {
    let (document, mut warnings) = parse(source, FILE);
    for (_, table) in named_tables(document.get_ref(), "component") {
        for (pattern, span) in spanned_strings(table.get("exclude")) {
            let message = lint_pattern(pattern).map(|why| format!("`{pattern}` is unlikely to match: {why}"));
            warnings.extend(message.map(|message| Diagnostic::warning(span, message)));
        }
    }
    locate_and_sort(source, warnings)
}

fn check_component(key: &TomlKey<'_>, table: &DeTable<'_>, errors: &mut Vec<Diagnostic>) {
    let name = key.get_ref().as_ref();
    let reserved = (name == "sandbox").then(|| "the name is reserved for the sandbox".to_owned());
    let name_error = match NAME {
        ValueKind::Checked(_, judge) => judge(name).err(),
        _ => None,
    };
    if let Some(why) = name_error.or(reserved) {
        let error = Diagnostic::at(key.span(), format!("a component cannot be called `{name}`: {why}"));
        errors.push(error.expected(NAME.expected()));
    }
    for (one, other) in [("paths", "from"), ("input", "secret")] {
        if let (Some(_), Some(second)) = (table.get(one), table.get(other)) {
            let message = format!("`{other}` and `{one}` are mutually exclusive");
            errors.push(Diagnostic::at(second.span(), message).expected("one of them"));
        }
    }
    if let Some((_, span)) = spanned_strings(table.get("exclude")).into_iter().nth(EXCLUDED_MAX) {
        errors.push(Diagnostic::at(span, format!("`exclude` has more than {EXCLUDED_MAX} entries")));
    }
    let is_files = spanned_strings(table.get("kind")).first().is_some_and(|(kind, _)| *kind == "files");
    if is_files && !table.contains_key("from") {
        match table.get("paths") {
            None => {
                let error =
                    Diagnostic::at(key.span(), format!("[component.{name}] lacks the key `paths` or `from`"));
                errors.push(error.expected(ValueKind::Paths.expected()));
            }
            Some(paths) if paths.get_ref().as_array().is_some_and(|list| list.is_empty()) => {
                errors.push(Diagnostic::at(paths.span(), "`paths` is empty: nothing would be restored"));
            }
            _ => {}
        }
    }
}

fn check_dependency_count(components: &[(&TomlKey<'_>, &DeTable<'_>)]) -> Option<Diagnostic> {
    let order = |table: &DeTable<'_>| table.get("order").and_then(|order| integer(order.get_ref()));
    let positions: Vec<(Option<&str>, i64)> = components
        .iter()
        .map(|(_, table)| {
            (table.get("group").and_then(|it| it.get_ref().as_str()), order(table).unwrap_or(0))
        })
        .collect();
    let mut edge_count = 0;
    let ((key, _), _) = components.iter().zip(&positions).find(|((_, table), (group, position))| {
        let predecessors =
            positions.iter().filter(|(other, at)| group.is_some() && other == group && at < position);
        edge_count += spanned_strings(table.get("needs")).len() + predecessors.count();
        edge_count > DEPENDENCIES_MAX
    })?;
    let message = format!("there are more than {DEPENDENCIES_MAX} dependencies between components");
    Some(Diagnostic::at(key.span(), message).expected("a chain of `needs` instead of a long `order`"))
}

/// A dependency cycle among the components.
fn find_cycle(components: &[(&TomlKey<'_>, &DeTable<'_>)]) -> Option<Diagnostic> {
    let graph: Vec<(&str, _)> = components
        .iter()
        .map(|(key, table)| (key.get_ref().as_ref(), spanned_strings(table.get("needs"))))
        .collect();
    let mut cycle =
        topological_sort(&graph, |(name, _)| name, |(_, needs)| needs.iter().map(|(need, _)| *need)).err()?;
    cycle.push(*cycle.first()?);
    let (_, needs) = graph.iter().find(|(name, _)| *name == cycle[0])?;
    let (_, span) = needs.iter().find(|(need, _)| *need == cycle[1])?;
    Some(Diagnostic::at(span.clone(), format!("components depend on each other: {}", cycle.join(" → "))))
}
