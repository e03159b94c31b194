"""TLS: whom the client trusts, whom it expects, and who it says it is."""

import random
import subprocess

import pytest
from api.redis.probe import PROBE, Probe
from harness.redis_server import Certificates, Connection, Redis, Sentinels


@pytest.fixture(scope="module")
def certificates():
    with Certificates() as made:
        yield made


@pytest.fixture(scope="module")
def server(certificates):
    with Redis(tls=certificates) as redis:
        yield redis


@pytest.mark.sanitize
def test_trusted(server, certificates):
    with Probe(server.url(query=f"ca={certificates.ca}")) as probe:
        probe.wait_up()
        assert probe.ok("SET", "k", "x" * 1000) == "OK"
        probe.say("subscribe", "c")
        probe.wait_event("channel", channel="c", up=True)
        assert probe.ok("PUBLISH", "c", "m", key="-") == 1
        probe.wait_event("message", payload="m")
        tags = [probe.start("RPUSH", "l", n) for n in range(2000)]
        assert [probe.result(tag)["reply"] for tag in tags] == list(range(1, 2001))
        # A reply of many records.
        probe.script("big", "return string.rep('x', 3000000)")
        assert len(probe.eval("big", ["k"])["reply"]) == 3000000
    with Probe(f"rediss://localhost:{server.port}?ca={certificates.ca}") as probe:
        probe.wait_up()


@pytest.mark.sanitize
@pytest.mark.parametrize("seed", range(3))
def test_commands_that_queue_up_arrive_intact(server, certificates, seed):
    """Small commands and those of many TLS records, more than the socket buffers hold."""
    sizes = random.Random(seed).choices([5, 50, 500, 8100, 16300, 32700, 65400], k=150)
    values = {f"queued:{seed}:{n}": f"{n:03}." * size for n, size in enumerate(sizes)}
    with Probe(server.url(query=f"ca={certificates.ca}&timeout-ms=30000")) as probe:
        probe.wait_up()
        server.pause()
        try:
            tags = [probe.start("SET", *entry, deadline=60000) for entry in values.items()]
            probe.stats()  # The probe responds after it has queued all commands.
        finally:
            server.resume()
        assert {probe.result(tag)["status"] for tag in tags} == {"ok"}
    with server.connect() as redis:
        assert [key for key, value in values.items() if redis("GET", key) != value] == []


