"""The tags of cache entries, and what an invalidation selects."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any, Optional, Union

from ... import _rukun
from ..._base import values

Tags = Optional[Iterable[str]]
#: Also a function that gets the arguments of a call.
CallTags = Union[Tags, Callable[..., Iterable[str]]]

_TAGS_MAX = 16


class _Omitted:
    def __repr__(self) -> str:
        return "<omitted>"


#: The default of a selector. None is not, because it is often a value that is missing by mistake.
OMITTED: Any = _Omitted()


def checked(tags: Tags) -> list[str] | None:
    """The field `tags` of a put, or None for an entry without tags."""
    if tags is None:
        return None
    if not isinstance(tags, Iterable):
        raise TypeError(f"tags: expected a list of str, got {type(tags).__name__}")
    found = list(dict.fromkeys(values.texts(tags, "tags")))
    if len(found) > _TAGS_MAX:
        raise ValueError(f"tags: the limit is {_TAGS_MAX}, got {len(found)}")
    return found or None


def of_calls(tags: CallTags) -> Callable[..., list[str] | None]:
    """A function from the arguments of a memoized call to its tags."""
    if callable(tags):
        function = tags
        # A function that forgets to return its tags must not yield entries that nothing deletes.
        return lambda *arguments, **named: checked(_required(function(*arguments, **named)))
    fixed = checked(tags)
    return lambda *_, **__: fixed


def _required(tags: Tags) -> Iterable[str]:
    if tags is None:
        raise TypeError("tags: expected a list of str, got None")
    return tags


def of_value(value: Any) -> tuple[str, ...]:
    """`value` is a result of librukun."""
    if _rukun.value_tag(value, 0) is None:
        return ()
    tags = (_rukun.value_tag(value, at) for at in range(_TAGS_MAX))
    return tuple(itertools.takewhile(bool, tags))


def selection(prefix: str, tags: Iterable[str]) -> dict[str, Any]:
    """The fields of `cache.invalidate`."""
    fields: dict[str, Any] = {}
    if prefix is not OMITTED:
        if prefix is None:
            raise TypeError("prefix: expected str, got None; omit it to delete all entries")
        fields["prefix"] = prefix
    if tags is not OMITTED:
        fields["tags"] = checked(_required(tags))
        if fields["tags"] is None:
            raise ValueError("tags: expected at least one tag")
    return fields
