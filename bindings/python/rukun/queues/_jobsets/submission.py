"""The requests of one `submit`, shared by both clients. See `paging`."""

from __future__ import annotations

import contextlib
import zlib
from typing import Any, NamedTuple

from ... import _rukun, errors
from ..._base import unset, values
from ..._base.serializers import Codec
from ..._connection.paging import Steps
from ...records import JobSetInfo
from ..messages import payload_of
from . import retention
from .keys import Keys, hash_of
from .steps import Fields, to_sorted_json

_BATCH_MAX = 1000
_BATCH_BYTES = 512 << 10
#: Divides a request that does not fit. It is large because `busy` takes a deadline each time.
_SHRINK = 8


class _Job(NamedTuple):
    fields: Fields
    key: str
    hash: str
    checksum: int  # of the list up to and including this job


class Submission:
    """The state of the set decides what happens to a list:

    - The calling job's own sealed set gets none. It must have the hash of each item.
    - A `keyed` set gets every job with its key, and skips those that it has.
    - A set that was sealed with a digest gets none. The list is compared with the digest.
    - Any other set gets the jobs after its position `added`, if the checksums agree up to there.

    opening: the fields of jobset.open.
    options: the publish fields of each job.
    keys: without them, it resumes only by position."""

    def __init__(self, codec: Codec, opening: Fields, options: Fields, verify: bool,
                 keys: Keys | None):
        self._codec = codec
        self._opening = opening
        self._key = {"topic": opening["topic"], "name": opening["name"]}
        self._options = options
        self._options_bytes = len(values.to_json(options))
        self._verify = verify
        self._keys = keys
        self._batch: list[_Job] = []
        self._batch_bytes = 0
        self._request_max = _BATCH_MAX
        self._count = self._checksum = 0  # of the list so far
        self._stored_count = self._stored_checksum = self._incarnation = self._digest = 0
        self._is_keyed = self._is_sealed = self._is_created = self._has_added = False
        self._has_stored_prefix = False  # the list has had the set's checksum at its position
        self._owner: retention.HandlerSets | None = None  # if the set is the calling job's
        self._own_keys: Keys | None = None  # for the hashes of that set
        self._submitted: JobSetInfo | None = None  # that set, if it was already sealed
        self._hashes: set[str] = set()  # of that sealed set

    def begin(self) -> Steps[JobSetInfo | None]:
        """Opens the set, unless the calling job has sealed it before. Returns the state of such a
        set if the list needs no check."""
        if (sets := retention.current.get()) is not None:
            sets.add(self._key)
        if sets is not None and sets.owns(self._key["name"]):
            self._owner, self._own_keys = sets, self._keys or Keys(None)
            with contextlib.suppress(errors.NotFound, errors.Forbidden):
                info = yield "jobset.info", self._key
                if info["state"] not in ("open", "expired") and not self._is_foreign(info):
                    is_checked = self._verify and info["state"] != "cancelled" and \
                        (yield from self._read_hashes(info["added"]))
                    self._submitted = JobSetInfo._of(info | {"created": False})
                    return None if is_checked else self._submitted
        yield from self.open()
        return None

    def _read_hashes(self, added: int) -> Steps[bool]:
        """Returns whether the set has one for each of its creator's jobs."""
        count = 0
        cursor: Fields = {}
        while True:
            page = yield "jobset.hashes", self._key | cursor
            self._hashes.update(page["hashes"])
            count += len(page["hashes"])
            if "after" not in page:
                return count >= added
            cursor = {"after": page["after"]}

    def open(self) -> Steps[Fields]:
        info = yield from self._open()
        if info["state"] in ("cancelled", "expired"):
            raise self._error(_rukun.EGONE, f"is {info['state']}; use another name")
        if self._is_keyed and info["added"] < self._stored_count:
            raise self._lost()
        self._is_created |= info.get("created", False)
        self._incarnation = self._incarnation or info["incarnation"]
        self._stored_count, self._stored_checksum = info["added"], info["checksum"]
        self._is_sealed = info["state"] != "open"
        if self._keys is not None:
            self._is_keyed, self._digest = info.get("keyed", False), info.get("digest", 0)
        return info

    def _open(self) -> Steps[Fields]:
        try:
            return (yield from self._store("jobset.open", self._opening))
        except errors.Exists:
            if self._verify:
                raise
            info = yield from self._request("jobset.info", self._key)  # it keeps its steps
            if self._is_foreign(info):
                raise
            return info

    def _is_foreign(self, info: Fields) -> bool:
        return len({self._opening.get("tenant"), info.get("tenant")} - {None}) > 1

    def add(self, data: Any) -> bool:
        """Returns whether `flush` must follow."""
        encoded, encoding = self._codec.encode(data)
        payload = payload_of(encoded, encoding)
        keys = self._keys or self._own_keys
        key = "" if keys is None else keys.add(data, encoded, payload)
        hashed = "" if self._own_keys is None else hash_of(key)
        if self._submitted is not None:
            self._require_known(hashed)
            return self._count % _BATCH_MAX == 0
        has_unset = type(data) is values.Json and unset.may_be_in(encoded)
        canonical = to_sorted_json(unset.stripped(payload) if has_unset else payload).encode()
        self._count += 1
        self._checksum = zlib.crc32(canonical, self._checksum)
        if self._count == self._stored_count:
            self._has_stored_prefix = self._checksum == self._stored_checksum
        self._batch.append(_Job(payload | self._options, key, hashed, self._checksum))
        self._batch_bytes += max(len(canonical), len(encoded)) + len(key) + self._options_bytes
        return len(self._batch) == _BATCH_MAX or self._batch_bytes >= _BATCH_BYTES

    def _require_known(self, hashed: str) -> None:
        if hashed not in self._hashes:
            raise self._error(_rukun.EVERSION, "was sealed by this job without the item at index "
                              f"{self._count}; submit new items under another name, or pass `key` "
                              "together with verify=False to ignore them")
        self._count += 1

    def flush(self) -> Steps[None]:
        if self._submitted is not None:
            return
        while jobs := self._missing()[:self._request_max]:
            try:
                yield from self._publish(jobs)
            except errors.VersionMismatch:  # another run of the creator is ahead
                yield from self.open()
            except errors.Invalid:
                if not self._is_keyed:
                    raise
                yield from self.open()  # another run may have sealed the set
                if not self._is_sealed:
                    raise
            except (errors.Busy, errors.Full):
                if len(jobs) == 1:
                    raise
                self._request_max = max(len(jobs) // _SHRINK, 1)
        self._batch, self._batch_bytes = [], 0

    def _publish(self, jobs: list[_Job]) -> Steps[None]:
        response = yield from self._store("queue.publish", values.options(
            topic=self._key["topic"], jobset=self._key["name"], jobset_offset=self._stored_count,
            jobset_checksum=jobs[-1].checksum, jobset_incarnation=self._incarnation,
            jobset_keys=[job.key for job in jobs] if self._is_keyed else None,
            jobset_hashes=[job.hash for job in jobs] if self._own_keys else None,
            messages=[job.fields for job in jobs]))
        self._has_added = True
        if self._is_keyed:
            self._stored_count = response["added"]
            del self._batch[:len(jobs)]
        else:
            self._stored_count += len(jobs)
            self._stored_checksum = jobs[-1].checksum

    def seal(self) -> Steps[JobSetInfo]:
        if self._submitted is not None:
            return self._submitted
        yield from self.flush()
        while True:
            if self._digest:
                self._compare()
            try:
                info = yield from self._request("jobset.seal", self._key | values.options(
                    added=self._stored_count if self._is_keyed or self._digest else self._count,
                    digest=self._keys.digest if self._keys and self._is_keyed else None,
                    incarnation=self._incarnation))
                return JobSetInfo._of(info | {"created": self._is_created})
            except errors.VersionMismatch:
                if not self._is_keyed:
                    raise
            yield from self.open()  # another run has added more

    def _compare(self) -> None:
        """Raises unless the sealed set has the jobs of the whole list."""
        assert self._keys is not None
        if self._keys.digest == self._digest:
            return
        is_prefix = self._has_stored_prefix or self._stored_count == 0 or not self._verify
        if is_prefix and self._count > self._stored_count:
            raise self._error(_rukun.EINVAL, "is sealed, and lacks some of these jobs; use another "
                              "name")
        if self._verify and not (is_prefix and self._count == self._stored_count):
            raise self._error(_rukun.EVERSION, "is sealed with other jobs; use another name")

    def _missing(self) -> list[_Job]:
        if self._is_keyed or self._digest:
            return self._batch if self._is_keyed else []
        stored = self._stored_count - (self._count - len(self._batch))
        if stored < 0:
            raise self._lost()
        is_checked = self._verify or (self._keys is not None and not self._is_sealed)
        if is_checked and 0 < stored <= len(self._batch) and \
                self._batch[stored - 1].checksum != self._stored_checksum:
            raise self._error(_rukun.EVERSION, f"has {self._stored_count} jobs from another list; "
                              "pass the same jobs in the same order, or cancel it and use another "
                              "name; a list that can change needs `key` from its first run")
        return self._batch[stored:]

    def _store(self, operation: str, fields: Fields) -> Steps[Fields]:
        """A job must be able to split although its backlog has used all space. A rejected
        batch is divided, so it does not show yet that the job has to wait."""
        if self._owner is None:
            return (yield from self._request(operation, fields))
        try:
            with contextlib.suppress(errors.Full):
                return (yield from self._request(operation, fields))
            return (yield from self._request(operation, fields | {"use_reserve": True}))
        except (errors.Busy, errors.Full) as error:
            is_batch = len(fields.get("messages", ())) > 1
            self._owner.lacks_space |= not is_batch and error.field != "use_reserve"
            raise

    def _request(self, operation: str, fields: Fields) -> Steps[Fields]:
        try:
            return (yield operation, fields)
        except errors.Error as error:
            self._set_outcome(error)
            raise

    def _lost(self) -> errors.Error:
        return self._error(_rukun.EVERSION, "has lost jobs that were added; submit it again")

    def _error(self, status: int, text: str) -> errors.Error:
        error = errors.make(status, f"job set {self._key['name']!r} {text}")
        self._set_outcome(error)
        return error

    def _set_outcome(self, error: errors.Error) -> None:
        if self._is_created or self._has_added:
            error.outcome = "unknown"
