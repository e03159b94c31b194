"""Celery and kombu on Rukun.

    import kombu_rukun  # Registers the rukun:// and rukuns:// transports.
    app = Celery(broker="rukun://10.0.0.1:7500;rukun://10.0.0.2:7500")
"""

from kombu.transport import TRANSPORT_ALIASES  # type: ignore[import]

from . import sdk_version  # noqa: F401
from .channel import Channel
from .transport import Transport

__all__ = ["Channel", "Transport"]

TRANSPORT_ALIASES["rukun"] = TRANSPORT_ALIASES["rukuns"] = "kombu_rukun:Transport"

try:  # Entry points register the result backend only if this package is installed.
    from celery.app.backends import BACKEND_ALIASES  # type: ignore[import]
except ImportError:
    pass
else:
    BACKEND_ALIASES["rukun"] = BACKEND_ALIASES["rukuns"] = "kombu_rukun.backend:RukunBackend"
