"""TLS of others than OpenSSL's: Java's own, which has its own mind about certificates."""

import shutil
import subprocess

import pytest
from harness.authority import Authority
from harness.rukun_cluster import Cluster, wait_until
from api.tls.test_tls import context_of, get

pytestmark = [pytest.mark.slow,
              pytest.mark.skipif(shutil.which("javac") is None, reason="no Java compiler is here")]

PROGRAM = """
import java.io.FileInputStream;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;

public class Peer {
    /** CA, version of TLS, port of HTTP, port of RPC. */
    public static void main(String[] words) throws Exception {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (FileInputStream file = new FileInputStream(words[0])) {
            store.setCertificateEntry("ca",
                CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        TrustManagerFactory trust =
            TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        SSLParameters parameters = new SSLParameters();
        parameters.setProtocols(new String[] {words[1]});

        HttpClient client =
            HttpClient.newBuilder().sslContext(context).sslParameters(parameters).build();
        for (int i = 0; i < 3; i++) {
            HttpRequest put = HttpRequest
                .newBuilder(URI.create("https://localhost:" + words[2] + "/cache/put"))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(
                    "{\\"key\\":\\"java\\",\\"value\\":\\"" + "x".repeat(i * 20000) + "\\"}"))
                .build();
            System.out.println(client.send(put, HttpResponse.BodyHandlers.ofString()).body());
        }

        try (SSLSocket socket = (SSLSocket) context.getSocketFactory().createSocket(
                 "localhost", Integer.parseInt(words[3]))) {
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            socket.setSSLParameters(parameters);
            byte[] hello = {(byte) 0x94, 0, 1, (byte) 0xa5, 'h', 'e', 'l', 'l', 'o', (byte) 0x91,
                            (byte) 0x81, (byte) 0xa8, 'p', 'r', 'o', 't', 'o', 'c', 'o', 'l', 1};
            socket.getOutputStream().write(hello);
            byte[] head = socket.getInputStream().readNBytes(4);
            System.out.printf("%02x %d %d %02x%n", head[0], head[1], head[2], head[3]);
        }
    }
}
"""


def test_a_java_client(tmp_path):
    authority, stranger = Authority(tmp_path / "ca"), Authority(tmp_path / "other")
    (tmp_path / "Peer.java").write_text(PROGRAM)
    subprocess.run(["javac", "-d", tmp_path, tmp_path / "Peer.java"], check=True)
    with Cluster(1, flags=authority.node("n1").flags, start=False) as cluster:
        cluster.start()
        node = cluster["n1"]
        context = context_of(authority)
        wait_until(lambda: get(node, context, "/readyz")[0] == 200, what="a ready node")

        def run(ca, version):
            return subprocess.run(["java", "-cp", tmp_path, "Peer", ca, version,
                                   *(door.split(":")[1] for door in (node.http, node.rpc))],
                                  capture_output=True, text=True, check=False)
        for version in "TLSv1.2", "TLSv1.3":
            done = run(authority.ca, version)
            lines = done.stdout.splitlines()
            assert done.returncode == 0, done.stderr
            assert all('"ok":true' in line for line in lines[:3]) and lines[3] == "94 1 1 c0"
            assert "PKIX path" in run(stranger.ca, "TLSv1.3").stderr
