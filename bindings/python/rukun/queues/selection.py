"""The messages of one tenant or one ordering group of a topic."""

from __future__ import annotations

from typing import Any, Literal, Protocol

from .. import records
from .._base import values
from .._base.tenancy import NO_TENANT, NoTenant
from .._base.values import Duration
from .._connection import paging
from .._connection.base_client import BaseClient

State = Literal["ready", "delayed", "in_flight"]


class Queue(Protocol):
    """What a selection uses of `rukun.Queue`."""

    _client: BaseClient

    @property
    def topic(self) -> str: ...

    def _peek(self, dead: bool, limit: int, state: State | None, search: str | None,
              **selector: str) -> paging.Steps[list[dict[str, Any]]]: ...

    def _status(self, response: dict[str, Any]) -> records.JobStatus: ...


def required_name(given: Any, name: str) -> str:
    """Without its selector, a request would apply to the whole topic."""
    if not isinstance(given, str):
        raise TypeError(f"{name}: expected str, got {type(given).__name__}")
    if not given:
        raise ValueError(f"{name}: must not be empty")
    return given


def pause_fields(duration: Duration | None) -> dict[str, Any]:
    return values.options(for_ms=values.optional(duration, "duration"))


def plan_fields(in_flight_max: int | None, rate_max: int | None,
                rate_period: Duration | None) -> dict[str, Any]:
    if in_flight_max is None and rate_max is None:
        raise TypeError("set_plan: pass in_flight_max or rate_max, or call remove_plan")
    return values.options(in_flight_max=in_flight_max, rate_max=rate_max,
                          rate_period_ms=values.optional(rate_period, "rate_period"))


def removal(state: State | None, dead: bool, finished: bool) -> paging.Steps[int]:
    return paging.change_all("queue.remove", state=state, dead=dead, finished=finished or None)


class Selection:
    """The messages of one ordering group or tenant; made by `Queue.group` and `Queue.tenant`."""

    def __init__(self, queue: Queue, selector: str, name: str | NoTenant):
        self._queue = queue
        has_none = selector == "tenant" and name is NO_TENANT  # only requests by key accept that
        self._selector = {selector: "" if has_none else required_name(name, selector)}
        self._key = {"topic": queue.topic, **self._selector}

    def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return self._queue._client.call(operation, **self._key, **fields)

    def pause(self, duration: Duration | None = None) -> None:
        """Stops their delivery for `duration`, or else until `resume`. Running jobs finish, and
        the others wait in order without using an attempt. No pause shortens an earlier one."""
        self._call("queue.pause", **pause_fields(duration))

    def resume(self) -> None:
        """Ends this pause, and no other."""
        self._call("queue.resume")

    def peek(self, *, dead: bool = False, limit: int = 100, state: State | None = None,
             search: str | None = None) -> list[dict[str, Any]]:
        """Like `Queue.peek`."""
        return paging.run(self._queue._peek(dead, limit, state, search, **self._selector),
                          self._queue._client.call)

    def redrive(self, *, to: str | None = None) -> int:
        """Requeues the dead letters that exist now, and returns their number. Raises Busy if the
        destination is full.

        to: any topic. By default, each dead letter returns to the topic that it came from."""
        return paging.run(paging.change_all("queue.redrive", to=to), self._call)

    def remove(self, *, state: State | None = None, dead: bool = False,
               finished: bool = False) -> int:
        """Deletes the messages that exist now, as `Queue.cancel` does, and returns their number.

        state: deletes only the messages in this state.
        dead: deletes dead letters instead.
        finished: deletes the records and results of a tenant's ended jobs instead."""
        return paging.run(removal(state, dead, finished), self._call)

    def __repr__(self) -> str:
        ((selector, name),) = self._selector.items()
        return f"<rukun.{type(self).__name__} {selector} {name!r} of {self._queue.topic!r}>"


class Tenant(Selection):
    """One tenant of a topic; made by `Queue.tenant`. `NO_TENANT` supports only the calls by key."""

    def __init__(self, queue: Queue, name: str | NoTenant):
        super().__init__(queue, "tenant", name)

    def status_by_key(self, key: str) -> records.JobStatus:
        """Like `Queue.status_by_key`, for a key of this tenant."""
        return self._queue._status(self._call("queue.job", unique_key=required_name(key, "key")))

    def cancel_by_key(self, key: str) -> bool:
        """Like `Queue.cancel_by_key`, for a key of this tenant."""
        return paging.run(self._cancel(key), self._queue._client.call)

    def _cancel(self, key: str) -> paging.Steps[bool]:
        return paging.cancel(**self._key, unique_key=required_name(key, "key"))

    def set_plan(self, *, in_flight_max: int | None = None, rate_max: int | None = None,
                 rate_period: Duration | None = None) -> None:
        """Replaces the tenant's whole plan. An omitted limit is the topic's default for tenants.

        rate_max: deliveries per `rate_period`, which is a second (default) to a day."""
        self._call("queue.plan", **plan_fields(in_flight_max, rate_max, rate_period))

    def remove_plan(self) -> None:
        """From now on, the topic's defaults for tenants apply."""
        self._call("queue.plan")

    def counts(self) -> records.Tenant:
        """Returns the tenant's numbers of messages, which are 0 if it has none."""
        return self._counts(self._call("queue.tenants"))

    def _counts(self, response: dict[str, Any]) -> records.Tenant:
        found: list[records.Tenant] = response["tenants"]
        return found[0] if found else records.Tenant(
            tenant=self._selector["tenant"], ready=0, delayed=0, in_flight=0, bytes=0)
