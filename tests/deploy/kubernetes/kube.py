"""A Kubernetes cluster in namespaces of its own, and a release of the chart in it."""

import contextlib
import http.client
import json
import pathlib
import secrets
import shlex
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

from harness.authority import Authority
from harness.paths import BUILD, ROOT

HERE = pathlib.Path(__file__).resolve().parent
CHART = ROOT / "docker/kubernetes/rukun"
SYSTEM_PATH = "/usr/sbin:/usr/bin"
WAIT_SECONDS = 600  # With cached DNS records, a rolling restart takes about 45 s per pod.


def eventually(function, seconds=WAIT_SECONDS):
    """Repeats the function until its assertions pass, and returns its result."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return function()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(2)


def find_obstacle() -> str:
    """Returns the reason why this machine cannot run the cluster, or an empty string."""
    done = subprocess.run([HERE / "cluster", "check"], env={"PATH": SYSTEM_PATH}, text=True,
                          capture_output=True)
    assert bool(done.returncode) == bool(done.stderr), done
    return done.stderr.strip()


class Kubernetes:
    def __init__(self, directory, programs, images, ip_version):
        self.directory = directory
        self.variables = {"PATH": f"{programs}:{SYSTEM_PATH}", "HOME": str(directory),
                          "KUBECONFIG": str(directory / "config")}
        self.cordon_lock, self.logs_lock = threading.Lock(), threading.Lock()
        self.kept_logs: set[pathlib.Path] = set()
        (directory / "images.tar").symlink_to(images)
        self.process = subprocess.Popen(
            [HERE / "cluster", "run", str(ip_version)], cwd=directory, env=self.variables,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        assert self.process.stdout.readline() == "ready\n", f"see {directory}/logs"
        unshare = int(subprocess.check_output(["pgrep", "-P", str(self.process.pid)]))
        self.pid = int(subprocess.check_output(["pgrep", "-P", str(unshare)]))
        threading.Thread(target=self.follow_logs, daemon=True).start()

    def close(self):
        self.process.communicate(timeout=300)

    def keep_logs(self) -> None:
        """The kubelet deletes a pod's logs, so this links each to logs/NAMESPACE.POD.NUMBER."""
        with self.logs_lock, contextlib.suppress(FileNotFoundError):
            for path in sorted(set(self.directory.glob("nodes/*/log/pods/*/*/*.log"))
                               - self.kept_logs):
                namespace, pod, _ = path.parts[-3].split("_")
                name = f"{namespace}.{pod}.{len(self.kept_logs):04}"
                (self.directory / "logs" / name).hardlink_to(path)
                self.kept_logs.add(path)

    def follow_logs(self) -> None:
        while self.process.poll() is None:
            self.keep_logs()
            time.sleep(1)

    def get(self, path):
        """Reads an object through `kubectl proxy`. Polling with kubectl would take a whole CPU."""
        with contextlib.closing(http.client.HTTPConnection("localhost")) as link:
            link.sock = socket.socket(socket.AF_UNIX)
            link.sock.settimeout(60)
            link.sock.connect(str(self.directory / "api.socket"))
            link.request("GET", path)
            response = link.getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

    def command(self, *words):
        return ["nsenter", f"-t{self.pid}", "--net", "--mount", "--pid", "--uts", *map(str, words)]

    def run(self, *words, check=True, input="", variables=None):
        done = subprocess.run(self.command(*words), env=self.variables | (variables or {}),
                              input=input, text=True, capture_output=True,
                              timeout=2 * WAIT_SECONDS)
        assert not check or done.returncode == 0, f"{words[-8:]}\n{done.stdout}{done.stderr}"
        return done


