//! Command-line conventions: exit statuses, output streams, and the format of errors.

use std::collections::BTreeSet;
use std::process::Stdio;

use crate::program::{Sandbox, finish};

#[test]
fn help_and_version_succeed_on_standard_output() {
    let sandbox = Sandbox::new();
    for words in
        [&["--help"][..], &["-h"], &["backup", "--help"], &["key", "add", "-h"], &["--version"], &["version"]]
    {
        let run = sandbox.run(words);
        assert_eq!((run.status, run.stderr.as_str()), (Some(0), ""), "{words:?}");
        assert!(!run.stdout.is_empty(), "{words:?}");
    }
}

#[test]
fn a_usage_error_exits_with_status_2_and_prints_to_standard_error() {
    let sandbox = Sandbox::new();
    for words in [
        &[][..],
        &["bakup"],
        &["backup"],
        &["backup", "/x", "--stdin"],
        &["backup", "--command", "name"],
        &["backup", "/x", "--", "program"],
        &["backup", "/x", "--exclude-larger-than", "5Q"],
        &["backup", "/x", "--compression", "23"],
        &["restore", "latest"],
        &["restore", "latest", "--target", "/x", "--in-place"],
        &["restore", "not-an-id", "--target", "/x"],
        &["check", "--read-data", "--read-data-subset", "1/2"],
        &["key", "add", "--role", "writer", "--recipient", "x"],
        &["key", "add", "--role", "restorer"],
        &["version", "--quiet", "--verbose"],
        &["ls", "latest", "--passphrase-fd", "3", "--passphrase-file", "x"],
    ] {
        let run = sandbox.run(words);
        assert_eq!((run.status, run.stdout.as_str()), (Some(2), ""), "{words:?}: {run:?}");
        assert!(!run.stderr.is_empty(), "{words:?}");
    }
}

#[test]
fn with_json_even_a_usage_error_prints_a_document() {
    let run = Sandbox::new().run(&["--json", "bakup"]);
    assert_eq!(run.status, Some(2));
    let document: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!(document["schema"], "lifeboat.error/1");
    assert_eq!(document["kind"], "usage");
    assert!(document["message"].as_str().unwrap().contains("bakup"));
}

#[test]
fn a_json_flag_after_the_double_dash_belongs_to_the_child_program() {
    let run = Sandbox::new().run(&["bakup", "--", "--json"]);
    assert_eq!((run.status, run.stdout.as_str()), (Some(2), ""));
}

#[test]
fn the_configuration_check_lists_all_errors_with_their_locations() {
    let sandbox = Sandbox::new();
    let file = sandbox.path("lifeboat.toml");
    std::fs::write(&file, "[repository.main]\nurl = 5\n[job.home]\nsorces = ['/home']\n").unwrap();
    let words = ["config", "check", "--config", file.to_str().unwrap()];
    let run = sandbox.run(&words);
    assert_eq!((run.status, run.stderr.as_str()), (Some(2), ""));
    let text = run.stdout.replace(sandbox.home.path().to_str().unwrap(), "HOME");
    assert_eq!(
        text,
        "HOME/lifeboat.toml:2:7: `url` cannot be an integer\n  2 | url = 5\n    |       ^\n  \
         expected a directory, or an s3://, sftp://, ssh:// or rclone: address, in quotes\n\
         HOME/lifeboat.toml:3:6: [job.home] lacks the key `sources`, `stream` or `database`\n  \
         3 | [job.home]\n    |      ^^^^\n  \
         expected a list of paths, such as [\"/etc\", \"/home\"]\n\
         HOME/lifeboat.toml:4:1: [job.home] has no key `sorces`\n  4 | sorces = ['/home']\n    | ^^^^^^\n  \
         expected one of repository, sources, files_from, compose, container, pause, pause_limit, exclude_covered, stream, database, host, tags, exclude, \
         iexclude, exclude_files, exclude_caches, exclude_if_present, exclude_larger_than, exclude_xattrs, \
         nodump, one_file_system, ignore_ctime, ignore_inode, with_atime, compression, read_concurrency, \
         system, luks_headers, boot_checks, boot_may_fail, boot_every, freeze, snapshot, hooks, schedule, retention, \
         retention_hosts, notify, objectives\n  \
         did you mean `sources`?\n3 errors\n"
    );
    let run = sandbox.run(&[&words[..], &["--json"]].concat());
    let document: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    assert_eq!((run.status, &document["schema"]), (Some(2), &"lifeboat.config-check/1".into()));
    assert_eq!(document["mistakes"][2]["suggestion"], "sources");
    assert_eq!(document["mistakes"][2]["line"], 4);
}

