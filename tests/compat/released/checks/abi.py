"""The part `abi`: symbols, prototypes, constants and struct layouts of librukun."""

import re
import subprocess
import tempfile
from collections.abc import Iterator, Sequence

from checks.context import Context
from tables import Release

#: The name of a fact, and the C expression for its value.
Row = tuple[str, str]


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def symbols(library: str) -> set[str]:
    """Returns each as name@VERSION, whether or not that version is the default."""
    lines = output_of("nm", "-D", "--defined-only", "--with-symbol-versions", library).splitlines()
    return {line.split()[-1].replace("@@", "@") for line in lines}


def soname(library: str) -> str:
    found = re.search(r"\(SONAME\).*\[(.*)\]", output_of("readelf", "-d", library))
    return found.group(1) if found else ""


def declared(release: Release) -> Iterator[Row]:
    """Everything that the headers in the release's include/ directory declare."""
    text = "".join(file.read_text() for file in sorted((release.folder / "include").rglob("*.h")))
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.DOTALL)
    for constant in (*re.findall(r"\b(RUKUN_\w+) = ", text),
                     *(name for one in release.history for name in one.constants)):
        yield f"constant {constant}", constant
    for title, body in re.findall(r"typedef struct (\w+) \{(.*?)\n\}", text, re.DOTALL):
        yield f"size {title}", f"sizeof({title})"
        for members in re.findall(r"(\w+(?:, \w+)*)(?:\[\d+\]|\)\([^;]*\))?;", body):
            for member in members.split(", "):
                yield f"offset {title}.{member}", f"offsetof({title}, {member})"
                yield f"width {title}.{member}", f"sizeof((({title} *)0)->{member})"
    for result, name, takes in re.findall(
            r"^RUKUN_API (?:RUKUN_MUST_CHECK )?([\w\s*]+?)(rukun_\w+)\(([^;]*)\);", text, re.M):
        kind = " ".join(f"{result} ({takes})".split())
        yield f"prototype {name}", f"__builtin_types_compatible_p(__typeof__({name}), {kind})"


def measured(include: str, rows: Sequence[Row]) -> list[str]:
    """Compiles the rows into facts. Bisection leaves out the rows that do not compile."""
    lines = "".join(f'printf("{what} %lld\\n", (long long)({expression}));\n'
                    for what, expression in rows)
    source = ("#include <rukun.h>\n#include <rukun/async.h>\n#include <stdio.h>\n"
              f"int main(void) {{\n{lines}return 0; }}\n")
    with tempfile.TemporaryDirectory() as folder:
        if subprocess.run(["cc", "-x", "c", "-", "-I", include, "-o", f"{folder}/sizes"],
                          input=source, text=True, capture_output=True).returncode == 0:
            return output_of(f"{folder}/sizes").splitlines()
    half = len(rows) // 2
    return measured(include, rows[:half]) + measured(include, rows[half:]) if half else []


def abi(context: Context) -> None:
    library = context.target.library
    facts = [f"soname {soname(library)}"]
    facts += [f"symbol {name}" for name in sorted(symbols(library))
              if name.startswith("rukun_")]
    facts += measured(context.target.include, list(declared(context.release)))
    values = dict(fact.rsplit(" ", 1) for fact in facts)

    def has_grown(line: str) -> bool:
        """A struct with struct_size may grow, except for rukun_error."""
        what, size = line.rsplit(" ", 1)
        return (what.startswith("size ") and what != "size rukun_error" and
                f"offset {what[5:]}.struct_size" in values and int(values[what]) >= int(size))
    context.compare("abi.txt", facts, has_grown)
