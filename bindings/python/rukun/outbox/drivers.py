"""Runs statements with "?" placeholders on the connections of each supported library.

Libraries are recognized by the classes of their objects, so none of them has to be installed."""

from __future__ import annotations

import contextlib
import functools
import importlib
import importlib.util
import inspect
import itertools
import re
import urllib.parse
from collections.abc import Callable, Mapping, Sequence
from typing import Any

_DIALECTS = {"sqlite3": "sqlite", "psycopg": "postgresql", "psycopg2": "postgresql"}
#: Without these, a relay would wait for minutes on a server that has disappeared.
_LIBPQ_DEFAULTS = {"connect_timeout": 10, "keepalives_idle": 30, "tcp_user_timeout": 60_000}


class Driver:
    """A DB-API connection."""

    def __init__(self, target: Any, dialect: str, placeholder: str):
        if dialect not in _DIALECTS.values():
            raise ValueError(f"connection: the outbox needs PostgreSQL or SQLite, got {dialect}")
        self.dialect = dialect
        self._target = target
        self._placeholder = placeholder

    def execute(self, statement: str, parameters: Sequence[Any] = ()) -> None:
        with contextlib.closing(self._target.cursor()) as cursor:
            cursor.execute(_with_placeholders(statement, self._placeholder), parameters)

    def query(self, statement: str, parameters: Sequence[Any]) -> list[tuple[Any, ...]]:
        with contextlib.closing(self._target.cursor()) as cursor:
            cursor.execute(_with_placeholders(statement, self._placeholder), parameters)
            return [tuple(row.values() if isinstance(row, Mapping) else row)
                    for row in cursor.fetchall()]

    def use_autocommit(self) -> None:
        self._target.commit()  # keeps the settings that its creator has made, such as search_path
        if hasattr(self._target, "set_autocommit"):
            self._target.set_autocommit(True)
        elif hasattr(self._target, "autocommit"):
            self._target.autocommit = True
        else:  # sqlite3 before Python 3.12
            self._target.isolation_level = None


class _SqlAlchemy(Driver):
    def execute(self, statement: str, parameters: Sequence[Any] = ()) -> None:
        text = importlib.import_module("sqlalchemy").text
        self._target.execute(text(_with_placeholders(statement, self._placeholder)),
                             {f"p{n}": value for n, value in enumerate(parameters, 1)})


@functools.lru_cache(maxsize=64)
def _with_placeholders(statement: str, placeholder: str) -> str:
    numbers = itertools.count(1)
    return re.sub(r"\?", lambda _: placeholder.format(next(numbers)), statement)


def _libraries(connection: Any) -> set[str]:
    return {cls.__module__.partition(".")[0] for cls in type(connection).__mro__}


def _is_async(connection: Any) -> bool:
    if _libraries(connection) & {"asyncpg", "aiosqlite"}:
        return True
    return inspect.iscoroutinefunction(getattr(connection, "execute", None))


def adapt(connection: Any) -> Driver:
    """Returns a driver that runs statements in the connection's current transaction."""
    libraries = _libraries(connection)
    if _is_async(connection):
        raise TypeError(f"connection: {type(connection).__name__} is async; use "
                        "'await outbox.enqueue_async()'")
    if "sqlalchemy" in libraries:
        if hasattr(connection, "dbapi_connection"):
            return adapt(connection.dbapi_connection)
        if hasattr(connection, "get_bind"):
            connection = connection.connection()
        if hasattr(connection, "in_transaction"):
            return _SqlAlchemy(connection, connection.dialect.name, ":p{}")
    elif "django" in libraries:
        connection = getattr(connection, "db", connection)
        if hasattr(connection, "vendor"):
            return Driver(connection, connection.vendor, "%s")
    for library in libraries & _DIALECTS.keys():
        if hasattr(connection, "fetchall"):
            connection = connection.connection
        if hasattr(connection, "cursor"):
            return Driver(connection, _DIALECTS[library], "?" if library == "sqlite3" else "%s")
    raise TypeError("connection: expected a connection or cursor of sqlite3, psycopg, psycopg2 or "
                    f"Django, or a SQLAlchemy Session or Connection, got {_class_of(connection)}")


async def execute_async(connection: Any, statement: str, parameters: Sequence[Any]) -> None:
    libraries = _libraries(connection)
    if "sqlalchemy" in libraries and hasattr(connection, "registry"):
        connection = connection.registry()  # a scoped session
    if "sqlalchemy" in libraries and hasattr(connection, "run_sync"):
        await connection.run_sync(lambda inner: adapt(inner).execute(statement, parameters))
    elif "asyncpg" in libraries and hasattr(connection, "transaction"):  # a pool has none
        await connection.execute(_with_placeholders(statement, "${}"), *parameters)
    elif "aiosqlite" in libraries:
        await connection.execute(statement, parameters)
    elif "psycopg" in libraries and _is_async(connection):
        await connection.execute(_with_placeholders(statement, "%s"), parameters)
    else:
        raise TypeError("connection: expected a SQLAlchemy AsyncSession or AsyncConnection, or an "
                        "async connection of psycopg, asyncpg or aiosqlite, got "
                        f"{_class_of(connection)}")


def _class_of(value: Any) -> str:
    return f"{type(value).__module__}.{type(value).__qualname__}"


def connector(database: Any) -> Callable[[], Any]:
    """Returns a function that opens a connection. Errors never show a URL's password."""
    if isinstance(database, str):
        scheme, separator, rest = database.partition("://")
        dialect = scheme.partition("+")[0] if separator else ""
        if dialect in ("postgresql", "postgres"):
            return _postgresql_connector(f"postgresql://{rest}")
        if dialect == "sqlite" and rest.startswith("/") and rest not in ("/", "/:memory:"):
            # A mistyped path must be an error, and not create an empty database.
            return functools.partial(importlib.import_module("sqlite3").connect,
                                     f"file:{urllib.parse.quote(rest[1:])}?mode=rw", uri=True)
        raise ValueError("database: expected postgresql://USER@HOST/NAME, sqlite:///RELATIVE/PATH "
                         "or sqlite:////ABSOLUTE/PATH")
    if "sqlalchemy" in _libraries(database) and hasattr(database, "raw_connection"):
        if not database.dialect.is_async:
            return functools.partial(_detached_connection, database)
    elif callable(database) and not hasattr(database, "cursor"):
        function: Callable[[], Any] = database
        return function
    raise TypeError("database: expected a URL, a blocking SQLAlchemy Engine or a function that "
                    f"opens a connection, got {_class_of(database)}")


def _detached_connection(engine: Any) -> Any:
    """The relay turns autocommit on, so its connection must not return to the pool."""
    connection = engine.raw_connection()
    connection.detach()
    return connection


def _postgresql_connector(url: str) -> Callable[[], Any]:
    options = {name: value for name, value in _LIBPQ_DEFAULTS.items() if f"{name}=" not in url}
    if importlib.util.find_spec("psycopg") is not None:
        # Prepared statements fail behind a pooler in transaction mode.
        return functools.partial(importlib.import_module("psycopg").connect, url,
                                 prepare_threshold=None, **options)
    if importlib.util.find_spec("psycopg2") is not None:
        return functools.partial(importlib.import_module("psycopg2").connect, url, **options)
    raise ImportError("a postgresql:// URL needs a driver; install psycopg or psycopg2")
