"""A WSGI application that uses each adapter. See test_servers.py."""

import os
import time

import celery
import django
import flask
import flask_caching
import flask_limiter
import flask_session
import kombu_rukun  # noqa: F401
import rukun.backends.limits  # noqa: F401
from django.conf import settings
from django.core.cache import caches
from rukun.backends.cachelib import RukunCache

URL = os.environ["SHOP_URL"]
settings.configure(CACHES={"default": {"BACKEND": "django_rukun.RukunCache", "LOCATION": URL}})
django.setup()
shared = caches["default"]
tasks = celery.Celery(broker=URL, backend=URL)
application = flask.Flask(__name__)
application.config.update(
    CACHE_TYPE="rukun.backends.flask_caching.RukunCache", CACHE_RUKUN_URL=URL,
    SESSION_TYPE="cachelib", SESSION_CACHELIB=RukunCache(URL, cache="sessions"))
limiter = flask_limiter.Limiter(lambda: "ada", app=application, storage_uri=URL,
                                strategy="moving-window")
pages = flask_caching.Cache(application)
flask_session.Session(application)


@application.get("/limits")
@limiter.limit("100/hour")
def limited():
    return "served"


@application.get("/cachelib")
def cached():
    flask.session["user"] = "ada"
    pages.set_many({"a": "ser", "b": "ved"})
    return "".join(pages.get_many("a", "b"))


@application.get("/django")
def locked():
    with shared.lock("visits", timeout=60):
        visits = shared.get("visits", 0)
        time.sleep(0.01)  # Other greenlets wait for the lock meanwhile.
        shared.set("visits", visits + 1)
    return "served"


@application.get("/celery")
def sent():
    return "served" if tasks.send_task("ship").state == "PENDING" else "lost"
