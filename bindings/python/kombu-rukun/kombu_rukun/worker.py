"""What the transport needs to know about a Celery worker in this process."""

from __future__ import annotations

import functools
import sys
import weakref
from typing import Any

from .link import Link, if_permitted

#: The consumer of each worker that is ready.
_consumers: weakref.WeakSet[Any] = weakref.WeakSet()


def prepare() -> None:
    """Celery runs mingle and gossip only on the transports that these classes list. It creates
    a transport just before it checks."""
    for step in "Mingle", "Gossip":
        module = sys.modules.get(f"celery.worker.consumer.{step.lower()}")
        if hasattr(module, step):
            _enable(getattr(module, step))
    if "celery.worker.consumer" in sys.modules:
        sys.modules["celery.signals"].worker_ready.connect(_on_ready)


@functools.cache
def _enable(step: Any) -> None:
    """Both steps use topics with generated names, which a role with prefixes may not cover."""
    start = step.start

    @functools.wraps(start)
    def start_if_permitted(self: Any, consumer: Any) -> None:
        transport = consumer.connection.transport
        with if_permitted(step.__name__.lower()):
            if step.__name__ == "Gossip" and transport.driver_type == "rukun":
                # Its consumer would fail only later, in the worker's event loop.
                link, queue = transport.broker.link, consumer.app.conf.event_queue_prefix
                link.call("queue.consume", topic=f"{link.prefix}{queue}.", max=1)
            start(self, consumer)

    step.start = start_if_permitted
    step.compatible_transports.add("rukun")


def _on_ready(sender: Any, **_: Any) -> None:
    _consumers.add(sender)


def is_ready() -> bool:
    return bool(_consumers)


def _is_in_task() -> bool:
    state = sys.modules.get("celery._state")
    return state is not None and state.get_current_worker_task() is not None


def is_working() -> bool:
    """Whether the caller acts for a task that a worker has received."""
    return is_ready() or _is_in_task()


def is_in_worker() -> bool:
    """Like `is_working`, but also in a thread that a task has started in a prefork process."""
    state = sys.modules.get("celery._state")
    return is_working() or state is not None and bool(state.task_join_will_block())


def is_controller() -> bool:
    """Whether the caller is the worker itself, possibly during its start, and not a task."""
    return "celery.worker.consumer" in sys.modules and not _is_in_task()


def _consumer_of(link: Link) -> Any:
    for consumer in list(_consumers):
        transport = getattr(consumer.connection, "transport", None)
        if getattr(getattr(transport, "existing_broker", None), "link", None) is link:
            return consumer
    return None


def state_of(link: Link) -> Any:
    """Celery's `worker.state` if a worker gets its tasks through this link, otherwise None."""
    consumer = _consumer_of(link)
    return None if consumer is None else consumer.controller.state


def free_slots(link: Link) -> int | None:
    """How many more tasks that worker can start now. Negative if some are waiting."""
    if (consumer := _consumer_of(link)) is None:
        return None
    controller = consumer.controller
    size = getattr(controller, "max_concurrency", None) or consumer.pool.limit
    return int(size) - len(controller.state.reserved_requests)


def continuing_deliveries() -> set[str]:
    """The delivery tags of the tasks that a worker will finish although it is reconnecting."""
    tags = set()
    for consumer in list(_consumers):
        if consumer.blueprint.state != sys.modules["celery.bootsteps"].RUN:
            continue
        state = consumer.controller.state
        active = set(state.active_requests.copy())
        # Only the prefork pool discards the tasks that wait for a free slot.
        requests = active if consumer.pool.uses_semaphore else {
            *active, *state.reserved_requests.copy()}
        if consumer.app.conf.worker_cancel_long_running_tasks_on_connection_loss:
            requests = requests - {request for request in active if request.task.acks_late}
        tags |= {request.message.delivery_tag for request in requests}
    return tags
