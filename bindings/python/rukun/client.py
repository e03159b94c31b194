"""The client: one connection to the cluster for a whole process."""

from __future__ import annotations

import functools
import types
from collections.abc import Callable, Iterable
from typing import Any

from . import records
from ._base import values
from ._base.values import Duration
from ._connection import paging
from ._connection.base_client import BaseClient
from .caches.cache import Cache
from .caches.near import Near, NearCache
from .limiters.limiter import Limiter
from .locks._holding import grants, losses
from .locks.election import Election
from .locks.lock import Lock
from .queues import schedule
from .queues._jobsets import steps
from .queues.queue import Queue
from .queues.queues import Order, Queues
from .queues.schedule import Schedule


def _lock_options(wait: Duration | None, lease: Duration | None, min_hold: Duration | None,
                  max_hold: Duration | None, lock_delay: Duration | None,
                  on_lost: object, **others: Any) -> dict[str, Any]:
    def span(seconds: Duration | None, what: str) -> int | None:
        return None if seconds is None else values.milliseconds(seconds, what)
    if wait is not None:
        values.milliseconds(wait, "wait")
    losses.check(on_lost)
    return values.options(
        lease_ms=values.optional(lease, "lease"), min_hold_ms=span(min_hold, "min_hold"),
        max_hold_ms=values.optional(max_hold, "max_hold"),
        lock_delay_ms=span(lock_delay, "lock_delay"),
        on_lost=None if on_lost is None else True, **others)


