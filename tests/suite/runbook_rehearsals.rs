//! What `runbook run --mode drill` does to the machine, and what requests look like to their server.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use serde_json::json;

use crate::notify::Hook;
use crate::program::finish;
use crate::runbook::Site;
use crate::world::{assert_same, files_below, this_machine, wait_for};

const COMMAND: &str = "[[step]]\nid = 'wipe'\nkind = 'command'\nscript = 'echo wipe >> \"$EFFECTS\"'\n";
const APPROVAL: &str = "[[step]]\nid = 'go'\nkind = 'approval'\nquestion = 'Go on?'\ntimeout = '1h'\n";
const DRILL: [&str; 6] = ["runbook", "run", "it", "--mode", "drill", "--no-wait"];

/// A site whose runbook restores `source` into `new`, waits for an approval, and then compares the files.
fn restoring_site() -> Site {
    let site = Site::new();
    site.ok(&["backup", "home"]);
    let (source, new) = (site.path("source"), site.path("new"));
    let steps = format!(
        "[[step]]\nid = 'fetch'\nkind = 'restore'\nsnapshot = 'latest'\npath = {source:?}\ntarget = {new:?}\n{APPROVAL}\
         [[step]]\nid = 'compare'\nkind = 'check'\nrun = ['diff', '-rq', '--no-dereference', {source:?}, '{{{{ steps.fetch.target }}}}']\n\
         {COMMAND}"
    );
    site.write_schema(2, "it", &steps);
    site
}

#[test]
fn restored_files_stay_for_the_later_steps_and_no_longer() {
    let site = restoring_site();
    assert_eq!(site.run(&DRILL).status, Some(13));
    assert_same(&site.path("source"), &site.path("new"));
    site.ok(&["runbook", "approve"]);
    assert!(site.ok(&["runbook", "resume"]).stderr.contains("not tested: wipe"));
    assert!(!site.path("new").exists() && site.effects().is_empty());
    assert_eq!(site.json(&["runbook", "report", "latest", "--json"])["skipped"], json!(["wipe"]));

    assert_eq!(site.run(&DRILL).status, Some(13));
    site.ok(&["runbook", "abort", "latest", "--reason", "enough"]);
    assert!(!site.path("new").exists());
}

#[test]
fn a_target_with_files_is_left_alone_and_the_checks_look_at_the_sandbox() {
    let site = restoring_site();
    fs::create_dir(site.path("new")).unwrap();
    fs::write(site.path("new/live"), "live").unwrap();
    assert_eq!(site.run(&DRILL).status, Some(13));
    site.ok(&["runbook", "approve"]);
    site.ok(&["runbook", "resume"]);
    assert_eq!(files_below(&site.path("new")).len(), 1);
    let report = site.json(&["runbook", "report", "latest", "--json"]);
    assert_eq!(report["steps"][2]["state"], "done", "{report}");
    assert!(!fs::exists(report["steps"][0]["target"].as_str().unwrap()).unwrap(), "{report}");
}

