//! Topological sorting: orders items so that each comes after its dependencies.

use std::collections::HashMap;

/// The indices of the items in dependency order, or the ids of a cycle. Unknown ids are ignored.
pub fn topological_sort<'a, T, N: IntoIterator<Item = &'a str>>(
    items: &'a [T],
    id: impl Fn(&'a T) -> &'a str,
    dependencies_of: impl Fn(&'a T) -> N,
) -> Result<Vec<usize>, Vec<&'a str>> {
    // Reversed, so that the first item wins if an id is duplicated.
    let positions: HashMap<&str, usize> =
        items.iter().enumerate().rev().map(|(at, it)| (id(it), at)).collect();
    let position_of = |need: &str| positions.get(need).copied();
    let dependencies: Vec<Vec<usize>> = items
        .iter()
        .map(|item| dependencies_of(item).into_iter().filter_map(position_of).collect())
        .collect();
    let mut done = vec![false; items.len()];
    let mut ordered = Vec::with_capacity(items.len());
    while ordered.len() < items.len() {
        let is_ready = |at: &usize| !done[*at] && dependencies[*at].iter().all(|need| done[*need]);
        let Some(next) = (0..items.len()).find(is_ready) else {
            return Err(find_cycle(&dependencies, &done).into_iter().map(|at| id(&items[at])).collect());
        };
        done[next] = true;
        ordered.push(next);
    }
    Ok(ordered)
}

/// Finds a cycle by following dependencies: every unfinished item has an unfinished dependency.
fn find_cycle(dependencies: &[Vec<usize>], done: &[bool]) -> Vec<usize> {
    let mut path = Vec::new();
    let mut next = done.iter().position(|done| !done);
    while let Some(index) = next {
        if let Some(cycle_start) = path.iter().position(|seen| *seen == index) {
            return path[cycle_start..].to_vec();
        }
        path.push(index);
        next = dependencies[index].iter().copied().find(|need| !done[*need]);
    }
    path
}

#[cfg(test)]
mod tests {
    use super::topological_sort;

    fn order(items: &[(&str, &[&str])]) -> Result<Vec<usize>, Vec<String>> {
        let ordered = topological_sort(items, |item| item.0, |item| item.1.iter().copied());
        ordered.map_err(|circle| circle.into_iter().map(str::to_owned).collect())
    }

    #[test]
    fn what_is_needed_comes_first_and_else_the_order_stays() {
        assert_eq!(order(&[("c", &["a", "b"]), ("a", &[]), ("b", &["a", "elsewhere"])]), Ok(vec![1, 2, 0]));
    }

    #[test]
    fn a_circle_is_told_without_those_that_only_wait_for_it() {
        let items: [(&str, &[&str]); 4] = [("x", &["b"]), ("a", &["b"]), ("b", &["a"]), ("y", &[])];
        assert_eq!(order(&items), Err(vec!["b".into(), "a".into()]));
    }
}
