"""Finds, builds and runs the drivers, and speaks their protocol."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import queue
import runpy
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any

from harness.paths import TESTS
from harness.rukun_cluster import SLOW

DIRECTORY = TESTS / "sdk/conformance/drivers"
#: Seconds after which a wait counts as a hang.
PATIENCE = float(os.environ.get("RUKUN_TEST_PATIENCE", 40))

#: The capabilities of few SDKs. A driver lacks each one that is not in its `OFFERS`.
EXTENSIONS = frozenset("""
    memoize hashed_keys runtime main_thread shutdown_timeout declarations cancel_with_job
    bad_options thread_pools panics thread_exceptions handler_tasks timed_polls
    deferred_iterators deferred_promises unawaited_calls returned_follow_ups
    write_order start_functions
""".split())
CAPABILITIES = EXTENSIONS | frozenset("""
    rpc sessions eager_connect environment client_certificates frozen_detection cancel
    cancel_outcome loss_notification shared upgrade semaphores multi_locks reentrant max_hold
    elections observe publish_many consume keepalive worker worker_concurrency
    job_controls handler_timeout handler_limit fill near int64 uint64 whole_floats
    duplicates stop_notice cancel_events jobsets worker_slots wait_for suspect_probe
    skipping_middleware decoded_jobs
    failing_run lasting_run fill_timeout empty_fill run_cancel run_on_error timeout_option
    own_topic zero_options consume_batches
