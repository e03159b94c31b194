"""What test_web.py runs for each example: web.py MODULE."""

import importlib
import sys

import rukun

module = importlib.import_module(sys.argv[1])
if sys.argv[1].startswith("fastapi"):
    from fastapi.testclient import TestClient
    client = TestClient(module.app)
else:
    client = module.app.test_client()


def body(answer, status):
    assert answer.status_code == status, answer
    return answer.json() if callable(answer.json) else answer.json


with client:
    assert body(client.get("/reports/a"), 200) == {"shop": "a", "made": 1}
    assert body(client.get("/reports/a"), 200) == {"shop": "a", "made": 1}
    if sys.argv[1].startswith("fastapi"):
        assert body(client.get("/reports/a", headers={"x-tenant": "b"}), 200)["made"] == 1
        with rukun.Client() as other:
            assert other.cache("reports").get("made/b/a") == 1
    first = body(client.post("/orders/7", json={"of": "tea"}), 202)
    assert body(client.post("/orders/7", json={"of": "tea"}), 202) == first
with rukun.Client() as other:
    (job,) = other.queue("orders").take(wait=5, max=10)
    assert job.data == {"number": "7", "of": {"of": "tea"}}
    job.ack()
print("done")
