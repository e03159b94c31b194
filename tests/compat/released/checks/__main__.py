"""Runs one shared check with the table of one release.

    python3 -m checks COMMIT CHECK RUKUND TOOL LIBRUKUN INCLUDE SOURCE [--record]"""

import sys

import tables
from checks import abi, alerts, api, cli, metrics, python_names, sdks, settings, stored
from checks.context import Context
from kit import Checks

CHECKS = {"flags": settings.flags, "abi": abi.abi, "python": python_names.python, "api": api.api,
          "tool": cli.tool, "metrics": metrics.metrics, "alerts": alerts.alerts, "go": sdks.go,
          "typescript": sdks.typescript, "data": stored.data}


def main() -> None:
    words = [word for word in sys.argv[1:] if word != "--record"]
    if len(words) != 2 + len(tables.Target._fields) or words[1] not in CHECKS:
        sys.exit(__doc__)
    commit, name, *paths = words
    check = Checks("things stored", "lost") if name == "data" else Checks()
    check.part(CHECKS[name], Context(check, tables.load(commit), tables.Target(*paths),
                                     may_record="--record" in sys.argv))
    check.end()


if __name__ == "__main__":
    main()
