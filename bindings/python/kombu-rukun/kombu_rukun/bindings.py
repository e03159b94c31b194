"""Bindings of queues to exchanges, shared by all processes.

A durable binding is a message in the topic `kombu.bindings.EXCHANGE`, which nobody consumes.
Unlike a cache, a topic needs no settings to keep its contents and no further permission.

A temporary binding is a shared lock, so it disappears with its process. The lock's name is
`kombu/EXCHANGE/KEY/PATTERN/QUEUE`. A token without permission for the topic uses such locks for
all its bindings."""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
from typing import Any, NamedTuple
from urllib.parse import quote, unquote

import rukun
from rukun._connection import reserve

from . import worker
from .link import Link, if_permitted

#: The pattern of a binding to a fanout exchange. A direct exchange has an empty pattern.
MATCH_ALL = "^"

#: A regular expression comment. It marks a lock that only repeats a durable binding.
_MIRROR = "(?#durable)"
_TOPIC_PREFIX = "kombu.bindings."
_DURABLE = "bindings that outlive their connection"
_REMOVAL = "the removal of stored bindings"


class Binding(NamedTuple):
    exchange: str
    routing_key: str
    pattern: str
    queue: str

    def matches(self, routing_key: str) -> bool:
        if self.pattern:
            return re.match(self.pattern, routing_key) is not None
        return self.routing_key == routing_key


class Bindings:
    def __init__(self, link: Link) -> None:
        self._link = link

    def _topic(self, exchange: str) -> str:
        return self._link.prefix + _TOPIC_PREFIX + quote(exchange, safe="")

    def _lock(self, *parts: str) -> str:
        return "/".join([self._link.prefix + "kombu", *(quote(part, safe="") for part in parts)])

    def _mirror(self, binding: Binding) -> str:
        return self._lock(*binding._replace(pattern=binding.pattern + _MIRROR))

    def read(self, exchange: str) -> tuple[list[Binding], list[Binding]]:
        """The durable and the temporary bindings of an exchange."""
        messages, locks = self._link.read_lists(
            ("queue.peek", "messages", {"topic": self._topic(exchange)}),
            ("lock.list", "locks", {"prefix": self._lock(exchange, "")}))
        return ([Binding(*message["message"]) for message in messages],
                self._parse(exchange, locks)[1])

    def read_locks(self, exchange: str) -> tuple[list[Binding], list[Binding]]:
        """Like `read`, but it finds a durable binding only while its queue has a consumer."""
        locks, = self._link.read_lists(("lock.list", "locks", {"prefix": self._lock(exchange, "")}))
        return self._parse(exchange, locks)

    def _parse(self, exchange: str, locks: list[Any]) -> tuple[list[Binding], list[Binding]]:
        """The mirrored and the temporary bindings."""
        start = len(self._lock(exchange, ""))
        names = [lock["resource"][start:].split("/") for lock in locks]
        held = [Binding(exchange, *map(unquote, name)) for name in names if len(name) == 3]
        return ([binding._replace(pattern=binding.pattern.removesuffix(_MIRROR))
                 for binding in held if binding.pattern.endswith(_MIRROR)],
                [binding for binding in held if not binding.pattern.endswith(_MIRROR)])

    def _stored(self, topics: list[str]) -> dict[Binding, str]:
        """The message ID of each binding in these topics."""
        lists = self._link.read_lists(
            *(("queue.peek", "messages", {"topic": topic}) for topic in topics))
        return {Binding(*message["message"]): message["id"]
                for messages in lists for message in messages}

    def store(self, binding: Binding) -> bool:
        """Returns False if the token may not store it."""
        with if_permitted(_DURABLE):
            self._store(binding)
            return True
        return False

    def _store(self, binding: Binding) -> None:
        topic = self._topic(binding.exchange)
        # Reading first lets a worker start when the cluster is too full to accept writes.
        if binding not in self._stored([topic]):
            key = hashlib.sha256(json.dumps(binding).encode()).hexdigest()
            fields = {"topic": topic, "data": binding, "unique": {"key": key, "scope": "acked"}}
            try:
                self._link.call("queue.publish", **fields)
            except rukun.Full as error:
                if not (worker.is_controller() or worker.is_working()):
                    raise
                reserve.retry(error, self._link.call, "queue.publish", **fields)

    def hold(self, binding: Binding) -> None:
        self._link.hold(self._lock(*binding))

    def mirror(self, binding: Binding) -> None:
        """Shows a durable binding to producers whose role lets them read only locks."""
        with contextlib.suppress(rukun.OutOfBounds):  # They do not support long names.
            self._link.hold(self._mirror(binding))

    def release(self, binding: Binding) -> None:
        self._link.release(self._lock(*binding))
        self._link.release(self._mirror(binding))

    @if_permitted(_REMOVAL)
    def delete(self, exchange: str, routing_key: str, queue: str) -> None:
        self._delete([id for binding, id in self._stored([self._topic(exchange)]).items()
                      if (binding.routing_key, binding.queue) == (routing_key, queue)])

    @if_permitted(_REMOVAL)
    def delete_queue(self, queue: str) -> None:
        """Deletes the durable bindings of a queue, whichever process declared them."""
        topics, = self._link.read_lists(("queue.list", "topics", {"prefix": self._topic("")}))
        stored = self._stored([topic["topic"] for topic in topics if topic["messages"]])
        self._delete([id for binding, id in stored.items() if binding.queue == queue])

    @if_permitted(_REMOVAL)
    def delete_exchange(self, exchange: str) -> None:
        self._link.call("queue.drop", topic=self._topic(exchange))

    def _delete(self, ids: list[str]) -> None:
        for message_id in ids:
            with contextlib.suppress(rukun.Gone):
                self._link.call("queue.delete", id=message_id)
