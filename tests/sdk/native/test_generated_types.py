"""The generated Go and TypeScript types fit the requests and responses of a real node.

The scenarios of test_openapi.py produce nearly every response field. Here they run over RPC, and
each language's own compiler and codec judge the recorded messages.
"""

import dataclasses
import io
import json
import pathlib
import subprocess
from typing import Any, Iterator

import msgpack
import pytest

from api.protocols import test_openapi as scenarios
from harness.openapi import TOKEN, Api, admin_flags
from harness.openapi_samples import Sample, forms
from harness.rukun_cluster import MSGPACK, ROOT, Answer, Cluster, Node, RpcError, wait_until

pytestmark = pytest.mark.slow

Fields = dict[str, Any]

GO_MODULE = f"""\
module rukun.invalid/rukun/roundtrip
go 1.19
require rukun.invalid/rukun v0.0.0
replace rukun.invalid/rukun => {ROOT / "clients/go"}
"""
# Reads [type name, encoded message] pairs. Decodes each as that type and encodes it again.
GO_PROGRAM = """\
package main

import ("io"; "log"; "os"; "rukun.invalid/rukun/api"; "rukun.invalid/rukun/internal/msgpack")

var types = map[string]func() any{%s}

func must(err error, what any) { if err != nil { log.Fatal(what, ": ", err) } }

func main() {
    input, err := io.ReadAll(os.Stdin)
    must(err, "input")
    var pairs [][][]byte
    must(msgpack.Unmarshal(input, &pairs), "input")
    for _, pair := range pairs {
        name := string(pair[0])
        message := types[name]()
        must(msgpack.Unmarshal(pair[1], message), name)
        output, err := msgpack.Marshal(message)
        must(err, name)
        os.Stdout.Write(output)
    }
}
"""


@dataclasses.dataclass
class Message:
    type: str  # the name of the generated type
    fields: Fields


def type_name(method: str, suffix: str) -> str:
    return method.title().replace(".", "").replace("_", "") + suffix


def type_names(api: Api) -> list[str]:
    return ["Problem", *(type_name(method, suffix) for method in api.bodies
                         for suffix in ("Request", "Response"))]


def for_rpc(value: Any) -> Any:
    """Replaces the JSON form of bytes."""
    if isinstance(value, list):
        return [for_rpc(item) for item in value]
    if not isinstance(value, dict):
        return value
    return {key.removesuffix("_base64"): b"\xff" if key.endswith("_base64") else for_rpc(item)
            for key, item in value.items()}


def outline(value: Any) -> str:
    """Equal for messages that have the same fields and types."""
    if isinstance(value, dict):
        return str({key: outline(item) for key, item in value.items()})
    if isinstance(value, list):
        return str(sorted({outline(item) for item in value}))
    return type(value).__name__


class Recorder(Api):
    """Sends operations over RPC, and keeps one message of each outline."""

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.messages: dict[tuple[str, str], Message] = {}

    def record(self, name: str, fields: Fields) -> None:
        self.messages.setdefault((name, outline(fields)), Message(name, fields))

    def call(self, name: str, fields: Fields, encoding: str = MSGPACK,
             token: str = TOKEN, headers: dict[str, str] | None = None) -> Answer:
        """RPC has no headers, so they are ignored."""
        fields = for_rpc(fields)
        try:
            with self.node.connect(token=token) as rpc:
                status, result = 200, rpc.call(name, **fields)
        except RpcError as error:
            status, result = error.problem["status"], error.problem
            self.record("Problem", result)
        else:
            self.record(type_name(name, "Response"), result)
            if own_fields(self, name).keys() >= fields.keys():
                self.record(type_name(name, "Request"), fields)
        body = {key: value for key, value in result.items() if key != "position"}  # as over HTTP
        return Answer(status, {"Content-Type": encoding}, msgpack.packb(body))


def own_fields(api: Api, method: str) -> Fields:
    """The schemas of a request's fields, without the common fields and alternative names."""
    common = api.document["components"]["schemas"]["Call"]["properties"]
    return {name: field for name, field in api.bodies[method]["properties"].items()
            if field != common.get(name) and not name.endswith(("_base64", "_json"))
            and not field["description"].startswith("Alias of")}


@pytest.fixture(scope="module")
def api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Recorder]:
    with Cluster(size=1, flags=admin_flags(tmp_path_factory.mktemp("types"))) as nodes:
        recorder = Recorder(nodes.wait_ready()["n1"])
        first = {"name": "first", "role": "admin"}
        wait_until(lambda: recorder.call("token.create", first).status == 200, what="a token")
        yield recorder


