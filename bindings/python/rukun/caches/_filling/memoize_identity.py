"""Describes functions and values for the keys of `memoize`, completely or not at all.

A description has no memory addresses and no hash order, so it is the same in every process. Two
values that a function could tell apart get different descriptions. For a value that may hold more
than can be seen, such as a request or a connection, there is none."""

from __future__ import annotations

import collections
import contextlib
import datetime
import decimal
import dis
import enum
import functools
import hashlib
import inspect
import json
import pathlib
import sys
import types
import uuid
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ..._base import equality, stored_names
from ..._connection.base_client import BaseClient

#: The `repr` of these exact types is complete.
_SCALARS = frozenset((
    type(None), type(...), bool, float, complex, str, bytes, bytearray, range, datetime.date,
    datetime.timedelta, datetime.timezone, decimal.Decimal, uuid.UUID, pathlib.PosixPath,
    pathlib.PurePosixPath, pathlib.PureWindowsPath))
_CONSTANTS = (int, enum.Enum, datetime.time, *_SCALARS)
_ORDERED_MAPPINGS = (collections.Counter, collections.defaultdict, collections.OrderedDict)
#: Each returns the plain value of an instance of a subclass, whatever that class overrides.
_SUBCLASSED: dict[type, Callable[[Any], Any]] = {str: str.__str__, int: int.__int__,
                                                 float: float.__float__}
_LRU_CACHE = type(functools.lru_cache(print))
_ROUTINES = (types.FunctionType, types.MethodType, types.BuiltinFunctionType, functools.partial,
             types.MethodDescriptorType, types.WrapperDescriptorType, types.MethodWrapperType,
             _LRU_CACHE)
#: The attributes that identify each of the SDK's handles within its cluster.
_HANDLES = {"Cache": ("name",), "NearCache": ("name",), "Queue": ("topic",), "Queues": ("topics",),
            "JobSet": ("topic", "name"), "Lock": ("names",), "Election": ("name",),
            "Limiter": ("name",), "Schedule": ("name",)}
_MAIN = ("__main__", "__mp_main__", None)
_UNASSIGNED = object()
_DEPTH_MAX = 64

#: The functions that `memoize` has returned.
memoized: weakref.WeakKeyDictionary[Callable[..., Any], weakref.ref[Title]] = \
    weakref.WeakKeyDictionary()


class Indescribable(Exception):
    """Its text names the value, as in "an object of type Request"."""


def digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()


def check_namesake(function: Callable[..., Any]) -> None:
    """A loop at the top level defines functions with one title, and `key` hides their defaults."""
    own, previous = inspect.unwrap(function), inspect.unwrap(_exposed(function))
    if inspect.isfunction(own) and inspect.isfunction(previous) and previous is not own and \
            previous.__code__ is own.__code__ and (own.__defaults__ or own.__kwdefaults__):
        raise TypeError(
            f"memoize: {own.__qualname__} is defined again with defaults, which key= hides; pass "
            "a name= that includes all that the result depends on, such as the tenant")


class Title:
    """The first part of a function's keys. It follows the function's captured variables when the
    enclosing code assigns to them, as a loop does."""

    def __init__(self, function: Callable[..., Any], name: str | None, client: BaseClient):
        self.function = function
        self.name = name
        self._client = client
        self._initial: dict[int, tuple[Any, Any]] = {}
        self._known: tuple[str, list[tuple[Any, Any]]] = (name, []) if name else self._describe()

    def text(self) -> str:
        text, cells = self._known
        if any(_contents(cell) is not seen for cell, seen in cells):
            text, _ = self._known = self._describe()
        return text

    def _describe(self) -> tuple[str, list[tuple[Any, Any]]]:
        describer = Describer(self._client, self._initial)
        try:
            return describer.title(self.function), describer.cells
        except Indescribable as error:
            label = getattr(self.function, "__qualname__", type(self.function).__qualname__)
            raise TypeError(
                f"memoize: cannot build a cache key for {label}, which depends on {error}; pass "
                "that value as an argument and a key= function for it, or use cache.fill with "
                "your own key, or pass a name= that includes all that the result depends on, such "
                "as the tenant") from None


