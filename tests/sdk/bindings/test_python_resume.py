"""A task does not get a lock that was lost while another task blocked the loop."""

import asyncio
import time
import uuid
from typing import Any

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster


@pytest.mark.parametrize(("step", "options"), [
    ("acquire", {"lease": 1}), ("acquire", {"lease": 0.2}), ("acquire", {"max_hold": 1}),
    ("upgrade", {"lease": 1, "shared": True})])
def test_lost_before_the_task_resumes(cluster: Cluster, monkeypatch: pytest.MonkeyPatch,
                                      step: str, options: dict[str, Any]) -> None:
    take = rukun._rukun.completions_take

    def take_and_stall(queue: Any) -> Any:
        monkeypatch.undo()
        asyncio.get_running_loop().call_soon(time.sleep, 1)
        return take(queue)

    async def main(lock: rukun.aio.Lock) -> None:
        if step == "upgrade":
            await lock.acquire()
        monkeypatch.setattr(rukun._rukun, "completions_take", take_and_stall)
        await getattr(lock, step)()

    with rukun.Client(cluster.nodes[0].rpc) as client, \
            pytest.raises((rukun.LockLost, rukun.NotOwner)):
        asyncio.run(main(rukun.aio.Client(client).lock(uuid.uuid4().hex, **options)))
