"""A wall clock for nodes that a test can step."""

import os
import pathlib
import struct
import subprocess
import time

from harness.rukun_cluster import Node


class Clock:
    def __init__(self, directory: pathlib.Path, ahead: int = 0) -> None:
        self.file, self.library = directory / "clock", directory / "clock.so"
        source = pathlib.Path(__file__).with_name("clock.c")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", source, "-o", self.library],
                       check=True)
        self.set(ahead)

    def set(self, ahead: int) -> None:
        """Makes it so many seconds fast, also for nodes that are running."""
        self.ahead = ahead
        file = os.open(self.file, os.O_WRONLY | os.O_CREAT, 0o644)
        os.write(file, struct.pack("q", ahead))
        os.close(file)

    def now_ms(self) -> int:
        return int((time.time() + self.ahead) * 1000)

    def attach(self, *nodes: Node) -> None:
        """The nodes use it from their next start."""
        for node in nodes:
            node.prefix = ["env", f"LD_PRELOAD={self.library}", f"RUKUN_CLOCK_FILE={self.file}"]
