#!/usr/bin/env python3
"""Tries .ci/select-tests on a small history."""

import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRAM = Path(__file__).resolve().with_name("select-tests")
TESTS = [f"{module}::{case}" for module in ["base", "disks", "disks_full", "mail", "mount"] for case in "abcd"]
RULES = """
core = ["base::a"]
last_commits = 2
changed_seconds = 40
share_seconds = 40
subjects = { "src/notify" = ["mail"] }
"""


class Selection(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init")
        self.write("tests/system.toml", RULES)
        self.write("tests/system-times.txt", "".join(f"10 {test}\n" for test in TESTS))
        for path in ["src/notify.rs", "src/other.rs", "src/other.rs"]:
            self.commit(path)

    def git(self, *words):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        subprocess.run(["git", *identity, *words], cwd=self.top, check=True, capture_output=True)

    def write(self, path, text="more\n"):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        with (self.top / path).open("a") as file:
            file.write(text)

    def commit(self, path):
        self.write(path)
        self.git("add", ".")
        self.git("commit", "--message", path)

    def ask(self, command, text="", place="."):
        run = subprocess.run([PROGRAM, command], cwd=self.top / place, input=text, capture_output=True, text=True, check=True)
        return run.stdout.split()

    def chosen(self, tests=TESTS, place="."):
        return set(self.ask("among", "".join(f"{test}: test\n" for test in tests), place))

    def test_a_clone_repeats_the_run_before_the_commit_whatever_else_changes(self):
        self.write("src/notify.rs")
        before = (self.ask("seed"), self.chosen())
        self.commit("src/notify.rs")
        self.commit("docs/guide.md")
        self.git("clone", ".", "clone")
        self.assertEqual((self.ask("seed", place="clone"), self.chosen(place="clone")), before)

    def test_the_shares_of_successive_commits_cover_all_and_each_run_has_the_core(self):
        runs = []
        for _ in range(5):
            self.commit("src/other.rs")
            runs.append(self.chosen())
        self.assertEqual(set.union(*runs), set(TESTS))
        self.assertEqual(set.intersection(*runs), {"base::a"})
        self.assertEqual(max(map(len, runs)), 5)

    def test_a_changed_subject_runs_until_it_is_no_longer_among_the_last_commits(self):
        for path, module in [("src/notify.rs", "mail"), ("tests/suite/disks.rs", "disks"), ("tests/mount/run", "mount")]:
            tests = {f"{module}::{case}" for case in "abcd"}
            for changed, runs in [(path, True), ("src/other.rs", True), ("src/other.rs", False)]:
                self.commit(changed)
                self.assertEqual(tests <= self.chosen(), runs, (path, changed))

    def test_many_changed_subjects_divide_the_time(self):
        for module in ["disks", "disks_full", "mail", "mount"]:
            self.write(f"tests/suite/{module}.rs")
        chosen = self.chosen()
        self.assertLessEqual(len(chosen), 9)
        self.assertEqual(len({test.partition("::")[0] for test in chosen}), 5)

    def test_new_tests_come_first_in_their_file_and_their_times_are_recorded(self):
        new = ["mount::x", "mount::y", "mount::z"]
        for _ in range(3):
            self.commit("tests/suite/mount.rs")
            self.assertLessEqual(set(new), self.chosen(TESTS + new))
        self.ask("record", "test unit::a ... ok <1.0s>\n== system tests\n" + "".join(f"test {it} ... ok <9.6s>\n" for it in new))
        self.assertEqual((self.top / "tests/system-times.txt").read_text().splitlines()[1:], [f"10 {it}" for it in TESTS + new])

    def test_a_rule_that_names_no_test_is_an_error(self):
        with self.assertRaises(subprocess.CalledProcessError) as failure:
            self.chosen([test for test in TESTS if not test.startswith("mail")])
        self.assertIn("does not exist: mail", failure.exception.stderr)


if __name__ == "__main__":
    unittest.main()
