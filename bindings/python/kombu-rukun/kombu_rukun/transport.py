"""The kombu transport for `rukun://` and `rukuns://` URLs."""

from __future__ import annotations

import re
from typing import Any
from urllib.parse import parse_qsl, urlencode

import rukun
from kombu.transport import virtual  # type: ignore[import]
from rukun._base import process, urls
from rukun.backends._shared import settings as checks

from . import settings, worker
from .broker import Broker
from .channel import Channel
from .link import CONNECTION_ERRORS

#: For a connection without a timeout, which is what Celery's gevent pool asks for.
_DEADLINE = 5.0
_BARE_HOST = re.compile(r"[^:/?@]+")


def _for_failover(url: str, known: Any, prefix: str) -> str:
    """kombu parses an alternate URL only in an outage, and then fails for good if the URL has
    spaces around it, or a parameter that a connection does not take."""
    base, _, query = url.strip().partition("?")
    kept = []
    for name, value in parse_qsl(query):
        if name in known or name.startswith("ssl_"):
            kept.append((name, value))
        else:
            checks.report(f"{name!r} in the URL", checks.advice_for(name), value, prefix,
                          settings.LOGGER)
    return f"{base}?{urlencode(kept)}" if kept else base


def _prepare_failover(connection: Any) -> None:
    given = getattr(connection, "alt", [])
    prefix = urls.parse(url.strip() for url in given).prefix
    usable = [_for_failover(url, connection._initial_params, prefix) for url in given]
    if usable != given:
        connection.alt, connection.cycle = usable, connection.failover_strategy(usable)
        next(connection.cycle)


class Transport(virtual.Transport):  # type: ignore[misc]
    """Options: `visibility`, `deliveries_max`, and `client` for `rukun.Client`."""

    Channel = Channel
    default_port = urls.DEFAULT_PORT
    driver_type = "rukun"
    driver_name = "rukun"
    connection_errors = (*virtual.Transport.connection_errors, *CONNECTION_ERRORS)
    channel_errors = (*virtual.Transport.channel_errors, rukun.Error)
    # Without these, kombu gives up after one reconnect, and also retries permanent errors.
    recoverable_connection_errors = connection_errors
    recoverable_channel_errors = ()
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))

    def __init__(self, client: Any, **kwargs: Any) -> None:
        super().__init__(client, **kwargs)
        self._brokers: dict[int, Broker] = {}  # By process.
        _prepare_failover(client)
        worker.prepare()

    @property
    def existing_broker(self) -> Broker | None:
        return self._brokers.get(process.current())

    @property
    def broker(self) -> Broker:
        """A process that inherited the connection connects again on first use."""
        broker = self.existing_broker
        if broker is None:
            created = self._connect()
            broker = self._brokers.setdefault(process.current(), created)
            if broker is not created:  # Another thread was faster.
                created.close()
        return broker

    @property
    def cluster(self) -> rukun.Client:
        return self.broker.link.client

    @property
    def default_connection_params(self) -> dict[str, Any]:
        """Has no host name, so that the client can use RUKUN_ENDPOINTS."""
        return {"port": self.default_port}

    def driver_version(self) -> str:
        return rukun.__version__

    def _connect(self) -> Broker:
        params = self.client
        if params is None:
            raise rukun.Closed("the connection is closed; open a new one")
        is_secure = bool(params.ssl) or params.transport_cls == "rukuns"
        alternates = urls.parse(params.alt, params.ssl or is_secure)
        prefix = alternates.prefix or urls.prefix(params.virtual_host)
        settings.check_broker(params.transport_options, params.ssl, prefix)
        options = dict(alternates.options, deadline=params.connect_timeout or _DEADLINE)
        if params.hostname:
            # After a failover to an alternate without a scheme, all its text is the host name.
            if params.hostname in params.alt and not _BARE_HOST.fullmatch(params.hostname):
                first = urls.parse(params.hostname, is_secure).options["endpoints"]
            else:
                first = urls.endpoint(params.hostname, params.port, is_secure)
            others = options.get("endpoints", first).split(",")
            options["endpoints"] = ",".join(dict.fromkeys([first, *others]))
        if params.password:
            options["token"] = urls.token(params.userid, params.password)
        options.update(params.transport_options.get("client", {}))
        return Broker(options, prefix, params.transport_options)

    def establish_connection(self) -> Any:
        previous, self._brokers[process.current()] = self.existing_broker, self._connect()
        if previous is not None:
            previous.close()
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        broker = self.existing_broker
        if broker is not None:
            broker.close()
        super().close_connection(connection)
        if broker is not None and not broker.expects_acks:
            # The transport is in a reference cycle, which would keep the descriptors open.
            self._brokers.pop(process.current(), None)

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        self.broker.drain(timeout)

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        self.broker.attach(loop)

    def unregister_from_event_loop(self, connection: Any, loop: Any) -> None:
        self.broker.detach()

    def on_readable(self, connection: Any, loop: Any) -> None:
        self.broker.on_readable()
