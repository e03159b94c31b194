"""Sends the requests that settle a job, with asyncio. `sending` has the same steps."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Any

from ... import _rukun, errors
from ..._base import values
from ..._connection import paging
from ..._connection.calls import Calls, until_over
from .._jobsets import retention
from . import requests, results
from .attempt import Request
from .base_job import BaseJob
from .sending import join_batch, progress_pauses
from .settling import Settler, SpaceWait

#: As in rukun_queue_return: the deadline of queue.return.
_RETURN_MS = 2000
#: Tasks that are cancelled together notice it within this time. A job that is requeued earlier
#: would go to a task that is cancelled as well, and lose a delivery each time.
_TOGETHER_SECONDS = 0.01


async def together() -> None:
    await until_over(asyncio.ensure_future(asyncio.sleep(_TOGETHER_SECONDS)))


async def settle(calls: Calls, job: BaseJob, request: Request, wait: SpaceWait | None = None, *,
                 is_cancellable: bool = False) -> None:
    """is_cancellable: outside a worker, cancelling the task cancels the request."""
    def send_alone() -> Awaitable[None]:
        return send(calls, job, request, wait, is_cancellable)

    attempt = job._attempt
    with attempt.settling(request):
        for pause in progress_pauses(job):
            await asyncio.sleep(pause)
        if (joined := join_batch(job, request)) is None:
            await send_alone()
        elif joined[1]:
            await _lead(calls, job, joined[0], send_alone)
        elif job.id not in await asyncio.wrap_future(joined[0].confirmed):
            await send_alone()
    if attempt.sets.has_waited and request.outcome == "done":
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(paging.run_async(attempt.sets.release(), calls.call),
                                   retention.RELEASE_SECONDS)


async def _lead(calls: Calls, job: BaseJob, batch: results.Batch,
                send_alone: Callable[[], Awaitable[None]]) -> None:
    assert job._attempt.settler is not None
    acks, response = job._attempt.settler.result_acks, None
    try:
        if batch.previous is not None:
            await asyncio.wait([asyncio.wrap_future(batch.previous)], timeout=results.HOLD_SECONDS)
        if not acks.close(batch):
            return await send_alone()
        # The other members need the response even if this task is cancelled.
        call = asyncio.ensure_future(calls.call("queue.ack", **batch.fields))
        try:
            await asyncio.wait([call])
        finally:
            await until_over(call)
            with contextlib.suppress(errors.Error):
                response = call.result()
    finally:
        acks.end(batch, response)
    if job.id not in batch.confirmed.result():
        await send_alone()


async def send(calls: Calls, job: BaseJob, request: Request, wait: SpaceWait | None = None,
               is_cancellable: bool = False) -> None:
    """Does not change the attempt. In a worker, the request outlasts an outage."""
    function, arguments = request.function, request.arguments
    if function == "queue_reject":
        fields = values.options(id=job.id, dead=True, reason=arguments[1])
        function, arguments = "call", ("queue.nack", values.to_json(fields))
    start, arguments = getattr(_rukun, f"{function}_start"), (await calls.handle(), *arguments)
    if (settler := job._attempt.settler) is not None:
        await _send_in_worker(calls, settler, start, arguments, wait)
    elif is_cancellable:
        await calls.run(start, *arguments)
    else:
        await calls.finish(start, *arguments)


async def _send_in_worker(calls: Calls, settler: Settler, start: Callable[..., int],
                          arguments: tuple[Any, ...], wait: SpaceWait | None) -> None:
    """After a cancellation, a request in flight continues for one more deadline."""
    loop = asyncio.get_running_loop()
    ended = calls.ended(loop)
    numbers: list[int] = []  # holds that of the call until it ends
    has_given_up = False

    def give_up() -> None:
        nonlocal has_given_up
        has_given_up = True
        for number in numbers:
            _rukun.pending_cancel(number)

    async def call(retry: int) -> None:
        number = ended.start(retry, start, arguments)
        numbers.append(number)
        future = ended.futures[number] = loop.create_future()
        ended.observers[number] = lambda _: numbers.clear()
        try:
            await future
        except asyncio.CancelledError:
            timer = loop.call_later(settler.deadline, give_up)
            await ended.over(number, future)
            timer.cancel()
            raise

    with settler.pending(lambda: loop.call_soon_threadsafe(give_up)):
        if wait is None:
            return await call(settler.retry)
        while not has_given_up:
            try:
                return await call(_rukun.RETRY_UNTIL_FULL)
            except errors.Error as error:
                pause = wait.pause_after(error)
            await asyncio.sleep(pause)
            if calls.client._is_closed:
                raise errors.make(_rukun.ECLOSED, "client is closed")
        raise errors.make(_rukun.ECANCELLED, "the worker stopped before the follow-ups fit")


def _return_start(handle: Any, id: str, completions: Any) -> int:
    before = _rukun.deadline_use(_RETURN_MS)
    try:
        return int(_rukun.call_start(handle, "queue.return", values.to_json({"id": id}),
                                     completions))
    finally:
        _rukun.deadline_use(before)


def release(calls: Calls, job: BaseJob, request: Request) -> asyncio.Future[None]:
    """It has its own task, so that it continues if the caller is cancelled."""
    async def run() -> None:
        with job._attempt.releasing(request):
            await calls.run(_return_start, await calls.handle(), job.id)
    return asyncio.ensure_future(run())


async def requeue(calls: Calls, job: BaseJob) -> None:
    await until_over(task := release(calls, job, requests.release(job)))
    with requests.requeueing(job):
        task.result()


async def give_back(calls: Calls, jobs: list[Any]) -> None:
    """Requeues jobs that the application has not seen."""
    if left := [job for job in jobs if job._attempt.is_left_to_loop]:
        await together()
    for job in left:
        await requeue(calls, job)


async def exit_block(calls: Calls, job: BaseJob, error: BaseException | None) -> None:
    """Settles the job at the end of an `async with` block."""
    if (request := requests.snooze_at_exit(job, error)) is not None:
        with requests.snoozing(job):
            await settle(calls, job, request)
    if (request := requests.at_exit(job, error)) is None:
        return
    if request.outcome == "done":
        await settle(calls, job, request)
    elif request.outcome == "released":
        if isinstance(error, asyncio.CancelledError):
            await together()
        await requeue(calls, job)
    else:
        with requests.requeueing(job):
            await settle(calls, job, request)
