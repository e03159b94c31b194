"""A Celery application with an sqs:// broker. As a program, it calls its task with each argument.

The task appends its argument to the file in NOTES."""

import os
import sys

from celery import Celery

app = Celery(broker=os.environ["BROKER"])
app.conf.broker_transport_options = {"is_secure": False, "wait_time_seconds": 1}
app.conf.task_acks_late = True


@app.task(name="note")
def note(text):
    with open(os.environ["NOTES"], "a") as notes:
        print(text, file=notes)


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        note.delay(argument)
