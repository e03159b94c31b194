"""A Redis address that goes to another server leads no request, subscription or migration there."""

import concurrent.futures
import contextlib
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from harness.redis_server import Certificates, Cluster, Redis, Tap, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RUKUND, Node
from harness.secure_cluster import SecureCluster
from harness.stores import documented_rights

pytestmark = pytest.mark.nightly

# What a node may send before it knows the server, and what the tests send themselves.
CHECKS = {"auth", "info", "config|get", "select", "role", "client|setname", "hmget",
          "cluster|slots", "config|resetstat", "ping"}
SENTINEL_TRAFFIC = {"publish", "subscribe"}
CLUSTER_RIGHTS = ["+cluster|slots", "+asking", "+spublish", "+ssubscribe"]


def flags(url: str) -> list[str]:
    return ["--engine", "redis", "--redis-url", url]


def ok(node: Node, path: str, **fields: Any) -> Any:
    response = node.post(path, fields)
    assert response.status == 200, response
    return response.data


def messages(node: Node, topic: str = "orders") -> list[str] | None:
    response = node.post("/queue/peek", {"topic": topic, "deadline_ms": 1000})
    return [line["message"] for line in response["messages"]] if response.status == 200 else None


def commands(*servers: Redis) -> set[str]:
    """The commands that the servers have received since their statistics were reset."""
    lines = [line for server in servers for line in server("INFO", "commandstats").splitlines()]
    return {line.split(":")[0].removeprefix("cmdstat_") for line in lines if ":" in line}


def populate(url: str, *servers: Redis, has_owner: bool = True) -> None:
    """Gives the servers the data of another Rukun cluster, or leaves them to another program."""
    if has_owner:
        with Nodes(1, flags(url)) as nodes:
            ok(nodes.wait_ready()["n1"], "/queue/publish", topic="orders", data="theirs")
            ok(nodes["n1"], "/cache/put", key="price", value="theirs")
    for server in servers:
        wait_until(lambda: "name=rukund" not in server("CLIENT", "LIST"))
        server("CONFIG", "RESETSTAT")


def restrict(*servers: Redis, more: list[str] | None = None) -> None:
    for server in servers:
        server("ACL", "SETUSER", "rukun", *documented_rights(), *(more or []))


@contextlib.contextmanager
def waiting_requests(node: Node) -> Iterator[list[concurrent.futures.Future[Any]]]:
    """One request of each kind, which the node holds while it has no Redis."""
    wait_until(lambda: node.metric("rukun_redis_up") == 0, what="the node notices the outage")
    requests = {"/queue/consume": {"topic": "orders", "wait_ms": 3000},
                "/queue/publish": {"topic": "orders", "data": "late"},
                "/cache/get": {"key": "price"}, "/cache/put": {"key": "price", "value": "late"},
                "/cache/invalidate": {}, "/lock/acquire": {"resource": "r", "owner": "a"}}
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        sent = [pool.submit(node.post, path, {**fields, "deadline_ms": 5000})
                for path, fields in requests.items()]
        wait_until(lambda: node.metric("rukun_redis_pending") >= 4, what="the requests wait")
        yield sent


@pytest.mark.parametrize("is_secure", [False, True])
def test_waiting_requests_stay_away_from_another_clusters_server(
        tmp_path: pathlib.Path, is_secure: bool) -> None:
    with contextlib.ExitStack() as stack:
        tls = stack.enter_context(Certificates()) if is_secure else None
        own, other = (stack.enter_context(Redis(aof=True, tls=tls)) for _ in range(2))
        address = stack.enter_context(Tap(own))
        scheme, query = ("rediss", f"prefix=app:&ca={tls.ca}") if tls else ("redis", "prefix=app:")
        populate(other.url("/2", query), other)
        url = f"{scheme}://rukun:secret@127.0.0.1:{address.port}/2?{query}"
        (own.config).write_text(
            f"{own.config.read_text()}user rukun {' '.join(documented_rights())}\n")
        restrict(own, other)
        nodes = stack.enter_context(
            SecureCluster(tmp_path, flags(url)) if is_secure else Nodes(1, flags(url)))
        node = nodes.wait_ready()["n1"]
        ok(node, "/queue/publish", topic="orders", data="ours")
        ok(node, "/cache/put", key="price", value="ours")
        own.kill()
        with waiting_requests(node) as sent:
            address.redis = other
        assert [request.result().status in (503, 504) for request in sent] == [True] * len(sent)
        assert commands(other) <= CHECKS | {"acl|setuser"}
        assert "Redis contains the data of cluster" in node.get("/readyz")["reason"]

        address.redis = own.start()
        nodes.wait_ready()
        assert messages(node) == ["ours"]


