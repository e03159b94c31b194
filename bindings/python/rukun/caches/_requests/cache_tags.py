"""The tags of cache entries, and what an invalidation selects."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Any, Optional, Union

from ... import _rukun, errors
from ..._base import values
from ..._connection import paging

Tags = Optional[Iterable[str]]
#: Also a function that gets the arguments of a call.
CallTags = Union[Tags, Callable[..., Iterable[str]]]

_TAGS_MAX = 16
_TAG_BYTES_MAX = 512


class _Omitted:
    def __repr__(self) -> str:
        return "<omitted>"


#: The default of a selector. None is not, because it is often a value that is missing by mistake.
OMITTED: Any = _Omitted()


def _distinct(tags: Iterable[str]) -> list[str]:
    if not isinstance(tags, Iterable):
        raise TypeError(f"tags: expected a list of str, got {type(tags).__name__}")
    return list(dict.fromkeys(values.texts(tags, "tags")))


def checked(tags: Tags) -> list[str] | None:
    """The field `tags` of a put, or None for an entry without tags."""
    if tags is None:
        return None
    found = _distinct(tags)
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


def invalidate(prefix: str, tags: Iterable[str]) -> paging.Steps[int]:
    """Takes any number of tags. An empty list selects nothing, so it sends no request."""
    fields: dict[str, Any] = {}
    if prefix is not OMITTED:
        if prefix is None:
            raise TypeError("prefix: expected str, got None; omit it to delete all entries")
        fields["prefix"] = prefix
    if tags is OMITTED:
        return int((yield "cache.invalidate", fields).get("count", 0))
    if fields:
        raise errors.Invalid("invalidate: pass either prefix or tags, not both")
    names = _distinct(_required(tags))
    for index, name in enumerate(names):  # a later request must not fail for this
        if not 1 <= len(name.encode()) <= _TAG_BYTES_MAX:
            raise errors.OutOfBounds(f"tags[{index}]: expected 1 to {_TAG_BYTES_MAX} bytes")
    for first in range(0, len(names), _TAGS_MAX):
        try:
            yield "cache.invalidate", {"tags": names[first:first + _TAGS_MAX]}
        except errors.Error as error:
            if first > 0:
                error.outcome = "unknown"
            raise
    return 0
