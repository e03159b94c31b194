"""Celery works with the roles and URLs of the releases. Never add a rule to these roles.

test_transport.py runs these tests. See docs/internals/sdk-formats.md."""

import contextlib
import pathlib
from collections.abc import Iterator

import kombu
import pytest
import rukun
from harness.roles import Roles
from harness.rukun_cluster import Cluster
from kombu import Exchange, Queue
from transport_support import Inbox, Place, Shop

pytest_plugins = ["transport_support"]

Log = pytest.LogCaptureFixture

FANOUT = Exchange("all", "fanout")
LOCKS = ["lock.acquire kombu/", "lock.release kombu/", "lock.list kombu/"]
CONSUMER = ["queue.info", "queue.consume", "queue.ack", "queue.extend", "queue.return"]
#: What a worker of bb09a4f needed, with and without name prefixes.
WORKERS = {
    "operations": [*CONSUMER, "queue.publish", "lock.*"],
    "prefixes": [*(f"{rule} {prefix}" for rule in CONSUMER for prefix in ("shop.", "w@")), *LOCKS],
    "consumer-prefixes": ["queue.info", "queue.publish", "queue.* shop.", "queue.* w@", *LOCKS],
    "lock-prefix": ["queue.*", *LOCKS],
}


class Guarded(Place):
    """A node with authentication. `client` is an administrator."""

    def __init__(self, cluster: Cluster, stack: contextlib.ExitStack) -> None:
        super().__init__(cluster, stack, "")
        self.roles = stack.enter_context(Roles(cluster.nodes[0].rpc))
        self.client = self.roles.admin

    def using(self, *rules: str, path: str = "") -> "Guarded":
        self.url = f"rukun://:{self.roles.token(*rules)}@{self.roles.address}{path}"
        return self


@pytest.fixture
def guarded() -> Iterator[Guarded]:
    with Cluster(1) as cluster, contextlib.ExitStack() as stack:
        yield Guarded(cluster.wait_ready(), stack)


@pytest.mark.parametrize("exchange", [Exchange("direct"), Exchange("topic", "topic")], ids=str)
def test_role_of_a_producer(guarded: Guarded, tmp_path: pathlib.Path, exchange: Exchange) -> None:
    guarded.using("queue.publish shop.", "queue.info shop.", *LOCKS[:2])
    Shop(guarded, tmp_path).send("x", queue=Queue(
        "shop.tasks", exchange, "key", expires=600, message_ttl=600))
    assert guarded.count("shop.tasks") == 1


@pytest.mark.parametrize("role", WORKERS)
def test_role_of_a_worker(guarded: Guarded, tmp_path: pathlib.Path, role: str) -> None:
    shop = Shop(guarded.using(*WORKERS[role]), tmp_path, task_default_queue="shop.tasks")
    admin = Shop(guarded.using("*"), tmp_path, task_default_queue="shop.tasks")
    # A neighbor's gossip queue receives this worker's heartbeats.
    Inbox(guarded.connect(), [Queue("celeryev.other", Exchange("celeryev", "topic"), "worker.#",
                                    auto_delete=True)])
    worker = shop.start("w")
    admin.send("ran")
    assert shop.notes(1) == ["ran"]
    if role != "prefixes":
        admin.ping("w")
    worker.terminate()
    assert worker.wait(60) == 0 and "Traceback" not in worker.log()


def test_roles_reach_each_other_through_an_exchange(guarded: Guarded) -> None:
    narrow = guarded.using("queue.* shop.", *LOCKS).connect()
    full = guarded.using("*").connect()
    inboxes = [Inbox(narrow, [Queue("shop.a", FANOUT)]), Inbox(full, [Queue("shop.b", FANOUT)])]
    for number, connection in enumerate([narrow, full]):
        kombu.Producer(connection, FANOUT).publish(number)
    assert [inbox.bodies(2) for inbox in inboxes] == [[0, 1]] * 2


def test_role_that_deletes_a_queue(guarded: Guarded) -> None:
    queue = Queue("q", FANOUT)(guarded.using("queue.info q", "queue.drop q", *LOCKS).connect())
    guarded.client.queue("q").publish(1)
    queue.declare()
    queue.delete()
    assert guarded.count("q") == 0


@pytest.mark.parametrize("role", WORKERS)
def test_a_queue_does_not_expire_if_its_use_cannot_be_recorded(
        guarded: Guarded, monkeypatch: pytest.MonkeyPatch, role: str) -> None:
    monkeypatch.setattr("kombu_rukun.queues._SWEEP_INTERVAL", 0)
    Inbox(guarded.using(*WORKERS[role]).connect(), [Queue("shop.q", expires=600)]).poll()
    entries = guarded.client.queue("kombu.expiry").peek() \
        if guarded.count("kombu.expiry", "delayed") else []
    assert not any("period_ms" in entry["message"] for entry in entries)


@pytest.mark.parametrize(("path", "rules"), [
    ("/0", ["queue.* shop.", *LOCKS]), ("/1", ["queue.*", *LOCKS]),
    ("/2", ["queue.info", "queue.* shop.", "lock.*"])])
def test_a_path_that_the_token_does_not_cover(guarded: Guarded, caplog: Log, path: str,
                                              rules: list[str]) -> None:
    with pytest.raises(rukun.Forbidden):
        Inbox(guarded.using(*rules, path=path).connect(),
              [Queue("shop.q", FANOUT, auto_delete=True)]).bodies(1)
    assert "remove the path" in caplog.text
