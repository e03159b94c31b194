"""Imports modules, and fails unless each one comes from the given directory.

usage: load.py DIRECTORY with-frameworks|without-frameworks MODULE ...

Without the frameworks, an adapter is still compiled, and imported up to its first use of one."""

import importlib
import pathlib
import sys

directory, mode, *names = sys.argv[1:]
own_packages = {name.partition(".")[0] for name in names} | {"rukun"}


def is_adapter(name: str) -> bool:
    return name.partition(".")[0] != "rukun" or name.startswith(("rukun.backends.", "rukun.otel"))


if mode == "with-frameworks":
    import django
    from django.conf import settings

    tasks = [] if django.VERSION >= (6, 0) else ["django_tasks"]
    settings.configure(INSTALLED_APPS=[*tasks, "django_rukun", "django_rukun.outbox"])
    django.setup()

for name in names:
    try:
        path = pathlib.Path(importlib.import_module(name).__file__)
    except ModuleNotFoundError as error:
        if mode == "with-frameworks" or not is_adapter(name) or \
                error.name.partition(".")[0] in own_packages:
            raise
        base = pathlib.Path(directory, *name.split("."))
        path = base / "__init__.py" if base.is_dir() else base.with_suffix(".py")
        compile(path.read_bytes(), str(path), "exec")
    if not path.is_relative_to(directory):
        sys.exit(f"{name} was loaded from {path}, not from {directory}")
print("loaded", len(names))
