"""Links that break: one of them disturbs nothing, and terms stay bounded whatever they do."""

import contextlib
import itertools
import time

import pytest

from harness import faults
from harness import mounts
from harness.rukun_cluster import SLOW, SPREAD, wait_until

TIMEOUT = 1.0  # the election timeout, as by default


@pytest.fixture
def net(tmp_path):
    """Makes clusters in network namespaces, with the leaders where they are wanted. The data is on
    a tmpfs, because a stall of the shared disk would look like an effect of the broken link."""
    faults.need_network()
    mounts.need_mounts()
    with contextlib.ExitStack() as stack:

        def make(flags=(), **options):
            disk = mounts.Mount(tmp_path / "cluster", "tmpfs", 1024)
            stack.callback(disk.remove)
            cluster = faults.NetCluster(flags=[*flags, *SPREAD], folder=disk.path, **options)
            stack.callback(cluster.close)
            return settled(cluster.wait_ready())

        yield make


def view(node):
    """What the node says of each group: leader and term."""
    return [(line["leader"], line["term"]) for line in node.raft()["groups"]]


def terms(node):
    return [line["term"] for line in node.raft()["groups"]]


def settled(cluster, timeout=40):
    """Until all agree, and leaders have stopped moving to where they are wanted."""
    names = [node.name for node in cluster]
    wanted = [names[number % len(names)] for number in range(len(view(cluster.nodes[0])))]

    def agree():
        views = [view(node) for node in cluster]
        return all(one == views[0] for one in views) and [name for name, _ in views[0]] == wanted

    wait_until(agree, timeout, "leaders where they are wanted")
    return cluster


@contextlib.contextmanager
def healed(cluster):
    """Around a cut: proves that packets met it, and heals it."""
    yield
    assert cluster.dropped() > 0, "nothing met the cut"
    cluster.heal()


def post_without_resend(node, path, fields):
    """A node forwards a request again if it has waited in vain for the response."""
    before = node.metric("rukun_forwarded_requests_total")
    answer = node.post(path, fields)
    assert node.metric("rukun_forwarded_requests_total") <= before + 1, f"{path} was resent"
    return answer


def watch(nodes, seconds, before, servants=()):
    """The nodes see the same leaders and terms all the time, and the servants serve all groups."""
    end, calls = time.monotonic() + seconds * SLOW, itertools.count()
    while time.monotonic() < end:
        for node in nodes:
            assert view(node) == before, f"{node} is disturbed"
        for node in servants:
            for _ in range(9):
                answer = post_without_resend(node, "/cache/put", {"k": f"k{next(calls)}", "v": 1})
                assert answer.status == 200, answer


def all_but(cluster, *nodes):
    return [node for node in cluster if node not in nodes]


def some(count, *ways):
    """The first ones always, the others with --all: they differ in little, and take seconds."""
    return [way if number < count else pytest.param(way, marks=pytest.mark.slow)
            for number, way in enumerate(ways)]


CUTS = {
    "both": lambda cluster, one, other: cluster.cut(one, other),
    "deaf": lambda cluster, one, other: cluster.drop(one, other),
    "mute": lambda cluster, one, other: cluster.drop(other, one),
    "reset": lambda cluster, one, other: cluster.cut(one, other, "REJECT"),
}


@pytest.mark.parametrize("ways", some(1, ("both", "deaf"), ("mute", "reset")))
@pytest.mark.full
def test_one_broken_link(net, ways):
    """Two of three do not hear each other, in one direction or both, in silence or with resets: who
    leads goes on, and its term with it."""
    cluster = net()
    for number, way in enumerate(ways):
        one, other, third = (cluster.nodes[(number + k) % 3] for k in range(3))
        before = view(third)
        with healed(cluster):
            CUTS[way](cluster, one, other)
            watch([third], 3 * TIMEOUT, before, [third])
            # Neither did those two count on, for the day when they are heard again.
            assert terms(one) == terms(other) == [term for _, term in before]
        cluster.wait_ready()
        watch(cluster, 0.5, before)


