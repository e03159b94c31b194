"""The check `metrics`: the names, types and labels of metrics, on both engines."""

import contextlib
import re

from checks.context import Context
from checks.populated import TOURS, lock_waiter, new_cluster, populate
from fixtures.redis import redis_engine
from fixtures.secured import Secured
from kit import ask, bearer, call, done, wait_until


def scraped(cluster: Secured) -> set[str]:
    """The facts of all nodes together, because only a leader reports some series."""
    facts = set()
    for node in cluster.nodes:
        for line in ask(node.http, "GET", "/metrics").body.decode().splitlines():
            if line.startswith("# TYPE "):
                facts.add(line[7:])
            elif line and not line.startswith("#"):
                name = re.match(r"\w+", line).group()
                facts |= {f"{name} label {label}" for label in re.findall(r'[{,](\w+)="', line)}
    return facts


def compare_metrics(context: Context, cluster: Secured, name: str) -> None:
    at = cluster.nodes[0].http
    populate(TOURS[-1], cluster)
    for number in range(9):  # More topics and clients than the nodes report by name.
        done(at, "queue.publish", {"User-Agent": f"client{number}"}, topic=f"t{number}", data=1)
    call(at, "cache.get", bearer("no.such"), key="k")
    with lock_waiter(cluster):
        facts: set[str] = set()

        def has_all() -> bool:
            facts.update(scraped(cluster))
            return not context.should_record(name) and facts >= set(context.lines(name))
        with contextlib.suppress(TimeoutError):  # With Redis, some series take seconds to appear.
            wait_until(has_all, 10 if context.should_record(name) else 60, pause=0.3)
        context.compare(name, sorted(facts))


def metrics(context: Context) -> None:
    few = ["--metrics-max-names", "2", "--metrics-max-clients", "2"]
    with new_cluster(context, TOURS[-1], few) as cluster:
        compare_metrics(context, cluster.start(), "metrics.txt")
    with new_cluster(context, TOURS[-1], few) as cluster, \
            redis_engine(cluster, "--redis-lock-grace-ms", "0"):
        cluster.use_token_file()
        compare_metrics(context, cluster.start(), "metrics-redis.txt")
