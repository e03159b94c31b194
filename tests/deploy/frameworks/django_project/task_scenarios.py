"""Scenarios for the task backend. `python task_scenarios.py NAME` runs one."""

import concurrent.futures
import contextlib
import datetime
import math
import os
import signal
import subprocess
import sys
import time

import django
import rukun

django.setup()

import jobs  # noqa: E402
from django.core.management import call_command  # noqa: E402
from django.utils import timezone  # noqa: E402
from django_rukun.framework import exceptions, task_backends  # noqa: E402
from django_rukun.tasks import WorkerLost  # noqa: E402

backend = task_backends["default"]
default_queue = backend.client.queue(backend.topic("default"))
LOG = jobs.NOTES.with_suffix(".log")
COMMAND = [sys.executable, "-m", "django", "rukun_worker"]


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end, jobs.notes()
        time.sleep(0.05)


def finished(result):
    until(lambda: result.refresh() or result.is_finished)
    return result


def burst(*options):
    subprocess.run([*COMMAND, "--burst", *options], check=True, timeout=200)


@contextlib.contextmanager
def worker(*options, **environment):
    process = subprocess.Popen([*COMMAND, *options], env=os.environ | environment)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def results():
    values = [1 << 70, "\ud800\0", math.inf, None]
    echoed, observed = jobs.echo.enqueue(*values, pair=(1, 2)), jobs.observed.enqueue()
    failing = [jobs.misbehave.enqueue(how) for how in ("raise", "exit", "object", "large")]
    large = jobs.size.enqueue("x" * 600000)
    jobs.enqueue_another.enqueue()
    default_queue.publish("typed by hand")
    assert jobs.echo.get_result(echoed.id).status == "READY"
    burst("--concurrency", "2")
    assert finished(echoed).return_value == [values, {"pair": [1, 2]}]
    assert echoed.enqueued_at <= echoed.started_at <= echoed.finished_at <= timezone.now()
    assert finished(observed).return_value == [1, observed.id] and observed.attempts == 1
    assert [line for line in jobs.notes() if line.startswith("task_")] == [
        "task_enqueued READY", "task_started RUNNING", "task_finished SUCCESSFUL"]
    assert [finished(result).errors[0].exception_class for result in failing] == [
        KeyError, SystemExit, TypeError, rukun.TooLarge]
    assert "in misbehave" in failing[0].errors[0].traceback and failing[0].status == "FAILED"
    assert len(finished(large).return_value) == 600000 and "second generation" in jobs.notes()
    assert [message["message"] for message in default_queue.peek(dead=True)] == ["typed by hand"]
    assert backend.client.cache(backend.namespace).stats()["policy"] == "none"
    for unknown in "0" * 32, "", "\0", "x" * 600:
        with contextlib.suppress(exceptions.TaskResultDoesNotExist):
            raise AssertionError(backend.get_result(unknown))


def order():
    priorities = [-100, -10, -1, 0, 1, 5, 10, 20, 50, 100]
    for priority in priorities:
        jobs.note.using(priority=priority).enqueue(priority)
    for queue in "mail", "default/dead":
        jobs.note.using(queue_name=queue).enqueue(queue)
    next_year = timezone.now() + datetime.timedelta(days=400)
    deferred = jobs.note.using(run_after=next_year).enqueue("too early")
    jobs.note.using(run_after=next_year.replace(year=1970, day=2), priority=-100).enqueue("past")
    burst("--queue", "default", "--queue", "mail")
    notes = jobs.notes()
    assert notes.index("mail") <= 1
    notes.remove("mail")
    assert notes == [*map(str, reversed(priorities)), "past"]
    assert backend.get_result(deferred.id).task.run_after == next_year
    with worker():
        soon = timezone.now() + datetime.timedelta(seconds=2)
        assert finished(jobs.note.using(run_after=soon).enqueue("soon")).started_at >= soon
        until(lambda: "default/dead" in jobs.notes())


def graceful_stop():
    with worker() as process:
        running = jobs.wait_for.enqueue("go")
        until(lambda: "waiting 1" in jobs.notes())
        left = [jobs.echo.using(queue_name=queue).enqueue() for queue in ("default", "mail")]
        assert backend.get_result(running.id).status == "RUNNING"
        process.terminate()
        until(lambda: "stopping" in LOG.read_text())
        jobs.write("go")
        assert process.wait(120) == 0
    assert finished(running).return_value == process.pid
    assert [backend.get_result(result.id).status for result in left] == ["READY"] * 2
    assert default_queue.info()["in_flight"] == 0
    with worker() as process:
        jobs.wait_for.enqueue("never")
        until(lambda: jobs.notes().count("waiting 1") == 2)
        process.terminate()
        until(lambda: LOG.read_text().count("stopping") == 2)
        process.terminate()
        assert process.wait(120) == 128 + signal.SIGTERM


