"""What an application is doing when the outage begins, and what it may expect afterwards."""

from __future__ import annotations

import contextlib
import itertools
import time

from harness.stores import ENGINE

from ..drivers import Command, Fields, SdkError
from ..sdk import LONG_MS, Client, Job, Lock
from .application import Application, Lasting
from .outage import REVOKED_PREFIX
from .plan import LONG_TTL_MS, SHORT_TTL_MS


class Activity:
    """Its methods run one at a time, in this order."""

    #: An SDK that lacks this capability leaves the activity out.
    needs: str | None = None

    def __init__(self, app: Application):
        self.app = app
        self.sdk = app.sdk
        self.name = app.name(type(self).__name__.lower())

    def begin(self) -> None:
        """Runs while the cluster is healthy."""

    def interrupt(self) -> None:
        """Runs once the fault is in place."""

    def step(self) -> None:
        """Runs repeatedly until the fault has ended. Calls may fail."""

    def finish(self) -> None:
        """Runs once the cluster is healthy again."""


class Probing(Activity):
    """Part of every plan: publishes, and tries a lock that the administrator holds."""

    def __init__(self, app: Application):
        super().__init__(app)
        self._topic = REVOKED_PREFIX + self.sdk.name("probe")
        self._numbers = itertools.count()
        self._acknowledged_at: dict[int, float] = {}
        self._not_done: set[int] = set()

    def begin(self) -> None:
        self.sdk.admin("lock.acquire", resource=self.name, owner="admin", lease_ms=LONG_MS)
        self.wait_until_working("on a healthy cluster")

    def _publish(self, client: Client) -> None:
        number = next(self._numbers)
        try:
            client.publish(self._topic, number)
        except SdkError as error:
            if error.outcome == "not_done":
                self._not_done.add(number)
            raise
        self._acknowledged_at[number] = time.monotonic()

    def _try_lock(self, client: Client, name: str) -> Lock:
        return client.lock(name, wait_ms=0, **self.app.lease(SHORT_TTL_MS))

    def step(self) -> None:
        with contextlib.suppress(SdkError):
            self._publish(self.app.client)
        if self.app.plan.fault != "restore":  # which ends the administrator's lock
            lock = self._try_lock(self.app.client, self.name)
            raise AssertionError("the client got a lock that another client holds, with the "
                                 f"fencing token {lock.fence}")

    def wait_until_working(self, when: str) -> None:
        def works(client: Client) -> bool:
            self._publish(client)
            self._try_lock(client, f"{self.name}/{next(self._numbers)}").release()
            return True
        self.app.eventually(lambda: works(self.app.client) and works(self.app.rival),
                            f"both clients publish and lock {when}")

    def finish(self) -> None:
        self.wait_until_working("after the outage")
        outage, stored = self.app.outage, set[int]()
        while messages := self.sdk.admin("queue.consume", topic=self._topic, max=1000,
                                         visibility_ms=LONG_MS)["messages"]:
            stored.update(message["message"] for message in messages)
        missing = [number for number, at in self._acknowledged_at.items()
                   if number not in stored and not outage.lost_from <= at <= outage.lost_until]
        assert not missing, f"acknowledged publishes are missing: {missing}"
        assert not stored & self._not_done, \
            f"publishes that failed as not_done are stored: {stored & self._not_done}"


class Holding(Activity):
    """The client holds a lock, and its rival keeps trying to get it."""

    def _acquire(self, client: Client, lease_ms: int) -> Lock:
        return self.app.granted(self.name, client.start(
            "lock.acquire", name=self.name, wait_ms=0, **self.app.lease(lease_ms)))

    def begin(self) -> None:
        self._lock = self.app.eventually(
            lambda: self._acquire(self.app.client, self.app.plan.session_ms), "it gets the lock")

    def step(self) -> None:
        self._acquire(self.app.rival, SHORT_TTL_MS).release()

    def finish(self) -> None:
        if not self.app.may_have_expired("session"):
            assert self._lock.is_held and self.sdk.holders(self.name) == [self._lock.fence], \
                "the lock was lost, although the outage was shorter than the session"
        self.app.release(self._lock)
        successor = self.app.eventually(lambda: self._acquire(self.app.rival, SHORT_TTL_MS),
                                        "the rival gets the released lock")
        assert successor.fence > self._lock.fence, "the fencing token has decreased"