#[test]
fn what_a_program_saves_or_changes_during_a_drill_survives_its_later_steps_and_its_end() {
    for is_target_occupied in [false, true] {
        let site = Site::new();
        let (source, new) = (site.path("source"), site.path("new"));
        fs::create_dir(source.join("shop")).unwrap();
        for name in ["page", "same-time", "untouched"] {
            fs::write(source.join("shop").join(name), "saved").unwrap();
        }
        site.ok(&["backup", "home"]);
        if is_target_occupied {
            fs::create_dir(&new).and_then(|()| fs::write(new.join("live"), "live")).unwrap();
        }
        let restore = |id: &str| {
            format!(
                "[[step]]\nid = '{id}'\nkind = 'restore'\npath = {source:?}\ntarget = {new:?}\ndelete = true\n\
                 overwrite = 'always'\n"
            )
        };
        let program = "[[step]]\nid = 'program'\nkind = 'check'\ndirectory = '{{ steps.first.target }}/shop'\n\
             script = 'sleep 0.05; cp -p page upload; echo edit > page; printf other > same-time; touch -r \"$REF\" same-time'\n";
        let reference = format!("environment = {{ REF = {:?} }}\n", source.join("shop/same-time"));
        site.write_schema(2, "it", &[&restore("first"), program, &reference, &restore("second")].concat());
        let drill = site.ok(&DRILL);
        let target = std::path::PathBuf::from(site.state().unwrap().steps["first"].target.clone().unwrap());
        let read = |name: &str| fs::read_to_string(target.join("shop").join(name)).unwrap_or_default();
        assert_eq!(["page", "same-time", "upload"].map(read), ["edit\n", "other", "saved"], "{drill:?}");
        let counts = ["", "shop"].map(|dir| fs::read_dir(target.join(dir)).unwrap().count());
        assert!(counts == [1, 3] && drill.stderr.contains("is left in"), "{counts:?} {drill:?}");
        fs::remove_dir_all(target).unwrap();
    }
}

#[test]
fn a_drill_does_not_open_the_files_of_a_private_folder() {
    for has_target in [false, true] {
        let site = Site::new();
        let (folder, new) = (site.path("source/home/letters"), site.path("new"));
        let set_mode =
            |path: &str, mode| fs::set_permissions(site.path(path), fs::Permissions::from_mode(mode));
        fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join("letter"), "private")).unwrap();
        set_mode("source/home", 0o700).and_then(|()| set_mode("", 0o755)).unwrap();
        site.ok(&["backup", "home"]);
        if has_target {
            fs::create_dir(&new).and_then(|()| set_mode("new", 0o755)).unwrap();
        }
        let restore = format!("[[step]]\nid = 'a'\nkind = 'restore'\npath = {folder:?}\ntarget = {new:?}\n");
        site.write_schema(2, "it", &(restore + APPROVAL));
        assert_eq!(site.run(&DRILL).status, Some(13));
        let letter = new.join("letter");
        let mode = |path: &std::path::Path| fs::metadata(path).unwrap().permissions().mode();
        assert!(
            mode(&letter) & 0o004 == 0 || new.ancestors().any(|dir| mode(dir) & 0o001 == 0),
            "{has_target}"
        );
        site.ok(&["runbook", "abort", "latest", "--reason", "seen"]);
    }
}

#[test]
fn a_real_restore_into_the_target_of_a_forgotten_drill_survives_its_end() {
    for case in ["edited", "restored", "one file in place"] {
        let site = restoring_site();
        // A restore finds nothing to change in these.
        fs::remove_dir_all(site.path("source")).unwrap();
        fs::create_dir(site.path("source")).unwrap();
        fs::write(site.path("source/page"), "page").unwrap();
        site.ok(&["backup", "home"]);
        let (source, mut target) = (format!("latest:{}", site.path("source").display()), site.path("new"));
        if case == "one file in place" {
            let runbook = site.path("etc/runbooks/it.toml");
            let text = fs::read_to_string(&runbook).unwrap().replace("/new\"", "/source\"");
            fs::write(runbook, text).and_then(|()| fs::remove_dir_all(site.path("source"))).unwrap();
            target = site.path("source");
        }
        assert_eq!(site.run(&DRILL).status, Some(13));
        let mut restore = match case {
            "one file in place" => site.command(&["restore", &format!("{source}/page"), "--in-place"]),
            _ => site.command(&["restore", &source, "--target", "new"]),
        };
        restore.env("LIFEBOAT_STATE_DIR", site.path("another user"));
        match case {
            "edited" => fs::write(target.join("page"), "edited").unwrap(),
            _ => assert_eq!(finish(restore).status, Some(0)),
        }
        let aborted = site.ok(&["runbook", "abort", "latest", "--reason", "it is real now"]);
        assert!(aborted.stderr.contains("is left in") && target.join("page").exists(), "{case}: {aborted:?}");
    }
}

