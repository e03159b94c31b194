"""Replaces the RK_ names that the scripts share with C. See server/redis/lua/layout.h."""

from __future__ import annotations

import itertools
import pathlib
import re

from tokens import BuildError, Code, Token, in_place_of

_ROOT = pathlib.Path(__file__).resolve().parents[3]
#: Every topic stores the settings of the machine versions up to this one. See extension_load.
_BASIC_VERSION_MAX = 4


class Names:
    def __init__(self) -> None:
        #: The tables that the names come from.
        self.paths: list[pathlib.Path] = []
        #: The Lua text of each name.
        self._values = {"RK_OK": "0"}
        #: For each row of arguments, the value that each argument has when it is not set.
        self._rows: dict[str, dict[str, str]] = {}
        #: The value in C of each name in a row.
        self._positions: dict[str, int] = {}
        for name, number in re.findall(r"RK_STATUS\((\w+), (-?\d+)",
                                       self._read("core/base/status.def")):
            self._values[f"RK_{name}"] = number
        self._add_layouts(self._read("server/redis/lua/arguments.def"))
        self._add_layouts(self._read("server/redis/lua/replies.def"))
        self._add_settings(self._read("core/api/topic_settings.def"))
        self._add_set_rules(self._read("core/policy/finished_sets.def"))

    def _read(self, path: str) -> str:
        """Returns a table without comments and backslashes, but with all its line breaks."""
        self.paths.append(_ROOT / path)
        return re.sub(r"/\*.*?\*/|\\\n", lambda found: "\n" * found[0].count("\n"),
                      self.paths[-1].read_text(encoding="utf-8"), flags=re.DOTALL)

    def _table_error(self, found: re.Match[str], message: str) -> BuildError:
        line = found.string.count("\n", 0, found.start()) + 1
        return BuildError(f"{self.paths[-1]}:{line}", message)

    def _add_layouts(self, table: str) -> None:
        self._values.update(re.findall(r"(RK_\w+) = (-?\d+|'.')", table))
        for found in re.finditer(r"RK_LAYOUT\((\w+),\s*(\w+),([^)]*)", table):
            row, first, items = found.groups()
            if not first.isdigit() and first not in self._positions:
                raise self._table_error(found, f"the row {row} starts at the unknown name {first}")
            at = int(first) if first.isdigit() else self._positions[first]
            self._rows[row] = {}
            for item in items.split(","):
                name, *words = item.split()
                if "=" in words and words[-1] != str(at):
                    raise self._table_error(
                        found, f"{name} is at position {at}, and cannot share another one")
                self._rows[row][name] = "'0'" if "RK_OR_0" in words else "''"
                self._positions[name], self._values[name] = at, str(at + 1)
                at += 1
            self._positions[f"RK_{row}_END"], self._values[f"RK_{row}_END"] = at, str(at)

    def _add_settings(self, table: str) -> None:
        row = re.compile(r"X\(\w+,\s+(\w+),\s+\w+,\s+(\d+),\s+RANGE\([^)]*\),\s+SINCE\((\d+)")
        self._values.update(RK_SETTINGS="", RK_BASIC_DEFAULTS="", RK_LATER_DEFAULTS="")
        for start in re.finditer(r"\bX\(", table):
            found = row.match(table, start.start())
            if not found:
                raise self._table_error(start, "a setting needs a number as its default, "
                                               "then RANGE and SINCE")
            name, default, version = found.groups()
            kind = "BASIC" if int(version) <= _BASIC_VERSION_MAX else "LATER"
            self._values["RK_SETTINGS"] += f"'{name}', "
            self._values[f"RK_{kind}_DEFAULTS"] += f"{name} = {default}, "

    def _add_set_rules(self, table: str) -> None:
        """A script knows nothing of rejections or other topics, so it gets only the SHORT rows."""
        self._values["RK_SET_RULES"] = ""
        for rule in re.finditer(r"RK_SET_RULE\(SHORT, (.*)\)", table):
            found = re.fullmatch(r"(NAMES|RESULTS), (\d+), 0, 0", rule[1])
            if not found:
                raise self._table_error(rule, f"jobsets/retention.lua cannot follow {rule[0]}")
            self._values["RK_SET_RULES"] += f"{found[1]} = {found[2]}, "

    def _value(self, name: Token) -> str:
        if name not in self._values:
            raise BuildError(name.where, f"unknown name {name}")
        return self._values[name]

    def _flags_but(self, macro: Token, arguments: Code) -> str:
        """RK_FLAGS_BUT(FLAG, FLAG) is a pattern that finds any other flag."""
        flags = [self._value(name) for name in arguments if name != ","]
        if not flags or not all(flag.startswith("'") for flag in flags):
            raise BuildError(macro.where, "RK_FLAGS_BUT takes one or more flags")
        return f"'[^{''.join(flag[1] for flag in flags)}]'"

    def _only(self, macro: Token, arguments: Code) -> str:
        """RK_ONLY(list, offset, 'ROW', 'NAME NAME') is true if the row has nothing else set."""
        found = re.fullmatch(r"(\w+),(\w+),'(\w+)','([\w ]+)'",
                             "".join(arguments).replace("'..'", ""))
        if not found:
            raise BuildError(macro.where, "expected RK_ONLY(list, offset, 'ROW', 'NAME NAME')")
        values, offset, row, words = found.groups()
        allowed = {f"RK_{row}_{word}" for word in words.split()}
        if unknown := allowed - self._rows.get(row, {}).keys():
            raise BuildError(macro.where, f"RK_ONLY lists the unknown name {min(unknown)}")
        terms = [f"{values}[{offset} + {self._values[name]}] == {unset}"
                 for name, unset in self._rows[row].items() if name not in allowed]
        return f"({' and '.join([*terms, 'true'])})"

    def expanded(self, code: Code) -> Code:
        macros = {"RK_ONLY": self._only, "RK_FLAGS_BUT": self._flags_but}
        result = []
        rest = iter(code)
        for token in rest:
            if not token.is_variable or token.declaration or not token.startswith("RK_"):
                result.append(token)
            elif token in macros:
                arguments = list(itertools.takewhile(lambda one: one != ")", rest))[1:]
                result += in_place_of(token, macros[token](token, arguments))
            else:
                result += in_place_of(token, self._value(token))
        return result
