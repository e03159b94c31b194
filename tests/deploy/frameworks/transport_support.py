"""Fixtures and helpers of the transport's tests, which run in the frameworks' environment.

The tests import this module before pytest loads it as a plugin: PYTEST_DONT_REWRITE."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import uuid

import kombu
import kombu_rukun  # noqa: F401
import pytest
import rukun
from celery import Celery
from harness.rukun_cluster import Cluster, wait_until

APPLICATION = """
import ctypes, json, os, signal, time
import kombu_rukun
from celery import Celery
app = Celery("shop", broker=os.environ["SHOP_URL"])
app.conf.update(json.loads(os.environ["SHOP_SETTINGS"]), broker_connection_retry_on_startup=True)

@app.task(name="note")
def note(text, until_file=None, block=0):
    with open("notes", "a") as notes:
        print(text, file=notes)
    ctypes.PyDLL(None).sleep(block)  # Keeps the GIL.
    while until_file and not os.path.exists(until_file):
        time.sleep(0.05)

@app.task(name="crash")
def crash(is_whole_worker=True):
    time.sleep(0.2)  # The worker prefetches meanwhile.
    os.kill(0 if is_whole_worker else os.getpid(), signal.SIGKILL)
"""


def until(check, what="condition"):
    return wait_until(check, 90, what)


class Place:
    """A namespace of a cluster."""

    def __init__(self, cluster, stack, namespace=None):
        self.cluster, self.stack = cluster, stack
        self.namespace = uuid.uuid4().hex[:8] if namespace is None else namespace
        self.prefix = self.namespace and self.namespace + ":"
        self.url = ";".join(f"rukun://{node.rpc}/{self.namespace}" for node in cluster)
        self.client = stack.enter_context(rukun.Client(cluster.nodes[0].rpc))

    def connect(self, timeout=20, **options):
        return self.stack.enter_context(
            kombu.Connection(self.url, connect_timeout=timeout, transport_options=options))

    def count(self, queue, state="ready"):
        try:
            return self.client.queue(self.prefix + queue).info()[state]
        except rukun.NotFound:
            return 0

    def locks(self, prefix="kombu"):
        return [lock["resource"] for lock in
                self.client.call("lock.list", prefix=self.prefix + prefix)["locks"]]


@pytest.fixture
def place(cluster):
    with contextlib.ExitStack() as stack:
        yield Place(cluster, stack)


@pytest.fixture
def own_place():
    """A node that the test may stop."""
    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        yield Place(cluster.wait_ready(), stack, "")


class Inbox(list):
    """The messages of a consumer."""

    def __init__(self, connection, queues, **options):
        self.connection = connection
        self.consumer = kombu.Consumer(connection, queues, on_message=self.append, **options)
        self.consumer.consume()

    def poll(self, seconds=0.1):
        with contextlib.suppress(socket.timeout):
            self.connection.drain_events(timeout=seconds)

    def until(self, check):
        return until(lambda: self.poll() or check())

    def bodies(self, count):
        self.until(lambda: len(self) >= count)
        return [message.payload for message in self]


class Shop:
    """A Celery application and its workers."""

    def __init__(self, place, directory, **settings):
        self.place, self.directory = place, directory
        settings.setdefault("broker_connection_timeout", 20)
        (directory / "shop.py").write_text(APPLICATION)
        (directory / "notes").touch()
        self.environment = os.environ | {"SHOP_URL": place.url, "C_FORCE_ROOT": "1",
                                         "SHOP_SETTINGS": json.dumps(settings)}
        self.app = place.stack.enter_context(Celery("shop", broker=place.url, set_as_current=False))
        self.app.conf.update(settings)

    def start(self, name, *flags, may_crash=False):
        path = self.directory / f"{name}-{uuid.uuid4().hex}.log"
        with open(path, "w") as log:
            worker = subprocess.Popen(
                [sys.executable, "-m", "celery", "-A", "shop", "worker", "-l", "info", "-c", "1",
                 "-n", f"{name}@shop", *flags], cwd=self.directory, env=self.environment,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        worker.log = path.read_text
        self.place.stack.callback(self.kill, worker)
        until(lambda: " ready." in worker.log() or worker.poll() is not None, "start")
        assert may_crash or worker.poll() is None, worker.log()
        return worker

    @staticmethod
    def kill(worker):
        if worker.poll() is None:
            os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()
        print(worker.log())

    def send(self, text, kwargs=None, **options):
        return self.app.send_task("note", [text], kwargs, **options)

    def notes(self, count=0):
        def read():
            return (self.directory / "notes").read_text().splitlines()
        until(lambda: len(read()) >= count, f"{count} tasks")
        return read()

    def ping(self, name):
        until(lambda: self.app.control.ping([f"{name}@shop"], timeout=2), "a reply to ping")
