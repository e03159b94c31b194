"""The parts `data/COMMIT`: opens what a cluster of the release stored, and checks that nothing is lost.

Nodes get new ports, and the clock of the day on which the data were written. The scenarios are:

    folders   The data directories of three nodes. n3 leads. It was killed, and half of its data is
              in its log.
    later     The same, more than a year later. n1 leads, and all of its data is in snapshots.
    backup    A backup, restored into three new nodes.
    redis     A Redis dump, with the data directories of the nodes that used it."""

import dataclasses
import importlib
import json
import lzma
import os
import pathlib
import subprocess
import tarfile
import time
from collections.abc import Callable, Sequence
from typing import Any

from checks.context import Context
from checks.expectations import DAY, verify, verify_writable
from fixtures.aws import aws, with_sqs
from fixtures.clock import Clock
from fixtures.redis import redis_engine
from fixtures.stubs import install_stubs
from kit import SLOW, Access, Cluster, Fields, Node, ask, call, wait_until
from releases import RELEASES


@dataclasses.dataclass(frozen=True)
class Stored:
    """How to open the data/ directory of a release. Each COMMIT/stored.py has one as STORED."""

    #: By how many days the scenario `later` advances the clock.
    later_days: int = 3653
    #: Whether the Redis data require the token, and the nodes listen for SQS.
    has_sqs_and_redis_tokens: bool = True
    #: Whether the locks that were held stay closed after a restore of the backup.
    backup_closes_locks: bool = False
    #: How often a request is sent while it returns 503, which means that it had no effect.
    attempts: int = 3
    #: More scenarios. Each takes the Opener.
    scenarios: Sequence[Callable[..., None]] = ()
    #: Reads what the SDKs stored. Takes the Opener, the cluster and `has_locks`. It also runs on
    #: the data of later releases.
    read_with_sdks: Callable[..., None] | None = None
    #: Takes the Opener and the node that leads all groups. It also runs for later releases.
    check_leader: Callable[..., None] | None = None


def connect(cluster: Cluster) -> Any:
    """Returns a client of the Python SDK. The runner reads the tables without an SDK."""
    import rukun
    return rukun.Client(cluster.rpc, token=Access.token, deadline=30 * SLOW)


class Opener:
    """The data of one release, and the operations that the scenarios share."""

    def __init__(self, context: Context) -> None:
        self.check, self.target = context.check, context.target
        # open_data.py opens the data of the first release.
        self.history = [importlib.import_module(f"{commit}.stored").STORED
                        for commit in RELEASES[1:RELEASES.index(context.commit) + 1]]
        self.options = self.history[-1]
        self.data = context.folder / "data"
        self.expect = json.loads(self.decompress("expect.json.xz"))

    def decompress(self, name: str) -> bytes:
        return lzma.decompress((self.data / name).read_bytes())

    def unpack(self, name: str, folder: pathlib.Path) -> None:
        with tarfile.open(self.data / name) as archive:
            archive.extractall(folder)

    def new_cluster(self) -> Cluster:
        cluster = Cluster(self.target.rukund)
        return with_sqs(cluster) if self.options.has_sqs_and_redis_tokens else cluster

    def verify(self, cluster: Cluster, lines: Sequence[Fields], now_ms: float) -> None:
        """Lines with an access key pair are AWS actions, which are signed with the nodes' clock."""
        lead = now_ms / 1000 - time.time()
        for line in lines:
            if "pair" in line and now_ms <= line.get("until", now_ms):
                seen = aws(cluster.nodes[1], line["pair"], line["call"], line["with"],
                           time.time() + lead)
                self.check.has(line["what"], seen, {"status": 200} | line["is"])
        verify(self.check, cluster, [line for line in lines if "pair" not in line], now_ms,
               self.options.attempts)

    def read_with_sdks(self, cluster: Cluster, has_locks: bool) -> None:
        for stored in self.history:
            if stored.read_with_sdks:
                stored.read_with_sdks(self, cluster, has_locks)

    def make_leader(self, node: Node) -> None:
        def leads() -> bool:
            groups = ask(node.http, "GET", "/raft/state").json["groups"]
            return (all(group["role"] == "leader" for group in groups) or
                    not call(node.http, "cluster.transfer", to=node.name))
        wait_until(leads, 60, f"{node.name} leads all groups", 0.3)
        for stored in self.history:
            if stored.check_leader:
                stored.check_leader(self, node)

    def run_tool(self, cluster: Cluster, *words: str | pathlib.Path, succeeds: bool = True,
                 **variables: str) -> None:
        result = subprocess.run([self.target.tool, *words], env=os.environ | variables, text=True,
                                cwd=cluster.folder, capture_output=True, timeout=120 * SLOW)
        self.check(f"rukun {words[0]} {words[1]} is {'done' if succeeds else 'refused'}",
                   (result.returncode == 0) == succeeds, result.stderr)


