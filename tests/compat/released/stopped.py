"""A cluster of a release before 0.8.0 stops for its upgrade, and loses nothing.

    stopped.py OLD_RUKUND NEW_RUKUND embedded|redis stop|mix

With `mix`, the operator first tries a rolling upgrade. The new node must stay unready and log the
remedy, while the old nodes keep serving."""

import contextlib
import sys

import releases
from kit import Checks, Cluster, call, done, wait_until
from rolling import Load, format_of, judge, leave_items, start_redis

BACKLOG = list(range(40))
#: Long enough for the stop, during which Redis's clock keeps running.
SESSION_TTL_MS = 600000
REMEDY = "stop all nodes"


def try_one_new_node(check: Checks, cluster: Cluster, load: Load, new: str) -> None:
    node = cluster.nodes[0]
    node.stop()
    node.start(new)
    wait_until(lambda: REMEDY in node.log.read_text(), 60, f'the new node logs "{REMEDY}"')
    for _ in range(2):
        load.advance()
        check("the new node is not ready", not node.is_ready())
    check.same("a write at the new node", call(node.http, "cache.put", key="rejected", value=1)[0], 503)


def upgrade(check: Checks, cluster: Cluster, new: str, is_mixed: bool) -> None:
    cluster.start().wait_settled()
    at = cluster.nodes[0].http
    load, repeat = Load(cluster, SESSION_TTL_MS), leave_items(cluster)
    responses = repeat()
    check("the old nodes store items", all(status == 200 for status, _ in responses[:-1]), responses)
    done(at, "queue.publish", topic="backlog", messages=[{"data": number} for number in BACKLOG])
    load.advance()
    if is_mixed:
        try_one_new_node(check, cluster, load, new)
    load.stop()

    cluster.upgrade_with_a_stop(new)
    check("the new nodes find those items", repeat() == responses, responses)
    messages = done(at, "queue.consume", topic="backlog", max=100)["messages"]
    check.same("the backlog", [message["message"] for message in messages], BACKLOG)
    judge(check, load, cluster)


def main(old: str, new: str, engine: str, way: str) -> None:
    check = Checks()
    with contextlib.ExitStack() as stack, Cluster(old, flags=["--engine", engine]) as cluster:
        if engine == "redis":
            url, redis = start_redis(stack, engine)
            cluster.flags += ["--redis-url", url]
        upgrade(check, cluster, new, is_mixed=way == "mix")
        if engine == "redis":
            check.same("the format of Redis", format_of(redis), str(releases.newest_redis_format()))
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    main(*sys.argv[1:])
