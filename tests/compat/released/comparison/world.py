"""A cluster of one version, and the requests that its application and its operator send."""

import contextlib
import http.client
import os
import pathlib
import tempfile
import uuid

from fixtures.clock import SkippingClock
from harness import redis_server
from kit import Cluster, ask, call, wait_until

GROUPS = 2
DEADLINE_MS = 4000


class Failure(Exception):
    """A request or a probe did not succeed."""


class World(contextlib.ExitStack):
    """The application uses the last node."""

    def __init__(self, rukund, source, engine, has_tokens):
        super().__init__()
        self.source = source
        self.rukund, self.engine, self.has_tokens = rukund, engine, has_tokens
        self.redis = self.cluster = self.root = self.token = self.clock = None
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="rukun-compat-")))

    def use_clock(self) -> None:
        """Lets `skip` move the clock of the programs that start from now on."""
        self.clock = SkippingClock(self.folder)
        os.environ.update(self.clock.environment)

    def skip(self, seconds: int) -> None:
        """The nodes restart, because only a new leader catches up with the wall clock."""
        self.cluster.stop()
        self.clock.skip(seconds)
        self.cluster.start()

    def start(self, size, flags=(), leader="n1", environments=None):
        flags = ["--groups", str(GROUPS), *flags]
        if self.engine != "embedded":
            self.redis = self.enter_context(
                redis_server.Redis(aof=True) if self.engine == "redis" else redis_server.Cluster(
                    layout=redis_server.Cluster.even_layout(2), node_timeout_ms=86_400_000,
                    aof=True))
            flags += ["--engine", "redis", "--redis-url", self.redis.url(query="check-ms=1000")]
        self.cluster = self.enter_context(Cluster(self.rukund, size, flags))
        self.nodes = self.cluster.nodes
        for node in self.nodes:
            node.environment = (environments or {}).get(node.name, {})
        self.cluster.start()
        self.node = self.nodes[-1]
        self.cluster.wait_connected()
        # The newest features need the version upgrade that follows the bootstrap.
        self.retry("jobset.list", topic="app/none")
        for group in range(GROUPS + 1):
            self.retry("cluster.transfer", group=group, to=leader)
        if self.has_tokens:
            self.root = self.admin("token.create", name="root", role="admin")["token"]
            self.token = self.retry("token.create", name="shop", role="app")["token"]

    def send(self, token, operation, fields, node=None, is_keyed=False):
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        if is_keyed:
            headers["Idempotency-Key"] = str(uuid.uuid4())
        if "wait_ms" not in fields:
            fields = {"deadline_ms": DEADLINE_MS, **fields}
        try:
            status, body = call((node or self.node).http, operation, headers, 90, **fields)
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{operation}: {type(error).__name__}") from None
        if status != 200:
            raise Failure(f"{operation}: {body.get('code')}: {body.get('detail')}")
        return body

    def app(self, operation, /, **fields):
        return self.send(self.token, operation, fields)

    def keyed(self, operation, /, **fields):
        return self.send(self.token, operation, fields, is_keyed=True)

    def admin(self, operation, /, **fields):
        return self.send(self.root, operation, fields)

    def retry(self, operation, /, **fields):
        """An operator's request, repeated until it succeeds."""
        def attempt():
            with contextlib.suppress(Failure):
                return self.admin(operation, **fields)
        return wait_until(attempt, 40, operation)

    def fill(self, operation, fields_of):
        """Sends the request with ever-new fields until it is rejected."""
        with contextlib.suppress(Failure):
            for number in range(100_000):
                self.admin(operation, **fields_of(number))
            raise RuntimeError(f"{operation} is never rejected")

    def scrape(self):
        """The pages of the nodes that respond."""
        pages = {}
        headers = {"Authorization": f"Bearer {self.root}"} if self.root else {}
        for node in self.nodes:
            with contextlib.suppress(OSError, http.client.HTTPException):
                pages[node.name] = ask(node.http, "GET", "/metrics", None, headers, 1).body.decode()
        return pages
