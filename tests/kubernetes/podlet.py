#!/usr/bin/python3 -B
"""Stands in for the kubelets and the container runtime: podlet.py POD-NETWORK API-SERVICE-ADDRESS

It runs the first container of each pod in its own namespaces, with a new address, as the pod's
user, without capabilities and on a read-only root. It implements volumes, Service variables, the
readiness probe, preStop, grace periods, restarts and logs, but not cgroups, seccomp or liveness
probes. A claim with the label `no-fs-group` behaves like a volume without support for fsGroup.

In the working directory, images/TAG holds the programs of an image and images/base the rest.
logs/NAMESPACE.POD receives a pod's output, and exec/NAMESPACE.POD the command that enters it."""

import base64
import contextlib
import http.client
import http.server
import ipaddress
import itertools
import json
import os
import pathlib
import shlex
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time

STATE = pathlib.Path.cwd()
NETWORK = ipaddress.ip_network(sys.argv[1])
GATEWAY = str(NETWORK[1])
TOKEN = (STATE / "tokens").read_text().split(",")[0]
TRUSTING = ssl.create_default_context(cafile="api.crt")
UNVERIFIED = ssl._create_unverified_context()
REFRESH_SECONDS = 10  # of Secret and ConfigMap volumes

numbers = itertools.count(10)
log_starts = {}  # Pods with the same name share a file. This is the offset of the latest one.


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


@contextlib.contextmanager
def request(path, method="GET", body=None):
    kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
    with contextlib.closing(http.client.HTTPSConnection(GATEWAY, 6443, context=TRUSTING)) as link:
        link.request(method, "/api/v1/" + path, body and json.dumps(body),
                     {"Authorization": "Bearer " + TOKEN, "Content-Type": "application/" + kind})
        yield link.getresponse()


def api(*arguments):
    with request(*arguments) as response:
        return json.load(response)


def write(directory, files, mode=0o644, group=0):
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        path, new = directory / name, directory / f"{name}~"
        if not path.exists() or path.read_text() != text:
            new.write_text(text)
            new.chmod(mode)
            os.chown(new, 0, group)
            new.rename(path)
    return directory


