"""Disks that are slow or hang, by a library that is loaded before libc."""

import pathlib
import subprocess

from harness.rukun_cluster import Cluster, Node

HANGS_MS = 10**9


class SlowDisks:
    """The disks of a cluster that is not started yet."""

    def __init__(self, cluster: Cluster) -> None:
        self.folder = cluster.folder
        library = self.folder / "slow_disk.so"
        source = pathlib.Path(__file__).with_suffix(".c")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", source, "-o", library],
                       check=True)
        for node in cluster:
            node.prefix = ["env", f"LD_PRELOAD={library}", "ASAN_OPTIONS=verify_asan_link_order=0",
                           f"RUKUN_SYNC_DELAY={self._file(node)}"]

    def _file(self, node: Node) -> pathlib.Path:
        return self.folder / f"{node.name}.delay"

    def delay(self, node: Node, milliseconds: int) -> None:
        """Each sync from now on, and the one under way, takes so much longer."""
        new = self._file(node).with_suffix(".new")
        new.write_text(str(milliseconds))
        new.rename(self._file(node))
