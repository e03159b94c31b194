"""Stores byte strings of any size in a cache that never evicts."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import hashlib
import logging
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, TypeVar
from urllib.parse import quote

import rukun
from rukun._base import urls
from rukun._connection import reserve
from rukun.backends._shared import settings as checks

from . import settings

T = TypeVar("T")

logger = logging.getLogger("kombu_rukun")

#: Errors after which the same request can succeed once the cluster is available again.
OUTAGES = (rukun.CannotConnect, rukun.Unavailable, rukun.OutcomeUnknown, rukun.Busy,
           rukun.Dropped, rukun.NotLeader, rukun.SessionExpired)

#: A batch of the largest entries must fit in one response.
BATCH_SIZE = 100
_CHUNK_BYTES = 256 << 10
_NAME_BYTES_MAX = 200
_TTL_MAX = 365 * 86400 - 3600
#: Chunks are written before the entry that refers to them, and must outlive it.
_CHUNK_GRACE = 600
#: A cache that is dropped, or lost in a restore, comes back with the default policy.
_POLICY_CHECK_SECONDS = 30
_FILL_MS = 5000

#: The first byte of an entry: the value follows, or "NAME COUNT" of its chunks.
INLINE, _CHUNKED = b"=", b"*"

_clients: dict[str, rukun.Client] = {}


def locate(url: str | Sequence[str], options: Mapping[str, Any]) -> urls.Location:
    """Parses URLs together with the transport options `ssl` and `client`."""
    location = checks.locate(url, options.get("ssl"), settings.LOGGER)
    return urls.Location({**location.options, **options.get("client", {}), "connect": False},
                         location.prefix)


def shared_client(location: urls.Location) -> rukun.Client:
    """One client per process, although Celery creates a backend for each unpickled result."""
    key = repr(sorted(location.options.items()))
    return _clients.get(key) or _clients.setdefault(key, rukun.Client(**location.options))


def key_part(name: object) -> str:
    """Escapes a name that the application chose, so that it is valid inside any key."""
    text = quote(name if isinstance(name, bytes) else str(name).encode(errors="surrogatepass"),
                 safe="")
    return text if len(text) <= _NAME_BYTES_MAX else "#" + hashlib.sha256(text.encode()).hexdigest()


def retry(policy: Mapping[str, Any], request: Callable[[], T],
          errors: tuple[type[Exception], ...] = OUTAGES) -> T:
    """Repeats a request through an outage, as one of kombu's retry policies specifies."""
    retries = 0
    while True:
        try:
            return request()
        except errors as error:
            if policy["max_retries"] is not None and retries >= policy["max_retries"]:
                raise
            pause = min(policy["interval_start"] + retries * policy["interval_step"],
                        policy["interval_max"])
            logger.warning("Rukun request failed, retrying in %g s: %s", pause, error)
        retries += 1
        time.sleep(pause)


@dataclasses.dataclass(frozen=True)
class Entry:
    """An entry as it is stored. `Store.value` returns its value."""

    head: bytes
    version: int

    @property
    def chunks(self) -> list[str]:
        if not self.head.startswith(_CHUNKED):
            return []
        name, count = self.head[1:].decode().split()
        return [f"chunk/{name}/{number}" for number in range(int(count))]


def _entry(found: Mapping[str, Any]) -> Entry:
    if "value_base64" in found:
        return Entry(base64.b64decode(found["value_base64"]), found["version"])
    return Entry(INLINE + str(found["value"]).encode(), found["version"])  # A counter.


def _batches(keys: Sequence[str]) -> Iterator[Sequence[str]]:
    return (keys[first:first + BATCH_SIZE] for first in range(0, len(keys), BATCH_SIZE))


