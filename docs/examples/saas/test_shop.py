"""Each test gets an empty node. `drain` runs the jobs without waiting for their retries."""

# mypy: disable-error-code="import,misc,no-any-return"
import functools
from typing import Any

import httpx
import pytest
import shop
from fastapi.testclient import TestClient
from rukun.testing import drain

pytest_plugins = ["rukun.testing"]
URL = "https://acme.example/hook"


@pytest.fixture
def web(rukun_client: Any, monkeypatch: Any) -> Any:
    monkeypatch.setattr(shop, "ORDERS", {"globex": [shop.Order("secret", 900)]})
    monkeypatch.setattr(shop, "HOOKS", {})
    return TestClient(shop.api, headers={"tenant": "acme"})


@pytest.mark.parametrize("statuses, hooks", [([429] * 9 + [500, 200], {URL}), ([500] * 5, set())])
def test_a_webhook_is_retried_and_finally_disabled(web: Any, monkeypatch: Any,
                                                   statuses: list[int], hooks: set[str]) -> None:
    transport = httpx.MockTransport(lambda request: httpx.Response(statuses.pop(0)))
    mocked = functools.partial(httpx.AsyncClient, transport=transport)
    monkeypatch.setattr(httpx, "AsyncClient", mocked)
    shop.HOOKS["acme"] = {URL}
    web.post("/orders", json={"item": "book", "cents": 1200}).raise_for_status()
    drain(shop.app)
    assert (statuses, shop.HOOKS["acme"]) == ([], hooks)


def test_an_export_has_only_the_orders_of_its_tenant(web: Any) -> None:
    web.put("/plan?is_paid=false").raise_for_status()
    for item, cents in ("book", 1200), ("pen", 100):
        web.post("/orders", json={"item": item, "cents": cents})
    id = web.post("/exports?least=500").json()
    drain(shop.app)
    assert web.get(f"/exports/{id}").text == "event: done\ndata: book,1200\n\n"
    assert web.get(f"/exports/{id}", headers={"tenant": "globex"}).status_code == 404
