"""Finds out from its source whether a test races real processes.

The search follows the names that a test uses: its fixtures, and the helpers and constants of its
own file and of other test files. It skips cleanup code. harness/gate.py stops a fault that the
search has missed."""

import ast
import dataclasses
import enum
import functools
import operator
import os
import pathlib
import re
from collections.abc import Iterator

from harness.paths import TESTS

#: The directories whose tests are sorted by kind. Each other directory belongs to one step.
DIRECTORIES = ("api", "faults", "sdk")

#: These modules of the harness inject faults, fill disks, generate load or measure memory.
FAULT_MODULES = {"backlog_load", "cgroups", "damage", "faults", "load", "mounts", "resident",
                 "shard_traffic", "slow_disk"}
FAULT_NAMES = {"kill", "killpg", "restart", "restart_empty", "restart_with", "become", "wipe",
               "freeze", "partition", "order_failover", "begin_move", "move_slot", "Sentinels",
               "SIGKILL", "SIGSTOP"}
#: These methods are faults, except on the objects of an application.
SERVER_METHODS = {"stop", "pause"}
APPLICATION = re.compile(r"work|queue|topic|schedule|self$")
#: A test with one of these strings or keywords fills Redis, or depends on a margin of memory.
#: The tests of the Redis scripts are exempt, because nothing else runs beside their requests.
MEMORY_WORDS = {"maxmemory", "used_memory", "VmRSS", "VmHWM"}
TIMER_NAMES = {"sleep", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "time_ns"}
CLOCK = re.compile(r"(time|loop|loop\(\))\.time$|datetime\.now$")


class Race(enum.Flag):
    NONE = 0
    FAULT = enum.auto()
    TIMER = enum.auto()  # a sleep or a clock read


@dataclasses.dataclass(frozen=True)
class Cause:
    race: Race
    text: str  # PATH:LINE and the expression there


def without_cleanup(root: ast.AST) -> Iterator[ast.AST]:
    """Like ast.walk, but skips `finally` blocks and what follows the `yield` of a fixture."""
    waiting = [root]
    while waiting:
        node = waiting.pop()
        yield node
        for child in ast.iter_child_nodes(node):
            if not (isinstance(node, ast.Try) and child in node.finalbody):
                waiting.append(child)
            if isinstance(child, ast.Expr) and isinstance(child.value, ast.Yield):
                break


def race_of_attribute(node: ast.Attribute) -> Race:
    if node.attr in FAULT_NAMES or \
            node.attr in SERVER_METHODS and not APPLICATION.search(ast.unparse(node.value)):
        return Race.FAULT
    if node.attr in TIMER_NAMES or \
            node.attr in ("time", "now") and CLOCK.search(ast.unparse(node)):
        return Race.TIMER
    return Race.NONE


def is_about_memory(node: ast.AST) -> bool:
    return isinstance(node, ast.Constant) and node.value in MEMORY_WORDS or \
        isinstance(node, ast.keyword) and node.arg in MEMORY_WORDS


class Source:
    """One test file."""

    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        #: By name. A method's name is "Class.method".
        self.definitions: dict[str, ast.AST] = {}
        self._imports: dict[str, tuple[ast.ImportFrom, str]] = {}
        self._autouse: list[str] = []
        self._direct: dict[str, tuple[list[Cause], set[str]]] = {}
        for node in ast.parse(path.read_text()).body:
            self._add(node)
        self._tests_scripts = "script" in path.name or \
            any(node.module == "api.redis.script_bench" for node, _ in self._imports.values())

    def _add(self, node: ast.AST, prefix: str = "") -> None:
        if isinstance(node, ast.ImportFrom):
            for alias in node.names:
                self._imports[alias.asname or alias.name] = (node, alias.name)
        elif isinstance(node, ast.Assign):
            for target in node.targets:
                self.definitions[prefix + ast.unparse(target)] = node.value
        elif isinstance(node, ast.ClassDef) and node.name.startswith("Test"):
            for member in node.body:
                self._add(member, f"{node.name}.")
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            self.definitions[prefix + node.name] = node
            if any("autouse" in ast.unparse(one) for one in node.decorator_list):
                self._autouse.append(prefix + node.name)

    def races(self, name: str) -> Race:
        """What a test or helper does, together with everything that it uses."""
        return functools.reduce(operator.or_, (it.race for it in self.causes(name)), Race.NONE)

    def causes(self, name: str) -> Iterator[Cause]:
        prefix = name[:name.find(".") + 1]
        seen, waiting = set(), [*self._autouse, name]
        while waiting:
            name = waiting.pop()
            name = prefix + name if prefix + name in self.definitions else name
            if name in seen:
                continue
            seen.add(name)
            if name == "sdk":  # This fixture of the conformance tests uses that one.
                waiting.append("deployment")
            if name in self.definitions:
                causes, names = self._scan(name)
                yield from causes
                waiting += sorted(names)
            elif name in self._imports:
                yield from self._causes_of_import(*self._imports[name])

    def _cause(self, race: Race, node: ast.AST) -> Cause:
        return Cause(race, f"{os.path.relpath(self._path)}:{node.lineno}: {ast.unparse(node)}")

    def _scan(self, name: str) -> tuple[list[Cause], set[str]]:
        if name not in self._direct:
            causes, names = [], set()
            for node in without_cleanup(self.definitions[name]):
                if isinstance(node, ast.Name):
                    names.add(node.id)
                elif isinstance(node, ast.arg):
                    names.add(node.arg)
                elif isinstance(node, ast.Attribute) and (race := race_of_attribute(node)):
                    causes.append(self._cause(race, node))
                elif is_about_memory(node) and not self._tests_scripts:
                    causes.append(self._cause(Race.FAULT, node))
            self._direct[name] = causes, names
        return self._direct[name]

    def _causes_of_import(self, node: ast.ImportFrom, name: str) -> Iterator[Cause]:
        module = node.module or ""
        package, _, last = module.rpartition(".")
        file = (TESTS / package.replace(".", "/") if package else self._path.parent) / f"{last}.py"
        if last.startswith("test_") and file.exists():
            yield from source(file).causes(name)
        elif (name if module == "harness" else last) in FAULT_MODULES or name in FAULT_NAMES:
            yield self._cause(Race.FAULT, node)
        elif name in TIMER_NAMES:
            yield self._cause(Race.TIMER, node)


source = functools.cache(Source)
