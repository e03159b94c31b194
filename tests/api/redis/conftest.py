import pytest

from api.redis.probe import PROBE
from harness.redis_server import Redis, need_redis


@pytest.fixture(scope="session", autouse=True)
def tools():
    need_redis()
    assert PROBE.exists(), f"there is no {PROBE}: build it, or set RUKUN_BUILD"


@pytest.fixture
def redis():
    with Redis() as server:
        yield server
