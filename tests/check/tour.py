"""tour.py FILE api|sdk: fails unless the tour has covered every feature on both engines.

FILE has the operations that succeeded, as harness/tour.py records them."""

import pathlib
import re
import sys
from collections.abc import Iterable, Iterator

from harness.conformance.drivers import selected_drivers
from harness.paths import ROOT

ENGINES = ("embedded", "redis")
#: An engine, an interface and one of its operations.
Use = tuple[str, str, str]


def api_operations() -> Iterator[Use]:
    """Those that a client can send, and that the engine supports."""
    table = (ROOT / "core/api/operations.def").read_text()
    for row in re.split(r"^RK_OPERATION\(", table, flags=re.MULTILINE)[1:]:
        if "PERMISSION(INTERNAL" in row:
            continue
        area, verb = re.findall(r'"(\w+)"', row)[:2]
        (on_redis,) = re.findall(r"ENGINES\(\w+, (\w+)\)", row)
        for engine in ENGINES[:1] if on_redis == "NONE" else ENGINES:
            yield engine, "api", f"{area}.{verb}"


def sqs_actions() -> Iterator[Use]:
    for path in (ROOT / "server/rukund/sqs").glob("*/actions.def"):
        for action in re.findall(r"^RK_S[QN]S_ACTION\((\w+)", path.read_text(), re.MULTILINE):
            yield from ((engine, "sqs", action) for engine in ENGINES)


def sdk_commands() -> Iterator[Use]:
    """The commands of the drivers' protocol. A driver is exempt from a capability that it lacks."""
    protocol = (ROOT / "tests/sdk/conformance/README.md").read_text()
    cells = re.findall(r"^\| (`\w+\.\w+`.*?) \|", protocol, re.MULTILINE)
    for command in re.findall(r"`(\w+\.\w+)`", " ".join(cells)):
        for driver in selected_drivers().values():
            if command.partition(".")[2] not in driver.lacks:
                yield from ((engine, driver.name, command) for engine in ENGINES)


def findings(required: Iterable[Use], record: str) -> list[str]:
    recorded = {tuple(line.split()) for line in record.splitlines()}
    return [f"{' '.join(use)}: no test of the tour succeeds with it"
            for use in sorted(set(required) - recorded)]


def main(file: str, part: str) -> int:
    required = {*api_operations(), *sqs_actions()} if part == "api" else set(sdk_commands())
    found = findings(required, pathlib.Path(file).read_text())
    print(*found, f"tour: {len(required)} operations, {len(found)} findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