class Pod:
    def __init__(self, pod):
        self.meta, self.spec = pod["metadata"], pod["spec"]
        self.container = self.spec["containers"][0]
        self.number = next(numbers)
        self.address = str(NETWORK[self.number])
        self.home = STATE / "pods" / self.meta["uid"]
        self.key = f"{self.meta['namespace']}.{self.meta['name']}"
        self.space = f"namespaces/{self.meta['namespace']}/"
        self.url = f"{self.space}pods/{self.meta['name']}"
        self.group = self.spec["securityContext"].get("fsGroup", 0)
        self.log = open(STATE / "logs" / self.key, "a", buffering=1)
        log_starts[self.key] = self.log.tell()
        self.deleted = threading.Event()
        self.grace_seconds = 1
        self.restarts = 0

    def volume(self, volume):
        """Creates or refreshes the volume, and returns its directory."""
        directory = self.home / "volumes" / volume["name"]
        if secret := volume.get("secret"):
            data = api(f"{self.space}secrets/{secret['secretName']}")["data"]
            files = {name: base64.b64decode(text).decode() for name, text in data.items()}
            return write(directory, files, secret["defaultMode"], self.group)
        if config := volume.get("configMap"):
            return write(directory, api(f"{self.space}configmaps/{config['name']}")["data"])
        if "projected" in volume:
            owner = {"apiVersion": "v1", "kind": "Pod", "name": self.meta["name"],
                     "uid": self.meta["uid"]}
            token = api(f"{self.space}serviceaccounts/{self.spec['serviceAccountName']}/token",
                        "POST", {"spec": {"boundObjectRef": owner}})["status"]["token"]
            return write(directory, {"token": token, "ca.crt": (STATE / "api.crt").read_text()})
        name = volume["persistentVolumeClaim"]["claimName"]
        claim = api(f"{self.space}persistentvolumeclaims/{name}")
        directory = STATE / "volumes" / claim["spec"]["volumeName"]
        if "no-fs-group" in claim["metadata"].get("labels", {}):
            return directory
        policy = self.spec["securityContext"].get("fsGroupChangePolicy", "Always")
        if policy == "Always" or directory.stat().st_gid != self.group:
            for path in (directory, *directory.rglob("*")):
                with contextlib.suppress(FileNotFoundError):  # Another pod uses the volume.
                    os.chown(path, -1, self.group)
                    path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
        return directory

    def report(self, phase, is_ready, state):
        conditions = [{"type": kind, "status": str(is_ready), "lastTransitionTime": now()}
                      for kind in ("Ready", "ContainersReady")]
        container = {"name": self.container["name"], "image": self.container["image"],
                     "imageID": "", "ready": is_ready, "restartCount": self.restarts,
                     "state": state}
        api(self.url + "/status", "PATCH", {"metadata": {"uid": self.meta["uid"]}, "status": {
            "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
            "conditions": conditions, "containerStatuses": [container]}})

    def passes(self, probe):
        timeout = probe["timeoutSeconds"]
        try:
            if "exec" in probe:
                return subprocess.run(self.enter + probe["exec"]["command"], timeout=timeout,
                                      capture_output=True).returncode == 0
            get = probe["httpGet"]
            ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
            target = self.address, ports.get(get["port"], get["port"])
            link = (http.client.HTTPSConnection(*target, timeout=timeout, context=UNVERIFIED)
                    if get["scheme"] == "HTTPS" else http.client.HTTPConnection(*target, timeout))
            with contextlib.closing(link):
                link.request("GET", get["path"], headers={"Connection": "close"})
                response = link.getresponse()
                response.read()
                return response.status < 400
        except (OSError, http.client.HTTPException, subprocess.TimeoutExpired):
            return False

    def connect(self):
        n, name, space = self.number, self.meta["name"], self.meta["namespace"]
        nodad = "nodad" if NETWORK.version == 6 else ""
        shell(f"""ip netns add p{n}
                  ip link add v{n} master cni0 up type veth peer eth0 netns p{n}
                  bridge link set dev v{n} hairpin on
                  ip -n p{n} link set lo up
                  ip -n p{n} link set eth0 up
                  ip -n p{n} address add {self.address}/{NETWORK.prefixlen} dev eth0 {nodad}
                  ip -n p{n} route add default via {GATEWAY}""")
        if "subdomain" in self.spec:
            name = f"{name}.{self.spec['subdomain']}.{space}.svc.cluster.local {name}"
        write(self.home / "top/etc", {
            "hosts": f"127.0.0.1 localhost\n::1 localhost\n{self.address} {name}\n",
            "resolv.conf": f"search {space}.svc.cluster.local svc.cluster.local cluster.local\n"
                           f"nameserver {GATEWAY}\noptions ndots:5\n"})

    def variables(self):
        found = {"PATH": "/usr/sbin:/usr/bin", "KUBERNETES_SERVICE_HOST": sys.argv[2],
                 "KUBERNETES_SERVICE_PORT": "443"}
        for service in api(self.space + "services")["items"]:
            name = service["metadata"]["name"].upper().replace("-", "_")
            host, port = service["spec"]["clusterIP"], service["spec"]["ports"][0]["port"]
            if host != "None" and self.spec["enableServiceLinks"]:
                found |= {f"{name}_SERVICE_HOST": host, f"{name}_SERVICE_PORT": port,
                          f"{name}_PORT": f"tcp://{host}:{port}"}
        for line in self.container.get("env", []):
            field = line.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
            found[line["name"]] = self.meta[field.split(".")[1]] if field else line.get("value", "")
        return found

    def mount_script(self):
        volumes = {volume["name"]: self.volume(volume) for volume in self.spec.get("volumes", [])}
        mounts = [("/dev", "/dev", False), ("/proc", "/proc", False)]
        mounts += [(volumes[mount["name"]], mount["mountPath"], mount.get("readOnly"))
                   for mount in self.container.get("volumeMounts", [])]
        image = STATE / "images" / self.container["image"].rpartition(":")[2]
        root = self.home / "root"
        root.mkdir(exist_ok=True)
        lines = [f"mount -t overlay -o ro,lowerdir={self.home}/top:{image}:{STATE}/images/base "
                 f"none {root}"]
        for source, path, is_read_only in mounts:
            (self.home / f"top{path}").mkdir(parents=True, exist_ok=True)
            lines.append(f"mount --bind {'-r' if is_read_only else ''} {source} {root}{path}")
        return "\n".join(lines)

    def start(self):
        user = self.spec["securityContext"]["runAsUser"]
        confine = ["env", "-i", *(f"{name}={value}" for name, value in self.variables().items()),
                   "setpriv", "--no-new-privs", "chroot", f"--userspec={user}:{user}",
                   f"--groups={self.group}", f"{self.home}/root"]
        command = shlex.join(confine + self.container["command"] + self.container.get("args", []))
        print(now(), "podlet: start at", self.address, file=self.log)
        self.process = subprocess.Popen(
            ["nsenter", f"--net=/run/netns/p{self.number}", "unshare", "-mpf", "--kill-child",
             "--mount-proc", "sh", "-ec", f"{self.mount_script()}\necho\nexec >&2 {command}"],
            stdout=subprocess.PIPE, stderr=self.log, start_new_session=True)
        with self.process.stdout as mounted:
            mounted.readline()
        self.pid = subprocess.getoutput(f"pgrep -P {self.process.pid}")
        self.enter = ["nsenter", "-t", self.pid, "-m", "-n", "-p", *confine]
        write(STATE / "exec", {self.key: json.dumps(self.enter)})

    def watch(self):
        """Returns when the container has exited or the pod is deleted."""
        probe, running = self.container.get("readinessProbe"), {"running": {"startedAt": now()}}
        is_ready, failures = not probe, 0
        probe_at, refresh_at = 0, time.monotonic() + REFRESH_SECONDS
        self.report("Running", is_ready, running)
        while self.process.poll() is None and not self.deleted.wait(0.3):
            if probe and time.monotonic() > probe_at:
                probe_at = time.monotonic() + probe["periodSeconds"]
                failures = 0 if self.passes(probe) else failures + 1
                if is_ready != (failures < (probe["failureThreshold"] if is_ready else 1)):
                    is_ready = not is_ready
                    self.report("Running", is_ready, running)
            if time.monotonic() > refresh_at:
                refresh_at = time.monotonic() + REFRESH_SECONDS
                for volume in self.spec.get("volumes", []):
                    if "secret" in volume or "configMap" in volume:
                        with contextlib.suppress(KeyError):  # The object was deleted.
                            self.volume(volume)

    def stop(self):
        end = time.monotonic() + self.grace_seconds
        if hook := self.container.get("lifecycle", {}).get("preStop"):
            print(now(), "podlet: preStop", file=self.log)
            with contextlib.suppress(subprocess.TimeoutExpired):
                subprocess.run(self.enter + hook["exec"]["command"], timeout=self.grace_seconds,
                               stdout=self.log, stderr=self.log)
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.kill(int(self.pid), signal.SIGTERM)
            self.process.wait(max(2, end - time.monotonic()))
        self.process.kill()

    def run_containers(self):
        """Returns the last exit status."""
        while True:
            try:
                self.start()
            except KeyError as error:  # A volume's object does not exist yet.
                print(now(), "podlet: cannot start without", error, file=self.log)
                if self.deleted.wait(2):
                    return 1
                continue
            self.watch()
            if self.process.poll() is None:
                self.stop()
            status = self.process.wait() % 256
            print(now(), "podlet: exit", status, file=self.log)
            if self.spec["restartPolicy"] == "Never" or self.deleted.is_set():
                return status
            self.report("Running", False, {"waiting": {"reason": "CrashLoopBackOff"}})
            if self.deleted.wait(10 if self.restarts else 1):
                return status
            self.restarts += 1

    def run(self):
        self.connect()
        status = self.run_containers()
        shell(f"ip link del v{self.number}; ip netns del p{self.number}")
        self.report("Failed" if status else "Succeeded", False,
                    {"terminated": {"exitCode": status}})
        self.deleted.wait()
        api(self.url, "DELETE",
            {"gracePeriodSeconds": 0, "preconditions": {"uid": self.meta["uid"]}})


