"""Wrote this directory, with the build of c88505ea. See recording/release_data.py."""

from recording import version_22
from recording.machine_data import DAY, YEAR
from recording.release_data import main, store_of

from ..stored import write_with_sdks


class Store(store_of("e1be994d")):
    def origins(self, at: str) -> None:
        """A set keeps the origin of its creator."""
        key = {"topic": at + "derived", "name": "s"}
        self("jobset.open", **key, origin=4294967295, ttl_ms=YEAR, keep_ms=YEAR)
        self("queue.publish", topic=key["topic"], jobset="s", data=1)
        self.later(key["topic"], "jobset.open", {"created": False, "origin": 4294967295}, ...,
                   360 * DAY, **key, origin=7)

    def removed(self, at: str) -> None:
        """The first step of each half."""
        super().removed(at)
        version_22.store_all(self, at)
        self.origins(at)
        if at == "late/":
            write_with_sdks(self.cluster)

    def dump(self) -> str:
        """Skips the dump of e1be994d, which requires format 8."""
        assert self.redis("HGET", "rukun:meta", "format") == b"9"
        return store_of("2f6f8116").dump(self)


if __name__ == "__main__":
    main(Store)
