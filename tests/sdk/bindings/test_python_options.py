"""Each option of the Python SDK, given zero, empty, None or a wrong type, has an effect or fails.

The options come from the signatures of the public classes, so a new one is covered at once. See
harness/option_oracle.py."""

import asyncio
import functools
import inspect
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import rukun
import rukun.aio
import rukun.worker
from fake_node import FakeNode, delivery
from harness.option_oracle import UNSET, Option, Outcome, check

EXCEPTIONS = {
    "zero is no delay, and an empty value adds nothing": """
        *(lock_delay)=zero *(min_hold)=zero *(deliver_at)=zero *(headers)=empty* *(publish)=empty*
        *(reason)=empty *.locks(shared)=empty-list Cache.put*(tags)=empty-list
        Cache.fill(tags)=empty-list Cache.memoize(tags)=empty-list
    """,
    "a true value asks for the default": "*.consume(keepalive)=wrong-type",
    "None means the default": """
        *(priority)=null *.take(max)=null *.acquire(wait)=null
    """,
    "a listing without a prefix changes nothing": "*s(prefix)=*",
    "it acts in the client, in a situation that this call does not reach": """
        Cache.get(default)=* Limiter.acquire(wait)=zero Queue.updates(timeout)=zero
        *(vacancies)=wrong-type *.submit(verify)=* *.submit(key_by_data)=*
    """,
}
BLOCKING_EXCEPTIONS = {
    "an empty string overrides the environment variable": """
        Client.new(ca)=empty Client.new(cert)=empty Client.new(key)=empty Client.new(token)=empty
        Client.new(cluster)=empty
    """,
    "it acts only with several nodes, or at a shutdown with running jobs": """
        Client.new(forward)=* Worker.new(shutdown_timeout)=zero Worker.new(shutdown_timeout)=null
    """,
    "the first response has a leader": "Election.observe(wait)=zero",
    "it acts on cache reads": "Client.new(stale_reads)=wrong-type",
    "the first call connects": "Client.new(connect)=*",
}
ASYNCIO_EXCEPTIONS = {
    "it acts when a lock or job is lost": "*(cancel_on_lost)=* *(cancel_with_job)=*",
}

#: How to get an instance of each class.
HANDLES: dict[str, Callable[[Any], Any]] = {
    "Client": lambda client: client,
    "Cache": lambda client: client.cache("c"),
    "Queue": lambda client: client.queue("t"),
    "Selection": lambda client: client.queue("t").group("g"),
    "Tenant": lambda client: client.queue("t").tenant("a"),
    "Queues": lambda client: client.queues("t", "u"),
    "Job": lambda client: client.queue("t").take(),
    "JobSet": lambda client: client.queue("t").jobset("s"),
    "Lock": lambda client: client.lock("l", shared=True, lease=60, owner="o"),
    "Election": lambda client: client.election("e"),
    "Leadership": lambda client: client.election("e").campaign("v"),
    "Limiter": lambda client: client.limiter("r", 5),
    "Schedule": lambda client: client.schedule("s"),
}
#: The value of a required parameter by its name. Any other gets a text.
REQUIRED = {"ttl": 60, "limit": 2, "rate": 5, "visibility": 30, "delay": 5, "lease": 60,
            "entries": {"k": 1}, "keys": ["k"], "jobs": [1], "function": lambda: 1,
            "handle": lambda job: None}
#: Arguments that a method needs in order to succeed, or that an option needs to have a meaning.
COMPANIONS: dict[str, dict[str, Any]] = {
    "publish_many": {"data": [1]}, "set": {"cron": "* * * * *"},
    "unique_until": {"unique": "u"}, "fence_name": {"fence": 7}, "lock": {"owner": "o"},
    "replace": {"unique": "u"}, "delay_max": {"unique": "u", "replace": True},
    "set_plan": {"in_flight_max": 2, "rate_max": 5},
    "semaphore": {"owner": "o"}, "locks": {"owner": "o"}}
#: Methods whose **options are those of another function, in addition to their own.
FORWARDED = {"publish_detailed": rukun.Queue.publish, "lock": rukun.Client.lock,
             "semaphore": rukun.Client.semaphore, "locks": rukun.Client.locks}

#: Notifications that can arrive during a later call.
LATE = ("close", "cancel", "session.close")
SET = {"topic": "t", "name": "s", "state": "complete", "total": 1, "done": 1, "dead": 0,
       "pending": 0, "removed": 0, "created": True, "incarnation": 1}
