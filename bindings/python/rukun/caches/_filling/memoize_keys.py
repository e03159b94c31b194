"""The cache keys of memoized functions: "<title of the function>/<hash of the arguments>".

A key must be the same in every process for the same call, and differ for different calls."""

from __future__ import annotations

import inspect
import json
import math
import weakref
from collections.abc import Callable
from typing import Any

from ..._base import values
from ..._connection.base_client import BaseClient
from .memoize_identity import Describer, Indescribable, Title, check_namesake, digest, memoized

Arguments = tuple[Any, ...]
Named = dict[str, Any]

#: Leaves space for the hash and for the prefix of a lock name within 512 bytes.
_TITLE_BYTES_MAX = 312
_JSON_SCALARS = frozenset((str, int, float, bool, type(None)))
_ALWAYS_PLAIN = _JSON_SCALARS - {float}
_to_text = json.JSONEncoder(sort_keys=True, allow_nan=False).encode


def check_options(name: object, key: object, on_error: object) -> None:
    values.text(name, "name")
    values.function(key, "key")
    values.function(on_error, "on_error")


class Keys:
    """Builds the keys of one function."""

    def __init__(self, function: Callable[..., Any], name: str | None,
                 key: Callable[..., str] | None, client: BaseClient):
        if key is not None and name is None:
            check_namesake(function)
        self._key = key
        self._client = client
        self._codec = client._codec
        self._title = Title(function, name, client)
        self._signature = _signature(function)
        self._has_defaults = self._signature is not None and any(
            each.default is not each.empty for each in self._signature.parameters.values())
        self._key_signature = None if key is None else _signature(key)

    def register(self, wrapper: Callable[..., Any]) -> None:
        """Lets another memoized function capture the wrapper of this one."""
        memoized[wrapper] = weakref.ref(self._title)

    def of(self, arguments: Arguments, named: Named) -> str:
        """Returns the key of a call."""
        title = _shortened(self._title.text())
        if self._key is not None:
            return f"{title}/{digest(self._custom_text(self._key, arguments, named))}"
        if (named or self._has_defaults) and (bound := self._bind(arguments, named)) is not None:
            arguments, named = bound.args, bound.kwargs
        return f"{title}/{digest(self._text(arguments, named))}"

    def _bind(self, arguments: Arguments, named: Named) -> inspect.BoundArguments | None:
        """Matches the arguments to the parameters and fills in the defaults. Returns None if they
        do not match, which is normal below a decorator that supplies arguments."""
        bound = _match(self._signature, arguments, named)
        if bound is None:
            return None
        for name, parameter in bound.signature.parameters.items():
            default = parameter.default
            if default is parameter.empty or bound.arguments.get(name, default) is not default:
                continue
            if self._has_json_form(default):
                bound.arguments[name] = default
            else:  # such as a sentinel, which needs no representation
                bound.arguments.pop(name, None)
        return bound

    def _has_json_form(self, value: Any) -> bool:
        """Whether the value's stored form has all of it."""
        try:
            is_plain = _is_plain(value)
        except RecursionError:
            return False
        if is_plain and not self._codec.is_custom:
            return True
        return self._codec.is_lossless(value)

    def _text(self, arguments: Arguments, named: Named) -> str:
        if all(map(self._has_json_form, (*arguments, *named.values()))):
            to_key = self._codec.to_key
            return _to_text([_unambiguous([to_key(value) for value in arguments]),
                             {name: _unambiguous(to_key(value)) for name, value in named.items()}])
        try:
            return Describer(self._client).describe((arguments, named))
        except Indescribable as error:
            raise TypeError(
                f"memoize: cannot build a cache key from an argument that has {error}; pass a key= "
                "function that covers all that the result depends on, or use cache.fill with your "
                "own key (name= replaces only the function's identity)") from None

    def _custom_text(self, key: Callable[..., str], arguments: Arguments, named: Named) -> str:
        """If `key` does not accept the call as it is written, because it has other parameter
        names or lacks a default, it gets the arguments by position."""
        if self._key_signature is not None and not _match(self._key_signature, arguments, named):
            bound = _match(self._signature, arguments, named)
            if bound is not None:
                if _match(self._key_signature, bound.args, bound.kwargs) is None:
                    bound.apply_defaults()
                arguments, named = bound.args, bound.kwargs
        text = key(*arguments, **named)
        if not isinstance(text, str):
            raise TypeError(f"key: expected a function that returns str, got "
                            f"{type(text).__name__}")
        return text


def _signature(function: Callable[..., Any]) -> inspect.Signature | None:
    try:
        return inspect.signature(function)
    except (TypeError, ValueError):  # some built-in functions have none
        return None


def _match(signature: inspect.Signature | None, arguments: Arguments,
           named: Named) -> inspect.BoundArguments | None:
    try:
        return None if signature is None else signature.bind(*arguments, **named)
    except TypeError:
        return None


def _shortened(title: str) -> str:
    start = title.encode(errors="replace")[:_TITLE_BYTES_MAX].decode(errors="ignore")
    return title if start == title else f"{start}#{digest(title)[:16]}"


def _is_plain(value: Any) -> bool:
    """Only exact types count. A subclass, such as a MultiDict, can hold more than its JSON form."""
    kind = type(value)
    if kind in (list, tuple):
        return _ALWAYS_PLAIN.issuperset(map(type, value)) or all(map(_is_plain, value))
    if kind is dict:
        return _is_plain(tuple(value)) and _is_plain(tuple(value.values()))
    return value is None or kind in (str, int, bool) or (kind is float and math.isfinite(value))


def _unambiguous(value: Any) -> Any:
    """JSON would give the dictionary keys 1 and "1" the same text, so such a dictionary becomes
    ["dict", pairs]. A list of the same shape is escaped."""
    if isinstance(value, (list, tuple)):
        if _JSON_SCALARS.issuperset(map(type, value)):
            return value
        items = [_unambiguous(item) for item in value]
        looks_like_dict = len(items) >= 2 and items[0] == "dict" and isinstance(items[1], list)
        return [*items, None] if looks_like_dict else items
    if not isinstance(value, dict):
        return value
    pairs = value if _JSON_SCALARS.issuperset(map(type, value.values())) else {
        key: _unambiguous(item) for key, item in value.items()}
    if all(isinstance(key, str) for key in pairs):
        return pairs
    return ["dict", sorted([type(key).__name__, str(key), item] for key, item in pairs.items())]
