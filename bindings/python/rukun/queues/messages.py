"""The options of an outgoing message, and the follow-up messages of an ack."""

from __future__ import annotations

import base64
import contextvars
import datetime
import json
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from .. import _rukun
from .._base import values
from .._base.serializers import Codec
from .._base.tenancy import NoTenant, tenant_of
from .._base.values import Duration
from .._connection import tracing

HEADERS_MAX = 64
HEADER_BYTES = 4096

_carriers: list[Callable[[dict[str, str]], Any]] = []
#: A worker's list, which gets an item once its handler creates a `Message`.
created_by_handler: contextvars.ContextVar[list[bool] | None] = contextvars.ContextVar(
    "rukun.created", default=None)


def carry(inject: Callable[[dict[str, str]], Any]) -> None:
    """From now on inject(headers) is called for each publish of this process, and what it adds
    travels with the message. For OpenTelemetry, use `rukun.otel.instrument` instead."""
    _carriers.append(inject)


def has_carriers() -> bool:
    """Without any, a message that is given no options has none."""
    return bool(_carriers)


def _with_carried(own: Mapping[str, str], carried: dict[str, str]) -> dict[str, str]:
    """Leaves out what does not fit. A caller's baggage must not make a publish fail."""
    fitting = [(name, value) for name, value in carried.items()
               if name not in own and len(str(value).encode()) <= HEADER_BYTES]
    return dict(fitting[:max(HEADERS_MAX - len(own), 0)]) | dict(own)


def publish_options(id: str | None = None, group: str | None = None, delay: Duration = 0,
                    priority: int = 0, ttl: Duration | None = None,
                    headers: Mapping[str, str] | None = None, unique: str | None = None,
                    unique_until: str = "acked",
                    deliver_at: datetime.datetime | float | None = None,
                    fence: int | None = None, fence_name: str | None = None,
                    tenant: str | NoTenant | None = None, jobset: str | None = None,
                    replace: bool = False, delay_max: Duration | None = None) -> dict[str, Any]:
    """Converts the options of `Queue.publish` to those of librukun."""
    carried: dict[str, str] = {}
    for inject in _carriers:
        inject(carried)
    if carried:
        headers = _with_carried(headers or {}, carried)
    if unique_until not in ("acked", "queued", "window"):
        raise ValueError(f"unique_until: expected acked, queued or window, got {unique_until!r}")
    if not isinstance(replace, bool):
        raise TypeError(f"replace: expected bool, got {type(replace).__name__}")
    if replace and not unique:
        raise ValueError("replace: requires a unique key")
    if delay_max is not None and not replace:
        raise ValueError("delay_max: requires replace=True")
    if isinstance(deliver_at, datetime.datetime):
        if deliver_at.tzinfo is None:
            raise ValueError("deliver_at: the datetime has no time zone; set tzinfo")
        deliver_at = min(deliver_at.timestamp(), values.MOMENT_MAX)
    return values.options(
        headers=None if headers is None else dict(headers), unique=unique,
        unique_scope=None if unique is None else unique_until,
        replace=replace or None, delay_max_ms=values.optional(delay_max, "delay_max"),
        deliver_at_ms=None if deliver_at is None
        else values.moment(deliver_at, "deliver_at"),
        fence=values.number(fence, "fence"), fence_name=fence_name,
        publish_id=id, group=group, tenant=tenant_of(tenant), jobset=jobset,
        priority=values.number(priority, "priority", 0) or None,
        delay_ms=values.milliseconds(delay, "delay") or None,
        ttl_ms=values.optional(ttl, "ttl"))


def request_fields(options: dict[str, Any]) -> dict[str, Any]:
    """Converts the result of `publish_options` to the fields of a message in a request."""
    fields = dict(options)
    if "unique" in fields:
        fields["unique"] = {"key": fields["unique"], "scope": fields.pop("unique_scope", "acked"),
                            **{name: fields.pop(name) for name in ("replace", "delay_max_ms")
                               if name in fields}}
    if "deliver_at_ms" in fields:
        fields["deliver_at"] = fields.pop("deliver_at_ms")
    return fields


def payload_of(encoded: bytes, encoding: int) -> dict[str, Any]:
    """A copy, because an iterator may change and yield the same object again."""
    if encoding == _rukun.RAW:
        return {"data_base64": base64.b64encode(encoded).decode()}
    return {"data": json.loads(encoded)}


class Message:
    """A follow-up message for `Job.ack`, the next step of a job set, or an item of `publish_many`.
    It has the options of `Queue.publish` except the fence:

        job.ack(publish=[rukun.Message("mail", {"order": 42}, delay=60)])

    Without `tenant`, a follow-up has that of its job, and a next step that of its set."""

    _inherits_tenant = True

    def __init__(self, topic: str, data: Any, *, id: str | None = None, group: str | None = None,
                 delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                 headers: Mapping[str, str] | None = None, unique: str | None = None,
                 unique_until: str = "acked", deliver_at: datetime.datetime | float | None = None,
                 tenant: str | NoTenant | None = None, jobset: str | None = None,
                 replace: bool = False, delay_max: Duration | None = None):
        self.topic = topic
        self.data = data
        with tracing.create(topic):
            self._options = publish_options(id, group, delay, priority, ttl, headers, unique,
                                            unique_until, deliver_at, tenant=tenant, jobset=jobset,
                                            replace=replace, delay_max=delay_max)
        self._inherits_tenant = tenant is None
        self._own_headers = frozenset(headers or ())
        if (created := created_by_handler.get()) is not None and not created:
            created.append(True)

    def _options_under(self, tenant: str | None) -> dict[str, Any]:
        """The options, in a job or a set of this tenant."""
        if tenant is None or not self._inherits_tenant:
            return self._options
        return {"tenant": tenant} | self._options

    def __repr__(self) -> str:
        return f"<rukun.Message to {self.topic!r}>"


def ack_arguments(codec: Codec, result: Any, publish: Message | Iterable[Message],
                  tenant: str | None) -> tuple[Any, list[Any]]:
    """Returns the result and the follow-ups in the form that librukun takes."""
    follow_ups = []
    for message in publish if isinstance(publish, Iterable) else [publish]:
        if not isinstance(message, Message):
            raise TypeError("publish: expected rukun.Message(topic, data) or a list of them, got "
                            f"{type(message).__name__}")
        follow_ups.append((message.topic, codec.encode(message.data),
                           message._options_under(tenant)))
    if result is None:
        return None, follow_ups
    return (values.to_json(codec.to_json(result)).encode(), _rukun.JSON), follow_ups
