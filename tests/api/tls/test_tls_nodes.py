"""TLS between nodes: they prove who they are, and a cluster gets there without an outage."""

import contextlib
import os
import re
import socket
import ssl
import subprocess
import threading

import pytest
import rukun
from harness.authority import Authority
from harness.crashes import NodeProcess
from harness.rukun_cluster import BUILD, ROOT, RUKUND, Cluster, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


def secure(node, certificate, *flags):
    node.extra = [*certificate.flags, *flags]


def endpoints(cluster, scheme="tls"):
    return ",".join(f"{scheme}://{node.rpc}" for node in cluster)


def wait_for_all(cluster, **options):
    """Until every node answers a call that all of them take part in."""
    with rukun.Client(endpoints(cluster), deadline=20, **options) as client:
        client.cache().put("first", 1)
        wait_until(lambda: all(node["up"] for node in client.cluster()["nodes"]),
                   what="all nodes are up")


EMPTY = bytes(8)  # a frame without a hello, which a node answers


def what_is_said(address, authority, certificate=None):
    """What the peer door says to somebody who speaks TLS; an error is nothing."""
    context = ssl.create_default_context(cafile=str(authority.ca))
    if certificate:
        context.load_cert_chain(certificate.cert, certificate.key)
    try:
        with socket.create_connection(address.split(":"), timeout=10) as sock:
            with context.wrap_socket(sock, server_hostname="localhost") as stream:
                stream.sendall(EMPTY)
                return stream.recv(1000)
    except OSError:
        return b""


def test_other_certificates_between_nodes(authority, tmp_path):
    """Clients see those of an authority that all know, which makes no nodes."""
    public = Authority(tmp_path / "public", "known to all")
    shown = public.sign("www", "DNS:localhost,IP:127.0.0.1", usage="serverAuth")
    with Cluster(3, start=False) as cluster:
        for node in cluster:
            own = authority.node(node.name)
            files = {"cert": shown.cert, "key": shown.key, "peer-cert": own.cert,
                     "peer-key": own.key, "peer-ca": authority.ca}
            node.extra = [word for name, file in files.items()
                          for word in (f"--tls-{name}", str(file))]
        cluster.start()
        wait_for_all(cluster, ca=public.ca)
        with pytest.raises(rukun.CannotConnect, match="certificate is not accepted"):
            rukun.Client(endpoints(cluster), ca=authority.ca, deadline=20)
        n1 = cluster["n1"]
        assert what_is_said(n1.peer, authority, shown) == b""
        assert b"malformed" in what_is_said(n1.peer, authority, authority.node("n2"))


def test_nodes_prove_who_they_are(authority, tmp_path):
    stranger = Authority(tmp_path / "stranger", "somebody else")
    with Cluster(3, start=False) as cluster:
        for node in cluster:
            secure(node, authority.node(node.name))
        cluster.start()
        wait_for_all(cluster, ca=authority.ca)
        n1, n3 = cluster["n1"], cluster["n3"]
        # Strangers learn nothing, with TLS or without.
        for certificate in (None, authority.client("ada"), stranger.node("n2"),
                            authority.node("n2", end=-60, begin=-3600)):
            assert what_is_said(n1.peer, authority, certificate) == b""
        assert b"malformed" in what_is_said(n1.peer, authority, authority.node("n2"))
        for plain in (EMPTY, b"\x16" + EMPTY + bytes(22)):
            with socket.create_connection(n1.peer.split(":"), timeout=10) as sock:
                sock.sendall(plain)
                with contextlib.suppress(ConnectionResetError):
                    assert sock.recv(1000) == b""
        # One that calls itself n3 and shows another name is not let in, nor called.
        n3.stop()
        secure(n3, authority.node("n2"))
        n3.start()
        wait_until(lambda: "does not contain the node name n3" in n1.log_text(),
                   what="n1 refuses it")
        wait_until(lambda: "verification failed: hostname mismatch" in n1.log_text().lower(),
                   what="n1 does not call it")


