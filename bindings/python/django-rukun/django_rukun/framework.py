"""Django's tasks framework: `django.tasks` from Django 6.0, or its backport `django_tasks`."""

from __future__ import annotations

import importlib
from typing import Any

import django  # type: ignore[import]
from django.conf import settings  # type: ignore[import]

_is_backport = django.VERSION < (6, 0) or any(
    app.partition(".")[0] == "django_tasks" for app in settings.INSTALLED_APPS)
_PACKAGE = "django_tasks" if _is_backport else "django.tasks"


def _module(name: str) -> Any:
    try:
        return importlib.import_module(_PACKAGE + name)
    except ModuleNotFoundError as error:
        if error.name != _PACKAGE:
            raise
        raise ImportError(f"cannot import {_PACKAGE} with Django {django.__version__}: run "
                          "'pip install django-tasks', or use django.tasks of Django 6") from None


task_backends = _module("").task_backends
base = _module(".base")
exceptions = _module(".exceptions")
signals = _module(".signals")
BaseTaskBackend = _module(".backends.base").BaseTaskBackend
normalize_json = (_module(".utils") if _is_backport else
                  importlib.import_module("django.utils.json")).normalize_json
