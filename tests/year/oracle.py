"""Plays one event at a time, and judges it by what the receiver shows and what `status` lists.

A day lasts until the next noon at which the machine is on. A harm must be told within a day, except that:
- missing backups get a day from the end of the rpo;
- a lost pack shows by the next scheduled check;
- a bad sector shows when it is read. The scheduled checks take months to read everything, so a check is typed.
"""

import json
import re
import shlex
import shutil
import socket
import sys

import files
from events import CONFIG, DESTRUCTIVE, FAULTS, HARMLESS, OVERLAPS, REPO
from files import HOME
from machine import BACKUP, CHECK, DAY, seconds

NEED_JUDGEMENT = ("mass-change", "disk-failing")


def brief(texts):
    return " | ".join(dict.fromkeys(" ".join(text.split())[:220] for text in texts))


def describe(problems):
    return brief("{kind} of {about}: {text} ({command})".format(**problem) for problem in problems)


class Oracle:
    def __init__(self, m, receiver, may_neglect):
        self.m, self.receiver, self.may_neglect = m, receiver, may_neglect
        self.name, self.harmless, self.harms = "setup", [], []
        self.violations = self.alarmed = self.told = self.resolved = 0
        # Problems that an earlier event was blamed for. They count neither for nor against later events.
        self.stale = set()

    def expect(self, holds, complaint):
        if not holds:
            self.violations += 1
            self.m.say(f"FAIL {self.name}: {complaint}")
        return bool(holds)

    def set_up(self):
        done = self.m.run(f"lifeboat setup {files.SOURCES} --repo {REPO} {self.receiver.options} "
                          "--kit /root/kit.tar --key-inside --yes")
        if done.returncode:
            sys.exit(f"setup failed:\n{done.stdout}{done.stderr}")
        self.m.rpo = self.receiver.period = seconds(re.search(r'\brpo = "(.*?)"', CONFIG.read_text())[1])
        self.receiver.open.clear()  # The test message.
        self.play("idle")

    def day(self):
        files.routine(self.m)
        self.m.to(12)
        self.receiver.tick()

    def problems(self):
        done = self.m.run("lifeboat status --json")
        if done.returncode == 2 and CONFIG.name in done.stdout:  # It names the mistake instead of a list.
            return [{"kind": "configuration", "about": CONFIG.name, "text": done.stdout, "command": ""}]
        try:
            listed = json.loads(done.stdout)["problems"]
        except (ValueError, KeyError):
            self.expect(False, f"status prints no list of problems: {brief([done.stderr, done.stdout])}")
            return []
        self.stale &= {(p["kind"], p["about"]) for p in listed}
        return [p for p in listed if (p["kind"], p["about"]) not in self.stale]

    def expect_no_problems(self):
        problems = self.problems()
        self.stale |= {(p["kind"], p["about"]) for p in problems}
        return self.expect(not problems, f"status lists {describe(problems)}")

    def play(self, name):
        if name in OVERLAPS:
            ignored, name = OVERLAPS[name]
            list(FAULTS[ignored](self.m))
            self.day()
        self.name, before = name, self.violations
        self.m.trace(f"== {name}")
        self.receiver.alerts.clear()
        self.receiver.all_clears = 0
        try:
            (self.destruction if name in DESTRUCTIVE else self.fault if name in FAULTS else self.no_harm)()
        except AssertionError as error:
            self.expect(False, error)
        if self.violations > before and (self.stale or self.receiver.open):
            self.start_afresh()

    def start_afresh(self):
        """Keeps one violation from causing others, as far as a user could."""
        self.stale.clear()
        self.follow_advice()
        self.m.run("lifeboat notify ack")
        self.day()
        self.stale = {(p["kind"], p["about"]) for p in self.problems()}
        self.receiver.open.clear()

    def no_harm(self):
        before = self.violations
        if self.name != "idle":
            self.harmless.append(self.name)
            for _ in HARMLESS[self.name](self.m) or ():
                self.day()
                self.expect_no_problems()
        self.day()
        self.expect_no_problems()
        self.expect(not self.receiver.alerts, f"false alarm: {brief(self.receiver.alerts)}")
        self.expect(self.m.now - self.m.succeeded[BACKUP] < DAY, "no scheduled backup has succeeded today")
        self.alarmed += self.violations > before

    def destruction(self):
        m, good = self.m, files.contents(HOME)
        DESTRUCTIVE[self.name](m)
        self.day()
        # Once, nobody reacts until retention would have dropped the last good snapshot.
        days, self.may_neglect = 42 if self.may_neglect else 1, False
        self.expect_alarm("mass-change", days)
        named = set(re.findall(r"the last snapshot before it is ([0-9a-f]{8})", " ".join(self.receiver.alerts)))
        self.expect(named or not self.receiver.alerts, "no alert names the last snapshot before it")
        for snapshot in sorted(named):
            done = m.run(f"lifeboat restore {snapshot}:{HOME} --target /tmp/back")
            back = files.contents("/tmp/back")
            wrong = sum(back.get(path) != good.get(path) for path in {*good, *back})
            self.expect(not wrong and not done.returncode, f"{wrong} files differ in {snapshot}: {brief([done.stderr])}")
            shutil.rmtree("/tmp/back", ignore_errors=True)
        alerts = len(self.receiver.alerts)
        done = m.run(f"lifeboat rescue {socket.gethostname()} --before mass-change --target /tmp/back")
        self.expect(not done.returncode and files.contents(f"/tmp/back{HOME}") == good, f"the rescue fails: {done.stderr}")
        self.expect(len(self.receiver.alerts) == alerts, "the rescue raises an alarm")
        shutil.rmtree("/tmp/back", ignore_errors=True)
        for path in files.below(HOME):
            path.unlink()
        for path, data in good.items():
            files.write(m, HOME / path, data)
        self.expect_resolution()

    def fault(self):
        m, steps = self.m, FAULTS[self.name](self.m)
        seen_by, began = next(steps), m.now
        if seen_by == "reading":
            m.run("lifeboat check --read-data --mend")
        overdue = m.succeeded[BACKUP] + m.rpo
        self.day()
        while seen_by == "check" and m.ran.get(CHECK, 0) <= began and m.now < began + 31 * DAY:
            self.day()
        while seen_by == "rpo" and m.now < overdue:
            self.day()
        if seen_by == "rpo" and not (self.receiver.alerts and self.problems()):
            m.past_backup()
        self.expect_alarm({"bad-sector": "disk-failing", "kit-outdated": "kit"}.get(self.name))
        first = "".join(self.receiver.alerts[:1])
        self.expect(self.name != "disk-away" or re.search("not mounted|no ping", first), f"no cause: {brief([first])}")
        next(steps, None)
        self.expect_resolution()

    def expect_alarm(self, kind, days=1):
        """The harm is told and listed now, and stays so while nobody mends it."""
        def is_listed():
            return any(kind in (None, problem["kind"]) for problem in self.problems())
        self.harms.append(self.name)
        self.receiver.tick()
        self.told += (is_told := self.expect(self.receiver.alerts, "nobody is alerted"))
        was_listed = self.expect(is_listed(), f"status lists no {kind or 'problem'}")
        end = self.m.days + days
        while self.m.days < end:
            self.day()
        self.expect(not was_listed or is_listed(), "status drops it before it is mended")
        if self.expect(not self.receiver.all_clears, "called resolved before it is mended") and is_told:
            self.expect(self.receiver.open, "told as a notice, which is never resolved")

    def follow_advice(self):
        """Types each problem's command once, and the next step that it names if it fails."""
        typed = []
        while len(typed) < 6:
            lines = [f"lifeboat notify ack {shlex.quote(p['about'])}" if p["kind"] in NEED_JUDGEMENT else p["command"]
                     for p in self.problems()]
            line = next((line for line in lines if line and line not in typed), None)
            if not line:
                break
            typed.append(line)
            done = self.m.run(shlex.join(["sh", "-c", line]))
            self.m.trace(done.stdout)
            if step := done.returncode and re.search(r"Next: .*?`(lifeboat .*?)`", done.stdout):
                typed.append(step[1])
                self.m.trace(self.m.run(step[1]).stdout)
        return typed

    def expect_resolution(self):
        typed = self.follow_advice()
        if self.name == "beyond-parity":
            self.m.start(CHECK)  # The damaged pack is still there.
        self.day()
        is_closed = self.expect(not self.receiver.open, f"not resolved after {typed}: {brief(self.receiver.open.values())}")
        self.resolved += self.expect_no_problems() and is_closed and self.receiver.all_clears > 0

    def report(self):
        print(f"{self.m.days} days; {len(self.harmless)} harmless events of {len(set(self.harmless))} kinds, "
              f"{self.alarmed} alarmed; {len(self.harms)} harms of {len(set(self.harms))} kinds, {self.told} told, "
              f"{self.resolved} resolved; {self.violations} violations")
        return int(self.violations > 0)
