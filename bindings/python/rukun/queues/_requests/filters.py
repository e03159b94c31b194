"""The header filters of subscriptions."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Union

#: For each header: a value, several values, or one of {"equals": value}, {"one_of": values},
#: {"prefix": text} and {"exists": bool}. A message must meet all conditions.
Filter = Mapping[str, Union[str, Collection[str], Mapping[str, Any]]]


def to_json(filter: Any) -> Any:
    """Converts sets and other mappings. The node validates the result."""
    if isinstance(filter, Mapping):
        return {name: to_json(condition) for name, condition in filter.items()}
    return sorted(filter) if isinstance(filter, (set, frozenset)) else filter
