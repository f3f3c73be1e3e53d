//! Topological sorting: orders items so that each comes after its dependencies.

use std::collections::HashMap;

/// The indices of the items in dependency order, or the ids of a cycle. Unknown ids are ignored.
pub fn by_need<'a, T, N: IntoIterator<Item = &'a str>>(
    things: &'a [T],
    id: impl Fn(&'a T) -> &'a str,
    needs: impl Fn(&'a T) -> N,
) -> Result<Vec<usize>, Vec<&'a str>> {
    // Reversed, so that the first of several with one id counts.
    let places: HashMap<&str, usize> = things.iter().enumerate().rev().map(|(at, it)| (id(it), at)).collect();
    let place = |need: &str| places.get(need).copied();
    let needs: Vec<Vec<usize>> =
        things.iter().map(|thing| needs(thing).into_iter().filter_map(place).collect()).collect();
    let mut done = vec![false; things.len()];
    let mut ordered = Vec::with_capacity(things.len());
    while ordered.len() < things.len() {
        let is_ready = |at: &usize| !done[*at] && needs[*at].iter().all(|need| done[*need]);
        let Some(next) = (0..things.len()).find(is_ready) else {
            return Err(circle(&needs, &done).into_iter().map(|at| id(&things[at])).collect());
        };
        done[next] = true;
        ordered.push(next);
    }
    Ok(ordered)
}

/// Finds a cycle by following dependencies: every unfinished item has an unfinished dependency.
fn circle(needs: &[Vec<usize>], done: &[bool]) -> Vec<usize> {
    let mut path = Vec::new();
    let mut next = done.iter().position(|done| !done);
    while let Some(at) = next {
        if let Some(begin) = path.iter().position(|seen| *seen == at) {
            return path[begin..].to_vec();
        }
        path.push(at);
        next = needs[at].iter().copied().find(|need| !done[*need]);
    }
    path
}

#[cfg(test)]
mod tests {
    use super::by_need;

    fn order(things: &[(&str, &[&str])]) -> Result<Vec<usize>, Vec<String>> {
        let ordered = by_need(things, |thing| thing.0, |thing| thing.1.iter().copied());
        ordered.map_err(|circle| circle.into_iter().map(str::to_owned).collect())
    }

    #[test]
    fn what_is_needed_comes_first_and_else_the_order_stays() {
        assert_eq!(order(&[("c", &["a", "b"]), ("a", &[]), ("b", &["a", "elsewhere"])]), Ok(vec![1, 2, 0]));
    }

    #[test]
    fn a_circle_is_told_without_those_that_only_wait_for_it() {
        let things: [(&str, &[&str]); 4] = [("x", &["b"]), ("a", &["b"]), ("b", &["a"]), ("y", &[])];
        assert_eq!(order(&things), Err(vec!["b".into(), "a".into()]));
    }
}
