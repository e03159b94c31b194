"""What compiled programs rely on in librukun: names and versions of symbols, the name they are
linked with, constants, places of members.

    python3 -m 3c74fb4.abi LIBRUKUN.SO INCLUDE_FOLDER      compares with abi.txt

Needs cc, nm and readelf. More symbols, constants and members, and structs that grew behind their
struct_size, are fine; use.c says whether the library then still keeps to the smaller ones."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

from checks.abi import output_of, soname, symbols
from kit import Checks

HERE = pathlib.Path(__file__).resolve().parent
HEADER = HERE / "rukun-0.1.0.h"


def asked():
    """(what, C expression) of all that the released header had."""
    text = re.sub(r"/\*.*?\*/", "", HEADER.read_text(), flags=re.DOTALL)
    for constant in re.findall(r"\b(RUKUN_\w+) = ", text):
        yield f"constant {constant}", constant
    for constant in "RUKUN_WAIT_FOREVER", "RUKUN_ID_SIZE":
        yield f"constant {constant}", constant
    for title, body in re.findall(r"typedef struct (\w+) \{(.*?)\n\}", text, re.DOTALL):
        yield f"size {title}", f"sizeof({title})"
        for member in re.findall(r"(\w+)(?:\[\d+\]|\)\([^;]*\))?;", body):
            yield f"offset {title}.{member}", f"offsetof({title}, {member})"
            yield f"width {title}.{member}", f"sizeof((({title} *)0)->{member})"


def measured(include):
    """What the compiler says of each, one program a line where the whole does not compile."""
    rows = list(asked())
    values = compiled(include, rows)
    if values is None:
        values = {}
        for row in rows:
            values |= compiled(include, [row]) or {row[0]: "missing"}
    return values


def compiled(include, rows):
    lines = "\n".join(f'printf("{what} %lld\\n", (long long)({expression}));'
                      for what, expression in rows)
    source = f"#include <rukun.h>\n#include <stdio.h>\nint main(void) {{\n{lines}\nreturn 0; }}\n"
    with tempfile.TemporaryDirectory() as folder:
        program = os.path.join(folder, "sizes")
        built = subprocess.run(["cc", "-x", "c", "-", "-I", include, "-o", program], input=source,
                               text=True, capture_output=True)
        if built.returncode != 0:
            return None
        return dict(line.rsplit(" ", 1) for line in output_of(program).splitlines())


def main():
    library, include = sys.argv[1:3]
    check = Checks()
    exported, values = symbols(library), measured(include)
    for line in (HERE / "abi.txt").read_text().splitlines():
        what, wanted = line.rsplit(" ", 1)
        if what == "soname":
            check.same(line, soname(library), wanted)
        elif what == "symbol":
            check(line, wanted in exported)
        elif what.startswith("size ") and f"offset {what[5:]}.struct_size" in values:
            check(f"{line} or more", values[what].isdigit() and int(values[what]) >= int(wanted),
                  values[what])
        else:
            check.same(line, values[what], wanted)
    check.end()


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main()
