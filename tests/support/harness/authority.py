"""Certificates for tests, made by the command openssl.

    authority = Authority(folder / "ca")
    n1 = authority.sign("n1", "DNS:n1,IP:127.0.0.1")       # n1.cert, n1.key
    cluster.flags += n1.flags
"""

import subprocess
import time

CONFIG = """\
[ca]
default_ca = own
[own]
dir = {folder}
database = {folder}/index.txt
rand_serial = yes
new_certs_dir = {folder}
certificate = {folder}/ca.pem
private_key = {folder}/ca.key
default_md = sha256
default_days = 30
default_crl_days = 30
policy = any
unique_subject = no
[any]
commonName = supplied
[req]
distinguished_name = name
[name]
[root]
basicConstraints = critical,CA:true
keyUsage = critical,keyCertSign,cRLSign
subjectKeyIdentifier = hash
"""


def openssl(*args):
    result = subprocess.run(["openssl", *map(str, args)], capture_output=True, text=True,
                            check=False)
    assert result.returncode == 0, result.stderr


def moment(seconds):
    """So many seconds from now, as openssl wants it."""
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))


class Certificate:
    """Files of one certificate."""

    def __init__(self, authority, name, cert, key):
        self.authority = authority
        self.name = name
        self.cert = cert
        self.key = key

    @property
    def flags(self):
        return ["--tls-cert", str(self.cert), "--tls-key", str(self.key), "--tls-ca",
                str(self.authority.ca)]

    def with_issuer(self):
        """Appends the issuer's certificate, as is usual below an intermediate CA."""
        self.cert.write_text(self.cert.read_text() + self.authority.ca.read_text())
        return self

    def replace_by(self, other):
        """The files have the other one's contents from now on."""
        for own, new in ((self.cert, other.cert), (self.key, other.key)):
            fresh = own.with_suffix(".new")
            fresh.write_bytes(new.read_bytes())
            fresh.rename(own)


class Authority:
    """An authority with a folder of its own."""

    def __init__(self, folder, name="tests of Rukun"):
        folder.mkdir(parents=True)
        self.folder = folder
        self.ca = folder / "ca.pem"
        self.crl = folder / "crl.pem"
        self.config = folder / "openssl.cnf"
        self.config.write_text(CONFIG.format(folder=folder))
        (folder / "index.txt").write_text("")
        self.count = 0
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
                "-nodes", "-keyout", folder / "ca.key", "-out", self.ca, "-days", 30, "-subj",
                f"/CN={name}", "-config", self.config, "-extensions", "root")

    def sign(self, name, names, usage="serverAuth,clientAuth", begin=-3600, end=86400):
        """A key and its certificate; names as in subjectAltName."""
        self.count += 1
        base = self.folder / f"{name}-{self.count}"
        key, cert, request = (base.with_suffix(f".{kind}") for kind in ("key", "pem", "csr"))
        extensions = base.with_suffix(".ext")
        extensions.write_text("basicConstraints = critical,CA:false\n"
                              + (f"subjectAltName = {names}\n" if names else "")
                              + f"extendedKeyUsage = {usage}\n")
        openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1",
                "-nodes", "-keyout", key, "-out", request, "-subj", f"/CN={name}", "-config",
                self.config)
        openssl("ca", "-batch", "-notext", "-config", self.config, "-in", request, "-out", cert,
                "-extfile", extensions, "-startdate", moment(begin), "-enddate", moment(end))
        return Certificate(self, name, cert, key)

    def intermediate(self, folder, name, begin=-3600, end=86400):
        """A CA whose certificate this one signs."""
        child = Authority(folder, name)
        request = folder / "ca.csr"
        openssl("req", "-new", "-key", folder / "ca.key", "-out", request, "-subj", f"/CN={name}",
                "-config", self.config)
        openssl("ca", "-batch", "-notext", "-config", self.config, "-in", request, "-out", child.ca,
                "-extensions", "root", "-startdate", moment(begin), "-enddate", moment(end))
        return child

    def node(self, name, **options):
        return self.sign(name, f"DNS:{name},DNS:localhost,IP:127.0.0.1", **options)

    def client(self, name, **options):
        return self.sign(name, "", usage="clientAuth", **options)

    def revoke(self, certificate):
        openssl("ca", "-config", self.config, "-revoke", certificate.cert)
        self.list_revoked()

    def list_revoked(self, begin=-3600, end=30 * 86400):
        fresh = self.crl.with_suffix(".new")
        openssl("ca", "-config", self.config, "-gencrl", "-crl_lastupdate", moment(begin),
                "-crl_nextupdate", moment(end), "-out", fresh)
        fresh.rename(self.crl)
