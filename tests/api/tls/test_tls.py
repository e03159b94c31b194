"""TLS at the doors for clients: who gets in, who is told what, and files that change."""

import concurrent.futures
import http.client
import json
import os
import random
import socket
import ssl
import subprocess
import time

import msgpack
import pytest
import rukun
from harness.authority import Authority
from harness.rukun_cluster import BUILD, Cluster, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def stranger(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("stranger") / "ca", "somebody else")


@pytest.fixture(scope="module")
def node(authority):
    """One with a certificate of its own, whose files may be replaced."""
    shown = authority.node("n1")
    with Cluster(1, flags=[*shown.flags, "--tls-crl", str(authority.crl)], start=False) as cluster:
        authority.list_revoked()
        cluster.start()
        node = cluster["n1"]
        node.shown = shown
        context = ssl.create_default_context(cafile=str(authority.ca))
        wait_until(lambda: get(node, context, "/readyz")[0] == 200, what="a ready node")
        yield node


def get(node, context, path):
    host, port = node.http.split(":")
    connection = http.client.HTTPSConnection(host, int(port), timeout=10, context=context)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read()
    except OSError as error:
        return 0, error
    finally:
        connection.close()


def context_of(authority, client=None):
    context = ssl.create_default_context(cafile=str(authority.ca))
    if client is not None:
        context.load_cert_chain(client.cert, client.key)
    return context


def call(node, authority, **options):
    """One call of a client; the error's text, or "" when all went well."""
    try:
        with rukun.Client(f"tls://{node.rpc}", ca=authority.ca, deadline=20, **options) as client:
            client.cache().put("key", 1)
        return ""
    except rukun.CannotConnect as error:
        return str(error)


def test_others_speak_to_it(node, authority):
    url = f"https://{node.http}/cache/put"
    for version in ("--tlsv1.2", "--tlsv1.3"):
        done = subprocess.run(["curl", "-sS", version, "--tls-max", version[6:], "--cacert",
                               authority.ca, url, "-d", '{"k":"a","v":1}'],
                              capture_output=True, text=True, check=False)
        assert '"ok":true' in done.stdout, done.stderr
    old = subprocess.run(["curl", "-sS", "--tls-max", "1.1", "--cacert", authority.ca, url],
                         capture_output=True, check=False)
    assert old.returncode != 0
    for door in (node.http, node.rpc):
        shown = subprocess.run(["openssl", "s_client", "-connect", door, "-CAfile", authority.ca,
                                "-verify_return_error", "-verify_hostname", "localhost"],
                               input="", capture_output=True, text=True, check=False)
        assert "Verification: OK" in shown.stdout, shown.stderr


