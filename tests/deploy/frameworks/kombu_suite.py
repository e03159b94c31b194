"""kombu's own integration tests, on the broker of BROKER. Put among them by test_suites.py."""

import os

import kombu
import kombu_rukun  # noqa: F401
import pytest

from .common import (BaseEventLoop, BaseExchangeTypes, BaseFailover, BaseMessage, BasePriority,
                     BaseTimeToLive)

BROKER = os.environ["BROKER"]
KIND = BROKER.split(":")[0]
NOBODY = f"{KIND}://127.0.0.1:1"


@pytest.fixture()
def connection():
    return kombu.Connection(BROKER)


@pytest.fixture()
def invalid_connection():
    options = {"client": {"deadline": 0.2}} if KIND == "rukun" else {}
    return kombu.Connection(NOBODY, transport_options=options)


@pytest.fixture()
def failover_connection():
    return kombu.Connection(f"{NOBODY};{BROKER}")


class TestExchangeTypes(BaseExchangeTypes):
    pass


class TestTimeToLive(BaseTimeToLive):
    pass


class TestPriority(BasePriority):
    PRIORITY_ORDER = "desc" if KIND == "redis" else "asc"


class TestMessage(BaseMessage):
    pass


class TestEventLoop(BaseEventLoop):
    pass


class TestFailover(BaseFailover):
    pass
