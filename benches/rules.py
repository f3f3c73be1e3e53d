#!/usr/bin/env python3
"""Takes out each rule that guards a deletion or an overwrite, and expects a test to fail.

The rules are in rules.toml. All are built into one copy of the source, each behind a switch, so there is one build.
A failure counts only if the same test passes with the rule. Needs root, as .ci/system does.
"""

import argparse
import fcntl
import os
import re
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

TOP = Path(__file__).resolve().parent.parent
# The copy and the build of .ci/run, so that only the changed code is compiled.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "lifeboat-ci"
TREE = CACHE / "tree"
# A file, because the tests clear the program's environment.
SWITCH = TREE / "without"
FUNCTION = f"""
pub fn without(rule: &str) -> bool {{
    static RULE: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    RULE.get_or_init(|| std::fs::read_to_string("{SWITCH}").unwrap_or_default()) == rule
}}
"""


@dataclass
class Rule:
    name: str
    file: str
    tests: str
    code: str = ""
    becomes: str = ""
    function: str = ""
    returns: str = ""
    system: bool = False

    def insert_switch(self) -> None:
        engine = "crate" if self.file.startswith("engine/") else "engine"
        path, switch = TREE / "src" / self.file, f'{engine}::base::without("{self.name}")'
        if self.function:
            pattern, new = rf"fn {self.function}\b[^{{]*\{{", rf"\g<0> if {switch} {{ return {self.returns}; }}"
        else:
            pattern, new = re.escape(self.code), rf"(if {switch} {{ {self.becomes} }} else {{ \g<0> }})"
        text, count = re.subn(pattern, new, path.read_text(), count=1)
        if not count:
            sys.exit(f"{self.name}: {self.file} no longer has that code")
        path.write_text(text)

    def results(self, tests: list[str], is_out: bool) -> dict[str, str]:
        SWITCH.write_text(self.name if is_out else "")
        command = [".ci/system"] if self.system else ["cargo", "test", "--"]
        said = subprocess.run([*command, *tests], cwd=TREE, capture_output=True, text=True, check=False).stdout
        return dict(re.findall(r"^test (\S+) \.\.\. (ok|FAILED)", said, re.MULTILINE))

    def witness(self) -> str | None:
        """A test that fails without the rule, and passes with it."""
        for tests in self.tests.split():
            for test, result in self.results([tests], is_out=True).items():
                if result == "FAILED" and self.results(["--exact", test], is_out=False) == {test: "ok"}:
                    return test
        return None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="only these rules")
    names = parser.parse_args().names
    rules = [Rule(name, **keys) for name, keys in tomllib.loads((TOP / "benches/rules.toml").read_text()).items()]
    if unknown := set(names) - {rule.name for rule in rules}:
        parser.error(f"no such rule: {', '.join(unknown)}")
    os.environ["CARGO_TARGET_DIR"] = str(CACHE / "target")
    TREE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["rsync", "-rlpc", "--delete", "--exclude=/target", f"{TOP}/", TREE], check=True)
        with (TREE / "src/engine/base/mod.rs").open("a") as file:
            file.write(FUNCTION)
        for rule in rules:
            rule.insert_switch()
        built = subprocess.run(["cargo", "test", "--no-run"], cwd=TREE, capture_output=True, text=True, check=False)
        if built.returncode != 0:
            sys.exit(built.stderr)
        missed = 0
        for rule in rules:
            if not names or rule.name in names:
                witness = rule.witness()
                missed += witness is None
                print(f"{rule.name}: {witness or 'NO TEST FAILS'}", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
