"""A scheduler for Celery beat that can run in several copies, of which one is active.

The active copy sends a due task and then records the run under its fencing token. A run's IDs
are derived from the record of the previous run. If a copy fails between the two steps, its
successor sends the same message again, and the broker drops it.

A record that does not fit stays in memory, and is stored as soon as there is space.

Two applications in one namespace would share the election, and only one would get its tasks. The
active copy therefore records its application, and a copy of another one fails."""

from __future__ import annotations

import contextlib
import datetime
import json
import logging
import os
import socket
import uuid
from typing import Any

import rukun
from celery import beat  # type: ignore[import]
from celery.exceptions import ImproperlyConfigured  # type: ignore[import]
from kombu.exceptions import OperationalError  # type: ignore[import]
from rukun._base.urls import Location

from . import sending, settings
from .backend import connection_options
from .store import INLINE, Entry, Store, key_part, locate

logger = logging.getLogger("celery.beat")

_CAMPAIGN_SECONDS = 1.0
_RETRY_SECONDS = 1.0
_NAMES_KEY = "names"
_APPLICATION_KEY = "application"


class _Superseded(Exception):
    """Another copy has written the schedule, or has sent a task with a higher fencing token."""


def _is_rukun(urls: Any) -> bool:
    first = urls[0] if isinstance(urls, (list, tuple)) and urls else urls
    return isinstance(first, str) and first.startswith(("rukun://", "rukuns://"))


def _locate(conf: Any) -> tuple[Location, bool]:
    """Returns where the schedule is stored, and whether that is the broker's cluster."""
    own_url = conf.get("beat_rukun_url")
    if own_url:
        urls, options = own_url, {}
    elif _is_rukun(conf.broker_write_url):
        urls = conf.broker_write_url
        options = {"ssl": conf.broker_use_ssl, **conf.broker_transport_options}
    else:
        urls, options = conf.result_backend, connection_options(conf, str(conf.result_backend))
    if not _is_rukun(urls):
        raise ImproperlyConfigured(
            "the Rukun beat scheduler has no cluster: set broker_url, result_backend or "
            "beat_rukun_url to a rukun:// or rukuns:// URL")
    own_options = conf.get("beat_rukun_options") or {}
    client = {**options.get("client", {}), **own_options.get("client", {})}
    return (locate(urls, {**options, **own_options, "client": client}),
            not own_url and _is_rukun(conf.broker_write_url))


def _causes(error: BaseException | None) -> list[BaseException]:
    causes = []
    while error is not None and error not in causes:
        causes.append(error)
        error = error.__cause__ or error.__context__
    return causes


def _entry_key(name: str) -> str:
    return f"entry/{key_part(name)}"


def _record_of(entry: Any) -> bytes:
    return json.dumps({"last_run_at": entry.last_run_at.isoformat(),
                       "runs": entry.total_run_count}).encode()


