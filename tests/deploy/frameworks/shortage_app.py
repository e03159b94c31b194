"""The Celery application of test_shortages.py. As a script, it sends the backlog."""

import os
import sys

import kombu_rukun  # noqa: F401
from celery import Celery, chord
from kombu import Exchange, Queue

app = Celery("shortage_app", broker=os.environ["URL"], backend=os.environ["URL"])
app.conf.update(
    task_track_started=True, task_acks_late="ACKS_LATE" in os.environ, result_expires=None,
    worker_send_task_events=True, task_publish_retry=False, task_queues=[Queue("celery")],
    beat_scheduler="kombu_rukun.beat:RukunScheduler",
    beat_schedule={"often": {"task": "shortage_app.plain", "schedule": 0.2, "args": ["beat"]}})
if "worker" in sys.argv:  # No producer has declared this queue.
    app.conf.task_queues.append(Queue("new", Exchange("news", "topic"), "news.#"))


def note(*words):
    with open(os.environ["NOTES"], "a") as notes:
        print(*words, file=notes)


@app.task(bind=True)
def plain(self, name, *_):
    self.update_state(state="PROGRESS", meta={"done": 1})
    note(name, self.request.id)


@app.task(bind=True)
def flaky(self, copy):
    note(f"attempt-{copy}-{self.request.retries}")
    if not self.request.retries:
        raise self.retry(countdown=0)


@app.task
def fail():
    raise ValueError("intended")


@app.task
def errback(request, error, traceback, name):
    note(name)


def send_backlog():
    """The tasks that need space come first, while the cluster is fullest."""
    for copy in range(2):
        flaky.delay(copy)
    (plain.si("first") | plain.si("second")).delay()
    chord([plain.si("part-0"), plain.si("part-1")])(
        plain.si("callback").on_error(errback.s(name="chord-errback")))
    fail.apply_async(link_error=errback.s(name="errback"))
    plain.apply_async(["expired"], expires=0.001)
    app.send_task("unknown")
    for number in range(30):
        plain.apply_async([f"plain-{number}", "x" * 1000], task_id=f"plain-{number}")


if __name__ == "__main__":
    from shortage_app import send_backlog as send  # Under its own name, as in the worker.
    send()
