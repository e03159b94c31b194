"""State that belongs to one process.

Servers such as uWSGI fork without running Python's fork hooks, so nothing here depends on
`os.register_at_fork`. The process is identified each time the state is used."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from .. import _rukun

T = TypeVar("T")

#: Identifies this process; differs in the child of any fork.
current: Callable[[], int] = _rukun.process_id


class Local(Generic[T]):
    """A value that each process creates for itself on first use. Inherited values stay
    referenced, so that their finalizers do not run in the child."""

    def __init__(self, create: Callable[[], T]):
        self._create = create
        self._values: dict[int, T] = {}

    def peek(self) -> T | None:
        """Returns the value if this process has created it."""
        return self._values.get(current())

    def get(self) -> T:
        process = current()
        if process in self._values:
            return self._values[process]
        return self._values.setdefault(process, self._create())


def local_lock() -> Local[threading.Lock]:
    """Looks the class up at first use, because gevent may patch it after the import. A native lock
    would block all greenlets, including the one that holds it."""
    return Local(lambda: threading.Lock())
