"""Django backends for Rukun: the cache `django_rukun.RukunCache`, and the task backend
`django_rukun.tasks.RukunBackend` with the command `manage.py rukun_worker`."""

from . import sdk_version  # noqa: F401
from .cache import RukunCache
from .locks import LockError, LockNotOwnedError

__all__ = ["LockError", "LockNotOwnedError", "RukunCache"]
