"""Runs what a StatefulSet says, as a kubelet would: each pod in namespaces of its own, with the
commands, variables, probes and hooks of the manifest; services are names in /etc/hosts, or in
DNS if the network has only IPv6."""

import http.server
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

from harness import names
from harness.paths import BUILD, TESTS

PATH = f"{BUILD}/clients/cli:{BUILD}/server/rukund:{os.environ['PATH']}"
API = 254  # the last part of its address
PODS_MAX = 7

# /etc and /var are the pod's own: settings, secrets and the volume lie there.
ENTER = 'mount --bind "$1/etc" /etc && mount --bind "$1/var" /var && shift && exec "$@"'


def run(*command, check=True, **options):
    done = subprocess.run([str(part) for part in command], text=True, capture_output=True,
                          timeout=180, **options)
    assert not check or done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done


def address_of(number, is_ipv6):
    return f"fd74::{number}" if is_ipv6 else f"10.74.0.{number}"


def records(is_ipv6):
    """The addresses of the service and of each pod."""
    pods = [address_of(i + 1, is_ipv6) for i in range(PODS_MAX)]
    return {"rukun.default.svc": pods[:3],
            **{f"rukun-{i}.rukun-nodes.default.svc": [pod] for i, pod in enumerate(pods)}}


def holder():
    """A process that keeps a network namespace."""
    process = subprocess.Popen(["unshare", "--net", "sleep", "3600"])
    own = os.readlink("/proc/self/ns/net")
    while os.readlink(f"/proc/{process.pid}/ns/net") == own:
        time.sleep(0.01)
    return process


def within(process, *command):
    return ["nsenter", f"--net=/proc/{process.pid}/ns/net", *command]


