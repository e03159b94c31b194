"""`manage.py rukun_worker` runs the tasks of a Rukun task backend."""

from __future__ import annotations

import argparse
import asyncio
from typing import Any

import rukun
from django.core.management.base import BaseCommand, CommandError  # type: ignore[import]

from ...framework import task_backends
from ...tasks import RukunBackend
from ...worker import Worker


class Command(BaseCommand):  # type: ignore[misc]
    help = "Runs tasks until SIGTERM or Ctrl-C, then finishes the running ones."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--backend", default="default", metavar="ALIAS",
                            help="the entry of the TASKS setting (default: default)")
        parser.add_argument("--queue", action="append", dest="queues", metavar="NAME",
                            help="a queue to serve; can be repeated (default: all of QUEUES)")
        parser.add_argument("--concurrency", type=int, default=1, metavar="N",
                            help="tasks to run at once, each in a thread (default: 1)")
        parser.add_argument("--burst", action="store_true",
                            help="exit when no task is ready")

    def handle(self, *args: Any, **options: Any) -> None:
        alias, concurrency = options["backend"], options["concurrency"]
        if alias not in task_backends or not isinstance(task_backends[alias], RukunBackend):
            raise CommandError(f"TASKS has no Rukun backend named {alias!r}; set its BACKEND to "
                               "'django_rukun.tasks.RukunBackend', or pass --backend")
        if concurrency < 1:
            raise CommandError(f"--concurrency is {concurrency}; pass 1 or more")
        backend = task_backends[alias]
        queues = sorted(set(options["queues"] or backend.queues or ["default"]))
        for name in queues:
            if backend.queues and name not in backend.queues:
                raise CommandError(f"backend {alias!r} has no queue {name!r}; add it to QUEUES, or "
                                   f"choose from {', '.join(sorted(backend.queues))}")
        worker = Worker(backend, queues, concurrency, options["burst"])
        if options["verbosity"] > 0:
            self.stdout.write(f"Worker {worker.id} serves {', '.join(queues)}.")
            self.stdout.flush()
        try:
            asyncio.run(worker.run())
        except rukun.Error as error:
            raise CommandError(f"cannot consume tasks: {error}") from error