class Logs(http.server.BaseHTTPRequestHandler):
    """Serves /containerLogs/NAMESPACE/POD/CONTAINER to the API server."""

    def do_GET(self):
        key = ".".join(self.path.split("/")[2:4])
        body = (STATE / "logs" / key).read_bytes()[log_starts[key]:]
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Kubelet(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6 if NETWORK.version == 6 else socket.AF_INET

    def server_bind(self):
        """Unlike the base class, this needs no DNS."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("api.crt", "api.key")
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.socket.bind(self.server_address)


def create_nodes():
    """Five ordinary nodes, and a tainted one in the pool "ssd"."""
    for i in range(6):
        is_special = i == 5
        labels = {"kubernetes.io/hostname": f"node{i}", "pool": "ssd" if is_special else "general"}
        api("nodes", "POST", {
            "metadata": {"name": f"node{i}", "labels": labels},
            "spec": {"taints": [{"key": "ssd", "effect": "NoSchedule"}] if is_special else []},
            "status": {"capacity": {"cpu": "16", "memory": "64Gi", "pods": "100"},
                       "conditions": [{"type": "Ready", "status": "True"}],
                       "addresses": [{"type": "InternalIP", "address": GATEWAY}]}})


def main():
    threading.Thread(target=Kubelet(("", 10250), Logs).serve_forever, daemon=True).start()
    create_nodes()
    pods = {}
    while True:
        with request("pods?watch=true&fieldSelector=spec.nodeName!=") as events:
            for event in map(json.loads, events):
                if event["type"] == "ERROR":
                    break
                meta = event["object"]["metadata"]
                if meta["uid"] not in pods:
                    pods[meta["uid"]] = Pod(event["object"])
                    threading.Thread(target=pods[meta["uid"]].run, daemon=True).start()
                if event["type"] == "DELETED" or "deletionTimestamp" in meta:
                    pods[meta["uid"]].grace_seconds = meta.get("deletionGracePeriodSeconds") or 1
                    pods[meta["uid"]].deleted.set()


if __name__ == "__main__":
    main()
