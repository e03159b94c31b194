"""When each nightly part last passed. Unlike a verdict, this is kept across commits."""

import dataclasses
import fcntl
import json
import pathlib
import time

from runner.plan import Part
from runner.verdicts import OK, Verdict


@dataclasses.dataclass
class Record:
    passed_at: float = 0  # Unix time, or 0 if the last run did not pass
    ran_at: float = 0
    seconds: float = 0


class History:
    def __init__(self, path: pathlib.Path):
        self._path = path

    def _read(self) -> dict[str, dict[str, float]]:
        try:
            return dict(json.loads(self._path.read_text()))
        except (OSError, ValueError):
            return {}

    def of(self, part: Part) -> Record:
        return Record(**self._read().get(part.name, {}))

    def save(self, part: Part, verdict: Verdict) -> None:
        record = Record(time.time() if verdict.text == OK else 0, time.time(), verdict.seconds)
        self._path.parent.mkdir(parents=True, exist_ok=True)
        with open(self._path.with_suffix(".lock"), "w") as lock:  # Checkouts share the file.
            fcntl.flock(lock, fcntl.LOCK_EX)
            new = self._path.with_suffix(".new")
            new.write_text(json.dumps(self._read() | {part.name: vars(record)}, indent=1))
            new.replace(self._path)

    def oldest_first(self, parts: list[Part]) -> list[Part]:
        """Of the parts without a pass, the one that was tried last comes last."""
        return sorted(parts, key=lambda part: (self.of(part).passed_at, self.of(part).ran_at))