class Release:
    """The release `rukun` in a new namespace, which enforces the `restricted` policy."""

    def __init__(self, kubernetes, namespace):
        self.is_installed = False
        self.kubernetes, self.namespace = kubernetes, namespace
        self.directory = kubernetes.directory / "releases" / namespace
        self.directory.mkdir(parents=True)
        self.client = {"RUKUN_ENDPOINTS": f"rukun.{namespace}.svc.cluster.local:7500",
                       "PYTHONPATH": f"{BUILD}/bindings/python"}
        self.load = None
        self.kubectl("create", "namespace", namespace)
        self.kubectl("label", "namespace", namespace,
                     "pod-security.kubernetes.io/enforce=restricted")

    def note(self, *words):
        with open(self.directory / "steps", "a") as steps:
            print(time.strftime("%T"), *words, file=steps)

    def close(self):
        """Stops the load and the pods, and checks that no node has crashed."""
        self.stop_load()
        (self.directory / "events").write_text(self.kubectl("events"))
        # Otherwise the pods would wait for each other.
        self.kubectl("delete", "statefulset", "--all")
        self.kubectl("delete", "namespace", self.namespace, "--wait=false")
        for line in (self.kubernetes.directory / "logs/exit-codes").read_text().splitlines():
            if line.startswith(f"{self.namespace} rukun-"):
                # 137 is a kill. After 1 or 2, the kubelet repeats a start that was rejected.
                assert set(line.split()[2:]) <= {"0", "1", "2", "137", "143"}, line

    # ---- what an operator does

    def kubectl(self, *words, **options):
        self.note("kubectl", *words)
        return self.kubernetes.run("kubectl", "-n", self.namespace, *words, **options).stdout

    def helm(self, *options, chart=CHART, **values):
        """Installs or upgrades the release, and keeps its other values."""
        if not self.is_installed and "tls" not in values:
            options += ("--set=settings.insecure=true",)
        self.is_installed = True
        self.note("helm", *options, values)
        return self.kubernetes.run(
            "helm", "-n", self.namespace, "upgrade", "--install", "rukun", chart, "--reuse-values",
            "--values", "-", *options, input=json.dumps(values)).stdout

    def follow(self, instructions: str) -> str:
        """Runs the helm and kubectl lines in the checkout, and returns their output."""
        commands = [shlex.split(line) for line in instructions.replace("\\\n", "").splitlines()
                    if line.split()[:1] in (["helm"], ["kubectl"])]
        return "".join(self.kubernetes.run("env", "-C", ROOT, program, "-n", self.namespace,
                                           *words).stdout for program, *words in commands)

    def scale(self, replicas):
        self.kubectl("scale", "statefulset", "rukun", "--replicas", replicas)

    def stop(self):
        self.scale(0)
        eventually(lambda: self.assert_pods(0))

    def set_secret(self, name, **files):
        self.kubectl("apply", "-f", "-", input=json.dumps({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}))

    def new_admin_token(self):
        token = "root." + secrets.token_hex(32)
        self.set_secret("rukun-admin", token=token)
        return token

    def create_certificate(self, names):
        authority = Authority(self.directory / "ca")
        signed = authority.sign("rukun", ",".join(f"DNS:{name}" for name in names))
        self.set_secret("rukun-tls", **{"tls.crt": signed.cert.read_text(),
                                        "tls.key": signed.key.read_text(),
                                        "ca.crt": authority.ca.read_text()})
        self.client |= {"RUKUN_CA": str(authority.ca), "RUKUN_CERT": str(signed.cert),
                        "RUKUN_KEY": str(signed.key)}

    def lose_volumes(self, *numbers):
        self.kubectl("delete", "pvc", "--wait=false", *(f"data-rukun-{i}" for i in numbers))
        self.kubectl("delete", "pod", *(f"rukun-{i}" for i in numbers))

    def run_job(self, kind):
        """Runs the CronJob `backup` or `restore` once. Returns its success and its output."""
        name = f"{kind}-{secrets.token_hex(3)}"
        self.kubectl("create", "job", name, f"--from=cronjob/rukun-{kind}")

        def outcome():
            conditions = self.get(f"jobs/{name}", "apis/batch/v1")["status"].get("conditions", [])
            ends = {condition["type"] for condition in conditions} & {"Complete", "Failed"}
            assert ends, self.log(name + "-*")
            return "Complete" in ends
        return eventually(outcome), self.log(name + "-*")

    # ---- faults

    def signal(self, pod: str, name: str) -> None:
        """Sends the signal to the pod's node."""
        script = ('for p in /proc/[0-9]*; do '
                  '[ "$(cat $p/comm)" != rukund ] || kill -$0 ${p#/proc/}; done')
        self.execute(pod, "sh", "-c", script, name)

    @contextlib.contextmanager
    def frozen(self, pod):
        self.signal(pod, "STOP")
        yield
        self.signal(pod, "CONT")

    @contextlib.contextmanager
    def delayed_shutdown(self) -> Iterator[None]:
        """Pauses the first process of each pod, so that SIGTERM does not reach the nodes yet."""
        script = ('for p in /proc/[0-9]*; do grep -qsxz POD_NAMESPACE=$0 $p/environ && '
                  'grep -qs "^NSpid:.*\\s1$" $p/status && echo ${p#/proc/}; done; true')
        pids = self.kubernetes.run("sh", "-c", script, self.namespace).stdout.split()
        assert len(pids) == len(self.pods())
        self.kubernetes.run("kill", "-STOP", *pids)
        yield
        self.kubernetes.run("kill", "-CONT", *pids)

    @contextlib.contextmanager
    def cordoned(self, pod):
        node = self.pods()[pod]["spec"]["nodeName"]
        with self.kubernetes.cordon_lock:
            self.kubectl("cordon", node)
            try:
                yield
            finally:
                self.kubectl("uncordon", node)

    # ---- observations

    def get(self, path, group="api/v1"):
        return self.kubernetes.get(f"/{group}/namespaces/{self.namespace}/{path}")

    def pods(self):
        found = self.get("pods?labelSelector=app.kubernetes.io/name=rukun")["items"]
        return {pod["metadata"]["name"]: pod for pod in found}

    def containers(self, count):
        """Identifies the containers of the first pods. A restart changes the result."""
        pods = self.pods()
        return [(pod["metadata"]["uid"], pod["status"]["containerStatuses"][0]["restartCount"])
                for pod in (pods[f"rukun-{i}"] for i in range(count))]

    def logs(self, pods: str) -> list[str]:
        """The log of each container that the pods have had, oldest first."""
        self.kubernetes.keep_logs()
        paths = self.kubernetes.directory.glob(f"logs/{self.namespace}.{pods}.*")
        return [path.read_text() for path in sorted(paths, key=lambda path: path.suffix)]

    def log(self, pods):
        return "".join(self.logs(pods))

    def events(self, reason: str) -> str:
        return "\n".join(event["message"]
                         for event in self.get(f"events?fieldSelector=reason={reason}")["items"])

    def execute(self, pod, *words, **options):
        return self.kubernetes.run("kubectl", "-n", self.namespace, "exec", pod, "--", *words,
                                   **options)

    def cli(self, *words, **options):
        """Runs the CLI in the first pod, against its node."""
        script = ('RUKUN_TOKEN=$(cat "${RUKUN_TOKEN_FILE:-/dev/null}") '
                  'RUKUN_ENDPOINTS=localhost:7500 exec rukun "$@"')
        return self.execute("rukun-0", "sh", "-c", script, "sh", *words, **options).stdout

    def info(self):
        return json.loads(self.cli("cluster", "info", "-o", "json"))

    def numbers(self):
        """The member number of each node, which changes when the node is replaced."""
        return {node["name"]: node["number"] for node in self.info()["nodes"]}

    def assert_pods(self, count):
        assert sorted(self.pods()) == [f"rukun-{i}" for i in range(count)]

    def assert_members(self, count):
        info = self.info()
        assert sorted((node["name"], node["role"], node["up"]) for node in info["nodes"]) == \
            [(f"rukun-{i}", "voter", True) for i in range(count)]
        assert info["reconciled"]

    def settle(self, count):
        """Waits until the members equal the pods, and checks that the load has lost nothing."""
        def is_settled():
            found = self.get("statefulsets/rukun", "apis/apps/v1")
            status = found["status"]
            assert status.get("observedGeneration") == found["metadata"]["generation"]
            assert [status.get(field) for field in ("replicas", "readyReplicas",
                                                    "updatedReplicas")] == [count] * 3
            self.assert_pods(count)
            self.assert_members(count)
        eventually(is_settled)
        if self.load:
            self.check_load()
        self.note("settled with", count)

    # ---- the application

    def start_load(self):
        def resolves():
            self.kubernetes.run(BUILD / "clients/cli/rukun", "lock", "list", variables=self.client)
        eventually(resolves)
        with open(self.directory / "load", "w") as output:
            self.load = subprocess.Popen(
                self.kubernetes.command(sys.executable, "-B", HERE / "load.py", "run"),
                env=self.kubernetes.variables | self.client, stdin=subprocess.PIPE, stdout=output,
                stderr=output)
        self.await_writes()
        self.fence = self.lock_fence()

    def stop_load(self):
        if self.load:
            self.load.communicate(timeout=60)
            self.load = None

    def acknowledged(self):
        *lines, _ = (self.directory / "load").read_text().split("\n")
        problems = [line for line in lines if not line.isdigit()]
        if problems:
            raise RuntimeError("the load reports:\n" + "\n".join(problems[:20]))
        return [int(line) for line in lines]

    def await_writes(self):
        before = len(self.acknowledged())

        def has_progressed():
            assert len(self.acknowledged()) > before + 2
        eventually(has_progressed, 60)

    def lock_fence(self):
        (holder,) = json.loads(self.cli("lock", "info", "leader", "-o", "json"))["holders"]
        return holder["fence"]

    def check_load(self):
        self.await_writes()
        count = len(self.acknowledged())
        assert json.loads(self.cli("queue", "info", "jobs", "-o", "json"))["ready"] >= count
        assert self.lock_fence() == self.fence

    def drain(self):
        done = self.kubernetes.run(sys.executable, "-B", HERE / "load.py", "drain",
                                   variables=self.client)
        return [int(line) for line in done.stdout.split()]

    def finish_load(self):
        """Checks that the queue has every acknowledged message once, in order."""
        self.stop_load()
        assert self.drain() == self.acknowledged()
