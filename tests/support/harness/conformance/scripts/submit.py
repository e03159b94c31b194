"""The script of one `submit` of a job set."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ..drivers import Fields
from ..job_sets import key_of, submit
from ..sdk import Sdk
from .script import Script


class Submit(Script):
    """Starts a `jobset.submit`. The extra field `jobs` lists the data of a `queue.publish`."""

    def __init__(self, sdk: Sdk, items: list[Any], ignored: Iterable[str] = (), **options: Any):
        super().__init__(sdk, ["jobset.open", "jobset.info", "jobset.seal", "queue.publish"])
        self.ignored.update(ignored)
        self.key = key_of(sdk)
        self.call = submit(self.client, self.key, items, **options)

    def describe(self, method: str, fields: Fields) -> tuple[str, Fields]:
        return method, {"jobs": [job.get("data") for job in fields.get("messages", ())], **fields}

    def state(self, **fields: Any) -> Fields:
        """The response for a set that an earlier run has opened."""
        counters = ("added", "checksum", "total", "pending", "done", "dead", "cancelled")
        return {**self.key, **dict.fromkeys(counters, 0), "state": "open", "created": False,
                "incarnation": 7, "created_at": 1, "keyed": False, **fields}

    def returns(self, **result: Any) -> None:
        """The call ends with these fields, and without another request."""
        assert result.items() <= self.call.result().items()
        self.forbid()

    def fails(self, code: str, outcome: str) -> None:
        error = self.call.error()
        assert (error.code, error.outcome) == (code, outcome), error
        self.forbid()
