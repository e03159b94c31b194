"""Gives the app a label that does not collide with a project's own app named "outbox"."""

from django.apps import AppConfig  # type: ignore[import]


class OutboxConfig(AppConfig):  # type: ignore[misc]
    name = "django_rukun.outbox"
    label = "rukun_outbox"
    verbose_name = "Rukun outbox"