def test_clients_speak_to_it(node, authority, monkeypatch, tmp_path):
    # Without a scheme, the client tries HTTP only after its RPC handshake has timed out.
    for endpoint in (f"tls://{node.rpc}", node.rpc, f"https://{node.http}", node.http):
        with rukun.Client(endpoint, ca=authority.ca, deadline=60) as client:
            with client.lock("a lock") as lock:
                assert lock.fence
            client.cache().put("large", bytes(900_000))
            assert client.cache().get("large") == bytes(900_000)
    monkeypatch.setenv("RUKUN_CA", str(authority.ca))
    monkeypatch.setenv("RUKUN_ENDPOINTS", node.rpc)
    rukun.Client(deadline=5).close()
    subprocess.run([TOOL, "cluster", "info"], capture_output=True, check=True)
    if node.cluster.redis is None:
        backup = tmp_path / "backup"
        subprocess.run([TOOL, "snapshot", "save", backup], capture_output=True, check=True)
        assert backup.stat().st_size > 0
    script = 'local c = assert(require("rukun").connect()); assert(c:cache():put("a", 1))'
    done = subprocess.run(["lua5.4", "-e", script], capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    monkeypatch.delenv("RUKUN_CA")
    ada = authority.client("ada")
    script = ("local c = assert(require('rukun').connect{endpoints = arg[1], ca = arg[2], "
              "cert = arg[3], key = arg[4]}); assert(c:cache():put('a', 1))")
    done = subprocess.run(["lua5.4", "-", f"tls://{node.rpc}", authority.ca, ada.cert, ada.key],
                          input=script.encode(), capture_output=True, check=False)
    assert done.returncode == 0, done.stderr


def test_plain_text_is_told_so(node):
    answer = node.get("/readyz")
    assert answer.status == 400 and "TLS only: use https://" in answer["detail"]
    with socket.create_connection(node.rpc.split(":"), timeout=10) as sock:
        sock.sendall(msgpack.packb([0, 1, "hello", [{"protocol": 1}]]))
        assert b"TLS only: use tls://" in sock.recv(1000)
    for endpoint in (f"tcp://{node.rpc}", f"http://{node.http}"):
        with pytest.raises(rukun.CannotConnect, match="the port requires TLS"):
            rukun.Client(endpoint, deadline=20)
    assert "the client sent plaintext" in node.log_text()


def test_tls_at_a_plain_port_is_told_so(authority):
    with Cluster(1) as cluster:
        cluster.wait_ready()
        node = cluster["n1"]
        for endpoint in (f"tls://{node.rpc}", f"https://{node.http}"):
            with pytest.raises(rukun.CannotConnect, match="the port does not use TLS"):
                rukun.Client(endpoint, ca=authority.ca, deadline=20)


def test_clients_check_who_answers(node, authority, stranger):
    assert "self-signed certificate" in call(node, stranger)
    good = authority.node("n1")
    try:
        for bad, reason in ((authority.node("n1", begin=-86400, end=-3600), "has expired"),
                            (authority.sign("n1", "DNS:elsewhere"), "mismatch"),
                            (stranger.node("n1"), "unable to get local issuer")):
            node.shown.replace_by(bad)
            node.restart()  # a running node would keep its valid certificate
            wait_until(lambda reason=reason: reason in call(node, authority), what=reason)
    finally:
        node.shown.replace_by(good)
        node.restart()
    wait_until(lambda: call(node, authority) == "", what="the good one is back")


@pytest.mark.full
def test_certificates_of_clients_are_checked(node, authority, stranger):
    good, revoked = authority.client("ada"), authority.client("bob")
    assert get(node, context_of(authority, good), "/readyz")[0] == 200
    assert get(node, context_of(authority, revoked), "/readyz")[0] == 200
    with rukun.Client(f"tls://{node.rpc}", ca=authority.ca, cert=revoked.cert, key=revoked.key,
                      deadline=1) as client:
        authority.revoke(revoked)
        # What is open already ends, too.
        wait_until(lambda: get(node, context_of(authority, revoked), "/readyz")[0] == 0,
                   what="a revoked certificate is refused")

        def is_cut():
            try:
                client.cache().put("key", 1)
            except rukun.Error as error:
                return "revoked" in str(error)
            return False
        wait_until(is_cut, what="the connection with the revoked certificate has ended")
    for bad in (stranger.client("ada"), authority.client("ada", begin=-86400, end=-3600)):
        assert get(node, context_of(authority, bad), "/readyz")[0] == 0
        assert "alert" in call(node, authority, cert=bad.cert, key=bad.key)
    assert call(node, authority, cert=good.cert, key=good.key) == ""


def test_the_end_of_a_list_is_told(node, authority):
    """With it all certificates of clients and nodes would be refused."""
    assert "expires soon" not in node.log_text()
    try:
        authority.list_revoked(begin=-36000, end=3000)
        wait_until(lambda: f"expires soon; renew it certificate={authority.crl}" in
                   node.log_text().replace('"', ""), what="a warning")
        end = metric(node, context_of(authority), "rukun_tls_certificate_end_seconds")
        assert 0 < end - time.time() < 3000
    finally:
        authority.list_revoked()


def test_only_named_clients(authority, stranger):
    shown = authority.node("n1")
    with Cluster(1, flags=[*shown.flags, "--tls-client-auth", "required"], start=False) as cluster:
        cluster.start()
        node, ada = cluster["n1"], authority.client("ada")
        wait_until(lambda: call(node, authority, cert=ada.cert, key=ada.key) == "",
                   what="a client with a certificate")
        assert "certificate required" in call(node, authority)
        assert get(node, context_of(authority), "/readyz")[0] == 0


@pytest.mark.full
def test_new_files_are_read_and_nothing_is_lost(node, authority):
    """Calls go on over connections old and new, while certificates come and go."""
    def serial():
        with socket.create_connection(node.rpc.split(":"), timeout=10) as sock:
            with context_of(authority).wrap_socket(sock, server_hostname="localhost") as secure:
                return secure.getpeercert()["serialNumber"]

    with rukun.Client(f"tls://{node.rpc}", ca=authority.ca, deadline=5) as client:
        cache, stop, seen = client.cache(), [], {serial()}

        def work():
            count = 0
            while not stop:
                cache.put("key", count)
                assert get(node, context_of(authority), "/readyz")[0] == 200
                count += 1
            return count
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(work) for _ in range(4)]
            try:
                for _ in range(2):
                    node.shown.replace_by(authority.node("n1"))
                    seen.add(wait_until(lambda: {serial()} - seen, what="a new one").pop())
                node.shown.cert.write_text("no certificate")
                wait_until(lambda: "cannot load the new TLS" in node.log_text(), what="a word")
                assert serial() in seen
                node.shown.replace_by(authority.node("n1"))
                wait_until(lambda: serial() not in seen, what="a good one again")
            finally:
                stop.append(True)
            assert all(worker.result() > 0 for worker in workers)


