"""The check `python`: names, signatures and error classes of the Python SDK and its adapters."""

import ast
import importlib
import inspect
import pathlib
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any

from checks.context import Context
from fixtures.stubs import install_stubs

SPECIAL = {"__enter__", "__exit__", "__aenter__", "__aexit__", "__call__", "__iter__",
           "__aiter__", "__await__"}
#: The public names of each module. None stands for its `__all__`.
MODULES = {
    "rukun": None, "rukun.aio": None, "rukun.testing": ["Node", "rukun_client", "rukun_node"],
    "rukun.worker": ["Worker"], "rukun.outbox": ["Outbox"], "kombu_rukun": ["Channel", "Transport"],
    "django_rukun": ["RukunCache", "LockError", "LockNotOwnedError"],
    "rukun.backends.limits": ["RukunStorage"], "rukun.backends.cachelib": ["RukunCache"],
    "rukun.backends.flask_caching": ["RukunCache"]}
#: The classes whose constructors are public.
CONSTRUCTORS = {"CallInfo", "Client", "Connection", "Entry", "Extension", "Leader", "Message", "Near",
                "Node", "Outbox", "RukunCache", "RukunStorage", "TypedSerializer", "Worker"}
#: Names that appear in settings files, and need Celery or Django to be imported.
DOTTED_PATHS = """django_rukun.RukunCache kombu_rukun.beat.RukunScheduler django_rukun.tasks.RukunBackend
    django_rukun.tasks.WorkerLost django_rukun.tasks.current_job django_rukun.outbox.enqueue
    django_rukun.outbox.models.Message django_rukun.management.commands.rukun_worker.Command
    django_rukun.outbox.management.commands.rukun_outbox.Command""".split()
#: The modules that run with `python -m`.
PROGRAMS = "rukun.worker", "rukun.outbox"


def signature(function: Callable[..., Any]) -> str:
    """Leaves out annotations and private parameters."""
    whole = inspect.signature(function)
    kept = [one.replace(annotation=one.empty) for one in whole.parameters.values()
            if not one.name.startswith("_")]
    text = str(whole.replace(parameters=kept, return_annotation=whole.empty))
    return re.sub(r"<[^<>]*>", "...", text).replace("Ellipsis", "...")


def function_fact(title: str, function: Callable[..., Any]) -> str:
    is_async = inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
    return f"{'async' if is_async else 'def'} {title}{signature(function)}"


def class_facts(title: str, kind: type) -> Iterator[str]:
    yield f"class {title}"
    for base in kind.__mro__[1:-1]:
        if issubclass(kind, (Exception, tuple)) or base.__module__.startswith("rukun"):
            yield f"base {title} {base.__name__}"
    if issubclass(kind, Exception):
        yield f"code {title} {kind.code}"
        if kind.__name__ != "Error":
            return
    elif kind.__name__ in CONSTRUCTORS and not title.startswith("rukun.aio."):
        yield f"def {title}{signature(kind)}"
    if title.startswith("kombu_rukun."):  # Only kombu calls their methods.
        return
    own = [base for base in kind.__mro__ if "rukun" in base.__module__]
    for name in sorted({name for base in own
                        for name in (*vars(base), *vars(base).get("__annotations__", ()))}):
        member = getattr(kind, name, None)
        if name in SPECIAL or (not name.startswith("_") and not inspect.isfunction(member)):
            yield f"has {title}.{name}"
        elif not name.startswith("_"):
            yield function_fact(f"{title}.{name}", member)


def exists(path: str) -> bool:
    package, *modules, name = path.split(".")
    stem = pathlib.Path(sys.modules[package].__file__).parent.joinpath(*modules)
    return any(file.exists() and re.search(rf"^(class |def |from .* )?{name}\b", file.read_text(), re.M)
               for file in (stem.with_suffix(".py"), stem / "__init__.py"))


def python_facts(context: Context) -> Iterator[str]:
    for title, names in MODULES.items():
        module = importlib.import_module(title)
        for name in names or module.__all__:
            member = getattr(module, name, None)
            if inspect.isclass(member):
                yield from class_facts(f"{title}.{name}", member)
            elif member is not None and (title == "rukun.testing" or not callable(member)):
                yield f"has {title}.{name}"
            elif member is not None:
                yield function_fact(f"{title}.{name}", member)
    for scheme, transport in sys.modules["kombu.transport"].TRANSPORT_ALIASES.items():
        yield f"scheme {scheme} {transport}"
    yield from (f"path {path}" for path in DOTTED_PATHS if exists(path))
    for program in PROGRAMS:
        for option in re.findall(r"--[-a-z]+", context.run(".", sys.executable, "-Bm", program, "--help")):
            yield f"option {program} {option}"


def parameters(fact: str) -> tuple[list[str], dict[str, str | None], ast.arg | None, ast.arg | None]:
    """Returns the positional names, each parameter's default or None, *args and **kwargs."""
    takes = ast.parse(f"def f{fact[fact.index('('):]}: pass").body[0].args
    placed = [one.arg for one in takes.posonlyargs + takes.args]
    defaults = [None] * (len(placed) - len(takes.defaults)) + takes.defaults + takes.kw_defaults
    names = placed + [one.arg for one in takes.kwonlyargs]
    return (placed, {name: default and ast.unparse(default)
                     for name, default in zip(names, defaults)}, takes.vararg, takes.kwarg)


def accepts_same_calls(was: str, now: str) -> bool:
    """Whether every call that was valid is still valid, and has the same meaning."""
    (placed, named, rest, others), (places, names, has_rest, has_others) = map(parameters,
                                                                               (was, now))
    added = names.keys() - named.keys()
    return (places[:len(placed)] == placed and (not rest or (has_rest and places == placed)) and
            all(name in names and default in (None, names[name])
                for name, default in named.items()) and
            all(names[name] is not None for name in added) and
            (not others or has_others or (others.arg == "options" and added)))


def python(context: Context) -> None:
    install_stubs(context.target.bindings)
    facts = list(python_facts(context))
    functions = {fact.split("(")[0]: fact for fact in facts if "(" in fact}

    def is_compatible(line: str) -> bool:
        now = functions.get(line.split("(")[0])
        return now is not None and accepts_same_calls(line, now)
    context.compare("python.txt", facts, is_compatible)
