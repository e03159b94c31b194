"""Calls that only Python or Lua have work with the roles that sufficed in the releases.

tests/sdk/conformance/test_roles.py has the calls of all SDKs. Never add a rule to these roles."""

import asyncio
import pathlib
import sqlite3
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

import pytest
import rukun
import rukun.aio
import rukun.outbox
import rukun.worker
from harness.roles import Roles
from harness.rukun_cluster import Cluster
from test_lua_layer import ENVIRONMENT as LUA_ENVIRONMENT


@pytest.fixture(scope="module")
def roles() -> Iterator[Roles]:
    with Cluster(1) as cluster, Roles(cluster.wait_ready().nodes[0].rpc) as made:
        yield made


def test_memoize(roles: Roles) -> None:
    runs = [2, 1]

    def price() -> int:
        return runs.pop()
    price.__qualname__ = "<locals>.price"
    prefix = f"memo/{__name__}.<locals>.price#"
    with roles.client(f"cache.get {prefix}", f"cache.put {prefix}") as client:
        memoized = client.cache("memo").memoize(600)(price)
        assert memoized() == memoized() == 1


def test_forget(roles: Roles) -> None:
    assert roles.admin.cache("forget").memoize(600, name="f")(lambda a=1: a)() == 1
    with roles.client("cache.delete forget/f/") as client:
        assert client.cache("forget").memoize(600, name="f")(lambda a=1: a).forget()


def test_outbox_relay(roles: Roles, tmp_path: pathlib.Path) -> None:
    outbox = rukun.outbox.Outbox()
    with sqlite3.connect(tmp_path / "db") as database:
        outbox.create_table(database)
        outbox.enqueue(database, "outbox", 1)
    with roles.client("queue.publish outbox") as client:
        assert outbox.relay(f"sqlite:///{tmp_path}/db", client, once=True) == 1


def test_worker(roles: Roles) -> None:
    stop = threading.Event()
    roles.admin.queue("work").publish(1)
    with roles.client("queue.consume work", "queue.ack work") as client:
        app = rukun.worker.Worker(client)
        app.handler("work")(lambda job: stop.set())
        assert app.run(stop=stop)
    assert roles.admin.queue("work").stats()["acked"] == 1


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("rules", ["", "info", "extend"])
def test_consume_without_queue_info_or_extend(roles: Roles, rules: str, is_async: bool) -> None:
    """A job that cannot be extended keeps the topic's visibility timeout."""
    topic = f"loop-{rules}-{is_async}"
    roles.admin.queue(topic).configure(visibility_ms=3_600_000)
    roles.admin.queue(topic).publish(1)

    async def consume(client: rukun.Client) -> list[Any]:
        return [await job.ack() or job
                async for job in rukun.aio.Client(client).queue(topic).consume(wait=0)]

    with roles.client(*(f"queue.{name} {topic}" for name in f"consume ack {rules}".split())) as own:
        (job,) = asyncio.run(consume(own)) if is_async else [
            job.ack() or job for job in own.queue(topic).consume(wait=0)]
    assert (job._keepalive is not None) == bool(rules)
    assert roles.admin.queue(topic).stats()["acked"] == 1


@pytest.mark.parametrize("may_extend", [False, True])
def test_lua_run_without_queue_info(roles: Roles, may_extend: bool) -> None:
    """A job that cannot be extended keeps the topic's visibility timeout, as in bb09a4f."""
    topic = f"lua-{may_extend}"
    roles.admin.queue(topic).configure(visibility_ms=3_600_000)
    roles.admin.queue(topic).publish(1)
    token = roles.token(*(f"queue.{operation} {topic}" for operation in
                          ["consume", "ack", *["extend"] * may_extend]))
    printed = subprocess.check_output(["lua5.4", "-", roles.address, token, topic], text=True,
                                      env=LUA_ENVIRONMENT, timeout=60, input="""
        local core, address, token, topic = require "rukun.calls", ...
        local consume = core.queue_consume
        function core.queue_consume(client, name, options)
            print(options.visibility_ms, options.keepalive or false)
            return consume(client, name, options)
        end
        assert(require("rukun").connect({ endpoints = address, token = token }):queue(topic)
            :run(function() return false end))
        """)
    assert printed.split() == (["30000", "true"] if may_extend else ["nil", "false"])
    assert roles.admin.queue(topic).stats()["acked"] == 1
