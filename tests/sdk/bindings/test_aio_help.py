"""`help()` describes the asyncio API."""

import inspect

import rukun
import rukun.aio


def test_every_method_has_a_docstring():
    classes = [getattr(rukun.aio, name) for name in rukun.aio.__all__ if name != "connect"]
    assert [f"{kind.__name__}.{name}" for kind in classes
            for name, method in inspect.getmembers(kind, inspect.isfunction)
            if not name.startswith("_") and not method.__doc__] == []


def test_a_method_adds_to_the_text_of_the_blocking_one():
    text = inspect.getdoc(rukun.aio.Cache.memoize)
    assert "timeout: cancels the function" in text
    assert text.endswith(inspect.getdoc(rukun.Cache.memoize))
    assert inspect.getdoc(rukun.aio.Queue.take) == inspect.getdoc(rukun.Queue.take)
