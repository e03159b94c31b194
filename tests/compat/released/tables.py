"""Defines what the table of a release contains. Each table is in COMMIT/table.py."""

import dataclasses
import importlib
import pathlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from kit import HERE, Cluster
from releases import RELEASES

Fields = dict[str, Any]
#: An operation and the fields of its request.
Operation = tuple[str, Fields]
#: Method, path, body and headers.
Request = tuple[str, str, Fields | bytes | None, Mapping[str, str | None]]


class Target(NamedTuple):
    """The paths under test. In an upgrade test, the last three belong to an earlier release."""

    rukund: str
    tool: str
    library: str
    include: str
    source: str

    @property
    def bindings(self) -> str:
        return f"{self.source}/bindings/python"


class Program(NamedTuple):
    """The command of one part.

    Its words may contain {python}, {kit}, {commit}, {bindings} and the fields of Target."""

    name: str
    command: Sequence[str]
    #: If set, three nodes run at RUKUN_ENDPOINTS and RUKUN_HTTP.
    needs_cluster: bool = False


def shared(*names: str) -> list[Program]:
    """Checks in checks/, which take their inputs from the release's table."""
    paths = [f"{{{field}}}" for field in Target._fields]
    return [Program(name, ["{python}", "-Pm", "checks", "{commit}", name, *paths],
                    needs_cluster=name in ("go", "typescript")) for name in names]


def python(name: str, module: str, *arguments: str, needs_cluster: bool = False) -> Program:
    """A module in the release's directory."""
    return Program(name, ["{python}", "-Pm", "{commit}." + module, *arguments], needs_cluster)


def lua() -> Program:
    return Program("lua", ["lua5.4", "{kit}/{commit}/use.lua"], needs_cluster=True)


def c(name: str = "c", *flags: str) -> Program:
    return Program(name, [
        "sh", "-c", '"$@" && exec ./use', "sh", "cc", "-Wall", "-pthread",
        "-Werror=incompatible-pointer-types", "-Werror=implicit-function-declaration", *flags,
        "{kit}/{commit}/use.c", "-o", "use", "-lrukun"], needs_cluster=True)


@dataclasses.dataclass(frozen=True)
class Stored:
    """How the part `data` opens the release's data/ directory."""

    #: By how many days the scenario `later` advances the clock.
    later_days: int = 3653
    #: Whether the Redis data require the token, and the nodes listen for SQS.
    has_sqs_and_redis_tokens: bool = True
    #: How often a request is sent while it returns 503, which means that it had no effect.
    attempts: int = 3
    #: More scenarios. Each takes the Opener.
    scenarios: Sequence[Callable[..., None]] = ()
    #: Cumulative. Reads what the SDKs stored. Takes the Opener, the cluster and `has_locks`.
    read_with_sdks: Callable[..., None] | None = None
    #: Cumulative. Takes the Opener and the node that leads all groups of the data directories.
    check_leader: Callable[..., None] | None = None


@dataclasses.dataclass(frozen=True)
class Release:
    """The parts of a release, and the inputs of the shared checks.

    A table has only what its release added. A cumulative field also applies to all later
    releases, whose recorded lists and data rely on it."""

    commit: str
    #: The parts that use an SDK or the CLI. `upgrades` also runs them with released clients.
    clients: Sequence[Program]
    parts: Sequence[Program]

    #: flags: a setting, its values, and the other flags that it needs.
    settings: Sequence[tuple[str, str, str]] = ()
    #: flags: the settings whose defaults are recorded.
    defaults: Sequence[str] = ()
    #: flags: configuration files by description.
    files: Mapping[str, bytes] = dataclasses.field(default_factory=dict)

    #: abi, cumulative: constants that are not members of an enum in include/.
    constants: Sequence[str] = ()

    #: python, cumulative: public names of modules other than `rukun` and `rukun.aio`.
    modules: Mapping[str, Sequence[str]] = dataclasses.field(default_factory=dict)
    #: python, cumulative: the classes whose constructors are public.
    constructors: Sequence[str] = ()
    #: python: names that appear in settings files, and need Celery or Django to be imported.
    dotted_paths: Sequence[str] = ()
    #: python: the options of `python -m MODULE`.
    module_options: Mapping[str, str] = dataclasses.field(default_factory=dict)

    #: api, tool, metrics: whether the nodes use TLS. Otherwise they listen for SQS.
    uses_tls: bool = False
    #: api, tool, metrics, cumulative: creates objects, so that listings and metrics have rows.
    populate: Callable[[Cluster], None] | None = None
    #: api: whether the OpenAPI schemas are found by name instead of through their routes.
    pins_schema_names: bool = False
    #: api: returns the operations to send, given the IDs of two deliveries.
    operations: Callable[[str, str], Sequence[Operation]] = lambda first, second: ()
    #: api: returns other HTTP requests to send.
    requests: Callable[[], Iterable[Request]] = tuple
    #: tool: one command per line, in the format that checks/cli.py describes.
    commands: str = ""

    stored: Stored = Stored()

    @property
    def folder(self) -> pathlib.Path:
        return HERE / self.commit

    @property
    def history(self) -> list["Release"]:
        """The earlier releases and this one, oldest first."""
        return [load(commit) for commit in RELEASES[:RELEASES.index(self.commit) + 1]]


def load(commit: str) -> Release:
    return importlib.import_module(f"{commit}.table").RELEASE