def test_the_manual_for_three_machines(tmp_path):
    """Its own lines; the machines are three addresses on loopback."""
    install, tls = ((ROOT / f"docs/operations/{page}.md").read_text().replace("10.0.0.", "127.7.4.")
                    for page in ("install", "tls"))
    install = install.split("## Set up a three-node cluster")[1].split("\n## ")[0]
    _packages, make, _start, check = re.findall(r"```sh\n(.*?)```", install, re.DOTALL)
    make = re.sub(r"(?m)^scp .*\n", "", make)
    tokens, use_mtls = re.findall(r"```sh\n(.*?)```", tls, re.DOTALL)
    use = check + tokens
    settings = re.search(r"```ini\n(name = .*?)```", install, re.DOTALL)[1]
    settings = settings.replace("data = /var/lib/rukun\n", "")
    environment = os.environ | {"PATH": f"{TOOL.parent}:{os.environ['PATH']}"}

    def run(script, **options):
        done = subprocess.run(["bash", "-euc", script], cwd=tmp_path, env=environment, check=False,
                              capture_output=True, text=True, **options)
        assert done.returncode == 0, done
        return done.stdout
    run(make)
    nodes = []
    try:
        for number in (1, 2, 3):
            own = settings.replace("= n1\n", f"= n{number}\n").replace("/n1.", f"/n{number}.")
            own = own.replace("/etc/rukun", str(tmp_path / "certs"))
            (tmp_path / "open.conf").write_text(own)
            run(f"{RUKUND} --config open.conf --check-config")
            conf = tmp_path / f"n{number}.conf"
            conf.write_text(own.replace("0.0.0.0", f"127.7.4.{number}")
                            + f"data = {tmp_path}/n{number}\n")
            nodes.append(NodeProcess([RUKUND, "--config", conf], tmp_path / f"n{number}.log"))
        # Who types this comes later than the last step of a birth, from which on there are tokens.
        wait_until(lambda: all("group 0: using machine version" in path.read_text()
                               for path in tmp_path.glob("n?.log")), what="the cluster is born")
        use = use.replace("curl ", "curl --silent --show-error --fail ")
        answer = run(use + use_mtls, timeout=60)
        assert "n3" in answer and '"status":"ok"' in answer
    finally:
        for node in nodes:
            node.kill()
            node.wait()


class Load:
    """Calls without a pause until it ends; it fails with the first that does."""

    def __init__(self, client):
        self.client, self.count, self.failures, self.is_over = client, 0, [], False
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        queue, cache = self.client.queue("load"), self.client.cache()
        while not self.is_over:
            try:
                with self.client.lock("load", wait=10):
                    queue.publish(self.count)
                    cache.put("load", self.count)
                self.count += 1
            except rukun.Error as error:
                self.failures.append(repr(error))

    def end(self):
        self.is_over = True
        self.thread.join()
        assert self.failures == [] and self.count > 0


@pytest.mark.full
def test_the_authority_changes_under_load(tmp_path):
    """With the files of `rukun certs`, which nodes and clients read as they change."""
    def certs(*words):
        subprocess.run([TOOL, "certs", *words, "--dir", tmp_path], check=True,
                       capture_output=True)

    def wait_for_files(count):
        wait_until(lambda: all(node.log_text().count("certificates reloaded") >= count
                               for node in cluster), what="all nodes have read the files")
    with Cluster(3, start=False) as cluster:
        for node in cluster:
            certs("node", node.name)
            node.extra = ["--tls-cert", f"{tmp_path}/{node.name}.pem", "--tls-key",
                          f"{tmp_path}/{node.name}.key", "--tls-ca", f"{tmp_path}/ca.pem"]
        cluster.start()
        wait_for_all(cluster, ca=tmp_path / "ca.pem")
        with rukun.Client(endpoints(cluster), deadline=20, ca=tmp_path / "ca.pem") as client:
            load = Load(client)
            for count, verb in enumerate(("rotate", "renew", "retire"), 1):
                certs(verb)
                wait_for_files(count)
            load.end()
        assert (tmp_path / "ca.pem").read_text().count("BEGIN") == 1
        wait_for_all(cluster, ca=tmp_path / "ca.pem")


@pytest.mark.full
def test_from_plain_text_to_tls_without_an_outage(authority):
    with Cluster(3) as cluster:
        cluster.wait_ready()
        plain = rukun.Client(",".join(node.rpc for node in cluster), deadline=20)
        load = Load(plain)

        def restart(*flags):
            for node in cluster:
                node.stop()
                node.context = ssl.create_default_context(cafile=str(authority.ca))
                secure(node, node.certificate, *flags)
                node.start()
                wait_until(node.is_ready, what=f"{node.name} is ready again")
        for node in cluster:
            node.certificate = authority.node(node.name)
        restart("--tls", "prefer")
        wait_until(lambda: all(node.metric("rukun_peer_links_plain") == 0 for node in cluster),
                   what="all links have TLS")
        secret = rukun.Client(endpoints(cluster), deadline=20, ca=authority.ca)
        second = Load(secret)
        load.end()
        plain.close()

        restart()
        second.end()
        secret.close()
        cluster["n1"].context = None
        assert cluster["n1"].get("/readyz").status == 400
