//! Every option and setting that the README and the guides mention exists.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use clap::CommandFactory as _;
use engine::store::s3::options::S3Options;
use lifeboat::cli::args::Cli;
use lifeboat::cli::guides::GUIDES;
use lifeboat::cli::manual;

/// Each page's name and text. The JSON reference lists fields, which `generated` checks instead.
fn pages() -> Vec<(&'static str, String)> {
    let readme = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("README.md")).unwrap();
    let guides = GUIDES.iter().filter(|guide| guide.name != "json");
    guides.map(|guide| (guide.name, guide.markdown.to_owned())).chain([("README", readme)]).collect()
}

/// The code in `markdown`: each inline span, and each line of a code block.
fn code(markdown: &str) -> Vec<String> {
    let mut pieces = Vec::new();
    for (index, part) in markdown.split("```").enumerate() {
        let (block, prose): (Vec<&str>, Vec<&str>) =
            part.lines().partition(|line| index % 2 == 1 || line.starts_with("    "));
        pieces.extend(block.iter().map(|line| line.trim().to_owned()));
        pieces.extend(prose.join(" ").split('`').skip(1).step_by(2).map(str::to_owned));
    }
    pieces
}

fn has_option(command: &clap::Command, name: &str) -> bool {
    command
        .get_arguments()
        .any(|arg| arg.get_long_and_visible_aliases().is_some_and(|all| all.contains(&name)))
}

fn has_option_below(command: &clap::Command, name: &str) -> bool {
    has_option(command, name) || command.get_subcommands().any(|below| has_option_below(below, name))
}

/// The options in `piece` that its command does not have. If it mentions no command, those that no command has.
fn unknown_options(piece: &str, root: &clap::Command) -> Vec<String> {
    let typed = piece.split_once("lifeboat ").map_or(piece, |(_, typed)| typed);
    let mut words = typed.split(['|', '#', ';']).next().unwrap().split_whitespace().peekable();
    let mut command = root;
    while let Some(below) = words.peek().and_then(|word| command.find_subcommand(word)) {
        command = below;
        words.next();
    }
    let is_ours = !std::ptr::eq(command, root) || piece.starts_with("--");
    let options = words.take_while(|word| *word != "--").filter_map(|word| word.strip_prefix("--"));
    let names = options.map(|word| word.split(['=', '\'', '"']).next().unwrap());
    // Options of the dump programs, which a job's `options` pass on.
    let names = names.filter(|name| {
        ![
            "ignore-table",
            "ignore-table-data",
            "exclude-table-data",
            "enable-row-security",
            "where",
            "ssl-ca",
            "skip-ssl",
        ]
        .contains(name)
    });
    names.filter(|name| is_ours && !has_option_below(command, name)).map(str::to_owned).collect()
}

#[test]
fn every_option_that_a_guide_mentions_exists() {
    let mut root = Cli::command();
    root.build();
    for (name, text) in pages() {
        for piece in code(&text) {
            assert_eq!(unknown_options(&piece, &root), [""; 0], "{name}: {piece}");
            for url in piece.split([' ', '\'', '"']).filter_map(|word| word.strip_prefix("s3://")) {
                assert!(!url.contains('?') || S3Options::parse(url).is_ok(), "{name}: {piece}");
            }
        }
    }
    let wrong = code("Use `--nonsense`, or\n\n    lifeboat check --repo a --target b   # --c\n");
    let found: Vec<String> = wrong.iter().flat_map(|piece| unknown_options(piece, &root)).collect();
    assert_eq!(found, ["target", "nonsense"]);
}

#[test]
fn every_setting_that_a_guide_mentions_exists() {
    // Names in other programs' files and in a dump's manifest, metrics, and an example of a restore point.
    const FOREIGN: &[&str] = &[
        "pg_",
        "archive_",
        "wal_level",
        "env_file",
        "ip_range",
        "restore_command",
        "default_transaction_",
        "lc_",
        "sql_",
        "innodb_",
        "binlog_",
        "log_slave_updates",
        "log_bin",
        "group_concat_",
        "sync_binlog",
        "skip_name_resolve",
        "max_allowed_packet",
        "counts_in_order",
        "lifeboat_",
        "use_trash",
        "override.ca_cert",
        "before_upgrade",
    ];
    let files = manual::pages(Cli::command()).into_iter().filter(|page| page.section == 5);
    let reference: String = files.map(|page| page.roff).collect();
    let is_in_name = |c: char| c.is_ascii_lowercase() || c == '_';
    let known: BTreeSet<&str> = reference.split(|c| !is_in_name(c)).collect();
    let mut seen = 0;
    for (name, text) in pages() {
        for piece in code(&text) {
            let key = piece.split(" = ").next().unwrap();
            let is_setting = key.contains('_') && key.chars().all(is_in_name);
            if is_setting && !FOREIGN.iter().any(|start| key.starts_with(start)) {
                assert!(known.contains(key), "{name}: there is no setting {key}");
                seen += 1;
            }
        }
    }
    assert!(seen > 20, "only {seen} settings were found");
}

#[test]
fn the_readme_lists_every_guide_in_its_group() {
    let (_, readme) = pages().pop().unwrap();
    for guide in GUIDES {
        let table =
            readme.split("\n\n").find(|table| table.starts_with(&format!("| {} |", guide.group))).unwrap();
        assert!(table.contains(&format!("(docs/{}.md)", guide.name)), "{}", guide.name);
    }
}

#[test]
fn every_link_leads_to_a_file_and_no_page_is_named_without_one() {
    let top = Path::new(env!("CARGO_MANIFEST_DIR"));
    let docs = fs::read_dir(top.join("docs")).unwrap().map(|entry| entry.unwrap().path());
    let others =
        ["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "benches/README.md"].map(|name| top.join(name));
    let mut seen = 0;
    for page in docs.chain(others).filter(|path| path.extension().is_some_and(|end| end == "md")) {
        let text = fs::read_to_string(&page).unwrap();
        for target in text.split("](").skip(1).map(|rest| rest.split(')').next().unwrap()) {
            assert!(
                target.contains("://") || page.with_file_name(target).exists(),
                "{}: {target}",
                page.display()
            );
            seen += 1;
        }
        let is_page_name =
            |word: &&str| word.starts_with("lifeboat") && (word.contains("(7)") || word.contains("(5)"));
        assert_eq!(text.split_whitespace().find(is_page_name), None, "{}", page.display());
    }
    assert!(seen > 100, "only {seen} links were found");
}
