"""Keeps a worker fetching while backpressure holds back its acks with follow-ups.

The worker may be the only one that can drain the topic of the follow-ups. A job that is held back
therefore takes no slot, and does not delay a job that must run alone."""

from __future__ import annotations

import collections
import time
from collections.abc import Collection, Iterable
from typing import TypeVar

from ..job import BaseJob

J = TypeVar("J", bound=BaseJob)

#: An ack that takes longer is held back. librukun retries it without reporting the rejections.
_HOLD_BACK_SECONDS = 1.0
#: The wait of a poll that skips topics, so that they are resumed soon.
PARTIAL_POLL_SECONDS = 1.0


def held_back(jobs: Iterable[J]) -> set[J]:
    before = time.monotonic() - _HOLD_BACK_SECONDS
    return {job for job in jobs if job._publishing_since <= before}


def saturated(held: Collection[BaseJob], concurrency: int) -> set[str]:
    """The topics to skip. That limits a topic's jobs in a worker to twice its concurrency."""
    if len(held) <= concurrency:
        return set()
    counts = collections.Counter(job.topic for job in held)
    return {topic for topic, count in counts.items() if count > concurrency}