#[test]
fn a_configuration_in_the_working_directory_is_not_read() {
    let sandbox = Sandbox::new();
    std::fs::write(sandbox.path("lifeboat.toml"), "").unwrap();
    let run = sandbox.run(&["config", "check"]);
    // No configuration is found, unless the test machine has a system-wide one.
    if !std::path::Path::new("/etc/lifeboat/lifeboat.toml").exists() {
        assert_eq!(run.status, Some(2), "{run:?}");
        assert!(run.stderr.starts_with("lifeboat: there is no configuration file\nhint: "), "{run:?}");
    }
    std::fs::create_dir_all(sandbox.path(".config/lifeboat")).unwrap();
    std::fs::write(sandbox.path(".config/lifeboat/lifeboat.toml"), "").unwrap();
    assert_eq!(sandbox.run(&["config", "check"]).status, Some(0));
}

#[test]
fn a_closed_output_pipe_is_not_a_failure() {
    let sandbox = Sandbox::new();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = sandbox.command(&["man", "backup"]);
    command.stdout(Stdio::from(writer));
    let run = finish_with_stdout_elsewhere(command);
    assert_eq!(run, (Some(0), String::new()));
}

#[test]
fn a_standard_output_that_is_full_is_a_failure() {
    let sandbox = Sandbox::new();
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    let mut command = sandbox.command(&["man", "backup"]);
    command.stdout(Stdio::from(full));
    let (status, stderr) = finish_with_stdout_elsewhere(command);
    assert_eq!(status, Some(1));
    assert!(stderr.starts_with("lifeboat: cannot write to standard output"), "{stderr}");
}

