"""`manage.py rukun_outbox` publishes the committed messages of the outbox."""

from __future__ import annotations

import argparse
from typing import Any

import rukun
from django.core.management.base import BaseCommand, CommandError  # type: ignore[import]
from django.db import Error, connections  # type: ignore[import]
from rukun._base import commands

from ... import _client_options, _default_database, _outbox


class Command(BaseCommand):  # type: ignore[misc]
    help = "Publishes committed messages until SIGTERM or Ctrl-C. Several copies can run."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--database", metavar="ALIAS", choices=tuple(connections),
                            help="the entry of the DATABASES setting (default: default)")
        parser.add_argument("--interval", type=commands.seconds, default=0.2, metavar="SECONDS",
                            help="the time between polls of an empty table (default: 0.2)")
        parser.add_argument("--once", action="store_true",
                            help="exit when no message is left to publish")

    def handle(self, *args: Any, **options: Any) -> None:
        alias = options["database"] or _default_database()
        try:
            with rukun.Client(**_client_options()) as client:
                count = _outbox().relay(lambda: connections.create_connection(alias), client,
                                        interval=options["interval"], once=options["once"])
        except KeyboardInterrupt:
            return
        except (rukun.Error, Error, ValueError) as error:
            raise CommandError(f"cannot relay the outbox: {error}") from error
        if options["verbosity"] > 0:
            self.stdout.write(f"Published {count} messages.")
