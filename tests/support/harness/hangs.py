"""Shows that a call does not wait for a timeout, without measuring its duration: the test sets
that timeout to NEVER, so the call either returns for another reason or hangs."""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import ParamSpec, TypeVar

NEVER = 600  # seconds; the longest deadline or wait that a request may have
HANG = 120  # seconds after which a call counts as hung

P = ParamSpec("P")
R = TypeVar("R")


def must_return(call: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
    """Returns or raises what the call does, and fails the test if the call hangs."""
    outcome: Future[R] = Future()

    def run() -> None:
        try:
            outcome.set_result(call(*args, **kwargs))
        except BaseException as error:
            outcome.set_exception(error)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    thread.join(HANG)
    assert outcome.done(), f"{call} hangs"
    return outcome.result()
