#!/usr/bin/python3
"""The house rules that are programs: `./dev check` runs this.

    check.py [--root DIR] [RULE ...]

Prints one line a finding, as file:line: text, and exits 1 if there is any. Notes (files
that have grown past the size we aim at) do not fail.
"""

import argparse
import itertools
import pathlib
import sys
import time

import dependencies
import downloads
import headers
import layers
import links
import lint
import lint_sdks
import manual
import python_layers
import style
import timers
from tree import Tree

RULES = {
    "layers": lambda tree: itertools.chain(
        layers.check_includes(tree), dependencies.check_cycles(tree),
        dependencies.check_file_cycles(tree), python_layers.check_imports(tree)),
    "sizes": style.check_sizes,
    "calls": style.check_calls,
    "marks": style.check_marks,
    "builds": style.check_builds,
    "scripts": style.check_scripts,
    "timers": timers.check_timers,
    "pins": downloads.check_pins,
    "links": links.check_links,
    "manual": manual.check_manual,
    "headers": headers.check_headers,
    "lint": lint.check_lint,
    "go": lint_sdks.check_go,
    "typescript": lint_sdks.check_typescript,
    "javascript": lint_sdks.check_javascript,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--root", type=pathlib.Path,
                        default=pathlib.Path(__file__).resolve().parents[2])
    parser.add_argument("rules", nargs="*", metavar="RULE", help=", ".join(RULES))
    options = parser.parse_args()
    unknown = set(options.rules) - set(RULES)
    if unknown:
        parser.error(f"no such rule: {', '.join(sorted(unknown))}")

    tree = Tree(options.root)
    failed = False
    for name in options.rules or RULES:
        began = time.monotonic()
        findings = sorted(RULES[name](tree))
        for finding in findings:
            print(finding)
        errors = [finding for finding in findings if not finding.is_note]
        failed = failed or bool(errors)
        verdict = f"{len(errors)} findings" if errors else "ok"
        print(f"check {name}: {verdict} ({time.monotonic() - began:.1f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