@pytest.mark.full
@pytest.mark.parametrize("way", some(1, "both", "deaf", "mute", "reset"))
def test_a_third_node_passes_calls_on(net, way):
    """What is asked at a node that does not reach the leader is done by way of the one that does."""
    cluster = net()
    leader = cluster.leader(0)
    far, _ = all_but(cluster, leader)
    with healed(cluster):
        CUTS[way](cluster, far, leader)
        time.sleep(5)  # until the leader's last confirmation of the permissions has expired
        lock = {"resource": "a", "owner": "o", "lease_ms": 60000}
        fence = far.post("/lock/acquire", lock)["fence"]
        for key in range(20):
            put = far.post("/cache/put", {"k": f"p{key}", "v": key})
            assert put.status == 200, cluster.logs()
            assert post_without_resend(far, "/cache/get", {"k": f"p{key}"})["value"] == key
        assert far.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
        assert far.post("/queue/consume", {"topic": "t", "wait_ms": 5000})["message"] == 1
        # A wait is handed on, too, and ends with the client that gave it up.
        waits = {"resource": "a", "owner": "p", "wait_ms": 500}
        assert far.post("/lock/acquire", waits).status in (408, 409)
        assert far.post("/lock/release", {"resource": "a", "owner": "o", "fence": fence}).status == 200


@pytest.mark.full
def test_an_idle_bulk_link_ends_with_the_control_link(net):
    """Otherwise a node forwards requests to a peer that it hears but cannot reach."""
    cluster = net()
    one, other, _ = cluster.nodes

    def has_replicated_all():
        groups = [node.raft()["groups"] for node in cluster]
        return all(len({line[key] for line in lines for key in ("applied", "last_index")}) == 1
                   and lines[0]["applied"] > 2 for lines in zip(*groups))

    wait_until(has_replicated_all, what="the bulk links are idle")
    with healed(cluster):
        cluster.drop(one, other)
        lost = f'"peer connection lost" peer={other.name} link='
        wait_until(lambda: lost + "control" in one.log_text(), what="the control link times out")
        assert lost + "bulk" in one.log_text()


@pytest.mark.parametrize("how", some(1, "REJECT", "DROP"))
@pytest.mark.full
def test_a_flapping_link(net, how):
    """On and off, faster and slower than the election timeout, with resets or without."""
    cluster = net()
    one, other, third = cluster.nodes
    before = view(third)
    for pause in (0.2, 1.3):
        with healed(cluster):
            for _ in range(2):
                cluster.cut(one, other, how)
                watch([third], pause, before)
                cluster.flush()
                watch([third], pause / 2, before, [third])
    cluster.wait_ready()
    assert [view(node) for node in cluster] == [before] * 3, cluster.logs()


@pytest.mark.parametrize("ways", some(1, ((1, 2.5), (3, 0.5)), ((2, 1.6),)))
@pytest.mark.full
def test_a_leader_alone(net, ways):
    """Cut off it counts no terms on; the others need one or two. A node that flaps with all its
    links costs at most two terms each time."""
    cluster = net()
    for flaps, pause in ways:
        victim = cluster.leader()
        before = terms(victim)
        with healed(cluster):
            for _ in range(flaps):
                for node in all_but(cluster, victim):
                    cluster.cut(victim, node)
                time.sleep(0.1 * SLOW)  # A leadership transfer may have begun before the cut.
                mine = terms(victim)
                time.sleep(pause * SLOW)
                assert terms(victim) == mine, "it counts on alone"
                cluster.flush()
                time.sleep(pause / 2 * SLOW)
        cluster.wait_ready()
        grown = [now - then for now, then in zip(terms(victim), before)]
        print(f"{flaps} flaps of {pause} s: terms grew by {grown}")
        assert max(grown) <= 2 * flaps


@pytest.mark.slow
def test_halves_and_bridge_of_five(net):
    """The smaller half waits without counting on, and disturbs nobody when it comes back. Two
    sides that both see a fifth node go on under the leaders they had."""
    cluster = net(size=5)
    few, many = cluster.nodes[:2], cluster.nodes[2:]
    alone = [terms(node) for node in few]
    with healed(cluster):
        for one, other in itertools.product(few, many):
            cluster.cut(one, other)
        wait_until(lambda: all(name in [node.name for node in many] for node in many
                               for name, _ in view(node)), 10, "the larger half has leaders")
        cluster.wait_ready(many)
        before = view(many[0])
        watch(many, 2 * TIMEOUT, before, many[:1])
        assert [terms(node) for node in few] == alone
    cluster.wait_ready()
    assert view(many[0]) == before == view(few[0])
    settled(cluster, 120 + 40)  # A node that lost an election gets no group for two minutes.
    middle, left, right = cluster.nodes[0], cluster.nodes[1:3], cluster.nodes[3:]
    before = view(middle)
    with healed(cluster):
        for one, other in itertools.product(left, right):
            cluster.cut(one, other)
        watch([middle], 4 * TIMEOUT, before, [middle])
        assert all(terms(node) == [term for _, term in before] for node in cluster)
    cluster.wait_ready()
    assert view(middle) == before
