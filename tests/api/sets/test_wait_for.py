"""`queue.wait_for`: the broker holds a job until a job set ends, on either engine."""

import pytest

from api.queues.topics import LONG_MS, Topic, bodies_of
from harness.rukun_cluster import RpcError, wait_until

DAY_MS = 86_400_000


@pytest.fixture
def parents(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


@pytest.fixture
def children(cluster):
    with cluster["n2"].connect() as rpc:
        yield Topic(rpc)


def submit(topic, name, keep_ms=DAY_MS, **fields):
    topic.rpc.call("jobset.open", topic=topic.name, name=name, keep_ms=keep_ms)
    topic.call("publish", data=name, jobset=name, **fields)
    topic.rpc.call("jobset.seal", topic=topic.name, name=name)


def wait_for(parents, job, children, name, **fields):
    parents.call("wait_for", id=job["id"], to=children.name, jobset=name,
                 **{"delay_ms": LONG_MS, **fields})


def await_state(topic, job, state):
    wait_until(lambda: topic.call("job", id=job["id"])["state"] == state, what=state)


def test_the_end_of_the_set_wakes_the_job_in_its_place(cluster, parents, children):
    parents.publish("parent", "later")
    [job] = parents.consume(1)
    submit(children, "set")
    with cluster["n3"].connect() as worker:
        wait_for(Topic(worker, parents.name), job, children, "set")
    link = {"topic": children.name, "name": "set"}
    status = parents.call("job", id=job["id"])
    assert (status["state"], status["waiting_for"]) == ("delayed", link)
    assert [line.get("waiting_for") for line in parents.call("peek")["messages"]] == [link, None]
    children.drain()
    await_state(parents, job, "ready")
    rerun, _ = parents.consume(report_failures=True)
    assert rerun["message"] == "parent" and not {"failures", "headers"} & set(rerun)
    assert parents.call("job", id=job["id"])["waiting_for"] == link
    parents.call("nack", id=rerun["id"], delay_ms=LONG_MS)
    assert "waiting_for" not in parents.call("job", id=job["id"])


@pytest.mark.parametrize("end", ["before", "cancel", "timer"])
def test_other_ends_of_a_wait(parents, children, end):
    parents.publish("parent")
    [job] = parents.consume()
    submit(children, "set")
    if end == "before":
        children.drain()
    wait_for(parents, job, children, "set", delay_ms=50 if end == "timer" else LONG_MS)
    if end == "cancel":
        children.rpc.call("jobset.cancel", topic=children.name, name="set")
    await_state(parents, job, "ready")


def test_one_set_wakes_many_jobs(parents, children):
    parents.publish(*range(300))
    submit(children, "set")
    for job in parents.consume():
        wait_for(parents, job, children, "set")
    children.drain()
    wait_until(lambda: parents.call("info")["ready"] == 300)
    assert parents.drain() == list(range(300))


def test_an_earlier_wait_does_not_end_a_later_one(parents, children):
    parents.publish("parent", "witness")
    job, witness = parents.consume()
    for name in "first", "second":
        submit(children, name)
    wait_for(parents, job, children, "first")
    wait_for(parents, witness, children, "first")
    parents.call("redrive", ids=[job["message_id"]])
    wait_for(parents, parents.consume()[0], children, "second")
    children.call("ack", id=children.consume(1)[0]["id"])
    await_state(parents, witness, "ready")
    assert parents.call("job", id=job["id"])["state"] == "delayed"


def test_a_rerun_needs_no_allowance_of_its_tenant(parents, children):
    parents.call("plan", tenant="free", rate_max=2, rate_period_ms=DAY_MS)
    parents.publish(*range(5), tenant="free")
    submit(children, "set")
    jobs = parents.consume()
    for job in jobs:
        wait_for(parents, job, children, "set")
    assert parents.consume() == []
    children.drain()
    for job in jobs:
        await_state(parents, job, "ready")
    assert bodies_of(jobs) == parents.drain() == [0, 1]


def test_the_other_sets_outlast_their_keep_ms(parents, children):
    parents.publish("parent")
    for name in "needed", "unneeded":
        submit(children, name, keep_ms=100)
    submit(parents, "awaited", delay_ms=LONG_MS)
    wait_for(parents, parents.consume()[0], parents, "awaited",
             other_topics=[children.name] * 2, other_jobsets=["needed", "absent"])
    children.drain()
    wait_until(lambda: [line["name"] for line in children.rpc.call(
        "jobset.list", topic=children.name)["jobsets"]] == ["needed"])


@pytest.mark.parametrize("cycle, text", [("member", "its own job set"), ("group", "behind this")])
def test_a_deadlock_leaves_the_job_in_flight(parents, cycle, text):
    if cycle == "group":
        parents.publish("parent", group="g")
    submit(parents, "set", group="g")
    [job] = parents.consume()
    with pytest.raises(RpcError, match=f"deadlock.*{text}"):
        wait_for(parents, job, parents, "set")
    assert parents.call("job", id=job["id"])["state"] == "in_flight"


@pytest.mark.parametrize("name, fields, error", [
    ("typo", {}, 'not_found.*"typo"'),
    ("set", {"other_jobsets": ["one"]}, "invalid.*other_topics"),
    ("set", {"delay_ms": 0}, "delay_ms"),
])
def test_bad_input_changes_nothing(parents, children, name, fields, error):
    parents.publish("parent")
    [job] = parents.consume()
    submit(children, "set")
    with pytest.raises(RpcError, match=error):
        wait_for(parents, job, children, name, **fields)
    parents.call("ack", id=job["id"])


def test_a_settled_delivery_cannot_wait(parents, children):
    parents.publish("parent")
    [job] = parents.consume()
    submit(children, "set")
    wait_for(parents, job, children, "set")
    with pytest.raises(RpcError, match="stale_delivery"):
        wait_for(parents, job, children, "set")


def test_a_successor_waits_for_the_whole_parent(parents, children):
    def edit(text):
        return parents.call("publish", data=text, unique={"key": "doc", "replace": True})

    edit("old")
    [job] = parents.consume()
    assert "replaced" not in edit("newer")
    submit(children, "set")
    wait_for(parents, job, children, "set")
    assert edit("newest")["replaced"] and parents.consume() == []
    children.drain()
    await_state(parents, job, "ready")
    assert parents.drain() == ["old", "newest"]


def test_a_node_that_stops_wakes_its_jobs(fresh):
    nodes = fresh().wait_ready()
    with nodes["n1"].connect() as rpc, nodes["n2"].connect() as worker:
        parents, children = Topic(rpc), Topic(rpc)
        parents.publish("parent")
        submit(children, "set")
        [job] = parents.consume()
        wait_for(Topic(worker, parents.name), job, children, "set")
        nodes["n2"].stop()
        await_state(parents, job, "ready")


def test_a_waiting_job_cannot_be_repaired(parents, children):
    parents.publish("old")
    [job] = parents.consume()
    submit(children, "set")
    wait_for(parents, job, children, "set")
    with pytest.raises(RpcError, match="set that has its old data") as caught:
        parents.call("redrive", ids=[job["message_id"]], data="new")
    assert caught.value.code == "invalid"
    assert [line["message"] for line in parents.call("peek")["messages"]] == ["old"]