def serve_api(address, state, cert, key):
    """What the pods ask of Kubernetes: the scale of the StatefulSet, and names."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            wanted = "/apis/apps/v1/namespaces/default/statefulsets/rukun/scale"
            is_right = self.path == wanted and self.headers["Authorization"] == "Bearer pod"
            spec = {"replicas": int(pathlib.Path(state).read_text())}
            body = json.dumps({"kind": "Scale", "metadata": {"name": "rukun"}, "spec": spec,
                               "status": {"replicas": 9}}, indent=2).encode()
            self.send_response(200 if is_right else 403)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    class Server(http.server.ThreadingHTTPServer):
        address_family = socket.AF_INET6 if ":" in address else socket.AF_INET
    if ":" in address:
        known = {f"{name}.cluster.local": found for name, found in records(True).items()}
        threading.Thread(target=names.serve, args=(address, known), daemon=True).start()
    server = Server((address, 6443), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


class Pod:
    def __init__(self, kube, number):
        self.kube, self.number, self.name = kube, number, f"rukun-{number}"
        self.folder = kube.folder / self.name
        self.volume = self.folder / "var/lib/rukun"
        self.process = None
        self.net = holder()
        link = f"pod{number}"
        run(*within(kube.net, "ip", "link", "add", link, "type", "veth", "peer", "name", "eth0",
                    "netns", self.net.pid))
        run(*within(kube.net, "ip", "link", "set", link, "master", "pods", "up"))
        self.address = kube.add_address(self.net, "eth0", number + 1)
        for name in ("lo", "eth0"):
            run(*within(self.net, "ip", "link", "set", name, "up"))

    def lay(self):
        """The files that the manifest mounts, and a volume that is there or new."""
        shutil.rmtree(self.folder / "etc", ignore_errors=True)
        shutil.copytree(self.kube.etc, self.folder / "etc", symlinks=True)
        account = self.folder / "var/run/secrets/kubernetes.io/serviceaccount"
        for folder in (self.volume, account):
            folder.mkdir(parents=True, exist_ok=True)
        (account / "token").write_text("pod")
        shutil.copy(self.kube.authority.ca, account / "ca.crt")

    def environment(self):
        found = {"PATH": PATH, "KUBERNETES_SERVICE_HOST": self.kube.api_address,
                 "KUBERNETES_SERVICE_PORT": "6443"}
        fields = {"metadata.name": self.name, "metadata.namespace": "default"}
        for line in self.kube.container["env"]:
            source = line.get("valueFrom")
            found[line["name"]] = fields[source["fieldRef"]["fieldPath"]] if source \
                else line["value"]
        return found

    def start(self, command=None):
        self.lay()
        with open(self.folder / "log", "a") as log:
            self.process = subprocess.Popen(
                within(self.net, "unshare", "--mount", "--pid", "--fork", "--kill-child",
                       "--mount-proc", "sh", "-c", ENTER, "sh", self.folder,
                       *(command or self.kube.container["command"])),
                env=self.environment(), stdout=log, stderr=log)
        while self.process.poll() is None and not self.children():
            time.sleep(0.01)

    def children(self):
        pid = self.process.pid
        return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    def first(self):
        """Process 1 of the pod, as this machine numbers it."""
        return int(self.children()[0])

    def execute(self, *command, check=True):
        return run("nsenter", f"--target={self.first()}", "--mount", "--net", "--pid", *command,
                   env=self.environment(), check=check)

    def is_ready(self):
        probe = self.kube.container["readinessProbe"]
        if "exec" in probe:
            try:
                return self.execute(*probe["exec"]["command"], check=False).returncode == 0
            except (IndexError, OSError):  # the pod has no process
                return False
        probe = probe["httpGet"]
        host = f"[{self.address}]" if self.kube.is_ipv6 else self.address
        ports = {port["name"]: port["containerPort"] for port in self.kube.container["ports"]}
        url = f"{probe['scheme'].lower()}://{host}:{ports[probe['port']]}"
        return run(*within(self.kube.net, "curl", "-gskf", "-m", "2", url + probe["path"]),
                   check=False).returncode == 0

    def wait_ready(self, seconds=60):
        """As a kubelet: what ends is started again."""
        end = time.monotonic() + seconds
        while not self.is_ready():
            assert time.monotonic() < end, (self.folder / "log").read_text()[-3000:]
            if self.process.poll() is not None:
                self.assert_no_crash()
                self.start()
            time.sleep(0.1)

    def stop(self, has_hook=True):
        """The hook, then the signal, within the time that the manifest gives."""
        end = time.monotonic() + self.kube.pod["terminationGracePeriodSeconds"]
        if has_hook:
            self.execute(*self.kube.container["lifecycle"]["preStop"]["exec"]["command"])
        os.kill(self.first(), signal.SIGTERM)
        self.process.wait(end - time.monotonic())
        self.assert_no_crash()

    def assert_no_crash(self):
        """Status 1 or 2 is a start that was rejected, which a kubelet repeats."""
        assert self.process.poll() in (None, 0, 1, 2), (self.folder / "log").read_text()[-3000:]

    def lose_volume(self):
        shutil.rmtree(self.volume)


class Kube:
    def __init__(self, documents, authority, secrets, is_ipv6):
        self.is_ipv6 = is_ipv6
        (found,) = [one for one in documents if one["kind"] == "StatefulSet"]
        (settings,) = [one for one in documents if one["kind"] == "ConfigMap"]
        self.pod = found["spec"]["template"]["spec"]
        (self.container,) = self.pod["containers"]
        self.authority = authority
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="rukun-pods-"))
        self.lay_etc(settings["data"], secrets)
        self.net = holder()
        for words in ("link add pods type bridge", "link set pods up", "link set lo up"):
            run(*within(self.net, "ip", *words.split()))
        self.api_address = self.add_address(self.net, "pods", API)
        self.state = self.folder / "replicas"
        self.scale(found["spec"]["replicas"])
        shown = authority.sign("api", f"IP:{self.api_address}")
        self.api = subprocess.Popen(within(self.net, sys.executable, "-B", "-m", "harness.pods",
                                           self.api_address, self.state, shown.cert, shown.key),
                                    cwd=TESTS)
        self.pods = [Pod(self, number) for number in range(PODS_MAX)]
        self.client = Pod(self, PODS_MAX)  # somebody's program
        self.client.start(["sleep", "3600"])

    def add_address(self, net, device, number):
        address = address_of(number, self.is_ipv6)
        words = f"{address}/64 nodad" if self.is_ipv6 else f"{address}/24"
        run(*within(net, "ip", "address", "add", *words.split(), "dev", device))
        return address

    def lay_etc(self, settings, secrets):
        self.etc = self.folder / "etc"
        (self.etc / "rukun").mkdir(parents=True)
        hosts = ["127.0.0.1 localhost", "::1 localhost"]
        if self.is_ipv6:
            (self.etc / "resolv.conf").write_text(names.RESOLV_CONF.format(address_of(API, True)))
        else:
            hosts += [f"{address} {name.replace('rukun.default.svc', 'rukun')}"
                      for name, found in records(False).items() for address in found]
        (self.etc / "hosts").write_text("\n".join(hosts) + "\n")
        (self.etc / "nsswitch.conf").write_text(f"hosts: files{' dns' * self.is_ipv6}\n")
        for name in ("ld.so.cache", "passwd"):
            shutil.copy(f"/etc/{name}", self.etc)
        shutil.copytree("/etc/alternatives", self.etc / "alternatives", symlinks=True)
        for folder, files in {"member": settings, **secrets}.items():
            (self.etc / "rukun" / folder).mkdir()
            for name, text in files.items():
                (self.etc / "rukun" / folder / name).write_text(text)

    def scale(self, replicas):
        self.state.write_text(str(replicas))

    def tool(self, *command, check=True):
        """The tool, in a pod that is no node."""
        token = 'RUKUN_TOKEN=$(cat "${RUKUN_TOKEN_FILE:-/dev/null}") exec rukun "$@"'
        return self.client.execute("sh", "-c", token, "sh", *command, check=check)

    def close(self):
        try:
            for pod in self.pods:
                if pod.process:
                    pod.assert_no_crash()
        finally:
            self._remove()

    def _remove(self):
        for pod in (*self.pods, self.client):
            if pod.process and pod.process.poll() is None:
                pod.process.kill()
                pod.process.wait()
        for process in [self.api, self.net, self.client.net,
                        *(pod.net for pod in self.pods)]:
            process.kill()
            process.wait()
        shutil.rmtree(self.folder)


class Counting:
    """Adds to a counter all the time, and knows what it should be."""

    def __init__(self, kube):
        self.kube, self.count, self.is_over, self.failures = kube, 0, False, []
        self.thread = threading.Thread(target=self.work)

    def work(self):
        while not self.is_over:
            done = self.kube.tool("cache", "add", "counted", "1", check=False)
            self.count += 1
            if done.stdout.strip() != str(self.count):
                self.failures.append(done.stdout + done.stderr)
                return

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.thread.join()


if __name__ == "__main__":
    serve_api(*sys.argv[1:])
