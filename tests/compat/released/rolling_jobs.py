"""The job features during a rolling upgrade from a version that lacks them, on both engines.

    rolling_jobs.py OLD_RUKUND NEW_RUKUND

While one node is old, new nodes reject the features with a clear error. Afterwards the features
work on topics that the old version created."""

import concurrent.futures
import pathlib
import sys

from fixtures.redis import Redis
from kit import Checks, Cluster, ask, call, wait_until
from rolling import replace

JOB_VERSION = 8


def new_requests(delivery):
    return [
        ("queue.subscribe", {"topic": "events", "to": "work"}),
        ("queue.publish", {"topic": "work", "data": "tenant", "tenant": "a"}),
        ("queue.configure", {"topic": "work", "rate_max": 1000}),
        ("queue.configure", {"topic": "work", "deliveries_max": 0}),
        ("queue.configure", {"topic": "work", "dead_topic": "failed"}),
        ("queue.consume", {"topics": ["idle", "other"]}),
        ("queue.ack", {"id": delivery, "publish": [{"topic": "work", "data": "follow-up"}]}),
        ("schedule.set", {"name": "s", "cron": "0 0 1 1 *", "topic": "work", "data": "scheduled"}),
        ("schedule.run", {"name": "s"}),
        ("limit.take", {"name": "l", "rate": 1}),
        ("quota.set", {"prefix": "team/", "objects_max": 1}),
    ]


def served(node, operation, **fields):
    """Retries while a leader is being elected."""
    def attempt():
        response = call(node.http, operation, **fields)
        return response if response[0] != 503 else None

    return wait_until(attempt, 20, operation)


def is_upgraded(node):
    groups = ask(node.http, "GET", "/raft/state").json["groups"]
    return all(group["machine_version"] >= JOB_VERSION for group in groups)


def upgrade(check, cluster, new, engine):
    cluster.start()
    first, _, last = cluster.nodes
    for data in "taken", "old":
        served(last, "queue.publish", topic="work", data=data)
    delivery = served(last, "queue.consume", topic="work", visibility_ms=600000)[1]["id"]

    for node in cluster.nodes[:2]:
        replace(node, new, check)
    for operation, fields in new_requests(delivery):
        status, problem = call(first.http, operation, **fields)
        check(f"{engine}: {operation} asks for the upgrade",
              status >= 400 and problem["outcome"] == "not_done"
              and "upgrade" in problem["detail"], problem)
    check.same(f"{engine}: a plain publish", served(first, "queue.publish", topic="work",
                                                    data="mixed")[0], 200)

    replace(last, new, check)
    wait_until(lambda: all(map(is_upgraded, cluster.nodes)), 20, "the new machine version")
    for operation, fields in new_requests(delivery):
        status, response = served(first, operation, **fields)
        check(f"{engine}: {operation} works", status == 200, response)
    served(last, "queue.publish", topic="events", data="copied")
    wanted = ["copied", "follow-up", "mixed", "old", "scheduled", "tenant"]
    received = [served(last, "queue.consume", topic="work", wait_ms=10000)[1]["message"]
                for _ in wanted]
    check.same(f"{engine}: the messages", sorted(received, key=str), wanted)


def embedded(scenario, check, old, new):
    with Cluster(old) as cluster:
        scenario(check, cluster, new, "embedded")


def on_redis(scenario, check, old, new):
    with Cluster(old) as cluster:
        redis = Redis(cluster.folder / "redis")
        try:
            cluster.flags += ["--engine", "redis", "--redis-url", f"redis://127.0.0.1:{redis.port}"]
            scenario(check, cluster, new, "redis")
        finally:
            cluster.stop()
            redis.close()


def main(scenario):
    old, new = (pathlib.Path(program).resolve() for program in sys.argv[1:3])
    check = Checks()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for done in [pool.submit(run, scenario, check, old, new) for run in (embedded, on_redis)]:
            done.result()
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(upgrade)
