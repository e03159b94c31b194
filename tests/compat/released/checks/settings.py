"""The part `flags`: the settings of rukund as flags, environment variables and file keys."""

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator

from checks.context import Context
from tables import Release


def flag_facts(release: Release, rukund: str, folder: str) -> Iterator[str]:
    """The values that --check-config reports. No node starts."""
    plain = {name: value for name, value in os.environ.items() if not name.startswith("RUKUND_")}

    def in_force(name: str, *words: str, **variables: str) -> str:
        output = subprocess.run([rukund, *words, "--check-config"], env=plain | variables,
                                capture_output=True, text=True, cwd=folder).stdout
        found = re.search(rf"^{name} = (.*) ; \w+$", output, re.M)
        return found.group(1) if found else "refused"

    def in_file(name: str, data: bytes, *words: str) -> str:
        with open(f"{folder}/settings", "wb") as file:
            file.write(data)
        return in_force(name, "--config", "settings", *words)

    for verb in "node n1", "client gone", "revoke gone":
        subprocess.run(["rukun", "certs", *verb.split()], cwd=folder, capture_output=True)
    with open(os.open(f"{folder}/certs/token", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("root." + "a" * 64)
    for name, values, needs in release.settings:
        more, variable = needs.format(certs="certs").split(), name.upper().replace("-", "_")
        for value in values.format(certs="certs").split():
            yield f"--{name} {value} is {in_force(name, *more, f'--{name}', value)}"
            yield f"RUKUND_{variable}={value} is " + in_force(name, *more,
                                                              **{f"RUKUND_{variable}": value})
            yield f"{name} = {value} is {in_file(name, f'{name} = {value}'.encode(), *more)}"
    for name in release.defaults:
        yield f"by default {name} is {in_force(name) or 'empty'}"
    for title, data in release.files.items():
        found = in_file("peers" if "peers" in title else "name", data)
        yield f"a file with {title}: {','.join(found.replace(',', ' ').split())}"
    yield "a variable in quotes: " + in_force("name", RUKUND_NAME='"a.b"')


def flags(context: Context) -> None:
    with tempfile.TemporaryDirectory() as folder:
        context.compare("flags.txt", flag_facts(context.release, context.target.rukund, folder))
