"""Nodes with default settings, and orders that must not be lost."""

import contextlib
import itertools
import subprocess
import threading
from collections.abc import Iterator

import pytest
from harness.paths import BUILD
from harness.redis_server import wait_until
from harness.rukun_cluster import Answer, Cluster, Node


@pytest.fixture(autouse=True)
def default_durability(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("RUKUND_REDIS_DURABILITY")


def nodes_on(url: str, *flags: str) -> Cluster:
    return Cluster(1, flags=["--engine", "redis", "--redis-url", url, *flags])


def publish(node: Node, data: object, topic: str = "orders", deadline_ms: int = 2000) -> Answer:
    return node.post("/queue/publish", {"topic": topic, "data": data, "deadline_ms": deadline_ms},
                     timeout=60)


def stored(node: Node, topic: str = "orders") -> set[object]:
    found: set[object] = set()
    after: dict[str, str] = {}
    while True:
        fields = {"topic": topic, "limit": 1000, **after}
        page = wait_until(lambda: (one := node.post("/queue/peek", fields)).status == 200 and one,
                          30, "the topic can be read").data
        found |= {line["message"] for line in page["messages"]}
        if not page.get("after") or not page["messages"]:
            return found
        after = {"after": page["after"]}


def await_reason(node: Node, text: str) -> str:
    """Waits until the node is not ready for a reason with that text."""
    def reason() -> str | None:
        with contextlib.suppress(OSError):
            found = str(node.get("/readyz").data.get("reason", ""))
            return found if text in found else None
        return None
    return str(wait_until(reason, 20, f"the node reports {text!r}"))


def doctor(node: Node) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BUILD / "clients/cli/rukun", "--endpoints", node.rpc, "doctor"],
                          capture_output=True, text=True, timeout=60, check=False)


@contextlib.contextmanager
def ordering(node: Node, topic: str = "orders") -> Iterator[set[int]]:
    """Publishes orders in the background, and yields the acknowledged ones."""
    accepted: set[int] = set()
    stop = threading.Event()

    def run() -> None:
        for number in itertools.takewhile(lambda _: not stop.wait(0.01), itertools.count()):
            if publish(node, number, topic).status == 200:
                accepted.add(number)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        await_more(accepted)
        yield accepted
    finally:
        stop.set()
        thread.join()


def await_more(accepted: set[int]) -> None:
    count = len(accepted)
    wait_until(lambda: len(accepted) > count + 20, 60, "orders are accepted")
