"""A service for many tenants, with webhooks and an export. README.md has the commands."""

# mypy: disable-error-code="import,misc,no-any-return"
import contextvars
import dataclasses
from collections.abc import AsyncIterator, Iterator
from typing import Any

import httpx
import rukun.aio
import rukun.otel
from fastapi import FastAPI, Header, HTTPException
from fastapi.responses import StreamingResponse
from opentelemetry import trace
from rukun.worker import Worker


@dataclasses.dataclass
class Order:
    item: str
    cents: int


@dataclasses.dataclass
class Webhook:
    url: str
    order: Order


@dataclasses.dataclass
class Report:
    csv: str


deliver = rukun.Task("webhooks", Webhook)
export = rukun.Task("exports", int, result=Report)  # The payload is the least price in cents.

# These stand for your database, which the web server and the workers would share.
ORDERS: dict[str, list[Order]] = {}
HOOKS: dict[str, set[str]] = {}
OWNERS: dict[str, str] = {}  # The tenant of each export.
TENANT = contextvars.ContextVar[str]("tenant")


async def http_client(_: Worker) -> AsyncIterator[httpx.AsyncClient]:
    async with httpx.AsyncClient(timeout=10) as http:
        yield http


rukun.otel.instrument()
api, app = FastAPI(), Worker(lifespan=http_client)


@app.around
def in_tenant(job: rukun.Job[Any]) -> Iterator[None]:
    TENANT.set(job.tenant or "")  # Each job has its own context.
    yield


@app.handler(deliver, retries=4, backoff=30)
async def call_webhook(job: rukun.aio.Job[Webhook]) -> None:
    try:
        response = await app.state.post(job.data.url, json=dataclasses.asdict(job.data.order))
        if response.status_code == 429:
            raise rukun.Snooze(60)
        response.raise_for_status()
    except httpx.HTTPError:
        if job.is_final:
            HOOKS[TENANT.get()].discard(job.data.url)
        raise


@app.handler(export)
def write_report(job: rukun.Job[int]) -> Report:
    lines = []
    for order in ORDERS.get(TENANT.get(), []):
        if order.cents >= job.data:
            lines.append(f"{order.item},{order.cents}\n")
            job.progress(len(lines))
    return Report("".join(lines))


# A real service takes the tenant from the authenticated user, and not from a header.
@api.put("/plan")
async def set_plan(is_paid: bool, tenant: str = Header()) -> None:
    await app.aio.call("queue.plan", topic=export.topic, tenant=tenant,
                       in_flight_max=10 if is_paid else 1)


@api.post("/orders")
async def add_order(order: Order, tenant: str = Header()) -> None:
    with trace.get_tracer("shop").start_as_current_span("POST /orders"):
        ORDERS.setdefault(tenant, []).append(order)
        hooks = [deliver.message(Webhook(url, order), group=url) for url in HOOKS.get(tenant, ())]
        await app.aio.queue(deliver.topic).publish_many(hooks, tenant=tenant, atomic=False)


@api.post("/exports")
async def start_export(least: int = 0, tenant: str = Header()) -> str:
    ticket = await export.publish(app.aio, least, tenant=tenant)
    OWNERS[ticket.id] = tenant
    return ticket.id


@api.get("/exports/{id}")
async def follow_export(id: str, tenant: str = Header()) -> StreamingResponse:
    if OWNERS.get(id) != tenant:
        raise HTTPException(404)

    async def events() -> AsyncIterator[str]:
        async for status in export.ticket(app.aio, id).updates():
            text = status.result.csv if status.result else str(status.progress or 0)
            yield f"event: {status.state}\ndata: " + "\ndata: ".join(text.splitlines()) + "\n\n"
    return StreamingResponse(events(), media_type="text/event-stream")
