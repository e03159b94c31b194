"""The driver for the blocking Python SDK."""

import pathlib
import sys

from harness.rukun_cluster import BUILD

PROTOCOL = "rpc"
LACKS = {"failing_run": "queue.run repeats a poll after any error",
         "fill_timeout": "a function in the caller's thread cannot be cancelled",
         "empty_fill": "None is a value",
         "run_cancel": "a thread cannot be cancelled",
         "run_on_error": "a worker reports to the logger"}
OFFERS = {"memoize", "hashed_keys", "runtime", "main_thread", "thread_exceptions",
          "declarations", "deferred_iterators", "deferred_promises", "returned_follow_ups"}


def build(_: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    main = pathlib.Path(__file__).with_name("threads_main.py")
    return [sys.executable, "-B", str(main)], {"PYTHONPATH": str(BUILD / "bindings/python")}