#[test]
fn a_real_restore_during_a_slow_step_of_a_drill_is_neither_overwritten_nor_removed() {
    for place in ["at", "below", "above", "beside"] {
        let site = Site::new();
        let (source, new) = (site.path("source"), site.path("out/source"));
        let (started, may_end) = (site.path("started"), site.path("may end"));
        let restore = |id: &str| {
            format!(
                "[[step]]\nid = '{id}'\nkind = 'restore'\npath = {source:?}\ntarget = {new:?}\ndelete = true\n"
            )
        };
        let script = format!("touch {started:?}; until test -e {may_end:?}; do sleep 0.05; done");
        let check = format!("[[step]]\nid = 'slow'\nkind = 'check'\nrun = ['sh', '-c', '{script}']\n");
        site.write_schema(2, "it", &[restore("first"), check, restore("second")].concat());
        fs::write(source.join("real"), "real").unwrap();
        let real = site.json(&["backup", "home", "--json"]);
        fs::remove_file(source.join("real")).unwrap();
        site.ok(&["backup", "home"]);
        let drill = site.spawn(&DRILL);
        wait_for("the check", Duration::from_secs(120), || started.exists());
        let (from, target, file) = match place {
            "at" => (source.clone(), "out/source", "out/source/real"),
            "below" => (source.clone(), "out/source/in/it", "out/source/in/it/real"),
            "above" => (site.path(""), "out", "out/source/real"),
            _ => (source.clone(), "out/other", "out/other/real"),
        };
        let from = format!("{}:{}", real["snapshot"].as_str().unwrap(), from.display());
        let mut restore = site.command(&["restore", &from, "--target", target]);
        restore.env("LIFEBOAT_STATE_DIR", site.path("another user"));
        let restored = finish(restore);
        fs::write(may_end, "").unwrap();
        let drilled = drill.wait_with_output().unwrap();
        assert!(restored.status == Some(0) && drilled.status.success(), "{restored:?} {drilled:?}");
        assert!(site.path(file).exists(), "{place}: {drilled:?}");
        assert_eq!(new.exists(), place != "beside", "{place}: {drilled:?}");
    }
}

#[test]
fn a_run_that_restores_a_snapshot_tagged_damaged_is_partial() {
    let site = Site::new();
    let step = format!("[[step]]\nid = 'a'\nkind = 'restore'\ntarget = {:?}\n", site.path("new"));
    site.write_schema(2, "it", &step);
    site.ok(&["backup", "home", "--tag", "damaged"]);
    let run = site.run(&DRILL[..3]);
    assert!(run.status == Some(3) && run.stderr.contains("tagged `damaged`"), "{run:?}");
}

#[test]
fn a_script_stops_at_a_failed_command_only_in_schema_2() {
    let site = Site::new();
    for (schema, status) in [(1, 0), (2, 1)] {
        site.write_schema(schema, "it", "[[step]]\nid = 'a'\nkind = 'command'\nscript = 'false; true'\n");
        assert_eq!(site.run(&DRILL[..3]).status, Some(status));
    }
    let pipeline = "[[step]]\nid = 'a'\nkind = 'command'\nscript = 'false | cat'\n";
    site.write_schema(2, "sh", &format!("{pipeline}shell = '/bin/sh'\n"));
    assert!(site.ok(&["runbook", "lint", "sh"]).stdout.contains("pipefail"));
    for (schema, status) in [(1, 0), (2, 1)] {
        site.write_schema(schema, "pipeline", pipeline);
        assert_eq!(site.run(&["runbook", "run", "pipeline"]).status, Some(status));
    }
}

