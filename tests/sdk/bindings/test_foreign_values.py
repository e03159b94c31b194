"""msgpack extensions, and reads of more keys than fit one request, in Python and Lua."""

import asyncio
import datetime
import subprocess
from collections.abc import Iterator

import msgpack
import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import MSGPACK, Cluster

UTC = datetime.timezone.utc


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """One node, so that every client reads the latest write."""
    with Cluster(size=1) as nodes:
        yield nodes.wait_ready()


def lua(cluster: Cluster, script: str) -> str:
    prelude = 'local cache = assert(require("rukun").connect({ endpoints = arg[1] })):cache("c")\n'
    done = subprocess.run(["lua5.4", "-", cluster["n1"].rpc], input=prelude + script, text=True,
                          capture_output=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.mark.parametrize("given, in_python, in_lua", [
    (msgpack.Timestamp(86_400), datetime.datetime(1970, 1, 2, tzinfo=UTC), "86400"),
    (msgpack.Timestamp(1, 500_000_000), datetime.datetime(1970, 1, 1, 0, 0, 1, 500_000, UTC),
     "1.5"),
    (msgpack.Timestamp(-86_400), datetime.datetime(1969, 12, 31, tzinfo=UTC), "-86400"),
    (msgpack.Timestamp(2 ** 40), rukun.Extension(-1, (2 ** 40).to_bytes(12, "big")), str(2 ** 40)),
    *((msgpack.ExtType(7, b"a" * size), rukun.Extension(7, b"a" * size), "7:" + "a" * size)
      for size in (0, 1, 3, 16, 300))], ids=range(9))
def test_extensions(cluster: Cluster, given: object, in_python: object, in_lua: str) -> None:
    body = msgpack.packb({"cache": "c", "key": "k", "value": [given, "next"]})
    response = cluster["n1"].request("POST", "/cache/put", body, {"Content-Type": MSGPACK})
    assert response.status == 200
    assert lua(cluster, """local value, after = table.unpack((assert(cache:get("k"))))
        print(type(value) == "table" and value.type .. ":" .. value.data or value, after)
    """) == in_lua + "\tnext"
    with rukun.Client(cluster["n1"].rpc) as client:
        assert client.cache("c").get("k") == [in_python, "next"]


def test_get_many_takes_any_number_of_keys(cluster: Cluster) -> None:
    entries = {str(number): number for number in (1, 1000, 1001, 2001)}
    keys = [str(number) for number in range(1, 2002)]

    async def read() -> dict[str, int]:
        async with await rukun.aio.connect(cluster["n1"].rpc) as client:
            return await client.cache("c").get_many(keys)

    with rukun.Client(cluster["n1"].rpc) as client:
        client.cache("c").put_many(entries)
        assert client.cache("c").get_many(keys) == asyncio.run(read()) == entries
    assert lua(cluster, """local keys, sum = {}, 0
        for i = 1, 2001 do keys[i] = tostring(i) end
        for _, value in pairs(assert(cache:get_many(keys))) do sum = sum + value end
        print(sum)""") == str(sum(entries.values()))


def test_a_lua_worker_fails_only_the_job_that_it_cannot_decode(cluster: Cluster) -> None:
    node = cluster["n1"]
    node.post("/queue/configure", {"topic": "numbers", "deliveries_max": 1})
    node.post("/queue/publish", {"topic": "numbers",
                                 "messages": [{"data": n} for n in (1, 2 ** 64 - 1, 2)]})
    assert lua(cluster, """local client = require("rukun").connect({ endpoints = arg[1] })
        assert(client:queue("numbers"):run(function(job)
            print(job.data)
            return job.data ~= 2
        end))
    """).split() == ["1", "2"]
    letter, = node.post("/queue/peek", {"topic": "numbers", "dead": True})["messages"]
    assert "cannot decode the job's data" in letter["headers"]["rukun-reason"]


def test_the_results_of_a_job_set_can_have_extensions(cluster: Cluster) -> None:
    node, key = cluster["n1"], {"topic": "dates", "name": "s"}
    node.post("/jobset/open", key)
    node.post("/queue/publish", {"topic": "dates", "jobset": "s", "data": 1})
    delivery = node.post("/queue/consume", {"topic": "dates"})["id"]
    node.post("/queue/ack", {"id": delivery, "value": msgpack.Timestamp(86_400)}, MSGPACK)
    with rukun.Client(node.rpc) as client:
        row, = client.queue("dates").jobset("s").results()
        assert row.result == datetime.datetime(1970, 1, 2, tzinfo=UTC)
    assert lua(cluster, """local client = require("rukun").connect({ endpoints = arg[1] })
        print(assert(client:queue("dates"):jobset("s"):results())[1].result)""") == "86400"
