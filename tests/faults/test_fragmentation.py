"""Memory that deletions have freed becomes usable without a restart."""

import http.server
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable, Iterator

import pytest

from harness.resident import LIMIT_FLAGS, MIB, pipeline, resident
from harness.rukun_cluster import Cluster, Node, wait_until
from api.backup.test_backup import RUKUN

pytestmark = pytest.mark.embedded("the data is in Redis")

FRAGMENTED = "rukun_memory_fragmented_bytes"
Request = tuple[str, dict[str, object]]
SURVIVORS: dict[str, Callable[[int], Request]] = {
    "entries": lambda n: ("cache.put", {"cache": "kept", "key": f"k{n}", "value": bytes(850)}),
    "messages": lambda n: ("queue.publish", {"topic": "kept", "data": bytes(550)}),
}


@pytest.fixture
def node(fresh: Callable[..., Cluster]) -> Node:
    (started,) = fresh(size=1, flags=[*LIMIT_FLAGS, "--groups", "2"]).wait_ready()
    if "libjemalloc" not in pathlib.Path(f"/proc/{started.process.pid}/maps").read_text():
        pytest.skip("needs jemalloc")
    return started


@pytest.mark.full
@pytest.mark.parametrize("kind", SURVIVORS)
def test_survivors_do_not_pin_freed_pages(node: Node, kind: str) -> None:
    """They are in the size class of the values that are dropped."""
    def traffic() -> Iterator[Request]:
        for n in range(30_000):
            yield "cache.put", {"cache": "dropped", "key": f"k{n}", "value": bytes(850)}
            if n % 16 == 0:
                yield SURVIVORS[kind](n)

    with node.connect() as rpc:
        pipeline(rpc, traffic())
        full = resident(node)
        rpc.call("cache.drop", cache="dropped")
        wait_until(lambda: node.metric("rukun_group_state_bytes") < 8 * MIB)
        wait_until(lambda: node.metric("rukun_memory_defrag_passes_total") > 0
                   and node.metric(FRAGMENTED) < 6 * MIB and resident(node) < full - 16 * MIB, 120)
        assert node.get("/health").data["memory"]["fragmented"] > 0


@pytest.mark.full
@pytest.mark.parametrize("size", [pytest.param(4096, marks=pytest.mark.slow), 16384])
def test_values_of_whole_pages_are_not_rounded_up(node: Node, size: int) -> None:
    count = 64 * MIB // size
    with node.connect() as rpc:
        empty = resident(node)
        pipeline(rpc, (("cache.put", {"key": f"k{n}", "value": bytes([n % 256]) * size})
                       for n in range(count)), window=20)
        wait_until(lambda: resident(node) - empty < count * size * 1.2, 60)
        assert rpc.call("cache.stats")["entries"] == count
        assert rpc.call("cache.get", key="k7")["value"] == bytes([7]) * size


def test_doctor_reports_fragmentation(node: Node) -> None:
    """A server repeats the node's documents with another figure."""
    documents = {path: node.get(path).data for path in ("/cluster", "/health")}

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            body = json.dumps(documents.get(self.path, {})).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def doctor(address: str) -> str:
        return subprocess.run([RUKUN, "doctor", "--endpoints", f"http://{address}"],
                              capture_output=True, text=True).stdout

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        address = documents["/cluster"]["nodes"][0]["http"] = f"127.0.0.1:{server.server_port}"
        documents["/health"]["memory"]["fragmented"] = 40 * MIB
        report = doctor(address)
        server.shutdown()
    assert "MiB of memory to fragmentation" in report
    assert "to fragmentation" not in doctor(node.http)
