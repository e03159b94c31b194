"""The check `settings`: the settings of rukund as flags, environment variables and file keys."""

import os
import re
import subprocess
import tempfile
from collections.abc import Iterator

from checks.context import Context
from recording import manual

TLS = "--tls-cert certs/n1.pem --tls-key certs/n1.key --tls-ca certs/ca.pem"
PEER = TLS + " --tls-peer-cert certs/n1.pem --tls-peer-key certs/n1.key"
SQS = "--sqs 127.0.0.1:9324"
#: Values beside a setting's default, and the other flags that they need.
VALUES = [
    ("advertise-http", "a.example.com:7400", ""),
    ("advertise-rpc", "a.example.com:7500", ""),
    ("advertise-peer", "a.example.com:7600", ""),
    ("peers", "n1=127.0.0.1:7600,n2=127.0.0.1:7602", ""),
    ("cluster", "shop", ""),
    ("http", "0.0.0.0:7400", TLS + " --auth-mode required"),
    ("sqs", "127.0.0.1:9324", ""),
    ("advertise-sqs", "https://sqs.example.com", SQS),
    ("sqs-key-file", "certs/token", SQS),
    ("bootstrap-wait-ms", "1h", ""),
    ("election-timeout-ms", "2s 1500ms 1m", ""),
    ("leader-placement", "together spread", ""),
    ("leader-spread-percent", "1 100", ""),
    ("forward", "off", ""),
    ("min-fencing-token", "9007199254740991", ""),
    ("memory-bytes", "1099511627776 512MiB 2GB 512Mi 2Gi 1Ti", ""),
    ("disk-reserve-bytes", "64Mi 1TiB", ""),
    ("snapshot-threshold-bytes", "64MB 64MiB 1TiB", ""),
    ("snapshot-verify-seconds", "1h30m 365d", ""),
    ("max-value-bytes", "512KiB 512Ki", ""),
    ("auth-mode", "optional required", ""),
    ("admin-token-file", "certs/token", ""),
    ("max-unauthenticated-connections", "0 1000000", ""),
    ("allowed-hosts", "a.example.com,b.example.com", ""),
    ("insecure", "on", ""),
    ("tls", "off", ""),
    ("tls", "prefer require", TLS),
    ("tls-client-auth", "optional required", TLS),
    ("tls-cert", "certs/n1.pem", "--tls-key certs/n1.key --tls-ca certs/ca.pem"),
    ("tls-key", "certs/n1.key", "--tls-cert certs/n1.pem --tls-ca certs/ca.pem"),
    ("tls-ca", "certs/ca.pem", "--tls-cert certs/n1.pem --tls-key certs/n1.key"),
    ("tls-crl", "certs/revoked.pem", TLS),
    ("tls-peer-cert", "certs/n1.pem", TLS + " --tls-peer-key certs/n1.key"),
    ("tls-peer-key", "certs/n1.key", TLS + " --tls-peer-cert certs/n1.pem"),
    ("tls-peer-ca", "certs/ca.pem", PEER),
    ("engine", "redis", "--redis-url redis://127.0.0.1:6379"),
    ("redis-url", "redis://127.0.0.1:6379?reserve=1", "--engine redis"),
    ("redis-durability", "unchecked", ""),
    ("redis-maxmemory", "2GiB", ""),
    ("redis-local-cache-bytes", "1TiB", ""),
    ("redis-lock-grace-ms", "24h", ""),
    ("log-level", "debug warn error", ""),
    ("log-format", "json", ""),
    ("public-metrics", "on", ""),
    ("metrics-max-names", "0 1000", ""),
    ("metrics-max-clients", "0 1000", ""),
]
FILES = {
    "quotes and a comment": b'name = "a.b" # the first\n',
    "a byte-order mark and CRLF": b"\xef\xbb\xbfname = a.b\r\n",
    "UTF-16": "name = a.b\n".encode("utf-16"),
    "peers over lines": b"peers = n1=127.0.0.1:7600,\n  n2=127.0.0.1:7602 n3=127.0.0.1:7603\n",
}


def flag_facts(page: str, rukund: str, folder: str) -> Iterator[str]:
    """The values that --check-config reports for the settings on the reference page."""
    plain = {name: value for name, value in os.environ.items() if not name.startswith("RUKUND_")}

    def in_force(name: str, *words: str, **variables: str) -> str:
        output = subprocess.run([rukund, *words, "--check-config"], env=plain | variables,
                                capture_output=True, text=True, cwd=folder).stdout
        found = re.search(rf"^{name} = (.*) ; \w+$", output, re.M)
        return found[1] if found else "rejected"

    def in_file(name: str, data: bytes, *words: str) -> str:
        with open(f"{folder}/settings", "wb") as file:
            file.write(data)
        return in_force(name, "--config", "settings", *words)

    for verb in "node n1", "client gone", "revoke gone":
        subprocess.run(["rukun", "certs", *verb.split()], cwd=folder, capture_output=True)
    with open(os.open(f"{folder}/certs/token", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("root." + "a" * 64)
    for name, default in re.findall(r"^\| `--([-\w]+)`<br>.*?[^\\]\|.*?[^\\]\| (?:`(\S+)`)?", page, re.M):
        yield f"by default {name} is {in_force(name) or 'empty'}"
        cases = [(value, needs.split()) for one, values, needs in VALUES if one == name
                 for value in values.split()]
        for value, more in [(default, []), *cases] if default else cases:
            variable = "RUKUND_" + name.upper().replace("-", "_")
            yield f"--{name} {value} is {in_force(name, *more, f'--{name}', value)}"
            yield f"{variable}={value} is {in_force(name, *more, **{variable: value})}"
            yield f"{name} = {value} is {in_file(name, f'{name} = {value}'.encode(), *more)}"
    for title, data in FILES.items():
        found = in_file("peers" if "peers" in title else "name", data)
        yield f"a file with {title}: {','.join(found.replace(',', ' ').split())}"
    yield "a variable in quotes: " + in_force("name", RUKUND_NAME='"a.b"')


def settings(context: Context) -> None:
    page = manual.pages(context.commit)["docs/reference/configuration.md"]
    with tempfile.TemporaryDirectory() as folder:
        context.compare("settings.txt", flag_facts(page, context.target.rukund, folder))
