"""A cluster of OLD gets TLS and tokens under load, as docs/security.md and docs/rights.md say.

    secured.py OLD_RUKUND NEW_RUKUND TOOL

First come clients with plain text and no token, then others with both, and no call of either fails.
At the end who has no token, or speaks plain text, gets nothing."""

import http.client
import json
import pathlib
import ssl
import subprocess
import sys
import threading
import time

from kit import SLOW, Checks, Cluster, wait_until

ATTEMPTS_MAX = int(250 * SLOW)


def ask(node, method, path, fields=None, context=None, token=None, headers=None):
    """Status and body; OSError where nobody answers."""
    host, port = node.http.rsplit(":", 1)
    kind, more = (http.client.HTTPSConnection, {"context": context}) if context else \
        (http.client.HTTPConnection, {})
    connection = kind(host, int(port), timeout=10 * SLOW, **more)
    known = {"Authorization": f"Bearer {token}"} if token else {}
    try:
        connection.request(method, path, json.dumps(fields) if fields is not None else None,
                           {"Content-Type": "application/json", **known, **(headers or {})})
        answer = connection.getresponse()
        return answer.status, answer.read()
    finally:
        connection.close()


class Client(threading.Thread):
    """Counts in the cluster; each call is tried at one node after the other until it is done."""

    def __init__(self, cluster, name, **access):
        super().__init__(daemon=True, name=name)
        self.cluster, self.access = cluster, access
        self.count, self.problem, self.is_over = 0, None, False
        self.start()

    def run(self):
        at = 0
        while not self.is_over and self.problem is None:
            for _ in range(ATTEMPTS_MAX):
                try:
                    status, body = ask(self.cluster.nodes[at % 3], "POST", "/cache/add",
                                       {"key": self.name, "delta": 1}, **self.access,
                                       headers={"Idempotency-Key": f"{self.name}/{self.count + 1}"})
                except TimeoutError as error:
                    self.problem = error
                    return
                except (OSError, http.client.HTTPException):
                    status = 0
                if status in (200, 400, 401, 403):
                    break
                at += 1
                time.sleep(0.02)
            if status == 200:
                self.count += 1
            else:
                self.problem = status, body if status else "nobody answered"

    def go_on(self):
        before = self.count
        wait_until(lambda: self.problem or self.count > before + 20, 60, "further calls")

    def end(self, check):
        self.is_over = True
        self.join(90 * SLOW)
        check(f"{self.name}: no call failed", self.problem is None and self.count > 0, self.problem)


class Steps:
    def __init__(self, cluster, program, tool):
        self.cluster, self.program = cluster, program
        self.certs = cluster.folder / "certs"
        self.plain_flags = cluster.flags
        for node in cluster.nodes:
            subprocess.run([tool, "certs", "node", node.name, "--folder", self.certs], check=True,
                           capture_output=True)
        self.context = ssl.create_default_context(cafile=str(self.certs / "ca.pem"))

    def restart(self, *flags):
        """One node after the other, each when the one before is ready."""
        for node in self.cluster.nodes:
            files = self.certs / node.name
            self.cluster.flags = [*self.plain_flags, "--tls-cert", f"{files}.pem", "--tls-key",
                                  f"{files}.key", "--tls-ca", str(self.certs / "ca.pem"), *flags]
            node.stop()
            node.start(self.program)
            wait_until(lambda node=node: self.is_ready(node), 60, f"{node.name} is ready again")

    def is_ready(self, node):
        if node.process.poll() is not None:
            raise RuntimeError(f"{node.name} ended: {node.log_end()}")
        try:
            return ask(node, "GET", "/readyz", context=self.context)[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def make_token(self, name, role, token=None):
        """503: not all nodes are known yet to know tokens."""
        def make():
            status, body = ask(self.cluster.nodes[0], "POST", "/token/create",
                               {"name": name, "role": role}, self.context, token)
            return json.loads(body)["token"] if status == 200 else None
        return wait_until(make, 30, f"the token {name}")


def main():
    old, new, tool = (pathlib.Path(program).resolve() for program in sys.argv[1:4])
    check = Checks()
    with Cluster(old) as cluster:
        cluster.start()
        plain = Client(cluster, "plain")
        plain.go_on()
        steps = Steps(cluster, new, tool)
        steps.restart("--tls", "prefer", "--tokens", "optional")
        root = steps.make_token("root", "admin")
        app = steps.make_token("app", "app", root)
        secure = Client(cluster, "secure", context=steps.context, token=app)
        secure.go_on()
        plain.go_on()
        plain.end(check)

        steps.restart()
        secure.go_on()
        secure.end(check)
        for node in cluster.nodes:
            status, said = ask(node, "GET", "/readyz")
            check(f"{node.name} takes TLS only", status == 400 and b"TLS only" in said, said)
            status, _ = ask(node, "POST", "/cache/get", {"key": "plain"}, steps.context)
            check(f"{node.name} wants a token", status == 401, status)
        _, said = ask(cluster.nodes[1], "POST", "/cache/get", {"key": "plain"}, steps.context, app)
        check("all is there that was written before", json.loads(said)["value"] == plain.count,
              (said, plain.count))
    check.end()


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main()
