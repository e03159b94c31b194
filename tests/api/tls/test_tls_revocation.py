"""A revocation holds whichever CAs the CA file lists, and whichever kind of list has it."""

import os
import socket
import ssl
import subprocess
from types import SimpleNamespace

import pytest
from harness.authority import Authority, Certificate, moment, openssl
from harness.rukun_cluster import BUILD, Cluster, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"
DAY = 86400


class Company:
    """A root with the CAs `office` and `branch`, and `shop` below `branch`."""

    def __init__(self, directory):
        self.directory = directory
        self.root = Authority(directory / "root", "root")
        self.office = self.root.intermediate(directory / "office", "office", end=20 * DAY)
        self.branch = self.root.intermediate(directory / "branch", "branch", end=20 * DAY)
        self.shop = self.branch.intermediate(directory / "shop", "shop", end=20 * DAY)
        self.all = [self.root, self.office, self.branch, self.shop]
        for ca in self.all:
            ca.list_revoked()
        self.lists = self.install_lists(*self.all)

    def join(self, name, *files):
        fresh = self.directory / ".new"
        fresh.write_text("".join(file.read_text() for file in files))
        return fresh.rename(self.directory / name)

    def install_lists(self, *cas):
        return self.join("lists.pem", *(ca.crl for ca in cas))

    def revoke_branch(self):
        self.root.revoke(Certificate(self.root, "branch", self.branch.ca, None))

    def configure(self, node, issuer, trusted):
        node.certificate = issuer.node(node.name, end=20 * DAY).with_issuer()
        bundle = self.join("bundle.pem", *(ca.ca for ca in trusted))
        node.extra = [*node.certificate.flags[:4], f"--tls-ca={bundle}",
                      f"--tls-crl={self.lists}"]
        node.context = ssl.create_default_context(cafile=self.root.ca)

    def connect(self, node, certificate):
        context = ssl.create_default_context(cafile=self.root.ca)
        context.load_cert_chain(certificate.cert, certificate.key)
        return context.wrap_socket(socket.create_connection(node.http.split(":"), timeout=60),
                                   server_hostname="localhost")

    def accepts(self, node, certificate):
        try:
            with self.connect(node, certificate) as stream:
                return is_served(stream)
        except OSError:
            return False


def is_served(stream):
    try:
        stream.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
        return stream.recv(4096).startswith(b"HTTP")
    except OSError:
        return False


def problem(node):
    return node.get("/health").data.get("tls_problem", "")


@pytest.fixture
def company(tmp_path):
    return Company(tmp_path)


@pytest.fixture
def start(company):
    with Cluster(1, start=False) as cluster:
        def start(trusted):
            company.configure(cluster["n1"], company.office, trusted)
            cluster.start()
            cluster.wait_ready()
            return cluster["n1"]

        yield start


@pytest.mark.parametrize("trusted", ["root", "root office branch", "shop branch office root",
                                     "office branch", "office branch shop"])
@pytest.mark.parametrize("keeps_its_list", [True, False])
def test_a_revoked_ca_is_not_trusted(company, start, trusted, keeps_its_list):
    node = start([getattr(company, name) for name in trusted.split()])
    direct, nested = company.branch.client("ada").with_issuer(), company.shop.client("bob")
    nested.cert = company.join("bob.pem", nested.cert, company.shop.ca, company.branch.ca)
    assert company.accepts(node, nested)
    with company.connect(node, direct) as earlier:
        assert is_served(earlier)
        company.revoke_branch()
        company.install_lists(*company.all[:4 if keeps_its_list else 2])
        wait_until(lambda: not is_served(earlier), what="the open connection to close")
    assert not company.accepts(node, direct)
    assert not company.accepts(node, nested)
    assert company.accepts(node, company.office.client("eve").with_issuer())
    assert problem(node) == ""


def test_a_client_can_supply_the_revoked_ca_above_a_trusted_one(company, start):
    nested = company.shop.client("bob")
    nested.cert = company.join("bob.pem", nested.cert, company.shop.ca, company.branch.ca)
    node = start([company.root, company.office, company.shop])
    assert company.accepts(node, nested)
    company.revoke_branch()
    company.install_lists(*company.all)
    wait_until(lambda: not company.accepts(node, nested), what="the revocation")
    assert company.accepts(node, company.office.client("eve").with_issuer())


@pytest.mark.parametrize("order", [1, -1], ids=["appended", "prepended"])
@pytest.mark.parametrize("end, is_trusted", [(20 * DAY, True), (-DAY, False)],
                         ids=["current", "expired"])
