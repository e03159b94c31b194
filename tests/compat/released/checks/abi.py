"""The check `abi`: symbols, prototypes, constants and struct layouts of librukun."""

import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterator, Sequence

from checks.context import Context


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def symbols(library: str) -> set[str]:
    """Returns each as name@VERSION, whether or not that version is the default."""
    lines = output_of("nm", "-D", "--defined-only", "--with-symbol-versions", library).splitlines()
    return {line.split()[-1].replace("@@", "@") for line in lines}


def soname(library: str) -> str:
    found = re.search(r"\(SONAME\).*\[(.*)\]", output_of("readelf", "-d", library))
    return found.group(1) if found else ""


def headers(include: str) -> str:
    """The public headers, without comments."""
    text = "".join(file.read_text() for file in sorted(pathlib.Path(include).rglob("*.h")))
    return re.sub(r"/\*.*?\*/", "", text, flags=re.DOTALL)


def declared(include: str) -> Iterator[str]:
    """The subject of a fact for everything that the headers declare."""
    text = headers(include)
    for constant in re.findall(r"\b(RUKUN_\w+) = ", text):
        yield f"constant {constant}"
    for constant in re.findall(r"^#define (RUKUN_(?!VERSION)\w+) +[-(\dU]", text, re.M):
        yield f"constant {constant}"
    for title, body in re.findall(r"typedef struct (\w+) \{(.*?)\n\}", text, re.DOTALL):
        yield f"size {title}"
        for members in re.findall(r"(\w+(?:, \w+)*)(?:\[\w+\]|\)\([^;]*\))?;", body):
            for member in members.split(", "):
                yield f"offset {title}.{member}"
                yield f"width {title}.{member}"
    for result, name, takes in re.findall(
            r"^(?:RUKUN_API|static inline)\s(?:RUKUN_MUST_CHECK\s)?([\w\s*]+?)(rukun_\w+)\(([^;{]*)\)\s*[;{]",
            text, re.M):
        yield " ".join(f"prototype {name} {result} ({takes})".split())


def expression(subject: str) -> str:
    """The C expression for the value of a fact."""
    kind, name, *signature = subject.split()
    title, _, member = name.partition(".")
    return {"constant": name, "size": f"sizeof({name})", "offset": f"offsetof({title}, {member})",
            "width": f"sizeof((({title} *)0)->{member})",
            "prototype": f"__builtin_types_compatible_p(__typeof__({name}), {' '.join(signature)})"}[kind]


def measured(include: str, rows: Sequence[str]) -> list[str]:
    """Compiles subjects into facts. Bisection leaves out those that do not compile."""
    lines = "".join(f'printf("{what} %lld\\n", (long long)({expression(what)}));\n' for what in rows)
    source = ("#include <rukun.h>\n#include <rukun/async.h>\n#include <stdio.h>\n"
              f"int main(void) {{\n{lines}return 0; }}\n")
    with tempfile.TemporaryDirectory() as folder:
        if subprocess.run(["cc", "-x", "c", "-", "-I", include, "-o", f"{folder}/sizes"],
                          input=source, text=True, capture_output=True).returncode == 0:
            return output_of(f"{folder}/sizes").splitlines()
    half = len(rows) // 2
    return measured(include, rows[:half]) + measured(include, rows[half:]) if half else []


def abi(context: Context) -> None:
    library, include = context.target.library, context.target.include
    subjects = list(declared(include)) if context.should_record("abi.txt") else [
        line.rsplit(" ", 1)[0] for line in context.lines("abi.txt")
        if not line.startswith(("soname ", "symbol "))]
    facts = [f"soname {soname(library)}"]
    exported = re.findall(r"^RUKUN_API\s[\w\s*]+?(rukun_\w+)\(", headers(include), re.M)
    facts += [f"symbol {name}" for name in sorted(symbols(library)) if name.split("@")[0] in exported]
    facts += measured(include, subjects)
    values = dict(fact.rsplit(" ", 1) for fact in facts)

    def has_grown(line: str) -> bool:
        """A struct with struct_size may grow, except for rukun_error."""
        what, size = line.rsplit(" ", 1)
        return (what.startswith("size ") and what != "size rukun_error" and
                f"offset {what[5:]}.struct_size" in values and int(values[what]) >= int(size))
    context.compare("abi.txt", facts, has_grown)
