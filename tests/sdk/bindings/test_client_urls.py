"""`Client` accepts the adapters' URLs."""

import pytest
import rukun
from test_python_memoize import endpoint, in_loop, name  # noqa: F401


@pytest.mark.parametrize("url", ["rukun://{0}", "rukun://{0}/", "rukun://{0}/0",
                                 "rukun://{0}; rukun://{0}"])
def test_it_connects(endpoint, name, url, caplog):  # noqa: F811
    with rukun.Client(url.format(endpoint)) as client:
        client.cache(name).put("k", 1)

    async def read(client):
        assert await client.cache(name).get("k") == 1
    in_loop(url.format(endpoint), read)
    assert not caplog.messages


@pytest.mark.parametrize("url, options, expected", [
    ("rukuns://:app.s%2Fecret@a;b:1", {},
     {"endpoints": "tls://a:7500,tls://b:1", "token": "app.s/ecret"}),
    (["rukun://app:secret@[::1]", "rukun://b"], {},
     {"endpoints": "[::1]:7500,b:7500", "token": "app.secret"}),
    ("rukun://:app.secret@a", {"token": "other.secret"},
     {"endpoints": "a:7500", "token": "other.secret"}),
    ("rukun://", {}, {}),
])
def test_its_parts_become_options(monkeypatch, url, options, expected):
    monkeypatch.setenv("RUKUN_ENDPOINTS", "127.0.0.1:1")
    given = rukun.Client(url, connect=False, **options)._options
    assert {key: given[key] for key in ("endpoints", "token") if key in given} == expected


def test_a_namespace_is_rejected():
    with pytest.raises(ValueError, match="namespace 'staging'.*delete the path.*with 'staging:'"):
        rukun.Client("rukun://a/staging", connect=False)
