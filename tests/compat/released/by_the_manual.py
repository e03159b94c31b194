"""An application and a cluster that follow the last release's manual are upgraded by today's.

    by_the_manual.py OLD_RUKUND NEW_RUKUND OLD_CLI NEW_CLI embedded|redis

The application uses the released SDK, and stays connected. The nodes have a deprecated setting,
which the operator finds and renames. At the end, Redis and all
nodes are killed, and nothing may be lost."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys

import rukun
from kit import HERE, Access, Checks, Cluster

sys.path.append(str(HERE.parents[1] / "support"))
from harness.redis_server import Redis  # noqa: E402

CHANGELOG = HERE.parents[2] / "CHANGELOG.md"
ADMIN_TOKEN = "root." + "0123456789abcdef" * 4
BACKLOG = [f"{number:05}".ljust(1000) for number in range(3000)]
LONG = 3600


class Application:
    def __init__(self, check: Checks, cluster: Cluster, token: str) -> None:
        self.check = check
        self.client = client = rukun.Client(cluster.rpc, token=token, session_ttl=600, deadline=60)
        self.lock = client.lock("orders/42").acquire()
        self.cache = client.cache("orders")
        self.cache.put("42", "paid", ttl=LONG, fence=self.lock.fence)
        client.call("cache.add", cache="orders", key="count", delta=7)
        self.backlog, self.thumbs = client.queue("backlog"), client.queue("thumbs")
        for first in range(0, len(BACKLOG), 500):
            self.backlog.publish_many(BACKLOG[first:first + 500])
        self.thumbs.publish("dead")
        self.thumbs.take()[0].reject("unknown format")
        self.thumbs.publish("in flight")
        (self.job,) = self.thumbs.take(visibility=LONG)
        self.thumbs.publish("delayed", delay=LONG)
        client.queue("orders").subscribe("billing")
        client.call("schedule.set", name="tick", topic="ticks", data=1, every_ms=1000)
        self.parts = client.queue("parts")
        self.submit()
        self.parts.take()[0].ack("early")

    def submit(self) -> int:
        step = rukun.Message("summaries", "done")
        return int(self.parts.jobset("import").submit(range(3), on_complete=step).total)

    def work(self) -> None:
        """Uses each feature once."""
        with self.client.lock("other", wait=30) as lock:
            self.cache.put("other", lock.fence, fence=lock.fence)
            self.check.same("a cache read", self.cache.get("other"), lock.fence)
        self.client.queue("orders").publish(lock.fence)
        self.check.same("a copy", self.drain("billing", 1), [lock.fence])
        self.client.call("queue.purge", topic="ticks")
        self.check.same("a firing", self.drain("ticks", 1)[:1], [1])

    def drain(self, topic: str, count: int) -> list[object]:
        data: list[object] = []
        while len(data) < count and (jobs := self.client.queue(topic).take(max=500, wait=30)):
            self.client.call("queue.ack", ids=[job.id for job in jobs])
            data += [job.data for job in jobs]
        return data

    def finish(self) -> None:
        same = self.check.same
        holders = self.client.call("lock.info", resource="orders/42")["holders"]
        same("the lock's holder", [holder["fence"] for holder in holders], [self.lock.fence])
        self.lock.release()
        same("the cache", [self.cache.get("42"), self.cache.get("count")], ["paid", 7])
        self.check("the backlog is complete and in order",
                   self.drain("backlog", len(BACKLOG)) == BACKLOG)
        self.job.ack()
        same("the delayed job", self.client.call("queue.info", topic="thumbs")["delayed"], 1)
        same("the redrive", self.thumbs.redrive(), 1)
        same("the dead letter", self.drain("thumbs", 1), ["dead"])
        same("a repeated submit", self.submit(), 3)
        same("the rest of the set", self.drain("parts", 2), [1, 2])
        same("its next step", self.drain("summaries", 1), ["done"])
        same("its first result", next(iter(self.parts.jobset("import").results())).result, "early")
        self.client.close()


def run(cli: str, cluster: Cluster, *words: str) -> str:
    variables = os.environ | {"RUKUN_ENDPOINTS": cluster.rpc, "RUKUN_TOKEN": ADMIN_TOKEN,
                              "RUKUN_RUKUND": str(cluster.program)}
    done = subprocess.run([cli, *words], env=variables, cwd=cluster.folder, text=True,
                          capture_output=True)
    if done.returncode != 0:
        raise RuntimeError(f"rukun {' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def rename_settings(cluster: Cluster) -> int:
    """Follows "Before you upgrade", and returns the number of renamed settings."""
    warnings = subprocess.run([cluster.program, *cluster.flags, "--check-config"], text=True,
                              capture_output=True, check=True).stderr
    names = dict(re.findall(r"^\| `([-\w]+)` \| `([-\w]+)` \|", CHANGELOG.read_text(), re.M))
    found = re.findall(r"the setting (\S+) is deprecated", warnings)
    for name in found:
        cluster.flags[cluster.flags.index(f"--{name}")] = f"--{names[name]}"
    return len(found)


def upgrade(check: Checks, cluster: Cluster, redis: Redis | None, new: str, old_cli: str,
            new_cli: str) -> None:
    cluster.start().wait_connected()
    run(old_cli, cluster, "token", "create", "ops", "--role", "admin")
    application = Application(check, cluster,
                              run(old_cli, cluster, "token", "create", "shop", "--role", "app"))
    if not redis:
        run(old_cli, cluster, "snapshot", "save", "before-upgrade.backup")
    check.same("the renamed settings", rename_settings(cluster), 1)
    for node in cluster.nodes:
        run(new_cli, cluster, "cluster", "can-stop", node.name, "--wait", "10m")
        node.stop()
        node.start(new)
        cluster.wait_ready()
        application.work()
    cluster.program = new
    cluster.wait_settled()

    for node in cluster.nodes:
        node.stop(signal.SIGKILL)
    if redis:
        redis.restart()
    cluster.start()
    application.work()
    application.finish()


def main(old: str, new: str, old_cli: str, new_cli: str, engine: str) -> None:
    check, redis = Checks(), None
    Access.token = ADMIN_TOKEN
    with contextlib.ExitStack() as stack, Cluster(old, flags=["--engine", engine]) as cluster:
        token_file = pathlib.Path(cluster.folder, "admin.token")
        token_file.write_text(ADMIN_TOKEN + "\n")
        cluster.flags += ["--admin-token", str(token_file)]
        if engine == "redis":
            redis = stack.enter_context(Redis(aof=True))
            cluster.flags += ["--redis-url", redis.url(query="prefix=app:&check-ms=1000"),
                              "--redis-lock-grace-ms", "1000"]
        upgrade(check, cluster, redis, new, old_cli, new_cli)
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 6:
        sys.exit(__doc__)
    main(*sys.argv[1:])
