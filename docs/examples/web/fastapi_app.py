"""The FastAPI version of flask_app.py. No call blocks the event loop.

    uvicorn fastapi_app:app
"""

# mypy: disable-error-code="import,misc,no-any-return"
from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from typing import Any

import rukun.aio
from fastapi import FastAPI, HTTPException, Request


@contextlib.asynccontextmanager
async def life(app: FastAPI) -> AsyncIterator[None]:
    async with await rukun.aio.connect() as app.state.client:
        yield


app = FastAPI(lifespan=life)


@app.get("/reports/{shop}")
async def show(shop: str, request: Request) -> Any:
    cache = request.app.state.client.cache("reports")

    @cache.memoize(ttl=60, name="report")
    async def report(shop: str) -> dict[str, Any]:
        return {"shop": shop, "made": await cache.add(f"made/{shop}", 1)}
    return await report(shop)


@app.post("/orders/{number}", status_code=202)
async def order(number: str, form: dict[str, Any], request: Request) -> dict[str, Any]:
    client = request.app.state.client
    try:
        async with client.lock(f"orders/{number}", wait=5):
            message = await client.queue("orders").publish({"number": number, "of": form},
                                                           id=f"order-{number}")
    except rukun.LockTimeout as error:
        raise HTTPException(503, str(error)) from None
    return {"message": message}