ANSWERS: dict[str, Any] = {
    "lock.acquire": {"granted": True, "fence": 7, "lease_ms": 60_000},
    "lock.info": {"holders": [{"owner": "a=v", "fence": 7}], "waiters": [], "fence": 7},
    "queue.publish": {"id": "m1", "ids": ["m1"]},
    "queue.consume": {"messages": [delivery(1) | {"topic": "t"}]},
    "queue.job": {"id": "m1", "topic": "t", "state": "done", "attempts": 1, "failures": 0},
    "queue.info": {"dead": 1, "visibility_ms": 60_000},
    "cache.get": {"found": False},
    "cache.add": {"value": 1, "version": 1},
    "limit.take": {"allowed": True, "remaining": 1, "retry_after_ms": 0},
    "jobset.open": SET | {"state": "open", "total": 0, "done": 0},
    "jobset.results": {"results": [], "rows": []},
}
ANY_ANSWER = SET | {"ok": True, "version": 1, "deleted": True, "touched": True, "count": 1,
                    "lease_ms": 60_000, "fence": 7, "ids": ["m1"]} | dict.fromkeys(
    "messages tenants jobsets schedules quotas subscriptions".split(), [])


class Answers(dict[str, Any]):
    """Responds to every operation."""

    def __contains__(self, operation: object) -> bool:
        return operation != "events"

    def __missing__(self, operation: str) -> Any:
        return ANY_ANSWER


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def use(result: Any) -> None:
    """Many options take effect only when the method's result is used."""
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        first = await anext(result, None) if inspect.isasyncgen(result) else next(result, None)
        await use(first)
        await done(result.aclose() if inspect.isasyncgen(result) else result.close())
    elif inspect.isfunction(result):  # memoize
        await done(result(lambda: 1)())
    elif isinstance(result, list):
        for item in result:
            await use(item)
    elif (kind := type(result).__name__) in ("Lock", "Leadership"):
        await done((result if result.state == "safe" else await done(result.acquire())).release())
    elif kind in USES:
        await use(await done(USES[kind](result)))


USES: dict[str, Callable[[Any], Any]] = {
    "Cache": lambda cache: cache.get("k"), "NearCache": lambda cache: cache.near_stats(),
    "Queues": lambda queues: queues.take(), "Limiter": lambda limiter: limiter.take(),
    "Job": lambda job: job.ack(), "Client": lambda client: client.close()}


def parameters_of(method: Any) -> dict[str, inspect.Parameter]:
    found = dict(inspect.signature(method).parameters)
    if any(one.kind is one.VAR_KEYWORD for one in found.values()) and method.__name__ in FORWARDED:
        found = dict(inspect.signature(FORWARDED[method.__name__]).parameters) | found
    return {name: one for name, one in found.items()
            if one.kind not in (one.VAR_KEYWORD, one.VAR_POSITIONAL)
            and name != "self" and not name.startswith("_")}


def values_for(parameter: inspect.Parameter) -> dict[str, Any]:
    """A value that is the default is no mistake."""
    values = {"zero": 0, "empty": "", "empty-list": [], "null": None, "wrong-type": object()}
    if type(parameter.default) is bool:  # A flag follows Python's truth.
        return {label: value for label, value in values.items() if bool(value) != parameter.default}
    return {label: value for label, value in values.items()
            if repr(value) != repr(parameter.default)}


