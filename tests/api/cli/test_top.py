"""rukun top: once for scripts, live at a terminal."""

import json

from api.cli.shell import Terminal


def publish(shell, topic, count):
    text = "\n".join(str(number) for number in range(count))
    done = shell.run("rukun", "queue", "publish", topic, "--lines", "--quiet", text=text)
    assert done.returncode == 0, done


def test_once_is_for_scripts(shell):
    topic, lock = shell.name(), shell.name()
    publish(shell, topic, 900)
    top = ("rukun", "top", "--once", "--every", "99ms", "-o", "json")
    done = shell.run("rukun", "lock", "run", lock, "--", *top)
    assert (done.returncode, done.stderr) == (0, "")
    found = json.loads(done.stdout)
    assert found["nodes"][0]["up"] and found["groups"][0]["leader"] == found["nodes"][0]["name"]
    assert [line["ready"] for line in found["topics"] if line["topic"] == topic] == [900]
    assert [line["holders"] for line in found["locks"] if line["resource"] == lock] == [1]
    assert found["queues"]["ready"] >= 900 and found["queues"]["published_per_s"] == 0
    table = shell.run("rukun", "top", "--once", "--every", "0").stdout  # no terminal: once, too
    assert table.count("TOPIC") == 1 and topic in table and "\x1b" not in table


def test_names_do_nothing_to_the_terminal(shell):
    topic = "\x1b]0;title\x07\u202e" + shell.name()
    publish(shell, topic, 950)
    table = shell.run("rukun", "top", "--once", "--every", "0").stdout
    assert "\\u001b]0;title\\u0007\\u202e" in table
    assert not {"\x1b", "\x07", "\u202e"} & set(table)


def test_tables_at_a_terminal(shell):
    """For people names are codes; a pipe gets them as they are."""
    topic = shell.name() + "\x1b]0;title\x07é"
    publish(shell, topic, 1)
    words = ("rukun", "queue", "list", "--prefix", topic[:5])
    terminal = Terminal(shell, *words)
    assert terminal.close() == 0
    assert "\\u001b]0;title\\u0007é" in terminal.text and "\x07" not in terminal.text
    assert topic in shell.run(*words).stdout


def test_live_until_somebody_has_seen_enough(shell):
    for keys in ("q", "\x03"):
        terminal = Terminal(shell, "rukun", "top", "--every", "100ms")
        terminal.wait("NODE", count=3)
        terminal.type(keys)
        assert terminal.close() == 0
        # Back to the screen before, with its cursor.
        assert terminal.text.endswith("\x1b[?25h\x1b[?1049l")
