//! Enforces the project's conventions: layers, import cycles, and what the library must never do.
//!
//! Sources are checked with strings and comments blanked out, by a small scanner that knows just enough of Rust's
//! lexical syntax (strings, raw strings, characters, nested comments).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use clap::CommandFactory as _;
use engine::store::kind::ObjectKind;

/// The layers inside the crates that cover several subjects, lowest first. Modules of one layer do not import each
/// other. Cargo enforces the order between crates.
const LAYERS: &[(&str, &[&[&str]])] = &[
    (
        "engine",
        &[
            &["base"],
            &["sys"],
            &["chunker", "compress", "crypto", "filter", "store", "text"],
            &["pack"],
            &["index"],
            &["repo"],
            &["sources"],
            &["backup", "browse", "restore", "maintain", "mount"],
            &["remake"],
        ],
    ),
    ("support", &[&["schedule", "schema", "web"]]),
    ("monitoring", &[&["notify"], &["health"]]),
    ("recovery", &[&["plan", "runbook"], &["boot_image", "rescue"], &["record"], &["drill"]]),
    (
        "operations",
        &[
            &["drill_records", "kit_secrets"],
            &["bootstrap", "ci_runner", "database_server", "inventory", "notify"],
            &["finish", "kit", "runbook"],
            &["status", "wal_archiver"],
            &["backup", "drill", "forget", "keys", "purge", "rescue", "schedule"],
            &["setup"],
        ],
    ),
];

/// Every backend and wrapper of `store` that is shipped, and the file in which the contract is run on it.
const STORES: &[(&str, &str)] = &[
    ("DirectoryStore", "src/engine/store/tests.rs"),
    ("RcloneStore", "tests/suite/rclone.rs"),
    ("RemoteStore", "src/engine/store/remote/tests.rs"),
    ("ReplicatedStore", "src/engine/store/replicas/tests.rs"),
    ("S3Store", "src/engine/store/s3/tests/mod.rs"),
    ("ServedStore", "tests/suite/serve.rs"),
    ("SftpStore", "tests/suite/sftp.rs"),
];
/// These stores are read-only, so they cannot run the write contract. Their own tests compare them with what they
/// show.
const READ_ONLY_STORES: &[&str] = &["AsOfStore"];

/// One source file.
#[derive(Clone)]
struct Source {
    /// Its path below the project, such as `src/text/table.rs`.
    name: String,
    text: String,
    /// The text with comments and string contents blanked out. Line numbers are preserved.
    code: String,
    /// The line where its tests begin, counted from 0.
    tests_from: usize,
}

impl Source {
    fn new(name: String, text: String) -> Self {
        let code = blank(&text);
        // `fixture.rs` is for tests alone; the stores' contract is a test suite that every backend runs.
        let tests = ["/tests.rs", "/fixture.rs", "/store/contract.rs"];
        let whole = tests.iter().any(|end| name.ends_with(end))
            || name.starts_with("tests/")
            || name.contains("/tests/");
        // Production code may follow a single test-only item, but not a test module.
        let lines: Vec<&str> = code.lines().collect();
        let opens_module = |line: &str| line.split(' ').any(|word| word == "mod") && line.ends_with('{');
        let marked = lines.windows(2).position(|pair| pair[0] == "#[cfg(test)]" && opens_module(pair[1]));
        let tests_from = if whole { 0 } else { marked.unwrap_or(usize::MAX) };
        Self { name, text, code, tests_from }
    }

    /// Its folder in `src`, and the module in that folder to which it belongs.
    fn folder_and_module(&self) -> (&str, &str) {
        let mut names = self.name.trim_end_matches(".rs").split('/').skip(1);
        (names.next().unwrap_or_default(), names.next().unwrap_or_default())
    }

    /// Lines of code outside tests, with their numbers counted from 1.
    fn shipped(&self) -> impl Iterator<Item = (usize, &str)> {
        self.code.lines().take(self.tests_from).enumerate().map(|(index, line)| (index + 1, line))
    }

    /// Whether line `number` or the one before it has a comment.
    fn is_explained(&self, number: usize) -> bool {
        let lines: Vec<&str> = self.text.lines().collect();
        let above = number.checked_sub(2).and_then(|index| lines.get(index));
        lines[number - 1].contains("//") || above.is_some_and(|line| line.trim_start().starts_with("//"))
    }
}

