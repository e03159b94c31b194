"""Sends one task in each format to the queue `tasks`: send_tasks.py BROKER ARGUMENT.

BROKER is a URL for Celery, or the address of a node for Django."""

import sys

import django
from celery import Celery
from django.conf import settings


def send_with_celery(broker: str, argument: str) -> None:
    for protocol in 2, 1:
        app = Celery(broker=broker)
        app.conf.task_protocol = protocol
        if broker.startswith("sqs:"):
            app.conf.broker_transport_options = {"is_secure": False}
        for options in {}, {"serializer": "pickle"}, {"compression": "zlib"}:
            app.send_task(f"shop.send_v{protocol}", (7,), {"to": argument}, queue="tasks",
                          **options)


def send_receipt(order: int, to: str) -> None:
    raise NotImplementedError("no worker runs this task")


def send_with_django(endpoints: str, argument: str) -> None:
    settings.configure(INSTALLED_APPS=["django_tasks"], TASKS={"default": {
        "BACKEND": "django_rukun.tasks.RukunBackend", "QUEUES": ["tasks"],
        "OPTIONS": {"endpoints": endpoints, "namespace": "django"}}})
    django.setup()
    from django_tasks import task
    task(queue_name="tasks")(send_receipt).enqueue(7, to=argument)


if __name__ == "__main__":
    if sys.argv[1].startswith("rukun:"):
        import kombu_rukun  # noqa: F401
    (send_with_celery if "://" in sys.argv[1] else send_with_django)(*sys.argv[1:])