""".split())

Fields = dict[str, Any]
Launch = tuple[list[str], dict[str, str]]
#: Stands for a native value that the SDK cannot encode.
UNENCODABLE = object()


@dataclasses.dataclass(frozen=True)
class Driver:
    """What a `driver.py` declares."""

    name: str
    protocol: str
    lacks: dict[str, str]
    build: Callable[[pathlib.Path], Launch]

    @classmethod
    def load(cls, name: str) -> Driver:
        module = runpy.run_path(str(DIRECTORY / name / "driver.py"))
        offers = set(module.get("OFFERS", ()))
        lacks = dict.fromkeys(EXTENSIONS - offers, "only other SDKs have this") | module["LACKS"]
        if module["PROTOCOL"] != "rpc":
            lacks["rpc"] = "the SDK uses HTTP"
        if unknown := lacks.keys() - CAPABILITIES | offers - EXTENSIONS:
            raise ValueError(f"driver {name} names unknown capabilities: {sorted(unknown)}")
        return cls(name, module["PROTOCOL"], lacks, module["build"])


def selected_drivers() -> dict[str, Driver]:
    known = sorted(path.parent.name for path in DIRECTORY.glob("*/driver.py"))
    names = os.environ.get("RUKUN_TEST_DRIVERS", "").replace(",", " ").split() or known
    if unknown := set(names) - set(known):
        raise ValueError(f"RUKUN_TEST_DRIVERS names {sorted(unknown)}; choose from {known}")
    return {name: Driver.load(name) for name in names}


def encode(value: Any) -> Fields:
    if value is UNENCODABLE:
        return {"unencodable": True}
    if isinstance(value, bytes):
        return {"bytes": value.hex()}
    return {"json": json.dumps(value, ensure_ascii=False, separators=(",", ":"))}


def _decode(item: Fields) -> Any:
    if item.keys() == {"bytes"}:
        return bytes.fromhex(item["bytes"])
    return json.loads(item["json"]) if item.keys() == {"json"} else item


class SdkError(AssertionError):
    """An error that the SDK reported."""

    def __init__(self, op: str, error: Fields):
        super().__init__(f"{op}: {error}")
        self.code: str = error["code"]
        self.outcome: str = error["outcome"]
        self.retryable: bool = error["retryable"]
        self.message: str = error["message"]


class Command:
    """A command that a driver has been sent."""

    def __init__(self, process: Process, id: int, op: str):
        self.process = process
        self.id = id
        self.op = op
        self.finished = threading.Event()
        self.response: Fields = {}
        self.events: queue.SimpleQueue[Fields | None] = queue.SimpleQueue()

    def finish(self, response: Fields) -> None:
        self.response = response
        self.finished.set()
        self.events.put(None)

    def result(self) -> Fields:
        """Waits for the result. Raises SdkError if the command failed."""
        assert self.finished.wait(self.process.patience), f"{self.op} did not finish"
        if "result" in self.response:
            return self.response["result"] or {}
        error = self.response["error"]
        if error["code"] == "driver":
            raise RuntimeError(f"{self.op}: the driver failed: {error['message']}")
        raise SdkError(self.op, error)

    def error(self) -> SdkError:
        try:
            result = self.result()
        except SdkError as error:
            return error
        raise AssertionError(f"{self.op} did not fail: {result}")

    def poll_event(self, seconds: float) -> Fields | None:
        try:
            event = self.events.get(timeout=seconds)
        except queue.Empty:
            return None
        assert event is not None, f"{self.op} finished without an event: {self.response}"
        return event

    def take_events(self) -> list[Fields]:
        """Returns the events that have arrived since the last call."""
        events = [self.events.get() for _ in range(self.events.qsize())]
        return [event for event in events if event is not None]

    def event(self) -> Fields:
        event = self.poll_event(self.process.patience)
        assert event is not None, f"{self.op} wrote no event"
        return event

    def control(self, op: str, **fields: Any) -> None:
        self.process.send({"op": op, "target": self.id, **fields})

    def cancel(self) -> None:
        """Repeats the message, because an interrupt misses a call that has not begun."""
        end = time.monotonic() + self.process.patience
        self.control("cancel")
        while not self.finished.wait(0.25):
            assert time.monotonic() < end, f"{self.op} ignores its cancellation"
            self.control("cancel")


class Process:
    """A running driver."""

    def __init__(self, launch: Launch, environment: dict[str, str]):
        argv, own = launch
        inherited = {name: value for name, value in os.environ.items() if name not in (
            "RUKUN_ENDPOINTS", "RUKUN_TOKEN", "RUKUN_CA", "RUKUN_CERT", "RUKUN_KEY")}
        self.patience = PATIENCE * SLOW
        self._log = tempfile.TemporaryFile("a+", errors="replace")
        self._process = subprocess.Popen(
            argv, env=inherited | own | environment, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=self._log, start_new_session=True)
        self._ids = itertools.count(1)
        self._lock = threading.Lock()  # guards stdin
        self._pending: dict[int, Command] = {}
        self._failure = ""
        #: The `op` of each command that has had a result or an event.
        self.succeeded: set[str] = set()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def is_running(self) -> bool:
        return not self._failure

    def start(self, op: str, **fields: Any) -> Command:
        command = Command(self, next(self._ids), op)
        self._pending[command.id] = command
        self.send({"id": command.id, "op": op, **fields})
        if self._failure:
            self._fail_pending()
        return command

    def send(self, message: Fields) -> None:
        assert self._process.stdin is not None
        with self._lock, contextlib.suppress(BrokenPipeError):  # the reader reports the exit
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
            self._process.stdin.flush()

    def _read(self) -> None:
        assert self._process.stdout is not None
        line = b""
        try:
            for line in self._process.stdout:
                message = json.loads(line, object_hook=_decode)
                if "error" not in message:
                    self.succeeded.add(self._pending[message["id"]].op)
                if "event" in message:
                    self._pending[message["id"]].events.put(message["event"] or {})
                else:
                    self._pending.pop(message["id"]).finish(message)
            self._failure = "it exited"
        except (ValueError, KeyError) as error:
            self._failure = f"it wrote the invalid line {line[:300]!r}: {error!r}"
        self._fail_pending()

    def _fail_pending(self) -> None:
        for command in list(self._pending.values()):
            command.finish({"error": {"code": "driver", "message": self._failure}})

    def read_log(self) -> str:
        """Returns what the driver has written to stderr since `take_log`."""
        self._log.seek(0)
        return self._log.read()

    def take_log(self) -> str:
        text = self.read_log()
        self._log.truncate(0)
        return text

    def signal(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, number)

    def close(self) -> None:
        assert self._process.stdin is not None and self._process.stdout is not None
        self.signal(signal.SIGCONT)
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.close()
        self._reader.join(2 * SLOW)  # lets the driver remove its files
        self.signal(signal.SIGKILL)
        self._process.wait()
        self._reader.join()
        self._process.stdout.close()
        self._log.close()
