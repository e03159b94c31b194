"""Rukun: locks, queues and caches for processes on many machines.

    import rukun

    client = rukun.Client("127.0.0.1:7501")

    with client.lock("orders/42", wait=5) as lock:
        db.write(order, fence=lock.fence)

    queue = client.queue("mail")
    queue.publish({"to": "ada@example.org"})
    for job in queue.consume(visibility=30):
        with job:
            send(job.data)

    cache = client.cache()
    cache.put("greeting", "hello", ttl=60)

Durations are seconds or timedeltas. Failures are exceptions, subclasses of `rukun.Error`.
For asyncio there is `rukun.aio`."""

from . import _rukun
from ._base import stored_names as _stored_names, values as _values
from ._base.extensions import Extension
from ._base.serializers import Serializer, TypedSerializer
from ._base.tenancy import NO_TENANT, NoTenant
from ._connection.base_client import deadline
from ._connection.reports import CallInfo, Connection
from .caches.cache import Cache, Entry
from .caches.near import Near, NearCache
from .client import Client
from .errors import (Busy, Cancelled, CannotConnect, Closed, Corrupt, Deadlock, Dropped, Error,
                     Exists, Forbidden, Forked, Full, Gone, HungHandlers, InputOutputError, Invalid,
                     JobFailed, JobTimeout, LimitReached, LockHeld, LockLost, LockTimeout,
                     MethodNotAllowed, NotConvertible, NotFound, NotLeader, NotOwner, OutOfBounds,
                     OutOfMemory, OutcomeUnknown, Paused, ProtocolError, RateLimited,
                     SessionExpired, StaleDelivery, StaleFence, TooLarge, Unauthorized, Unavailable,
                     Unsupported, UnsupportedMedia, VersionMismatch, VoidToken)
from .limiters.limiter import Decision, Limiter
from .locks.election import Election, Leader, Leadership
from .locks.lock import Lock
from .queues._attempts.base_job import Snooze
from .queues.job import Job
from .queues.jobset import JobSet
from .queues.messages import Message, carry
from .queues.queue import Queue
from .queues.queues import Queues
from .queues.schedule import Schedule
from .queues.selection import Selection, Tenant
from .records import JobSetInfo, JobSetResult, JobStatus, Published
from .tasks import AsyncTicket, Task, Ticket

__version__: str = _rukun.version()
__all__ = [
    "Busy", "Cache", "Cancelled", "CannotConnect", "Client", "Closed", "Corrupt",
    "Deadlock", "Dropped", "Election", "Entry", "Error", "Exists", "Forbidden",
    "Forked", "Full", "Gone", "InputOutputError", "Invalid", "Job", "Leader",
    "Leadership", "LimitReached", "Lock", "LockHeld", "LockLost", "LockTimeout",
    "MethodNotAllowed", "Near", "NearCache", "NotConvertible", "NotFound", "NotLeader",
    "NotOwner", "OutOfBounds", "OutOfMemory", "OutcomeUnknown", "Paused",
    "ProtocolError", "Queue", "Serializer", "SessionExpired", "StaleDelivery",
    "StaleFence", "TooLarge", "TypedSerializer", "Unauthorized", "Unavailable",
    "Unsupported", "UnsupportedMedia", "VersionMismatch", "VoidToken", "carry", "deadline",
    "Decision", "Limiter", "Message", "Queues", "RateLimited", "Schedule", "CallInfo",
    "Connection", "JobStatus", "JobTimeout", "Snooze", "Published", "JobSet", "JobSetInfo",
    "HungHandlers",
    "JobSetResult", "Extension", "AsyncTicket", "JobFailed", "Task", "Ticket", "Selection",
    "Tenant", "NO_TENANT", "NoTenant",
]

_stored_names.keep_in_pickles(CallInfo, Connection, Decision, Entry, Extension, Leader, Message,
                              Near, Snooze, _values.Json)
