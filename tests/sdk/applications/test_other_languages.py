"""Go and TypeScript workers handle a typed job of Python, with the tracing recipe's code."""

import dataclasses
import datetime
import os
import pathlib
import re
import shutil
import subprocess

import pytest
import rukun
import rukun.otel
from harness.paths import BUILD, ROOT
from opentelemetry import propagate
from opentelemetry.sdk.trace import TracerProvider

WORKERS = pathlib.Path(__file__).with_name("workers")
NOW = datetime.datetime(2027, 1, 5, tzinfo=datetime.timezone.utc)
#: A new trace would have the flag "random", which Debian's old OpenTelemetry for Go rejects.
CALLER = propagate.extract({"traceparent": f"00-{'1' * 32}-{'2' * 16}-01"})


@dataclasses.dataclass
class Order:
    at: datetime.datetime
    prices: list[float]


@dataclasses.dataclass
class Invoice:
    due: datetime.datetime
    total: float


def recipe(language):
    page = (ROOT / "docs/recipes/opentelemetry.md").read_text()
    return re.search(rf"^```{language}\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)[1]


def build_go():
    """Debian installs OpenTelemetry into a GOPATH. A fixed path lets Go cache the build."""
    path = BUILD / "tests/sdk/traced-go"
    shutil.rmtree(path, ignore_errors=True)
    for name in "worker", "rukun.invalid":
        (path / "src" / name).mkdir(parents=True)
    (path / "src/rukun.invalid/rukun").symlink_to(ROOT / "clients/go")
    (path / "src/worker/tracing.go").write_text(recipe("go"))
    shutil.copy(WORKERS / "worker.go.txt", path / "src/worker/worker.go")
    subprocess.run(["go", "build", "-o", path / "worker", "worker"], check=True, env=os.environ | {
        "GO111MODULE": "off", "GOFLAGS": "", "GOPATH": f"{path}:/usr/share/gocode"})
    return [path / "worker"]


def build_typescript():
    """The output stays in the repository, where Node can resolve "rukun"."""
    subprocess.run([ROOT / "tests/sdk/build-typescript"], check=True)
    (path := ROOT / "build/traced-typescript").mkdir(parents=True, exist_ok=True)
    (path / "tracing.mts").write_text(recipe("ts"))
    shutil.copy(WORKERS / "worker.ts.txt", path / "worker.mts")
    subprocess.run(["tsc", "--strict", "--target", "es2022", "--lib", "es2022", "--skipLibCheck",
                    "--module", "node16", "--types", "node", "worker.mts"], cwd=path, check=True)
    return ["node", path / "worker.mjs"]


@pytest.fixture(autouse=True)
def uninstrument():
    yield
    rukun.otel.uninstrument()


@pytest.mark.parametrize("build", [build_go, build_typescript], ids=["go", "typescript"])
def test_a_worker_returns_a_typed_result_and_continues_the_trace(endpoint, build):
    rukun.otel.instrument(provider := TracerProvider())
    environment = {"PATH": os.environ["PATH"], "RUKUN_ENDPOINTS": endpoint}
    with rukun.Client(endpoint) as client, subprocess.Popen(build(), env=environment) as worker:
        try:
            with provider.get_tracer("test").start_as_current_span("request", CALLER) as span:
                ticket = rukun.Task("orders", Order, result=Invoice).publish(
                    client, Order(NOW, [1.5, 2]))
            assert ticket.result(timeout=120) == Invoice(NOW + datetime.timedelta(days=1), 3.5)
        finally:
            worker.kill()
        jobs = []
        for topic in "parts", "next", "next":
            jobs += client.queue(topic).take(wait=120)
            jobs[-1].ack()
    assert [int(job.headers["traceparent"].split("-")[1], 16) for job in jobs] == \
        [span.get_span_context().trace_id] * 3
