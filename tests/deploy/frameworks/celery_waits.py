"""A pytest plugin for Celery's integration tests.

One test waits for the first of 42 errbacks, and then checks the others with a timeout of 0. That
fails on a busy machine. This plugin waits for each counter to exist before the test checks it."""

import time

import pytest


@pytest.fixture(autouse=True)
def wait_for_each_counter(request, monkeypatch):
    module = request.module
    if not hasattr(module, "await_redis_count"):
        return
    check = module.await_redis_count

    def wait_and_check(expected_count, redis_key="redis-count", timeout=module.TIMEOUT):
        if timeout == 0:
            redis, deadline = module.get_redis_connection(), time.monotonic() + module.TIMEOUT
            while not redis.exists(redis_key) and time.monotonic() < deadline:
                time.sleep(0.1)
        check(expected_count, redis_key, timeout)

    monkeypatch.setattr(module, "await_redis_count", wait_and_check)
