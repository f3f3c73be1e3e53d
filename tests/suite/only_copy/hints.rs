//! Finds the commands that a message suggests, as a person would copy them.

/// The words with which a command line agrees to a loss.
const CONSENT: [&str; 8] =
    ["--yes", "--force", "--replace", "--overwrite", "--delete", "--confirm", "--accept-loss", "approve"];

/// Returns the arguments of each command in `output`, and the text without these commands. A command ends at a
/// backtick, at a comment or with its line.
pub fn split(output: &str) -> (Vec<Vec<String>>, String) {
    let (mut commands, mut prose) = (Vec::new(), String::new());
    for piece in output.split(['\n', '\r', '`']) {
        let starts_word = |(at, _): &(usize, &str)| *at == 0 || piece[..*at].ends_with(' ');
        let start = piece.match_indices("lifeboat ").find(starts_word).map_or(piece.len(), |(at, _)| at);
        let (text, command) = piece.split_at(start);
        commands.extend(command.strip_prefix("lifeboat ").and_then(shlex::split));
        prose.extend([text, "\n"]);
    }
    (commands, prose)
}

/// The options that the hints in `prose` suggest for the same command, as in "add --confirm web1", each with the word
/// after it, which may be its value.
pub fn options(prose: &str) -> Vec<[String; 2]> {
    let mut found = Vec::new();
    for hint in prose.lines().filter_map(|line| line.strip_prefix("hint: ")) {
        let words = hint.split(' ').chain([""]).map(|word| word.trim_end_matches([',', ';']).to_owned());
        let words = Vec::from_iter(words);
        found.extend(words.array_windows().filter(|[option, _]| option.starts_with("--")).cloned());
    }
    found
}

pub fn adds_consent(hint: &[String], typed: &[String]) -> bool {
    hint.iter().any(|word| CONSENT.contains(&word.as_str()) && !typed.contains(word))
}

#[test]
fn commands_are_found_between_backticks_and_at_the_ends_of_lines() {
    let (commands, prose) =
        split("lifeboat: a is lost\nhint: run `lifeboat ls 'b c'` or: lifeboat check  # slow\n");
    assert_eq!(commands, [vec!["ls", "b c"], vec!["check"]]);
    assert!(prose.contains("a is lost") && !prose.contains("b c"), "{prose}");
    assert_eq!(
        options("--no\nhint: add --confirm web1, or --force"),
        [["--confirm", "web1"], ["--force", ""]]
    );
}
