"""Opens what a cluster of 2f6f8116 stored, and checks that all of it is there.

    reopen.py RUKUND TOOL BINDINGS/PYTHON [WORLD ...]      all worlds, if none is named

folders, backup, redis   as in ../bb09a4f/stored.py
later                    the three data directories, ten years after they were written
outbox                   a SQLite table of rukun.outbox, with rows that were not yet relayed

data/expect.json.xz lists what must be found. data/make.py wrote all of data/."""

import contextlib
import dataclasses
import datetime
import decimal
import json
import lzma
import os
import sqlite3
import subprocess
import sys
import time

from release import aws, with_sqs
import stored
from common import Access
from kit import SLOW, Checks, Cluster


@dataclasses.dataclass
class Invoice:
    total: decimal.Decimal
    due: datetime.date


OUTBOX_VALUES = [{"order": "ü"}, b"\0\xff", [
    Invoice(decimal.Decimal("9.90"), datetime.date(2030, 1, 31)), {1: b"x"}, {2},
    datetime.timedelta(seconds=90)]]
OUTBOX_OPTIONS = {"group": "g", "priority": 5, "tenant": "t", "headers": {"a": "b"}}


class Opener(stored.Opener):
    def __init__(self, *paths):
        self.rukund, self.tool, self.sources = map(os.path.abspath, paths)
        self.expect = json.loads(lzma.decompress((stored.DATA / "expect.json.xz").read_bytes()))
        self.check = Checks("things stored", "lost")
        stored.Cluster = lambda program: with_sqs(Cluster(program))

    def look(self, cluster, lines, now_ms):
        """Lines with an access key pair are AWS actions, signed with the nodes' clock."""
        Access.token, lead = self.expect["token"], now_ms / 1000 - time.time()
        for line in lines:
            if "pair" in line and now_ms <= line.get("until", now_ms):
                seen = aws(cluster.nodes[1], line["pair"], line["call"], line["with"],
                           time.time() + lead)
                self.check.has(line["what"], seen, {"status": 200} | line["is"])
        super().look(cluster, [line for line in lines if "pair" not in line], now_ms)

    def later(self):
        self.folders(0, 3653 * stored.DAY)

    def outbox(self):
        import rukun
        Access.token = None
        with Cluster(self.rukund, size=1) as cluster:
            file = cluster.start().folder / "shop.db"
            for _ in range(2):  # The second pass is that of a relay that crashed before its delete.
                file.unlink(missing_ok=True)
                with contextlib.closing(sqlite3.connect(file)) as database:
                    database.executescript((stored.DATA / "outbox.sql").read_text())
                    subprocess.run([sys.executable, "-Bm", "rukun.outbox", f"sqlite:///{file}",
                                    "--endpoints", cluster.rpc, "--once"], check=True,
                                   capture_output=True, timeout=60 * SLOW)
                    self.check.same("no row is left",
                                    database.execute("SELECT * FROM rukun_outbox").fetchall(), [])
            with rukun.Client(cluster.rpc, serializer=rukun.TypedSerializer(Invoice)) as client:
                self.check.has("each row once", client.call("queue.peek", topic="orders"),
                               {"messages": [OUTBOX_OPTIONS] * len(OUTBOX_VALUES)})
                self.check.same("a delay", client.queue("later").info()["delayed"], 1)
                for value in OUTBOX_VALUES:
                    with client.queue("orders").take(wait=20)[0] as job:
                        self.check.same("a row's value", job.data, value)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    Opener(*sys.argv[1:4]).run(sys.argv[4:] or ("folders", "later", "backup", "redis", "outbox"))
