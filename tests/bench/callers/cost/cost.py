"""The Python program of `./dev bench calls`. Arguments: rukun or redis, and the address."""

import json
import random
import sys
import time

BATCH = {f"key-{i}": random.Random(i).randbytes(2000) for i in range(100)}
VALUES = {
    "small": b"v" * 128, "large": b"l" * 1_000_000,
    "text": '<p class="a">Café and tea</p>\n' * 6500,
    "document": [{"id": i, "name": f"product number {i}", "price": i + 0.25, "stock": True,
                  "tags": ["new", "sale"], "note": "n" * 10} for i in range(200)],
}
KEYS = list(BATCH)


def with_rukun(address: str) -> dict:
    import rukun
    cache = rukun.Client(address).cache("python")
    cache.put_many(VALUES | BATCH)
    return {"batch": lambda _: cache.get_many(KEYS), **dict.fromkeys(VALUES, cache.get)}


def with_redis(address: str) -> dict:
    import hiredis  # noqa: F401  (redis-py is much slower without it)
    import redis
    client = redis.Redis.from_url("redis://" + address)
    client.mset(VALUES | BATCH | {"document": json.dumps(VALUES["document"])})
    return {"small": client.get, "large": client.get, "text": lambda key: client.get(key).decode(),
            "document": lambda key: json.loads(client.get(key)),
            "batch": lambda _: dict(zip(KEYS, client.mget(KEYS)))}


def main() -> None:
    reads = (with_rukun if sys.argv[1] == "rukun" else with_redis)(sys.argv[2])
    assert {name: read(name) for name, read in reads.items()} == VALUES | {"batch": BATCH}
    for line in sys.stdin:
        name, count, pause = line.split()
        read, seconds = reads.get(name, len), int(pause) / 1000
        for _ in range(int(count)):
            read(name)
            if seconds:
                time.sleep(seconds)
        print("ok", flush=True)


if __name__ == "__main__":
    main()
