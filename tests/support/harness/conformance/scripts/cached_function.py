"""The script of one call of a cached function."""

from __future__ import annotations

from typing import Any

from ..drivers import Fields, encode
from ..sdk import LONG_MS, Sdk
from .script import Script

#: Python and Lua send this if they have no token to release.
_NO_TOKEN = "none"


class CachedFunction(Script):
    """Starts a `cache.fill`, and lets its plain reads find the given entry.

    A request's name is a verb and `key` or `retry`, for the entry or its retry key:

        ask       cache.get with fill_ms, which asks for the fill token
        release   cache.get with only a token, which passes the token on
        reread    a linearizable cache.get
        put       cache.put
    """

    def __init__(self, sdk: Sdk, given: str = "nothing", checks_reads: bool = False,
                 **options: Any):
        """`given` is "nothing", or a "fresh" or "stale" entry "old" that has LONG_MS left.

        The script itself responds to the first plain read if `given` is "unread", and to the later
        ones with `checks_reads`."""
        self._key = ""
        self.version = 0
        super().__init__(sdk, ["cache.get", "cache.put", "cache.delete"])
        cache = options.get("cache", sdk.name("cache"))
        self.fields = {"cache": cache, "key": "k", "ttl_ms": LONG_MS, "wait_ms": LONG_MS, **options}
        self.call = self.client.start("cache.fill", **self.fields)
        self.unordered.add("release key")  # Some SDKs release in the background.
        if given == "unread":
            return
        read = self.expect("read key")
        if not checks_reads:
            self.ignored.add("read key")
        entry = {"cache": cache, "key": self._key}
        if given != "nothing":
            self.version = sdk.admin("cache.put", **entry, value="old", ttl_ms=LONG_MS, **(
                {"soft_ttl_ms": 1} if given == "stale" else {}))["version"]
        if given == "stale":
            sdk.wait(lambda: sdk.admin("cache.get", **entry).get("stale"), "the soft TTL expires")
        read.forward()

    def describe(self, method: str, fields: Fields) -> tuple[str, Fields]:
        if not method.startswith("cache."):
            return method, fields
        key = fields.get("key") or fields["keys"][0]
        self._key = self._key or key  # Each SDK derives it in its own way.
        subject = {self._key: "key", f"{self._key}/retry/{self.version}": "retry"}.get(key, key)
        if method != "cache.get":
            verb = method.removeprefix("cache.")
        elif fields.get("fill_ms"):
            verb = "ask"
        elif fields.get("fill_token", _NO_TOKEN) != _NO_TOKEN:
            verb = "release"
        else:
            verb = "reread" if fields.get("consistency") == "linearizable" else "read"
        return f"{verb} {subject}", fields

    def stale(self, left_ms: int = LONG_MS) -> Fields:
        """The response for the stale entry."""
        return {"found": True, "value": "old", "version": self.version, "stale": True,
                "ttl_ms": left_ms}

    def function_returns(self, value: Any) -> None:
        self.call.event()
        self.call.control("resume", value=encode(value))

    def function_fails(self, **how: bool) -> None:
        self.call.event()
        self.call.control("resume", fail="no database", **how)

    def reports(self, count: int) -> None:
        """The option `on_error` was called this often."""
        assert self.sdk.process.read_log().count("on_error:") == count

    def returns(self, value: Any) -> None:
        """The call ends with this value, without another request or run of the function."""
        assert self.call.result()["value"] == value
        self.forbid()

    def fails(self, code: str) -> None:
        assert self.call.error().code == code
        self.forbid()
