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
from .cache import Cache, Entry
from .client import Client, deadline
from .election import Election, Leader, Leadership
from .errors import (
    Busy, Cancelled, CannotConnect, Closed, Corrupt, Deadlock, Dropped, Error, Exists,
    Forbidden, Forked, Full, Gone, HungHandlers, InputOutputError, Invalid, JobFailed, JobTimeout,
    LimitReached, LockHeld, LockLost, LockTimeout, MethodNotAllowed, NotConvertible, NotFound,
    NotLeader, NotOwner, OutOfBounds, OutOfMemory, OutcomeUnknown, Paused, ProtocolError,
    RateLimited, SessionExpired, StaleDelivery, StaleFence, TooLarge, Unauthorized, Unavailable,
    Unsupported, UnsupportedMedia, VersionMismatch, VoidToken,
)
from .extensions import Extension
from .hooks import CallInfo, Connection
from .job import Snooze
from .jobsets import JobSet
from .limiter import Decision, Limiter
from .lock import Lock
from .messages import Message, carry
from .near import Near, NearCache
from .queue import Job, Queue
from .queues import Queues
from .records import JobSetInfo, JobSetResult, JobStatus, Published
from .schedule import Schedule
from .selection import Selection, Tenant
from .serializers import Serializer, TypedSerializer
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
    "Tenant",
]
