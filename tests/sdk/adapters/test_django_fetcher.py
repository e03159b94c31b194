"""Django's worker, when one of its queues does not respond."""

import asyncio

import pytest
import rukun
from django_rukun import fetcher


class Queue:
    """Each take gets the next outcome, and does not return once there is none."""

    def __init__(self, topic, *outcomes):
        self.topic, self.outcomes, self.waits = topic, list(outcomes), []

    async def take(self, wait=0, **_):
        self.waits.append(wait)
        if not self.outcomes:
            await asyncio.Event().wait()
        if isinstance(outcome := self.outcomes.pop(0), Exception):
            raise outcome
        return outcome


def test_a_silent_queue_holds_up_no_other(monkeypatch):
    monkeypatch.setattr(fetcher, "_SLOW_QUEUE_SECONDS", 0.01, raising=False)

    async def main():
        source = fetcher.Fetcher([Queue("silent"), Queue("mail", ["a"], ["b"])], 30)
        assert [await source.take(set(), 20) for _ in "ab"] == [["a"], ["b"]]
        await source.close()
    asyncio.run(asyncio.wait_for(main(), 20))


def test_a_queue_whose_poll_has_failed_is_not_waited_for_again():
    async def main():
        missing = Queue("missing", [], rukun.Unavailable("no shard"))
        source = fetcher.Fetcher([missing, Queue("mail", [], [], [])], 30)
        assert await source.take(set(), 20) == []
        with pytest.raises(rukun.Unavailable):
            await source.take(set(), 20)
        await source.take(set(), 0.01)
        assert missing.waits == [0, 20, 20]
        await source.close()
    asyncio.run(asyncio.wait_for(main(), 20))