def sentinel_of(port: int) -> Redis:
    return Redis(watch=[f"monitor main 127.0.0.1 {port} 2"])


def test_the_master_that_a_sentinel_names_is_checked() -> None:
    with Redis(aof=True) as own, Redis() as other, Tap(own) as address, \
            sentinel_of(address.port) as sentinel, \
            Nodes(1, flags(f"redis+sentinel://{sentinel.address}/main")) as nodes:
        populate(other.url(), other)
        node = nodes.wait_ready()["n1"]
        ok(node, "/queue/publish", topic="orders", data="ours")
        own.kill()
        with waiting_requests(node) as sent:
            address.redis = other
            wait_until(lambda: "Redis contains the data of cluster" in node.log_text())
            assert commands(other) <= CHECKS | SENTINEL_TRAFFIC
            address.redis = own.start()
        assert sent[0].result()["message"] == "ours", "requests wait, as through a failover"


@pytest.mark.parametrize("has_owner", [False, True])
def test_another_groups_sentinel_does_not_move_the_node(has_owner: bool) -> None:
    with Redis() as own, Redis() as other, sentinel_of(own.port) as first, \
            sentinel_of(own.port) as second, sentinel_of(other.port) as foreign, \
            Tap(first) as address, Nodes(1, flags(
                f"redis+sentinel://127.0.0.1:{address.port},{second.address}/main")) as nodes:
        populate(other.url(), other, has_owner=has_owner)
        node = nodes.wait_ready()["n1"]
        ok(node, "/queue/publish", topic="orders", data="ours")
        address.redis = foreign

        def is_examined() -> bool:
            own("CLIENT", "KILL", "TYPE", "normal")  # makes the node ask the next Sentinel
            return "role" in commands(other)
        wait_until(is_examined, 30, pause=0.3)
        wait_until(lambda: messages(node) == ["ours"])
        for _ in range(5):  # a node starts with a random Sentinel
            node.restart()
            nodes.wait_ready()
            assert messages(node) == ["ours"]
        assert commands(other) <= CHECKS | SENTINEL_TRAFFIC


def test_an_empty_master_is_accepted_once_all_sentinels_name_it() -> None:
    with Redis() as old, Redis() as new, sentinel_of(old.port) as sentinel, \
            Nodes(1, flags(f"redis+sentinel://{sentinel.address}/main")) as nodes:
        node = nodes.wait_ready()["n1"]
        sentinel("SENTINEL", "REMOVE", "main")
        sentinel("SENTINEL", "MONITOR", "main", "127.0.0.1", new.port, 2)
        old.kill()
        wait_until(lambda: new("HEXISTS", "rukun:meta", "cluster"), 40, "the node claims it")
        ok(node, "/queue/publish", topic="orders", data="ours")


def take_address(server: Redis, former: Redis) -> None:
    """Restarts a server on the port of one that has died."""
    server.kill()
    server.config.write_text(
        server.config.read_text().replace(f"\nport {server.port}\n", f"\nport {former.port}\n"))
    server.port = former.port
    server.start()


def cluster_url(*servers: Redis) -> str:
    hosts = ",".join(server.address for server in servers)
    return f"redis+cluster://rukun:secret@{hosts}?prefix=app:"


def small_cluster(count: int) -> Cluster:
    """Its servers have the documented user, and serve without each other."""
    user = " ".join(["rukun", *documented_rights(), *CLUSTER_RIGHTS])
    cluster = Cluster(layout=Cluster.even_layout(count), node_timeout_ms=600_000, aof=True,
                      cluster_require_full_coverage="no")
    for server in cluster.servers:
        server.config.write_text(f"{server.config.read_text()}user {user}\n")
    restrict(*cluster.servers, more=CLUSTER_RIGHTS)
    return cluster


