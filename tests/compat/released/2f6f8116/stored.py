"""The stored data that 2f6f8116 added: a SQLite table of rukun.outbox with rows to relay."""

import contextlib
import dataclasses
import datetime
import decimal
import sqlite3
import subprocess
import sys

from checks.stored import Opener, Stored
from kit import SLOW, Access, Cluster


@dataclasses.dataclass
class Invoice:
    total: decimal.Decimal
    due: datetime.date


OUTBOX_VALUES = [{"order": "ü"}, b"\0\xff", [
    Invoice(decimal.Decimal("9.90"), datetime.date(2030, 1, 31)), {1: b"x"}, {2},
    datetime.timedelta(seconds=90)]]
OUTBOX_OPTIONS = {"group": "g", "priority": 5, "tenant": "t", "headers": {"a": "b"}}


def outbox(opener: Opener) -> None:
    import rukun
    Access.token = None
    with Cluster(opener.target.rukund, size=1) as cluster:
        file = cluster.start().folder / "shop.db"
        for _ in range(2):  # The second pass is that of a relay that crashed before its delete.
            file.unlink(missing_ok=True)
            with contextlib.closing(sqlite3.connect(file)) as database:
                database.executescript((opener.data / "outbox.sql").read_text())
                subprocess.run([sys.executable, "-Bm", "rukun.outbox", f"sqlite:///{file}",
                                "--endpoints", cluster.rpc, "--once"], check=True,
                               capture_output=True, timeout=60 * SLOW)
                opener.check.same("no row is left",
                                  database.execute("SELECT * FROM rukun_outbox").fetchall(), [])
        with rukun.Client(cluster.rpc, serializer=rukun.TypedSerializer(Invoice)) as client:
            opener.check.has("each row once", client.call("queue.peek", topic="orders"),
                             {"messages": [OUTBOX_OPTIONS] * len(OUTBOX_VALUES)})
            opener.check.same("a delay", client.queue("later").info()["delayed"], 1)
            for value in OUTBOX_VALUES:
                with client.queue("orders").take(wait=20)[0] as job:
                    opener.check.same("a row's value", job.data, value)


STORED = Stored(attempts=1, scenarios=[outbox])
