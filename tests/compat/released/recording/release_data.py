"""Writes the data/ directory of a release, by running the Store in its data/make.py.

Each release's Store inherits from that of the release before it, so it stores every older kind of
object in the new formats. A Store writes everything twice: "early/" before the nodes take snapshots,
and "late/" afterwards, so that it is in their logs. Then n1 provides the backup, for which it takes
snapshots again. Finally n3 is killed, and n1 and n2 stop."""

import importlib
import json
import lzma
import os
import pathlib
import signal
import sys
import tarfile
import time
from collections.abc import Iterable
from typing import Any

from fixtures.redis import redis_engine
from fixtures.stubs import install_stubs
from kit import Access, ask, bearer, wait_until

USAGE = "usage: python3 -m COMMIT.data.make RUKUND BINDINGS/PYTHON DIRECTORY"
#: Messages that are large enough to move to disk: their number, a batch of them, and a body.
BACKLOG, BATCH, PADDING = 160, 8, {"$text": 60000}


def store_of(commit: str) -> type:
    """An import statement cannot name a directory that starts with a digit."""
    return importlib.import_module(f"{commit}.data.make").Store


def secret(name: str) -> str:
    """A made-up token, which gives access to nothing but these data."""
    return f"{name}.{'compat' * 8}"


def compress(file: pathlib.Path, content: bytes) -> None:
    file.write_bytes(lzma.compress(content, preset=9))


def pack(archive: pathlib.Path, paths: Iterable[pathlib.Path]) -> None:
    """Leaves out owners, times, and the disk reserve, which does not compress."""
    def plain(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        member.uid = member.gid = member.mtime = 0
        member.uname = member.gname = ""
        return None if member.name.endswith("/reserve") else member
    with tarfile.open(archive, "w:xz", preset=9) as out:
        for path in paths:
            out.add(path, path.name, filter=plain)


def embedded(kind: type, rukund: str, bindings: str, out: pathlib.Path) -> Any:
    with kind.new_cluster(rukund, ["--cluster", "compat", "--snapshot-threshold-bytes", "1GiB"]) as cluster:
        cluster.start().wait_settled()
        store = kind(cluster)
        store.token("token.create", "root", secret("root"), role="admin")
        Access.token = secret("root")
        wait_until(lambda: all(ask(node.http, "GET", "/cluster", None, bearer(None)).status == 401
                               for node in cluster.nodes))
        store.all(bindings)
        backup = ask(cluster.nodes[0].http, "GET", "/snapshot")
        assert backup.status == 200
        compress(out / "backup.xz", backup.body)
        store.ended_ms = int(time.time() * 1000)
        cluster.nodes[2].stop(signal.SIGKILL)
        assert cluster.stop()[:2] == [0, 0]
        pack(out / "nodes.tar.xz", [node.data for node in cluster.nodes])
        Access.token = None
        return store


def with_redis(kind: type, rukund: str, bindings: str, out: pathlib.Path) -> Any:
    with kind.new_cluster(rukund, ["--cluster", "compat"]) as cluster, redis_engine(cluster) as redis:
        cluster.start().wait_settled()
        store = kind(cluster, is_redis=True)
        store.redis = redis
        store.all(bindings)
        time.sleep(3)  # Until the nodes have stored the numbers of all topics.
        store.ended_ms = int(time.time() * 1000)
        assert cluster.stop() == [0, 0, 0]
        commands = cluster.folder / "redis.txt"
        commands.write_text(store.dump())
        digest = redis("DEBUG", "DIGEST")
        redis("FLUSHALL")
        redis.load(commands)
        assert redis("DEBUG", "DIGEST") == digest
        compress(out / "redis.txt.xz", commands.read_bytes())
        pack(out / "redis-nodes.tar.xz", [node.data for node in cluster.nodes])
        return store


def main(kind: type) -> pathlib.Path:
    """Writes the data of the Store class `kind`, and returns their directory."""
    if len(sys.argv) != 4:
        sys.exit(USAGE)
    rukund, bindings, folder = map(os.path.abspath, sys.argv[1:])
    out = pathlib.Path(folder)
    if (out / "expect.json.xz").exists():
        sys.exit(f"{out} already has data, which must not change; name another directory")
    out.mkdir(exist_ok=True)
    install_stubs(bindings)
    one, two = embedded(kind, rukund, bindings, out), with_redis(kind, rukund, bindings, out)
    expect = {"token": secret("root"), "stored_ms": one.ended_ms, "redis_stored_ms": two.ended_ms,
              "folders": one.kept, "backup": one.restored, "redis": two.kept}
    compress(out / "expect.json.xz", json.dumps(expect, indent=1).encode())
    return out
