"""The Django tasks of test_shortages.py."""

import os

from django_tasks import task


@task
def plain(name, padding=""):
    with open(os.environ["NOTES"], "a") as notes:
        print(name, file=notes)
    return name


@task
def parent():
    plain.enqueue("child")


def send_backlog():
    """Prints the ID of the first plain task. The worker cannot import the task before it."""
    parent.enqueue()
    plain.get_backend().client.queue("shop:django:default").publish({
        "id": "0" * 32, "task": "missing.task", "arguments": "[[], {}]", "queue": "default",
        "priority": 0, "enqueued_at": 0}, priority=3)
    print([plain.enqueue(f"plain-{number}", "x" * 1000).id for number in range(30)][0])