def send_every_field(api: Recorder) -> None:
    for method, schema in scenarios.operations(api):
        choices = {name for form in forms(schema) for name in form}
        for form in forms(schema):
            for extra in [], *([name] for name in own_fields(api, method) if name not in choices):
                api.call(method, Sample(api, method).request(form + extra))


@pytest.fixture(scope="module")
def messages(api: Recorder) -> list[Message]:
    for scenario in (send_every_field, scenarios.use_locks, scenarios.use_queues,
                     scenarios.use_jobs, scenarios.use_caches, scenarios.use_tokens,
                     scenarios.list_consumers, scenarios.consume_with_details,
                     scenarios.change_members):
        scenario(api)
    assert {name for name, _ in api.messages} == set(type_names(api))
    return list(api.messages.values())


@pytest.fixture(scope="module")
def go_program(api: Recorder, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    directory = tmp_path_factory.mktemp("go")
    entries = (f'"{name}": func() any {{ return new(api.{name}) }}' for name in type_names(api))
    (directory / "go.mod").write_text(GO_MODULE)
    (directory / "main.go").write_text(GO_PROGRAM % ", ".join(entries))
    subprocess.run(["go", "build"], cwd=directory, check=True)
    return directory / "roundtrip"


def through_go(program: pathlib.Path, messages: list[Message]) -> list[Fields]:
    pairs = [[one.type.encode(), msgpack.packb(one.fields)] for one in messages]
    output = subprocess.run([program], input=msgpack.packb(pairs), stdout=subprocess.PIPE,
                            check=True).stdout
    return list(msgpack.Unpacker(io.BytesIO(output)))


def assert_preserved(real: Any, copy: Any, place: str) -> None:
    """The copy may lack fields that are zero. An extra field is required but was absent."""
    if isinstance(real, dict):
        assert copy.keys() <= real.keys(), place
        for key, value in real.items():
            if value or key in copy:
                assert_preserved(value, copy.get(key), f"{place}.{key}")
    elif isinstance(real, list):
        assert len(real) == len(copy), place
        for pair in zip(real, copy):
            assert_preserved(*pair, f"{place}[]")
    else:
        assert (type(real), real) == (type(copy), copy), place


def test_go_types_preserve_every_message(messages: list[Message], go_program: pathlib.Path) -> None:
    for message, copy in zip(messages, through_go(go_program, messages), strict=True):
        assert_preserved(message.fields, copy, message.type)


def test_go_omits_a_zero_only_if_the_node_treats_it_as_absent(api: Recorder,
                                                              go_program: pathlib.Path) -> None:
    zeros = [(method, name) for method, _ in scenarios.operations(api)
             for name, field in own_fields(api, method).items()
             if field.get("minimum", 1) <= 0 and name not in forms(api.bodies[method])[0]]
    copies = through_go(go_program, [Message(type_name(method, "Request"), {name: 0})
                                     for method, name in zeros])
    omitted = [(method, name) for (method, name), copy in zip(zeros, copies) if name not in copy]
    assert ("lock.acquire", "wait_ms") in omitted
    for method, name in omitted:
        form = forms(api.bodies[method])[0]
        with_zero = scenarios.outcome(api, method, form, lambda _, request: request | {name: 0})
        without = scenarios.outcome(api, method, form, lambda _, request: request)
        assert with_zero == without, (method, name)


def test_typescript_types_accept_every_message(messages: list[Message],
                                               tmp_path: pathlib.Path) -> None:
    """In an object literal, tsc rejects unknown, missing and mistyped fields."""
    generated = ROOT / "clients/typescript/src/generated/api"
    lines = [f"export const m{number}: api.{one.type} = {json.dumps(one.fields, default=list)};"
             for number, one in enumerate(messages)]
    lines.append(f'import * as api from "{generated}";')
    (tmp_path / "messages.ts").write_text("\n".join(lines))
    (tmp_path / "tsconfig.json").write_text(json.dumps({"compilerOptions": {
        "strict": True, "noEmit": True, "skipLibCheck": True, "types": [], "lib": ["ES5"]}}))
    result = subprocess.run(["tsc", "--project", tmp_path], capture_output=True, text=True,
                            check=False)
    assert result.returncode == 0, result.stdout
