"""The option oracle (harness/option_oracle.py) for C, Go, Lua, OpenResty and TypeScript.

A program in each language finds the options in the SDK's own declarations, and makes one call for
each value. After each call, it writes the cache key "mark" with the option, the value's label and
the error. That divides the requests which the node has received. The label "unset" comes twice.

options/lua_keys.lua is the oracle for the keys of cached functions in Lua and OpenResty."""

import collections
import fnmatch
import functools
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import types
from collections.abc import Iterator
from typing import Any

import pytest
from fake_node import FakeNode, Problem
from harness.authority import Authority
from harness.option_oracle import UNSET, Option, Outcome, check
from harness.paths import BUILD, ROOT
from options import c_program
from test_lua_layer import ENVIRONMENT
from test_python_options import ANSWERS, LATE, Answers, stable
from test_resty import Nginx

PROGRAMS = pathlib.Path(__file__).resolve().parent / "options"
#: With these values, a node behaves as if the field were absent.
DEFAULTS = {"ttl_ms": 0, "soft_ttl_ms": 0, "fence": 0, "max_hold_ms": 0}

NO_DELAY = "zero is no delay or the default priority, and an empty value adds nothing"
OVERRIDES = "an empty string overrides the environment variable"
UNREACHED = "it acts in the client or the handshake, in a situation that this call does not reach"

C_EXCEPTIONS = {
    "an entry can have no tags": "*(tags)=empty",
    "it is no option": "options(reserved)=*",
    "-1 is RUKUN_UNCHANGED, or no limit": """
        topic_opts(*)=negative redrive_opts(limit)=negative near_opts(bytes_max)=negative
    """,
    OVERRIDES: "options(ca)=empty options(cert)=empty options(key)=empty options(token)=empty "
               "options(cluster)=empty",
    "one topic has no order, and an owner replaces the holder": "*(order)=* lock_opts(holder)=*",
    UNREACHED: """
        l*_opts(wait_ms)=* near_opts(stale_ms)=set submit_opts(key_by_data)=* submit_opts(verify)=*
        run_opts(timeout_ms)=*
        options(deadline_ms)=set options(lazy)=* options(must_connect)=*
        options(stale_reads)=* options(unconverted_cache_values)=* options(values)=set
    """,
}
GO_EXCEPTIONS = {
    NO_DELAY: "DeadlockPriority()=zero LockDelay()=zero MinHold()=zero TakeOptions(Wait)=negative",
    OVERRIDES: "WithCA()=zero WithClientCert()=zero WithCluster()=zero WithToken()=zero",
    "a nil function is none": """
        WithCallHook()=zero WithHeaderInjector()=zero WithStateCallback()=zero WithTokenFunc()=zero
    """,
    "a wait or a delay can be the remainder of a longer time": """
        *(Wait)=bare-number Wait()=bare-number *(IdleTimeout)=bare-number *(Delay)=bare-number
    """,
    UNREACHED: """
        *(*Timeout)=set *(ShutdownTimeout)=negative ConsumeOptions(Keepalive)=set Wait()=set
        *(KeyByData)=set *(SkipVerify)=set *(MaxHungHandlers)=set WithDeadline()=set
        WithLazyConnect()=set WithStaleReads()=set WithToken()=set
    """,
}
LUA_EXCEPTIONS = {
    "an empty list adds nothing, and a wait of 0 is the default": """
        ack(publish)=empty-table *take(wait)=zero memoize(stale*)=zero connect(cluster)=empty
        *(tags)=empty-table
    """,
}
LIBRUKUN_LUA_EXCEPTIONS = {
    NO_DELAY: """
        *(delay)=zero *(deliver_at)=zero *(priority)=zero *(headers)=empty-table add(initial)=zero
        lock(lock_delay)=zero lock(min_hold)=zero
    """,
    OVERRIDES: "connect(ca)=empty connect(cert)=empty connect(key)=empty connect(token)=empty",
    "a true value asks for the default": """
        connect(forward)=* consume(keepalive)=* submit(verify)=* publish_many(atomic)=*
    """,
    "an empty list has no middleware": "run(around)=empty-table",
    UNREACHED: "connect(lazy)=* connect(stale_reads)=* submit(key_by_data)=*",
}
RESTY_EXCEPTIONS = {
    "any value can stand for null": "connect(null)=*",
    UNREACHED: "connect(idle)=zero connect(server_name)=* connect(token)=empty",
}
TYPESCRIPT_EXCEPTIONS = {
    "the option is absent, unless it is one of TYPESCRIPT_CONDITIONS": "*=undefined *=null",
    NO_DELAY: """
        *(minHoldMs)=zero *(lockDelayMs)=zero *(stale*Ms)=zero Queue.take(waitMs)=zero
        Job.nack(reason)=empty
    """,
    OVERRIDES: """
        connect(ca)=empty connect(cert)=empty connect(cluster)=empty connect(key)=empty
        connect(token*)=empty
    """,
    "an empty prefix matches every name": "Client.*(prefix)=empty",
    "an owner replaces the holder": "Client.lock(holder)=*",
    UNREACHED: "*.observe(waitMs)=zero *.acquire(waitMs)=zero *(shutdownTimeoutMs)=zero",
}
#: Conditions, filters and selectors, which must fail if they are undefined or null.
TYPESCRIPT_CONDITIONS = """
    *(ifVersion) *(ifAbsent) *(fence) *(prefix) *(filter) *(state) *(search) *(dead) *.redrive(id)
    *.invalidate(tags)
""".split()


