"""`rukun lock run`: its command lives and dies as in a shell, and with the lock."""

import os
import signal
import subprocess
import sys
import time

import pytest
from harness.rukun_cluster import SLOW, wait_until
from api.cli.shell import Terminal, finish

ENDING = [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM]

# Says each signal that comes, until its file is gone.
LISTENER = """
import os, signal, sys, time
def say(number, _): os.write(1, b"got %d\\n" % number)
for number in (1, 2, 3, 10, 12, 15): signal.signal(number, say)
os.write(1, b"ready\\n")
while os.path.exists(sys.argv[1]): time.sleep(0.02)
"""

# A child, one in a session of its own, and one whose parent has ended.
FAMILY = "sleep {0} & setsid sleep {0} & (sleep {0} &) ; {1}"


@pytest.fixture
def listener(shell, tmp_path):
    """The words of a command that listens until `end` is called."""
    path = tmp_path / "on"
    path.write_text("")

    class Listener:
        words = ["rukun", "lock", "run", shell.name(), "--", sys.executable, "-c", LISTENER, path]

        def start(self, *prefix):
            process = shell.start(*prefix, *self.words)
            assert process.stdout.readline() == "ready\n"
            return process

        def end(self, seconds=0.6):
            time.sleep(seconds * SLOW)  # what would come twice has come by then
            path.unlink()

        def heard(self, process, seconds=0.6):
            self.end(seconds)
            code, out, err = finish(process)
            assert code == 0, err
            return out.split("\n")[:-1]

    return Listener()


SLOW_ENDING = [pytest.param(number, marks=pytest.mark.slow) for number in ENDING[:3]]


@pytest.mark.parametrize("number", [*SLOW_ENDING, signal.SIGTERM, signal.SIGUSR1])
def test_a_signal_to_the_tool_reaches_the_command_once(listener, number):
    process = listener.start()
    process.send_signal(number)
    assert listener.heard(process) == [f"got {int(number)}"]


@pytest.mark.parametrize("number", [*SLOW_ENDING, signal.SIGTERM])
def test_a_signal_to_the_group_reaches_the_command_once(listener, number):
    process = listener.start()
    os.killpg(process.pid, number)
    assert listener.heard(process, 1.5) == [f"got {int(number)}"]


@pytest.mark.slow
def test_timeout_ends_the_command_with_one_signal(listener):
    """It signals its child first, and then the whole group."""
    process = listener.start("timeout", "--preserve-status", "1")
    assert listener.heard(process, 3) == ["got 15"]


@pytest.mark.parametrize(
    "key, number",
    [("\x03", signal.SIGINT), pytest.param("\x1c", signal.SIGQUIT, marks=pytest.mark.slow)],
)
def test_a_key_in_a_terminal_signals_once(shell, listener, key, number):
    terminal = Terminal(shell, *listener.words)
    terminal.wait("ready")
    for count in range(1, 6):
        terminal.type(key)
        terminal.wait(f"got {int(number)}", count)
        terminal.read(0.2)
    listener.end()
    assert terminal.close() == 0
    assert terminal.text.count("got") == 5


def test_ctrl_c_ends_a_loop_of_the_shell(shell, tmp_path):
    """A shell goes on with its loop unless its child died of the signal.

    The command handles no signal and calls no exec, so it cannot lose the SIGINT."""
    (tmp_path / "log").write_text("begun\n")
    terminal = Terminal(
        shell,
        "bash",
        "-c",
        f"""
        while :; do rukun lock run {shell.name()} -- tail -f {tmp_path}/log; done""",
    )
    terminal.wait("begun")
    terminal.type("\x03")
    assert terminal.close() == -signal.SIGINT
    assert terminal.text.count("begun") == 1


def test_a_job_of_a_shell_stops_and_goes_on(shell):
    terminal = Terminal(shell, "bash", "--norc", "-i")
    terminal.type(
        f"PS1=; rukun lock run {shell.name()} -- sh -c 'echo be''gun; read a; echo $a$a'\n"
    )
    terminal.wait("begun")
    terminal.type("\x1a")
    terminal.wait("Stopped")
    terminal.type("fg\n")
    terminal.read(0.5)
    terminal.type("word\n")
    terminal.wait("wordword")
    terminal.type("exit\n")
    assert terminal.close() == 0


@pytest.mark.parametrize("number", ENDING)
def test_a_signal_ends_all_that_the_command_started(shell, number):
    seconds, name = shell.sleeper(), shell.name()
    process = shell.start(
        "rukun",
        "lock",
        "run",
        name,
        "--grace",
        "0.5s",
        "--",
        "sh",
        "-c",
        FAMILY.format(seconds, f"sleep {seconds}; echo went on"),
    )
    shell.await_sleeping(seconds, 4)
    process.send_signal(number)
    code, out, _ = finish(process)
    assert (code, out) == (128 + number, "")
    assert shell.sleeping(seconds) == 0
    assert shell.run("rukun", "lock", "run", name, "--wait", "0", "--", "true").returncode == 0


def test_what_nohup_ignores_stays_ignored(shell, listener):
    seconds = shell.sleeper()
    process = shell.start("nohup", "rukun", "lock", "run", shell.name(), "--", "sleep", seconds)
    shell.await_sleeping(seconds, 1)
    process.send_signal(signal.SIGHUP)
    time.sleep(0.5 * SLOW)
    assert shell.sleeping(seconds) == 1
    process.terminate()
    assert finish(process)[0] == 128 + signal.SIGTERM


