"""The commands of docs/concepts/dead-letters.md redrive only the letters with one reason."""

import os
import re
import subprocess
from collections.abc import Callable

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster


def test_a_redrive_by_reason(fresh: Callable[..., Cluster]) -> None:
    (node,) = fresh(size=1).wait_ready()
    for reason in ("unknown format", "too large"):
        node.post("/queue/publish", {"topic": "thumbs", "data": reason})
        delivery = node.post("/queue/consume", {"topic": "thumbs"})["id"]
        node.post("/queue/nack", {"id": delivery, "dead": True, "reason": reason})
    page = (ROOT / "docs/concepts/dead-letters.md").read_text()
    (commands,) = re.findall(r"^```sh\n(.*?)^```", page, re.DOTALL | re.MULTILINE)
    environment = os.environ | {"PATH": f"{BUILD / 'clients/cli'}:{os.environ['PATH']}",
                                "RUKUN_ENDPOINTS": node.rpc}
    subprocess.run(["bash", "-ec", commands], env=environment, stdin=subprocess.DEVNULL,
                   check=True, timeout=60)
    ready = node.post("/queue/consume", {"topic": "thumbs", "max": 10})["messages"]
    assert [message["message"] for message in ready] == ["unknown format"]
