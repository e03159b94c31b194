"""Matches the models within a value with their JSON objects, for unset fields and aliases."""

from __future__ import annotations

import collections
import dataclasses
import functools
import importlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .._base import equality, unset

Fields = dict[str, Any]


def may_annotate(schema: Any) -> bool:
    """Whether Pydantic's core schema has a model and a default, or a one-way alias. The values of
    any other type need no search."""
    kinds, nodes = set(), [schema]
    for node in nodes:
        if isinstance(node, Mapping):
            if node.get("serialization_alias") not in (None, node.get("validation_alias")):
                return True
            kinds.add(kind if isinstance(kind := node.get("type"), str) else None)
            nodes += (part for key, part in node.items() if (kind, key) != ("default", "default"))
        elif isinstance(node, (list, tuple)):
            nodes += node
    return kinds >= {"model", "default"}


@functools.lru_cache(maxsize=1024)
def _infos(kind: Any) -> dict[str, Any]:
    """Pydantic's description of each field. A plain dataclass has none."""
    infos: dict[str, Any] = kind.model_fields if equality.is_model(kind) else \
        getattr(kind, "__pydantic_fields__", None) or dict.fromkeys(
            field.name for field in dataclasses.fields(kind))
    return infos


def _keys(value: Any, fields: Fields) -> dict[str, str]:
    """The key of each field that the JSON object has, by the field's name."""
    keys = {name: alias if (alias := getattr(info, "serialization_alias", None)) in fields else name
            for name, info in _infos(value.__class__).items()}
    return {name: str(key) for name, key in keys.items() if key in fields}


def _objects(value: Any, document: Any) -> Iterator[tuple[Any, Fields]]:
    """Yields each model and dataclass with its JSON object, innermost first."""
    pairs: Any = ()
    kind, is_object = type(value), isinstance(document, dict)
    if isinstance(value, (list, tuple, collections.deque)) and isinstance(document, list):
        pairs = zip(value, document)
    elif isinstance(value, (set, frozenset)) and isinstance(document, list):
        pairs = _members(value, document)
    elif isinstance(value, dict) and is_object:
        pairs = [(value[key], item) for key, item in document.items()] \
            if value.keys() == document.keys() else zip(value.values(), document.values())
    elif getattr(kind, "__pydantic_root_model__", False):
        pairs = [(value.root, document)]
    elif is_object and equality.has_fields(kind):
        pairs = [(getattr(value, name), document[key])
                 for name, key in _keys(value, document).items()]
        extra = getattr(value, "__pydantic_extra__", None) or {}
        yield from _within([*pairs, *((item, document.get(key)) for key, item in extra.items())])
        yield value, document
        return
    yield from _within(pairs)


def _within(pairs: Iterable[tuple[Any, Any]]) -> Iterator[tuple[Any, Fields]]:
    for item, part in pairs:
        if isinstance(part, (dict, list)):
            yield from _objects(item, part)


def _members(members: Any, document: list[Any]) -> list[tuple[Any, Any]]:
    """A set has another order in each process."""
    if not any(isinstance(part, (dict, list)) for part in document):
        return []
    to_json = importlib.import_module("pydantic_core").to_jsonable_python
    parts = {repr(unset.stripped(part)): part for part in document}
    return [(member, parts.get(repr(to_json(member, round_trip=True)))) for member in members]


def _is_readable(info: Any, key: str) -> bool:
    alias = info.validation_alias
    return bool(key == alias or key in getattr(alias, "choices", ()))


def annotate(value: Any, document: Any) -> bool:
    """Lists the unset fields, and gives those with a one-way alias their names. Returns whether it
    has changed the document."""
    is_changed = False
    for item, fields in list(_objects(value, document)):
        keys, infos = _keys(item, fields), _infos(item.__class__)
        renamed = {key: name for name, key in keys.items()
                   if key != name and not _is_readable(infos[name], key)}
        if renamed:
            pairs = [(renamed.get(key, key), part) for key, part in fields.items()]
            fields.clear()
            fields.update(pairs)
        omitted = [renamed.get(key, key) for name, key in keys.items()
                   if equality.is_model(type(item)) and name not in item.model_fields_set]
        if omitted:
            fields[unset.KEY] = omitted
        is_changed |= bool(renamed or omitted)
    return is_changed


def mark_unset(value: Any, document: Any) -> None:
    for item, fields in _objects(value, document):
        if equality.is_model(type(item)) and (listed := unset.keys_of(fields)):
            item.model_fields_set.difference_update(
                name for name, key in _keys(item, fields).items() if key in listed)


def count_unset(value: Any, document: Any) -> collections.Counter[tuple[type, str]]:
    return collections.Counter(
        (type(item), name) for item, _ in _objects(value, document) if equality.is_model(type(item))
        for name in _infos(item.__class__).keys() - item.model_fields_set)
