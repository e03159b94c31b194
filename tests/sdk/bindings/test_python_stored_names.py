"""Keys of memoize and pickles name the SDK's classes as 0.8.0 did, wherever these are defined.

The expected values are those of that release. Never change them."""

import hashlib
import importlib
import pickle
import subprocess
import sys

import pytest
import rukun
import rukun.aio
from harness.paths import BUILD

RECORDS = {
    "rukun.cache": rukun.Entry(1, 2), "rukun.election": rukun.Leader("a", 1),
    "rukun.extensions": rukun.Extension(1, b""), "rukun.hooks": rukun.Connection("closed"),
    "rukun.limiter": rukun.Decision(True, 1, 0), "rukun.near": rukun.Near(),
    "rukun.job": rukun.Snooze(1), "rukun.messages": rukun.Message("t", 1),
    "rukun.errors": rukun.Gone("gone"), "rukun.records": rukun.Published("m1", False)}
CLASSES = """Cache Client Election Job JobSet Leadership Limiter Lock NearCache Queue Queues
    Schedule Selection Tenant""".split()


def handles(client):
    return [client, client.cache("a"), client.cache("a", near=True), client.queue("a"),
            client.queues("a"), client.lock("a"), client.election("a"), client.limiter("a", 1),
            client.schedule("a"), client.queue("a").jobset("b"), client.call, client.close,
            client.queue("a").info, client.queue("a").take, client.cache("a").get]


def test_the_keys_of_memoize():
    client = rukun.Client(connect=False)
    cache = client.cache()
    cache.delete = str
    values = [*handles(client), *handles(rukun.aio.Client(client)), rukun.deadline, rukun.carry,
              *(getattr(module, name) for module in (rukun, rukun.aio) for name in CLASSES),
              *(each for each in RECORDS.values() if isinstance(each, tuple)),
              *map(type, RECORDS.values()), rukun.Task, rukun.TypedSerializer, rukun.Job.check]
    keys = " ".join(map(cache.memoize(60, name="n")(lambda value: None).forget, values))
    assert hashlib.sha256(keys.encode()).hexdigest()[:16] == "37e3104e7ecdea2d"


@pytest.mark.parametrize("module", RECORDS)
def test_a_pickle_has_the_released_name_and_opens_in_a_new_process(module):
    data = pickle.dumps(record := RECORDS[module], 2)
    assert f"c{module}\n{type(record).__name__}\n".encode() in data
    done = subprocess.run(
        [sys.executable, "-B", "-S", "-c",
         "import pickle, sys; print(repr(pickle.load(sys.stdin.buffer)), end='')"],
        env={"PYTHONPATH": str(BUILD / "bindings/python")}, input=data, capture_output=True)
    assert done.stdout.decode() == repr(record), done.stderr


@pytest.mark.parametrize("module", ["rukun.lock", "rukun.queue", "rukun.handling.scheduler"])
def test_other_modules_have_no_stub(module):
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module(module)
