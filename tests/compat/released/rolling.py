"""An upgrade under load: three nodes of OLD are replaced by NEW, one after the other.

    rolling.py OLD_RUKUND NEW_RUKUND embedded|redis|redis-cluster|redis-sentinel REDIS_FORMAT_OF_OLD

Locks, queues and caches are used over HTTP meanwhile, with retries under the same request id, as
applications do. Afterwards nothing that was acknowledged may be missing, no lock may have had two
holders, and no call may have hung or kept failing. A node must also be able to go back to OLD while
others still run it."""

import contextlib
import http.client
import json
import pathlib
import sys
import threading
import time

import releases
from kit import HERE, SLOW, Checks, Cluster, call, wait_until

sys.path.append(str(HERE.parents[1] / "support"))
from harness import redis_server  # noqa: E402
from harness.notifications import released_user  # noqa: E402

ATTEMPTS_MAX = int(100 * SLOW)
PAUSE = 0.01  # between the calls of a worker


class Worker(threading.Thread):
    """A client: each call is tried at one node after the other until it is answered."""

    def __init__(self, load, number):
        super().__init__(daemon=True, name=f"{type(self).__name__.lower()}{number}")
        self.load = load
        self.at = number
        self.seq = 0
        self.calls = 0
        self.problem = None

    def call(self, operation, **fields):
        """The document of a call that was done, or a refusal that is an answer."""
        self.seq += 1
        headers = {"Idempotency-Key": f"{self.name}/{self.seq}"}
        for _ in range(ATTEMPTS_MAX):
            node = self.load.cluster.nodes[self.at % 3]
            try:
                status, answer = call(node.http, operation, headers, 10, **fields)
            except TimeoutError:
                raise
            except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
                status, answer = 0, repr(error)
            if status and status not in (421, 429, 503, 504, 507):
                self.calls += 1
                return status, answer
            self.at += 1
            time.sleep(0.05)
        raise RuntimeError(f"{operation} failed {ATTEMPTS_MAX} times, last with {status} {answer}")

    def run(self):
        try:
            while not self.load.is_over:
                self.step()
                time.sleep(PAUSE)
        except Exception as error:  # pylint: disable=broad-except
            self.problem = error


class Locker(Worker):
    """Takes the one lock that all of them want."""

    def step(self):
        status, grant = self.call("lock.acquire", resource="roll", owner=self.name, wait_ms=2000)
        if status == 409:
            return
        began = time.monotonic()
        time.sleep(0.005)
        ended = time.monotonic()
        status, answer = self.call("lock.release", resource="roll", owner=self.name,
                                   fence=grant["fence"])
        self.load.grants.append((grant["fence"], began, ended, status, answer))


class Publisher(Worker):
    def step(self):
        status, answer = self.call("queue.publish", topic="roll", data=[self.name, self.seq],
                                   publish_id=f"{self.name}/{self.seq}")
        if status == 200:
            self.load.published[answer["id"]] = [self.name, self.seq - 1]


class Consumer(Worker):
    def step(self):
        status, job = self.call("queue.consume", topic="roll", wait_ms=500)
        if status != 200 or job["message"] is None:
            return
        status, _ = self.call("queue.ack", id=job["id"])
        if status == 200:
            self.load.acked.append(job["message_id"])


class Writer(Worker):
    """Counts, and writes what it has counted."""

    count = 0

    def step(self):
        status, answer = self.call("cache.add", key="sum", delta=1)
        if status == 200:
            self.count += 1
        status, answer = self.call("cache.put", key=self.name, value=self.count)
        if status == 200:
            status, answer = self.call("cache.get", key=self.name)
            if answer.get("value") != self.count:
                raise ValueError(f"{self.name} is {answer}, not {self.count}")


class Holder(Worker):
    """Holds a lock all the time, by a session that it keeps alive."""

    def begin(self, ttl_ms):
        self.session = self.call("session.open", ttl_ms=ttl_ms)[1]["session"]
        self.fence = self.call("lock.acquire", resource="held", owner="h",
                               session=self.session)[1]["fence"]

    def step(self):
        status, answer = self.call("session.keepalive", session=self.session)
        if status != 200:
            raise ValueError(f"the session is lost: {answer}")
        time.sleep(0.5)


class Load:
    def __init__(self, cluster, session_ttl_ms=20000):
        self.cluster = cluster
        self.is_over = False
        self.grants, self.published, self.acked = [], {}, []
        self.workers = [kind(self, number) for kind in (Locker, Publisher, Consumer, Writer)
                        for number in range(2)]
        self.holder = Holder(self, 0)
        self.holder.begin(session_ttl_ms)
        self.workers.append(self.holder)
        for worker in self.workers:
            worker.start()

    def advance(self):
        """Waits until every worker has completed further calls."""
        goals = {worker: worker.calls + (1 if worker is self.holder else 30)
                 for worker in self.workers}
        wait_until(lambda: any(worker.problem for worker in goals) or all(
            worker.calls >= goal for worker, goal in goals.items()), 120, "further calls")

    def stop(self):
        self.is_over = True
        for worker in self.workers:
            worker.join(90 * SLOW)


def replace(node, program, check):
    """As the manual says: stop it, start the new program, wait for /readyz."""
    code = node.stop()
    check(f"{node.name} stops as asked", code in (0, None), code)
    node.start(program)
    node.cluster.wait_ready()


