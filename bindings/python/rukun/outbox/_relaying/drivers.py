"""Runs statements with "?" placeholders on the connections of each supported library.

Libraries are recognized by the classes of their objects, so none of them has to be installed."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import itertools
import re
from collections.abc import Mapping, Sequence
from typing import Any

_DIALECTS = {"sqlite3": "sqlite", "psycopg": "postgresql", "psycopg2": "postgresql",
             "psycopg2cffi": "postgresql", "pg8000": "postgresql", "pgdb": "postgresql"}


class Driver:
    """A DB-API connection."""

    def __init__(self, target: Any, dialect: str, placeholder: str):
        if dialect not in _DIALECTS.values():
            raise ValueError(f"connection: the outbox needs PostgreSQL or SQLite, got {dialect}")
        self.dialect = dialect
        self._target = target
        self._placeholder = placeholder

    def execute(self, statement: str, parameters: Sequence[Any] = ()) -> None:
        cursor = self._target.cursor()
        try:
            cursor.execute(_with_placeholders(statement, self._placeholder), parameters)
        finally:
            cursor.close()

    def query(self, statement: str, parameters: Sequence[Any]) -> list[tuple[Any, ...]]:
        with contextlib.closing(self._target.cursor()) as cursor:
            cursor.execute(_with_placeholders(statement, self._placeholder), parameters)
            rows = cursor.fetchall()
        if rows and isinstance(rows[0], Mapping):
            return [tuple(row.values()) for row in rows]
        return list(map(tuple, rows))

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


def libraries_of(connection: Any) -> frozenset[str]:
    """Tracing libraries wrap connections in proxies, which claim the class of what they wrap."""
    inner = inspect.unwrap(connection) if hasattr(connection, "__wrapped__") else connection
    classes: tuple[type, ...] = type(connection), connection.__class__, type(inner)
    return _libraries_of_classes(classes)


@functools.lru_cache(maxsize=64)
def _libraries_of_classes(classes: tuple[type, ...]) -> frozenset[str]:
    return frozenset(base.__module__.partition(".")[0] for cls in classes for base in cls.__mro__)


def _is_async(connection: Any, libraries: frozenset[str]) -> bool:
    if "asyncpg" in libraries or "aiosqlite" in libraries:
        return True
    execute = getattr(connection, "execute", None)
    return not inspect.isbuiltin(execute) and inspect.iscoroutinefunction(execute)


def _session_connection(session: Any, bind: Any) -> Any:
    """The connection of a SQLAlchemy session, which can have one for each of several databases."""
    if hasattr(session, "registry"):
        session = session.registry()  # a scoped session
    if bind is not None:
        bind = getattr(bind, "sync_engine", bind)
        is_table = hasattr(bind, "fullname") and not isinstance(bind, type)
        key = "clause" if is_table else "bind" if hasattr(bind, "pool") else "mapper"
        return session.connection(bind_arguments={key: bind})
    with contextlib.suppress(importlib.import_module("sqlalchemy.exc").UnboundExecutionError):
        return session.connection()
    # Before SQLAlchemy 2.1, `binds` is private.
    binds = getattr(session, "binds", None) or getattr(session, "_Session__binds", {})
    engines = {session.get_bind(type(item)) for item in session} or set(binds.values())
    if len(engines) != 1:
        raise ValueError("connection: the session has no default database; pass bind= with the "
                         "engine, model or table whose transaction the message belongs to")
    return session.connection(bind_arguments={"bind": engines.pop()})


def adapt(connection: Any, bind: Any = None) -> Driver:
    """Returns a driver that runs statements in the connection's current transaction."""
    libraries = libraries_of(connection)
    if _is_async(connection, libraries):
        raise TypeError(f"connection: {type(connection).__name__} is async; use "
                        "'await outbox.enqueue_async()'")
    if "sqlalchemy" in libraries and hasattr(connection, "get_bind"):
        connection = _session_connection(connection, bind)
    else:
        _reject_bind(connection, bind)
    if "sqlalchemy" in libraries:
        if hasattr(connection, "dbapi_connection"):
            return adapt(connection.dbapi_connection)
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
    raise TypeError("connection: expected a connection or cursor of sqlite3, psycopg, psycopg2, "
                    "pg8000 or Django, or a SQLAlchemy Session or Connection, got "
                    f"{class_of(connection)}")


def _reject_bind(connection: Any, bind: Any) -> None:
    if bind is not None:
        raise TypeError(f"bind: only a SQLAlchemy session has binds, got {class_of(connection)}")


async def execute_async(connection: Any, statement: str, parameters: Sequence[Any],
                        bind: Any) -> None:
    libraries = libraries_of(connection)
    if "sqlalchemy" in libraries and hasattr(connection, "registry"):
        connection = connection.registry()  # a scoped session
    if "sqlalchemy" in libraries and hasattr(connection, "run_sync"):
        await connection.run_sync(lambda inner: adapt(inner, bind).execute(statement, parameters))
        return
    _reject_bind(connection, bind)
    if "asyncpg" in libraries and hasattr(connection, "transaction"):  # a pool has none
        await connection.execute(_with_placeholders(statement, "${}"), *parameters)
    elif "aiosqlite" in libraries:
        await connection.execute(statement, parameters)
    elif "psycopg" in libraries and _is_async(connection, libraries):
        await connection.execute(_with_placeholders(statement, "%s"), parameters)
    else:
        raise TypeError("connection: expected a SQLAlchemy AsyncSession or AsyncConnection, or an "
                        "async connection of psycopg, asyncpg or aiosqlite, got "
                        f"{class_of(connection)}")


def class_of(value: Any) -> str:
    return f"{type(value).__module__}.{type(value).__qualname__}"
