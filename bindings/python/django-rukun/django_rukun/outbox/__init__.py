"""A transactional outbox. Add "django_rukun.outbox" to INSTALLED_APPS, and migrate.

    with transaction.atomic():
        order = Order.objects.create(item="book")
        outbox.enqueue("orders", {"order": order.pk})

`manage.py rukun_outbox` publishes the committed messages. This is a separate app, so that
projects which use only the cache or task backend get no table."""

from __future__ import annotations

from typing import Any

from django.apps import apps as registry  # type: ignore[import]
from django.conf import settings  # type: ignore[import]
from django.db import connections, router  # type: ignore[import]
from rukun.outbox import Outbox

__all__ = ["enqueue"]

_OUTBOX_OPTIONS = ("serializer", "max_value_bytes")


def enqueue(topic: str, data: Any, *, using: str | None = None, **options: Any) -> str:
    """Inserts a message in the current transaction of the database `using`, and returns its
    publish ID. The options are those of `rukun.Queue.publish`."""
    return _outbox().enqueue(connections[using or _default_database()], topic, data, **options)


def _default_database() -> str:
    return str(router.db_for_write(registry.get_model("rukun_outbox", "Message")))


def _outbox() -> Outbox:
    options = getattr(settings, "RUKUN_OUTBOX", {})
    return Outbox(**{name: options[name] for name in _OUTBOX_OPTIONS if name in options})


def _client_options() -> dict[str, Any]:
    options = {**getattr(settings, "RUKUN_OUTBOX", {}), "connect": False}
    return {name: value for name, value in options.items() if name not in _OUTBOX_OPTIONS}
