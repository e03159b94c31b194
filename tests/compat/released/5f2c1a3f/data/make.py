"""Wrote this directory, with the build of 5f2c1a3f. See recording/release_data.py."""

from typing import Any

from recording import cache_tags, controls, version_23, version_24
from recording.machine_data import DAY, YEAR
from recording.release_data import main, store_of

from ..stored import write_with_sdks


class Store(store_of("c88505ea")):
    entries_per_call = 1

    def later(self, what: str, /, *line: Any, **fields: Any) -> None:
        """A lock that was held stays closed after a restore."""
        if what.endswith("who does not keep it"):
            operation, wanted, _, until = line
            super().later(what + ": closed", operation, None, {"status": 409, "code": "held"}, until,
                          resource=fields["resource"], owner="c")
            line = operation, wanted, None, until
        super().later(what, *line, **fields)

    def tenant_keys(self, at: str) -> None:
        """Jobs of a tenant hold a unique key, a window, a publish ID and a result."""
        topic = at + "tenant keys"
        job = {"topic": topic, "tenant": "acme", "data": 1, "report_duplicates": True}
        self("queue.configure", topic=topic, keep_ms=YEAR, dedup_ms=DAY)
        finished = self("queue.publish", **job)["id"]
        self("queue.ack", id=self.take(topic)[0]["id"], value="done")
        self.later(topic + ": a result", "queue.job", {"result": "done"}, None, 360 * DAY,
                   id=finished)
        for title, option in {"a unique key": {"unique": {"key": "May"}},
                              "a window": {"unique": {"key": "June", "scope": "window"}},
                              "a publish ID": {"publish_id": "p"}}.items():
            first = self("queue.publish", **job, **option)["id"]
            self.later(f"{topic}: {title}", "queue.publish", {"id": first, "duplicate": True},
                       {"duplicate": True}, DAY // 2, **job, **option)

    def removed(self, at: str) -> None:
        """The first step of each half."""
        super().removed(at)
        for module in version_23, version_24, cache_tags, controls:
            module.store_all(self, at)
        self.tenant_keys(at)
        if at == "late/":
            write_with_sdks(self.cluster)

    def dump(self) -> str:
        """Skips the dump of c88505ea, which requires format 9."""
        assert self.redis("HGET", "rukun:meta", "format") == b"12"
        return store_of("2f6f8116").dump(self)


if __name__ == "__main__":
    main(Store)
