"""Gives the asyncio classes the docstrings of the blocking ones, for `help()`."""

from __future__ import annotations

import inspect


def inherit(own: type, blocking: type) -> None:
    """A member that has a docstring keeps it, followed by that of its blocking counterpart."""
    _extend(own, blocking.__doc__)
    for name in vars(own):
        member, counterpart = getattr(own, name), inspect.getattr_static(blocking, name, None)
        if not name.startswith("_") and _has_docstring(member) and _has_docstring(counterpart):
            _extend(member, inspect.getdoc(getattr(blocking, name)))


def _has_docstring(member: object) -> bool:
    """Other attributes show the docstring of their type."""
    return inspect.isfunction(member) or isinstance(member, property)


def _extend(target: object, text: str | None) -> None:
    parts = [inspect.cleandoc(part) for part in (target.__doc__, text) if part]
    target.__doc__ = "\n\n".join(parts) or None