def openssl(*words):
    return subprocess.run(["openssl", *map(str, words)], capture_output=True, check=True).stdout


def test_files_as_people_save_them(node, authority, tmp_path, monkeypatch):
    """Each is as good as the clean file, for clients and for the node."""
    clean = authority.ca.read_text()
    odd = tmp_path / "odd one.pem"
    for data in (b"\xef\xbb\xbf" + clean.replace("\n", "\r\n").encode(),
                 f"of us all\n{clean}".encode(),
                 openssl("x509", "-in", authority.ca, "-outform", "DER")):
        odd.write_bytes(data)
        assert call(node, authority=type("", (), {"ca": odd})) == ""
    monkeypatch.setenv("RUKUN_CA", f" {odd}\r\n")
    monkeypatch.setenv("RUKUN_ENDPOINTS", f"tls://{node.rpc}")
    rukun.Client(deadline=5).close()
    subprocess.run([TOOL, "cluster", "info"], capture_output=True, check=True)

    # Certificate and key in one file, as the other way round, and the key in its older form.
    ada = authority.client("ada")
    both = tmp_path / "both.pem"
    both.write_bytes(clean.encode() + openssl("ec", "-in", ada.key) + ada.cert.read_bytes())
    assert call(node, authority, cert=both) == ""
    shown = authority.node("n1")
    shown.cert.write_bytes((clean + shown.cert.read_text()).encode("utf-8-sig"))
    shown.key.write_bytes(b"\xef\xbb\xbf" + openssl("ec", "-in", shown.key))
    before = node.log_text().count("certificates reloaded")
    node.shown.replace_by(shown)
    wait_until(lambda: node.log_text().count("certificates reloaded") > before, what="a reload")
    assert call(node, authority) == ""


def test_files_that_can_not_be_used(node, authority, tmp_path):
    ada, bob = authority.client("ada"), authority.client("bob")
    locked = tmp_path / "locked.key"
    openssl("pkey", "-in", ada.key, "-aes128", "-passout", "pass:secret", "-out", locked)
    for options, reason in (
            ({"cert": ada.cert, "key": locked}, "key: .*has a passphrase|a passphrase-protected"),
            ({"cert": ada.cert, "key": bob.key}, "key: .*does not match the certificate"),
            ({"cert": ada.key, "key": ada.cert}, "cert: .*contains no certificate, only a key"),
            ({"cert": ada.cert}, "cert: .*contains no key, only a certificate"),
            ({"cert": tmp_path}, "cert: .*is a directory"),
            ({"cert": tmp_path / "none"}, "cert: .*No such file")):
        with pytest.raises(rukun.Error, match=reason):
            rukun.Client(f"tls://{node.rpc}", ca=authority.ca, **options)


def test_large_bodies_and_those_who_leave(node, authority):
    host, port = node.http.split(":")
    context = context_of(authority)

    def large(number):
        connection = http.client.HTTPSConnection(host, int(port), timeout=30, context=context)
        body = os.urandom(1 << 20)
        for _ in range(3):
            connection.request("PUT", f"/raw/cache/large/{number}", body)
            assert connection.getresponse().read() is not None
            connection.request("GET", f"/raw/cache/large/{number}")
            assert connection.getresponse().read() == body
        connection.close()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(large, range(4)))
    # A wait ends with its connection: what comes later is for somebody else.
    connection = http.client.HTTPSConnection(host, int(port), context=context)
    connection.request("POST", "/queue/consume", b'{"topic":"left","wait_ms":60000}',
                       {"Content-Type": "application/json"})
    # The node reads that request before it completes another handshake.
    dropped = metric(node, context, "rukun_calls_dropped_total")
    connection.close()
    wait_until(lambda: metric(node, context, "rukun_calls_dropped_total") > dropped,
               what="the node sees that the client left")