class Describer:
    """client: that of the cache.
    initial: keeps the first value of each variable that a function assigns to itself, such as a
        counter of its calls, together with the cell whose ID is the key."""

    def __init__(self, client: BaseClient, initial: dict[int, tuple[Any, Any]] | None = None):
        self._client = client
        self._initial = {} if initial is None else initial
        self._open: list[Any] = []  # the functions and containers around the current value
        #: The captured variables that it has read, each with its value.
        self.cells: list[tuple[Any, Any]] = []

    def title(self, function: Any) -> str:
        """The name is enough for a function at the top level of an importable module. Anything
        else also gets a hash of what distinguishes it from its namesakes."""
        with self._inside(function) if type(function) in _ROUTINES else contextlib.nullcontext():
            name, details = self._identity(function)
        return f"{name}#{digest(' '.join(details))[:16]}" if details else name

    def _identity(self, function: Any) -> tuple[str, list[str]]:
        kind = type(function)  # unlike isinstance(), this does not evaluate a lazy proxy
        if kind is functools.partial:
            return self._bound(function.func, (function.args, function.keywords))
        if issubclass(kind, types.MethodType):
            return self._bound(function.__func__, function.__self__)
        if issubclass(kind, type):
            return self.describe(function), []
        if _is_wrapper(function) and (not _counts(function) or kind is _LRU_CACHE):
            return self._identity(function.__wrapped__)
        if issubclass(kind, types.FunctionType):
            return self._function(function)
        if kind not in _ROUTINES:
            if _exposed(function) is function:
                return stored_names.of(function.__module__, function.__qualname__), []
            return self._bound(kind.__call__, function)
        owner = getattr(function, "__self__", None)
        name = f"{getattr(function, '__module__', None)}.{function.__qualname__}"
        return name, [] if owner is None or inspect.ismodule(owner) else [self.describe(owner)]

    def _bound(self, function: Any, bound: Any) -> tuple[str, list[str]]:
        text = self.describe(bound)
        name, details = self._identity(function)
        return name, [*details, text]

    def _function(self, function: types.FunctionType) -> tuple[str, list[str]]:
        if (title := memoized[function]() if function in memoized else None) is not None:
            return (title.name, []) if title.name else self._identity(title.function)
        original = inspect.unwrap(function) if _is_wrapper(function) else function
        module = function.__module__
        if module in _MAIN:
            module = _script(original, self.describe)
        name, code = stored_names.of(module, function.__qualname__), function.__code__
        has_namesakes = "<" in function.__qualname__ or function is not original or \
            code.co_freevars not in ((), ("__class__",))
        if not has_namesakes or _exposed(function) is function:
            return name, []
        defaults = [*enumerate(function.__defaults__ or ()),
                    *(function.__kwdefaults__ or {}).items()]
        return name, [self.describe(code), *self._captured(function), self.describe(
            [default for default in defaults if type(default[1]) is not object])]  # a sentinel

    def _captured(self, function: types.FunctionType) -> Iterator[str]:
        code = function.__code__
        own = set(_assigned_by(code))
        for name, cell in zip(code.co_freevars, function.__closure__ or ()):
            value = _contents(cell)
            if name == code.co_name and (value is _UNASSIGNED or _runs(value, code)):
                continue  # its own name, which in a loop still refers to the previous function
            if name in own and value is not _UNASSIGNED:
                _, value = self._initial.setdefault(id(cell), (cell, value))
            else:
                self.cells.append((cell, value))
            try:
                yield "unassigned" if value is _UNASSIGNED else self.describe(value)
            except Indescribable as error:
                raise Indescribable(f"{error} in the variable {name!r}") from None

    def describe(self, value: Any) -> str:
        kind = type(value)
        if kind is int:
            return hex(value)  # repr() rejects very large integers
        if kind in _SCALARS:
            return repr(value)
        if kind in (datetime.datetime, datetime.time):
            return repr((kind.__name__, str(value), value.fold, value.tzname(),
                         equality.zone_name(value)))
        for depth, outer in enumerate(self._open):
            if outer is value:
                return f"enclosing({depth})"
        if kind in _ROUTINES:
            return f"function({self.title(value)!r})"
        with self._inside(value):
            return f"{_name_of(kind)}({', '.join(self._parts(value))})"

    def _parts(self, value: Any) -> Iterable[str]:
        kind, codec = type(value), self._client._codec
        if kind in (list, tuple):
            return [self.describe(item) for item in value]
        if kind in (set, frozenset, dict):
            return sorted(map(self.describe, value.items() if kind is dict else value))
        if issubclass(kind, tuple) and hasattr(kind, "_fields"):
            return self._parts([kind._fields, *value, getattr(value, "__dict__", None)])
        if issubclass(kind, enum.Enum):
            is_constant = value.name in kind.__members__ and _exposed(kind) is kind
            return self._parts([value.name, None if is_constant else value.value])
        if issubclass(kind, types.CodeType):
            return self._parts([value.co_code, value.co_names, value.co_varnames, value.co_consts])
        if kind is slice:
            return self._parts([value.start, value.stop, value.step])
        if issubclass(kind, types.ModuleType) and sys.modules.get(value.__name__) is value:
            return [value.__name__]
        if issubclass(kind, type):
            if _exposed(value) is not value:
                raise Indescribable(f"the local class {value.__qualname__}")
            return [_name_of(value)]
        if kind.__module__.startswith("rukun.") and kind.__name__ in (*_HANDLES, "Client"):
            return self._parts(self._handle(value))
        if kind.__module__.startswith("pydantic.") and hasattr(kind, "get_secret_value"):
            return [self.describe(value.get_secret_value())]
        # The models within a registered one need no registration.
        if equality.has_fields(kind) and any(codec.has_fields_of(type(it)) for it in self._open):
            given = getattr(value, "model_fields_set", None) if equality.is_model(kind) else None
            return self._parts([equality.state_of(value), given])
        if codec.is_lossless(value):
            return [json.dumps(codec.to_key(value), sort_keys=True)]
        if kind in _ORDERED_MAPPINGS and not _has_attributes(value):
            return self._parts([getattr(value, "default_factory", None), list(value.items())])
        for base, plain in _SUBCLASSED.items():
            if issubclass(kind, base) and _exposed(kind) is kind and not _has_attributes(value):
                return [self.describe(plain(value))]
        raise Indescribable(f"an object of type {kind.__qualname__}")

    def _handle(self, handle: Any) -> list[Any]:
        """The cache's own cluster needs no name, because the entry is stored there."""
        names = [getattr(handle, name) for name in _HANDLES.get(type(handle).__name__, ())]
        inner = getattr(handle, "_inner", handle)  # of rukun.aio
        client = inner._calls.client if hasattr(inner, "_calls") else \
            getattr(inner, "_client", inner)
        places = [[each._options.get(name) for name in ("endpoints", "cluster")]
                  for each in (client, self._client)]
        return [*names, None if places[0] == places[1] else places[0]]

    @contextlib.contextmanager
    def _inside(self, value: Any) -> Iterator[None]:
        if len(self._open) == _DEPTH_MAX:
            raise Indescribable("a value that is nested too deeply")
        self._open.append(value)
        try:
            yield
        finally:
            self._open.pop()


