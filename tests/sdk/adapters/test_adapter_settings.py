"""Each setting for Redis takes effect, or causes one warning at startup."""

import re
from typing import Any

import django_rukun
import flask
import flask_caching
import limits
import pytest
import rukun
import rukun.backends.limits
from django.core.exceptions import ImproperlyConfigured
from harness.paths import ROOT
from rukun.backends.cachelib import RukunCache


def flask_cache(url: str, options: dict[str, Any], **config: Any) -> Any:
    return flask_caching.Cache(flask.Flask("shop"), config={
        "CACHE_TYPE": "rukun.backends.flask_caching.RukunCache", "CACHE_RUKUN_URL": url,
        "CACHE_OPTIONS": options, **config}).cache


ADAPTERS = {
    "django": lambda url, options: django_rukun.RukunCache(url, {"OPTIONS": options}),
    "cachelib": lambda url, options: RukunCache(url, **options),
    "flask": flask_cache,
    "limits": lambda url, options: limits.storage.storage_from_string(url, **options)}
each_adapter = pytest.mark.parametrize("create", ADAPTERS.values(), ids=ADAPTERS)


@each_adapter
@pytest.mark.parametrize("query, options, name, advice", [
    ("?db=1", {}, "'db' in the URL", "namespace"),
    ("?ssl_ca_certs=secret", {}, "ssl_ca_certs", "rukuns://"),
    ("", {"DB": 0}, "'DB'", "namespace"),
    ("", {"password": "secret"}, "password", "token"),
    ("", {"serializer": "shop.Serializer"}, "serializer", "pickled"),
    ("", {"TIMEOUT": 900}, "TIMEOUT", "own configuration"),
    ("", {"max_connections": 5}, "max_connections", "no equivalent")])
def test_one_warning_names_the_equivalent(url: str, caplog: pytest.LogCaptureFixture, create: Any,
                                          query: str, options: dict[str, Any], name: str,
                                          advice: str) -> None:
    backend, plain = create(url + query, options), create(url, {})
    create(url + query, options)
    (warning,) = caplog.messages
    assert name in warning and advice in warning and "secret" not in warning
    assert backend._cache.name == plain._cache.name, "released programs keep their data"
    assert not backend.get("key")


@each_adapter
@pytest.mark.parametrize("path", ["", "/0"])
def test_a_database_needs_a_namespace(url: str, create: Any, path: str) -> None:
    shared = url.rpartition("/")[0] + path
    for query, options in ("?db=1", {}), ("", {"db": 1}):
        with pytest.raises(Exception, match="'db'.* delete the setting.* or drain"):
            create(shared + query, options)
    assert not create(shared + "?db=0", {"db": 0}).get("key")
    with pytest.raises(ValueError, match="CACHE_REDIS_DB"):
        flask_cache(shared, {}, CACHE_REDIS_DB=2)


def test_an_old_version_of_limits_is_rejected(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits.storage.Storage, "incr",
                        lambda self, key, expiry, elastic_expiry=False, amount=1: 0)
    with pytest.raises(limits.errors.ConfigurationError, match="needs version 5"):
        ADAPTERS["limits"](url, {})


@each_adapter
def test_options_that_work_cause_no_warning(url: str, caplog: pytest.LogCaptureFixture,
                                            create: Any) -> None:
    serializer = rukun.TypedSerializer()
    client = create(url, {"socket_timeout": 2, "socket_connect_timeout": 3, "password": None,
                          "name": "shop", "serializer": serializer})._cache._client
    assert (client._options["deadline_ms"], client._options["name"]) == (3000, "shop")
    assert client._codec.serializer is serializer and caplog.messages == []


def test_the_redis_settings_of_flask_caching(url: str, caplog: pytest.LogCaptureFixture) -> None:
    flask_cache(url, {}, CACHE_REDIS_DB=2, CACHE_REDIS_HOST="cache", CACHE_REDIS_PASSWORD="")
    database, host = caplog.messages
    assert "CACHE_REDIS_DB" in database and "namespace" in database and "CACHE_REDIS_HOST" in host


@pytest.mark.parametrize("location, options", [("redis://cache/1", {}), ("", {"deadline": "2"})])
def test_django_rejects_at_startup_what_would_fail_each_call(location: str,
                                                             options: dict[str, Any]) -> None:
    with pytest.raises(ImproperlyConfigured, match="CACHES"):
        django_rukun.RukunCache(location, {"OPTIONS": options})


@pytest.mark.embedded("Redis has no limit for one cache")
@pytest.mark.parametrize("guide, name", [("django", "shop"), ("flask", "shop:flask")])
def test_the_guides_limit_the_page_cache(url: str, guide: str, name: str) -> None:
    page, address = (ROOT / f"docs/clients/{guide}.md").read_text(), url.rpartition("/")[0]
    (example,) = re.findall(r"```python\n(.*bytes_max.*)\n```", page)
    cache = django_rukun.RukunCache(address, {})
    exec(example.replace("10.0.0.1:7500", address), {"cache": cache, "rukun": rukun})
    assert cache.client.cache(name).stats()["bytes_max"] == pytest.approx(128 << 20, abs=100)


def test_a_cache_name_separates_applications_as_a_namespace_does(url: str) -> None:
    django = ADAPTERS["django"]
    shared, name = url.rpartition("/")[0], url.rpartition("/")[2]
    for query, options in ("?db=1", {}), ("", {"db": 1}):
        assert django(shared + query, options | {"cache": name})._cache.name == name
        with pytest.raises(Exception, match="'db'.* delete the setting"):
            django(shared + query, options | {"cache": "django"})
