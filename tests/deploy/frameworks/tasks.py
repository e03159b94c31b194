"""A Celery application whose tasks write down that they ran."""

import os
import time

import kombu_rukun  # noqa: F401
from celery import Celery

app = Celery("tasks", broker=f"rukun://{os.environ['RUKUN_ENDPOINTS']}")
app.conf.update(broker_transport_options={"visibility": 2}, task_acks_late=True,
                broker_connection_retry_on_startup=True)


@app.task
def note(name, seconds=0):
    time.sleep(seconds)
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(f"{name}\n")
