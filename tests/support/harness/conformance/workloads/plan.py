"""What a seed makes of one worker's jobs and faults."""

from __future__ import annotations

import dataclasses
import random

#: Jobs arrive and faults begin within this time.
SPAN_SECONDS = 3.0


@dataclasses.dataclass(frozen=True, order=True)
class Step:
    """The arrival of a job that runs for `seconds`, or a fault that lasts as long."""

    at: float
    kind: str
    seconds: float


@dataclasses.dataclass(frozen=True)
class Plan:
    concurrency: int
    timeout_ms: int | None
    deliveries_max: int
    steps: list[Step]

    @classmethod
    def mixed(cls, seed: int, is_concurrent: bool) -> Plan:
        """Long and waiting jobs need other jobs, so they never take all slots."""
        rng = random.Random(seed)
        kills = rng.randint(1, 2)
        steps = [*_steps(rng, "quick", rng.randint(10, 30), 0, 0.1),
                 *_steps(rng, "snoozing", rng.randint(1, 4), 0, 0.1),
                 *_steps(rng, "cancelled", rng.randint(1, 2), 0.2, 2.5),
                 *_steps(rng, "crashing", 1, 0, 0.2),
                 *_steps(rng, "kill", kills, 0, 0),
                 *_steps(rng, "outage", 1, 0.5, 3)]
        if is_concurrent:
            steps += [Step(0, "long", 0)] * rng.randint(1, 2) + _steps(rng, "waiting", 1, 0, 0)
        # A healthy job can lose an attempt to each fault, and two to the crashing job before that
        # is a suspect. It needs one more to succeed.
        return cls(rng.randint(4, 8) if is_concurrent else 1, None, kills + 4, sorted(steps))

    @classmethod
    def stalling(cls, seed: int) -> Plan:
        """More handlers outlive their timeout than the worker may have."""
        rng = random.Random(seed)
        concurrency = rng.randint(1, 3)
        steps = [*_steps(rng, "deaf", 3 * concurrency, 3, 5),
                 *_steps(rng, "quick", rng.randint(5, 10), 0, 0),
                 *_steps(rng, rng.choice(["kill", "outage"]), 1, 0.5, 2)]
        return cls(concurrency, 500, 16, sorted(steps))


def _steps(rng: random.Random, kind: str, count: int, least: float, most: float) -> list[Step]:
    return [Step(rng.uniform(0, SPAN_SECONDS), kind, rng.uniform(least, most))
            for _ in range(count)]
