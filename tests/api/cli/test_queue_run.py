"""`rukun queue run`: a worker that ends when told, and keeps what it works on."""

import os
import pathlib
import signal
import subprocess
import time

import pytest
from harness.rukun_cluster import SLOW, wait_until
from api.cli.shell import Terminal, finish

ENDING = [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM]


@pytest.fixture
def topic(shell):
    name = shell.name()
    for number in (1, 2, 3):
        shell.say("rukun", "queue", "publish", name, number)
    return name


def work(tmp_path, script="true"):
    """A job that says its data, and ends once the test lets it."""
    return [
        "sh",
        "-c",
        f'read data; echo "job $data"; {script}\n'
        f"while ! [ -e {tmp_path}/go ]; do sleep 0.05; done",
    ]


def stats(shell, topic):
    return shell.call("queue.stats", topic=topic)


@pytest.mark.parametrize("whole_group", [False, True])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_the_first_signal_lets_the_job_end(shell, topic, tmp_path, number, whole_group):
    worker = shell.start("rukun", "queue", "run", topic, "--", *work(tmp_path))
    assert worker.stdout.readline() == "job 1\n"
    (os.killpg if whole_group else os.kill)(worker.pid, number)
    time.sleep(0.3 * SLOW)
    assert worker.poll() is None
    (tmp_path / "go").touch()
    assert finish(worker) == (0, "", "")
    assert stats(shell, topic)["acked"] == 1


def test_ctrl_c_lets_the_job_end(shell, topic, tmp_path):
    terminal = Terminal(shell, "rukun", "queue", "run", topic, "--", *work(tmp_path))
    terminal.wait("job 1")
    terminal.type("\x03")
    terminal.read(0.3 * SLOW)
    (tmp_path / "go").touch()
    assert terminal.close() == 0
    assert "job 2" not in terminal.text and stats(shell, topic)["acked"] == 1


@pytest.mark.parametrize("trap", ["true", "trap '' TERM"])
def test_the_second_signal_ends_the_job_and_gives_it_back(shell, topic, tmp_path, trap):
    seconds = shell.sleeper()
    worker = shell.start(
        "rukun",
        "queue",
        "run",
        topic,
        "--grace",
        "1s",
        "--",
        *work(tmp_path, f"{trap}; (sleep {seconds} &) ; sleep {seconds}"),
    )
    shell.await_sleeping(seconds, 2)
    worker.terminate()
    status = pathlib.Path(f"/proc/{worker.pid}/status")  # two pending signals would merge
    wait_until(lambda: f"ShdPnd:\t{0:016}" in status.read_text(), what="the signal is delivered")
    time.sleep(0.3 * SLOW)
    assert worker.poll() is None
    worker.terminate()
    assert finish(worker)[0] in (128 + signal.SIGTERM, 128 + signal.SIGKILL)
    assert shell.sleeping(seconds) == 0
    info = shell.call("queue.info", topic=topic)
    assert (info["ready"], info["in_flight"]) == (3, 0)  # at once, without the topic's delay


@pytest.mark.parametrize("number", ENDING)
def test_an_idle_worker_ends_at_once(shell, topic, number):
    worker = shell.start("rukun", "queue", "run", topic, "--", "true")
    wait_until(lambda: stats(shell, topic)["acked"] == 3, what="all done")
    worker.send_signal(number)
    assert finish(worker) == (0, "", "")


def test_a_job_is_kept_by_the_topic_s_own_timeout(shell, tmp_path):
    topic = shell.name()
    shell.call("queue.configure", topic=topic, visibility_ms=600, retry_ms=0)
    shell.say("rukun", "queue", "publish", topic, "1")
    workers = [
        shell.start(
            "rukun", "queue", "run", topic, "--limit", "1", "--wait", "2s", "--", *work(tmp_path)
        )
        for _ in range(2)
    ]
    time.sleep(1.5 * SLOW)
    (tmp_path / "go").touch()
    assert sorted(finish(worker)[1] for worker in workers) == ["", "job 1\n"]


def test_a_job_that_was_handed_out_again_ends(shell, topic):
    seconds = shell.sleeper()
    worker = shell.start(
        "rukun",
        "queue",
        "run",
        topic,
        "--limit",
        "1",
        "--visibility",
        "6s",
        "--",
        "sh",
        "-c",
        f"echo $RUKUN_DELIVERY; exec sleep {seconds}",
    )
    shell.call("queue.delete", id=worker.stdout.readline().strip())
    code, _, err = finish(worker)
    assert code != 0 and "is no longer valid" in err
    assert shell.sleeping(seconds) == 0


def test_a_killed_worker_takes_its_job_along(shell, topic):
    seconds = shell.sleeper()
    worker = shell.start(
        "rukun",
        "queue",
        "run",
        topic,
        "--",
        "sh",
        "-c",
        f"sleep {seconds} & sleep {seconds}",
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    shell.await_sleeping(seconds, 2)
    worker.kill()
    shell.await_sleeping(seconds, 0)


def test_a_job_that_crashes_does_not_end_the_worker(shell, topic):
    done = shell.run(
        "rukun",
        "queue",
        "run",
        topic,
        "--wait",
        "0",
        "--",
        "sh",
        "-c",
        'read data; [ "$data" != 1 ] || kill -SEGV $$; echo "$data"',
    )
    assert (done.returncode, done.stdout) == (139, "2\n3\n")
    assert stats(shell, topic)["acked"] == 2


def test_a_missing_program_costs_one_message_its_attempt(shell, topic):
    done = shell.run("rukun", "queue", "run", topic, "--", "/no/such")
    assert done.returncode == 127
    assert stats(shell, topic)["delivered"] == 1


def test_large_data_goes_in_whole(shell, topic, tmp_path):
    data = tmp_path / "data"
    data.write_bytes(os.urandom(1 << 20))
    topic = shell.name()
    shell.say("rukun", "queue", "publish", topic, "--raw", "--file", data)
    shell.say("rukun", "queue", "publish", topic, "--raw", "--file", data)
    done = shell.run("rukun", "queue", "run", topic, "--limit", "1", "--", "cmp", data)
    assert done.returncode == 0, done
    done = shell.run("rukun", "queue", "run", topic, "--limit", "1", "--", "true")  # reads none
    assert done.returncode == 0, done


@pytest.mark.parametrize("script, reason", [
    ("exit 3", "command sh failed with exit code 3"),
    ("exit 137", "command sh failed with exit code 137"),
    ("kill -KILL $$", "command sh was killed by signal 9 (Killed)"),
])
def test_a_failure_is_recorded(shell, topic, script, reason):
    shell.call("queue.configure", topic=topic, deliveries_max=1)
    shell.run("rukun", "queue", "run", topic, "--limit", "1", "--", "sh", "-c", script)
    assert reason in shell.say("rukun", "queue", "peek", topic, "--dead")


def test_peek_shows_the_first_line_of_a_reason_and_job_shows_all(shell, topic):
    job = shell.call("queue.consume", topic=topic)
    shell.call("queue.nack", id=job["id"], reason="ValueError: \x1b[2J\n  File a.py")
    peeked = shell.say("rukun", "queue", "peek", topic)
    assert f"{job['message_id']}  ValueError: \\u001b[2J" in peeked and "a.py" not in peeked
    shown = shell.say("rukun", "queue", "job", job["id"])
    assert "  ValueError: \\u001b[2J\n    File a.py" in shown
