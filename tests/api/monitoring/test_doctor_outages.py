"""rukun doctor and rukun top during bootstrap and outages, and with bad certificates."""

import json
import os
import secrets
import subprocess

import pytest
from harness.authority import Authority
from harness.redis_server import Redis
from harness.rukun_cluster import BUILD, SLOW, free_ports, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"
DAY = 86400
TOP = ("top", "--once", "--every", "0")


def expect(words, endpoints, code, *parts, absent=(), **variables):
    """Waits until the command has this exit code and prints all parts."""
    env = os.environ | {"RUKUN_ENDPOINTS": endpoints} | {k: str(v) for k, v in variables.items()}
    said = []

    def check():
        done = subprocess.run([TOOL, *words], env=env, capture_output=True, text=True,
                              timeout=60 * SLOW)
        text = " ".join((done.stdout + done.stderr).split())
        said[:] = [done.returncode, text]
        return (done.returncode == code and all(part in text for part in parts)
                and not any(part in text for part in absent) and done)

    return wait_until(check, what=said, pause=0.2)


def doctor(*arguments, **options):
    return expect(["doctor"], *arguments, **options)


def test_during_bootstrap(fresh):
    cluster = fresh(start=False)
    n1, n2, n3 = cluster
    doctor(n1.rpc, 69, "no node is reachable", "Connection refused")
    n1.start()
    n2.start()
    for endpoint in (n1.rpc, f"http://{n2.http}"):
        done = doctor(endpoint, 1, "have not bootstrapped", f"node n3 ({n3.peer}) is missing",
                      f"node n1 cannot connect to node n3 at {n3.peer}: Connection refused",
                      absent=["no node is reachable", "to node n1", "to node n2"])
        assert done.stderr == ""
    expect(TOP, n1.rpc, 69, "n1 waiting", "n2 waiting", "n3 unknown", "is missing",
           absent=["TOPIC"])

    # n3 runs, but the others do not reach it.
    peer, n3.peer = n3.peer, f"127.0.0.1:{free_ports(1)[0]}"
    n3.start()
    doctor(n1.rpc, 1, f"cannot connect to node n3 at {peer}", absent=["is missing", "is down"])


@pytest.mark.full
def test_without_a_majority(fresh):
    n1, n2, n3 = fresh().wait_ready()
    n3.kill()
    expect(TOP, n1.rpc, 0, "n3 down", "node n3 is down", "TOPIC", absent=["no quorum"])
    n2.kill()
    done = expect([*TOP, "-o", "json"], n1.rpc, 69, "only 1 of 3 voters are up")
    look = json.loads(done.stdout)
    assert [node["up"] for node in look["nodes"]] == [True, False, False] and "queues" not in look


@pytest.mark.slow
def test_a_paused_node(fresh):
    n1, n2, n3 = fresh().wait_ready()
    n1.pause()
    endpoints = f"{n1.rpc},{n2.rpc}"
    doctor(endpoints, 1, "node n1 is down or paused", absent=["no quorum", "node n2", "node n3"])
    expect(TOP, endpoints, 0, "n1 down", "n2 up", "TOPIC")
    n3.pause()
    doctor(n2.rpc, 1, "node n3 is down or paused", "only 1 of 3 voters are up")


def test_a_node_that_lost_its_data(fresh):
    n1, _, n3 = fresh().wait_ready()
    n3.kill()
    n3.wipe()
    n3.start()
    for endpoint in (n1.rpc, f"{n3.rpc},{n1.rpc}", n3.rpc):
        doctor(endpoint, 1, "node n3 is running, but its state is: refused",
               absent=["is down", "is missing"])


def test_endpoints_of_two_clusters(fresh):
    (one,), (other,) = fresh(size=1).wait_ready(), fresh(size=1).wait_ready()
    doctor(f"{one.rpc},{other.rpc}", 1, f"the node at {other.rpc} belongs to a different cluster")


def test_the_endpoint_of_a_removed_node(fresh):
    n1, n2 = fresh(size=2, flags=["--groups", "1"]).wait_ready()
    assert n1.post("/cluster/remove", {"name": "n2"}).status == 200
    doctor(n2.rpc, 1, f"error: node n2 at {n2.rpc} was removed")
    doctor(f"{n2.rpc},{n1.rpc}", 0, f"warning: node n2 at {n2.rpc} was removed")


def test_tokens(fresh, tmp_path):
    token = f"root.{secrets.token_hex(32)}"
    (tmp_path / "token").write_text(token)
    (tmp_path / "token").chmod(0o600)
    flags = ["--admin-token-file", str(tmp_path / "token"), "--auth-mode", "required"]
    cluster = fresh(size=2, flags=flags, start=False)
    n1, n2 = cluster
    n1.start()
    doctor(n1.rpc, 1, f"node n2 ({n2.peer}) is missing", RUKUN_TOKEN=token)
    doctor(n1.rpc, 1, "authentication required", RUKUN_TOKEN="")
    n2.start()
    cluster.wait_ready()
    for endpoint in (n1.rpc, f"http://{n1.http}"):
        doctor(endpoint, 0, "no errors found", RUKUN_TOKEN=token)
        expect(TOP, endpoint, 0, "n2 up", "TOPIC", RUKUN_TOKEN=token)
        for words in (["doctor"], TOP):
            expect(words, endpoint, 1, "invalid token: it is unknown", RUKUN_TOKEN="root.wrong")


def test_redis_is_down(fresh):
    url = f"redis://127.0.0.1:{free_ports(1)[0]}"
    (node,) = fresh(size=1, flags=["--engine", "redis", "--redis-url", url])
    doctor(node.rpc, 1, "node n1 is not ready: Redis:", "refused")
    expect(TOP, node.rpc, 69, "node n1 is not ready")


