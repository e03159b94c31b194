"""Parses `rukun://` and `rukuns://` URLs into client options and a namespace, for the adapters."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import quote, unquote, urlsplit

SCHEMES = ("rukun://", "rukuns://")
DEFAULT_PORT = 7500

#: Celery's names for TLS files, and the corresponding options of `rukun.Client`.
TLS_FILES = {"ca_certs": "ca", "certfile": "cert", "keyfile": "key"}
#: Its names for the checks of a certificate, which cannot be turned off.
TLS_CHECKS = ("cert_reqs", "check_hostname")


@dataclasses.dataclass(frozen=True)
class Location:
    """A cluster, and the namespace that an application uses in it."""

    #: Keyword arguments for `rukun.Client`: endpoints, token and TLS files.
    options: dict[str, Any] = dataclasses.field(repr=False)
    #: Starts the name of every topic, cache and lock: "shop:" for the path /shop, or "".
    prefix: str


def parse(urls: str | Iterable[str], ssl: object = None) -> Location:
    """Parses `rukun[s]://[:TOKEN@]HOST[:PORT][/NAMESPACE]`.

    urls: a list of URLs, or a string of URLs separated by semicolons. Each adds an endpoint.
        The first token and the first path apply to all of them. Without a host, the client
        uses RUKUN_ENDPOINTS.
    ssl: True, or a dictionary like Celery's `broker_use_ssl`. Either enables TLS."""
    parts = [urlsplit(url if "://" in url else f"rukun://{url}")
             for url in (urls.split(";") if isinstance(urls, str) else urls) if url]
    is_secure = bool(ssl) or any(part.scheme == "rukuns" for part in parts)
    endpoints = [endpoint(part.hostname, part.port, is_secure) for part in parts if part.hostname]
    tokens = [token(unquote(part.username or ""), unquote(part.password))
              for part in parts if part.password]
    prefixes = [prefix(unquote(part.path)) for part in parts]
    options = tls_files(ssl)
    if endpoints:
        options["endpoints"] = ",".join(dict.fromkeys(endpoints))
    if tokens:
        options["token"] = tokens[0]
    return Location(options, next(filter(None, prefixes), ""))


def for_client(urls: str) -> tuple[str | None, str | None]:
    """Returns the endpoints and the token. `Client` also separates addresses with commas."""
    location = parse(part.strip() for part in re.split("[;,]", urls))
    if is_namespace(location.prefix):
        raise ValueError(
            f"endpoints: rukun.Client does not apply the URL's namespace {location.prefix[:-1]!r}, "
            "so applications that differ only in it would share their data; delete the path, "
            "which keeps the data, or drain the topics and start the names of topics, caches and "
            f"locks with {location.prefix!r}")
    return location.options.get("endpoints"), location.options.get("token")


def is_namespace(prefix: str) -> bool:
    """The path /0 comes from a URL for Redis, and was not chosen to separate anything."""
    return prefix not in ("", "0:")


def endpoint(host: str, port: int | None, is_secure: bool) -> str:
    """The address of a node as `rukun.Client` takes it."""
    if ":" in host and not host.startswith("["):
        host = f"[{host}]"
    return f"{'tls://' if is_secure else ''}{host}:{port or DEFAULT_PORT}"


def token(user: str | None, password: str) -> str:
    """A token is NAME.SECRET. A URL has it as its password, or as user name and password."""
    return password if not user or "." in password else f"{user}.{password}"


def prefix(path: str | None) -> str:
    """Escapes colons in the namespace, so that no prefix starts with another."""
    namespace = (path or "").strip("/")
    return f"{quote(namespace)}:" if namespace else ""


def tls_files(ssl: object) -> dict[str, Any]:
    """Translates `broker_use_ssl`, whose keys may start with "ssl_" as they do for Redis."""
    options = {}
    for key, value in ssl.items() if isinstance(ssl, Mapping) else ():
        name = key.removeprefix("ssl_")
        if name in TLS_FILES:
            options[TLS_FILES[name]] = value
        elif name in TLS_CHECKS and not value:
            raise ValueError(f"{key}={value!r} is not supported: certificates are always "
                             "verified; pass the CA's certificate as ca_certs instead")
    return options