def test_an_intermediate_ca_is_enough(certificates, tmp_path):
    def openssl(*words):
        subprocess.run(["openssl", *words], cwd=tmp_path, check=True, capture_output=True)

    new = ("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
    openssl(*new, "-subj", "/CN=root", "-keyout", "root.key", "-out", "root.pem")
    openssl(*new, "-subj", "/CN=issuer", "-keyout", "issuer.key", "-out", "issuer.pem",
            "-CA", "root.pem", "-CAkey", "root.key")
    openssl(*new, "-subj", "/CN=redis", "-keyout", "redis.key", "-out", "redis.pem",
            "-CA", "issuer.pem", "-CAkey", "issuer.key", "-addext", "subjectAltName=IP:127.0.0.1")
    with Redis(tls=certificates) as redis:
        redis("CONFIG", "SET", "tls-cert-file", str(tmp_path / "redis.pem"),
              "tls-key-file", str(tmp_path / "redis.key"))
        with Probe(redis.url(query=f"ca={tmp_path / 'issuer.pem'}")) as probe:
            probe.wait_up()


def refused(url):
    with Probe(url) as probe:
        result = probe.send("GET", "k", deadline=1500)
        assert result["status"] == "unavailable"
        assert not any(line.get("up") for line in probe.lines)
        return result["text"], probe.logs("error")


def test_wrong_authority(server):
    with Certificates() as others:
        text, errors = refused(server.url(query=f"ca={others.ca}"))
        assert "cannot verify the server's certificate" in text
        assert len(errors) == 1
    text, _ = refused(server.url())
    assert "cannot verify the server's certificate" in text


def test_wrong_name(server, certificates):
    text, _ = refused(server.url(query=f"ca={certificates.ca}&server-name=redis.example"))
    assert "cannot verify the server's certificate" in text and "mismatch" in text.lower()
    with Redis(tls=certificates) as redis:
        cert, key = certificates.issue("elsewhere", "DNS:redis.example")
        redis("CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key)
        text, _ = refused(redis.url(query=f"ca={certificates.ca}"))
        assert "mismatch" in text.lower()
        query = f"ca={certificates.ca}&server-name=redis.example"
        with Probe(redis.url(query=query)) as probe:
            probe.wait_up()


def test_insecure_looks_at_nothing(server):
    with Probe(server.url(query="insecure=1")) as probe:
        probe.wait_up()
        assert probe.ok("ECHO", "x", key="-") == "x"


def test_client_certificates(certificates):
    with Redis(tls=certificates, tls_auth_clients="yes") as redis:
        trusted = f"ca={certificates.ca}"
        with Certificates() as others:
            for wrong in "", f"&cert={others.client_cert}&key={others.client_key}":
                with Probe(redis.url(query=trusted + wrong)) as probe:
                    # A reset can overtake the alert, so this may take several attempts.
                    probe.wait(lambda line: line.get("level") == "error" and
                               "rejects the client certificate" in line["text"], timeout=30)
        own = f"cert={certificates.client_cert}&key={certificates.client_key}"
        with Probe(redis.url(query=f"{trusted}&{own}")) as probe:
            probe.wait_up()


def test_a_closed_port(certificates):
    with Redis(tls=certificates) as redis:
        redis.kill()
        text, _ = refused(redis.url(query=f"ca={certificates.ca}"))
    assert text == "not executed before the deadline: Connection refused"


def test_tls_to_a_plain_server(redis):
    text, _ = refused(f"rediss://{redis.address}")
    assert text.startswith("not executed before the deadline: ")


def test_plain_to_a_tls_server(server):
    text, _ = refused(f"redis://{server.address}")
    assert text.startswith("not executed before the deadline: ")


@pytest.mark.parametrize("query, part", [
    ("ca=/nowhere.pem", "ca: /nowhere.pem: No such file"),
    ("cert=/nowhere.pem&key=/nowhere.key", "cert: /nowhere.pem: No such file"),
])
def test_files_that_are_not_there(query, part):
    done = subprocess.run([PROBE, f"rediss://h?{query}"], capture_output=True, text=True)
    assert done.returncode == 2 and part in done.stderr


def test_key_of_another_certificate(certificates):
    query = f"cert={certificates.client_cert}&key={certificates.server_key}"
    done = subprocess.run([PROBE, f"rediss://h?{query}"], capture_output=True, text=True)
    assert done.returncode == 2 and "does not match the certificate" in done.stderr


def convert(*words):
    return subprocess.run(["openssl", *map(str, words)], capture_output=True, check=True).stdout


def test_files_as_people_save_them(certificates, tmp_path):
    """Each is as good as the clean file."""
    clean = certificates.ca.read_text()
    ca, both = tmp_path / "ca", tmp_path / "both.pem"
    both.write_bytes(clean.encode() + convert("ec", "-in", certificates.client_key)
                     + certificates.client_cert.read_bytes())
    with Redis(tls=certificates, tls_auth_clients="yes") as redis:
        for data in (clean.encode("utf-8-sig"), f"of us all\n{clean}".encode(),
                     convert("x509", "-in", certificates.ca, "-outform", "DER")):
            ca.write_bytes(data)
            with Probe(redis.url(query=f"ca={ca}&cert={both}")) as probe:
                probe.wait_up()


def test_files_are_read_again(certificates, tmp_path):
    """What connects next has the new ones; those that are no good are named, and not used."""
    ca = tmp_path / "ca.pem"
    ca.write_bytes(certificates.ca.read_bytes())
    with Certificates() as others, Redis(tls=certificates) as redis, \
            Connection(redis.port, context=certificates.client_context()) as admin, \
            Probe(redis.url(query=f"ca={ca}")) as probe:
        def connect_again():
            since = len(probe.lines)
            admin("CLIENT", "KILL", "TYPE", "normal")
            probe.wait_up(since=since)
        probe.wait_up()
        ca.write_text("no certificate")
        connect_again()
        assert any("keeping the previous certificates: ca: " in text for text in probe.logs("error"))
        admin("CONFIG", "SET", "tls-cert-file", others.server_cert, "tls-key-file",
              others.server_key)
        ca.write_bytes(others.ca.read_bytes())
        connect_again()


@pytest.mark.sanitize
def test_restarted_under_load(certificates):
    with Redis(tls=certificates, aof=True) as redis:
        with Probe(redis.url(query=f"ca={certificates.ca}")) as probe:
            probe.wait_up()
            probe.load(10, 50, 10000)
            for _ in range(3):
                since = len(probe.lines)
                redis.restart()
                probe.wait_up(since=since)
            load = probe.stop_load()
            for key, (acked, unknown, _) in load["keys"].items():
                assert acked <= int(redis("GET", key)) <= acked + unknown, key


@pytest.mark.full
def test_sentinels_by_tls(certificates):
    with Sentinels(tls=certificates) as group:
        url = group.url(query=f"ca={certificates.ca}")
        with Probe(url) as probe:
            probe.wait_up()
            old = group.master()
            old.kill()
            since = len(probe.lines)
            group.wait_failover(old)
            probe.wait_up(since=since, timeout=20)