class Client(BaseClient):
    """A client of a Rukun cluster. One is enough for a process: it is safe for threads, and
    a thread of its own keeps the session alive even while Python is busy.

    endpoints: "host:port,host:port" or a list of such; by default RUKUN_ENDPOINTS, else
        127.0.0.1:7500 or, where nothing listens there, 7501 to 7503. The rest of the cluster is found from any of them.
        The adapters' URLs work too: "rukun[s]://[:TOKEN@]HOST[:PORT]", separated by semicolons.
        A namespace other than /0 is an error, because only the adapters apply one.
    cluster: a cluster ID; by default RUKUN_CLUSTER. The client uses only that cluster or a
        restore of it.
    name: what lists show for this client; by default program and pid.
    token: by default RUKUN_TOKEN. A function is called at the start, and again in the thread
        "rukun-connection" whenever a node rejects the token.
    token_file: instead of token; read for each connection. By default RUKUN_TOKEN_FILE.
    on_state: called with a `Connection` in that thread when the state or the cluster changes.
    on_call: called with a `CallInfo` after each request, with the caller's context variables.
    ca: for TLS, a file (PEM) with the authorities to trust; by default RUKUN_CA, else those of
        the system.
    cert, key: files with what this client shows to nodes; by default RUKUN_CERT, RUKUN_KEY.
        With a CA or a certificate, endpoints use TLS unless they say "tcp://" or "http://".
    session_ttl: seconds after which the locks of a dead client are free.
    deadline: seconds that a call may take, its own wait not counted.
    stale_reads: True: cache reads need no quorum, and can miss the writes of other clients.
    forward: False: nodes are not to pass calls on (for tests).
    serializer: converts messages, cache values and job results that are not plain JSON. See
        `rukun.TypedSerializer`.

    connect: False: connects with the first call, and anew in each process that uses it. So a
        module can make it before the cluster is up, and before a server forks its workers.
        "background": connects now, without waiting. Unlike with False, a wait for a lock or a
        message continues however late the cluster comes up.

    CannotConnect: no endpoint answered within the deadline.

    All durations are seconds or timedeltas. Without connect=False the child of a fork needs a
    client of its own."""

    @functools.cached_property
    def _near(self) -> dict[str, NearCache]:
        return {}

    def _reset(self) -> None:
        for near in self._near.values():
            near._reset()
        super()._reset()

    def close(self) -> None:
        """Ends the session: its locks are free at once. Calls that wait end with Closed. In
        the child of a fork it leaves the parent's session alone."""
        super().close()
        for grant, _ in grants.held_through(self):
            grants.forget(grant)

    def lock(self, name: str, *, wait: Duration | None = None, shared: bool = False,
             lease: Duration | None = None, owner: str | None = None, priority: int = 0,
             min_hold: Duration | None = None, max_hold: Duration | None = None,
             lock_delay: Duration | None = None, reentrant: bool = False,
             on_lost: Callable[[Lock], object] | None = None) -> Lock:
        """A lock, not yet taken: use it in `with`, call acquire(), or decorate with it.

        wait: None for ever, 0 only if it is free, else seconds.
        shared: together with other shared holders.
        lease: seconds of a lease of its own, which is not renewed; by default the lock
            lives as long as the client's session.
        owner: by default each acquire is an owner of its own, so that all exclude each other.
        priority: of a deadlock's waiters the lowest is the victim.
        min_hold: after an earlier release the lock stays closed until then.
        max_hold: it is taken away then.
        lock_delay: how long it stays closed after its holder was lost.
        reentrant: the thread that holds it may take it again, with any Lock object, and
            gives it back as often. `owner`, if given, stands for the thread.
        on_lost: called with the Lock when it was taken away, or its lease ran out by this
            client's clock. All of them run in one thread of their own ("rukun-lost"), one
            after the other; what they raise is logged."""
        return Lock(self, name, wait, _lock_options(
            wait, lease, min_hold, max_hold, lock_delay, shared=shared, owner=owner,
            priority=priority, reentrant=reentrant or None, on_lost=on_lost), on_lost=on_lost)

    def semaphore(self, name: str, limit: int, *, wait: Duration | None = None,
                  lease: Duration | None = None, owner: str | None = None, priority: int = 0,
                  min_hold: Duration | None = None, max_hold: Duration | None = None,
                  lock_delay: Duration | None = None,
                  on_lost: Callable[[Lock], object] | None = None) -> Lock:
        """A lock that `limit` holders have together, each with a fence of its own. All who
        use it name the same limit. The rest as of `lock`."""
        return Lock(self, name, wait, _lock_options(
            wait, lease, min_hold, max_hold, lock_delay, limit=values.number(limit, "limit"),
            owner=owner,
            priority=priority, on_lost=on_lost), on_lost=on_lost)

    def locks(self, *names: str, shared: Iterable[str] = (), wait: Duration | None = None,
              lease: Duration | None = None, owner: str | None = None, priority: int = 0,
              min_hold: Duration | None = None, max_hold: Duration | None = None,
              lock_delay: Duration | None = None,
              on_lost: Callable[[Lock], object] | None = None) -> Lock:
        """Several locks at once, all or none, in whatever order they are named, under one
        fence. They are lost and given back as one.

        shared: names of further ones that are taken so. The rest as of `lock`."""
        if isinstance(shared, str):
            raise TypeError("shared: expected a list of names, got str")
        resources = [(name, False) for name in names] + [(name, True) for name in shared]
        if not resources:
            raise ValueError("locks: at least one name is required")
        return Lock(self, resources[0][0], wait, _lock_options(
            wait, lease, min_hold, max_hold, lock_delay, owner=owner, priority=priority,
            on_lost=on_lost), resources, on_lost)

    def holders(self, name: str) -> list[records.Holder]:
        """Returns the holders of a lock, with the name of each one's client and its grant time."""
        return self.call("lock.info", resource=name)["holders"]

    def election(self, name: str) -> Election:
        """An election of one leader. No I/O."""
        return Election(self, name)

    def queue(self, topic: str) -> Queue:
        """The queue of a topic. No I/O."""
        return Queue(self, topic)

    def queues(self, *topics: str, order: Order = "strict", consumer: str | None = None) -> Queues:
        """Up to 64 topics to consume from with one long poll. No I/O.

        order: "strict" uses a topic only if those before it have no ready message. With
            "round_robin", the topics take turns. With "rotate", each turn is a whole batch.
        consumer: the name that `Queue.consumers` shows. Default: the client's name."""
        return Queues(self, topics, order, consumer)

    def subscriptions(self) -> list[records.Subscription]:
        """Returns the subscriptions of all topics."""
        return paging.run(paging.listing("queue.subscriptions", "subscriptions"), self.call)

    def schedule(self, name: str) -> Schedule:
        """The schedule of that name, which `Schedule.set` creates. No I/O."""
        return Schedule(self, name)

    def schedules(self, prefix: str = "") -> list[records.Schedule]:
        """Returns the schedules whose names start with the prefix."""
        return paging.run(schedule.listing(self._codec, prefix), self.call)

    def jobsets(self, prefix: str = "", *, state: str | None = None) -> list[records.JobSetInfo]:
        """Returns the job sets of all topics that start with the prefix. See `Queue.jobsets`."""
        return paging.run(steps.listing(None, prefix, state), self.call)

    def limiter(self, name: str, rate: int, *, per: Duration = 1,
                burst: int | None = None) -> Limiter:
        """A rate limiter that allows `rate` units every `per` seconds, and up to `burst` at once
        (default: `rate`). All its users should pass the same settings. No I/O."""
        return Limiter(self, name, rate, per, burst)

    def set_quota(self, prefix: str, *, bytes_max: int | None = None,
                  objects_max: int | None = None) -> None:
        """Limits what all topics, caches and locks whose names start with `prefix` hold."""
        self.call("quota.set", prefix=prefix,
                  **values.options(bytes_max=bytes_max, objects_max=objects_max))

    def delete_quota(self, prefix: str) -> bool:
        """Returns whether the quota existed."""
        return self.call("quota.delete", prefix=prefix)["deleted"]

    def quotas(self, prefix: str = "") -> list[records.Quota]:
        """Returns the quotas and their current usage."""
        return paging.run(paging.listing("quota.list", "quotas", prefix=prefix or None), self.call)

    def cache(self, name: str = "default", *, near: bool | Near = False) -> Cache:
        """The cache of that name. No I/O.

        near: keep copies of what is read in this process, so that reading it again asks
            nobody; the nodes tell when they change. True, or `Near` with its bounds, which
            count the first time: all of a client share one near cache for a name."""
        if not isinstance(name, str):
            raise TypeError(f"name: expected str, got {type(name).__name__}")
        if not name:
            raise ValueError("name: it is empty; omit it for the default cache")
        name = "" if name == "default" else name  # as requests name it
        if not near:
            return Cache(self, name)
        if near is not True and not isinstance(near, Near):
            raise TypeError(f"near: expected bool or rukun.Near, got {type(near).__name__}")
        if name not in self._near:
            self._near[name] = NearCache(self, name, Near() if near is True else near)
        return self._near[name]

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        self.close()
