"""The command `rukun-worker`, which runs a `Worker`."""

from __future__ import annotations

import argparse
import importlib
import logging
import os
import sys

from .. import errors
from .._base import commands
from . import Worker


def _parser() -> argparse.ArgumentParser:
    parser = commands.parser("rukun-worker", "Handles jobs until SIGTERM or Ctrl-C, then finishes "
                                             "the running ones.")
    parser.add_argument("app", metavar="MODULE[:NAME]",
                        help="the module, and its Worker (default name: app)")
    parser.add_argument("--concurrency", type=int, metavar="N",
                        help="jobs to run at once (default: the Worker's, or 8)")
    parser.add_argument("--topic", action="append", dest="topics", metavar="NAME",
                        help="a topic to serve; can be repeated (default: all)")
    parser.add_argument("--retries", type=int, metavar="N",
                        help="retries of a failed job, unless its handler sets them")
    parser.add_argument("--backoff", type=commands.seconds, metavar="SECONDS",
                        help="the delay before the first retry, unless the handler sets it")
    parser.add_argument("--shutdown-timeout", type=commands.seconds, metavar="SECONDS",
                        help="how long running jobs can continue after a signal "
                             "(default: the Worker's, or 25)")
    parser.add_argument("--hung-handlers-max", type=int, metavar="N",
                        help="exit when this many handlers are still running 30 s after their "
                             "timeout or cancellation (default: the Worker's, or no limit)")
    return parser


def _load(parser: argparse.ArgumentParser, target: str) -> Worker:
    module_name, _, name = target.partition(":")
    if not all(part.isidentifier() for part in module_name.split(".")):
        parser.error(f"{module_name!r} is not a module name; write it like myproject.jobs")
    sys.path.insert(0, os.getcwd())  # as `python -m` does
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        if not f"{module_name}.".startswith(f"{error.name}."):
            raise  # an import within the module needs its traceback
        parser.error(f"cannot find the module {module_name!r} in {os.getcwd()} or on PYTHONPATH")
    worker = getattr(module, name or "app", None)
    if not isinstance(worker, Worker):
        parser.error(f"{module_name} has no rukun.worker.Worker named {name or 'app'!r}")
    return worker


def _exit_at_once(worker: Worker) -> None:
    """A normal exit would wait for threads that the unfinished handlers have started."""
    worker.client.close()
    logging.shutdown()
    sys.stdout.flush()
    os._exit(1)


def main() -> None:
    parser = _parser()
    arguments = parser.parse_args()
    worker = _load(parser, arguments.app)
    commands.prepare(arguments)
    if arguments.concurrency is not None:
        worker.concurrency = arguments.concurrency
    if arguments.shutdown_timeout is not None:
        worker.shutdown_timeout = arguments.shutdown_timeout
    if arguments.hung_handlers_max is not None:
        worker.hung_handlers_max = arguments.hung_handlers_max
    try:
        worker.run(topics=arguments.topics, retries=arguments.retries, backoff=arguments.backoff)
    except KeyboardInterrupt:
        pass
    except errors.HungHandlers as error:
        print(f"rukun-worker: {error}", file=sys.stderr, flush=True)
        _exit_at_once(worker)
    except (errors.Error, ValueError) as error:
        sys.exit(f"rukun-worker: {error}")
    if worker._has_unfinished_jobs:
        _exit_at_once(worker)


if __name__ == "__main__":
    main()
