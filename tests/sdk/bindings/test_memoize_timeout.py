"""The option `timeout` of an asyncio cache's `memoize`."""

import asyncio
import contextlib

import pytest
from test_python_memoize import endpoint, in_loop, name  # noqa: F401


def test_it_cancels_the_function_in_its_task_and_frees_the_key(endpoint, name):  # noqa: F811
    async def test(client):
        tasks = []

        @client.cache(name).memoize(ttl=600, wait=None, timeout=0.05, name="f")
        async def hangs_once():
            tasks.append(asyncio.current_task())
            if len(tasks) == 1:
                await asyncio.Event().wait()
            return "new"

        with pytest.raises(asyncio.TimeoutError, match="timeout of 0.05 s"):
            await hangs_once()
        assert await hangs_once() == "new"
        assert tasks == [asyncio.current_task()] * 2
        assert asyncio.current_task().cancelling() == 0
    in_loop(endpoint, test)


def test_the_old_value_covers_for_it(endpoint, name):  # noqa: F811
    async def test(client):
        values, errors = ["old"], []

        @client.cache(name).memoize(ttl=0.01, stale_if_error=600, timeout=0.05, name="f",
                                    on_error=errors.append)
        async def hangs_later():
            return values.pop() if values else await asyncio.Event().wait()

        while not errors:
            assert await hangs_later() == "old"
        assert isinstance(errors[0], asyncio.TimeoutError)
    in_loop(endpoint, test)


def test_a_partial_result_is_not_cached(endpoint, name):  # noqa: F811
    async def test(client):
        @client.cache(name).memoize(ttl=600, timeout=0.01, name="f")
        async def gives_up():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            return "partial"

        for _ in range(2):
            with pytest.raises(asyncio.TimeoutError):
                await gives_up()
        assert asyncio.current_task().cancelling() == 0
    in_loop(endpoint, test)


def test_a_cancelled_caller_stays_cancelled(endpoint, name):  # noqa: F811
    async def test(client):
        @client.cache(name).memoize(ttl=600, timeout=0.01, name="f")
        async def is_cancelled_twice():
            try:
                await asyncio.Event().wait()
            finally:
                asyncio.current_task().cancel()

        caller = asyncio.ensure_future(is_cancelled_twice())
        await asyncio.wait([caller])
        assert caller.cancelled()
        with pytest.raises(ValueError, match="timeout: must be greater than 0"):
            client.cache(name).memoize(ttl=1, timeout=0)
    in_loop(endpoint, test)
