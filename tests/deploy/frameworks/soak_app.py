"""The application of the soak test. As a script, it sends work until the file NOTES.stop exists,
and then checks the result of everything that the broker accepted."""

import collections
import itertools
import json
import os
import time
import uuid

import kombu_rukun  # noqa: F401
import rukun
from celery import Celery, chord, signals, states
from celery.beat import BeatLazyFunc
from kombu.exceptions import OperationalError

QUEUES = ["high", "default", "low"]
DRAIN_SECONDS = 300

services = []
signals.beat_init.connect(lambda sender, **_: services.append(sender), weak=False)


def periodic_entry(name, seconds):
    run = BeatLazyFunc(lambda: services[0].scheduler.schedule[name].total_run_count)
    return {"task": "soak_app.periodic", "schedule": seconds, "args": [name, run]}


app = Celery("soak_app", broker=os.environ["URL"], backend=os.environ["URL"])
app.conf.update(
    task_acks_late=True, task_reject_on_worker_lost=True, task_default_queue="default",
    broker_transport_options={"visibility": 10}, broker_connection_retry_on_startup=True,
    beat_scheduler="kombu_rukun.beat:RukunScheduler",
    beat_rukun_options={"client": {"session_ttl": 4}},
    beat_schedule={"fast": periodic_entry("fast", 0.5), "slow": periodic_entry("slow", 3)})


@signals.before_task_publish.connect
def mark_message(headers, **_):
    """Tells a task that was sent twice from a message that was delivered twice."""
    headers["message"] = uuid.uuid4().hex


def note(request, kind, name):
    delivery = "again" if request.delivery_info.get("redelivered") else "first"
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(f"{kind} {name} {request.message} {delivery}\n")


@app.task
def work(value):
    time.sleep(0.05)
    return value


@app.task(bind=True, max_retries=None)
def flaky(self, value):
    if self.request.retries < 2:
        raise self.retry(countdown=0.5)
    return value


@app.task(bind=True)
def callback(self, values):
    note(self.request, "callback", self.request.id)
    return values


@app.task(bind=True)
def revoked(self):
    note(self.request, "revoked", self.request.id)


@app.task(bind=True, ignore_result=True)
def periodic(self, name, run):
    note(self.request, name, run)


def send(number):
    """Returns the kind of work, its result, and the expected value."""
    queue = QUEUES[number % len(QUEUES)]
    kind = ("plain", "countdown", "retry", "chord", "revoke")[number % 5]
    if kind == "chord":
        header = [(flaky if index == 2 else work).s(index).set(queue=QUEUES[index % len(QUEUES)])
                  for index in range(5)]
        return kind, chord(header)(callback.s()), list(range(5))
    if kind == "revoke":
        result = revoked.apply_async(countdown=5, queue=queue)
        result.revoke()
        return kind, result, None
    task = flaky if kind == "retry" else work
    return kind, task.apply_async((number,), queue=queue,
                                  countdown=4 if kind == "countdown" else None), number


def main():
    sent, counts = [], collections.Counter()
    for number in itertools.count():
        if os.path.exists(f"{os.environ['NOTES']}.stop"):
            break
        try:
            sent.append(send(number))
        except (OperationalError, rukun.Error):
            counts["rejected"] += 1
        time.sleep(0.15)
    until, wrong = time.monotonic() + DRAIN_SECONDS, []
    for kind, result, expected in sent:
        counts[kind] += 1
        try:
            value = result.get(timeout=max(until - time.monotonic(), 1), propagate=False)
        except Exception as error:
            value = error
        if value != expected and (kind, result.state) != ("revoke", states.REVOKED):
            wrong.append(f"{kind} {result.id} {result.state} {value!r}")
    print(json.dumps({"counts": counts, "wrong": wrong}))


if __name__ == "__main__":
    main()
