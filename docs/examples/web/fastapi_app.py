"""The FastAPI version of flask_app.py. No call blocks the event loop.

    uvicorn fastapi_app:app
"""

# mypy: disable-error-code="import,misc,no-any-return"
from __future__ import annotations

from typing import Any

import rukun.aio
from fastapi import FastAPI, Header, HTTPException

client = rukun.aio.Client(rukun.Client(connect=False))  # Connects on first use in each process.
cache = client.cache("reports")
app = FastAPI()


@cache.memoize(ttl=60, name="report")
async def report(tenant: str, shop: str) -> dict[str, Any]:
    """The key covers only the arguments, so the tenant must be one of them."""
    return {"shop": shop, "made": await cache.add(f"made/{tenant}/{shop}", 1)}


@app.get("/reports/{shop}")
async def show(shop: str, x_tenant: str = Header("demo")) -> Any:
    return await report(x_tenant, shop)  # A real application takes the tenant from its login.


@app.post("/orders/{number}", status_code=202)
async def order(number: str, form: dict[str, Any]) -> dict[str, Any]:
    try:
        async with client.lock(f"orders/{number}", wait=5):
            message = await client.queue("orders").publish({"number": number, "of": form},
                                                           id=f"order-{number}")
    except rukun.LockTimeout as error:
        raise HTTPException(503, str(error)) from None
    return {"message": message}