@pytest.mark.slow
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_who_is_slow_is_waited_for(node, authority, version):
    """In the midst of a handshake, and later: a node takes its buffers back meanwhile."""
    context, wire, answers = context_of(authority), ssl.MemoryBIO(), ssl.MemoryBIO()
    context.minimum_version = context.maximum_version = version
    stream = context.wrap_bio(answers, wire, server_hostname="localhost")
    with socket.create_connection(node.rpc.split(":"), timeout=20) as sock:
        def until_done(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    sock.sendall(wire.read())
                    answers.write(sock.recv(1 << 16))
                    time.sleep(2.5)
        until_done(stream.do_handshake)
        for method in "hello", "cluster.info":
            stream.write(msgpack.packb([0, 1, method, [{"protocol": 1}]]))
            assert until_done(lambda: stream.read(1 << 16))


def test_requests_that_do_not_wait_for_answers(node, authority):
    """In pieces of any size, while large answers are on their way: each is answered in its turn."""
    rng, count = random.Random(1), 60
    sizes = [rng.choice((0, 10, 5000, 70_000, 400_000)) for _ in range(count)]
    with rukun.Client(f"tls://{node.rpc}", ca=authority.ca) as client:
        for size in set(sizes):
            client.cache().put(f"of {size}", "x" * size)
    sent = b""
    for size in sizes:
        body = json.dumps({"key": f"of {size}"}).encode()
        sent += (b"POST /cache/get HTTP/1.1\r\nHost: n1\r\nContent-Type: application/json\r\n"
                 b"Content-Length: %d\r\n\r\n" % len(body)) + body
    with socket.create_connection(node.http.split(":"), timeout=20) as sock, \
            context_of(authority).wrap_socket(sock, server_hostname="localhost") as stream:
        while sent:
            step = rng.choice((1, 30, 500, 3000))
            stream.sendall(sent[:step])
            sent = sent[step:]
        answers = stream.makefile("rb")
        for size in sizes:
            assert answers.readline() == b"HTTP/1.1 200 OK\r\n"
            head = http.client.parse_headers(answers)
            assert len(json.loads(answers.read(int(head["Content-Length"])))["value"]) == size


def test_answers_take_no_detour(node, authority):
    """Responses go straight to the client's socket; send() does not count in wchar."""
    def written():
        with open(f"/proc/{node.process.pid}/io") as file:
            return int(dict(line.split(": ") for line in file)["wchar"])

    host, port = node.http.split(":")
    connection = http.client.HTTPSConnection(host, int(port), timeout=30,
                                             context=context_of(authority))
    value, count = b"x" * 1500, 300
    connection.request("PUT", "/raw/cache/detour/key", value)
    answer = connection.getresponse()
    answer.read()
    position = {"Rukun-Position": answer.headers["Rukun-Position"]}

    def writes_little():
        before = written()
        for _ in range(count):
            connection.request("GET", "/raw/cache/detour/key", headers=position)
            assert connection.getresponse().read() == value
        return written() - before < count * len(value) / 2

    # wchar also counts what the node writes to its disk in the background.
    wait_until(writes_little, what="responses that bypass write()")
    connection.close()


def metric(node, context, name):
    lines = get(node, context, "/metrics")[1].decode().splitlines()
    return sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(name))


@pytest.mark.full
def test_first_byte_timeout_ends_with_the_handshake(node, authority):
    """Connection pools open connections before they have a request to send."""
    address = node.http.rsplit(":", 1)
    with context_of(authority).wrap_socket(socket.create_connection(address, 30),
                                           server_hostname=address[0]) as idle:
        time.sleep(0.5)
        with socket.create_connection(address, 30) as silent:
            assert silent.recv(1) == b""
        idle.sendall(b"GET /livez HTTP/1.1\r\n\r\n")
        assert idle.recv(100).startswith(b"HTTP/1.1 200 ")


def test_close_notify_without_fin_closes_after_the_response(node, authority):
    address = node.http.rsplit(":", 1)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context_of(authority).wrap_bio(incoming, outgoing, server_hostname=address[0])
    with socket.create_connection(address, 20) as sock:
        while True:
            try:
                tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                sock.sendall(outgoing.read())
                incoming.write(sock.recv(65536))
        tls.write(b"PUT /raw/cache/-/notify HTTP/1.1\r\nContent-Length: 1\r\n\r\nx")
        with pytest.raises(ssl.SSLWantReadError):
            tls.unwrap()
        sock.sendall(outgoing.read())
        while data := sock.recv(65536):
            incoming.write(data)
    assert tls.read().startswith(b"HTTP/1.1 200 ")
