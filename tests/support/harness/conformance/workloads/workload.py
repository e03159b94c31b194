"""Takes one worker through a plan, as its producer, its handlers and its supervisor."""

from __future__ import annotations

import dataclasses
import math
import signal
import time

from harness.rukun_cluster import SLOW

from ..drivers import Command, Fields
from ..sdk import LONG_MS, Sdk, scaled
from .plan import Plan

#: Isolation takes up to 8 s, and a postponement up to 10 s. The rest is for a busy machine.
START_SECONDS = 30 * SLOW
SNOOZES = 3
ENDINGS = {"crashing": "dead", "cancelled": "removed"}


@dataclasses.dataclass
class Task:
    """A published job, and what its handlers have done."""

    id: str
    kind: str
    seconds: float
    group: str | None
    runs: int = 0
    snoozes: int = 0
    successes: int = 0
    #: The runs that could time out, and the faults that may have hit a delivery.
    excuses: int = 0


@dataclasses.dataclass
class Handler:
    task: Task
    ends_at: float
    #: A long job ends only after this one has started beside it.
    companion: Task | None = None


class Workload:
    def __init__(self, sdk: Sdk, name: str, plan: Plan):
        self._sdk = sdk
        self._plan = plan
        self._topic = sdk.topic(name, deliveries_max=plan.deliveries_max, keep_ms=LONG_MS,
                                retry_ms=10, retry_max_ms=10)
        self._proxy = sdk.proxy()
        self._steps = list(plan.steps)
        self._tasks: dict[str, Task] = {}
        self._live: dict[str, Handler] = {}  # by delivery ID
        #: Since when each job could have started. One that a kill may have hit is left out,
        #: because a suspect waits for other suspects.
        self._due: dict[str, float] = {}
        self._outage_ends_at: float | None = None
        self._history: list[str] = []
        self._worker = self._start_worker()
        self._began = 0.0

    def run(self) -> None:
        self._began = time.monotonic()
        try:
            while not self._is_finished():
                self._advance()
            for task in self._tasks.values():
                self._check_status(task)
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *self._history])) from error
        finally:
            self._worker.process.signal(signal.SIGKILL)

    def _now(self) -> float:
        return time.monotonic() - self._began

    def _note(self, text: str) -> None:
        self._history.append(f"{self._now():6.2f} s: {text}")

    def _start_worker(self) -> Command:
        plan = self._plan
        client = self._sdk.connect(self._proxy, self._sdk.spawn(), deadline_ms=scaled(10_000))
        return client.start("queue.run", topic=self._topic, concurrency=plan.concurrency, deaf=True,
                            visibility_ms=scaled(8000),
                            **({"timeout_ms": scaled(plan.timeout_ms)} if plan.timeout_ms else {}))

    def _is_finished(self) -> bool:
        assert self._now() < 5 * START_SECONDS, f"the jobs do not end; running: {self._live}"
        if self._steps or self._live:
            return False
        stats = self._sdk.admin("queue.stats", topic=self._topic)
        return not any(stats[state] for state in ("ready", "in_flight", "delayed"))

    def _advance(self) -> None:
        if self._outage_ends_at is not None and self._now() >= self._outage_ends_at:
            self._end_outage()
        while self._steps and self._steps[0].at <= self._now():
            step = self._steps.pop(0)
            if step.kind == "kill":
                self._kill()
            elif step.kind == "outage":
                self._begin_outage(step.seconds)
            else:
                self._publish(step.kind, step.seconds,
                              str(step.at) if step.kind == "cancelled" else None)
        while (event := self._worker.poll_event(0.05)) is not None:
            if "waited" in event:
                assert event["state"] == "done", f"a wait for a healthy job ended with {event}"
                del self._live[event["waited"]]
            else:
                self._begin_handler(event)
        for id in list(self._live):
            if id in self._live and self._is_due(self._live[id]):
                self._end_handler(id)
        self._check_starts()

    def _publish(self, kind: str, seconds: float = 0, group: str | None = None) -> Task:
        id = self._sdk.admin("queue.publish", topic=self._topic, data=kind,
                             **({"group": group} if group else {}))["id"]
        self._tasks[id] = Task(id, kind, seconds, group)
        self._due[id] = self._now()
        return self._tasks[id]

    def _begin_handler(self, job: Fields) -> None:
        task = self._tasks[job["message_id"]]
        self._note(f"{task.kind} job {task.id} starts after {job.get('failures')} failures")
        for other in self._live.values():
            assert other.task is not task, f"{task} runs beside itself"
            assert not task.group or other.task.group != task.group, f"{task} overlaps its group"
        task.runs += 1
        task.excuses += bool(self._plan.timeout_ms)
        self._due.pop(task.id, None)
        seconds = 0 if task.kind == "deaf" and task.runs > 1 else task.seconds
        handler = self._live[job["id"]] = Handler(task, self._now() + seconds)
        assert len(self._live) <= self._plan.concurrency * (2 if self._plan.timeout_ms else 1), \
            f"{len(self._live)} handlers are live at a concurrency of {self._plan.concurrency}"
        if task.kind == "long":
            handler.companion = self._publish("quick")
        elif task.kind == "waiting":
            handler.ends_at = math.inf
            task.successes += 1  # A kill can come between its ack and the reading of its event.
            self._worker.control("resume", job=job["id"], wait_for={
                "topic": self._topic, "message_id": self._publish("quick").id})
        elif task.kind == "cancelled":
            assert task.runs == 1, f"{task} runs after its cancellation"
            self._sdk.admin("queue.delete", id=task.id)
            self._publish("quick", group=task.group)

    def _is_due(self, handler: Handler) -> bool:
        if handler.companion is not None:
            return handler.companion.runs > 0 and not self._steps
        return self._now() >= handler.ends_at

    def _end_handler(self, id: str) -> None:
        task = self._live[id].task
        if task.kind == "crashing":
            self._kill()
            return
        del self._live[id]
        if task.kind == "snoozing" and task.snoozes < SNOOZES:
            task.snoozes += 1
            self._worker.control("resume", job=id, snooze_ms=50)
        else:
            task.successes += 1
            self._worker.control("resume", job=id)

    def _excuse_unfinished(self) -> None:
        for line in self._sdk.admin("queue.peek", topic=self._topic, limit=1000)["messages"]:
            self._tasks[line["message_id"]].excuses += 1

    def _expire_deliveries(self) -> None:
        """Spares the test the visibility timeout of a killed worker."""
        latest = {line["message_id"]: line["id"] for it in self._proxy.exchanges("queue.consume")
                  for line in (it.response or {}).get("messages", ())}
        if latest:
            self._sdk.admin("queue.extend", ids=list(latest.values()), visibility_ms=100,
                            if_in_flight=True)

    def _kill(self) -> None:
        self._note("the worker is killed")
        self._worker.process.signal(signal.SIGKILL)
        self._proxy.disconnect()
        self._end_outage()
        self._live.clear()
        self._due.clear()
        self._excuse_unfinished()
        self._expire_deliveries()
        # The plan pauses, so that a slow start does not bunch up its steps.
        paused_at = time.monotonic()
        self._worker = self._start_worker()
        self._began += time.monotonic() - paused_at

    def _begin_outage(self, seconds: float) -> None:
        self._note(f"the cluster is unreachable for {seconds:.1f} s")
        self._proxy.freeze()
        self._outage_ends_at = self._now() + seconds

    def _end_outage(self) -> None:
        if self._outage_ends_at is not None:
            self._outage_ends_at = None
            self._excuse_unfinished()
            self._proxy.thaw()

    def _check_starts(self) -> None:
        if self._outage_ends_at is not None or len(self._live) >= self._plan.concurrency:
            self._due = dict.fromkeys(self._due, self._now())
        for id, since in self._due.items():
            assert self._now() - since < START_SECONDS, \
                f"{self._tasks[id]} does not start, although only {len(self._live)} handlers run"

    def _check_status(self, task: Task) -> None:
        status = self._sdk.admin("queue.job", id=task.id)
        mismatch = f"{task} has the status {status}"
        assert status["state"] == ENDINGS.get(task.kind, "done"), mismatch
        assert status["attempts"] >= task.runs > 0, mismatch
        if status["state"] == "done":
            assert task.successes > 0, mismatch
            assert task.runs - task.snoozes - 1 <= status["failures"] <= task.excuses, mismatch
        elif status["state"] == "dead":
            # After a late extension, one delivery can time out twice.
            assert status["failures"] >= self._plan.deliveries_max, mismatch
