"""Adds a probe to each `if` statement of the SDKs' workers, cached functions and submits.

`if CONDITION` becomes `if (CONDITION) and probe(N)`. The probe appends N to the file named by
RUKUN_PROBE_LOG, and returns false if RUKUN_PROBE_DISABLED is N. One build therefore serves both to
find the scenarios that reach a condition, and to disable any one of them.

While a condition is disabled, only its own probe writes. That probe also pauses after 2,000 calls,
except in Lua, so that a loop which no longer ends does not occupy a CPU."""

import ast
import collections
import dataclasses
import pathlib
import re
from collections.abc import Callable, Iterator

PYTHON = "bindings/python/rukun/"
#: The copies of the logic, and the drivers that run them. Only Python has follow_ups.py,
#: restarts.py and returned.py.
COPIES = {
    "python,asyncio": [PYTHON + name for name in (
        "queues/_running/[!_fr]*.py", "queues/_running/runner*.py", "_connection/waits.py",
        "queues/_attempts/progress.py",
        "queues/_attempts/results.py", "queues/_jobsets/submission.py",
        "queues/_jobsets/retention.py", "caches/_filling/memoize.py",
        "caches/_filling/memoize_async.py", "caches/_filling/memoize_stale.py")],
    "lua,openresty": [f"bindings/lua/rukun/{name}.lua"
                      for name in ("handlers", "memoize", "stale", "submission")],
    "c": [f"clients/c/src/{name}.c" for name in (
        "worker/gate", "worker/pool", "worker/run", "worker/work", "queue/acks",
        "cache/cached_function", "jobset/submit")],
    "go": [f"clients/go/{name}.go" for name in (
        "runner", "runner_acks", "runner_alone", "runner_backpressure", "runner_gate",
        "runner_route", "cache_fill", "cache_stale", "jobset_submit",
        "jobset_retention")],
    "typescript": [f"clients/typescript/src/{name}.ts" for name in (
        "queue/runner", "queue/gate", "queue/acks", "queue/admission", "queue/route", "queue/hung",
        "queue/submission", "queue/retention", "cache/fill")],
}
#: The drivers cannot pass a bad argument, fork, exhaust the memory or reach a node of 0.1.0, so
#: each SDK has its own tests for those. This matches the condition and the line that follows it.
NOT_SHARED = re.compile(
    r"raise (Type|Value)Error|RK_E(RANGE|NOMEM)|is NULL|error\(\"\w+: |ErrOutOfBounds|is nil|"
    r"process\.current|_is_inherited|rk_client_check|TAKEOVER_VERSION|\"fill_token\"$", re.M)
Spans = Iterator[tuple[int, int]]


@dataclasses.dataclass
class Condition:
    number: int
    place: str  # PATH:LINE
    name: str  # outlasts a change of other lines
    text: str
    drivers: str
    is_shared: bool


def python_spans(source: str) -> Spans:
    assert source.isascii(), "the columns of ast count bytes"
    starts = [0, 0, *(match.end() for match in re.finditer("\n", source))]
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.If) and ast.unparse(node.test) != "TYPE_CHECKING":
            test = node.test
            assert test.end_lineno is not None and test.end_col_offset is not None
            yield (starts[test.lineno] + test.col_offset,
                   starts[test.end_lineno] + test.end_col_offset)


def parenthesized_spans(source: str) -> Spans:
    for match in re.finditer(r"^[ }]*(else )?if \(", source, re.M):
        depth = 1
        for token in re.compile(r'"(\\.|[^"])*"|[()]').finditer(source, match.end()):
            depth += {"(": 1, ")": -1}.get(token[0], 0)
            if depth == 0:
                yield match.end(), token.start()
                break


def lua_spans(source: str) -> Spans:
    return (match.span(1) for match in re.finditer(r"(?ms)^ *(?:else)?if (.*?)\sthen\b", source))


def go_spans(source: str) -> Spans:
    for match in re.finditer(r"(?m)^[\t} ]*(else )?if ", source):
        depth, start = 0, match.end()
        for token in re.compile(r'"(\\.|[^"])*"| \{\s|; +|[(){}]').finditer(source, start):
            if depth == 0 and token[0].startswith(" {"):
                yield start, token.start()
                break
            if depth == 0 and token[0].startswith(";"):
                start = token.end()
            depth += {"(": 1, "{": 1, ")": -1, "}": -1}.get(token[0].strip(), 0)


