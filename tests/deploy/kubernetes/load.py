"""An application in the Kubernetes network, which finds Rukun through its environment.

load.py run      holds a lock and publishes five numbers per second, until its input is closed.
                 It prints each acknowledged number, and each error.
load.py drain    consumes the queue and prints its numbers."""

import itertools
import select
import sys
import time

import rukun


def run(client):
    lock = client.lock("leader", wait=10).acquire()
    for number in itertools.count():
        try:
            client.queue("jobs").publish(number)
            print(number, flush=True)
            lock.check()
        except rukun.Error as error:
            print(time.strftime("%T"), repr(error), flush=True)
        if select.select([sys.stdin], [], [], 0.2)[0]:
            return


def drain(client):
    for job in client.queue("jobs").consume(max=100, wait=2):
        print(job.data)
        job.ack()


if __name__ == "__main__":
    {"run": run, "drain": drain}[sys.argv[1]](rukun.Client(name="load"))
