"""Makes sending a task repeatable: the broker drops the messages that it already has."""

from __future__ import annotations

import contextlib
import contextvars
import hashlib
from collections.abc import Iterator
from typing import Any, NamedTuple

from celery import signals  # type: ignore[import]


class _Scope(NamedTuple):
    name: str
    properties: dict[str, Any]


_scope: contextvars.ContextVar[_Scope | None] = contextvars.ContextVar("scope", default=None)


@contextlib.contextmanager
def deduplicated(name: str, **properties: Any) -> Iterator[None]:
    """Gives each task that the block sends a `publish_id` made from `name` and its task ID.

    An option of apply_async would not do: a group passes its options to all of its tasks."""
    token = _scope.set(_Scope(name, properties))
    try:
        yield
    finally:
        _scope.reset(token)


def current_scope() -> str | None:
    """The name that the innermost `deduplicated` block was given."""
    scope = _scope.get()
    return None if scope is None else scope.name


def _add_properties(headers: dict[str, Any], properties: dict[str, Any], **_: Any) -> None:
    scope = _scope.get()
    if scope is not None:
        identity = f"{scope.name}/{properties['correlation_id']}/{headers.get('group_index')}"
        properties.update(scope.properties,
                          publish_id=hashlib.sha256(identity.encode()).hexdigest()[:32])


signals.before_task_publish.connect(_add_properties)
