"""Django tasks in transactions, their failures and a shutdown. See test_django.py."""

import signal
import sys
import time
import uuid

import django
from django.conf import settings
from django.core.management import call_command
from django.db import transaction

OPTIONS = {"namespace": uuid.uuid4().hex, "deadline": 60, "max_attempts": 2}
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


@task
def stop_the_worker() -> None:
    assert not current_job.get().is_stopping
    signal.raise_signal(signal.SIGTERM)
    while not current_job.get().is_stopping:
        time.sleep(0.01)
    notes.append("saved")


def burst(backend: str = "default") -> None:
    call_command("rukun_worker", "--burst", "--backend", backend)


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
    require.enqueue("outside")
    with transaction.atomic():
        early = require.enqueue("inside")
    burst()
    assert [line["message"]["id"] for line in queue.peek(dead=True)] == [early.id]


def shutdown() -> None:
    stop_the_worker.enqueue()
    call_command("rukun_worker")
    assert notes == ["saved"]


if __name__ == "__main__":
    globals()[sys.argv[1]]()
