"""Caches reports and publishes orders with Rukun in Flask.

    flask --app flask_app run            # any number of processes, on any number of machines
"""

# mypy: disable-error-code="import,misc,no-any-return"
from __future__ import annotations

from typing import Any

import rukun
from flask import Flask, request

app = Flask(__name__)
client = rukun.Client(connect=False)  # Connects on first use in each worker process.
cache = client.cache("reports")


@cache.memoize(ttl=60, name="report")
def report(shop: str) -> dict[str, Any]:
    """On a cache miss, one caller in the cluster runs this while the others wait."""
    return {"shop": shop, "made": cache.add(f"made/{shop}", 1)}


@app.get("/reports/<shop>")
def show(shop: str) -> dict[str, Any]:
    return report(shop)


@app.post("/orders/<number>")
def order(number: str) -> tuple[dict[str, Any], int]:
    """Serializes requests per order. The publish ID deduplicates a resubmitted form."""
    with client.lock(f"orders/{number}", wait=5):
        message = client.queue("orders").publish({"number": number, "of": request.get_json()},
                                                 id=f"order-{number}")
    return {"message": message}, 202


@app.errorhandler(rukun.LockTimeout)
def busy(error: rukun.LockTimeout) -> tuple[dict[str, Any], int]:
    return {"error": str(error)}, 503
