"""Checks an installed package: it loads all its modules, and runs the first example of its guide.

The gate checks staged files, and the nightly step checks the artifacts, also in bare roots. Each
check is therefore one shell script that brings its own files."""

import json
import pathlib
import re
import shlex
import subprocess
from collections.abc import Callable, Iterable

from deploy.packages import contents
from deploy.packages.contents import first_example
from harness.rukun_cluster import Node

Location = str | pathlib.Path
LOADERS = pathlib.Path(__file__).with_name("loaders")

#: By guide: statements that use what its first example sets up, and what they print.
ADAPTER_USES = {
    "celery.md": ("""
app.send_task("installed", queue="installed")
with app.connection() as connection:
    message = connection.SimpleQueue("installed", no_ack=True).get(timeout=30)
print(message.headers["task"])""", "installed\n"),
    "celery-results.md": ("""
app.backend.mark_as_done("installed", total([1, 2]))
print(app.AsyncResult("installed").get(timeout=30))""", "3\n"),
    "django.md": ("""
from django.conf import settings
settings.configure(CACHES=CACHES)
from django.core.cache import cache
cache.set("installed", "cached")
print(cache.get("installed"))""", "cached\n"),
    "flask.md": ("""
browser = app.test_client()
print([browser.get("/visits").json["visits"] for _ in range(2)], browser.get("/prices").json)""",
                 "[1, 2] {'tea': 3}\n"),
}


def loader(name: str) -> dict[str, str]:
    return {name: (LOADERS / name).read_text()}


def is_resty(module: str) -> bool:
    return module.startswith("rukun.resty")


class Installation:
    """A place where packages are installed, and a node that it can reach.

    `shell` runs a script there and returns its output. Each check takes the directory that the
    modules must come from, so that another copy on the machine cannot hide a missing file."""

    def __init__(self, shell: Callable[[str], str], rpc: str, http: str) -> None:
        self._shell = shell
        self._rpc = rpc
        self._http = http

    @classmethod
    def local(cls, node: Node, directory: Location, **variables: Location) -> "Installation":
        """On this machine, with no other environment variables than the given ones."""
        environment = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                       "HOME": directory, "TMPDIR": directory} | variables

        def shell(script: str) -> str:
            done = subprocess.run(["bash", "-ec", script], cwd=directory, env=environment,
                                  capture_output=True, text=True, timeout=300)
            assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
            return done.stdout

        return cls(shell, node.rpc, node.http)

    def run(self, commands: str, files: dict[str, str] | None = None) -> str:
        """Runs the commands in a new directory that has these files."""
        lines = ['cd "$(mktemp -d -p "$HOME")"', f"export RUKUN_ENDPOINTS={self._rpc}"]
        lines += [f"printf %s {shlex.quote(text)} >{name}" for name, text in (files or {}).items()]
        return self._shell("\n".join([*lines, commands]))

    def load_python(self, python: Location, directory: Location, files: set[str],
                    mode: str = "without-frameworks") -> None:
        modules = contents.module_names(files, ".py")
        output = self.run(f"ls {' '.join(f'{directory}/{name}' for name in files)} >/dev/null\n"
                          f"{python} load.py {directory} {mode} {' '.join(modules)}",
                          loader("load.py"))
        assert output == f"loaded {len(modules)}\n"

    def check_python(self, python: Location, directory: Location) -> None:
        self.load_python(python, directory, contents.python_files())
        output = self.run(f"{python} example.py",
                          {"example.py": first_example("python.md", "python")})
        assert re.fullmatch(r"written under fence \d+\n", output), output

    def check_adapters(self, python: Location, directory: Location) -> None:
        """The interpreter must have the frameworks."""
        self.load_python(python, directory, contents.python_files(), "with-frameworks")
        for guide, (use, expected) in ADAPTER_USES.items():
            example = first_example(guide, "python", self._rpc) + use
            assert self.run(f"{python} example.py", {"example.py": example}) == expected, guide

    def check_lua(self, lua: str, directory: Location) -> None:
        modules = [name for name in contents.module_names(contents.lua_files(), ".lua")
                   if not is_resty(name)]
        call = f'dofile("load.lua")("{directory}", "{" ".join(modules)}")'
        output = self.run(f"{lua} -e {shlex.quote(call)}\n{lua} example.lua",
                          loader("load.lua") | {"example.lua": first_example("lua.md", "lua")})
        assert re.fullmatch(rf"loaded {len(modules)}\nheld under fence \d+\n", output), output

    def check_openresty(self, directory: Location, also: Iterable[str] = ()) -> None:
        modules = [*filter(is_resty, contents.module_names(contents.lua_files(), ".lua")), *also]
        files = {"my_rukun.lua": first_example("openresty.md", "lua", self._http),
                 "location.conf": first_example("openresty.md", "nginx")}
        output = self.run(f"DIRECTORY={directory} MODULES='{' '.join(modules)}' "
                          'nginx -p "$PWD" -e stderr -c nginx.conf',
                          files | loader("load.lua") | loader("nginx.conf"))
        assert re.fullmatch(rf"loaded {len(modules)}\nHTTP/1.1 200 .*\nqueued \S+\n", output,
                            re.DOTALL), output

    def check_c(self, include: Location, flags: str) -> None:
        """Each header must compile alone."""
        headers = " ".join(f"{include}/{name}" for name in sorted(contents.headers()))
        output = self.run(f"cc -fsyntax-only -I{include} {headers}\n"
                          f"cc example.c {flags}\n./a.out",
                          {"example.c": first_example("c.md", "c")})
        assert re.fullmatch(r"held under fence \d+\n", output), output

    def check_typescript(self, project: Location) -> None:
        """The package is in the project's node_modules."""
        package = pathlib.Path(project, "node_modules/rukun")
        modules = sorted(contents.typescript_modules())
        exports = json.loads((package / "package.json").read_text())["exports"]
        wanted = [f"dist/{form.format(name)}" for name in modules
                  for form in ("{}.js", "{}.d.ts", "esm/{}.js")]
        wanted += [path for entry in exports.values()
                   for path in (entry.values() if isinstance(entry, dict) else [entry])]
        assert [path for path in wanted if not (package / path).is_file()] == []
        names = [f"rukun{entry[1:]}" for entry in exports]
        names += [f"{package}/dist/{name}.js" for name in modules]
        output = self.run(f"ln -s {package.parent} .\nnode load.cjs\nnode example.mjs",
                          {"load.cjs": f"for (const name of {json.dumps(names)}) require(name);",
                           "example.mjs": first_example("typescript.md", "ts")})
        assert re.fullmatch(r"\d+n? false\n", output), output

    def check_cli(self, directory: Location) -> None:
        output = self.run("command -v rukun\n" + first_example("cli.md", "sh"))
        assert output.startswith(f"{directory}/rukun\n") and self._rpc in output, output
