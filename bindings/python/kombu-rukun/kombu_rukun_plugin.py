"""Registers `rukun://` and `rukuns://` in programs that do not import `kombu_rukun`.

kombu has no entry points for transports, but it loads those for serializers on behalf of every
Celery application. That happens while kombu is partly imported, so this module must stay outside
the `kombu_rukun` package and import almost nothing."""

from kombu.transport import TRANSPORT_ALIASES  # type: ignore[import]

TRANSPORT_ALIASES["rukun"] = TRANSPORT_ALIASES["rukuns"] = "kombu_rukun:Transport"

#: No encoder and no decoder, so kombu gains no usable serializer.
NO_SERIALIZER = (None, None, "application/x-rukun-transport")
