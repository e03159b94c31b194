"""A transactional outbox: publishes a message if and only if a database transaction commits.

    outbox = rukun.outbox.Outbox()

    with connection:
        connection.execute("INSERT INTO orders ...")
        outbox.enqueue(connection, "orders", {"order": 42})

`python -m rukun.outbox URL`, or `Outbox.relay`, then publishes the committed rows."""

from __future__ import annotations

import json
import os
import threading
from typing import Any

from .._base import values
from .._base.serializers import Codec, Serializer
from .._base.values import Duration
from ..client import Client
from ..queues import messages
from ._relaying import checks, connectors, drivers
from ._relaying.relay import Relay
from ._relaying.table import Table

__all__ = ["Outbox"]


class Outbox:
    """An outbox table in PostgreSQL or SQLite. It holds no connection, and is thread-safe.

    table: the table's name, optionally as "schema.table". It is case-sensitive.
    serializer: as for `rukun.Client`. The relay does not need it.
    max_value_bytes: the nodes' --max-value-bytes. `enqueue` rejects larger messages.

    A `connection` is a connection or cursor of sqlite3, psycopg, psycopg2, pg8000 or Django, or a
    SQLAlchemy Session or Connection. No method commits or rolls back your transaction."""

    def __init__(self, table: str = "rukun_outbox", *, serializer: Serializer | None = None,
                 max_value_bytes: int = 1 << 20):
        self._table = Table(table)
        self._codec = Codec(serializer)
        self._max_value_bytes = max_value_bytes
        values.number(max_value_bytes, "max_value_bytes")

    def schema(self, dialect: str) -> list[str]:
        """Returns the statements that create the table in "postgresql" or "sqlite"."""
        return self._table.schema(dialect)

    def create_table(self, connection: Any) -> None:
        """Creates the table and its indexes, unless they exist."""
        self._table.create(drivers.adapt(connection))

    def enqueue(self, connection: Any, topic: str, data: Any, *, bind: Any = None,
                **options: Any) -> str:
        """Inserts a message in the connection's current transaction, and returns its publish ID.

        The options are those of `rukun.Queue.publish`. An invalid message raises the same
        errors as there, before any statement is sent.

        bind: the engine, model or table that selects one database of a SQLAlchemy session."""
        publish_id, row = self._row(topic, data, options)
        drivers.adapt(connection, bind).execute(self._table.insert, row)
        return publish_id

    async def enqueue_async(self, connection: Any, topic: str, data: Any, *, bind: Any = None,
                            **options: Any) -> str:
        """`enqueue` for a SQLAlchemy AsyncSession or AsyncConnection, or a connection of asyncpg,
        aiosqlite or psycopg's async interface."""
        publish_id, row = self._row(topic, data, options)
        await drivers.execute_async(connection, self._table.insert, row, bind)
        return publish_id

    def _row(self, topic: str, data: Any, given: dict[str, Any]) -> tuple[str, tuple[Any, ...]]:
        options = messages.publish_options(**given) if given or messages.has_carriers() else {}
        encoded, encoding = self._codec.encode(data)
        checks.check_topic(topic)
        checks.check_data(encoded, encoding, self._max_value_bytes)
        # Row IDs cannot serve: they repeat in other databases and after a restore.
        publish_id: str = options["publish_id"] if "publish_id" in options else os.urandom(16).hex()
        if options:
            checks.check_options(options)
            text = json.dumps(options | {"publish_id": publish_id})
        else:
            text = f'{{"publish_id": "{publish_id}"}}'
        return publish_id, (topic, options.get("group"), encoded, encoding, text)

    def relay(self, database: Any, client: Client, *, interval: Duration = 0.2,
              stop: threading.Event | None = None, once: bool = False) -> int:
        """Publishes and deletes committed rows, and returns their number. It runs until `stop`
        is set, SIGTERM or Ctrl-C, and retries all failures. Several relays can share a table.

        database: a postgresql:// or sqlite:/// URL, a SQLAlchemy Engine, or a function that
            opens a new connection, which the relay then owns.
        interval: the time between polls of an empty table.
        once: returns when no row is left to publish. Raises an error of the database at once,
            and one of the cluster after it has tried every topic."""
        seconds = values.seconds(interval, "interval")
        if seconds == 0:
            raise ValueError(f"interval: must be greater than 0, got {interval}")
        relay = Relay(self._table, connectors.connector(database), client,
                      stop or threading.Event())
        return relay.drain() if once else relay.run(seconds)

    def __repr__(self) -> str:
        return f"<rukun.outbox.Outbox {self._table.name}>"
