"""Opens the relay's own connections, from a URL, a SQLAlchemy Engine or a function."""

from __future__ import annotations

import functools
import importlib
import importlib.util
import os
import urllib.parse
from collections.abc import Callable
from typing import Any

from .drivers import class_of, libraries_of

#: Without these, a relay would wait for minutes on a server that has disappeared.
_LIBPQ_DEFAULTS = {"connect_timeout": 10, "keepalives_idle": 30, "tcp_user_timeout": 60_000}
#: Options in an application's URL that tune its own driver, and that libpq would reject.
_DRIVER_OPTIONS = {"prepared_statement_cache_size", "statement_cache_size", "prepare_threshold",
                   "async_fallback", "command_timeout"}


def connector(database: Any) -> Callable[[], Any]:
    """Returns a function that opens a connection. Errors never show a URL's password."""
    if isinstance(database, str):
        scheme, separator, rest = database.partition("://")
        dialect = scheme.partition("+")[0] if separator else ""
        if dialect in ("postgresql", "postgres"):
            return _postgresql_connector(scheme, rest)
        if dialect == "sqlite" and rest.startswith("/") and \
                rest.partition("?")[0] not in ("/", "/:memory:"):
            return _sqlite_connector(rest[1:])
        raise ValueError("database: expected postgresql://USER@HOST/NAME, sqlite:///RELATIVE/PATH "
                         "or sqlite:////ABSOLUTE/PATH")
    if "sqlalchemy" in libraries_of(database) and hasattr(database, "raw_connection"):
        if not database.dialect.is_async:
            return functools.partial(_detached_connection, database)
    elif callable(database) and not hasattr(database, "cursor"):
        function: Callable[[], Any] = database
        return function
    raise TypeError("database: expected a URL, a blocking SQLAlchemy Engine or a function that "
                    f"opens a connection, got {class_of(database)}")


def _detached_connection(engine: Any) -> Any:
    """The relay turns autocommit on, so its connection must not return to the pool."""
    connection = engine.raw_connection()
    connection.detach()
    return connection


def _sqlite_connector(location: str) -> Callable[[], Any]:
    """`timeout` is for the driver. SQLite gets the other options, and ignores unknown ones."""
    path, query = location, ""
    if "?" in location and not os.path.exists(location):
        path, _, query = location.rpartition("?")
    # A mistyped path must be an error, and not create an empty database.
    options = {"mode": "rw", **dict(urllib.parse.parse_qsl(query))}
    if options["mode"] == "rwc":
        options["mode"] = "rw"
    is_uri = options.pop("uri", "").lower() in ("true", "1") and path.startswith("file:")
    try:
        timeout = float(options.pop("timeout", 5))
    except ValueError:
        raise ValueError("database: the option timeout must be a number of seconds") from None
    uri = path if is_uri else f"file:{urllib.parse.quote(path)}"
    return functools.partial(importlib.import_module("sqlite3").connect,
                             f"{uri}?{urllib.parse.urlencode(options)}", uri=True, timeout=timeout)


def _libpq_query(query: str) -> str:
    """Translates the options of a SQLAlchemy URL. Those of libpq stay as they are."""
    pairs, hosts = [], []
    for name, _, value in (item.partition("=") for item in query.split("&") if item):
        if name == "host":
            hosts.append(urllib.parse.unquote(value))
        elif name == "options":
            pairs.append((name, value.replace("+", "%20")))
        elif name == "ssl":
            pairs.append(("sslmode", {"true": "require", "false": "disable"}.get(value, value)))
        elif name not in _DRIVER_OPTIONS:
            pairs.append(("connect_timeout" if name == "timeout" else name, value))
    # SQLAlchemy repeats host=NAME:PORT, whereas libpq takes two lists.
    split = [host.partition(":") if host.count(":") == 1 else (host, "", "") for host in hosts]
    if split:
        pairs.append(("host", ",".join(urllib.parse.quote(host, ",") for host, _, _ in split)))
    if any(port for _, _, port in split):
        pairs.append(("port", ",".join(port for _, _, port in split)))
    return "&".join(f"{name}={value}" for name, value in pairs)


def _postgresql_connector(scheme: str, rest: str) -> Callable[[], Any]:
    # A password may contain "?".
    at = rest.find("?", rest.partition("/")[0].rfind("@") + 1)
    url = f"postgresql://{rest}" if at < 0 else \
        f"postgresql://{rest[:at]}?{_libpq_query(rest[at + 1:])}"
    options = {name: value for name, value in _LIBPQ_DEFAULTS.items() if f"{name}=" not in url}
    find = importlib.util.find_spec
    if scheme.endswith("+pg8000") and find("pg8000") and find("sqlalchemy"):
        engine = importlib.import_module("sqlalchemy").create_engine(f"postgresql+pg8000://{rest}")
        return functools.partial(_detached_connection, engine)
    if find("psycopg"):
        # Prepared statements fail behind a pooler in transaction mode.
        return functools.partial(importlib.import_module("psycopg").connect, url,
                                 prepare_threshold=None, **options)
    if find("psycopg2"):
        return functools.partial(importlib.import_module("psycopg2").connect, url, **options)
    raise ImportError("a postgresql:// URL needs a driver; install psycopg or psycopg2")
