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
#: Values beside a setting's default, and the other flags that they need. Aliases get them too.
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
    ("redis-local-cache-bytes", "1TiB", ""),
    ("redis-lock-grace-ms", "24h", ""),
    ("log-level", "debug warn error", ""),
    ("log-format", "json", ""),
    ("public-metrics", "on", ""),
    ("metrics-max-names", "0 1000", ""),
    ("metrics-max-clients", "0 1000", ""),
]
#: The alias `tls-clients` has its own words for the values of `tls-client-auth`.
TLS_CLIENTS = {"optional": "any", "required": "named"}
FILES = {
    "quotes and a comment": b'name = "a.b" # the first\n',
    "a byte-order mark and CRLF": b"\xef\xbb\xbfname = a.b\r\n",
    "UTF-16": "name = a.b\n".encode("utf-16"),
    "peers over lines": b"peers = n1=127.0.0.1:7600,\n  n2=127.0.0.1:7602 n3=127.0.0.1:7603\n",
}


def flag_facts(page: str, rukund: str, folder: str) -> Iterator[str]:
    """The values that --check-config reports for the settings on the reference page."""
    aliases = dict(re.findall(r"^\| `([-\w]+)`.*? \| `([-\w]+)`", page.partition("## Aliases")[2], re.M))
    plain = {name: value for name, value in os.environ.items() if not name.startswith("RUKUND_")}

    def in_force(name: str, *words: str, **variables: str) -> str:
        output = subprocess.run([rukund, *words, "--check-config"], env=plain | variables,
                                capture_output=True, text=True, cwd=folder).stdout
        found = re.search(rf"^({name}|{aliases.get(name, name)}) = (.*) ; \w+$", output, re.M)
        if found and found[1] == "tls-clients":
            return next(value for value, word in TLS_CLIENTS.items() if word == found[2])
        return found[2] if found else "rejected"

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
            for given in filter(None, (name, aliases.get(name))):
                word = TLS_CLIENTS[value] if given == "tls-clients" else value
                variable = "RUKUND_" + given.upper().replace("-", "_")
                yield f"--{given} {word} is {in_force(name, *more, f'--{given}', word)}"
                yield f"{variable}={word} is {in_force(name, *more, **{variable: word})}"
                yield f"{given} = {word} is {in_file(name, f'{given} = {word}'.encode(), *more)}"
    for title, data in FILES.items():
        found = in_file("peers" if "peers" in title else "name", data)
        yield f"a file with {title}: {','.join(found.replace(',', ' ').split())}"
    yield "a variable in quotes: " + in_force("name", RUKUND_NAME='"a.b"')


def settings(context: Context) -> None:
    page = manual.pages(context.commit)["docs/reference/configuration.md"]
    with tempfile.TemporaryDirectory() as folder:
        context.compare("settings.txt", flag_facts(page, context.target.rukund, folder))
