"""Marks the assertions of a test that a stall of the machine can break. See reruns.py."""

import contextlib
from collections.abc import Iterator


class TimingFailure(AssertionError):
    """The only kind of failure after which the gate reruns a test."""


@contextlib.contextmanager
def sensitive_to_timing(reason: str) -> Iterator[None]:
    """Not for an assertion that can detect a lost message, a double grant or wrong access."""
    try:
        yield
    except AssertionError as error:
        raise TimingFailure(f"{error}\nsensitive to timing: {reason}") from error