@pytest.mark.parametrize("has_owner", [False, True])
@pytest.mark.parametrize("loses_meta", [False, True])
def test_another_cluster_at_a_masters_address_gets_nothing(has_owner: bool,
                                                           loses_meta: bool) -> None:
    with small_cluster(2) as ours, small_cluster(1) as theirs, \
            Nodes(1, flags(cluster_url(*ours.servers))) as nodes:
        [other] = theirs.servers
        populate(cluster_url(other), other, has_owner=has_owner)
        node = nodes.wait_ready()["n1"]
        of_meta = ours.owner(ours.slot("app:rukun:meta"))
        [lost] = [server for server in ours.servers if (server is of_meta) == loses_meta]
        topics = {ours.owner(ours.slot(name)) is lost: name for name in "abcdefgh"}
        for topic in topics.values():
            ok(node, "/queue/publish", topic=topic, data="ours")
        for server in ours.servers:
            wait_until(lambda: server("KEYS", "app:rukun:{[0-9]*}:meta"), what="its copy exists")
        lost.kill()
        take_address(other, lost)
        other("CONFIG", "RESETSTAT")
        late = node.post("/queue/publish", {"topic": topics[True], "data": 1, "deadline_ms": 3000})
        assert late.status in (503, 504), late
        assert "another Redis Cluster" in str(node.get("/health")["missing_shards"])
        for _ in range(5):  # a node starts with a random address
            assert messages(node, topics[False]) == ["ours"]
            node.restart()
            nodes.wait_ready()
        assert commands(other) <= CHECKS

        other.kill()
        lost.start()
        wait_until(lambda: messages(node, topics[True]) == ["ours"])


@pytest.mark.slow
def test_an_empty_cluster_never_replaces_one_that_responds() -> None:
    with small_cluster(2) as ours, small_cluster(1) as theirs, \
            Nodes(1, flags(cluster_url(*ours.servers))) as nodes:
        node, [other] = nodes.wait_ready()["n1"], theirs.servers
        ours.servers[0].kill()
        take_address(other, ours.servers[0])
        topic = next(name for name in "abcdefgh" if other("CLUSTER", "KEYSLOT", name) < 8192)
        late = node.post("/queue/publish", {"topic": topic, "data": 1, "deadline_ms": 15_000})
        assert late.status in (503, 504) and other("DBSIZE") == 0


@pytest.mark.parametrize("keeps_data", [False, True])
def test_a_rebuilt_cluster_is_accepted(keeps_data: bool) -> None:
    """The server returns with a new node ID."""
    with small_cluster(1) as redis, Nodes(1, flags(cluster_url(*redis.servers))) as nodes:
        node, [server] = nodes.wait_ready()["n1"], redis.servers
        ok(node, "/queue/publish", topic="orders", data="old")
        server.kill()
        (server.folder / "nodes.conf").unlink()
        server.start() if keeps_data else server.restart_empty()
        # It has claimed the slots of its keys, which CLUSTER SLOTS of Valkey may not show yet.
        ranges = [word.split("-") for word in server("CLUSTER", "NODES").split()[8:]]
        taken = {slot for ends in ranges for slot in range(int(ends[0]), int(ends[-1]) + 1)}
        server("CLUSTER", "ADDSLOTS", *set(range(Cluster.SLOTS)) - taken)
        wait_until(lambda: node.post("/queue/publish", {
            "topic": "orders", "data": "new", "publish_id": "p"}).status == 200, 40)
        assert messages(node) == (["old", "new"] if keeps_data else ["new"])
        assert ("has no owner" in node.log_text()) != keeps_data


def test_a_migration_stops_before_it_reaches_another_server(tmp_path: pathlib.Path) -> None:
    with Redis() as own, Redis() as other, Tap(own) as address:
        populate(own.url(), own)
        populate(other.url(), other)

        def move(data: bytes) -> None:
            if b"SCAN" in data and address.redis is own:
                address.redis = other
                own("CLIENT", "KILL", "TYPE", "normal")
        address.before = move
        done = subprocess.run([RUKUND, "migrate", address.url(), "--drop-definitions",
                               "--to", tmp_path / "out"],
                              capture_output=True, text=True, timeout=120)
        assert done.returncode != 0 and "start again" in done.stderr, done
        assert commands(other) <= CHECKS