def consume(fields: dict[str, Any]) -> Any:
    """The topic "closed" ends a worker or a loop at its first poll."""
    if "closed" in fields.get("topics", [fields.get("topic")]):
        raise Problem("forbidden", 403)
    return ANSWERS["queue.consume"]


@pytest.fixture(autouse=True)
def answers(node: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RUKUN_ENDPOINTS", node.address)
    node.answers = Answers(node.answers | ANSWERS | {
        "session.open": {"session": "s1", "ttl_ms": 3_600_000}, "queue.consume": consume,
        "queue.publish": lambda fields: {
            "id": "m1", "ids": ["m1"] * len(fields.get("messages", [1]))},
        "jobset.open": ANSWERS["jobset.open"] | {"added": 0},
        "queue.info": ANSWERS["queue.info"] | {"dead": 5, "ready": 0, "delayed": 0},
        "lock.acquire": ANSWERS["lock.acquire"] | {"lease_ms": 3_600_000}})


def effective(operation: str, fields: dict[str, Any]) -> tuple[str, dict[str, Any]]:
    is_setting = operation.endswith(".configure")
    kept = {name: value for name, value in fields.items()
            if value is not None and (is_setting or DEFAULTS.get(name, UNSET) != value)}
    try:
        return stable((operation, kept))
    except TypeError:  # A field has the wrong type, which a node rejects.
        return operation, kept


def recorded(node: FakeNode) -> dict[str, dict[str, list[Outcome]]]:
    """The outcomes by option and label."""
    outcomes: dict[str, dict[str, list[Outcome]]] = {}
    requests = []
    for operation, fields in node.calls:
        if operation == "cache.put" and fields.get("key") == "mark":
            name, label, error = fields["value"].split("\t", 2)
            outcomes.setdefault(name, collections.defaultdict(list))[label].append(
                Outcome.of(requests, error or None))
            requests = []
        elif operation not in LATE and operation not in ("queue.info", "lock.cancel"):
            requests.append(effective(operation, fields))  # An SDK may cache queue.info.
    outcomes.pop("", None)
    return outcomes


def check_recorded(node: FakeNode, exceptions: dict[str, str]) -> set[str]:
    """Returns the names of the options. A bare number always changes the request, in the wrong
    unit, so it counts as ignored unless it fails."""
    def run(by_label: dict[str, list[Outcome]], label: Any) -> Outcome:
        if label is UNSET:
            by_label["unset"].reverse()
            return by_label["unset"][0]
        outcome, = by_label[label]
        return by_label["unset"][0] if label == "bare-number" and not outcome.error else outcome
    outcomes = recorded(node)
    check((Option(name, {label: label for label in sorted(by_label) if label != "unset"},
                  functools.partial(run, by_label)) for name, by_label in sorted(outcomes.items())),
          exceptions)
    return set(outcomes)


def run_program(*command: Any, **options: Any) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, **options)
    assert done.stdout.endswith("done\n"), done.stdout + done.stderr


def found_in(pattern: str, directory: str, files: str) -> list[str]:
    return [found for path in sorted((ROOT / directory).glob(files))
            if not path.name.endswith("_test.go") and "generated" not in path.parts
            for found in re.findall(pattern, path.read_text(), re.MULTILINE | re.DOTALL)]


def parameters(names: set[str]) -> set[str]:
    return {name.partition("(")[2][:-1] for name in names}


def test_c(node: FakeNode, tmp_path: pathlib.Path) -> None:
    headers, libraries = ROOT / "clients/c/include", BUILD / "clients/c"
    subprocess.run(["gcc", "-x", "c", "-", "-o", tmp_path / "options", "-I", headers,
                    "-L", libraries, "-lrukun"], input=c_program.source(headers), text=True,
                   check=True)
    run_program(tmp_path / "options", env=os.environ | {"LD_LIBRARY_PATH": str(libraries)})
    check_recorded(node, C_EXCEPTIONS)


def test_go(node: FakeNode, tmp_path: pathlib.Path) -> None:
    subprocess.run(["go", "build", "-buildvcs=false", "-o", tmp_path / "options"],
                   cwd=PROGRAMS / "go", check=True)
    run_program(tmp_path / "options", node.address)
    tried = {name.partition("(")[0] for name in check_recorded(node, GO_EXCEPTIONS)}
    declared = found_in(r"^type ([A-Z]\w*(?:Options|Spec)) struct", "clients/go", "*.go")
    declared += found_in(r"^func ([A-Z]\w*)\([^\n{]*\) (?:Lock)?Option \{", "clients/go", "*.go")
    # Any value of these two changes where or how the client connects.
    assert set(declared) - tried == {"WithEndpoints", "WithTLSConfig"}


