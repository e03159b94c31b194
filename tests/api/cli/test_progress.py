"""What takes longer than a second says so to who watches, and leaves no trace."""

import json

from api.cli.shell import Terminal


def test_who_waits_is_told(shell):
    lock = shell.name()
    holder = shell.start("rukun", "lock", "run", lock, "--", "sh", "-c", "echo held; sleep 60")
    assert holder.stdout.readline() == "held\n"
    wait = Terminal(shell, "rukun", "lock", "run", lock, "--", "echo", "mine")
    wait.wait(f"\r\x1b[Krukun: waiting for lock {lock}: 1 s")
    assert shell.run("rukun", "lock", "break", lock).returncode == 0
    wait.wait("mine")
    assert wait.close() == 0 and wait.text.endswith("\r\x1b[Kmine\n")
    holder.wait(timeout=30)


def test_scripts_and_quick_calls_see_nothing(shell):
    terminal = Terminal(shell, "rukun", "queue", "stats")
    assert terminal.close() == 0 and "\x1b" not in terminal.text
    done = shell.run("rukun", "queue", "consume", shell.name(), "--wait", "1200ms")
    assert (done.returncode, done.stdout, done.stderr) == (75, "", "")


def test_redrive_takes_all(shell):
    """A call moves a thousand."""
    topic = shell.name()
    text = "1\n" * 2300
    assert (
        shell.run("rukun", "queue", "publish", topic, "--lines", "--quiet", text=text).returncode
        == 0
    )
    while True:
        taken = shell.run("rukun", "queue", "consume", topic, "--limit", "1000")
        if taken.returncode != 0:
            break
        ids = [line.split("\t")[0] for line in taken.stdout.splitlines()]
        request = json.dumps({"ids": ids, "dead": True})
        assert shell.run("rukun", "call", "queue.nack", request).returncode == 0
    done = shell.run("rukun", "queue", "redrive", topic, "-o", "json")
    assert json.loads(done.stdout) == {"ok": True, "count": 2300}
    assert (
        json.loads(shell.run("rukun", "queue", "info", topic, "-o", "json").stdout)["ready"] == 2300
    )
    again = shell.run("rukun", "queue", "redrive", topic, "-o", "json")
    assert json.loads(again.stdout) == {"ok": True, "count": 0}