#[test]
#[ignore = "system"]
fn the_starter_restores_a_sqlite_file_but_not_from_the_damaged_state_that_it_has_kept() {
    if !crate::skip::are_there(&["sqlite3"]) {
        return;
    }
    let site = Site::new();
    let sql =
        |text: &str| finish(site.world.sandbox.command_of("sqlite3".as_ref(), &["app.db", text])).stdout;
    sql("CREATE TABLE t AS SELECT 1 AS n");
    let job = format!(
        "[job.db]\ndatabase = [{{ name = 'app', engine = 'sqlite', path = {:?} }}]\n",
        site.path("app.db")
    );
    let config = site.path("etc/lifeboat.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap() + &job).unwrap();
    site.ok(&["runbook", "init"]);
    let sound = site.json(&["backup", "db", "--json"]);
    sql("DELETE FROM t");
    site.ok(&["backup", "db", "--tag", "damaged"]);
    let rescue = site.run(&["rescue", "db", "--target", "out", "--confirm", &this_machine()]);
    assert!(rescue.status == Some(3) && rescue.stdout.contains("tagged `damaged`"), "{rescue:?}");
    for (snapshot, status, rows) in [("latest", 1, "0\n"), (sound["snapshot"].as_str().unwrap(), 0, "1\n")] {
        let line = format!(
            "runbook run database-corruption --another -I database=app -I job=db -I snapshot={snapshot}"
        );
        let mut child = site.spawn(&Vec::from_iter(line.split(' ')));
        let ended = (site.attend(&mut child), sql("SELECT count(*) FROM t"));
        assert_eq!(ended, (Some(status), rows.to_owned()), "{:?}", child.wait_with_output());
        site.run(&["runbook", "abort", "latest"]);
    }
}

#[test]
fn a_drill_of_schema_1_runs_only_the_commands_that_say_so() {
    let site = Site::new();
    site.write("it", &format!("{COMMAND}{}drill = 'run'\n", COMMAND.replace("wipe", "look")));
    assert!(site.ok(&DRILL).stderr.contains("not tested: wipe"));
    assert_eq!(site.effects(), ["look"]);
}

#[test]
fn schema_1_keeps_the_values_of_a_host_and_a_path_and_encodes_the_others() {
    let (site, hook) = (Site::new(), Hook::start());
    site.write(
        "it",
        "[inputs.base]\n[inputs.zone]\n[inputs.why]\n[variables]\napi = '{{ inputs.base }}/{{ inputs.zone }}?a=1'\n\
         [[step]]\nid = 'post'\nkind = 'http'\nmethod = 'POST'\nurl = '{{ vars.api }}&why={{ inputs.why }}'\n\
         body = '{\"why\": \"{{ inputs.why }}\"}'\n",
    );
    let base = format!("base={}", hook.url());
    let run = ["runbook", "run", "it", "-I", &base, "-I", "zone=eu/shop", "-I", "why=R&D#2 \"a\""];
    site.ok(&run);
    assert_eq!(hook.paths(), ["/in/eu/shop"]);
    let shown = site.ok(&[&run[..], &["--dry-run"]].concat()).stdout;
    assert!(shown.contains("/in/eu/shop?a=1&why=R%26D%232%20%22a%22"), "{shown}");
    assert_eq!(hook.seen(), [json!({"why": "R&D#2 \"a\""})]);
}

#[test]
fn inputs_arrive_unchanged_and_a_drill_posts_nothing() {
    let (site, hook) = (Site::new(), Hook::start());
    let steps = format!(
        "[inputs.team]\n[[step]]\nid = 'post'\nkind = 'http'\nmethod = 'POST'\nurl = '{}/{{{{ inputs.team }}}}'\n\
         body = '{{\"text\": \"for {{{{ inputs.team }}}}\"}}'\n",
        hook.url()
    );
    site.write_schema(2, "it", &steps);
    let input = ["--input", "team=R&D#2 \"a\""];
    site.ok(&[&DRILL[..], &input].concat());
    assert!(hook.paths().is_empty());
    site.ok(&[&DRILL[..3], &input].concat());
    assert_eq!(hook.paths(), ["/in/R%26D%232%20%22a%22"]);
    assert_eq!(hook.seen(), [json!({"text": "for R&D#2 \"a\""})]);
}