@dataclasses.dataclass
class Language:
    spans: Callable[[str], Spans]
    conjunction: str
    before: str = ""  # the probe's definition, at the start of a file or at its end
    after: str = ""


LANGUAGES = {
    ".py": Language(python_spans, "and", after='''

import itertools, os, time
def rk_probe(number, disabled=int(os.getenv("RUKUN_PROBE_DISABLED", 0)), calls=itertools.count()):
    if disabled in (0, number):
        with open(os.environ["RUKUN_PROBE_LOG"], "ab", 0) as log:
            log.write(b"%d\\n" % number)
    if disabled == number and next(calls) > 2000:
        time.sleep(0.005)
    return disabled != number
'''),
    ".lua": Language(lua_spans, "and", before='''\
local probe_log, probe_disabled = os.getenv("RUKUN_PROBE_LOG"), os.getenv("RUKUN_PROBE_DISABLED")
local function rk_probe(number)
    if probe_disabled ~= "0" and tonumber(probe_disabled) ~= number then return true end
    local log = assert(io.open(probe_log, "a"))
    log:write(number, "\\n")
    log:close()
    return tonumber(probe_disabled) ~= number
end
'''),
    ".c": Language(parenthesized_spans, "&&", before='''\
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
static int rk_probe(int number);
''', after='''
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
static int rk_probe(int number)
{
    static _Atomic int calls;
    int state, disabled = atoi(getenv("RUKUN_PROBE_DISABLED"));
    if (disabled != 0 && disabled != number) return 1;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
    FILE *log = fopen(getenv("RUKUN_PROBE_LOG"), "a");
    fprintf(log, "%d\\n", number);
    fclose(log);
    if (disabled != 0 && ++calls > 2000) poll(NULL, 0, 5);
    pthread_setcancelstate(state, &state);
    return disabled == 0;
}
'''),
    ".go": Language(go_spans, "&&"),
    ".ts": Language(parenthesized_spans, "&&", before='''\
// @ts-nocheck
import { appendFileSync } from "node:fs";
const rk_state = { disabled: Number(process.env.RUKUN_PROBE_DISABLED), calls: 0 };
function rk_probe(number) {
  if (rk_state.disabled && rk_state.disabled !== number) return true;
  appendFileSync(process.env.RUKUN_PROBE_LOG, `${number}\\n`);
  if (rk_state.disabled && ++rk_state.calls > 2000)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  return !rk_state.disabled;
}
'''),
}
GO_PROBE = '''package rukun

import (
\t"fmt"
\t"os"
\t"strconv"
\t"sync/atomic"
\t"time"
)

var probeDisabled, _ = strconv.Atoi(os.Getenv("RUKUN_PROBE_DISABLED"))
var probeCalls int64

func rk_probe(number int) bool {
\tif probeDisabled != 0 && probeDisabled != number {
\t\treturn true
\t}
\tlog, _ := os.OpenFile(os.Getenv("RUKUN_PROBE_LOG"), os.O_WRONLY|os.O_APPEND, 0)
\tdefer log.Close()
\tfmt.Fprintln(log, number)
\tif probeDisabled != 0 && atomic.AddInt64(&probeCalls, 1) > 2000 {
\t\ttime.Sleep(5 * time.Millisecond)
\t}
\treturn probeDisabled == 0
}
'''


def add_probes(root: pathlib.Path) -> list[Condition]:
    """Rewrites the sources in `root`, which must be a copy of the checkout."""
    conditions: list[Condition] = []
    for drivers, patterns in COPIES.items():
        for path in (path for pattern in patterns for path in sorted(root.glob(pattern))):
            language, source = LANGUAGES[path.suffix], path.read_text()
            parts, position = [language.before], 0
            file, texts = path.relative_to(root), collections.Counter[str]()
            for start, end in sorted(language.spans(source)):
                number, text = len(conditions) + 1, source[start:end]
                line = source.count("\n", 0, start) + 1
                statement = text + "\n" + "\n".join(source[end:].split("\n", 2)[:2])
                texts[words := " ".join(text.split())] += 1
                conditions.append(Condition(
                    number, f"{file}:{line}", f"{file} {words} {texts[words]}", words, drivers,
                    is_shared=not NOT_SHARED.search(statement)))
                parts += [source[position:start],
                          f"({text}) {language.conjunction} rk_probe({number})"]
                position = end
            path.write_text("".join([*parts, source[position:], language.after]))
    (root / "clients/go/probe.go").write_text(GO_PROBE)
    return conditions
