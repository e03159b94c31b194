"""The driver for `rukun.aio`. It shares its commands with the blocking Python driver."""

import pathlib
import sys

from harness.rukun_cluster import BUILD

PROTOCOL = "rpc"
LACKS = {"cancel_outcome": "a cancelled task gets asyncio's own CancelledError",
         "failing_run": "queue.run repeats a poll after any error",
         "empty_fill": "None is a value",
         "run_on_error": "a worker reports to the logger"}
OFFERS = {"memoize", "hashed_keys", "runtime", "main_thread", "cancel_with_job",
          "handler_tasks", "unawaited_calls",
          "deferred_iterators", "deferred_promises", "returned_follow_ups", "write_order"}


def build(_: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    main = pathlib.Path(__file__).with_name("tasks_main.py")
    path = f"{BUILD / 'bindings/python'}:{main.parents[1] / 'python'}"
    return [sys.executable, "-B", str(main)], {"PYTHONPATH": path}
