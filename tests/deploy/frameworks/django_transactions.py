"""Django tasks in transactions, their failures and a shutdown. See test_django.py."""

import contextlib
import os
import signal
import subprocess
import sys
import time

import django
from django.conf import settings
from django.core.management import call_command
from django.db import transaction

OPTIONS = {"namespace": os.environ["NAMESPACE"], "deadline": 60, "max_attempts": 2}
BACKEND = "django_rukun.tasks.RukunBackend"
settings.configure(
    INSTALLED_APPS=["django_rukun", "django_tasks"],
    DATABASES={alias: {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
               for alias in ("default", "other")},
    TASKS={"default": {"BACKEND": BACKEND, "OPTIONS": OPTIONS},
           "documented": {"BACKEND": BACKEND, "OPTIONS": OPTIONS | {
               "enqueue_on_commit": True, "dead_letter_failures": True}}})
django.setup()

from django_rukun.tasks import current_job  # noqa: E402
from django_tasks import task, task_backends  # noqa: E402

queue = task_backends["default"].client.queue(task_backends["default"].topic("default"))
notes: list[str] = []


@task
def note(text: str) -> None:
    notes.append(text)


@task
def require(text: str) -> int:
    return notes.index(text)


@task(takes_context=True)
def fail_after_commit(context) -> None:
    while task_backends["default"].records.get(context.task_result.id).precedes_commit:
        time.sleep(0.01)
    raise ValueError("the rows were missing")


@task
def stop_the_worker() -> None:
    assert not current_job.get().is_stopping
    signal.raise_signal(signal.SIGTERM)
    while not current_job.get().is_stopping:
        time.sleep(0.01)
    notes.append("saved")


def burst(backend: str = "default") -> None:
    call_command("rukun_worker", "--burst", "--backend", backend)


def start_worker() -> subprocess.Popen:
    return subprocess.Popen([sys.executable, __file__, "burst"])


def on_commit() -> None:
    later = note.using(backend="documented")
    with transaction.atomic():
        note.enqueue("by default")
        with transaction.atomic(using="other"):
            result = later.enqueue("committed")
        with transaction.atomic():
            later.enqueue("rolled back")
            transaction.set_rollback(True)
        assert later.get_result(result.id).status == "READY" and queue.info()["ready"] == 1
    later.enqueue("without a transaction")
    burst()
    assert notes == ["by default", "committed", "without a transaction"]


def redrive() -> None:
    """A task can be redriven more often than max_attempts."""
    result = require.enqueue("fixed")
    for count in 1, 2, 3:
        burst("documented")
        result.refresh()
        assert result.status == "FAILED"
        assert [error.exception_class for error in result.errors] == [ValueError] * count
        assert queue.stats()["failed"] == count and queue.redrive() == 1
    notes.append("fixed")
    burst("documented")
    assert require.get_result(result.id).status == "SUCCESSFUL" and queue.info()["dead"] == 0


def default_failures() -> None:
    """Only an attempt that starts before the commit leaves a dead letter."""
    results = [require.enqueue("outside")]
    with contextlib.suppress(ZeroDivisionError), transaction.atomic():
        transaction.on_commit(lambda: 1 / 0)
        results.append(require.enqueue("committed"))
        with transaction.atomic(using="other"):
            results.append(require.enqueue("committed twice"))
    with transaction.atomic():
        with transaction.atomic(using="other"):
            early = require.enqueue("committed only in one database")
        assert start_worker().wait() == 0
    assert [line["message"]["id"] for line in queue.peek(dead=True)] == [early.id]
    assert queue.redrive() == 1
    burst()
    assert [require.get_result(each.id).status for each in [*results, early]] == ["FAILED"] * 4
    assert len(require.get_result(early.id).errors) == 2 and queue.info()["dead"] == 0


def commit_during_a_task() -> None:
    with transaction.atomic():
        early = fail_after_commit.enqueue()
        worker = start_worker()
        while fail_after_commit.get_result(early.id).status == "READY":
            time.sleep(0.01)
    assert worker.wait() == 0 and queue.redrive() == 1
    burst()
    assert len(fail_after_commit.get_result(early.id).errors) == 2 and queue.info()["dead"] == 0


def shutdown() -> None:
    stop_the_worker.enqueue()
    call_command("rukun_worker")
    assert notes == ["saved"]


if __name__ == "__main__":
    globals()[sys.argv[1]]()
