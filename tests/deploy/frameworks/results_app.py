"""A Celery application with Rukun as its broker and result backend. URL names the cluster."""

import json
import os
import signal
import time

import kombu_rukun  # noqa: F401
from celery import Celery, signals


def note(*words):
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(" ".join(map(str, words)) + "\n")


def is_first_time(name):
    """True in one process only."""
    try:
        os.close(os.open(f"{os.environ['NOTES']}.{name}", os.O_CREAT | os.O_EXCL))
    except FileExistsError:
        return False
    return True


app = Celery("results_app", broker=os.environ["URL"], backend=os.environ["URL"])
app.conf.update(
    task_acks_late=True, task_reject_on_worker_lost=True, task_track_started=True,
    result_extended=True, broker_connection_retry_on_startup=True,
    beat_scheduler="kombu_rukun.beat:RukunScheduler",
    beat_rukun_options={"client": {"session_ttl": 3}},
    beat_schedule={name: {"task": "results_app.record", "args": [name], "schedule": seconds}
                   for name, seconds in json.loads(os.environ.get("SCHEDULE", "{}")).items()})


@app.task
def add(first, second):
    return first + second


@app.task
def fail(*_):
    raise KeyError("missing")


@app.task(bind=True)
def record(self, *values):
    note(self.request.id, json.dumps(values, separators=(",", ":")))
    return values[0]


@app.task
def on_error(request, error, _traceback):
    note(request.id, type(error).__name__)


@app.task(bind=True)
def report_progress(self):
    self.update_state(state="PROGRESS", meta={"percent": 50})
    while not os.path.exists(f"{os.environ['NOTES']}.{self.request.id}"):
        time.sleep(0.02)


@app.task(bind=True)
def extend_chord(self, value):
    self.add_to_chord(add.s(value, 1))
    return value


@app.task
def die_after_storing(value):
    if is_first_time(f"stored-{value}"):
        app.backend.on_chord_part_return = lambda *_: os.kill(os.getpid(), signal.SIGKILL)
    return value


@signals.after_task_publish.connect
def die_after_sending(headers, **_):
    """Fails between sending a task and recording that it was sent."""
    for name in ("SIGKILL", "SIGSTOP"):
        if headers["task"] == record.name and name in headers["argsrepr"] and is_first_time(name):
            os.kill(os.getpid(), getattr(signal, name))
