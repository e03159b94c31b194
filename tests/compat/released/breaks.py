"""Reads breaks.txt, and applies it to the output of a part."""

import pathlib
import re
from collections.abc import Sequence

#: Stored data and formats have no intended breaks.
LINE = re.compile(r"((?:names|examples|protocols|clients)/\S+): (\S.*?) # \S.*")


def parse(text: str) -> dict[str, list[str]]:
    """Returns the texts for each part."""
    texts: dict[str, list[str]] = {}
    for line in text.splitlines():
        if found := LINE.fullmatch(line):
            texts.setdefault(found[1], []).append(found[2])
        elif line and not line.startswith("#"):
            raise ValueError(f'breaks.txt: "{line}" is not "PART: TEXT # REASON" with a part of '
                             "names, examples, protocols or clients")
    return texts


INTENDED = parse(pathlib.Path(__file__).with_suffix(".txt").read_text())


def apply(texts: Sequence[str], code: int, lines: list[str]) -> tuple[int, list[str]]:
    """Returns the exit code and the output of a part without its intended failures.

    An exception is never intended, because it hides the checks that would have followed."""
    summary = re.fullmatch(r"(\d+ .*), (\d+) broken", lines[-1])
    if not summary:
        return code, lines
    accepted = [line for line in lines if line.startswith("BROKEN ") and "ended by " not in line
                and any(text in line for text in texts)]
    unused = [f"BROKEN no failed check contains this text of breaks.txt: {text}" for text in texts
              if not any(text in line for line in accepted)]
    count = int(summary[2]) - len(accepted) + len(unused)
    return int(count > 0), [*(line for line in lines[:-1] if line not in accepted), *unused,
                            f"{summary[1]}, {count} broken"]