def test_typescript(node: FakeNode) -> None:
    subprocess.run([ROOT / "tests/sdk/build-typescript"], check=True)
    run_program("node", PROGRAMS / "typescript.js", node.address)
    tried = parameters(check_recorded(node, TYPESCRIPT_EXCEPTIONS))
    outcomes = recorded(node)
    for pattern in TYPESCRIPT_CONDITIONS:
        names = fnmatch.filter(outcomes, pattern)
        assert names and all(outcomes[name][label][0].error for name in names
                             for label in ("undefined", "null")), pattern
    bodies = found_in(r"^export interface (?!Request|Encode|Node)\w+Options\b[^{]*\{$(.*?)^\}",
                      "clients/typescript/src", "**/*.ts")
    declared = set(re.findall(r"^  (\w+)\??:", "\n".join(bodies), re.MULTILINE))
    assert declared - tried == {"endpoints"}


def lua_options(*files: str) -> set[str]:
    sets = [names for file in files for names in found_in(
        r"(?:_known = |check\(\w+, )(?:\w+\.)?set\((.*?)\)", "bindings/lua/rukun", file)]
    return set(re.findall(r'"(\w+)"', " ".join(sets))) - {"endpoints"}


def run_lua(expression: str) -> None:
    run_program("lua5.4", "-e", f"print({expression})", cwd=PROGRAMS,
                env=os.environ | {name: ENVIRONMENT[name] for name in ("LUA_PATH", "LUA_CPATH")})


def test_lua_keys() -> None:
    run_lua("require('lua_keys')(require('rukun').connect())")


def test_lua(node: FakeNode) -> None:
    run_lua(f"require('lua_options')('rukun', '{node.address}')")
    tried = parameters(check_recorded(node, LUA_EXCEPTIONS | LIBRUKUN_LUA_EXCEPTIONS))
    assert lua_options("[!r]*.lua") - tried == {"near", "vacancies"}  # flags of local behavior


@pytest.fixture
def http_address(node: FakeNode) -> Iterator[str]:
    """The same node over HTTP."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version, wbufsize = "HTTP/1.1", -1

        def respond(self, operation: str, fields: dict[str, Any]) -> None:
            try:
                status, document = 200, node.answer(operation, fields)
            except Problem as problem:
                status, document = problem.document["status"], problem.document
            body = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.respond(self.path[1:].replace("/", "."), json.loads(body))

        def do_GET(self) -> None:
            """A response to /raw without a version makes the SDK repeat its read as a POST."""
            self.respond("cluster.info" if self.path == "/cluster" else "raw", {})

        def log_message(self, *_: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture
def nginx(http_address: str, tmp_path: pathlib.Path) -> Iterator[Nginx]:
    for program in PROGRAMS.glob("*.lua"):
        shutil.copy(program, tmp_path)
    server = Nginx(tmp_path, [types.SimpleNamespace(http=http_address)], Authority(tmp_path / "ca"))
    yield server
    server.process.terminate()
    server.process.wait(20)
    print(server.log()[-2000:])  # pytest shows it after a failure


def test_openresty_keys(nginx: Nginx) -> None:
    assert nginx.get("keys") == "done\n"


def test_openresty(node: FakeNode, nginx: Nginx, http_address: str) -> None:
    assert nginx.get(f"options?nodes={http_address}") == "done\n"
    tried = parameters(check_recorded(node, LUA_EXCEPTIONS | RESTY_EXCEPTIONS))
    assert lua_options("resty*.lua") - tried == {"vacancies"}


def test_lua_rejects_a_batch_with_one_unique_key(node: FakeNode) -> None:
    run_lua("""select(3, require("rukun").connect():queue("t"):publish_many(
        { 1, 2 }, { unique = "u" })) == "invalid" and 'done'""")
    assert not node.asked("queue.publish")


def test_lua_keeps_a_job_alive_only_while_it_is_reachable(node: FakeNode) -> None:
    """The loop body waits for an extension. The next loop then frees the job that it has left."""
    node.answers["queue.info"] = {"visibility_ms": 100}
    node.answers["cache.get"] = lambda _: {"found": bool(node.asked("queue.extend")), "value": 1}
    run_lua("""(function()
        local client, left = require("rukun").connect(), setmetatable({}, { __mode = "v" })
        collectgarbage("stop")
        pcall(function()
            for job in client:queue("t"):consume() do
                left.job = job
                repeat until client:cache():get("is extended")
                error("the loop ends")
            end
        end)
        assert(left.job)
        client:queue("t"):consume()
        return left.job == nil and "done"
    end)()""")
