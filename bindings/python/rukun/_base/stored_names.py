"""The module names that stored data has for this package's classes and functions.

Keys of `memoize` and pickles contain them, so they stay the same when a module moves."""

from __future__ import annotations

import sys

_MODULES = {f"rukun.{module}": f"rukun.{stored}" for module, stored in {
    "_base.extensions": "extensions", "_base.serializers": "serializers", "_base.values": "values",
    "_connection.base_client": "client", "_connection.reports": "hooks",
    "caches.cache": "cache", "caches.cache_async": "aio.cache", "caches.near": "near",
    "limiters.limiter": "limiter", "limiters.limiter_async": "aio.limiter",
    "locks.election": "election", "locks.election_async": "aio.election",
    "locks.lock": "lock", "locks.lock_async": "aio.lock",
    "queues._attempts.base_job": "job", "queues.job": "job", "queues.job_async": "aio.queue",
    "queues.jobset": "jobsets", "queues.jobset_async": "aio.jobset", "queues.messages": "messages",
    "queues.queue": "queue", "queues.queue_async": "aio.queue", "queues.queues": "queues",
    "queues.schedule": "schedule", "queues.schedule_async": "aio.schedule",
    "queues.selection": "selection", "queues.selection_async": "aio.selection"}.items()}


def of(module: str, qualified_name: str) -> str:
    """The dotted name in a key, also for a class or function of another package."""
    if module not in _MODULES:
        return f"{module}.{qualified_name}"
    return f"{_MODULES[module]}.{qualified_name.replace('BaseClient.', 'Client.')}"


def keep_in_pickles(*kinds: type) -> None:
    """Pickle writes the module of a class, and looks it up in `sys.modules` when it reads."""
    for kind in kinds:
        module, kind.__module__ = kind.__module__, _MODULES[kind.__module__]
        sys.modules[kind.__module__] = sys.modules[module]
