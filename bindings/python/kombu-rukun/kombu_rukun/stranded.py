"""Detects tasks and workers that an upgrade has left outside the namespace.

Before 0.2.0, the transport ignored the URL's path. The topic without the namespace can also belong
to another application, so the transport only reports it and never consumes from it."""

from __future__ import annotations

import contextlib
from urllib.parse import quote

import rukun
from rukun import notices

from .link import Link, log

_STATES = ("ready", "delayed", "in_flight")


class Stranded:
    def __init__(self, link: Link) -> None:
        self._link = link
        self._done: set[str] = set()

    def check_messages(self, queue: str) -> None:
        if not self._link.prefix or queue in self._done:
            return
        with contextlib.suppress(rukun.Forbidden):
            info = self._link.call("queue.info", topic=queue)
            if not any(info.get(state) for state in _STATES):
                return
            self._warn(queue, "has messages")
        self._done.add(queue)

    def check_workers(self, queue: str) -> None:
        """An idle worker shows only in the locks of its bindings."""
        if self._link.prefix and queue not in self._done:
            with contextlib.suppress(rukun.Forbidden):
                locks, = self._link.read_lists(("lock.list", "locks", {"prefix": "kombu/"}))
                if any(lock["resource"].endswith("/" + quote(queue, safe="")) for lock in locks):
                    self._warn(queue, "is in use")

    def _warn(self, queue: str, finding: str) -> None:
        topic = self._link.prefix + queue
        notices.warn_once(
            "topic %s %s, but this process uses %s because the path of the broker URL is a "
            "namespace since Rukun 0.2.0; if both belong to one application, remove the path, or "
            "run a worker for each URL", queue, finding, topic, subject=topic, logger=log.name)