class RukunScheduler(beat.Scheduler):  # type: ignore[misc]
    """Runs `beat_schedule`, and keeps the time of each entry's last run in Rukun."""

    max_interval = 5

    def __init__(self, app: Any, *arguments: Any, **named: Any) -> None:
        location, self._is_broker_fenced = _locate(app.conf)
        settings.check_beat(app.conf, location.prefix)
        self._name = f"{location.prefix}celery-beat"
        self._client = rukun.Client(**location.options)
        self._store = Store(self._client, self._name)
        self._leadership: rukun.Lock | None = None
        self._is_standby = False
        self._is_loaded = False  # since this copy has become active
        #: What the cache has for each entry that was loaded.
        self._records: dict[str, Entry | None] = {}
        #: The records that are newer than those, because they did not fit.
        self._unstored: dict[str, bytes] = {}
        # The ID of each entry's last run, for outages that outlast the deduplication window.
        self._sent: dict[str, str] = {}
        #: Collects the errors of `apply_async` while a run is being sent.
        self._send_errors: list[Exception] | None = None
        super().__init__(app, *arguments, **named)

    @property
    def info(self) -> str:
        return f"    . election -> {self._name}"

    def tick(self, *_: Any, **__: Any) -> float:
        try:
            if self._leadership is None and not self._campaign():
                return 0
            if not self._is_loaded:
                self._load()
            self._store_pending()
            return min([self.max_interval, *map(self._run_if_due, list(self.schedule.values()))])
        except (rukun.LockLost, rukun.StaleFence, _Superseded) as error:
            logger.warning("beat: no longer active: %s", error)
            self._resign()
        except (rukun.Unauthorized, rukun.Forbidden):
            raise
        except rukun.Error as error:
            logger.error("beat: cannot use the schedule in %r: %s", self._name, error)
            self._records.clear()  # A write may have succeeded, so read the records again.
        return _RETRY_SECONDS

    def apply_async(self, *arguments: Any, **named: Any) -> Any:
        try:
            return super().apply_async(*arguments, **named)
        except Exception as error:
            if self._send_errors is None:
                raise
            self._send_errors.append(error)
            return None

    def close(self) -> None:
        try:
            with rukun.deadline(_RETRY_SECONDS):
                self._client.close()  # A standby copy takes over immediately.
        finally:
            super().close()

    def _campaign(self) -> bool:
        try:
            self._leadership = self._client.election(self._name).campaign(
                f"{socket.gethostname()}:{os.getpid()}", wait=_CAMPAIGN_SECONDS)
        except (rukun.LockTimeout, rukun.LockHeld):
            self._check_application()
            if not self._is_standby:
                logger.info("beat: standing by, another copy leads the election %r", self._name)
            self._is_standby = True
            return False
        logger.info("beat: active with fencing token %d", self._leadership.fence)
        self._is_standby = self._is_loaded = False
        self._records.clear()
        return True

    def _application(self) -> dict[str, Any]:
        """Celery adds its own entries to every schedule."""
        tasks = {entry.task for entry in self.schedule.values()}
        return {"name": None if self.app.main == "__main__" else self.app.main,
                "tasks": sorted(task for task in tasks if not task.startswith("celery."))}

    def _check_application(self) -> None:
        """A new version of an application keeps its name, and knows one of the scheduled tasks."""
        stored = self._store.value(_APPLICATION_KEY, self._store.entry(_APPLICATION_KEY))
        if stored is None:
            return
        active, own = json.loads(stored), self._application()
        has_other_tasks = active["tasks"] and own["tasks"] and not any(
            task in own["tasks"] or task in self.app.tasks for task in active["tasks"])
        if active["name"] != own["name"] or has_other_tasks:
            raise ImproperlyConfigured(
                f"the beat of another Celery application ({active['name']!r}, with the tasks "
                f"{active['tasks'][:3]}) leads the election {self._name!r}, so this schedule would "
                "never run; give each application a namespace in the path of broker_url or "
                "beat_rukun_url, as in rukun://HOST:7500/shop, or stop that beat if this one "
                "replaces it")

    def _resign(self) -> None:
        leadership, self._leadership = self._leadership, None
        if leadership is not None:
            with contextlib.suppress(rukun.Error):
                leadership.release()

    def _fence(self) -> int:
        assert self._leadership is not None
        self._leadership.check()
        return self._leadership.fence

    def _write(self, key: str, old: Entry | None, value: bytes) -> Entry | None:
        """Returns None if the value does not fit."""
        try:
            entry = self._store.replace(key, old, value, None, self._fence())
        except rukun.Full as error:
            if error.outcome != "not_done":
                raise
            if not self._unstored:
                logger.warning("beat: keeping the schedule in memory until %r has space; a copy "
                               "that takes over may repeat the last runs: %s", self._name, error)
            return None
        if entry is None:
            raise _Superseded(f"another copy has changed {key!r}")
        return entry

    def _record(self, name: str, record: bytes) -> None:
        stored = self._write(_entry_key(name), self._records[name], record)
        if stored is None:
            self._unstored[name] = record
        else:
            self._records[name] = stored
            self._unstored.pop(name, None)

    def _store_pending(self) -> None:
        """Stops at the first record that still does not fit."""
        for name in [name for name in self._unstored if name in self._records]:
            self._record(name, self._unstored[name])
            if name in self._unstored:
                break

    def _load(self) -> None:
        """Reads the records of the schedule's entries, and deletes those of removed entries."""
        keys = {_entry_key(name): entry for name, entry in self.schedule.items()}
        stored = self._store.entries([_APPLICATION_KEY, _NAMES_KEY, *keys])
        self._write(_APPLICATION_KEY, stored.get(_APPLICATION_KEY),
                    json.dumps(self._application()).encode())
        known = json.loads(self._store.value(_NAMES_KEY, stored.get(_NAMES_KEY)) or "[]")
        self._write(_NAMES_KEY, stored.get(_NAMES_KEY), json.dumps(sorted(keys)).encode())
        self._store.delete([key for key in known if key not in keys])
        self._records.clear()
        for key, entry in keys.items():
            self._records[entry.name] = stored.get(key)
            if key in stored:
                self._adopt(entry, json.loads(self._store.value(key, stored[key]) or ""))
            elif entry.name not in self._unstored:
                if "last_run_at" not in self.app.conf.beat_schedule.get(entry.name, ()):
                    entry.last_run_at = entry.default_now()  # Time on standby does not count.
                self._record(entry.name, _record_of(entry))
        self._is_loaded = True

    def _adopt(self, entry: Any, record: dict[str, Any]) -> None:
        if entry.name in self._unstored and record["runs"] < entry.total_run_count:
            return
        self._unstored.pop(entry.name, None)
        last_run_at = datetime.datetime.fromisoformat(record["last_run_at"])
        entry.last_run_at = (last_run_at.astimezone(self.app.timezone)
                             if last_run_at.tzinfo else last_run_at)
        entry.total_run_count = record["runs"]

    def _previous(self, name: str) -> bytes:
        """The record of the last run, as the cache has it or would have it."""
        if name in self._unstored:
            return INLINE + self._unstored[name]
        stored = self._records[name]
        assert stored is not None
        return stored.head

    def _run_if_due(self, entry: Any) -> float:
        """Returns the seconds until the entry needs attention again."""
        self._fence()
        if entry.name not in self._records:
            self._load()
        try:
            is_due, seconds = self.is_due(entry)
        except Exception:
            logger.exception("beat: cannot calculate the next run of %r", entry.name)
            return float(self.max_interval)
        if not is_due:
            return float(self.max_interval if seconds is None else seconds)
        following = next(entry)
        if not self._send(entry):
            return _RETRY_SECONDS
        self._record(entry.name, _record_of(following))
        self.schedule[entry.name] = following
        return 0

    def _apply(self, run: Any, producer: Any) -> None:
        """Monitors wrap Celery's `apply_entry`, so every run goes through it. That method would
        only log an error, but the error decides whether the run is still due."""
        errors: list[Exception] = []
        self._send_errors = errors
        try:
            self.apply_entry(run, producer=producer)
        finally:
            self._send_errors = None
        if errors:
            raise errors[-1]

    def _send(self, entry: Any) -> bool:
        """Returns False if the broker is unavailable and the run is still due."""
        previous = self._previous(entry.name).decode()
        run_id = str(uuid.uuid5(uuid.NAMESPACE_URL, f"{self._name}/{entry.name!r}/{previous}"))
        if self._sent.get(entry.name) == run_id:
            return True
        run = self.Entry(**dict(entry, options={"task_id": run_id, **entry.options}))
        try:
            producer = self.producer  # Waits for the broker, so check the leadership afterwards.
            fence = self._fence()
            fencing = {"fence": fence, "fence_name": self._name} if self._is_broker_fenced else {}
            with sending.deduplicated(run_id, **fencing):
                self._apply(run, producer)
        except Exception as error:
            causes = _causes(error)
            if any(isinstance(cause, (rukun.StaleFence, rukun.LockLost)) for cause in causes):
                raise _Superseded(str(error)) from error
            transient = (OperationalError, *self.connection.connection_errors)
            if any(isinstance(cause, transient) or getattr(cause, "retryable", False)
                   for cause in causes):
                logger.error("beat: cannot send %r, trying again: %s", entry.name, error)
                return False
            logger.exception("beat: cannot send %r, skipping this run", entry.name)
        self._sent[entry.name] = run_id
        return True