fn sources(below: &str) -> Vec<Source> {
    static ALL: LazyLock<Vec<Source>> =
        LazyLock::new(|| ["src", "tests"].into_iter().flat_map(read).collect());
    let found: Vec<Source> =
        ALL.iter().filter(|one| Path::new(&one.name).starts_with(below)).cloned().collect();
    assert!(!found.is_empty());
    found
}

fn read(below: &str) -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    let mut open: Vec<PathBuf> = vec![root.join(below)];
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(root).unwrap().to_str().unwrap().to_owned();
                found.push(Source::new(name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    found.sort_by(|left, right| left.name.cmp(&right.name));
    found
}

/// Fails with all violations at once.
fn expect_none(complaints: Vec<String>) {
    assert!(complaints.is_empty(), "\n{}", complaints.join("\n"));
}

#[test]
fn imports_go_strictly_downward() {
    expect_none(sources("src").iter().flat_map(upward_imports).collect());
}

fn upward_imports(source: &Source) -> Vec<String> {
    let (folder, own) = source.folder_and_module();
    let layers = LAYERS.iter().find(|(name, _)| *name == folder && !matches!(own, "lib" | "tests"));
    let layer_of = |module: &str| layers?.1.iter().position(|layer| layer.contains(&module));
    if layers.is_some() && layer_of(own).is_none() {
        return vec![format!("{}: `{own}` is in no layer", source.name)];
    }
    let mut complaints = Vec::new();
    for (index, line) in source.code.lines().enumerate() {
        let mut complain = |what: String| complaints.push(format!("{}:{}: {what}", source.name, index + 1));
        for (at, _) in line.match_indices("crate::").filter(|_| layers.is_some()) {
            // `$crate` belongs to a macro, which may name itself; another crate's `x_crate` is not this one.
            if line[..at].ends_with(|c: char| is_word(c) || c == '$') {
                continue;
            }
            let rest = &line[at + "crate::".len()..];
            let end = rest.find(|c: char| !is_word(c)).unwrap_or(rest.len());
            let modules = match rest.strip_prefix('{') {
                Some(list) => list.split('}').next().unwrap_or_default().split(',').map(str::trim).collect(),
                None => vec![&rest[..end]],
            };
            for module in modules.into_iter().filter(|module| *module != own) {
                match layer_of(module) {
                    None => complain(format!("`{module}` is in no layer")),
                    layer if layer < layer_of(own) => {}
                    _ => complain(format!("`{own}` must not import `{module}`")),
                }
            }
        }
        if line.contains("super::super::") {
            complain("`super::super::` hides which module is meant".into());
        }
    }
    complaints
}

/// The files and folders of `folder` that form an import cycle. A folder and the file with its name count as one unit.
fn import_cycle(folder: &str, sources: &[Source]) -> Vec<String> {
    // Of these folders, only `cli` is not a crate of its own.
    let prefix = folder.split('/').skip(if folder.starts_with("src/cli") { 1 } else { 2 });
    let prefix = prefix.fold("crate::".to_owned(), |path, name| path + name + "::");
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for source in sources {
        let Some(below) = source.name.strip_prefix(folder).and_then(|name| name.strip_prefix('/')) else {
            continue;
        };
        let own = below.split(['/', '.']).next().unwrap_or_default();
        let shipped = source.code.split("#[cfg(test)]").next().unwrap_or_default();
        for (at, _) in shipped.match_indices(&prefix).filter(|_| !matches!(own, "mod" | "lib")) {
            let rest = &shipped[at + prefix.len()..];
            let names = match rest.strip_prefix('{') {
                Some(list) => list.split('}').next().unwrap_or_default().split(',').collect(),
                None => vec![rest],
            };
            let first = |name: &&'_ str| -> usize { name.find(|c: char| !is_word(c)).unwrap_or(name.len()) };
            let names = names.iter().map(|name| name.trim()).map(|name| &name[..first(&name)]);
            imports.entry(own).or_default().extend(names.filter(|name| *name != own));
        }
    }
    // A unit that imports none of the remaining units is not in a cycle.
    loop {
        let left: BTreeSet<&str> = imports.keys().copied().collect();
        imports.retain(|_, names| names.iter().any(|name| left.contains(name)));
        if imports.len() == left.len() {
            return left.into_iter().map(str::to_owned).collect();
        }
    }
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[test]
fn the_parts_of_the_large_folders_have_no_import_cycle() {
    let sources = sources("src");
    for folder in [
        "src/context",
        "src/database",
        "src/recovery/plan",
        "src/cli",
        "src/cli/commands",
        "src/cli/commands/runbook",
        "src/cli/commands/database",
    ] {
        assert_eq!(import_cycle(folder, &sources), [""; 0], "{folder}");
    }
    let source = |name: &str, text: &str| Source::new(name.into(), text.into());
    let round = [
        source("src/cli/a.rs", "use crate::cli::{x, b};"),
        source("src/cli/b/c.rs", "use crate::cli::a::A;"),
        source("src/cli/d.rs", "use crate::cli::e;"),
    ];
    assert_eq!(import_cycle("src/cli", &round), ["a", "b"]);
}

/// The path of `source`, from the name of its crate on.
fn module_of(source: &Source) -> String {
    let path = source.name.replace("src/cli/", "lifeboat/cli/");
    let path = path.trim_start_matches("src/").trim_end_matches(".rs");
    path.trim_end_matches("/mod").trim_end_matches("/lib").replace('/', "::")
}

/// The paths that follow `crate::` in `code`; `a::{b, c::D}` is `a::b` and `a::c::D`.
fn paths_in(code: &str) -> Vec<String> {
    let path = |text: &str| text.chars().take_while(|c| is_word(*c) || *c == ':').collect::<String>();
    let mut paths = Vec::new();
    for rest in code.split("crate::").skip(1) {
        let start = path(rest);
        let list = rest[start.len()..].strip_prefix('{').and_then(|list| list.split('}').next());
        paths.extend(list.unwrap_or_default().split(',').map(|name| start.clone() + &path(name.trim())));
    }
    paths
}

/// The modules that import themselves by way of others, tests aside. A module and those inside it are one
/// unit, so imports between them do not count.
fn modules_in_cycles(sources: &[Source]) -> Vec<String> {
    let shipped = |source: &Source| source.shipped().map(|(_, line)| line).collect::<Vec<_>>().join("\n");
    let code: BTreeMap<String, String> = sources.iter().map(|one| (module_of(one), shipped(one))).collect();
    let is_in = |inner: &str, outer: &str| format!("{inner}::").starts_with(&format!("{outer}::"));
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (module, text) in &code {
        let krate = module.split("::").next().unwrap_or_default();
        for path in paths_in(text).iter().map(|path| format!("{krate}::{path}")) {
            let mut outward = std::iter::successors(Some(&*path), |path| Some(path.rsplit_once("::")?.0));
            let found = outward.find_map(|path| code.get_key_value(path)).map(|(name, _)| name.as_str());
            let other = found.filter(|other| !is_in(module, other) && !is_in(other, module));
            imports.entry(module).or_default().extend(other);
        }
    }
    let reaches_itself = |module: &&str| {
        let (mut reached, mut open) = (BTreeSet::new(), vec![*module]);
        while let Some(next) = open.pop() {
            open.extend(imports.get(next).into_iter().flatten().filter(|other| reached.insert(**other)));
        }
        reached.contains(module)
    };
    imports.keys().copied().filter(reaches_itself).map(str::to_owned).collect()
}

#[test]
fn modules_have_no_import_cycle() {
    let advice = "move what they share into a file that imports none of them, or pass it in";
    assert_eq!(modules_in_cycles(&sources("src")), [""; 0], "{advice}");
    let source = |name: &str, text: &str| Source::new(name.into(), text.into());
    let sources = [
        source("src/engine/x/mod.rs", "use crate::x::d::D;"),
        source("src/engine/x/a.rs", "use crate::x::{\n    X,\n    b,\n};"),
        source("src/engine/x/b.rs", "fn b() { crate::x::c::C::new(); }"),
        source("src/engine/x/c.rs", "use crate::x::a::{self, A};\nuse crate::x::d::D;"),
        source("src/engine/x/d.rs", "use crate::x::X;\n#[cfg(test)]\nmod tests {\n    use crate::x::a;\n}"),
    ];
    assert_eq!(modules_in_cycles(&sources), ["engine::x::a", "engine::x::b", "engine::x::c"]);
}

/// The compiler demands the permit, but cannot forbid a second holder or a call to the bare store.
#[test]
fn nothing_bypasses_the_delete_permit() {
    let mut complaints = Vec::new();
    for source in sources("src").iter().filter(|source| source.folder_and_module() != ("engine", "store")) {
        let may_permit = source.name == "src/engine/repo/objects/delete.rs";
        let goes_round =
            |line: &str| line.contains("store().delete") || line.contains("DeletePermit") && !may_permit;
        let found = source.shipped().filter(|(_, line)| goes_round(line));
        complaints.extend(found.map(|(number, _)| format!("{}:{number}: use a clearance", source.name)));
    }
    expect_none(complaints);
}

/// Exceptions: the keys that the first release reads, the slots below `aside/`, and restic's folders.
#[test]
fn repository_prefixes_are_defined_in_one_file() {
    let exempt = ["store/kind.rs", "repo/legacy.rs", "repo/keys/permissions.rs", "import/restic/"];
    let folders = ObjectKind::ALL.iter().map(|kind| kind.prefix()).filter(|prefix| prefix.ends_with('/'));
    let literals: Vec<String> = folders.map(|prefix| format!("\"{prefix}")).collect();
    let mut complaints = Vec::new();
    for source in sources("src").iter().filter(|one| !exempt.iter().any(|name| one.name.contains(name))) {
        let lines = source.text.lines().take(source.tests_from).enumerate();
        let found = lines.filter(|(_, line)| literals.iter().any(|literal| line.contains(literal)));
        complaints.extend(found.map(|(at, _)| format!("{}:{}: use ObjectKind", source.name, at + 1)));
    }
    expect_none(complaints);
}

/// Other files go through `database::engines` or `store::location`, so that a new engine or store needs no change
/// there.
#[test]
fn few_files_mention_an_engine_or_a_scheme() {
    let naming = |words: &[&str], homes: &[&str]| -> Vec<String> {
        let names = |one: &Source| {
            one.text.lines().take(one.tests_from).any(|line| words.iter().any(|word| line.contains(word)))
        };
        let outside =
            sources("src").into_iter().filter(|one| !homes.iter().any(|home| one.name.contains(home)));
        outside.filter(names).map(|one| one.name).collect()
    };
    let engines = naming(
        &["Engine::Postgres", "Engine::Mysql", "Engine::Mariadb", "Engine::Sqlite", "Engine::Redis"],
        &["database/postgres", "database/cluster", "database/mysql", "database/sqlite", "database/redis"],
    );
    let schemes = naming(&["\"s3://", "(\"s3\" |", "\"sftp:", "\"ssh:"], &["engine/store/"]);
    assert!((1..=5).contains(&engines.len()), "{engines:?}");
    assert!((1..=5).contains(&schemes.len()), "{schemes:?}");
}

#[test]
fn every_file_says_what_it_is_for() {
    let mut complaints = Vec::new();
    for source in sources("src").iter().chain(&sources("tests")) {
        if !source.text.starts_with("//! ") {
            complaints.push(format!("{}: it does not open with `//!`", source.name));
        }
    }
    expect_none(complaints);
}

#[test]
fn the_library_does_none_of_what_only_the_command_line_may_do() {
    let mut complaints = Vec::new();
    for source in sources("src") {
        let (folder, module) = source.folder_and_module();
        let faces = matches!(folder, "cli" | "main");
        let may_read = folder == "cli"
            || ["src/config/environment.rs", "src/engine/sys/secret_variables.rs"]
                .contains(&source.name.as_str());
        let may_exit = folder == "cli" || source.name == "src/context/deadline.rs";
        let rules: &[(&[&str], bool, &str)] = &[
            (&["println!", "eprintln!", "print!(", "eprint!(", "dbg!"], faces, "the library never prints"),
            (
                &["env::var", "env::args", "env::current_", "env::temp_dir", "std::env;", "std::env::{"],
                may_read,
                "ask `config::environment`",
            ),
            (&["process::exit", "process::abort"], may_exit, "the library never ends the process"),
            (&["unsafe "], (folder, module) == ("engine", "sys"), "unsafe stands in sys alone"),
            (&["todo!", "unimplemented!"], false, "nothing is left for later"),
            (&["debug_assert"], false, "no profile runs it; use `assert!`"),
            (&["use crate::*"], false, "every import names its module"),
        ];
        let has_layers = LAYERS.iter().any(|(name, _)| *name == folder);
        let own = if has_layers { format!("pub use crate::{module}::") } else { "pub use crate::".into() };
        for (number, line) in source.shipped() {
            let is_ours = |name: &str| name == "crate" || Path::new("src").join(name).join("lib.rs").exists();
            let origin = line.trim().strip_prefix("pub use ").and_then(|path| path.split("::").next());
            if origin.is_some_and(is_ours) && !line.contains(&own) {
                complaints.push(format!("{}:{number}: a re-export hides a layer: {line}", source.name));
            }
            for (words, allowed, rule) in rules {
                if !allowed && words.iter().any(|word| line.contains(word)) {
                    complaints.push(format!("{}:{number}: {rule}: {}", source.name, line.trim()));
                }
            }
        }
    }
    expect_none(complaints);
}

#[test]
fn what_may_panic_and_what_is_unsafe_is_explained() {
    let mut complaints = Vec::new();
    for source in sources("src") {
        for (number, line) in source.shipped() {
            let may_panic =
                [".unwrap()", ".expect(", "unreachable!", "panic!("].iter().any(|word| line.contains(word));
            if may_panic && !source.is_explained(number) {
                complaints.push(format!("{}:{number}: no reason beside it: {}", source.name, line.trim()));
            }
        }
        for (number, line) in source.code.lines().enumerate().map(|(index, line)| (index + 1, line)) {
            let is_block = line.contains("unsafe {") || line.contains("unsafe impl");
            let above = source.text.lines().take(number).skip(number.saturating_sub(8));
            if is_block && !above.into_iter().any(|line| line.contains("SAFETY:")) {
                complaints.push(format!("{}:{number}: no `SAFETY:` above it", source.name));
            }
        }
    }
    expect_none(complaints);
}

/// `source` with comments and the contents of string and character literals replaced by spaces.
fn blank(source: &str) -> String {
    let chars: Vec<char> = source.chars().collect();
    let mut code = String::with_capacity(source.len());
    let mut at = 0;
    while at < chars.len() {
        let end = token_end(&chars, at);
        match end {
            Some(end) => {
                code.extend(chars[at..end].iter().map(|c| if *c == '\n' { '\n' } else { ' ' }));
                at = end;
            }
            None => {
                code.push(chars[at]);
                at += 1;
            }
        }
    }
    code
}

/// The end of the comment, string or character literal that begins at `at`, or `None` if none begins there.
fn token_end(chars: &[char], at: usize) -> Option<usize> {
    let next = chars.get(at + 1).copied();
    let word_before = at > 0 && (chars[at - 1].is_alphanumeric() || chars[at - 1] == '_');
    match chars[at] {
        '/' if next == Some('/') => Some(find(chars, at, |c| c == '\n')),
        '/' if next == Some('*') => Some(comment_end(chars, at)),
        '"' => Some(string_end(chars, at + 1)),
        'r' if !word_before || chars[at - 1] == 'b' => raw_string_end(chars, at + 1),
        // A lifetime has no second quote.
        '\'' if next == Some('\\') => Some(find(chars, at + 3, |c| c == '\'') + 1),
        '\'' if chars.get(at + 2) == Some(&'\'') => Some(at + 3),
        _ => None,
    }
}

fn find(chars: &[char], from: usize, is_it: impl Fn(char) -> bool) -> usize {
    (from..chars.len()).find(|at| is_it(chars[*at])).unwrap_or(chars.len())
}

fn comment_end(chars: &[char], from: usize) -> usize {
    let (mut depth, mut at) = (0, from);
    while at < chars.len() {
        match (chars[at], chars.get(at + 1)) {
            ('/', Some('*')) => (depth, at) = (depth + 1, at + 2),
            ('*', Some('/')) => (depth, at) = (depth - 1, at + 2),
            _ => at += 1,
        }
        if depth == 0 {
            break;
        }
    }
    at
}

fn string_end(chars: &[char], from: usize) -> usize {
    let mut at = from;
    while at < chars.len() && chars[at] != '"' {
        at += if chars[at] == '\\' { 2 } else { 1 };
    }
    (at + 1).min(chars.len())
}

fn raw_string_end(chars: &[char], from: usize) -> Option<usize> {
    let hashes = chars[from.min(chars.len())..].iter().take_while(|c| **c == '#').count();
    if chars.get(from + hashes) != Some(&'"') {
        return None;
    }
    let closes = |at: usize| chars[at] == '"' && (1..=hashes).all(|n| chars.get(at + n) == Some(&'#'));
    let end = (from + hashes + 1..chars.len()).find(|at| closes(*at));
    Some(end.map_or(chars.len(), |end| end + 1 + hashes))
}

#[test]
fn the_scanner_distinguishes_code_from_strings_and_comments() {
    let source = "a(\"} \\\" {\"); // b\nr#\"c\"d\"#; '{'; '\\''; &'e f; /* g /* h */ i */ j b\"k\"";
    let code = blank(source);
    assert_eq!(code.split_whitespace().collect::<Vec<_>>().join(" "), "a( ); ; ; ; &'e f; j b");
    assert_eq!(code.lines().count(), source.lines().count());
}

/// Every command in `text` that the program does not have: in ticks, as in `` `lifeboat check` ``, or as an
/// example, on a line or in quotes of its own.
fn unknown_commands(text: &str, root: &clap::Command) -> Vec<String> {
    let in_ticks = text.match_indices("`lifeboat ").map(|(at, _)| at + 1);
    let on_lines = text.match_indices("\n  lifeboat ").map(|(at, _)| at + 3);
    let in_quotes = text.match_indices("    \"lifeboat ").map(|(at, _)| at + 5);
    let mut unknown = Vec::new();
    for at in in_ticks.chain(on_lines).chain(in_quotes) {
        let line = text[at..].split(['`', '\n', '"', '\\']).next().unwrap_or_default();
        let mut command = root;
        for word in line.split(' ').skip(1) {
            let is_word = !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
            if !is_word || word.starts_with('-') || command.get_subcommands().next().is_none() {
                break;
            }
            match command.find_subcommand(word) {
                Some(below) => command = below,
                None => {
                    unknown.push(line.to_owned());
                    break;
                }
            }
        }
    }
    unknown
}

#[test]
fn every_command_that_is_mentioned_exists() {
    let root = lifeboat::cli::args::Cli::command();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<(String, String)> =
        sources("src").into_iter().map(|source| (source.name, source.text)).collect();
    let pages =
        ["", "docs", "man"].into_iter().flat_map(|below| fs::read_dir(directory.join(below)).unwrap());
    for path in pages.map(|entry| entry.unwrap().path()).filter(|path| path.is_file()) {
        let text = fs::read_to_string(&path).unwrap_or_default().replace("\\-", "-");
        files.push((path.strip_prefix(directory).unwrap().display().to_string(), text));
    }
    let complain = |(name, text): &(String, String)| -> Vec<String> {
        unknown_commands(text, &root)
            .into_iter()
            .map(|line| format!("{name}: there is no `{line}`"))
            .collect()
    };
    expect_none(files.iter().flat_map(complain).collect());
    assert_eq!(
        unknown_commands("`lifeboat chekc x` and `lifeboat plan aply`\n  lifeboat frget", &root).len(),
        3
    );
    assert!(
        unknown_commands("`lifeboat plan apply ID`, `lifeboat repair`, `lifeboat ls /a`", &root).is_empty()
    );
}

#[test]
fn the_rules_detect_violations() {
    let source = |name: &str, text: &str| Source::new(name.into(), text.into());
    for (name, text, complaints) in [
        ("src/engine/text/a.rs", "use crate::base::ids;", 0),
        ("src/engine/text/a.rs", "use crate::text::style; // crate::cli", 0),
        ("src/engine/text/a.rs", "use crate::repo::config;", 1),
        ("src/recovery/plan/a.rs", "use crate::record;", 1),
        ("src/engine/store/a.rs", "let x = crate::crypto::seal();", 1),
        ("src/engine/store/a.rs", "use crate::{base, repo, sys};", 1),
        ("src/engine/attic/a.rs", "", 1),
        ("src/main.rs", "use crate::cli;", 0),
    ] {
        assert_eq!(upward_imports(&source(name, text)).len(), complaints, "{name}: {text}");
    }
    let explained = source("src/a.rs", "// why\nx.unwrap()\ny.unwrap()\nz.unwrap() // why");
    assert_eq!([2, 3, 4].map(|number| explained.is_explained(number)), [true, false, true]);
}

#[test]
fn every_store_runs_the_contract() {
    let mut found: Vec<String> = Vec::new();
    for source in sources("src/engine/store") {
        for (_, line) in source.shipped().filter(|_| source.name.starts_with("src/engine/store/")) {
            let after =
                line.strip_prefix("impl Store for ").or_else(|| line.strip_prefix("impl BlockingStore for "));
            found.extend(after.map(|name| name.trim_end_matches(" {").to_owned()));
        }
    }
    found.retain(|name| !READ_ONLY_STORES.contains(&name.as_str()));
    found.sort();
    let known: Vec<&str> = STORES.iter().map(|(name, _)| *name).collect();
    assert_eq!(found, known, "a store that is not in the table of those that run the contract");
    for (name, file) in STORES {
        let source = sources("src/engine/store")
            .into_iter()
            .chain(sources("tests"))
            .find(|source| source.name == *file)
            .unwrap_or_else(|| panic!("{file}"));
        let runs = source.text.contains("check_contract(") && source.text.contains(name);
        assert!(runs, "{file} runs no contract on {name}");
    }
}
