"""Each form of a URL takes every adapter through an outage. See test_transport.py."""

import contextlib

import django_rukun
import kombu.exceptions
import pytest
import rukun
from harness.rukun_cluster import Cluster
from rukun.backends.cachelib import RukunCache
from rukun.backends.limits import RukunStorage
from transport_support import Place, Shop, until

pytest_plugins = ["transport_support"]

FORMS = {"one": "rukun://{0}/one",
         "full": "rukun://{0}/full;rukun://{1}/full;rukun://{2}/full",
         "short": "rukun://{0};{1};{2}/short",
         "path-first": "rukun://{0}/path-first;{1};{2};",
         "spaces": "rukun://{0}/spaces; rukun://{1}; {2}",
         "query": "rukun://{0};rukun://{1}/query?db=1;{2}?db=1"}


class Site:
    def __init__(self, cluster, stack, directory, name):
        place = Place(cluster, stack, name)
        place.url = FORMS[name].format(*(node.rpc for node in cluster))
        directory.mkdir()
        # Applications in one process share kombu's pool if their first URL and options are equal.
        self.shop = Shop(place, directory, result_backend=place.url, broker_connection_timeout=2,
                         broker_transport_options={"client": {"name": name}},
                         task_publish_retry_policy={"max_retries": 4, "interval_max": 0})
        self.worker = self.shop.start(name, "--without-mingle", "--without-gossip")
        self.caches = [django_rukun.RukunCache(place.url, {}), RukunCache(place.url)]
        self.limits = RukunStorage(place.url)
        self.client, self.prefix = place.client, place.prefix

    def use(self, round):
        def send():
            with contextlib.suppress(kombu.exceptions.OperationalError):
                return self.shop.send(round)
        until(send).get(timeout=60)
        until(self.limits.check)
        assert self.limits.incr("visits", 3600) == round
        for cache in self.caches:
            def store():
                with contextlib.suppress(rukun.Unavailable):
                    return cache.set("round", round)
            until(store)
        assert self.client.cache(self.prefix + "cachelib").get("round") == round


def test_an_outage(tmp_path):
    with Cluster(flags=["--groups", "1"]) as cluster, contextlib.ExitStack() as stack:
        cluster.wait_ready()
        sites = [Site(cluster, stack, tmp_path / name, name) for name in FORMS]
        for site in sites:
            site.use(1)
        for node in cluster:
            node.kill()
        for site in sites:  # kombu goes through all alternates.
            with pytest.raises(kombu.exceptions.OperationalError):
                site.shop.send("lost", ignore_result=True)
            until(lambda: site.worker.log().count("Cannot connect") >= 3)
        for node in cluster:
            node.start()
        cluster.wait_ready()
        for site in sites:
            site.use(2)
