"""The table of steps, and which of them a run consists of."""

import dataclasses

TIERS = ("default", "full", "all")


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    limit_seconds: int
    tier: str
    is_background: bool
    needs: tuple[str, ...]


def parse(table: str) -> list[Step]:
    return [Step(name, int(limit), tier, lane == "back", tuple(needs))
            for name, limit, tier, lane, *needs in map(str.split, table.splitlines())]


def select(steps: list[Step], tier: str, names: list[str]) -> list[Step]:
    """The named steps or, without names, those up to this tier."""
    if names:
        return [step for step in steps if step.name in names]
    return [step for step in steps if TIERS.index(step.tier) <= TIERS.index(tier)]


def with_builds(steps: list[Step], selected: list[Step]) -> list[Step]:
    """Adds the steps that the selected ones need. Those precede them in the table."""
    names = {step.name for step in selected}
    for step in reversed(steps):
        if step.name in names:
            names.update(step.needs)
    return [step for step in steps if step.name in names]
