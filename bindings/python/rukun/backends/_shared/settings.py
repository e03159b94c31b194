"""Reads the URL and the options of an adapter, which may have been written for Redis.

Each setting either takes effect, or causes one warning that names Rukun's equivalent. Most cannot
simply take effect, because programs that have them would lose their data in an upgrade. One that
keeps applications apart on Redis is an error, unless the URL's namespace already does that."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import parse_qsl

from ..._base import notices, urls
from ..._base.serializers import Codec
from ...client import Client

NAMESPACE = ("applications that differ only in this setting share their data; give each its own "
             "namespace in the URL's path, as in rukun://HOST:7500/staging")
FAILOVER = "list several nodes in the URL instead, separated by semicolons"
TOKEN = "pass a token as the URL's password instead"
ADDRESS = "put the address in the URL instead"
REMOVE = "Rukun has no equivalent, so remove it"

_TLS = "use a rukuns:// URL, and the options 'ca', 'cert' and 'key'"
#: What to do instead of a setting, by a pattern for its name in lower case.
_ADVICE = {
    "db|database": NAMESPACE,
    "host|port|url|unix_socket_path": ADDRESS,
    "username|password|credential_provider": TOKEN,
    "sentinel.*|master|cluster": FAILOVER,
    "ssl.*": _TLS,
    "connection_pool_kwargs": f"a process has one client; for TLS, {_TLS}",
    "socket_(connect_)?timeout": "set the client's option 'deadline' instead",
    "client_name": "set the client's option 'name' instead",
    "serializer": "values other than integers are pickled",
    "compressor": "values are stored uncompressed",
    "timeout|key_prefix|key_function|version": "set it in the library's own configuration",
}
_CLIENT_OPTIONS = frozenset(inspect.signature(Client).parameters)
_REDIS_SCHEME = re.compile(r"((redis|valkey)[\w+]*|sentinel|unix)://")


def warn(setting: str, advice: str, logger: str = "rukun") -> None:
    """Never logs the value, which may be a secret."""
    notices.warn_once("%s has no effect with Rukun: %s", setting, advice, subject=setting,
                      logger=logger)


def report(setting: str, advice: str, value: object, prefix: str, logger: str = "rukun") -> None:
    """Warns of a setting without effect, or raises ValueError if ignoring it would mix data.

    prefix: that of the URL's namespace."""
    if advice == NAMESPACE and value not in (0, "0", "") and not urls.is_namespace(prefix):
        raise ValueError(
            f"{setting} has no effect with Rukun, so applications that differ only in it would "
            "share their data; delete the setting, which keeps the data, or drain the queues and "
            "give each application a namespace in the URL's path, as in rukun://HOST:7500/staging")
    warn(setting, advice, logger)


def advice_for(name: str) -> str:
    if name in _CLIENT_OPTIONS - {"serializer", "cluster"}:
        return "pass it as an option of the client instead"
    return next((advice for pattern, advice in _ADVICE.items()
                 if re.fullmatch(pattern, name.lower())), REMOVE)


def split(location: str | Iterable[str], separators: str = ";") -> list[str]:
    text = location if isinstance(location, str) else separators[0].join(map(str, location))
    return [part.strip() for part in re.split(f"[{separators}]", text)]


def locate(location: str | Iterable[str], ssl: object = None, logger: str = "rukun",
           own_prefix: str = "") -> urls.Location:
    """Like `urls.parse`, which ignores the query of a URL.

    own_prefix: a name that keeps the application apart, as a namespace would."""
    parts = split(location)
    place = urls.parse(parts, ssl)
    for part in parts:
        for name, value in parse_qsl(part.partition("?")[2], keep_blank_values=True):
            report(f"{name!r} in the URL", advice_for(name), value, own_prefix or place.prefix,
                   logger)
    return place


def locate_endpoints(location: str | Iterable[str], logger: str,
                     own_prefix: str = "") -> urls.Location:
    """Also accepts a list of endpoints, and commas between the parts, as Django does."""
    parts = split(location, ",;")
    if parts[0].startswith(urls.SCHEMES):
        return locate(parts, logger=logger, own_prefix=own_prefix)
    if scheme := _REDIS_SCHEME.match(parts[0]):
        raise ValueError(f"the location starts with {scheme[0]}; use a rukun:// URL")
    return urls.Location({"endpoints": ",".join(parts) or None}, "")


def _is_for_client(name: str, value: object) -> bool:
    if name != "serializer":
        return name in _CLIENT_OPTIONS
    try:  # Django's Redis backend has another option of this name.
        Codec(value)  # type: ignore[arg-type]
    except TypeError:
        return False
    return True


def client_options(given: Mapping[str, Any], prefix: str,
                   logger: str = "rukun") -> dict[str, Any]:
    """Returns the options that `Client` takes, and reports the others."""
    options, timeouts = {}, []
    for name, value in given.items():
        if _is_for_client(name, value):
            options[name] = value
        elif name.lower() in ("socket_timeout", "socket_connect_timeout"):
            timeouts += [value] if value else []
        elif value not in (None, "", {}, []):
            report(f"the option {name!r}", advice_for(name), value, prefix, logger)
    return {"deadline": max(timeouts), **options} if timeouts else options
