"""Parses one file of Lua 5.1, and links each variable to its declaration.

Redis reports an undefined name only when its line runs, so the parser rejects it. The result is
a list of statements that still hold their tokens, and not a syntax tree."""

from __future__ import annotations

import dataclasses
import re

from tokens import BuildError, Code, Token

KEYWORDS = frozenset("""and break do else elseif end false for function if in local nil not or
    repeat return then true until while""".split())
#: The globals of Redis that scripts may use.
BUILTINS = frozenset("""ARGV KEYS assert bit cmsgpack error ipairs math next pairs pcall redis
    select setmetatable string struct table tonumber tostring type unpack""".split())

_BINARY = frozenset("+ - * / % ^ .. == ~= < <= > >= and or".split())
_BLOCK_ENDS = ("end", "else", "elseif", "until", "")
_NUMBER = re.compile(r"0[xX][0-9a-fA-F]+|(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?")

Scope = dict[str, Token]


@dataclasses.dataclass
class Statement:
    code: Code
    #: The variables that a `local` statement declares.
    names: Code = dataclasses.field(default_factory=list)
    #: The statements of the function that a `function` statement defines.
    body: list[Statement] = dataclasses.field(default_factory=list)

    def starts_with(self, *words: str) -> bool:
        return tuple(self.code[:len(words)]) == words


def joined(statements: list[Statement]) -> Code:
    return [token for statement in statements for token in statement.code]


def is_name(token: str) -> bool:
    return token.isascii() and token.isidentifier() and token not in KEYWORDS


def _is_string(token: str) -> bool:
    return len(token) > 1 and token[0] in "'\"["


def parse(code: Code, visible: Scope) -> list[Statement]:
    """Parses tokens without comments, and adds their top-level variables to `visible`."""
    end = Token("")
    end.where = code[-1].where if code else ""
    parser = _Parser([*code, end], visible)
    statements = parser.statements()
    parser.expect("")
    return statements


class _Parser:
    """Each method consumes one rule of the grammar in section 8 of the Lua 5.1 manual."""

    def __init__(self, code: Code, visible: Scope) -> None:
        self.code = code
        self.at = 0
        self.scopes = [visible]

    @property
    def token(self) -> Token:
        return self.code[self.at]

    def accept(self, *texts: str) -> bool:
        is_found = self.token in texts
        self.at += is_found
        return is_found

    def unexpected(self, expected: str) -> BuildError:
        found = self.token or "the end of the file"
        return BuildError(self.token.where, f"expected {expected}, but found {found}")

    def expect(self, text: str) -> None:
        if not self.accept(text):
            raise self.unexpected(text or "a statement")

    def name(self) -> Token:
        if not is_name(self.token):
            raise self.unexpected("a name")
        self.at += 1
        return self.code[self.at - 1]

    def names(self) -> Code:
        names = [self.name()]
        while self.accept(","):
            names.append(self.name())
        return names

    def declare(self, names: Code) -> None:
        for name in names:
            name.is_variable, name.declaration = True, name
            self.scopes[-1][name] = name

    def variable(self) -> None:
        name = self.name()
        name.is_variable = True
        for scope in reversed(self.scopes):
            if name in scope:
                name.declaration = scope[name]
                return
        if name not in BUILTINS and not name.startswith("RK_"):  # names.py checks those
            raise BuildError(name.where, f"undefined name {name}; declare it, or include its file")

    def statements(self) -> list[Statement]:
        statements = []
        while self.token not in _BLOCK_ENDS:
            start, statement = self.at, Statement([])
            self.statement(statement)
            statement.code = self.code[start:self.at]
            statements.append(statement)
            self.accept(";")
        return statements

    def block(self, names: Code) -> list[Statement]:
        self.scopes.append({})
        self.declare(names)
        statements = self.statements()
        self.scopes.pop()
        return statements

    def statement(self, statement: Statement) -> None:
        if self.accept("local"):
            statement.names = self.local()
        elif self.accept("function"):
            self.token.is_assigned = True
            self.variable()
            while self.accept("."):
                self.name()
            is_method = self.accept(":") and bool(self.name())
            statement.body = self.function([Token("self")] * is_method)
        elif self.accept("if"):
            self.branches()
        elif self.token in ("while", "for", "do"):
            self.loop()
        elif self.accept("repeat"):
            self.scopes.append({})  # The condition sees the variables of the body.
            self.statements()
            self.expect("until")
            self.expression()
            self.scopes.pop()
        elif self.accept("return"):
            if self.token not in (*_BLOCK_ENDS, ";"):
                self.expressions()
        elif not self.accept("break"):
            self.assignment_or_call()

    def assignment_or_call(self) -> None:
        if self.token == "(":  # After a rewrite, it could continue the statement before it.
            raise self.unexpected("a statement that starts with a name")
        while True:
            first, start = self.token, self.at
            self.operand()
            first.is_assigned = self.at == start + 1
            if not self.accept(","):
                break
        if self.accept("="):
            self.expressions()
        elif is_name(self.code[self.at - 1]):
            raise self.unexpected("= or arguments")

    def local(self) -> Code:
        if self.accept("function"):
            names = [self.name()]
            self.declare(names)
            self.function([])
            return names
        names = self.names()
        if self.accept("="):
            self.expressions()
        self.declare(names)
        return names

    def branches(self) -> None:
        while True:
            self.expression()
            self.expect("then")
            self.block([])
            if not self.accept("elseif"):
                break
        if self.accept("else"):
            self.block([])
        self.expect("end")

    def loop(self) -> None:
        names = []
        if self.accept("while"):
            self.expression()
        elif self.accept("for"):
            names = self.names()
            if not self.accept("=", "in"):
                raise self.unexpected("= or in")
            self.expressions()
        self.expect("do")
        self.block(names)
        self.expect("end")

    def function(self, parameters: Code) -> list[Statement]:
        self.expect("(")
        while not self.accept(")"):
            if not self.accept("..."):
                parameters.append(self.name())
            if self.token != ")":
                self.expect(",")
        body = self.block(parameters)
        self.expect("end")
        return body

    def expressions(self) -> None:
        self.expression()
        while self.accept(","):
            self.expression()

    def expression(self) -> None:
        """Precedence does not affect names, so this reads a flat list of operands."""
        self.operand()
        while self.token in _BINARY:
            self.at += 1
            self.operand()

    def operand(self) -> None:
        token = self.token
        if self.accept("not", "-", "#"):
            self.operand()
        elif self.accept("function"):
            self.function([])
        elif token == "{":
            self.table()
        elif self.accept("("):
            self.expression()
            self.expect(")")
            self.suffixes()
        elif is_name(token):
            self.variable()
            self.suffixes()
        elif token in ("nil", "true", "false", "...") or _is_string(token) \
                or _NUMBER.fullmatch(token):
            self.at += 1
        else:
            raise self.unexpected("an expression")

    def suffixes(self) -> None:
        while True:
            if self.accept(".", ":"):
                self.name()
            elif self.accept("["):
                self.expression()
                self.expect("]")
            elif self.accept("("):
                if self.token != ")":
                    self.expressions()
                self.expect(")")
            elif self.token == "{" or _is_string(self.token):
                self.operand()
            else:
                return

    def table(self) -> None:
        self.expect("{")
        while not self.accept("}"):
            if self.accept("["):
                self.expression()
                self.expect("]")
                self.expect("=")
            elif is_name(self.token) and self.code[self.at + 1] == "=":
                self.at += 2
            self.expression()
            if not self.accept(",", ";") and self.token != "}":
                raise self.unexpected(", or }")