def test_a_signal_while_it_waits_for_the_lock_ends_the_tool(shell):
    name, seconds = shell.name(), shell.sleeper()
    holder = shell.start("rukun", "lock", "run", name, "--", "sleep", seconds)
    shell.await_sleeping(seconds, 1)
    waiter = shell.start("rukun", "lock", "run", name, "--", "echo", "ran")
    wait_until(lambda: shell.call("lock.info", resource=name)["waiters"], what="a waiter")
    waiter.terminate()
    assert finish(waiter)[:2] == (-signal.SIGTERM, "")
    assert not shell.call("lock.info", resource=name)["waiters"]
    holder.terminate()
    finish(holder)


DEATHS = {
    "ordinary": "sleep {0}",
    "ignores TERM": "trap '' TERM; sleep {0}; sleep {0}",
    "is stopped": "kill -STOP $$; sleep {0}",
}


@pytest.mark.parametrize("kind", DEATHS)
def test_a_killed_tool_takes_all_of_its_command_along(shell, kind):
    seconds = shell.sleeper()
    process = shell.start(
        "rukun",
        "lock",
        "run",
        shell.name(),
        "--grace",
        "0.5s",
        "--",
        "sh",
        "-c",
        FAMILY.format(seconds, DEATHS[kind].format(seconds)),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    shell.await_sleeping(seconds, 3 if kind == "is stopped" else 4)
    process.kill()
    process.wait()
    shell.await_sleeping(seconds, 0)


@pytest.mark.parametrize(
    "kind",
    [
        "ignores TERM",
        pytest.param("ordinary", marks=pytest.mark.slow),
        pytest.param("is stopped", marks=pytest.mark.slow),
    ],
)
def test_a_lost_lock_ends_all_of_its_command(shell, kind):
    seconds, name = shell.sleeper(), shell.name()
    process = shell.start(
        "rukun",
        "lock",
        "run",
        name,
        "--grace",
        "0.5s",
        "--",
        "sh",
        "-c",
        FAMILY.format(seconds, DEATHS[kind].format(seconds)),
    )
    shell.await_sleeping(seconds, 3 if kind == "is stopped" else 4)
    shell.lose(name)
    code, _, err = finish(process)
    assert code == 76 and "lost" in err
    assert shell.sleeping(seconds) == 0


@pytest.mark.slow
def test_a_stopped_tool_does_not_keep_its_command_beyond_the_lock(shell):
    """Only the tool is stopped: nobody renews the lock, so the command has to end."""
    seconds = shell.sleeper()
    process = shell.start("rukun", "lock", "run", shell.name(), "--", "sleep", seconds)
    shell.await_sleeping(seconds, 1)
    process.send_signal(signal.SIGSTOP)
    shell.await_sleeping(seconds, 0)
    process.send_signal(signal.SIGCONT)
    assert finish(process)[0] == 76


def test_a_service_that_the_command_starts_stays(shell):
    seconds = shell.sleeper()
    done = shell.run(
        "rukun",
        "lock",
        "run",
        shell.name(),
        "--",
        "sh",
        "-c",
        f"setsid sleep {seconds} >/dev/null 2>&1 &",
    )
    assert done.returncode == 0, done
    shell.await_sleeping(seconds, 1)
    os.kill(shell.sleepers(seconds)[0], signal.SIGKILL)


EXITS = {"exit 5": 5, "kill -TERM $$": 143, "kill -KILL $$": 137, "exit 127": 127, "exit 255": 255}


@pytest.mark.parametrize("script", EXITS)
def test_the_exit_code_is_the_command_s_own(shell, script):
    done = shell.run("rukun", "lock", "run", shell.name(), "--", "sh", "-c", script)
    assert done.returncode == EXITS[script] and done.stderr == ""


def test_what_is_no_program_has_the_shell_s_exit_codes(shell, tmp_path):
    plain, script = tmp_path / "plain", tmp_path / "script"
    plain.write_text("text")
    script.write_text("exit 3")  # without a first line: a shell runs it
    script.chmod(0o755)
    for word, code in [
        ("/no/such", 127),
        ("no-such-program", 127),
        (plain, 126),
        (tmp_path, 126),
        (script, 3),
    ]:
        done = shell.run("rukun", "lock", "run", shell.name(), "--", word)
        assert done.returncode == code, done
        assert (str(word) in done.stderr) == (code != 3)


def test_a_script_that_cannot_start_is_told_why(shell, tmp_path):
    script = tmp_path / "script"
    for text, why in [(b"#!/bin/sh\r\ntrue\r\n", "CRLF"), (b"#!/no/sh\n", "interpreter")]:
        script.write_bytes(text)
        script.chmod(0o755)
        done = shell.run("rukun", "lock", "run", shell.name(), "--", script)
        assert done.returncode == 127 and why in done.stderr, done


def test_a_command_without_its_hyphens(shell):
    done = shell.run("rukun", "lock", "run", shell.name(), "ls", "-d")
    assert done.returncode == 64 and "put -- before" in done.stderr, done


def test_the_command_finds_what_the_tool_was_given(shell, tmp_path):
    """Descriptors, ignored and blocked signals: the caller's, and none of the tool's."""
    look = "ls /proc/self/fd | wc -l; grep -E 'Sig(Blk|Ign|Cgt)' /proc/self/status; cat <&7"
    path = tmp_path / "given"
    path.write_text("given")
    alone, under = (
        shell.run("bash", "-c", f'exec 7<{path}; "$@"', "-", *prefix, "sh", "-c", look)
        for prefix in ([], ["rukun", "lock", "run", shell.name(), "--"])
    )
    assert alone.returncode == 0 and alone.stdout.endswith("given")
    assert under.stdout == alone.stdout


def test_pipelines(shell):
    done = shell.run(
        "bash",
        "-c",
        f"""set -o pipefail
        printf '%s\\n' b a | rukun lock run {shell.name()} -- sort | tr a-z A-Z""",
    )
    assert (done.returncode, done.stdout) == (0, "A\nB\n")
