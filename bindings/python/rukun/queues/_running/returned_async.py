"""Finishes the work that an async handler has returned or left behind. See `returned`."""

from __future__ import annotations

import asyncio
import concurrent.futures
import types
from collections.abc import Callable
from typing import Any

from ..._connection.calls import awaited, off_loop
from .._attempts import settlements
from .._attempts.base_job import BaseJob
from .returned import (CONTAINERS, Items, drain, is_async, is_pool_result, is_unfinished, parts,
                       rebuilt)


async def run_handler(job: BaseJob, handle: Callable[[Any], Any]) -> Any:
    """Runs a handler, the work that it returns, and its calls that settle the job."""
    attempt = job._attempt
    try:
        result = await awaited(handle(job))
        if result is not None:
            result = await finish(result, job.check)
    except Exception:
        await settlements.finish(attempt, has_failed=True)
        raise
    if attempt.settlements:
        await settlements.finish(attempt)
    return result


async def finish(value: Any, check: Callable[[], object]) -> Any:
    """Like `returned.finish`. An iterator can block, so it runs outside the event loop."""
    async def finished(value: Any) -> Any:
        if not is_unfinished(value):
            return value
        if isinstance(value, CONTAINERS):
            results = await asyncio.gather(*map(finished, parts(value)), return_exceptions=True)
            for failure in results:
                if isinstance(failure, BaseException) and not any(
                        failure is part for part in parts(value)):
                    raise failure
            return rebuilt(value, results)
        if isinstance(value, types.AsyncGeneratorType):
            items = Items()
            async for item in value:
                check()
                items.add(item)
            return await finished(items)
        if isinstance(value, concurrent.futures.Future):
            value = asyncio.wrap_future(value)
        elif is_pool_result(type(value)):
            value = off_loop(value.get)
        elif not is_async(type(value)):
            iterator = value
            value = off_loop(lambda: drain(iterator, check_in_thread))
        return await finished(await value)

    def check_in_thread() -> None:
        if has_ended:
            raise concurrent.futures.CancelledError
        check()

    has_ended = False
    try:
        return await finished(value)
    finally:
        has_ended = True