fn finish_with_stdout_elsewhere(mut command: std::process::Command) -> (Option<i32>, String) {
    let output = command.stderr(Stdio::piped()).spawn().unwrap().wait_with_output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn manual_pages_are_found_by_the_names_of_commands() {
    let sandbox = Sandbox::new();
    for (words, title) in [
        (&["man"][..], ".TH \"LIFEBOAT\" \"1\""),
        (&["man", "backup"], ".TH \"LIFEBOAT-BACKUP\" \"1\""),
        (&["man", "key", "add"], ".TH \"LIFEBOAT-KEY-ADD\" \"1\""),
        (&["man", "lifeboat.toml"], ".TH \"LIFEBOAT.TOML\" \"5\""),
        (&["man", "runbook"], ".TH \"LIFEBOAT-RUNBOOK\" \"1\""),
        (&["man", "runbook-file"], ".TH \"LIFEBOAT-RUNBOOK-FILE\" \"5\""),
    ] {
        let run = sandbox.run(&[words, &["--roff"]].concat());
        assert_eq!(run.status, Some(0));
        assert!(run.stdout.lines().any(|line| line.starts_with(title)), "{words:?}\n{}", run.stdout);
    }
    let run = sandbox.run(&["man", "bakup"]);
    assert_eq!(run.status, Some(2));
    assert!(run.stderr.ends_with("did you mean `backup`?\n"), "nothing but the suggestion: {run:?}");
    let run = sandbox.run(&["man", "--directory", "pages"]);
    assert_eq!(run.status, Some(0));
    assert!(sandbox.path("pages/man5/lifeboat.toml.5").exists());
    // If two pages had the same name, the second could not be opened.
    let mut names = BTreeSet::new();
    for page in crate::world::files_below(&sandbox.path("pages")) {
        assert!(names.insert(page.file_stem().unwrap().to_owned()), "{page:?}");
    }
    let script = sandbox.run(&["man", "restore.py"]);
    assert!(script.status == Some(0) && script.stdout.contains("import "), "{script:?}");
}

#[test]
fn colours_appear_only_where_they_are_wanted() {
    let sandbox = Sandbox::new();
    std::fs::write(sandbox.path("c.toml"), "a = 1").unwrap();
    let check = ["config", "check", "--config", "c.toml"];
    assert!(!sandbox.run(&check).stdout.contains('\x1b'));
    let always = [&check[..], &["--color", "always"]].concat();
    assert!(sandbox.run(&always).stdout.contains('\x1b'));
    let mut command = sandbox.command(&always);
    command.env("NO_COLOR", "1");
    assert!(finish(command).stdout.contains('\x1b'), "a flag beats its variable");
}

#[test]
fn addresses_of_other_tools_are_not_treated_as_directories() {
    let sandbox = Sandbox::new();
    for address in [
        "sftp:host",
        "user@host:/srv/repo",
        "s3:https://s3.example.com/bucket",
        "s3:bucket/x",
        "S3://bucket/x",
        "b2:bucket:path",
        "rest:http://host:8000/",
        "rclone:path",
        "gs:bucket:/",
        "azure:c:/",
        "a:b",
    ] {
        let run = sandbox.run(&["init", "--repo", address]);
        assert_eq!(run.status, Some(2), "{address}: {run:?}");
        assert_eq!(std::fs::read_dir(sandbox.home.path()).unwrap().count(), 0, "{address} was made");
    }
}

/// Runs `init` in the sandbox without prompts.
fn init(sandbox: &Sandbox, repo: &str) -> crate::program::Run {
    let mut command = sandbox.command(&["init", "--repo", repo]);
    command.env("LIFEBOAT_PASSPHRASE", "a passphrase of the tests");
    finish(command)
}

#[test]
fn init_requires_an_empty_directory_and_an_explicit_path_for_a_name_with_a_colon() {
    let sandbox = Sandbox::new();
    std::fs::create_dir_all(sandbox.path("photos/2026")).unwrap();
    let run = init(&sandbox, "photos");
    assert!(run.status == Some(2) && run.stderr.contains("it contains 2026\nhint: "), "{run:?}");
    assert!(run.stderr.contains("photos/lifeboat"), "{run:?}");
    for repo in ["./a:b", "photos/2026", "~/at home"] {
        let run = init(&sandbox, repo);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    assert!(sandbox.path("a:b/config").exists() && sandbox.path("at home/config").exists());
    let again = init(&sandbox, "./a:b");
    assert!(again.status == Some(1) && again.stderr.contains("already"), "{again:?}");
}

#[test]
fn a_failure_keeps_its_exit_status_if_the_output_pipe_is_closed() {
    let sandbox = Sandbox::new();
    std::fs::write(sandbox.path("c.toml"), "a = 1").unwrap();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = sandbox.command(&["config", "check", "--config", "c.toml"]);
    command.stdout(Stdio::from(writer));
    assert_eq!(finish_with_stdout_elsewhere(command), (Some(2), String::new()));
}

#[test]
fn help_shows_a_commands_own_options_and_points_to_the_rest() {
    let sandbox = Sandbox::new();
    let own = sandbox.run(&["backup", "--help"]).stdout;
    assert!(own.contains("--exclude-caches") && !own.contains("--limit-upload"), "{own}");
    assert!(own.contains("lifeboat help options"), "{own}");
    assert_eq!(sandbox.run(&["help", "backup"]).stdout, own);
    assert!(sandbox.run(&["help", "key", "add"]).stdout.contains("Usage: lifeboat key add"));
    let shared = sandbox.run(&["help", "options"]).stdout;
    assert!(shared.contains("--limit-upload") && shared.contains("Print more detail"), "{shared}");
    let run = sandbox.run(&["help", "bakup"]);
    assert!(run.status == Some(2) && run.stderr.contains("did you mean `backup`?"), "{run:?}");
}

#[test]
fn every_command_is_listed_under_one_of_a_few_headings() {
    let sandbox = Sandbox::new();
    let root = <lifeboat::cli::args::Cli as clap::CommandFactory>::command();
    let visible: Vec<&str> =
        root.get_subcommands().filter(|one| !one.is_hide_set()).map(|one| one.get_name()).collect();
    for word in ["--help", "-h", "help"] {
        let help = sandbox.run(&[word]).stdout;
        let lists = help.split("\n\n").skip_while(|part| !part.starts_with("Usage:")).skip(1);
        let lists: Vec<&str> = lists.take_while(|part| !part.starts_with("Options:")).collect();
        assert!((5..=6).contains(&lists.len()), "{help}");
        assert!(lists.iter().all(|list| list.lines().next().unwrap().ends_with(':')), "{help}");
        let rows = lists.iter().flat_map(|list| list.lines()).filter_map(|line| line.strip_prefix("  "));
        let listed: Vec<&str> =
            rows.filter_map(|row| row.split(' ').next()).filter(|name| !name.is_empty()).collect();
        assert_eq!(listed, visible, "{help}");
        assert!(help.contains("\n  lifeboat setup\n") && help.contains("\n  lifeboat rescue "), "{help}");
    }
}

#[test]
fn commands_of_other_tools_get_a_pointer_to_ours() {
    let sandbox = Sandbox::new();
    for (words, ours) in [
        (&["umount", "/mnt"][..], "`lifeboat mount`"),
        (&["-r", "/backup", "unlock"], "no locks"),
        (&["tag", "--add", "x"], "`lifeboat rewrite "),
        (&["list", "snapshots"], "`lifeboat snapshots`"),
        (&["repair", "snapshots"], "`lifeboat repair --snapshots`"),
        (&["help", "rebuild-index"], "`lifeboat repair`"),
    ] {
        let run = sandbox.run(words);
        assert!(run.status == Some(2) && run.stderr.contains(ours), "{words:?} {run:?}");
        assert!(!run.stderr.contains("similar"), "{run:?}");
    }
    let run = sandbox.run(&["plan", "umount"]);
    assert!(run.status == Some(2) && !run.stderr.contains("Ctrl-C"), "{run:?}");
}

#[test]
fn the_program_contains_the_specification_of_the_format() {
    assert_eq!(Sandbox::new().run(&["man", "format"]).stdout, include_str!("../../docs/FORMAT.md"));
}

#[test]
fn a_service_without_a_home_directory_uses_the_directories_of_its_unit() {
    let sandbox = Sandbox::new();
    let service = |words: &[&str]| {
        let mut command = sandbox.command(words);
        command.env_remove("HOME").env("LIFEBOAT_PASSPHRASE", "a passphrase of the tests");
        for (variable, name) in
            [("CACHE_DIRECTORY", "cache"), ("STATE_DIRECTORY", "state"), ("CONFIGURATION_DIRECTORY", "etc")]
        {
            command.env(variable, sandbox.path(name));
        }
        finish(command)
    };
    std::fs::create_dir(sandbox.path("etc")).unwrap();
    std::fs::write(sandbox.path("etc/lifeboat.toml"), "[repository.main]\nurl = '../repo'\n").unwrap();
    for words in [&["init"][..], &["backup", "./etc"]] {
        let run = service(words);
        assert_eq!(run.status, Some(0), "{run:?}");
    }
    assert!(sandbox.path("repo/config").exists());
    assert!(sandbox.path("state/known").exists() && sandbox.path("cache").exists());
}