class Waiting(Activity):
    """Three callers want one lock. Each gets it in turn."""

    acquire, release = "lock.acquire", "lock.release"

    def _fields(self) -> Fields:
        return {"name": self.name, **self.app.lease(self.app.plan.session_ms)}

    def _resource(self) -> str:
        return self.name

    def begin(self) -> None:
        self._locks: list[Lock] = []
        self._waiters = [Lasting(self.app, client, self.acquire, **self._fields())
                         for client in (self.app.rival, self.app.client, self.app.client)]

        def are_queued() -> bool:
            self.step()
            queued = self.sdk.admin("lock.info", resource=self._resource())["waiters"]
            return bool(self._locks) and len(queued) >= len(self._waiters)
        self.app.eventually(are_queued, "one caller has the lock and the others wait")

    def step(self) -> None:
        for waiter in [waiter for waiter in self._waiters if waiter.has_result()]:
            self._waiters.remove(waiter)
            self._locks.append(self.app.granted(self.name, waiter.command))

    def finish(self) -> None:
        def have_all_had_it() -> bool:
            self.step()
            while self._locks:
                self.app.release(self._locks.pop(), self.release)
            return not self._waiters
        self.app.eventually(have_all_had_it, "every waiter has had the lock")


class Campaigning(Waiting):
    needs = "elections"
    acquire, release = "election.campaign", "election.resign"

    def _fields(self) -> Fields:
        return {"election": self.name, "value": "candidate"}

    def _resource(self) -> str:
        return f"election/{self.name}"


class Observing(Activity):
    """An observer sees one leader before the outage, and another after it."""

    needs = "observe"

    def begin(self) -> None:
        self._observer = Lasting(self.app, self.app.client, "election.observe", election=self.name)
        self._seen: list[Fields] = []
        self._leader: Lock | None = None
        self._elect("before")

    def _elect(self, value: str) -> None:
        def is_seen() -> bool:
            if self._leader is None or not self._leader.is_held:
                self._leader = Lock(self.app.rival.start("election.campaign", election=self.name,
                                                         value=value, wait_ms=0))
            self.step()
            return any(leader["value"] == value for leader in self._seen)
        self.app.eventually(is_seen, f"the observer sees the leader {value} the outage")

    def step(self) -> None:
        self._seen += self._observer.events()
        fences = [leader["fence"] for leader in self._seen]
        assert fences == sorted(fences), f"the observer went back to an earlier leader: {fences}"

    def finish(self) -> None:
        assert self._leader is not None
        self.app.release(self._leader, "election.resign")
        self._leader = None
        self._elect("after")


class Consuming(Activity):
    """A worker, or else a long poll, waits on an empty topic."""

    def begin(self) -> None:
        self._is_worker = self.sdk.has("worker")
        self._consumer = Lasting(self.app, self.app.client, "queue.run", topic=self.name,
                                 concurrency=1) if self._is_worker else \
            Lasting(self.app, self.app.client, "queue.take", topic=self.name)
        self.app.eventually(lambda: self.sdk.admin("queue.consumers", topic=self.name)["consumers"],
                            "the consumer waits")

    def _received(self) -> list[object]:
        if self._is_worker:
            return [job["data"] for job in self._consumer.events()]
        jobs = self.app.client.jobs(self._consumer.command) if self._consumer.has_result() else []
        return [job.data for job in jobs]

    def step(self) -> None:
        assert not self._received(), "a job came from an empty topic"

    def finish(self) -> None:
        # A delivery to a request that the client has given up must not hide the job for long.
        self.sdk.admin("queue.configure", topic=self.name, visibility_ms=SHORT_TTL_MS,
                       deliveries_max=100)
        self.sdk.admin("queue.publish", topic=self.name, data="after")
        assert self.app.eventually(self._received, "the consumer gets a new job")[0] == "after"