def folders(opener: Opener, leader: int = 2, elapsed_ms: int = 5000) -> None:
    check, expect = opener.check, opener.expect
    Access.token = expect["token"]
    with opener.new_cluster() as cluster:
        opener.unpack("nodes.tar.xz", cluster.folder)
        clock = Clock(cluster.folder, expect["stored_ms"] + elapsed_ms)
        for node in cluster.nodes:
            result = subprocess.run([cluster.program, "inspect", node.data], capture_output=True)
            check(f"{node.name}'s folder is sound", result.returncode == 0, result.stdout[-300:])
        cluster.environment |= clock.environment
        cluster.start()
        audit, *lines = expect["folders"]  # A leadership transfer adds audit entries.
        opener.verify(cluster, [audit], clock.now_ms())
        opener.make_leader(cluster.nodes[leader])
        opener.verify(cluster, lines, clock.now_ms())
        if elapsed_ms < DAY:
            opener.read_with_sdks(cluster, has_locks=True)
        verify_writable(check, cluster)
        check("all nodes stop as asked", cluster.stop() == [0, 0, 0])


def later(opener: Opener) -> None:
    folders(opener, leader=0, elapsed_ms=opener.options.later_days * DAY)


def backup(opener: Opener) -> None:
    Access.token = opener.expect["token"]
    with opener.new_cluster() as cluster:
        clock = Clock(cluster.folder, opener.expect["stored_ms"] + 60000)
        file = cluster.folder / "backup"
        file.write_bytes(opener.decompress("backup.xz"))
        for words in (["verify", file], *(["restore", file, "--data", node.data]
                                          for node in cluster.nodes)):
            opener.run_tool(cluster, "snapshot", *words, RUKUN_RUKUND=cluster.program)
        cluster.environment |= clock.environment
        cluster.start()
        opener.verify(cluster, opener.expect["backup"], clock.now_ms())
        opener.read_with_sdks(cluster, has_locks=False)
        verify_writable(opener.check, cluster)


def redis(opener: Opener) -> None:
    Access.token = None
    with opener.new_cluster() as cluster:
        clock = Clock(cluster.folder, opener.expect["redis_stored_ms"] + 5000)
        commands = cluster.folder / "redis.txt"
        commands.write_bytes(opener.decompress("redis.txt.xz"))
        with redis_engine(cluster, "--redis-lock-grace-ms", "0", environment=clock.environment) as server:
            server("CONFIG", "SET", "appendfsync", "no")
            server.load(commands)
            server("CONFIG", "SET", "appendfsync", "always")
            opener.unpack("redis-nodes.tar.xz", cluster.folder)
            cluster.environment |= clock.environment
            cluster.start()
            if opener.options.has_sqs_and_redis_tokens:
                Access.token = opener.expect["token"]
            opener.verify(cluster, opener.expect["redis"], clock.now_ms())
            opener.read_with_sdks(cluster, has_locks=True)
            verify_writable(opener.check, cluster)


def data(context: Context) -> None:
    install_stubs(context.target.bindings)
    opener = Opener(context)
    for scenario in folders, later, backup, redis, *opener.options.scenarios:
        count = context.check.count
        context.check.part(scenario, opener)
        print(f"{scenario.__name__}: {context.check.count - count}", flush=True)
