"""Adds a probe to each `if` statement of the SDKs' workers, cached functions and submits.

`if CONDITION` becomes `if (CONDITION) and probe(N)`. The probe appends N to the file named by
RUKUN_PROBE_LOG, and returns false if RUKUN_PROBE_DISABLED is N. One build therefore serves both to
find the scenarios that reach a condition, and to disable any one of them."""

import ast
import dataclasses
import pathlib
import re
from collections.abc import Callable, Iterator

PYTHON = "bindings/python/rukun/"
#: The copies of the logic, and the drivers that run them. Only Python has handling/follow_ups.py.
COPIES = {
    "python,asyncio": [PYTHON + name for name in (
        "handling/[!f]*.py", "memoize.py", "memoize_stale.py", "jobsets/submission.py",
        "jobsets/retention.py", "runner.py", "aio/runner.py", "aio/memoize.py")],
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

def rk_probe(number):
    import os
    with open(os.environ["RUKUN_PROBE_LOG"], "a") as log:
        log.write(f"{number}\\n")
    return os.environ["RUKUN_PROBE_DISABLED"] != str(number)
'''),
    ".lua": Language(lua_spans, "and", before='''\
local probe_log, probe_disabled = os.getenv("RUKUN_PROBE_LOG"), os.getenv("RUKUN_PROBE_DISABLED")
local function rk_probe(number)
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
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
static int rk_probe(int number)
{
    int state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
    FILE *log = fopen(getenv("RUKUN_PROBE_LOG"), "a");
    fprintf(log, "%d\\n", number);
    fclose(log);
    pthread_setcancelstate(state, &state);
    return atoi(getenv("RUKUN_PROBE_DISABLED")) != number;
}
'''),
    ".go": Language(go_spans, "&&"),
    ".ts": Language(parenthesized_spans, "&&", before='''\
// @ts-nocheck
import { appendFileSync } from "node:fs";
function rk_probe(number) {
  appendFileSync(process.env.RUKUN_PROBE_LOG, `${number}\\n`);
  return process.env.RUKUN_PROBE_DISABLED !== String(number);
}
'''),
}
GO_PROBE = '''package rukun

import (
\t"fmt"
\t"os"
)

func rk_probe(number int) bool {
\tlog, _ := os.OpenFile(os.Getenv("RUKUN_PROBE_LOG"), os.O_WRONLY|os.O_APPEND, 0)
\tdefer log.Close()
\tfmt.Fprintln(log, number)
\treturn os.Getenv("RUKUN_PROBE_DISABLED") != fmt.Sprint(number)
}
'''


def add_probes(root: pathlib.Path) -> list[Condition]:
    """Rewrites the sources in `root`, which must be a copy of the checkout."""
    conditions: list[Condition] = []
    for drivers, patterns in COPIES.items():
        for path in (path for pattern in patterns for path in sorted(root.glob(pattern))):
            language, source = LANGUAGES[path.suffix], path.read_text()
            parts, position = [language.before], 0
            for start, end in sorted(language.spans(source)):
                number, text = len(conditions) + 1, source[start:end]
                line = source.count("\n", 0, start) + 1
                statement = text + "\n" + "\n".join(source[end:].split("\n", 2)[:2])
                conditions.append(Condition(
                    number, f"{path.relative_to(root)}:{line}", " ".join(text.split()), drivers,
                    is_shared=not NOT_SHARED.search(statement)))
                parts += [source[position:start],
                          f"({text}) {language.conjunction} rk_probe({number})"]
                position = end
            path.write_text("".join([*parts, source[position:], language.after]))
    (root / "clients/go/probe.go").write_text(GO_PROBE)
    return conditions
