"""Django tasks in transactions, their failures and a shutdown. See test_django.py."""

import contextlib
import os
import signal
import subprocess
import sys
import time
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import django
import rukun
from django.conf import settings
from django.core.management import call_command
from django.db import transaction
from django.test import TestCase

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

from django_rukun import attempt, records  # noqa: E402
from django_rukun.tasks import current_job  # noqa: E402
from django_tasks import task, task_backends  # noqa: E402
from django_tasks.exceptions import TaskResultDoesNotExist  # noqa: E402

queue = task_backends["default"].client.queue(task_backends["default"].topic("default"))
notes: list[str] = []


@task
def note(text: str) -> None:
    notes.append(text)


@task
def require(text: str) -> int:
    return notes.index(text)


@task
def stop_the_worker() -> None:
    assert not current_job.get().is_stopping
    signal.raise_signal(signal.SIGTERM)
    while not current_job.get().is_stopping:
        time.sleep(0.01)
    notes.append("saved")


def burst(backend: str = "default") -> None:
    call_command("rukun_worker", "--burst", "--backend", backend)


def burst_in_another_process(mode: str = "burst") -> None:
    subprocess.run([sys.executable, __file__, mode], check=True)


def impatient_burst() -> None:
    attempt._COMMIT_SECONDS_MAX = 0
    burst()


def until(condition: Callable[[], object]) -> None:
    """test_django.py limits the time."""
    while not condition():
        time.sleep(0.01)


def run_all() -> None:
    def is_drained() -> bool:
        info = queue.info()  # Between two reads, a task could go from delayed to ready.
        return not (info["ready"] or info["delayed"])
    until(lambda: burst() or is_drained())


def exists(result: Any) -> bool:
    with contextlib.suppress(TaskResultDoesNotExist):
        return bool(note.get_result(result.id))
    return False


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
    """A task that fails after its commit leaves no dead letter."""
    results = [require.enqueue("outside")]
    with contextlib.suppress(ZeroDivisionError), transaction.atomic():
        transaction.on_commit(lambda: 1 / 0)
        results.append(require.enqueue("committed"))
        with transaction.atomic(using="other"):
            results.append(require.enqueue("committed twice"))
    burst()
    assert [require.get_result(each.id).status for each in results] == ["FAILED"] * 3
    assert queue.info()["dead"] == 0


def waits_for_the_commit() -> None:
    """Its snoozes outnumber max_attempts."""
    with transaction.atomic():
        with transaction.atomic(using="other"):
            result = note.enqueue("committed")
        (line,) = queue.peek()
        until(lambda: burst_in_another_process() or queue.status(line["message_id"]).attempts > 2)
        assert note.get_result(result.id).status == "READY"
    run_all()
    assert notes == ["committed"]


def rollbacks() -> None:
    with transaction.atomic():
        with transaction.atomic():
            gone = [note.enqueue("first savepoint")]
            transaction.set_rollback(True)
        note.enqueue("kept")
        with transaction.atomic():
            gone.append(note.enqueue("second savepoint"))
            transaction.set_rollback(True)
    with transaction.atomic():
        with transaction.atomic(using="other"):
            gone.append(note.enqueue("committed only in one database"))
        transaction.set_rollback(True)
    until(lambda: not any(map(exists, gone)))
    assert queue.info()["ready"] == 1
    with mock.patch.object(rukun.Queue, "cancel", side_effect=rukun.Forbidden("no queue.delete")):
        with transaction.atomic():
            left = note.enqueue("left to the worker")
            transaction.set_rollback(True)
        until(lambda: not exists(left))
    burst()
    assert notes == ["kept"] and queue.info()["dead"] == queue.info()["delayed"] == 0


def late_commit() -> None:
    with transaction.atomic():
        result = note.enqueue("revived")
        burst_in_another_process("impatient_burst")
        assert note.get_result(result.id).errors[0].exception_class is records.NotCommitted
        assert queue.info()["dead"] == 1
    assert note.get_result(result.id).status == "READY" and queue.info()["dead"] == 0
    burst()
    assert notes == ["revived"]


def commit_and_crash() -> None:
    with transaction.atomic():
        note.enqueue("redriven")
        os._exit(0)


def crashed_producer() -> None:
    burst_in_another_process("commit_and_crash")
    impatient_burst()
    assert notes == [] and queue.redrive() == 1
    burst()
    assert notes == ["redriven"]


def outage_at_the_commit() -> None:
    with transaction.atomic():
        results = [note.enqueue(text) for text in "ab"]
        outage = mock.patch.object(records.Records, "_write", side_effect=rukun.Unavailable("down"))
        outage.start()
    outage.stop()
    run_all()
    assert sorted(notes) == ["a", "b"] and all(map(exists, results))


def in_a_test_case() -> None:
    class Tests(TestCase):
        def runTest(self) -> None:
            with self.captureOnCommitCallbacks() as callbacks, transaction.atomic():
                note.enqueue("in a test")
            assert callbacks == []

    assert unittest.TextTestRunner().run(unittest.TestSuite([Tests()])).wasSuccessful()
    burst()
    assert notes == ["in a test"]


def without_autocommit() -> None:
    transaction.set_autocommit(False)
    for each in note, note.using(backend="documented"):
        with unittest.TestCase().assertRaisesRegex(transaction.TransactionManagementError,
                                                   "autocommit is off"), transaction.atomic():
            each.enqueue("inside")
    transaction.commit()
    note.enqueue("after the commit")
    transaction.set_autocommit(True)
    burst()
    assert notes == ["after the commit"]


def shutdown() -> None:
    stop_the_worker.enqueue()
    call_command("rukun_worker")
    assert notes == ["saved"]


if __name__ == "__main__":
    globals()[sys.argv[1]]()
