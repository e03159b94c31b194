"""The script of one worker."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from ..drivers import Fields
from ..sdk import LONG_MS, Job, Sdk
from .script import Request, Script

_METHODS = ["queue.consume", "queue.ack", "queue.nack", "queue.return", "queue.progress",
            "queue.wait_for", "limit.take"]
#: The time at which a scripted job was published: after its poll began, so it is no backlog.
_PUBLISHED_AT = 2 ** 48


class Worker(Script):
    """Starts a `queue.run` that needs no extension, and whose handlers ignore cancellations.

    Polls are unordered. A request about deliveries has the field `jobs`, a list of their data."""

    def __init__(self, sdk: Sdk, concurrency: int = 1, client: Fields | None = None,
                 methods: Sequence[str] = (), has_two_topics: bool = False,
                 unordered: Sequence[str] = (), ignored: Sequence[str] = (), **options: Any):
        """The script also gets the requests of `methods`."""
        self._data: dict[str, str] = {}
        self._deliveries: dict[str, Fields] = {}
        super().__init__(sdk, [*_METHODS, *methods], **client or {})
        self.unordered.update(["queue.consume", *unordered])
        self.ignored.update(ignored)
        self.topic = sdk.topic(retry_ms=LONG_MS, retry_max_ms=LONG_MS)
        self.topics = [self.topic, sdk.topic("second")] if has_two_topics else [self.topic]
        self.options = {name: value for name, value in {
            **({"topics": self.topics} if has_two_topics else {"topic": self.topic}),
            "concurrency": concurrency, "visibility_ms": LONG_MS, "deaf": True, **options,
        }.items() if value is not None}
        self.run = self.client.start("queue.run", **self.options)

    def describe(self, method: str, fields: Fields) -> tuple[str, Fields]:
        ids = fields.get("ids") or [fields.get("id", "")]
        return method, {"jobs": [self._data.get(id) for id in ids], "max": 1, **fields}

    def job(self, data: str, **overrides: Any) -> Fields:
        """A real delivery, so that the node accepts its ack, with some fields replaced."""
        topic = overrides.get("topic", self.topic)
        self.sdk.admin("queue.publish", topic=topic, data=data)
        ready = self.sdk.admin("queue.consume", topic=topic, max=10, visibility_ms=LONG_MS)
        delivery, = (it for it in ready["messages"] if it["message"] == data)
        self._data[delivery["id"]] = data
        if overrides.get("last_attempt"):  # As in a node's response.
            overrides["is_final"] = True
        self._deliveries[data] = delivery | {
            "topic": topic, "published_at": _PUBLISHED_AT, **overrides}
        return self._deliveries[data]

    def suspect(self, data: str, **overrides: Any) -> Fields:
        return self.job(data, **{"alone": True, "attempt": 3, "failures": 2, **overrides})

    def poll(self, slots: int = 1) -> Request:
        """Claims the next poll for at least this many jobs. Slots can become free one by one."""
        end = time.monotonic() + self.sdk.process.patience
        while (request := self.expect("queue.consume")).fields["max"] < slots:
            assert time.monotonic() < end, f"no poll asks for {slots} jobs: {request}"
            request.reply(messages=[])
        return request

    def deliver(self, *jobs: Fields) -> Request:
        (poll := self.poll(len(jobs))).reply(**jobs[0], messages=list(jobs))
        return poll

    def starts(self, *names: str) -> list[Job]:
        """The next handlers to start are those of these jobs, in any order."""
        jobs = {job.data: job for job in (Job(self.run.process, self.run.event()) for _ in names)}
        assert sorted(jobs) == sorted(names)
        return [jobs[name] for name in names]

    def runs(self, name: str, **overrides: Any) -> Job:
        """The worker gets this job, and starts its handler."""
        self.deliver(self.job(name, **overrides))
        return self.starts(name)[0]

    def handlers_run(self, milliseconds: int) -> None:
        """Lets the running handlers last at least this much longer."""
        time.sleep(milliseconds / 1000)

    def handler_ends(self, name: str, **how: Any) -> None:
        """`how` has the fields of a `resume`."""
        self.run.control("resume", job=self._deliveries[name]["id"], **how)

    def completes(self, name: str) -> None:
        """The handler returns, and the worker acks its job."""
        self.handler_ends(name)
        self.expect("queue.ack", jobs=[name]).forward()

    def expect_returned(self, *names: str) -> None:
        """The worker returns these jobs without a delay, in one request or several."""
        left = set(names)
        while left:
            request = self.expect("queue.return", delay_ms=None)
            assert left >= set(request.fields["jobs"]), request
            left -= set(request.fields["jobs"])
            request.forward()

    def ends(self) -> None:
        """The run ends, with or without an error."""
        assert self.run.finished.wait(self.sdk.process.patience), "the worker continues"
        assert self.run.response.get("error", {}).get("code") != "driver", self.run.response

    def stops(self) -> None:
        """The worker is idle: it polls, and neither settles nor starts another job."""
        self.poll()
        self.forbid(*_METHODS[1:])
        assert not self.run.take_events()
        self.sdk.admin("queue.pause", topic=self.topic)
        self.run.control("stop")
        self.end()
        self.run.result()
