"""The dictionaries that listings return. Their fields are those of the API reference: a field
that ends in `_at` is a Unix time in milliseconds, and one that ends in `_ms` is a duration."""

from __future__ import annotations

from typing import Any, TypedDict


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
