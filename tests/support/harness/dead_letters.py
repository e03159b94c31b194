"""Many dead letters, for the tests and the benchmark of the search."""

BATCH = 1000
FIRST_ORDER = 7_000_000
REASONS = ["TimeoutError: the payment provider did not respond\n  in charge()"] * 3 + [
    "HTTP 503 from the warehouse", "KeyError: 'postcode'\n  in validate_address()"]


def order(number: int) -> dict:
    """About 400 bytes."""
    return {"order": FIRST_ORDER + number, "customer": f"customer-{number % 977}@example.com",
            "items": [{"sku": f"SKU-{item}", "note": "gift wrap " * 8} for item in range(3)]}


def fail(rpc, topic: str, bodies: list, reason: str | None = None) -> list[str]:
    """Publishes to an empty topic and makes dead letters of the messages. Returns their IDs."""
    ids = rpc.call("queue.publish", topic=topic, messages=[{"data": one} for one in bodies])["ids"]
    left = len(ids)
    while left > 0:
        jobs = rpc.call("queue.consume", topic=topic, max=left, wait_ms=15000)["messages"]
        rpc.call("queue.nack", ids=[job["id"] for job in jobs], dead=True,
                 **({"reason": reason} if reason else {}))
        left -= len(jobs)
    return ids


def fail_orders(rpc, topic: str, count: int) -> None:
    for start in range(0, count, BATCH):
        bodies = [order(number) for number in range(start, min(start + BATCH, count))]
        fail(rpc, topic, bodies, REASONS[start // BATCH % len(REASONS)])