def test_redis_is_full(fresh):
    with Redis() as server:
        url = f"redis://127.0.0.1:{server.port}?check-ms=100"
        (node,) = fresh(size=1, flags=["--engine", "redis", "--redis-url", url]).wait_ready()
        for limit, code, text in (("1", 1, "90% of its maxmemory"), ("1gb", 0, "no errors found")):
            server("CONFIG", "SET", "maxmemory", limit)
            doctor(node.rpc, code, text)
            assert node.is_ready()


@pytest.mark.full
def test_redis_rejects_writes(fresh):
    with Redis() as server:
        url = f"redis://127.0.0.1:{server.port}"
        node = fresh(flags=["--engine", "redis", "--redis-url", url]).wait_ready()["n1"]
        for replicas, code, text in (("1", 1, "NOREPLICAS"), ("0", 0, "no errors found")):
            server("CONFIG", "SET", "min-replicas-to-write", replicas)
            doctor(node.rpc, code, text, absent=["would not survive"])


@pytest.mark.slow
def test_the_first_diagnosis_names_a_hung_redis(fresh):
    with Redis() as server:
        url = f"redis://127.0.0.1:{server.port}"
        (node,) = fresh(size=1, flags=["--engine", "redis", "--redis-url", url]).wait_ready()
        server.pause()
        report = node.get("/diagnosis", timeout=60 * SLOW)
        server.resume()
        assert report["unchecked"]
        assert any(one["level"] == "wrong" and "Redis" in one["what"] for one in report["findings"])


@pytest.mark.slow
def test_doctor_fails_right_after_redis_hangs(fresh):
    with Redis() as server:
        url = f"redis://127.0.0.1:{server.port}"
        node = fresh(flags=["--engine", "redis", "--redis-url", url]).wait_ready()["n1"]
        doctor(node.rpc, 0)
        server.pause()
        done = subprocess.run([TOOL, "--endpoints", node.rpc, "doctor"], capture_output=True,
                              text=True, timeout=90 * SLOW)
        server.resume()
        assert done.returncode == 1 and "Redis" in done.stdout, done.stdout


@pytest.mark.slow
def test_doctor_succeeds_right_after_a_leadership_transfer(fresh):
    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    doctor(cluster["n1"].rpc, 0)
    for node in [*cluster] * 2:
        assert node.post("/cluster/transfer", {"group": 0, "to": node.name}).status == 200
        done = subprocess.run([TOOL, "--endpoints", node.rpc, "doctor"], capture_output=True,
                              text=True, timeout=60 * SLOW)
        assert done.returncode == 0, done.stdout


@pytest.mark.full
def test_the_certificates_of_a_node_and_a_client(fresh, tmp_path):
    authority, other = Authority(tmp_path / "ca"), Authority(tmp_path / "other", "other")
    authority.list_revoked()
    shown, ada = authority.node("n1", end=20 * DAY), authority.client("ada", end=20 * DAY)
    (node,) = fresh(size=1, flags=[*shown.flags, "--tls-client-auth", "required", "--tls-crl",
                                   str(authority.crl)])

    def check(code, *parts, words=("doctor",), client=ada, ca=authority.ca, scheme="tls", **more):
        expect(words, f"{scheme}://{node.rpc}", code, *parts, RUKUN_CA=ca,
               RUKUN_CERT=client.cert if client else "", RUKUN_KEY=client.key if client else "",
               absent=["no node is reachable", *more.get("absent", [])])

    check(0, "no errors found", absent=["expire"])
    check(1, "the node's certificate is not accepted", "RUKUN_CA", ca=other.ca)
    check(69, "the node's certificate is not accepted", ca=other.ca, words=TOP)
    check(1, "TLS only", scheme="tcp")
    check(1, "certificate required", "RUKUN_CERT", client=None)
    check(1, "the client certificate is not accepted", client=other.client("eve"))
    expired = authority.client("ada", begin=-DAY, end=-60)
    check(1, f"the client certificate {expired.cert} expired on", client=expired)
    soon = authority.client("ada", begin=-90 * DAY, end=DAY)
    check(1, f"error: the client certificate {soon.cert} expires soon", client=soon)

    authority.list_revoked(begin=-30 * DAY, end=DAY)
    check(1, f"CRL in {authority.crl} on node n1 expires soon")
    authority.list_revoked()
    shown.replace_by(authority.node("n1", end=3 * DAY))
    check(0, "warning: the certificate of node n1 expires soon")
    shown.replace_by(authority.node("n1", begin=-90 * DAY, end=3 * DAY))
    check(1, "error: the certificate of node n1 expires soon")
    check(0, "the certificate of node n1 expires soon", "TOPIC", words=TOP)
    shown.replace_by(authority.node("n1", begin=-DAY, end=-60))
    check(1, "node n1 cannot use tls-cert", "has expired")
    node.restart()
    check(1, f"the certificate of the node at {node.rpc} expired on")
    issuer = authority.intermediate(tmp_path / "issuer", "issuer", begin=-90 * DAY, end=DAY)
    shown.replace_by(issuer.node("n1", end=20 * DAY).with_issuer())
    check(1, 'the CA certificate "issuer" expires soon', absent=["certificate of node"])


def test_a_certificate_that_the_other_nodes_reject(fresh, tmp_path):
    authority = Authority(tmp_path / "ca")
    cluster = fresh(size=2, start=False)
    cluster["n1"].extra = authority.node("n1").flags
    cluster["n2"].extra = authority.node("n9").flags
    cluster.start()
    doctor(f"tls://{cluster['n1'].rpc}", 1, "node n1 cannot connect to node n2", "mismatch",
           RUKUN_CA=authority.ca)
