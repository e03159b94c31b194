"""The key `$unset`, with which a `Task` lists the fields that a model's creator has not set.

Only a list of other keys of the same object counts. An application's own `$unset`, such as that of
an update for MongoDB, therefore stays."""

from __future__ import annotations

from typing import Any

KEY = "$unset"


def may_be_in(data: bytes) -> bool:
    return b"$unset" in data


def keys_of(fields: dict[Any, Any]) -> list[str]:
    listed = fields.get(KEY)
    return listed if isinstance(listed, list) and all(
        isinstance(key, str) and key != KEY and key in fields for key in listed) else []


def stripped(value: Any) -> Any:
    """A copy of a JSON value without these lists."""
    if isinstance(value, list):
        return [stripped(item) for item in value]
    if not isinstance(value, dict):
        return value
    has_list = bool(keys_of(value))
    return {key: stripped(item) for key, item in value.items() if not (has_list and key == KEY)}
