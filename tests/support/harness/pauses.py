"""A pytest plugin that imitates a busy machine. With RUKUN_TEST_PAUSES=1, it pauses random nodes,
each time for much less than the gate's election timeout. A test of the gate must not notice."""

import os
import random
import signal
import threading

import pytest

from harness import crashes

PAUSE_SECONDS_MAX = 0.3
GAP_SECONDS_MAX = 0.5


def pause_nodes(is_over: threading.Event) -> None:
    while not is_over.wait(random.uniform(0, GAP_SECONDS_MAX)):
        if nodes := crashes.running_nodes():
            node = random.choice(nodes)
            node.send_signal(signal.SIGSTOP)
            is_over.wait(random.uniform(0, PAUSE_SECONDS_MAX))
            node.send_signal(signal.SIGCONT)


def pytest_configure(config: pytest.Config) -> None:
    if os.environ.get("RUKUN_TEST_PAUSES") == "1":
        is_over = threading.Event()
        thread = threading.Thread(target=pause_nodes, args=(is_over,), name="pauses")
        thread.start()
        config.add_cleanup(thread.join)
        config.add_cleanup(is_over.set)  # Cleanups run in reverse order.
