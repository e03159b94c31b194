"""Runs one check against what a release has recorded.

    python3 -m checks COMMIT CHECK RUKUND TOOL BUILD LIBRUKUN INCLUDE SOURCE [--record]"""

import sys

from checks.context import Context, Target
from checks.table import CHECKS
from kit import Checks


def main() -> None:
    words = [word for word in sys.argv[1:] if word != "--record"]
    if len(words) != 2 + len(Target._fields) or words[1] not in CHECKS:
        sys.exit(__doc__)
    commit, name, *paths = words
    check = Checks("things stored", "lost") if name == "data" else Checks()
    function, *arguments = CHECKS[name]
    check.part(function, Context(check, commit, Target(*paths), may_record="--record" in sys.argv),
               *arguments)
    check.end()


if __name__ == "__main__":
    main()
