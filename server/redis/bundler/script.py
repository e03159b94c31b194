"""Joins a script from a Lua file and the files that it declares. Redis has no `require`, so a
top-level local of a file is visible in the files that include it, directly or not.

    --- @include "FILE"        FILE comes before this file. A script has each file only once.
    --- @choice NAME "FILE"    script('NAME', KEYS, ARGV, redis) runs FILE and its includes. Redis
                               creates their functions only then. FILE can have choices too,
                               which share its includes and are lazy if it is.
    --- @lazy                  A script with this file creates each function on its first use.

Paths are relative to lua/."""

from __future__ import annotations

import pathlib
import re

import lazy
from syntax import BUILTINS, Scope, Statement, joined, parse
from tokens import BuildError, Code, Token, lex

_LUA = pathlib.Path(__file__).resolve().parents[1] / "lua"
#: This file stays first and is never lazy, so that queues/store.c can replace it for a test.
_CLOCK = _LUA / "lib/clock.lua"
_DIRECTIVE = re.compile(r'--- @(?:lazy|include "(?P<include>.+)"|choice (\w+) "(?P<choice>.+)")')


class Script:
    """A whole script, or one choice within the script `outer`."""

    def __init__(self, outer: Script | None = None) -> None:
        #: Every file that was read, also for other choices.
        self.paths: set[pathlib.Path] = outer.paths if outer else set()
        self._statements: list[Statement] = []
        self._clock_count = 0
        #: The variables that each included file makes visible.
        self._visible: dict[pathlib.Path, Scope] = dict(outer._visible) if outer else {}
        self._includers: list[pathlib.Path] = outer._includers if outer else []
        self._is_lazy: bool = outer._is_lazy if outer else False
        self._depth: int = outer._depth + 1 if outer else 0
        self._outer_names: set[str] = outer._names() if outer else set(BUILTINS)

    def _names(self) -> set[str]:
        return {*BUILTINS, *(name for statement in self._statements for name in statement.names)}

    def include(self, file: str, where: str) -> Scope:
        """Appends the file after its includes. `where` is the place that asks for it."""
        path = (_LUA / file).resolve()
        if path in self._includers:
            raise BuildError(where, f"{file} includes itself")
        if path not in self._visible:
            if not path.is_file():
                raise BuildError(where, f"the file {file} does not exist")
            self.paths.add(path)
            self._includers.append(path)
            self._visible[path] = self._append(path)
            self._includers.pop()
        return self._visible[path]

    def _append(self, path: pathlib.Path) -> Scope:
        code = lex(path.read_text(encoding="utf-8"), str(path))
        visible: Scope = {}
        choices = []
        for comment in (token for token in code if token.startswith("--- @")):
            found = _DIRECTIVE.fullmatch(comment)
            if not found:
                raise BuildError(comment.where, f"invalid declaration {comment}")
            if found["include"]:
                visible |= self.include(found["include"], comment.where)
            elif found["choice"]:
                choices.append((found[2], found["choice"], comment.where))
            else:
                self._is_lazy = True
        if choices:
            visible["script"] = self._append_choices(choices)
        statements = parse([token for token in code if not token.startswith("--")], visible)
        if path == _CLOCK and not self._statements and not self._depth:
            self._clock_count = len(statements)
        self._statements += statements
        return visible

    def _append_choices(self, choices: list[tuple[str, str, str]]) -> Token:
        """Returns the declaration of the function `script`."""
        code = lex("\nlocal script = function(choice, KEYS, ARGV, redis)")
        for inner, (name, file, where) in [(Script(self), choice) for choice in choices]:
            inner.include(file, where)
            # A lazy choice then needs only one upvalue for all outer functions.
            self._is_lazy |= inner._is_lazy
            # The choice is nested once more, because Lua captures an upvalue faster than a local.
            code += [*lex(f"\nif choice == '{name}' then return (function()"), *inner.code(),
                     *lex("\nend)() end")]
        self._statements.append(Statement(code + lex("\nend"), names=[code[1]]))
        return code[1]

    def code(self) -> Code:
        """Returns the finished script, which still has its RK_ names. Call it only once."""
        statements = lazy.without_unused(self._statements)
        _check_modules(statements)
        if not self._is_lazy:
            return joined(statements)
        clock = self._statements[:self._clock_count]
        rest = lazy.without_unused(self._statements[self._clock_count:])
        outer = self._outer_names | {name for statement in clock for name in statement.names}
        table = "_" + "c" * self._depth if self._depth else "lazy"
        return joined(clock) + lazy.rewritten(rest, table, outer)


def _check_modules(statements: list[Statement]) -> None:
    """Files that call each other declare a module's function early, as in `local letters`. The
    script then has to include the file that defines it."""
    code = joined(statements)
    missing = {id(name) for one in statements if "=" not in one.code and "function" not in one.code
               for name in one.names}
    missing -= {id(token.declaration) for token in code if token.is_assigned}
    for at, token in enumerate(code):
        if id(token.declaration) in missing and code[at + 1:at + 4] == ["(", ")", "."]:
            raise BuildError(token.where,
                             f"the script includes no file that defines the module {token}")
