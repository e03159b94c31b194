"""Editing and moving messages in the web UI."""

from collections.abc import Callable

import msgpack
import pytest

from api.queues.test_consumers import ADMIN, ok
from api.ui import test_page_jobs
from api.ui.test_page_jobs import shows
from harness.browser import CHROMIUM, Page
from harness.rukun_cluster import MSGPACK, Node, wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

cluster, node = test_page_jobs.cluster, test_page_jobs.node
browser, open_page = test_page_jobs.browser, test_page_jobs.open_page

OpenPage = Callable[[str], Page]
AS_ADMIN = {"Authorization": f"Bearer {ADMIN}"}
ORDER = {"paid": msgpack.Timestamp(1)}


def edit(page: Page, row: str, payload: str) -> None:
    page.click(row, "button.row")
    page.click("Edit payload")
    page.type(payload, into="Payload (JSON)")
    page.click("Save")
    shows(page, "#notes", "Message edited.")


@pytest.mark.parametrize("state", ["ready", "delayed"])
def test_an_edited_job_keeps_its_id_and_its_place(node: Node, open_page: OpenPage,
                                                  state: str) -> None:
    topic = f"hooks-{state}"
    ids = [ok(node, "queue.publish", topic=topic, group="g", data=data)["id"]
           for data in ("typo", "second")]
    if state == "delayed":
        ok(node, "queue.nack", id=ok(node, "queue.consume", topic=topic)["id"], delay_ms=600_000)
    edit(open_page(f"topics/{topic}"), '"typo"', '"first"')
    jobs = ok(node, "queue.consume", topic=topic, max=3, group_batch=True)["messages"]
    assert [(job["message_id"], job["message"]) for job in jobs] == \
        list(zip(ids, ["first", "second"]))


def test_a_msgpack_message_is_moved_unchanged_and_can_be_replaced(node: Node,
                                                                  open_page: OpenPage) -> None:
    fields = {"priority": 3, "group": "é", "tenant": "t", "headers": {"a": "b"}}
    node.post("/queue/publish", {"topic": "packed", "data": ORDER, **fields}, MSGPACK,
              headers=AS_ADMIN)
    page = open_page("topics/packed")
    page.click("12 bytes of msgpack", "button.row")
    page.click("Move …")
    page.type("moved", into="Destination topic")
    page.click("Move", "dialog button")
    wait_until(lambda: ok(node, "queue.info", topic="packed")["ready"] == 0)
    line, = node.post("/queue/peek", {"topic": "moved"}, MSGPACK, headers=AS_ADMIN)["messages"]
    assert line == line | fields | {"message": ORDER}
    edit(open_page("topics/moved"), "12 bytes of msgpack", "7")
    job = ok(node, "queue.consume", topic="moved")
    assert (job["message_id"], job["message"]) == (line["message_id"], 7)
