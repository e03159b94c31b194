"""The command `rukun-outbox`, which runs a relay."""

from __future__ import annotations

import contextlib
import logging
import os
import sys

from .._base import commands
from ..client import Client
from . import Outbox
from ._relaying import connectors

log = logging.getLogger("rukun")


def main() -> None:
    parser = commands.parser("rukun-outbox", "Publishes the committed rows of an outbox table, "
                                             "until SIGTERM or Ctrl-C. Several copies can run.")
    parser.add_argument("database", nargs="?", default=os.environ.get("RUKUN_OUTBOX_DATABASE"),
                        help="postgresql://USER@HOST/NAME or sqlite:///PATH "
                             "(default: RUKUN_OUTBOX_DATABASE)")
    parser.add_argument("--table", default="rukun_outbox", help="default: rukun_outbox")
    parser.add_argument("--endpoints", help="the nodes of the cluster (default: RUKUN_ENDPOINTS)")
    parser.add_argument("--interval", type=commands.seconds, default=0.2, metavar="SECONDS",
                        help="the time between polls of an empty table (default: 0.2)")
    parser.add_argument("--create-table", action="store_true",
                        help="first create the table, unless it exists")
    parser.add_argument("--once", action="store_true", help="exit when no row is left to publish")
    arguments = parser.parse_args()
    if not arguments.database:
        parser.error("pass the URL of the database, or set RUKUN_OUTBOX_DATABASE")
    commands.prepare(arguments)
    try:
        outbox, connect = Outbox(arguments.table), connectors.connector(arguments.database)
        if arguments.create_table:
            with contextlib.closing(connect()) as connection:
                outbox.create_table(connection)
                connection.commit()
        with Client(arguments.endpoints, connect=False) as client:
            log.info("rukun: outbox: relaying %s", arguments.table)
            count = outbox.relay(connect, client, interval=arguments.interval, once=arguments.once)
        log.info("rukun: outbox: published %d messages", count)
    except KeyboardInterrupt:
        pass
    except Exception as error:  # each database library has its own classes
        sys.exit(f"rukun-outbox: {str(error).strip()}")


if __name__ == "__main__":
    main()