def judge(check, load, cluster):
    for worker in load.workers:
        check(f"{worker.name} went on", worker.problem is None and not worker.is_alive(),
              repr(worker.problem))
    grants = sorted(load.grants)
    check("locks were taken", len(grants) > 20, len(grants))
    check("no fence was given twice", len({grant[0] for grant in grants}) == len(grants))
    overlaps = [(one, two) for one, two in zip(grants, grants[1:]) if two[1] < one[2]]
    check("a lock had one holder at a time", not overlaps, overlaps[:3])
    lost = [grant for grant in grants if grant[3] != 200]
    check("no lock was lost", not lost, lost[:3])
    holders = call(cluster.nodes[0].http, "lock.info", resource="held")[1]["holders"]
    check("who held a lock all the time still does",
          [one["fence"] for one in holders] == [load.holder.fence], holders)

    acked = set(load.acked)
    while (job := call(cluster.nodes[0].http, "queue.consume", topic="roll",
                       wait_ms=500)[1])["message"] is not None:
        call(cluster.nodes[1].http, "queue.ack", id=job["id"])
        acked.add(job["message_id"])
    in_flight = call(cluster.nodes[0].http, "queue.info", topic="roll")[1]["in_flight"]
    missing = set(load.published) - acked
    check("messages were published", len(load.published) > 20, len(load.published))
    check("every published message came", len(missing) <= in_flight, list(missing)[:3])
    check("none was acknowledged twice", len(load.acked) == len(set(load.acked)))

    writers = [worker for worker in load.workers if isinstance(worker, Writer)]
    total = sum(worker.count for worker in writers)
    _, answer = call(cluster.nodes[2].http, "cache.get", key="sum")
    check("every addition counts, and once", answer["value"] == total > 20, (answer, total))
    for worker in writers:
        _, answer = call(cluster.nodes[1].http, "cache.get", key=worker.name)
        check(f"{worker.name}'s last value", answer["value"] == worker.count, answer)


def format_of(redis):
    return redis("HGET", "app:rukun:meta", "format")


def leave_items(cluster):
    """Returns requests whose responses depend on what the old nodes have stored."""
    def ask_first(operation, request_id=None, **fields):
        headers = {"Idempotency-Key": request_id} if request_id else {}
        status, answer = call(cluster.nodes[0].http, operation, headers, **fields)
        return status, {name: answer.get(name) for name in ("id", "value", "result", "code")}

    ask_first("queue.configure", topic="kept", keep_ms=3600000, dedup_ms=3600000)
    job = ask_first("queue.publish", topic="kept", data=1, fence=2, fence_name="f")[1]["id"]
    ask_first("queue.ack", id=ask_first("queue.consume", topic="kept")[1]["id"], value="done")
    return lambda: [ask_first("queue.job", id=job),
                    ask_first("queue.publish", topic="kept", data=1, publish_id="p"),
                    ask_first("queue.publish", "publish", topic="kept", data=1),
                    ask_first("cache.add", "add", key="kept", delta=1),
                    ask_first("queue.publish", topic="kept", data=1, fence=1, fence_name="f")]


def upgrade(check, cluster, old, new, redis, old_format):
    load = Load(cluster.start())
    if redis:
        wait_until(lambda: format_of(redis) == old_format, 20, "the old nodes set their format")
    repeat = leave_items(cluster)
    responses = repeat()
    check("the old nodes store items", all(status == 200 for status, _ in responses[:-1]), responses)
    first = cluster.nodes[0]
    for node, program in (first, new), (first, old), *((node, new) for node in cluster.nodes):
        load.advance()
        if redis:
            check("Redis keeps the format of the old nodes", format_of(redis) == old_format)
        replace(node, program, check)
    cluster.wait_settled()
    if redis:
        newest = str(releases.newest_redis_format())
        wait_until(lambda: format_of(redis) == newest, 20, "Redis has the newest format")
        load.advance()
    load.advance()
    load.stop()
    check("the new nodes find those items", repeat() == responses, responses)
    judge(check, load, cluster)


def start_redis(stack, kind):
    """Returns the URL, and the server that has rukun:meta. A Cluster and Sentinel have the
    released ACL."""
    if kind == "redis-cluster":
        group = stack.enter_context(redis_server.Cluster(
            layout=redis_server.Cluster.even_layout(3), node_timeout_ms=15000, maxmemory="1gb",
            aof=True))
        return released_user(group.servers, group.url()), group.owner(group.slot("app:rukun:meta"))
    if kind == "redis-sentinel":
        group = stack.enter_context(redis_server.Sentinels(down_after_ms=30000, aof=True))
        return released_user(group.data, group.url()), group.master()
    server = stack.enter_context(redis_server.Redis(aof=True))
    return server.url(query="prefix=app:"), server


def main():
    old, new = (pathlib.Path(program).resolve() for program in sys.argv[1:3])
    check = Checks()
    engine, redis = sys.argv[3].split("-")[0], None
    with contextlib.ExitStack() as stack, Cluster(old, flags=["--engine", engine]) as cluster:
        if engine == "redis":
            url, redis = start_redis(stack, sys.argv[3])
            cluster.flags += ["--redis-url", url]
        upgrade(check, cluster, old, new, redis, sys.argv[4])
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    main()
