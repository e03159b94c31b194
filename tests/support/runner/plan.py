"""The table of steps, and which of their parts a run consists of."""

import dataclasses

TIERS = ("default", "full", "nightly")
BUILD = "build"
ALONE = "-"  # the lane of a part that needs the machine to itself


@dataclasses.dataclass(frozen=True)
class Part:
    name: str  # STEP, or STEP/PART
    tier: str
    lane: str
    budget_seconds: int  # of CPU time
    limit_seconds: int

    @property
    def step(self) -> str:
        return self.name.partition("/")[0]

    @property
    def file_name(self) -> str:
        return self.name.replace("/", "-")


def parse(table: str) -> list[Part]:
    return [Part(name, tier, lane, int(budget), int(limit))
            for name, tier, lane, budget, limit in map(str.split, table.splitlines())]


def select(parts: list[Part], tier: str, names: list[str]) -> list[Part]:
    """The named steps and parts or, without names, all up to this tier. The name of a step does
    not include the parts that a higher tier adds to it."""
    def is_selected(part: Part) -> bool:
        if TIERS.index(part.tier) <= TIERS.index(tier):
            return not names or part.step in names or part.name in names
        first = next(one for one in parts if one.step == part.step)
        return part.name in names or (part.step in names and part.tier == first.tier)

    return list(filter(is_selected, parts))


def with_build(parts: list[Part], selected: list[Part]) -> list[Part]:
    """Every part but those of the step `check` tests the build, which therefore comes first."""
    if all(part.step == "check" for part in selected):
        return selected
    return [part for part in parts if part.name == BUILD] + \
        [part for part in selected if part.name != BUILD]


def stages(parts: list[Part]) -> list[list[Part]]:
    """A stage is one part that runs alone, or consecutive parts that have lanes."""
    found: list[list[Part]] = []
    for part in parts:
        if found and ALONE not in (part.lane, found[-1][0].lane):
            found[-1].append(part)
        else:
            found.append([part])
    return found