class Store:
    """A cache with the policy "none". Reads are linearizable, and a TTL of None or 0 means
    no expiry. Every method can be repeated after an error.

    may_use_reserve: whether a write that does not fit may use the reserve of a quota now."""

    def __init__(self, client: rukun.Client, name: str,
                 may_use_reserve: Callable[[], bool] = lambda: False) -> None:
        self.client = client
        self._may_use_reserve = may_use_reserve
        self.name = name
        self._cache = client.cache(name)
        self._next_policy_check = 0.0

    def entries(self, keys: Sequence[str], is_linearizable: bool = True) -> dict[str, Entry]:
        """Returns the entries that exist."""
        fields = {"consistency": "linearizable"} if is_linearizable else {}
        return {found["key"]: _entry(found) for batch in _batches(keys) for found in
                self.client.call("cache.get", cache=self.name, keys=batch, **fields)["entries"]
                if found["found"]}

    def entry(self, key: str) -> Entry | None:
        return self.entries([key]).get(key)

    def value(self, key: str, entry: Entry | None) -> bytes | None:
        """Returns the value of an entry, or a newer one if its chunks are gone by now."""
        while entry is not None and entry.chunks:
            keys = entry.chunks
            chunks = self.entries(keys)
            if len(chunks) == len(keys):
                return b"".join(chunks[chunk].head for chunk in keys)
            newer = self.entry(key)
            entry = None if newer == entry else newer
        return None if entry is None else entry.head[1:]

    def get_many(self, keys: Sequence[str]) -> dict[str, bytes]:
        values = {key: self.value(key, entry) for key, entry in self.entries(keys).items()}
        return {key: value for key, value in values.items() if value is not None}

    def get(self, key: str) -> bytes | None:
        return self.value(key, self.entry(key))

    def wait(self, key: str, seconds: float) -> bytes | None:
        """Returns the value as soon as the key has one, or None after `seconds`."""
        # A node notifies readers that wait for another client to fill a key. The first
        # request takes the fill token, so that the second has something to wait for.
        until = time.monotonic() + seconds
        for _ in range(3):
            wait_ms = max(round((until - time.monotonic()) * 1000), 0)
            found = self.client.call("cache.get", cache=self.name, key=key, fill_ms=_FILL_MS,
                                     wait_ms=min(wait_ms, _FILL_MS))
            if found["found"] and (value := self.value(key, _entry(found))) is not None:
                return value
            if not found["found"] and "fill_token" not in found:
                return None
        time.sleep(max(min(until - time.monotonic(), 0.1), 0))  # The node tracks no more keys.
        return None

    def replace(self, key: str, old: Entry | None, value: bytes, ttl: float | None,
                fence: int | None = None, is_essential: bool = True) -> Entry | None:
        """Compare-and-set. Returns the new entry, or None if the key no longer has `old`.
        Only an essential value uses the reserve of a quota."""
        self._ensure_policy()
        ttl = ttl if ttl and ttl <= _TTL_MAX else None
        head = self._split(value, ttl, is_essential)
        try:
            version = self._put(key, head, ttl, is_essential, fence=fence, if_absent=old is None,
                                if_version=None if old is None else old.version)
        except rukun.Error as error:
            if error.outcome == "not_done":
                self._discard_chunks(Entry(head, 0))
            if isinstance(error, (rukun.Exists, rukun.VersionMismatch)):
                return None
            raise
        if old is not None:
            self._discard_chunks(old)
        return Entry(head, version)

    def set(self, key: str, value: bytes, ttl: float | None) -> None:
        old = None
        while self.replace(key, old, value, ttl) is None:
            old = self.entry(key)

    def increment(self, key: str, ttl: float | None) -> int:
        """Returns the next number. A repeated call can skip one."""
        self._ensure_policy()
        ttl = ttl if ttl and ttl <= _TTL_MAX else None
        try:
            return self._cache.add(key, ttl=ttl)
        except rukun.Full as error:
            return int(self._use_reserve(error, "cache.add", key, ttl, delta=1)["value"])

    def remove(self, key: str, entry: Entry) -> None:
        """Deletes an entry unless it has been replaced."""
        with contextlib.suppress(rukun.VersionMismatch):
            self._cache.delete(key, if_version=entry.version)
            self._discard_chunks(entry)

    def delete(self, keys: Sequence[str]) -> None:
        for batch in _batches(keys):
            entries = self.entries(batch)
            self._cache.delete_many(entries)
            for entry in entries.values():
                self._discard_chunks(entry)

    def _put(self, key: str, value: bytes, ttl: float | None, is_essential: bool,
             **conditions: Any) -> int:
        try:
            return self._cache.put(key, value, ttl=ttl, **conditions)
        except rukun.Full as error:
            if not is_essential:
                raise
            return int(self._use_reserve(error, "cache.put", key, ttl, **conditions,
                                         value_base64=base64.b64encode(value).decode())["version"])

    def _use_reserve(self, rejection: rukun.Full, operation: str, key: str, ttl: float | None,
                     **fields: Any) -> dict[str, Any]:
        if not self._may_use_reserve():
            raise rejection
        fields["ttl_ms"] = ttl and max(round(ttl * 1000), 1)
        return reserve.retry(rejection, self.client.call, operation, cache=self.name, key=key,
                             **{name: value for name, value in fields.items() if value})

    def _split(self, value: bytes, ttl: float | None, is_essential: bool) -> bytes:
        """Writes the chunks of a large value, and returns what to store under its key."""
        if len(value) <= _CHUNK_BYTES:
            return INLINE + value
        starts = range(0, len(value), _CHUNK_BYTES)
        entry = Entry(_CHUNKED + f"{uuid.uuid4().hex} {len(starts)}".encode(), 0)
        try:
            for key, start in zip(entry.chunks, starts):
                self._put(key, value[start:start + _CHUNK_BYTES], ttl and ttl + _CHUNK_GRACE,
                          is_essential)
        except rukun.Error:
            self._discard_chunks(entry)
            raise
        return entry.head

    def _discard_chunks(self, entry: Entry) -> None:
        try:
            for batch in _batches(entry.chunks):
                self._cache.delete_many(batch)
        except OUTAGES as error:
            logger.warning("cannot delete unused chunks from cache %r: %s", self.name, error)

    def _ensure_policy(self) -> None:
        if time.monotonic() < self._next_policy_check:
            return
        if self._cache.stats().get("policy") != "none":  # Each configure is an audit entry.
            try:
                self._cache.configure(policy="none")
            except (rukun.OutOfBounds, rukun.Invalid) as error:
                raise rukun.Unsupported(
                    f'cannot set the policy "none" for cache {self.name!r}: {error}; upgrade '
                    f"all nodes to Rukun {rukun.__version__}") from error
        self._next_policy_check = time.monotonic() + _POLICY_CHECK_SECONDS
