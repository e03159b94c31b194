"""Elections on real nodes: the order of candidates, hand-over, and who watches."""

import asyncio
import json
import re
import threading
import uuid

import pytest
import rukun
import rukun.aio
from harness.paths import ROOT
from harness.rukun_cluster import wait_until


@pytest.fixture(scope="module")
def client(cluster):
    for node in cluster:
        wait_until(lambda at=node: all(group["machine_version"] >= 3
                                       for group in at.raft()["groups"]))
    with rukun.Client([node.rpc for node in cluster]) as made:
        yield made


@pytest.fixture
def election(client):
    return client.election(uuid.uuid4().hex)


def candidate(client, election, value, elected):
    def run():
        lead = client.election(election.name).campaign(value, wait=20)
        elected.append((value, lead))
    thread = threading.Thread(target=run)
    thread.start()
    info = {"resource": "election/" + election.name}
    wait_until(lambda: any(waiter["owner"].endswith("=" + value) for waiter in
                           client.call("lock.info", **info)["waiters"]))
    return thread


def test_the_documented_http_candidate_is_in_the_same_election(client, cluster):
    section = (ROOT / "docs/concepts/locks.md").read_text().split("### Elections over HTTP")[1]
    fields = json.loads(re.search(r"/lock/acquire[\s\\]+-d '(.*?)'", section)[1])
    fields["session"] = cluster["n1"].post("/session/open", {"ttl_ms": 60000})["session"]
    assert cluster["n1"].post("/lock/acquire", fields).status == 200
    assert client.election("scheduler").leader().value == "10.0.0.1:80"
    with pytest.raises(rukun.LockTimeout):
        client.election("scheduler").campaign("10.0.0.2:80", wait=0.1)


def test_a_late_candidate_is_preferred(client, election):
    assert election.leader() is None
    lead = election.campaign("a=1")
    elected = []
    threads = [candidate(client, election, value, elected) for value in ("b", "c")]
    seen, leaders = threading.Event(), []

    def watch():
        for leader in client.election(election.name).observe(wait=3):
            leaders.append(leader)
            seen.set()

    threads.append(threading.Thread(target=watch))
    threads[-1].start()
    assert seen.wait(10)
    with pytest.raises(rukun.NotFound):
        lead.resign(to="d")
    lead.check()
    lead.resign(to="c")
    wait_until(lambda: elected)
    value, second = elected[0]
    assert value == "c" and election.leader() == ("c", second.fence) and second.fence > lead.fence
    wait_until(lambda: len(leaders) == 2)
    with second:
        pass
    for thread in threads:
        thread.join(20)
    assert [leader.value for leader in leaders] == ["a=1", "c", "b"]
    elected[1][1].resign()


def test_asyncio(client, cluster, election):
    async def main():
        async with await rukun.aio.connect(cluster.nodes[0].rpc) as aio:
            own = aio.election(election.name)
            async with await own.campaign("x") as lead:
                assert await own.leader() == ("x", lead.fence)
                async for leader in own.observe(wait=1):
                    assert leader.value == "x"
                    break
            assert await own.leader() is None
            reader = aio.lock(election.name, shared=True)
            async with reader:
                await reader.upgrade(5)
            queue = aio.queue(election.name)
            await queue.publish(1, headers={"a": "b"}, deliver_at=1.5)
            (job,) = await queue.take(wait=5)
            await job.release()
            (job,) = await queue.take(wait=5)
            assert job.headers == {"a": "b"}
            await job.reject("why")
            assert (await queue.peek(dead=True))[0]["headers"]["rukun-reason"] == "why"
    asyncio.run(asyncio.wait_for(main(), 60))