def child_processes():
    forked, later = jobs.fork.enqueue(), jobs.echo.enqueue()
    burst()
    assert finished(forked).return_value == [0, -signal.SIGTERM]
    assert backend.get_result(later.id).status == "SUCCESSFUL"


def embedded_worker():
    """A test suite calls the command in its own process, possibly in another thread."""
    def own_handler(*_):
        pass

    signal.signal(signal.SIGTERM, own_handler)
    call_command("rukun_worker", "--burst")
    assert signal.getsignal(signal.SIGTERM) is own_handler
    jobs.note.enqueue("ran")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(call_command, "rukun_worker", "--burst").result()
    assert jobs.notes() == ["ran"]


def lost_workers():
    result = jobs.wait_for.enqueue("go")
    with worker(VISIBILITY="2") as paused:
        until(lambda: "waiting 1" in jobs.notes())
        paused.send_signal(signal.SIGSTOP)
        with worker() as second:
            until(lambda: "waiting 2" in jobs.notes())
            jobs.write("go")
            finished(result)
        paused.send_signal(signal.SIGCONT)
        paused.terminate()
        paused.wait(120)
    assert finished(result).return_value == second.pid and result.attempts == 2
    poison = jobs.kill_worker.enqueue()
    for _ in range(2):
        with worker(VISIBILITY="2") as process:
            assert process.wait(120) == -signal.SIGKILL
    with worker():
        assert finished(poison).errors[0].exception_class is WorkerLost
        until(lambda: default_queue.peek(dead=True))


def suspects():
    """Tasks whose deliveries keep timing out run alone, and requeueing uses no attempt."""
    first, second = jobs.wait_for.enqueue("first"), jobs.wait_for.enqueue("second")
    for _ in range(2):
        default_queue.take(max=2, visibility=0.1)
        until(lambda: default_queue.info()["ready"] == 2)
    hidden = default_queue.take(max=2, visibility=600)
    running = jobs.wait_for.using(queue_name="mail").enqueue("running")

    def started(*results):
        time.sleep(0.5)
        return [backend.get_result(result.id).status != "READY" for result in results]

    with worker("--concurrency", "4", MAX_ATTEMPTS="3"):
        until(lambda: "waiting 1" in jobs.notes())
        for job in hidden:
            job.release()
        until(lambda: default_queue.job(hidden[0].message_id)["attempts"] > hidden[0].attempt)
        assert started(first, second) == [False, False]
        jobs.write("running")
        until(lambda: any(started(first, second)))
        later = jobs.echo.using(queue_name="mail").enqueue()
        assert sorted(started(first, second)) == [False, True] and started(later) == [False]
        jobs.write("first\nsecond")
        for result in running, first, second, later:
            assert finished(result).status == "SUCCESSFUL"


def unknown_task():
    result = jobs.added_later.enqueue()
    with worker(OLD_RELEASE="1"):
        assert finished(result).errors[0].exception_class is ImportError
        until(lambda: default_queue.peek(dead=True))
    assert default_queue.redrive() == 1
    burst()
    assert finished(result).return_value == "new"


def lost_or_full_results():
    """Tasks run even if their records are gone or cannot be written."""
    cache = backend.client.cache(backend.namespace)
    result = jobs.echo.enqueue()
    cache.invalidate()
    burst()
    assert finished(result).status == "SUCCESSFUL"
    if os.environ.get("RUKUN_TEST_ENGINE", "embedded") != "embedded":
        return  # Redis has no limit for one cache
    jobs.note.enqueue("ran")
    for number in range(300):
        cache.put(str(number), bytes(8000))
    cache.configure(bytes_max=9 << 16)
    burst()
    assert jobs.notes() == ["ran"]


def outage():
    """test_django.py restarts the node meanwhile."""
    result = jobs.wait_for.enqueue("go")
    with worker("--concurrency", "2", DEADLINE="2", VISIBILITY="300") as process:
        until(lambda: "cannot update task" in LOG.read_text())
        assert finished(result).return_value == process.pid and result.attempts == 1
        assert finished(jobs.echo.using(queue_name="mail").enqueue()).status == "SUCCESSFUL"


def wrong_options():
    for options, wanted in ((["--queue", "male"], "no queue 'male'"),
                            (["--backend", "other"], "no Rukun backend named 'other'"),
                            (["--concurrency", "0"], "--concurrency is 0")):
        done = subprocess.run([*COMMAND, *options], capture_output=True, text=True, timeout=200)
        assert done.returncode == 1 and wanted in done.stderr, done.stderr


if __name__ == "__main__":
    globals()[sys.argv[1]]()
