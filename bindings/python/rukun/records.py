"""The records that listings and `Queue.status` return. Their fields are as in the API reference:
a field that ends in `_at` is a Unix time in milliseconds, and one in `_ms` is a duration."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any, ClassVar, Literal, NamedTuple, TypedDict

from . import _rukun

ENDED_STATES = ("done", "dead", "removed")
Ending = Literal["done", "dead", "removed"]


class _Published(NamedTuple):
    id: str
    #: Nothing was stored, and `id` is that of the first message.
    duplicate: bool = False


class Published(_Published):
    """Unpacks as (id, duplicate)."""

    #: A waiting job took the data or was removed, because of `replace`.
    replaced: bool = False

    @classmethod
    def _of(cls, id: str, outcome: int = 0) -> Published:
        published = cls(id, outcome == _rukun.DUPLICATE)
        published.replaced = outcome == _rukun.REPLACED
        return published


class _Subscription(TypedDict):
    topic: str
    to: str
    created_at: int


class Subscription(_Subscription, total=False):
    filter: dict[str, Any]


class Tenant(TypedDict):
    tenant: str
    ready: int
    delayed: int
    in_flight: int
    bytes: int


class _Control(TypedDict):
    paused: bool


class Control(_Control, total=False):
    """The plan and the pause of a tenant, or the pause of an ordering group."""

    tenant: str
    group: str
    in_flight_max: int
    rate_max: int
    rate_period_ms: int
    resume_at: int


class _BlockedGroup(TypedDict):
    group: str
    id: str
    state: Literal["in_flight", "paused", "delayed"]
    messages: int


class BlockedGroup(_BlockedGroup, total=False):
    """`id`, `state`, `reason` and `tenant` are those of the group's first message."""

    reason: str
    tenant: str


class Outbox(TypedDict):
    """The messages that the cluster has yet to move from `topic` to `to`."""

    topic: str
    to: str
    count: int
    bytes: int
    oldest_ms: int


class _Consumer(TypedDict):
    consumer: str
    waiting: int
    last_seen_at: int


class Consumer(_Consumer, total=False):
    address: str


class _Schedule(TypedDict):
    name: str
    timezone: str
    topic: str
    data: Any
    missed: str
    overlap: str
    paused: bool
    fired: int


class Schedule(_Schedule, total=False):
    cron: str
    every_ms: int
    headers: dict[str, str]
    priority: int
    group: str
    tenant: str
    ttl_ms: int
    next_at: int
    last_at: int


class Quota(TypedDict):
    prefix: str
    bytes_max: int
    objects_max: int
    bytes: int
    objects: int
    waiting_bytes: int
    waiting_objects: int


class _Holder(TypedDict):
    owner: str
    mode: str
    fence: int


class Holder(_Holder, total=False):
    session: str
    session_name: str
    granted_at: int
    lease_left_ms: int
    count: int


class _Failure(TypedDict):
    consumer: str
    taken_at: int
    ended_at: int
    end: Literal["failed", "timed_out"]


class Failure(_Failure, total=False):
    reason: str


class WaitingFor(TypedDict):
    """A job set."""

    topic: str
    name: str


@dataclasses.dataclass(frozen=True)
class JobStatus:
    """The fields from `consumer` on are recorded only if the topic has `keep_ms`."""

    topic: str
    state: Literal["ready", "delayed", "in_flight", "done", "dead", "removed"]
    attempts: int
    failures: int
    published_at: int
    reason: str | None = None
    consumer: str | None = None
    taken_at: int | None = None
    ended_at: int | None = None
    progress: Any = None
    result: Any = None
    tries: list[Failure] = dataclasses.field(default_factory=list)
    #: The message ID. Only `Queue.status_by_key` sets it, and a wait that followed `replaced_by`.
    id: str | None = None
    tenant: str | None = None
    #: The message ID of the debounced job that has removed this one.
    replaced_by: str | None = None
    #: The set of its last `Job.wait_for`, until the job fails or ends. It does not need `keep_ms`.
    #: The job is waiting while its state is "delayed".
    waiting_for: WaitingFor | None = None

    @property
    def has_ended(self) -> bool:
        return self.state in ENDED_STATES

    @classmethod
    def _of(cls, response: Mapping[str, Any]) -> JobStatus:
        return cls(**{field.name: response[field.name] for field in dataclasses.fields(cls)
                      if field.name in response})


@dataclasses.dataclass(frozen=True)
class JobSetInfo:
    """`total` is the sum of the four counts after it."""

    ENDED_STATES: ClassVar[tuple[str, ...]] = ("complete", "cancelled", "expired")

    topic: str
    name: str
    state: Literal["open", "running", "complete", "cancelled", "expired"]
    total: int
    pending: int
    done: int
    dead: int
    removed: int
    created_at: int
    ended_at: int | None = None
    #: When an open set expires, or an ended one is deleted.
    expires_at: int | None = None
    #: Whether the `open` or `submit` that returned this has created the set.
    created: bool = False
    #: The approximate memory use of the set and its results.
    bytes: int = 0
    #: Whether its results were evicted to free memory.
    shrunk: bool = False
    tenant: str | None = None

    @property
    def has_ended(self) -> bool:
        return self.state in self.ENDED_STATES

    @classmethod
    def _of(cls, response: Mapping[str, Any]) -> JobSetInfo:
        return cls(**{field.name: response[field.name] for field in dataclasses.fields(cls)
                      if field.name in response})


@dataclasses.dataclass(frozen=True)
class JobSetResult:
    id: str
    #: The position among the jobs that `submit` has added. None for any other job.
    index: int | None
    state: Ending | Literal["pending"]
    result: Any = None
    reason: str | None = None
