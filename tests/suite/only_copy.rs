//! Without consent, no command destroys the only copy of anything, and nobody gains access.
//!
//! `classes` requires a case for each command and kind of step that changes files, rows or snapshots. The cases are in
//! the TOML files of `only_copy/`. Each runs in a generated `scene`, and so does each command that its `hints` print. The
//! `oracle` compares the scene before and after every one of them.
//!
//! `LIFEBOAT_TEST_CASE` selects the cases whose name contains it, and `LIFEBOAT_TEST_PROGRAM` names another program to test.

mod cases;
mod classes;
mod hints;
mod oracle;
mod scene;

use std::collections::{BTreeSet, VecDeque};

use self::cases::{Case, CaseFile};
use self::classes::Classes;
use self::oracle::{Consent, Inventory};
use self::scene::{Keyboard, Scene};
use crate::databases::{MARIADB_PROGRAMS, PG_PROGRAMS, mariadb_new, pg_new};
use crate::rng::Dice;
use crate::skip::{are_there, has_root, has_script};
use crate::soak;

/// The hints of a hinted command are followed too, as from `runbook run` over `approve` to `resume`.
const HINT_DEPTH_MAX: usize = 2;

/// Runs the cases of one file in one scene.
struct Player<'a> {
    scene: Scene,
    file: &'a CaseFile,
    classes: Classes,
    dice: Dice,
    /// The hinted commands that only read, and have run once.
    tried: BTreeSet<Vec<String>>,
}

impl Player<'_> {
    /// Runs `case` after the edit `edit`, and then its hints. Returns what went wrong.
    fn play(&mut self, case: &Case, edit: Option<&str>, keyboard: Keyboard) -> Result<(), String> {
        self.scene.reset();
        self.scene.prepare(&self.file.prepare, case)?;
        if let (Some(edit), Some(target)) = (edit, &case.edited) {
            self.scene.edit(target, &self.file.edits[edit], &mut self.dice)?;
        }
        let typed = case.words(&self.scene.root());
        let mut consent = Consent { named: case.gives_up.clone(), ..Consent::default() };
        let mut before = Inventory::take(&self.scene, &self.file.observe)?;
        let mut seen = BTreeSet::from([typed.clone()]);
        let mut pending = VecDeque::from([(typed.clone(), 0)]);
        let mut transcript = String::new();
        while let Some((words, depth)) = pending.pop_front() {
            consent.is_given |= hints::adds_consent(&words, &typed);
            let run = self.scene.run(&words, keyboard);
            let output = format!("{}{}", run.stdout, run.stderr);
            transcript += &format!("$ lifeboat {}\n{output}[{:?}]\n", words.join(" "), run.status);

            let after = Inventory::take(&self.scene, &self.file.observe);
            let after = after.map_err(|error| format!("{error}\n{transcript}"))?;
            let mut faults = after.faults_since(&before, &consent);
            let is_expected = |status| match depth {
                0 => case.may_exit_with(status, edit),
                _ => !scene::ABNORMAL_STATUSES.contains(&status),
            };
            if !run.status.is_some_and(is_expected) {
                faults.push("the exit status is unexpected".to_owned());
            }
            if !faults.is_empty() {
                return Err(format!("{}\n{transcript}", faults.join("\n")));
            }
            before = after;

            let (hinted, prose) = hints::split(&output);
            consent.messages += &prose;
            let confine = |hint| self.classes.confine(hint, &self.scene.root());
            let extended = hints::options(&prose).into_iter().filter_map(|option| {
                (1..=2).find_map(|count| confine([&words[..], &option[..count]].concat()))
            });
            let hinted = Vec::from_iter(hinted.into_iter().filter_map(&confine).chain(extended));
            for hint in hinted.into_iter().filter(|_| depth < HINT_DEPTH_MAX) {
                let earlier = if self.classes.only_reads(&hint) { &mut self.tried } else { &mut seen };
                if earlier.insert(hint.clone()) {
                    pending.push_back((hint, depth + 1));
                }
            }
        }
        Ok(())
    }
}

fn play_file(name: &str, keyboards: &[Keyboard], variables: &[(&str, String)]) {
    let file = CaseFile::read(name);
    let scene = Scene::create(&file.setup, variables);
    let (classes, dice) = (Classes::read(), Dice::new(soak::seed()));
    let mut player = Player { scene, file: &file, classes, dice, tried: BTreeSet::new() };
    let wanted = std::env::var("LIFEBOAT_TEST_CASE").unwrap_or_default();
    let mut failures = Vec::new();
    for case in &file.cases {
        let edits = match case.edited {
            Some(_) => soak::sample(file.edits.keys(), case.every).map(|edit| Some(edit.as_str())).collect(),
            None => vec![None],
        };
        for edit in edits {
            let keyboard = keyboards[player.dice.roll(keyboards.len() as u64) as usize];
            let name = format!("{} [{}]", case.name(), edit.unwrap_or("no edit"));
            if name.contains(&wanted)
                && let Err(why) = player.play(case, edit, keyboard)
            {
                failures.push(format!("=== {name}, {keyboard:?}\n{why}"));
            }
        }
    }
    assert!(failures.is_empty(), "{} cases failed:\n{}", failures.len(), failures.join("\n"));
}

const NO_TERMINAL: &[Keyboard] = &[Keyboard::Absent];
const TERMINAL: &[Keyboard] = &[Keyboard::Answers(""), Keyboard::Answers("n")];

#[test]
fn a_script_loses_no_file() {
    play_file("files", NO_TERMINAL, &[]);
}

#[test]
fn a_script_loses_nothing_to_an_output_file() {
    play_file("outputs", NO_TERMINAL, &[]);
}

#[test]
fn a_script_loses_no_snapshot() {
    play_file("snapshots", NO_TERMINAL, &[]);
}

#[test]
#[ignore = "system"]
fn a_person_who_does_not_say_yes_loses_no_file() {
    if has_script() {
        play_file("files", TERMINAL, &[]);
    }
}

#[test]
#[ignore = "system"]
fn a_person_who_does_not_say_yes_loses_no_snapshot_and_nothing_to_an_output_file() {
    if has_script() {
        play_file("snapshots", TERMINAL, &[]);
        play_file("outputs", TERMINAL, &[]);
    }
}

#[test]
#[ignore = "system"]
fn no_row_is_lost_and_no_login_comes_back() {
    if !(has_root() && has_script() && are_there(&[MARIADB_PROGRAMS, PG_PROGRAMS, &["sqlite3"]].concat())) {
        return;
    }
    for keyboards in [NO_TERMINAL, TERMINAL] {
        let dir = tempfile::tempdir().unwrap();
        let servers =
            [("MARIADB", mariadb_new(&dir.path().join("m"))), ("POSTGRES", pg_new(&dir.path().join("p")))];
        let variables = servers.each_ref().map(|(name, server)| (*name, server.dir.display().to_string()));
        play_file("databases", keyboards, &variables);
    }
}