class Acking(Activity):
    """A job succeeds during the outage. A worker settles it, or else the application does."""

    def begin(self) -> None:
        visibility_ms = self.app.plan.visibility_ms
        self.sdk.admin("queue.configure", topic=self.name, visibility_ms=visibility_ms,
                       retry_ms=1, retry_max_ms=1, deliveries_max=100)
        self._worker = Lasting(self.app, self.app.client, "queue.run", topic=self.name,
                               concurrency=1, visibility_ms=visibility_ms) \
            if self.sdk.has("worker") else None
        self._running: list[Job] = []
        self._runs = 0
        # Only a long poll may take the job. Another consume can succeed after the short deadline,
        # and the job then stays in flight for its visibility timeout.
        if self._worker:
            self.app.eventually(self._is_long_polling, "the worker has a long poll")
        self.sdk.admin("queue.publish", topic=self.name, data="job")
        self.app.eventually(lambda: self._take(wait_ms=LONG_TTL_MS), "the job starts")

    def _is_long_polling(self) -> bool:
        consumers = self.sdk.admin("queue.consumers", topic=self.name)["consumers"]
        return any(consumer["waiting"] for consumer in consumers)

    def _take(self, wait_ms: int = 0) -> list[Job]:
        client = self.app.client
        jobs = [Job(client.process, job) for job in self._worker.events()] if self._worker else \
            client.jobs(client.start("queue.take", topic=self.name, wait_ms=wait_ms))
        self._running += jobs
        self._runs += len(jobs)
        return jobs

    def step(self) -> None:
        while self._running:
            job = self._running[0]
            if self._worker:
                self._worker.command.control("resume", job=job.id)
            else:
                try:
                    job.do("job.ack")
                except SdkError as error:
                    if error.code not in ("stale", "gone"):
                        raise
            del self._running[0]
        self._take()

    def finish(self) -> None:
        stats: Fields = {}

        def is_settled() -> bool:
            self.step()
            stats.update(self.sdk.admin("queue.stats", topic=self.name))
            return not any(stats[state] for state in ("ready", "in_flight", "delayed"))
        self.app.eventually(is_settled, "the job is acked")
        assert stats["dead"] == 0, "a job that succeeded is a dead letter"
        # The embedded engine restarts the timeout, which here is too short for a reconnect.
        if ENGINE == "redis" and self._worker and \
                self.app.plan.fault in ("full_stop", "new_addresses"):
            assert (self._runs, stats["failed"]) == (1, 0), "the delivery expired in the outage"
        assert self._runs == 1 or self.app.may_have_expired("visibility"), \
            f"a job that succeeded ran {self._runs} times, although its delivery was not stale"


class Filling(Activity):
    """One caller computes a value during the outage, while another waits for it."""

    needs = "fill"

    def _fill(self, client: Client) -> Command:
        return client.start("cache.fill", cache=self.name, key="k", ttl_ms=LONG_MS)

    def begin(self) -> None:
        self._fills = [self._fill(self.app.client)]

        def is_computing() -> bool:
            if self._fills[0].finished.is_set():
                self._fills[0] = self._fill(self.app.client)
            return bool(self._fills[0].take_events())
        self.app.eventually(is_computing, "the function runs")
        self._fills.append(self._fill(self.app.rival))

    def interrupt(self) -> None:
        self._fills[0].control("resume", value={"json": '"old"'})

    def _have_returned(self) -> bool:
        for fill in self._fills:
            for _ in fill.take_events():
                fill.control("resume", value={"json": '"new"'})
        return all(fill.finished.is_set() for fill in self._fills)

    def finish(self) -> None:
        self.sdk.admin("cache.invalidate", cache=self.name)
        self.app.eventually(self._have_returned, "the cached function returns to both callers")
        for fill in self._fills:
            with contextlib.suppress(SdkError):
                assert fill.result()["value"] in ("old", "new")

        def is_new() -> bool:
            if self._fills[-1].finished.is_set():
                self._fills = [self._fill(self.app.client)]
            self.app.eventually(self._have_returned, "the cached function returns")
            return bool(self._fills[0].result()["value"] == "new")
        self.app.eventually(is_new, "the value from before the invalidation is gone")


class Reading(Activity):
    """Part of every plan: keeps reading an entry, which changes after the outage. A partitioned
    node still serves these reads, which must not keep the client there."""

    options: Fields = {}

    def begin(self) -> None:
        self._newest = 0
        self._change(1)

    def _change(self, value: int) -> None:
        def is_seen() -> bool:
            self.step()
            return self._newest == value
        self.sdk.admin("cache.put", cache=self.name, key="k", value=value)
        self.app.eventually(is_seen, f"a read returns the value {value}")

    def step(self) -> None:
        entry = self.app.client.do("cache.get", cache=self.name, key="k", **self.options)
        value = entry["value"] if entry["found"] else 0
        assert value >= self._newest, f"a read returned {entry} after {self._newest}"
        self._newest = value

    def finish(self) -> None:
        self._change(2)
        self._change(3)


class NearCache(Reading):
    needs = "near"
    options = {"near": True}


ACTIVITIES: dict[str, type[Activity]] = {
    "holding": Holding, "waiting": Waiting, "campaigning": Campaigning, "observing": Observing,
    "consuming": Consuming, "acking": Acking, "filling": Filling, "near_cache": NearCache}
