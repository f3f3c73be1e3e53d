//! Suggestions for a search without results: paths with similar names.

use crate::repo::tree::lookup::show;
use crate::text::similar::{SIMILARITY_MIN, normalize, similarity};

/// Maximum number of paths suggested.
const SUGGESTIONS_MAX: usize = 3;

/// Collects paths whose names resemble a search pattern.
#[derive(Debug, Default)]
pub(crate) struct SimilarPaths {
    search_names: Vec<String>,
    best_matches: Vec<(f64, String)>,
}

impl SimilarPaths {
    /// Uses only the patterns without wildcards, and only the last component of each.
    pub(crate) fn new(patterns: &[String]) -> Self {
        let literal = patterns.iter().filter(|pattern| !pattern.contains(['*', '?', '[', '{']));
        let name = |pattern: &String| normalize(pattern.rsplit('/').next().unwrap_or(pattern).as_bytes());
        Self { search_names: literal.map(name).collect(), best_matches: Vec::new() }
    }

    pub(crate) fn consider(&mut self, path: &[u8], name: &[u8]) {
        if self.search_names.is_empty() {
            return;
        }
        let name = normalize(name);
        let similarities = self.search_names.iter().map(|typed| similarity(typed, &name));
        let similarity = similarities.fold(0.0, f64::max);
        let threshold = match self.best_matches.get(SUGGESTIONS_MAX - 1) {
            Some((least, _)) => *least,
            None => SIMILARITY_MIN,
        };
        if similarity > threshold {
            let path = show(path);
            if self.best_matches.iter().all(|(_, found)| *found != path) {
                self.best_matches.push((similarity, path));
                self.best_matches.sort_by(|(one, _), (other, _)| other.total_cmp(one));
                self.best_matches.truncate(SUGGESTIONS_MAX);
            }
        }
    }

    /// The paths, the most similar first.
    pub(crate) fn paths(&self) -> Vec<String> {
        self.best_matches.iter().map(|(_, path)| path.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::SimilarPaths;

    #[test]
    fn slips_of_the_finger_case_and_blanks_are_seen_through() {
        let near = |pattern: &str| {
            let mut near = SimilarPaths::new(&[pattern.to_owned()]);
            for name in ["etc", "home", "Documents", "nginx.conf", "nginx.conf.old", "Documents"] {
                near.consider(format!("/{name}").as_bytes(), name.as_bytes());
            }
            near.paths()
        };
        assert_eq!(near("ect"), ["/etc"]);
        assert_eq!(near("srv/documents "), ["/Documents"]);
        assert_eq!(near("ngnix.conf"), ["/nginx.conf", "/nginx.conf.old"]);
        assert!(near("var").is_empty());
        assert!(near("*.cnf").is_empty());
    }
}
