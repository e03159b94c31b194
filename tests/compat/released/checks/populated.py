"""The cluster that the checks `api`, `cli` and `metrics` examine, and the tours that run on it."""

import contextlib
import subprocess
from collections.abc import Iterator, Sequence

from checks.context import Context
from fixtures.secured import Plaintext, Secured
from kit import done, wait_until
from tours import basics, failures, job_sets, keyed_sets, origins, reserves, tenants, topics
from tours.tour import Tour

HOUR = 3600 * 1000
TOURS = [module.TOUR
         for module in (basics, topics, failures, job_sets, keyed_sets, reserves, origins, tenants)]


def new_cluster(context: Context, tour: Tour, flags: Sequence[str] = ()) -> Secured:
    kind = Secured if tour.uses_tls else Plaintext
    return kind(context.target.rukund, context.target.tool, flags=flags)


def populate(tour: Tour, cluster: Secured) -> list[str]:
    """Creates the objects of this tour and the earlier ones. Returns the IDs of two deliveries."""
    for one in TOURS[TOURS.index(tour)::-1]:
        if one.populate:
            one.populate(cluster)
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
