//! A runbook passes on neither consent nor secrets that its author did not write.

use std::fs;

use crate::program::finish;
use crate::runbook::Site;

const RUN: [&str; 4] = ["runbook", "run", "it", "--no-wait"];
const RESUME: [&str; 3] = ["runbook", "resume", "--no-wait"];

/// A site whose runbook restores two saved files with a step of `kind`. Returns their paths at its target.
fn restoring_site(kind: &str, keys: &str) -> (Site, [std::path::PathBuf; 2]) {
    let site = Site::new();
    let (source, target) = (site.path("source"), site.path("new"));
    fs::remove_dir_all(&source).and_then(|()| fs::create_dir(&source)).unwrap();
    for name in ["report", "notes"] {
        fs::write(source.join(name), "saved").unwrap();
    }
    site.ok(&["backup", "home"]);
    site.write("it", &format!("[[step]]\nid = 'back'\nkind = '{kind}'\ntarget = {target:?}\n{keys}\n"));
    let dir = target.join(source.strip_prefix("/").unwrap());
    fs::create_dir_all(&dir).unwrap();
    (site, ["report", "notes"].map(|name| dir.join(name)))
}

#[test]
fn a_step_overwrites_unsaved_files_only_when_a_person_has_approved_their_list() {
    for (kind, keys) in [("restore", ""), ("restore", "delete = true"), ("rescue", "")] {
        let (site, files) = restoring_site(kind, keys);
        let contents = || files.each_ref().map(|file| fs::read_to_string(file).unwrap_or_default());
        fs::write(&files[0], "today's").unwrap();
        let waiting = site.run(&RUN);
        assert!(
            waiting.status == Some(13) && waiting.stderr.contains("source/report"),
            "{kind}: {waiting:?}"
        );
        assert_eq!(site.run(&RESUME).status, Some(13));
        site.ok(&["runbook", "approve", "--refuse"]);
        assert_eq!(site.run(&RESUME).status, Some(1));
        assert_eq!(site.run(&RESUME).status, Some(13), "a refused step asks again");
        assert_eq!(contents(), ["today's", ""]);

        site.ok(&["runbook", "approve"]);
        fs::write(&files[1], "written since").unwrap();
        let longer = site.run(&RESUME);
        assert!(longer.status == Some(13) && longer.stderr.contains("source/notes"), "{kind}: {longer:?}");
        assert_eq!(contents(), ["today's", "written since"]);

        site.ok(&["runbook", "approve", "--as", "ann"]);
        site.ok(&RESUME);
        assert_eq!(contents(), ["saved", "saved"]);
        assert_eq!(site.json(&["runbook", "report", "latest", "--json"])["steps"][0]["by"], "ann");
    }
}

#[test]
fn a_step_does_not_wait_if_it_has_a_key_of_consent_or_overwrites_nothing() {
    for (kind, keys, before, after) in [
        ("restore", "overwrite = 'if-changed'", Some("today's"), "saved"),
        ("restore", "overwrite = 'never'", Some("today's"), "today's"),
        ("restore", "", None, "saved"),
        ("rescue", "overwrite = true", Some("today's"), "saved"),
        ("rescue", "", None, "saved"),
    ] {
        let (site, [report, _]) = restoring_site(kind, keys);
        before.inspect(|text| fs::write(&report, text).unwrap());
        site.ok(&RUN);
        assert_eq!(fs::read_to_string(report).unwrap(), after, "{kind}: {keys}");
    }
}

/// The `variables` that a command with `keys` sees, when the run has all of them.
fn inherited(keys: &str, variables: &[&str]) -> Vec<String> {
    let site = Site::new();
    site.write(
        "it",
        &format!(
            "[secrets.token]\nvariable = 'TOKEN'\n[secrets.key]\nvariable = 'AWS_SESSION_TOKEN'\n\
             [[step]]\nid = 'env'\nkind = 'command'\nrun = ['env']\ndirectory = '/'\n{keys}\n"
        ),
    );
    let mut command = site.command(&RUN);
    command.envs(variables.iter().map(|name| (name, "hush")));
    let run = finish(command);
    assert_eq!(run.status, Some(0), "{run:?}");
    let output = site.state().unwrap().steps["env"].output.as_str().unwrap().to_owned();
    let names = output.lines().filter_map(|line| line.split_once('=')).map(|(name, _)| name);
    names.filter(|name| variables.contains(name)).map(str::to_owned).collect()
}

#[test]
fn a_program_gets_only_the_credentials_that_its_step_names() {
    let secrets =
        ["LIFEBOAT_PASSPHRASE", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "RCLONE_CONFIG_NAS_PASS"];
    let named = "environment = { AWS_SESSION_TOKEN = { secret = 'key' } }";
    assert_eq!(inherited(named, &secrets), ["AWS_SESSION_TOKEN"]);
    assert_eq!(inherited("", &["AWS_SHARED_CREDENTIALS_FILE"]), ["AWS_SHARED_CREDENTIALS_FILE"]);
}

#[test]
fn a_script_can_still_run_lifeboat_with_a_key_file() {
    let site = Site::new();
    let program = env!("CARGO_BIN_EXE_lifeboat");
    site.write("it", &format!("[[step]]\nid = 'a'\nkind = 'command'\nrun = [{program:?}, 'snapshots']\n"));
    site.ok(&RUN);
}

#[test]
#[ignore = "system"]
fn another_account_learns_neither_secrets_nor_where_they_are() {
    if crate::skip::has_root() {
        let variables = ["AWS_SECRET_ACCESS_KEY", "AWS_SHARED_CREDENTIALS_FILE", "TOKEN", "HARMLESS"];
        assert_eq!(inherited("user = '65534'", &variables), ["HARMLESS"]);
    }
}
