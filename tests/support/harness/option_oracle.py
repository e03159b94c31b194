"""The oracle for the options of an SDK: no degenerate value is silently taken for "unset".

An SDK lists its options from its own signatures, each as an `Option` that can make one call with
and without a value. A value passes if the call then fails in another way or sends other requests.
The rest must be on the SDK's list of exceptions, each with its reason.

To add an SDK, write a test that builds its options and calls `check`. See test_python_options.py in
tests/sdk/bindings. For another language, `Option.run` sends the call to a process of that SDK."""

from __future__ import annotations

import dataclasses
import fnmatch
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

#: Stands for a call without the option.
UNSET = object()
#: Request fields that differ between equal calls.
_VOLATILE = frozenset("client seq first_unanswered deadline_ms request_id".split())
#: The operation and the resource with which an SDK probes a node that is slow to respond.
_PING = ("lock.info", "-")


class Outcome(NamedTuple):
    """What one call has sent, and the kind of its error."""

    requests: list[tuple[str, dict[str, Any]]]
    error: str | None

    @classmethod
    def of(cls, requests: Iterable[tuple[str, Mapping[str, Any]]], error: str | None) -> Outcome:
        return cls([(operation, {name: value for name, value in fields.items()
                                 if name not in _VOLATILE}) for operation, fields in requests
                    if (operation, fields.get("resource")) != _PING], error)


@dataclasses.dataclass(frozen=True)
class Option:
    #: Such as "Cache.put(ttl)".
    name: str
    #: By their labels, such as "zero", "empty", "null", "bare-number" and "wrong-type".
    values: Mapping[str, Any]
    run: Callable[[Any], Outcome]


def ignored_values(option: Option) -> list[str]:
    """Returns "NAME=LABEL" for each value that has no effect."""
    unset, again = option.run(UNSET), option.run(UNSET)
    if unset.error is not None or again != unset:  # Any value would then pass.
        return [f"{option.name} fails or varies without the option: {unset}, then {again}"]
    return [f"{option.name}={label}" for label, value in option.values.items()
            if option.run(value) == unset]


def check(options: Iterable[Option], exceptions: Mapping[str, str]) -> None:
    """exceptions: maps a reason to its patterns for "NAME=LABEL". No pattern may be unused."""
    ignored = [found for option in options for found in ignored_values(option)]
    patterns = [pattern for listed in exceptions.values() for pattern in listed.split()]
    unexplained = [found for found in ignored
                   if not any(fnmatch.fnmatchcase(found, pattern) for pattern in patterns)]
    assert not unexplained, "these values are ignored:\n" + "\n".join(unexplained)
    unused = [pattern for pattern in patterns if not fnmatch.filter(ignored, pattern)]
    assert not unused, f"remove these exceptions: {unused}"
