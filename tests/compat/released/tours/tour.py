"""A tour is a series of requests and CLI commands about one area, which runs on a new cluster."""

import dataclasses
from collections.abc import Callable, Iterable, Mapping, Sequence

from kit import Cluster, Fields

#: An operation and the fields of its request.
Operation = tuple[str, Fields]
#: Method, path, body and headers.
Request = tuple[str, str, Fields | bytes | None, Mapping[str, str | None]]


@dataclasses.dataclass(frozen=True)
class Tour:
    """The recorded facts refer to requests and commands by position, so append new ones."""

    name: str
    #: One command per line, in the format that checks/cli.py describes.
    commands: str
    #: Returns the operations to send, given the IDs of two deliveries.
    operations: Callable[[str, str], Sequence[Operation]]
    #: Creates objects, so that listings and metrics have rows. Later tours have them too.
    populate: Callable[[Cluster], None] | None = None
    #: Returns other HTTP requests to send.
    requests: Callable[[], Iterable[Request]] = tuple
    #: Whether the nodes use TLS. Otherwise they listen for SQS.
    uses_tls: bool = False
