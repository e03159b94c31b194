"""Formats an exception as the failure reason of a job."""

from __future__ import annotations

import collections
import os
import traceback

_REASON_BYTES = 1024  # the limit of queue.nack
_SUMMARY_BYTES = 512
_CAUSE_BYTES = 192
_PATH_CHARACTERS = 80
_FRAMES_MAX = 8
_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


def reason_of(given: str | BaseException | None) -> str | None:
    """Text that a node accepts as a reason, whatever the length or content of `given`."""
    if isinstance(given, BaseException):
        try:
            return _describe(given)
        except Exception:  # a class can override any attribute, and the nack must still be sent
            return _fit(type(given).__name__, _SUMMARY_BYTES)
    if given is not None and not isinstance(given, str):
        raise TypeError(f"reason: expected str or an exception, got {type(given).__name__}")
    return _fit(given, _REASON_BYTES) if given else None


def _fit(text: str, size: int) -> str:
    """Escapes NUL and lone surrogates, and cuts the text to `size` bytes of UTF-8."""
    data = text[:size + 1].replace("\0", "\\x00").encode(errors="backslashreplace")
    if len(data) > size:
        data = data[:size - 3] + b"..."
    return data.decode(errors="ignore")


def _summary(error: BaseException) -> str:
    kind = type(error)
    name = kind.__qualname__
    if kind.__module__ not in ("builtins", "__main__"):
        name = f"{kind.__module__}.{name}"
    try:
        message = str(error)
    except Exception:
        message = "<str() failed>"
    return f"{name}: {message}" if message else name


def _cause(error: BaseException) -> BaseException | None:
    """The first member of an exception group, or the exception that led to this one."""
    members = error.args[1] if len(error.args) == 2 else None
    if isinstance(members, (list, tuple)) and members and isinstance(members[0], BaseException):
        return members[0]
    if error.__cause__ is not None or error.__suppress_context__:
        return error.__cause__
    return error.__context__


def _describe(error: BaseException) -> str:
    """The exception comes first, because tables show only the first line. The innermost
    frames of the application fill the remaining space."""
    text = _fit(_summary(error), _SUMMARY_BYTES)
    cause = _cause(error)
    if cause is not None:
        text += "\nCaused by " + _fit(_summary(cause), _CAUSE_BYTES)
    frames: collections.deque[str] = collections.deque(maxlen=_FRAMES_MAX)
    for frame, line in traceback.walk_tb(error.__traceback__):
        path = frame.f_code.co_filename
        if path.startswith(_PACKAGE):
            continue
        if len(path) > _PATH_CHARACTERS:
            path = "..." + path[-_PATH_CHARACTERS:]
        frames.append(_fit(f'  File "{path}", line {line}, in {frame.f_code.co_name}', 256))
    while frames:
        whole = "\n".join([text, "Traceback (most recent call last):", *frames])
        if len(whole.encode()) <= _REASON_BYTES:
            return whole
        frames.popleft()
    return text
