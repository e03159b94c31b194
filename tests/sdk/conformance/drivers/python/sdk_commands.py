"""The commands that are the same for `rukun` and `rukun.aio`, apart from `await`.

A method's name is its `op` with an underscore. With the blocking SDK, no coroutine ever yields."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import gc
import inspect
import json
import math
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any, NamedTuple

import rukun
import rukun.worker
from tenant_commands import Fields as Fields
from tenant_commands import TenantCommands, tenant_of
from tenant_commands import done as done
from tenant_commands import options as options

_OUTPUT = threading.Lock()
#: With PYTHONUNBUFFERED, sys.stdout loses the rest of a long line if a pause interrupts the write.
_STDOUT = os.fdopen(1, "w", closefd=False)
SCOPE = contextvars.ContextVar("scope", default="")


class CallbackError(Exception):
    """The failure that a `resume` asked for."""


class Crash(BaseException):
    """Passes `except Exception`, as gevent.Timeout does."""


def write(**message: Any) -> None:
    with _OUTPUT:
        _STDOUT.write(json.dumps(message) + "\n")
        _STDOUT.flush()


def decode(value: Fields) -> Any:
    if "unencodable" in value:
        return object()
    return bytes.fromhex(value["bytes"]) if "bytes" in value else json.loads(value["json"])


def encode(value: Any) -> Fields:
    return {"bytes": value.hex()} if isinstance(value, bytes) else {"json": json.dumps(value)}


def follow_up(item: Fields) -> rukun.Message:
    return rukun.Message(item["topic"], decode(item["data"]), tenant=tenant_of(item),
                         **options(item, "jobset", "unique", "replace"))


def status_fields(status: rukun.JobStatus) -> Fields:
    fields = {"state": status.state, "attempts": status.attempts, "failures": status.failures,
              "reason": status.reason, "successor": status.id, "replaced_by": status.replaced_by,
              "waiting_for": status.waiting_for,
              "result": None if status.result is None else encode(status.result)}
    return {name: value for name, value in fields.items() if value is not None}


class OwnAck:
    """The ack of a handler whose `resume` has `on_full`."""

    def __init__(self, message: Fields):
        self._messages = list(map(follow_up, message["publish"]))
        self._reaction = message["on_full"]

    async def run(self, job: Any) -> None:
        try:
            await done(job.ack(publish=self._messages))
            return
        except rukun.Full as error:
            if self._reaction == "raise":
                raise
            if self._reaction == "wrap":
                raise CallbackError("wrapped") from error
        if self._reaction == "ack":
            await done(job.ack())
        if self._reaction == "fail":
            raise CallbackError("another error")


class WaitFor(NamedTuple):
    topic: str
    message_id: str


class WaitForSet(NamedTuple):
    topic: str
    name: str | None = None
    submit: tuple[Fields, ...] = ()
    optional: bool = False


class Deferred(NamedTuple):
    kind: str


class Unawaited(NamedTuple):
    method: str


def resumed(message: Fields) -> Any:
    """What a callback returns after this `resume`."""
    time.sleep(message.get("busy_ms", 0) / 1000)
    if "fail" in message:
        raise CallbackError(message["fail"])
    if message.get("crash") == "coroutine":
        return done(None)
    if message.get("crash"):
        raise {"exit": SystemExit, "interrupt": KeyboardInterrupt}.get(message["crash"], Crash)
    if "snooze_ms" in message:
        raise rukun.Snooze(message["snooze_ms"] / 1000)
    if "wait_for" in message:
        return WaitFor(**message["wait_for"])
    if "wait_for_set" in message:
        return WaitForSet(**message["wait_for_set"])
    if "deferred" in message:
        return Deferred(message["deferred"])
    if "unawaited" in message:
        return Unawaited(message["unawaited"])
    if "on_full" in message:
        return OwnAck(message)
    if "publish" in message:
        messages = map(follow_up, message["publish"])
        return messages if message.get("lazy") else list(messages)
    return decode(message["value"]) if "value" in message else None


def layer(command: Fields, number: int, behavior: str, job: Any) -> Any:
    """The same generator surrounds blocking and async handlers."""
    write(id=command["id"], event={"enters": number})
    failure = CallbackError(f"middleware {number} failed")
    if behavior == "fail_before":
        raise failure
    if behavior == "ack_before":
        job.ack()
    if behavior == "hang":
        threading.Event().wait()
    if behavior in ("ack_before", "skip"):
        return
    SCOPE.set(SCOPE.get() + str(number))
    error = None
    try:
        yield
    except Exception as raised:
        error = raised
    write(id=command["id"], event={
        "leaves": number, "failed": error is not None and not isinstance(error, rukun.Snooze)})
    if behavior == "fail_after":
        raise failure
    if behavior == "ack_after":
        job.ack()
    if behavior == "pass" and error is not None:
        raise error


def error_fields(error: BaseException) -> Fields:
    if isinstance(error, rukun.Error):
        return {"code": error.code, "outcome": error.outcome, "retryable": error.retryable,
                "message": str(error)}
    if isinstance(error, asyncio.CancelledError):
        code = "cancelled"
    elif isinstance(error, CallbackError):
        code = "callback"
    elif isinstance(error, (TypeError, ValueError)):
        code = "invalid"
    else:
        code = "driver"
        traceback.print_exception(error)
    return {"code": code, "outcome": "not_done", "retryable": False, "message": repr(error)}


class Commands(TenantCommands):
    """A subclass adds the commands that iterate or take a callback."""

    open_client: Callable[..., Any]
    new_event: Callable[[], Any]
    _callback: Callable[..., Any]
    #: Returns unfinished work of a kind, which calls the function.
    defer: Callable[[str, Callable[[], Any]], Any]

    def __init__(self) -> None:
        self.clients: dict[int, Any] = {}
        self.locks: dict[int, Any] = {}
        self.losses: dict[int, Any] = {}
        self.jobs: dict[str, Any] = {}

    async def execute(self, command: Fields) -> Fields:
        """Returns the response."""
        try:
            result = await getattr(self, command["op"].replace(".", "_"))(command)
        except (Exception, asyncio.CancelledError) as error:
            return {"id": command["id"], "error": error_fields(error)}
        return {"id": command["id"], "result": result or {}}

    def client(self, command: Fields) -> Any:
        return self.clients[command["client"]]

    async def connect(self, command: Fields) -> None:
        self.clients[command["id"]] = await done(self.open_client(**options(
            command, "endpoints", "token", "ca", "cert", "key", "name", "deadline_ms",
            "session_ttl_ms", "token_file", "cluster", "stale_reads")))

    async def close(self, command: Fields) -> None:
        await done(self.client(command).close())

    async def call(self, command: Fields) -> Fields:
        return {"response": json.dumps(await done(
            self.client(command).call(command["method"], **json.loads(command["fields"]))))}

    async def runtime(self, _: Fields) -> Fields:
        gc.collect()
        # The thread of an earlier command can still be alive after it has written its response.
        return {"threads": sum(thread.name != "command" for thread in threading.enumerate())}

    # Locks and elections

    def _lock_options(self, command: Fields, *names: str) -> Fields:
        lost = self.losses[command["id"]] = self.new_event()
        return {"on_lost": lambda _: lost.set(), **options(
            command, "wait_ms", "lease_ms", "owner", "max_hold_ms", "priority", *names)}

    async def _held(self, command: Fields, acquiring: Any) -> Fields:
        lock = self.locks[command["id"]] = await done(acquiring)
        return {"fence": lock.fence, "owner": lock.owner}

    async def lock_acquire(self, command: Fields) -> Fields:
        return await self._held(command, self.client(command).lock(
            command["name"], **self._lock_options(command, "shared", "reentrant")).acquire())

    async def lock_semaphore(self, command: Fields) -> Fields:
        return await self._held(command, self.client(command).semaphore(
            command["name"], command["limit"], **self._lock_options(command)).acquire())

    async def lock_many(self, command: Fields) -> Fields:
        return await self._held(command, self.client(command).locks(
            *command["names"], shared=command.get("shared_names", ()),
            **self._lock_options(command)).acquire())

    async def lock_release(self, command: Fields) -> None:
        await done(self.locks[command["lock"]].release())

    async def lock_extend(self, command: Fields) -> None:
        await done(self.locks[command["lock"]].extend(**options(command, "lease_ms")))

    async def lock_upgrade(self, command: Fields) -> Fields:
        lock = self.locks[command["lock"]]
        await done(lock.upgrade(**options(command, "wait_ms")))
        return {"fence": lock.fence}

    async def lock_state(self, command: Fields) -> Fields:
        lock, state = self.locks[command["lock"]], {"held": False}
        with contextlib.suppress(rukun.Error):
            lock.check()
            state = {"held": True, "fence": lock.fence}
        return {**state, "left_ms": int(lock.left * 1000)}

    async def lock_wait_lost(self, command: Fields) -> None:
        await done(self.losses[command["lock"]].wait())

    def election(self, command: Fields) -> Any:
        return self.client(command).election(command["election"])

    async def election_campaign(self, command: Fields) -> Fields:
        return await self._held(command, self.election(command).campaign(
            command["value"], **self._lock_options(command)))

    async def election_resign(self, command: Fields) -> None:
        await done(self.locks[command["lock"]].resign(command.get("to")))

    async def election_leader(self, command: Fields) -> Fields:
        leader = await done(self.election(command).leader())
        return {"found": False} if leader is None else {"found": True, **leader._asdict()}

    # Queues

    def queue(self, command: Fields) -> Any:
        client = self.client(command)
        return client.queue(command["topic"]) if "topic" in command else client.queues(
            *command["topics"])

    def job_fields(self, job: Any) -> Fields:
        self.jobs[job.id] = job
        return {"id": job.id, "message_id": job.message_id, "attempt": job.attempt,
                "data": encode(job.data), "topic": job.topic, "headers": job.headers,
                "tenant": job.tenant, "failures": job.failures, "scope": SCOPE.get(),
                "group": job.group, "priority": job.priority, "published_at": job.published_at,
                "is_final": job.is_final}

    async def queue_publish(self, command: Fields) -> Fields:
        queue, data = self.queue(command), decode(command["data"])
        given = {"id": command.get("publish_id"), **options(
            command, "delay_ms", "priority", "group", "tenant", "headers", "unique", "fence",
            "jobset", "replace", "delay_max_ms")}
        if not command.get("detailed"):
            return {"message_id": await done(queue.publish(data, **given))}
        published = await done(queue.publish_detailed(data, **given))
        return {"message_id": published.id, "duplicate": published.duplicate,
                "replaced": published.replaced}

    async def queue_publish_many(self, command: Fields) -> Fields:
        items = list(map(decode, command["items"]))
        if "own" in command:
            items = [rukun.Message(own.get("topic", command["topic"]), item, id=own.get("id"),
                                   **options(own, "priority", "unique", "replace"))
                     for item, own in zip(items, command["own"])]
        return {"message_ids": await done(
            self.queue(command).publish_many(iter(items), **options(command, "atomic")))}

    async def queue_take(self, command: Fields) -> Fields:
        jobs = await done(self.queue(command).take(**{"wait": None} | options(
            command, "wait_ms", "max", "visibility_ms", "keepalive")))
        return {"jobs": [self.job_fields(job) for job in jobs]}

    async def job_ack(self, command: Fields) -> None:
        messages = list(map(follow_up, command.get("publish", ())))
        result = decode(command["value"]) if "value" in command else None
        await done(self.jobs[command["job"]].ack(result, publish=messages or None))

    async def job_nack(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].nack(**options(command, "delay_ms", "reason")))

    async def job_reject(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].reject(command["reason"]))

    async def job_release(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].release())

    async def job_snooze(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].snooze(**options(command, "delay_ms")))

    async def job_extend(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].extend(**options(command, "visibility_ms")))

    async def job_state(self, command: Fields) -> Fields:
        job = self.jobs[command["job"]]
        return {"lost": job.is_lost, "cancelled": job.is_cancelled, "stopping": job.is_stopping}

    async def job_progress(self, command: Fields) -> None:
        await done(self.jobs[command["job"]].progress(decode(command["value"])))

    async def conclude(self, command: Fields, job: Any, result: Any) -> Any:
        """Does what a `resume` has asked of a handler, and returns the handler's result."""
        if isinstance(result, OwnAck):
            return await result.run(job)
        if isinstance(result, Deferred):
            return self.defer(result.kind, lambda: self._callback(command, self.job_fields(job)))
        if isinstance(result, Unawaited):
            getattr(job, result.method)(*[600] * (result.method in ("snooze", "nack")))
            return None
        if isinstance(result, WaitForSet):
            for own in result.submit:
                jobset = self._jobset(command | result._asdict() | own)
                await done(jobset.submit([None] * own["count"]))
            if result.name is not None:
                with contextlib.suppress(*[rukun.Deadlock] if result.optional else []):
                    await done(job.wait_for(self._jobset(command | result._asdict())))
            return None
        if not isinstance(result, WaitFor):
            return result
        try:
            queue = self.client(command).queue(result.topic)
            state = (await done(queue.wait(result.message_id))).state
        except (rukun.JobTimeout, asyncio.CancelledError):
            state = "interrupted"
        return write(id=command["id"], event={"waited": job.id, "state": state})

    def run_options(self, command: Fields) -> Fields:
        limit = command.get("limit")
        given = options(command, "concurrency", "visibility_ms", "timeout_ms", "hung_handlers_max",
                        "cancel_with_job")
        if command.get("timeout_ms") == -1:
            given["timeout"] = math.inf
        return {"limit": limit and self._limiter(command | limit), **given}

    def worker(self, command: Fields, client: rukun.Client, handle: Callable[[Any], Any]) -> Any:
        """Only a `Worker` has middleware and declarations."""
        app = rukun.worker.Worker(client, **options(command, "concurrency", "visibility_ms"))
        retries = command["deliveries_max"] - 1 if "deliveries_max" in command else None
        for topic in command.get("topics") or [command["topic"]]:
            app.handler(topic, retries=retries, **options(command, "timeout_ms"))(handle)
        for number, behavior in enumerate(command.get("middleware", [])):
            app.around(functools.partial(layer, command, number, behavior))
        return app

    async def queue_cancel(self, command: Fields) -> Fields:
        return {"existed": await done(self.queue(command).cancel(command["message_id"]))}

    async def queue_status(self, command: Fields) -> Fields:
        return status_fields(await done(self.queue(command).status(command["message_id"])))

    async def queue_wait(self, command: Fields) -> Fields:
        return status_fields(await done(self.queue(command).wait(
            command["message_id"], options(command, "wait_ms").get("wait"))))

    async def queue_updates(self, command: Fields) -> None:
        def report(status: rukun.JobStatus) -> None:
            write(id=command["id"], event={"state": status.state, "attempts": status.attempts,
                                           "progress": encode(status.progress)})
        updates = self.queue(command).updates(command["message_id"])
        if inspect.isasyncgen(updates):
            async for status in updates:
                report(status)
        else:
            for status in updates:
                report(status)

    async def queue_redrive(self, command: Fields) -> Fields:
        return {"moved": await done(self.queue(command).redrive())}

    async def queue_subscribe(self, command: Fields) -> None:
        await done(self.queue(command).subscribe(**options(command, "to", "filter", "force")))

    async def queue_unsubscribe(self, command: Fields) -> Fields:
        return {"deleted": await done(self.queue(command).unsubscribe(command["to"]))}

    async def queue_subscriptions(self, command: Fields) -> Fields:
        return {"to": [line["to"] for line in await done(self.queue(command).subscriptions())]}

    # Job sets

    def _jobset(self, command: Fields) -> Any:
        return self.queue(command).jobset(command["name"])

    async def jobset_submit(self, command: Fields) -> Fields:
        field, abort_to = command.get("key_field"), command.get("abort_to")
        info = await done(self._jobset(command).submit(
            map(decode, command["items"]), **options(command, "verify", "key_by_data", "unique"),
            key=field and (lambda item: item[field]), tenant=tenant_of(command),
            on_abort=abort_to and rukun.Message(abort_to, None),
            on_complete=rukun.Message(command["to"], decode(command["data"]))))
        return {"state": info.state, "total": info.total, "created": info.created}

    async def jobset_wait(self, command: Fields) -> Fields:
        timeout = options(command, "wait_ms").get("wait")
        return {"state": (await done(self._jobset(command).wait(timeout))).state}

    async def jobset_cancel(self, command: Fields) -> Fields:
        keep = options(command, "ttl_ms").get("ttl")
        return {"state": (await done(self._jobset(command).cancel(keep=keep))).state}

    async def jobset_results(self, command: Fields) -> Fields:
        results = self._jobset(command).results()
        rows = [row async for row in results] if inspect.isasyncgen(results) else results
        return {"rows": [{"index": -1 if row.index is None else row.index, "state": row.state,
                          "reason": row.reason or "", "result": encode(row.result)}
                         for row in rows]}

    async def jobset_pending(self, command: Fields) -> Fields:
        results = self._jobset(command).results(state="pending")
        rows = [row async for row in results] if inspect.isasyncgen(results) else results
        return {"indexes": [row.index for row in rows]}

    async def jobset_repair(self, command: Fields) -> Fields:
        return {"moved": await done(self.queue(command).redrive(
            ids=[command["message_id"]], data=decode(command["data"])))}

    async def jobset_redrive(self, command: Fields) -> Fields:
        return {"moved": await done(self._jobset(command).redrive())}

    async def jobset_list(self, command: Fields) -> Fields:
        sets = await done(self.client(command).jobsets(
            command["topic"], **options(command, "state")))
        return {"names": [info.name for info in sets]}

    # Schedules and rate limiters

    def _schedule(self, command: Fields) -> Any:
        return self.client(command).schedule(command["name"])

    async def schedule_set(self, command: Fields) -> Fields:
        next_at = await done(self._schedule(command).set(
            command["topic"], decode(command["data"]),
            **options(command, "every_ms", "cron", "timezone")))
        return {"next_at_ms": round(next_at.timestamp() * 1000)}

    async def schedule_pause(self, command: Fields) -> None:
        await done(self._schedule(command).pause())

    async def schedule_resume(self, command: Fields) -> None:
        await done(self._schedule(command).resume())

    async def schedule_run(self, command: Fields) -> None:
        await done(self._schedule(command).run())

    async def schedule_delete(self, command: Fields) -> Fields:
        return {"deleted": await done(self._schedule(command).delete())}

    async def schedule_list(self, command: Fields) -> Fields:
        lines = await done(self.client(command).schedules(command["prefix"]))
        return {"schedules": [{"name": line["name"], "paused": line["paused"]} for line in lines]}

    def _limiter(self, command: Fields) -> Any:
        return self.client(command).limiter(**options(command, "name", "rate", "per_ms", "burst"))

    async def limit_take(self, command: Fields) -> Fields:
        decision = await done(self._limiter(command).take(**options(command, "cost")))
        return {"allowed": decision.allowed, "remaining": decision.remaining,
                "retry_after_ms": round(decision.retry_after * 1000)}

    async def limit_wait(self, command: Fields) -> Fields:
        try:
            await done(self._limiter(command).acquire(**options(command, "cost", "wait_ms")))
        except rukun.RateLimited:
            return {"allowed": False}
        return {"allowed": True}

    # Caches

    def cache(self, command: Fields) -> Any:
        return self.client(command).cache(command["cache"], near=command.get("near", False))

    def memoized(self, command: Fields, function: Callable[..., Any]) -> Callable[[], Any]:
        times = options(command, "ttl_ms", "wait_ms", "stale_ms", "stale_if_error_ms", "timeout_ms",
                        "tags")
        if command.get("on_error"):
            times["on_error"] = lambda error: print("on_error:", error, file=sys.stderr, flush=True)
        key = None if "arguments" in command else lambda: command["key"]
        memoized = self.cache(command).memoize(name="fill", key=key, **times)(function)
        return functools.partial(memoized, *json.loads(command.get("arguments", "[]")))

    async def cache_put(self, command: Fields) -> Fields:
        return {"version": await done(self.cache(command).put(
            command["key"], decode(command["value"]),
            **options(command, "ttl_ms", "if_version", "if_absent", "fence", "tags")))}

    async def cache_get(self, command: Fields) -> Fields:
        entry = await done(self.cache(command).entry(command["key"]))
        if entry is None:
            return {"found": False}
        return {"found": True, "value": encode(entry.value), "version": entry.version,
                "tags": entry.tags}

    async def cache_put_many(self, command: Fields) -> Fields:
        entries = dict(zip(command["keys"], map(decode, command["items"])))
        return {"versions": await done(self.cache(command).put_many(
            entries, **options(command, "ttl_ms", "tags")))}

    async def cache_invalidate_tags(self, command: Fields) -> Fields:
        await done(self.cache(command).invalidate(tags=command.get("tags")))
        return {}

    async def cache_delete(self, command: Fields) -> Fields:
        return {"deleted": await done(self.cache(command).delete(command["key"]))}

    async def cache_add(self, command: Fields) -> Fields:
        return {"value": encode(await done(
            self.cache(command).add(command["key"], decode(command["delta"]))))}