def test_a_reissued_ca_outlasts_its_revoked_certificate(company, start, order, end, is_trusted):
    again = SimpleNamespace(ca=company.branch.folder / "again.pem")
    openssl("ca", "-batch", "-notext", "-config", company.root.config,
            "-in", company.branch.folder / "ca.csr", "-out", again.ca, "-extensions", "root",
            "-startdate", moment(-90 * DAY), "-enddate", moment(end))
    company.revoke_branch()
    company.install_lists(*company.all)
    node = start([company.root, company.office, company.shop, *[company.branch, again][::order]])
    for issuer in company.branch, company.shop:
        assert company.accepts(node, issuer.client("ada").with_issuer()) == is_trusted


def test_a_node_of_a_revoked_ca_cannot_join(company):
    company.revoke_branch()
    company.install_lists(*company.all)
    with Cluster(2, start=False) as cluster:
        company.configure(cluster["n1"], company.office, company.all)
        company.configure(cluster["n2"], company.branch, company.all)
        cluster.start()
        wait_until(lambda: "certificate revoked" in cluster["n1"].log_text(), what="a rejection")
        wait_until(lambda: "revoked" in problem(cluster["n2"]), what="the node's own report")
        assert [node.get("/readyz").status for node in cluster] == [503, 503]


@pytest.mark.parametrize("trusted", ["root office branch", "office branch"])
def test_a_list_from_another_ca_of_the_same_name_revokes_nothing(company, start, trusted):
    namesake = Authority(company.directory / "namesake", "root")
    with namesake.config.open("a") as config:
        config.write("[list]\nauthorityKeyIdentifier = keyid\n")
    namesake.revoke(Certificate(namesake, "branch", company.branch.ca, None))
    openssl("ca", "-config", namesake.config, "-gencrl", "-crlexts", "list",
            "-crl_lastupdate", moment(-7200), "-out", namesake.crl)
    company.install_lists(*company.all, namesake)
    node = start([getattr(company, name) for name in trusted.split()])
    assert company.accepts(node, company.branch.client("ada").with_issuer())


@pytest.mark.parametrize("extension", [
    "deltaCRL = DER:02:01:01",
    "issuingDistributionPoint = @point\n[point]\nonlysomereasons = keyCompromise",
    "issuingDistributionPoint = @point\n[point]\nindirectCRL = TRUE",
], ids=["delta", "reasons", "indirect"])
def test_every_list_of_an_issuer_applies(company, start, extension):
    office = company.office
    first, second, valid = (office.client(name).with_issuer() for name in ("a", "b", "c"))
    office.revoke(first)
    (office.folder / "index.txt").write_text("")
    with office.config.open("a") as config:
        config.write(f"[partial]\n{extension}\n")
    partial = office.folder / "partial.pem"
    openssl("ca", "-config", office.config, "-revoke", second.cert)
    openssl("ca", "-config", office.config, "-gencrl", "-crlexts", "partial",
            "-crl_lastupdate", moment(-60), "-out", partial)
    company.join("lists.pem", office.crl, partial)
    node = start([company.root])
    assert [company.accepts(node, one) for one in (first, second, valid)] == [False, False, True]


def test_doctor_ignores_expired_certificates_that_are_not_in_use(company):
    root, office = company.root, company.office
    former = root.intermediate(company.directory / "former", "former", -90 * DAY, -DAY)
    former.list_revoked(begin=-30 * DAY, end=-DAY)
    earlier = office.folder / "earlier.pem"  # the same CA and key, before its renewal
    openssl("ca", "-batch", "-notext", "-config", root.config, "-in", office.folder / "ca.csr",
            "-out", earlier, "-extensions", "root", "-startdate", moment(-90 * DAY),
            "-enddate", moment(-DAY))
    company.install_lists(*company.all, former)
    client = office.client("ada", end=20 * DAY)
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        company.configure(node, office, [])
        bundle = company.join("bundle.pem", former.ca, earlier, root.ca, office.ca)
        for own in node.certificate, client:
            own.cert.write_text(earlier.read_text() + own.cert.read_text() + bundle.read_text())
        cluster.start()
        cluster.wait_ready()
        done = subprocess.run([TOOL, "doctor"], capture_output=True, text=True, env=os.environ | {
            "RUKUN_ENDPOINTS": f"tls://{node.rpc}", "RUKUN_CA": str(bundle),
            "RUKUN_CERT": str(client.cert), "RUKUN_KEY": str(client.key)})
        assert done.returncode == 0 and "expire" not in done.stdout, done.stdout
