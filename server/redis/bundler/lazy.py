"""Makes a script create fewer functions. Redis runs a script from its first line on every call,
and creating a hundred closures costs more than most requests do.

    local limit = 5                      local lazy, limit = {nil}
    local function allows(n)             setmetatable(lazy, {__index = function(owner, key)
        return n < limit           ->        <create the function of that key, and store it>
    end                                  end})
    return allows(1)                     limit = 5
                                         return lazy[1](1)

The same happens within each module, which is a `function name()` that ends by returning a table.
See docs/internals/decisions/redis.md."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Set

from syntax import Statement, is_name, joined
from tokens import BuildError, Code, in_place_of, lex

#: The variables of the dispatcher, which surrounds the functions that it creates.
_DISPATCHER_NAMES = ("owner", "key", "made")


def _mentions(code: Code) -> Iterator[tuple[str, str, str]]:
    """Yields each name, except those of fields and methods, between its neighbors."""
    for before, token, after in zip(["", *code], code, [*code[1:], ""]):
        if before not in (".", ":") and is_name(token):
            yield before, token, after


def without_unused(statements: list[Statement]) -> list[Statement]:
    """Drops each local function that no later code names. Lua allows a scope only 200 locals."""
    kept = []
    used: set[str] = set()
    for statement in reversed(statements):
        if not statement.starts_with("local", "function") or statement.names[0] in used:
            kept.append(statement)
            used.update(name for _, name, _ in _mentions(statement.code))
    return kept[::-1]


def _replaced(code: Code, texts: dict[int, str]) -> Code:
    """Replaces the uses of variables. The keys are the id() of their declarations."""
    result = []
    for token in code:
        text = texts.get(id(token.declaration))
        result += [token] if text is None else in_place_of(token, text)
    return result


def _constants(statements: list[Statement]) -> dict[int, str]:
    """Finds each `local UPPER_CASE = number` that is never assigned again."""
    assigned = {id(token.declaration) for token in joined(statements) if token.is_assigned}
    values = {}
    for statement in statements:
        name, value = statement.names[:1], statement.code[3:]
        if statement.starts_with("local", *name, "=") and name[0].isupper() \
                and id(name[0]) not in assigned \
                and all(token[0].isdigit() or token in ("-", "*", "^") for token in value):
            values[id(name[0])] = f"({' '.join(value)})"
    return values


def _search(functions: list[Code], first: int) -> Code:
    """Returns a binary search for `key` among the functions, which are numbered from `first`."""
    if len(functions) == 1:
        return lex("\nmade = function") + functions[0]
    half = (len(functions) + 1) // 2
    return [*lex(f"\nif key < {first + half} then"), *_search(functions[:half], first),
            *lex("\nelse"), *_search(functions[half:], first + half), *lex("\nend")]


def _check_declarations(statements: list[Statement], table: str, outer: Set[str]) -> None:
    """All variables are declared first, so none can hide an earlier one."""
    seen = set(outer) - {"ARGV"}
    for name in (name for statement in statements for name in statement.names):
        if name in seen:
            raise BuildError(name.where, f"a lazy script declares {name} twice, or hides it in a "
                                         "module; rename it")
        seen.add(name)
    for token in joined(statements):
        if token.is_variable and token in (table, f"{table}_meta"):
            raise BuildError(token.where, f"a lazy script reserves the name {token}; rename it")


def _check_movable(function: Code) -> None:
    """The function must mean the same inside the dispatcher."""
    own = set(map(id, function))
    for token in function:
        if token in _DISPATCHER_NAMES and token.is_variable and id(token.declaration) not in own:
            raise BuildError(token.where, f"a lazy script reserves the name {token}; rename it")


def _without_local(statement: Statement) -> Code:
    statement.code[1].starts_line = True
    return statement.code[1:]


def _scope(statements: list[Statement], table: str, module: str = "") -> Code:
    """`table` is a new name for the lazy functions. The functions in `module` become lazy too."""
    # A function stays as it is if its name also occurs other than in a call.
    values = {name for statement in statements for before, name, after in _mentions(
        statement.code[3 * statement.starts_with("local", "function"):])
        if after != "(" or before == "function"}
    variables: list[str] = [table]
    eager: list[str] = []
    lazy: list[Code] = []
    slots, methods, rest = {}, [], []
    for statement in statements:
        code = statement.code
        if statement.starts_with("local", "function") and code[2] not in values:
            lazy.append(code[3:])
            slots[id(code[2])] = f"{table}[{len(lazy)}]"
        elif statement.starts_with("local", "function"):
            eager.append(code[2])
            rest += _without_local(statement)
        elif statement.names:
            variables += statement.names
            rest += _without_local(statement) if "=" in code else []
        elif statement.starts_with("function", module, ".") and code[4] == "(":
            methods.append(lex(f"\nelseif key == '{code[3]}' then made = function") + code[4:])
        elif code == ["return", module]:
            rest += lex(f"\nreturn setmetatable({module}, {table}_meta)")
        else:
            rest += code
    for function in lazy + methods:
        _check_movable(_replaced(function, slots))
    names = ", ".join(name for name in variables + eager if name != "ARGV")
    return _replaced([
        *lex("\nlocal ARGV = ARGV" if "ARGV" in variables else ""),  # see lib/long_arguments.lua
        *lex(f"\nlocal {names} = {{{'nil,' * len(lazy)}}}"  # The table never has to grow.
             f"\nlocal {table}_meta = {{__index = function(owner, key)"
             f"\nlocal made\nif owner == {table} then"),
        *(_search(lazy, 1) if lazy else []), *itertools.chain(*methods),
        *lex("\nelse return nil end\nowner[key] = made\nreturn made\nend}"
             f"\nsetmetatable({table}, {table}_meta)"),
        *rest], slots)


def _module(builder: Statement, outer: Set[str]) -> Statement:
    last = builder.body[-1].code if builder.body else []
    if len(last) != 2 or last[0] != "return" or not is_name(last[1]):
        raise BuildError(builder.code[1].where,
                         f"the module {builder.code[1]} must end by returning its table")
    _check_declarations(builder.body, "_p", outer - {last[1]})
    return Statement([*builder.code[:4], *_scope(builder.body, "_p", last[1]), builder.code[-1]])


def rewritten(statements: list[Statement], table: str, outer: Set[str]) -> Code:
    """`outer` has the names that the surrounding code declares."""
    # Lua allows a function 60 upvalues, so constants must not take any.
    constants = _constants(statements)
    statements = [one for one in statements if not one.names or id(one.names[0]) not in constants]
    _check_declarations(statements, table, outer)
    outer = {*outer, *(name for statement in statements for name in statement.names)}
    statements = [_module(one, outer) if one.code[0] == "function" and one.code[2:4] == ["(", ")"]
                  else one for one in statements]
    return _replaced(_scope(statements, table), constants)
