"""Job sets during a rolling upgrade from a version that lacks them, on both engines.

    rolling_sets.py OLD_RUKUND NEW_RUKUND

While one node is old, new nodes reject sets with a clear error. Afterwards the old Python SDK, which
must be on the path, completes a set in a topic that the old version created."""

import pathlib
import sys

import rukun

from kit import Checks, Cluster, call
from rolling import replace
from rolling_jobs import main, served

SET = {"topic": "parts", "name": "import"}
REQUESTS = [
    ("jobset.open", SET | {"on_success": {"topic": "summaries", "data": "finished"}}),
    ("queue.publish", {"topic": "parts", "jobset": "import", "data": "member"}),
    ("jobset.seal", SET),
    ("jobset.info", SET),
    ("jobset.list", {}),
    ("queue.consume", {"topic": "empty", "order": "rotate"}),
]


def upgrade(check: Checks, cluster: Cluster, new: pathlib.Path, engine: str) -> None:
    cluster.start()
    first, _, last = cluster.nodes
    served(last, "queue.publish", topic="parts", data="old")
    for node in cluster.nodes[:2]:
        replace(node, new, check)
    for operation, fields in REQUESTS:
        status, problem = call(first.http, operation, **fields)
        check(f"{engine}: {operation} asks for the upgrade",
              status >= 400 and problem["outcome"] == "not_done"
              and "upgrade" in problem["detail"], problem)

    problem = call(first.http, "jobset.retain", **SET)[1]
    check.same(f"{engine}: jobset.retain is not retried", problem["code"], "unsupported")

    replace(last, new, check)
    for operation, fields in REQUESTS:
        status, response = served(first, operation, **fields)
        check(f"{engine}: {operation} works", status == 200, response)
    with rukun.Client(first.http) as client:
        for topic, data in ("parts", "old"), ("parts", "member"), ("summaries", "finished"):
            (delivery,) = client.queue(topic).take(wait=20)
            check.same(f"{engine}: the old SDK gets {data}", delivery.data, data)
            delivery.ack()
    info = served(last, "jobset.info", **SET)[1]
    check.same(f"{engine}: the set", (info["state"], info["done"]), ("complete", 1))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(upgrade)
