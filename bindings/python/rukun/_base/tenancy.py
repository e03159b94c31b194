"""How a message, a submit or a next step gets its tenant."""

from __future__ import annotations

import enum
from typing import Final


class NoTenant(enum.Enum):
    """The type of `NO_TENANT`."""

    NO_TENANT = "NO_TENANT"

    def __repr__(self) -> str:
        return "rukun.NO_TENANT"


#: As a `tenant`, it keeps a follow-up, a submit or a next step from inheriting one. With
#: `Queue.tenant`, it selects the keys of the messages that have none.
NO_TENANT: Final = NoTenant.NO_TENANT


def tenant_of(own: str | NoTenant | None, inherited: str | None = None) -> str | None:
    """The tenant in a request, given an option and its default."""
    if own is None:
        return inherited
    return None if isinstance(own, NoTenant) else own
