"""The systems that `./dev bench rivals` loads, behind one interface."""

import contextlib
import functools
import json
import os
import pathlib
import secrets
import select
import shutil
import ssl
import subprocess
import time

import rival_servers as servers
from harness.authority import Authority
from harness.rukun_cluster import BUILD, Cluster, wait_until

PROGRAMS = BUILD / "tests" / "bench"
CACHE_KEYS, VALUE = 10000, "v" * 128  # as in the generators


class System:
    """Servers that run in one directory, and the command that loads them."""

    kind = "rival"  # or "rukun", or "baseline"
    warm_up = 0.0  # see rival_servers.Rival

    def __init__(self, title: str) -> None:
        self.title = title
        self.folder: pathlib.Path | None = None
        self.pids: list[int] = []
        self.command: list[object] = []
        self.token: str | None = None  # for the generator

    def missing_package(self) -> str | None:
        return None

    def start(self, folder: pathlib.Path, work: str) -> None:
        self.folder = folder

    def stop(self) -> None:
        if self.folder is not None:
            servers.stop(self.folder)
            shutil.rmtree(self.folder, ignore_errors=True)
        self.folder, self.pids = None, []

    def cpu_seconds(self) -> float:
        # This is the clock ID that clock_getcpuclockid(3) returns on Linux.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids)

    def load(self, work: str, workers: int, depth: int, seconds: float,
             warm: float) -> dict[str, float]:
        """Runs the generator once. Its error messages go to stderr."""
        command = [*self.command, "--work", work, "--workers", workers, "--depth", depth,
                   "--seconds", seconds, "--warm", warm]
        with subprocess.Popen([str(part) for part in command], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              env=os.environ | {"BENCH_TOKEN": self.token or ""}) as generator:
            try:
                # The CPU time of the TLS handshakes is not part of an operation.
                if "--announce" in command and select.select([generator.stdout], [], [], 60)[0]:
                    generator.stdout.readline()
                before = self.cpu_seconds()
                output, _ = generator.communicate("\n", timeout=60 + seconds + warm)
            finally:
                generator.kill()
        if generator.returncode != 0:
            raise subprocess.CalledProcessError(generator.returncode, command[0])
        result = json.loads(output)
        count = result["per_second"] * (seconds + warm)
        return {"per_second": result["per_second"], "p50_ms": result["p50_ms"],
                "p99_ms": result["p99_ms"], "errors": result["errors"] + result.get("empty", 0),
                "cpu_us": 1e6 * (self.cpu_seconds() - before) / count}


class Rival(System):
    def __init__(self, rival: servers.Rival) -> None:
        super().__init__(rival.title)
        self.rival = rival
        self.warm_up = rival.warm_up

    def missing_package(self) -> str | None:
        return None if self.rival.is_installed() else self.rival.package

    def start(self, folder: pathlib.Path, work: str) -> None:
        super().start(folder, work)
        processes, ports = self.rival.start(folder)
        self.pids = [process.pid for process in processes]
        self.command = [PROGRAMS / "rival" / "bench_rival", "--rival", self.rival.generator,
                        "--ports", ",".join(map(str, ports))]


class Rukun(System):
    kind = "rukun"

    def __init__(self, title: str, size: int, load_flags: list[str],
                 store: servers.Rival | None = None) -> None:
        super().__init__(title)
        self.size, self.load_flags, self.store = size, load_flags, store
        self.cluster: Cluster | None = None

    def missing_package(self) -> str | None:
        return Rival(self.store).missing_package() if self.store else None

    def start(self, folder: pathlib.Path, work: str) -> None:
        super().start(folder, work)
        processes, flags = [], ["--engine", "embedded"]
        if self.store:
            processes, ports = self.store.start(folder)
            flags = ["--engine", "redis", "--redis-url", f"redis://127.0.0.1:{ports[0]}"]
        self.cluster = Cluster(self.size, flags, folder, start=False)
        client_flags = self.start_nodes()
        self.wait_for_leaders()
        if work == "cache":
            self.fill_cache()
        self.pids = [process.pid for process in processes]
        self.pids += [node.process.pid for node in self.cluster]
        # With --paced, the generator completes its operations, so it leaves no lock held.
        self.command = [PROGRAMS / "bench_load", "--http", self.cluster["n1"].http, "--paced",
                        "--announce", *self.load_flags, *client_flags]

    def start_nodes(self) -> list[object]:
        """Returns the flags that the generator needs to connect."""
        self.cluster.start()
        self.cluster.wait_ready()
        return []

    def wait_for_leaders(self) -> None:
        """The generator looks up the leaders once, so they should be in place by then."""
        def leaders() -> set[str | None]:
            headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
            groups = self.cluster["n1"].request("GET", "/cluster", headers=headers)["groups"]
            return {group["leader"] for group in groups}

        if not self.store:
            with contextlib.suppress(AssertionError):  # Spread leaders are valid too.
                wait_until(lambda: len(leaders()) == 1 and all(leaders()), 3)
        wait_until(lambda: all(leaders()), what="a leader for every group")

    def fill_cache(self) -> None:
        """A miss is cheaper than a hit, and the other caches are filled too."""
        with self.cluster["n1"].connect(token=self.token) as connection:
            for first in range(0, CACHE_KEYS, 200):
                for request in [connection.send("cache.put", key=f"k{number}", value=VALUE)
                                for number in range(first, first + 200)]:
                    connection.wait(request)

    def stop(self) -> None:
        for node in self.cluster or ():
            node.kill()
        self.cluster = None
        super().stop()


class SecureRukun(Rukun):
    """TLS on all client and peer connections, and clients with a token of the role `app`."""

    def start_nodes(self) -> list[object]:
        authority = Authority(self.folder / "ca")
        admin_token, file = secrets.token_hex(24), self.folder / "admin.token"
        file.touch(0o600)
        file.write_text(admin_token)
        for node in self.cluster:
            node.extra = [*authority.node(node.name).flags, "--admin-token-file", str(file)]
            node.context = ssl.create_default_context(cafile=authority.ca)
        super().start_nodes()

        def create_token(role: str) -> str | None:
            """A new cluster rejects this until it has enabled its state machine version."""
            response = self.cluster["n1"].post("/token/create", {"name": role, "role": role},
                                               headers={"Authorization": f"Bearer {admin_token}"})
            return response["token"] if response.status == 200 else None

        for role in "admin", "app":  # The first token must be an administrator's.
            self.token = wait_until(functools.partial(create_token, role), what="a token")
        headers = {"Authorization": f"Bearer {self.token}"}
        wait_until(lambda: all(node.request("GET", "/cluster", headers=headers).status == 200
                               for node in self.cluster), what="all nodes know the token")
        return ["--ca", authority.ca]


class Baseline(System):
    """Three processes that only forward and sync bytes. See floor.c."""

    kind = "baseline"
    REQUESTS = {"lock": 2, "queue": 3, "publish": 1, "cache": 1}  # per operation

    def load(self, work: str, workers: int, depth: int, seconds: float,
             warm: float) -> dict[str, float]:
        result = servers.kernel_alone(workers, seconds, depth, reads=9 if work == "cache" else 0)
        return {"per_second": result["per_second"] / self.REQUESTS[work], "errors": 0,
                "cpu_us": result["cpu_us"] * self.REQUESTS[work]}