class Caller:
    """Makes one call at a time with one flavor of the SDK."""

    def __init__(self, node: FakeNode, module: Any, loop: asyncio.AbstractEventLoop):
        self._node, self._module, self._loop = node, module, loop
        self._blocking = rukun.Client(node.address, session_ttl=3600)
        self._client = self._blocking if module is rukun else rukun.aio.Client(self._blocking)
        self._blocking.lock("opens the session").acquire().release()
        node.calls.clear()

    def close(self) -> None:
        self._loop.run_until_complete(done(self._client.close()))

    def options(self) -> Iterator[Option]:
        for title, method in self._methods():
            parameters = parameters_of(method)
            required = {name: REQUIRED.get(name, "x") for name, one in parameters.items()
                        if one.default is one.empty}
            for name in sorted(parameters.keys() - required.keys()):
                short = title.partition(".")[2]
                given = required | COMPANIONS.get(name, {}) | COMPANIONS.get(short, {})
                yield Option(f"{title}({name})", values_for(parameters[name]),
                             functools.partial(self._run, title, given, name))

    def _methods(self) -> Iterator[tuple[str, Any]]:
        classes = {name: kind for name in self._module.__all__
                   if inspect.isclass(kind := getattr(self._module, name))}
        assert {name for name, kind in classes.items() if name not in HANDLES and any(
            one.default is not one.empty for _, method in public_methods(kind)
            for one in parameters_of(method).values())} <= {
                "NearCache", "TypedSerializer", "Ticket", "AsyncTicket"}
        for name in HANDLES:
            yield from ((f"{name}.{short}", method)
                        for short, method in public_methods(classes[name]))
        yield "Message.new", rukun.Message
        if self._module is rukun:
            yield "Client.new", rukun.Client
            yield "Worker.new", rukun.worker.Worker
            yield "Worker.handler", rukun.worker.Worker.handler
            yield "Worker.run", rukun.worker.Worker.run

    def _run(self, title: str, given: dict[str, Any], name: str, value: Any) -> Outcome:
        arguments = given if value is UNSET else given | {name: value}
        error = None
        try:
            self._loop.run_until_complete(asyncio.wait_for(
                self._call(title, name, arguments), 60))
        except (TypeError, ValueError, rukun.Error) as failure:
            error = repr(failure)
        self._blocking.call("cluster.info")  # flushes the requests that nobody waits for
        requests, self._node.calls = self._node.calls, []
        return Outcome.of((stable(it) for it in requests if it[0] not in LATE), error)

    async def _call(self, title: str, option: str, arguments: dict[str, Any]) -> None:
        kind, method = title.split(".")
        if title == "Client.new" and option == "endpoints":  # It must not reach a default address.
            rukun.Client(**arguments, connect=False)
        elif title == "Client.new":
            with rukun.Client(self._node.address, **arguments) as client:
                client.lock("l", owner="o").acquire().release()
        elif kind == "Worker":
            self._run_worker(method, arguments)
        elif kind == "Message":
            (job,) = await done(self._client.queue("t").take())
            await done(job.ack(publish=rukun.Message(**arguments)))
        else:
            await self._call_method(kind, method, arguments)

    async def _call_method(self, kind: str, method: str, arguments: dict[str, Any]) -> None:
        handle = await done(HANDLES[kind](self._client))
        handle = handle[0] if kind == "Job" else handle
        if kind == "Lock" and method != "acquire":
            await done(handle.acquire())
        if kind == "Leadership" and method == "acquire":
            await done(handle.release())
        if method == "run" and kind != "Schedule":
            stop = threading.Event() if self._module is rukun else asyncio.Event()
            stop.set()
            arguments = {"stop": stop} | arguments
        names = ["a", "b"] if method in ("locks", "queues") else []
        try:
            result = await done(getattr(handle, method)(*names, **arguments))
            await use(None if result is handle else result)
        finally:
            if kind in ("Lock", "Leadership") and handle.state == "safe":
                await done(handle.release())

    def _run_worker(self, method: str, arguments: dict[str, Any]) -> None:
        """Stops the worker at its first poll, after it has declared its topic."""
        stop = threading.Event()
        given = {"new": {"client": self._blocking}, "handler": {"topic": "t"},
                 "run": {"stop": stop}}
        given[method] |= arguments
        app = rukun.worker.Worker(**given["new"])
        app.handler(**given["handler"])(print)
        self._node.answers["queue.consume"] = lambda _: stop.set() or {"messages": []}
        try:
            app.run(**given["run"])
        finally:
            self._node.answers["queue.consume"] = ANSWERS["queue.consume"]
        self._blocking.call("cluster.info")
        calls = self._node.calls  # Its later polls race with the stop.
        del calls[[operation for operation, _ in calls].index("queue.consume") + 1:]


def public_methods(kind: type) -> list[tuple[str, Any]]:
    return [(name, method) for name, method in inspect.getmembers(kind, inspect.isfunction)
            if not name.startswith("_")]


def stable(request: tuple[str, dict[str, Any]]) -> tuple[str, dict[str, Any]]:
    """Removes what the client generates: the start of an owner, and a remaining time."""
    operation, fields = request[0], dict(request[1])
    if "=" in fields.get("owner", ""):
        fields["owner"] = fields["owner"].partition("=")[2]
    if "wait_ms" in fields:
        fields["wait_ms"] = fields["wait_ms"] > 0
    return operation, fields


@pytest.mark.parametrize("module, exceptions", [
    (rukun, BLOCKING_EXCEPTIONS), (rukun.aio, ASYNCIO_EXCEPTIONS)], ids=["blocking", "asyncio"])
def test_no_option_is_ignored(node: FakeNode, module: Any, exceptions: dict[str, str],
                              monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RUKUN_ENDPOINTS", node.address)
    node.answers = Answers(node.answers | ANSWERS | {
        "session.open": {"session": "s1", "ttl_ms": 3_600_000}})
    loop = asyncio.new_event_loop()
    caller = Caller(node, module, loop)
    try:
        check(caller.options(), EXCEPTIONS | exceptions)
    finally:
        caller.close()
        loop.close()


def test_a_string_is_no_flag_and_none_is_no_cache(node: FakeNode) -> None:
    with pytest.raises(TypeError, match="stale_reads: expected bool"):
        rukun.Client(node.address, stale_reads="false")
    with rukun.Client(node.address) as client:
        with pytest.raises(TypeError, match="shared: expected bool"):
            client.lock("a", shared="false").acquire()
        with pytest.raises(TypeError, match="name: expected str"):
            client.cache(None)
