"""Observes how the nodes of the Redis engine notify each other."""

import concurrent.futures
import re
import time
from collections.abc import Callable, Iterable

from harness.redis_server import Connection, Redis, wait_until

#: The ACL that the documentation of b43979c4 gives for a Cluster.
RELEASED_ACL = """on >secret ~app:* &app:* +@hash +@list +@string +@sortedset +eval +evalsha +del
    +exists +persist +pexpire +pexpireat +pttl +rename +time +unlink +publish +ping +scan +select
    +subscribe +unsubscribe +wait +info +config|get +role +client|setname +cluster|slots
    +asking""".split()


def released_user(servers: Iterable[Redis], url: str) -> str:
    """Creates a user with the released ACL. Returns its URL, given one without a query."""
    for server in servers:
        server("ACL", "SETUSER", "rukun", *RELEASED_ACL)
    return url.replace("://", "://rukun:secret@") + "?prefix=app:"


def broadcasts(servers: Iterable[Redis]) -> int:
    """The pub/sub messages that the servers have received over the Cluster bus."""
    return sum(int(count) for server in servers for count in re.findall(
        r"messages_publish(?:shard)?_received:(\d+)", server("CLUSTER", "INFO")))


def wait_sharded(masters: list[Redis], nodes: Iterable) -> None:
    """Waits until every node publishes on shard channels."""
    def is_quiet() -> bool:
        before = broadcasts(masters)
        for node in nodes:
            for key in "abcdefgh":
                node.post("/cache/put", {"key": f"probe-{key}", "value": 1})
        time.sleep(0.1)
        return broadcasts(masters) == before and all(
            master("PUBSUB", "SHARDCHANNELS") for master in masters)
    wait_until(is_quiet, what="no node broadcasts")


def count_consumes(masters: list[Redis], key: str, run: Callable[[], object]) -> int:
    """The consume scripts on the topic with that key during run(), including the empty ones, and
    the scripts with which a node passes its turn."""
    def count(monitor: Connection) -> int:
        total = 0
        while "end of count" not in (line := monitor.read()):
            if f'"{key}"' in line and '"EVAL' in line:
                total += line.count("\\xa7consume") + line.count('"pass"')
        return total

    monitors = [master.connect(timeout=60) for master in masters]
    with concurrent.futures.ThreadPoolExecutor(len(masters)) as pool:
        for monitor in monitors:
            monitor("MONITOR")
        counts = [pool.submit(count, monitor) for monitor in monitors]
        try:
            run()
        finally:
            for master in masters:
                master("ECHO", "end of count")
        total = sum(one.result() for one in counts)
    for monitor in monitors:
        monitor.close()
    return total
