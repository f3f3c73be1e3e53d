#!/usr/bin/env python3
"""rescue-screens.py [PROMPT ANSWER]... -- COMMAND...: runs the command on a console of 80 by 25, and exits with its status.

Prints the screen as it is at each question, and at the end. Fails if a line is too wide, or scrolls away unread.
"""

import fcntl
import os
import pty
import re
import struct
import sys
import termios

COLUMNS, ROWS = 80, 25
split = sys.argv.index("--")
answers = [*zip(sys.argv[1:split:2], sys.argv[2:split:2], strict=True)]
pid, terminal = pty.fork()
if pid == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("4H", ROWS, COLUMNS, 0, 0))
    os.execvpe(sys.argv[split + 1], sys.argv[split + 1 :], {**os.environ, "TERM": "linux"})


def lines_of(output):
    """What remains of the output: no colours, and no progress line."""
    text = re.sub(r"\x1b\[[\d;]*[mK]", "", output.decode(errors="replace"))
    return [line.rsplit("\r", 1)[-1] for line in text.split("\r\n")]


def show(output):
    lines = lines_of(output)
    print("-" * COLUMNS, *lines, sep="\n", flush=True)
    assert all(len(line) <= COLUMNS or " " not in line.strip() for line in lines), "a line is too wide"
    # The steps that are done may scroll away.
    last_step = max((number for number, line in enumerate(lines) if line.startswith("done ")), default=0)
    assert len(lines) - last_step <= ROWS + 1, "the screen has scrolled"


unread = b""
while True:
    try:
        unread += os.read(terminal, 4096)
    except OSError:
        break
    last = lines_of(unread)[-1]
    is_pause = last == "Press Enter to go on. "
    if is_pause or last.endswith(("? ", "confirm: ")):
        show(unread)
        prompt, answer = ("", "") if is_pause else answers.pop(0)
        assert prompt in last, f"expected {prompt}"
        os.write(terminal, f"{answer}\n".encode())
        unread = b""
show(unread)
assert not answers, f"never asked: {answers}"
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
