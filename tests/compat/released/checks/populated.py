"""The cluster that the parts `api`, `tool` and `metrics` examine: it has objects of every kind."""

import contextlib
import subprocess
from collections.abc import Iterator, Sequence

from checks.context import Context
from fixtures.secured import Plaintext, Secured
from kit import done, wait_until

HOUR = 3600 * 1000


def new_cluster(context: Context, flags: Sequence[str] = ()) -> Secured:
    kind = Secured if context.release.uses_tls else Plaintext
    return kind(context.target.rukund, context.target.tool, flags=flags)


def populate(context: Context, cluster: Secured) -> list[str]:
    """Creates the objects of each release, newest first. Returns the IDs of two deliveries."""
    for release in reversed(context.release.history):
        if release.populate:
            release.populate(cluster)
    at = cluster.nodes[0].http
    session = done(at, "session.open", ttl_ms=HOUR, name="worker")["session"]
    done(at, "lock.acquire", resource="busy", owner="a", session=session)
    done(at, "queue.configure", topic="jobs", keep_ms=HOUR, retry_ms=0)
    done(at, "queue.publish", topic="jobs", messages=[
        {"data": n, "priority": 5, "group": f"g{n}", "headers": {"h": "1"}} for n in range(4)])
    failed = done(at, "queue.consume", topic="jobs", consumer="c")
    done(at, "queue.nack", id=failed["id"], reason="why", delay_ms=0)
    jobs = done(at, "queue.consume", topic="jobs", consumer="c", max=3, visibility_ms=HOUR)
    jobs = sorted(jobs["messages"], key=lambda job: -job["attempt"])
    done(at, "queue.nack", id=jobs[2]["id"], dead=True, reason="never")
    done(at, "cache.put", cache="shop", key="k", value=1, ttl_ms=HOUR, soft_ttl_ms=HOUR // 2)
    done(at, "cache.get", cache="shop", key="k")
    return [job["id"] for job in jobs[:2]]


@contextlib.contextmanager
def lock_waiter(cluster: Secured) -> Iterator[None]:
    """Runs a client that waits for the lock `busy`."""
    with subprocess.Popen([cluster.tool, "lock", "run", "busy", "--", "true"],
                          env=cluster.client_environment, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: done(cluster.nodes[0].http, "lock.info", resource="busy")["waiters"],
                       20, "a waiter")
            yield
        finally:
            process.kill()
