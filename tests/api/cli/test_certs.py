"""rukun certs: what openssl says of its files."""

import json
import stat
import subprocess
import time

import pytest
from api.cli.shell import TOOL


@pytest.fixture
def certs(tmp_path):
    folder = tmp_path / "certs"

    def run(*words, code=0):
        done = subprocess.run([TOOL, "certs", *words, "--dir", folder], capture_output=True,
                              text=True, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr
    run.folder = folder
    return run


def openssl(*words, code=0):
    done = subprocess.run(["openssl", *words], capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == (code == 0), done
    return done.stdout + done.stderr


def verify(certs, name, *words, code=0):
    return openssl("verify", "-CAfile", certs.folder / "ca.pem", "-x509_strict", *words,
                   certs.folder / f"{name}.pem", code=code)


def test_nodes_and_clients(certs):
    assert "a new CA" in certs("node", "n1", "db1.example.org", "10.0.0.1", "--days", "30")
    assert "a new CA" not in certs("client", "ada")
    for name in ("n1", "db1.example.org", "localhost"):
        verify(certs, "n1", "-purpose", "sslserver", "-verify_hostname", name)
    verify(certs, "n1", "-purpose", "sslclient", "-verify_ip", "10.0.0.1")
    verify(certs, "n1", "-verify_hostname", "db2.example.org", code=1)
    verify(certs, "ada", "-purpose", "sslclient")
    verify(certs, "ada", "-purpose", "sslserver", code=1)
    for path in certs.folder.iterdir():
        wanted = 0o600 if path.suffix == ".key" else 0o644
        assert stat.S_IMODE(path.stat().st_mode) == wanted, path
    rows = json.loads(certs("list", "-o", "json"))["certificates"]
    assert [(row["name"], row["kind"]) for row in rows] == [("ada", "client"), ("n1", "node")]
    assert rows[1]["ends"] == time.strftime("%Y-%m-%d", time.gmtime(time.time() + 30 * 86400))
    assert "already exists" in certs("node", "n1", code=1)
    for name in ("ca", "../x", "a b", ""):
        assert "invalid name" in certs("client", name, code=64)


def test_hosts_as_typed(certs):
    """Lists, and addresses of nodes; what invalid host is not certified."""
    certs("node", "n1", "https://db1.example.org:7400/,10.0.0.1:7500", "tls://[fd00::7]:7500",
          "DB2.example.org., db3.example.org")
    for name in ("db1.example.org", "db2.example.org", "db3.example.org"):
        verify(certs, "n1", "-verify_hostname", name)
    for address in ("10.0.0.1", "fd00::7"):
        verify(certs, "n1", "-verify_ip", address)
    for typed in ("10.0.0.300", "10.0.0.0/24", "x$y", "b\u00fccher.example", "*", "a b!"):
        assert "invalid host" in certs("node", "n2", typed, code=64), typed
    for days in ("0", "99999"):
        assert "--days" in certs("node", "n2", "--days", days, code=64)
    assert not (certs.folder / "n2.key").exists()
    # A shell completes names of files.
    assert "n1.pem" in certs("renew", f"{certs.folder}/n1.pem")
    certs("revoke", f"{certs.folder}/n1.key")
    assert not (certs.folder / "n1.pem").exists()


def test_a_node_gets_other_hosts(certs):
    certs("node", "n1", "db1.example.org", "10.0.0.1", "--days", "30")
    key = (certs.folder / "n1.key").read_text()
    assert "no longer lists IP Address:10.0.0.1" in certs("node", "n1", "db1.example.org,10.0.0.5")
    verify(certs, "n1", "-verify_ip", "10.0.0.5", "-verify_hostname", "db1.example.org")
    verify(certs, "n1", "-verify_ip", "10.0.0.1", code=1)
    assert (certs.folder / "n1.key").read_text() == key
    openssl("x509", "-in", certs.folder / "n1.pem", "-checkend", str(31 * 86400), code=1)
    assert "already exists" in certs("node", "n1", "10.0.0.5", "db1.example.org", code=1)
    assert "rukun certs node NAME HOST" in certs("renew", "n1", "10.0.0.6", code=1)
    assert "rukun certs revoke n1" in certs("client", "n1", code=1)
    certs("node", "10.0.0.7")
    assert "DNS:10.0.0.7" in certs("list")


def test_missing_files(certs):
    certs("node", "n1")
    (certs.folder / "n1.pem").unlink()
    certs("node", "n1", "10.0.0.1")
    # The key was moved to its node. A copy of the certificate is not a further node.
    key = (certs.folder / "n1.key").rename(certs.folder.parent / "n1.key")
    (certs.folder / "copy.pem").write_text((certs.folder / "n1.pem").read_text())
    certs("rotate")
    assert "n1" in certs("list") and "copy" not in certs("list")
    assert certs("renew") == f"{certs.folder}/n1.pem\n"
    assert certs("retire") == ""
    verify(certs, "n1", "-verify_ip", "10.0.0.1")
    public = openssl("x509", "-in", certs.folder / "n1.pem", "-noout", "-pubkey")
    assert public == openssl("pkey", "-in", key, "-pubout")
    (certs.folder / "ca.key").unlink()
    assert "where the CA was created" in certs("node", "n2", code=1)


def test_a_ca_near_its_expiry(certs):
    certs.folder.mkdir()
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
            "-subj", "/CN=own", "-days", "10", "-keyout", certs.folder / "ca.key",
            "-out", certs.folder / "ca.pem")
    assert "rukun certs rotate" in certs("node", "n1")
    certs("rotate")
    # With --tls-crl, a node needs a CRL of the former CA too.
    openssl("verify", "-CAfile", certs.folder / "ca.pem", "-crl_check", "-CRLfile",
            certs.folder / "revoked.pem", certs.folder / "n1.pem")
    assert "rukun certs renew n1" in certs("retire")


def test_revoke_covers_replaced_certificates(certs):
    certs("node", "n1", "10.0.0.1")
    crl = ("-crl_check", "-CRLfile", certs.folder / "revoked.pem")
    verify(certs, "n1", *crl)
    for number, words in enumerate((["renew", "n1"], ["node", "n1", "10.0.0.2"], ["revoke", "n1"])):
        (certs.folder / f"old{number}.pem").write_text((certs.folder / "n1.pem").read_text())
        certs(*words)
    for number in range(3):
        assert "certificate revoked" in verify(certs, f"old{number}", *crl, code=1)
    # During a rotation the key is not certified again.
    certs("client", "bob")
    certs("rotate")
    assert "rukun certs retire" in certs("revoke", "bob", code=1)
    assert certs("renew") == ""


def test_renew_rotate_retire_revoke(certs):
    certs("node", "n1", "10.0.0.1")
    certs("client", "bob")
    first = (certs.folder / "n1.pem").read_text()
    assert certs("renew") == ""  # nothing is old
    assert "n1.pem" in certs("renew", "n1")
    second = (certs.folder / "n1.pem").read_text()
    assert first != second
    verify(certs, "n1", "-verify_ip", "10.0.0.1")
    certs("rotate")
    verify(certs, "n1")
    assert certs("renew").count(".pem") == 2
    certs("retire")
    verify(certs, "n1", "-verify_ip", "10.0.0.1")
    revoked = certs.folder / "bob.kept"
    revoked.write_text((certs.folder / "bob.pem").read_text())
    certs("revoke", "bob")
    words = ("verify", "-CAfile", certs.folder / "ca.pem", "-crl_check", "-CRLfile",
             certs.folder / "revoked.pem")
    assert "certificate revoked" in openssl(*words, revoked, code=1)
    openssl(*words, certs.folder / "n1.pem")
    assert not (certs.folder / "bob.key").exists()