def _name_of(kind: type) -> str:
    return stored_names.of("__main__" if kind.__module__ in _MAIN else kind.__module__,
                           kind.__qualname__)


def _has_attributes(value: Any) -> bool:
    slots = (name for base in type(value).__mro__ if "__slots__" in vars(base)
             for name, member in vars(base).items() if inspect.ismemberdescriptor(member))
    return bool(getattr(value, "__dict__", None)) or any(hasattr(value, name) for name in slots)


def _contents(cell: Any) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return _UNASSIGNED


def _runs(value: Any, code: types.CodeType) -> bool:
    return type(value) in _ROUTINES and getattr(inspect.unwrap(value), "__code__", None) is code


def _assigned_by(code: types.CodeType) -> Iterator[str]:
    yield from (step.argval for step in dis.get_instructions(code) if step.opname == "STORE_DEREF")
    for nested in filter(inspect.iscode, code.co_consts):
        yield from _assigned_by(nested)


def _exposed(thing: Any) -> Any:
    """What the module of a function or class has under its name."""
    found: Any = sys.modules.get(getattr(thing, "__module__", None) or "")
    for name in getattr(thing, "__qualname__", "").split("."):
        found = getattr(found, "__dict__", {}).get(name)
    return found.__func__ if type(found) in (staticmethod, classmethod) else found


def _is_wrapper(function: Any) -> bool:
    """Whether a decorator made it, and gave it the name of the function that it wraps."""
    if not hasattr(function, "__wrapped__"):
        return False
    original = inspect.unwrap(function)
    return inspect.isfunction(original) and all(
        getattr(function, name, None) == getattr(original, name)
        for name in ("__module__", "__qualname__"))


def _counts(wrapper: Any) -> bool:
    """A decorator in a top-level definition is part of that definition. A wrapper that is added
    to a finished function, or to a nested one, can be one of many."""
    if "<" in wrapper.__qualname__:
        return True
    exposed = _exposed(wrapper)
    return exposed is not wrapper and \
        inspect.unwrap(wrapper, stop=lambda inner: inner is exposed) is exposed


def _script(function: types.FunctionType, describe: Callable[[Any], str]) -> str:
    """Every script is called __main__. Its path does not identify it either: one script has many
    paths on different hosts, and different containers have the same path."""
    module = getattr(function.__globals__.get("__spec__"), "name", "__main__")
    if module != "__main__":  # python -m
        return module
    try:
        path = pathlib.Path(function.__globals__["__file__"]).resolve()
        return f"{path.name}@{hashlib.sha256(path.read_bytes()).hexdigest()[:16]}"
    except (KeyError, OSError):  # python -c, standard input or a notebook
        code = function.__code__
        constants = {name: value for name, value in function.__globals__.items()
                     if name in code.co_names and issubclass(type(value), _CONSTANTS)}
        return f"__main__@{digest(describe(code) + repr(sorted(constants.items())))[:16]}"
