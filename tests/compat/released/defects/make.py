#!/usr/bin/python3
"""Shows how the files beside it were made: RUKUN_BUILD=<a build of bb09a4f> ./make.py

Each holds data that bb09a4f wrote and could not open again. test_old_defects.py in
tests/api/backup opens them."""

import contextlib
import http.client
import lzma
import pathlib
import tarfile
import threading

from harness.rukun_cluster import Cluster, wait_until

HERE = pathlib.Path(__file__).resolve().parent

DAY_MS = 86400000


def post(node, path, **fields):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return node.post(path, fields)


def lowered_semaphore(node):
    def acquire(owner, **fields):
        post(node, "/lock/acquire", owner=owner, lease_ms=DAY_MS, **fields)

    def wait(owner, resource, **fields):
        fields.update(resource=resource, wait_ms=20000)
        threading.Thread(target=acquire, args=(owner,), kwargs=fields, daemon=True).start()
        wait_until(lambda: post(node, "/lock/info", resource=resource)["waiters"])

    for owner, name in (("a", "first"), ("b", "first"), ("c", "second"), ("d", "second")):
        acquire(owner, resource=name, limit=2)
    acquire("x", resource="x")
    acquire("y", resource="y")
    wait("x", "first", limit=2)
    wait("a", "x")
    acquire("new", resource="first", limit=1)
    post(node, "/lock/release", owner="b", resource="first")
    wait("y", "second", limit=2)
    acquire("c", resources=[{"resource": "x"}, {"resource": "y"}], wait_ms=20000)


def large_ack(node):
    post(node, "/queue/configure", topic="jobs", keep_ms=DAY_MS)
    post(node, "/queue/publish", topic="jobs", messages=[{"data": 1}] * 1000)
    taken = post(node, "/queue/consume", topic="jobs", max=1000)["messages"]
    post(node, "/queue/ack", ids=[message["id"] for message in taken], value="x" * 1000000)


def redriven_unique(node):
    post(node, "/queue/publish", topic="mail", data="first")
    post(node, "/queue/publish", topic="mail/dead", data="parked",
         unique={"key": "user/7", "scope": "acked"})
    post(node, "/queue/redrive", topic="mail")
    post(node, "/queue/drop", topic="mail/dead")
    (HERE / "backup.xz").write_bytes(lzma.compress(node.get("/snapshot").body))
    for _ in range(200):  # until the log of the requests above is compacted
        post(node, "/cache/put", key="filler", value="x" * 4000)
    node.stop()


for make in (lowered_semaphore, large_ack, redriven_unique):
    with Cluster(size=1, flags=["--groups", "1"], start=False) as cluster:
        node = cluster["n1"]
        node.extra = ["--snapshot-bytes", "16384"] if make is redriven_unique else []
        node.prefix = ["prlimit", f"--as={1 << 30}"]
        cluster.start()
        wait_until(lambda: (response := post(node, "/queue/drop", topic="none"))
                   and response.status == 200)
        post(node, "/cache/put", key="before", value="kept")
        make(node)
        wait_until(lambda: not node.is_running, what="the crash")
        node.kill()
        node.start()
        wait_until(lambda: not node.is_running, what="the crash after a restart")
        node.kill()
        print(make.__name__, node.log_text()[-300:])
        with tarfile.open(HERE / f"{make.__name__}.tar.xz", "w:xz") as archive:
            archive.add(node.data, "n1")
