"""Programs that get a signal, or run in a framework. See server_scenarios.py."""

import contextlib
import glob
import os
import signal
import subprocess
import time

from kit import ask, free_ports, wait_until
from probes import HOUR_MS, in_background
from server_scenarios import Probes, run_job, succeeds
from world import World

MODULES = [path for name in ("ndk_http", "ngx_http_lua")
           for path in glob.glob(f"/usr/lib/nginx/modules/{name}_module.so")]
NGINX = """%(modules)s %(user)s daemon off; worker_processes 1; pid nginx.pid; events {}
http { access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t;
  uwsgi_temp_path t; scgi_temp_path t; lua_package_path "%(source)s/bindings/lua/?.lua;;";
  init_by_lua_block { package.loaded.client = require("rukun.resty").new({ endpoints = "%(node)s" }) }
  init_worker_by_lua_block { ngx.timer.at(0, function() local client = require("client") %(timer)s end) }
  server { listen %(address)s; location / { content_by_lua_block {
    local queue = require("client"):queue("exports")
    if not queue:wait(assert(queue:publish(1)), 120) then ngx.exit(503) end } } } }"""
TIMERS = {
    "request": "",
    "request-beside-campaigns": 'while not client:election("e"):campaign("nginx") do end',
    "observer-exits": 'for _ in client:election("e"):observe() do end',
}


def start(world: World, *command: object, **options: object) -> subprocess.Popen[str]:
    process = subprocess.Popen(command, text=True, start_new_session=True, **options)

    def kill() -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
    world.callback(kill)
    return process


def nginx_reload(world: World) -> Probes:
    def workers() -> list[str]:
        with open(f"/proc/{nginx.pid}/task/{nginx.pid}/children") as file:
            return file.read().split()

    world.start(1)
    world.admin("queue.configure", topic="exports", keep_ms=HOUR_MS)
    world.app("lock.acquire", resource="election/e", owner="1=database", lease_ms=HOUR_MS)
    for name, timer in TIMERS.items():
        file, address = world.folder / f"{name}.conf", f"127.0.0.1:{free_ports(1)[0]}"
        file.write_text(NGINX % {
            "modules": " ".join(f"load_module {path};" for path in MODULES), "source": world.source,
            "user": "user root;" if os.geteuid() == 0 else "", "node": world.node.http,
            "timer": timer, "address": address})
        nginx = start(world, "nginx", "-p", world.folder, "-e", world.folder / "log", "-c", file)
        [old] = wait_until(workers)
        page = in_background(ask, address, "GET", "/", timeout=15)
        wait_until(lambda: world.admin("queue.stats", topic="exports")["ready"])
        nginx.send_signal(signal.SIGHUP)
        time.sleep(2)
        run_job(world, "exports")
        is_served = not page.exception() and page.result().status == 200
        yield name, succeeds(wait_until, lambda: old not in workers(), 5) if "exits" in name else is_served
        os.killpg(nginx.pid, signal.SIGKILL)


LUA = """io.stdout:setvbuf("line")
local client = assert(require("rukun").connect({ endpoints = arg[1] }))
local loop = require("rukun.async").loop()
loop:spawn(function()
    print(client:queue("mail"):run(function() print("began") client:queue("none"):take({ wait = 2 }) end))
end)
loop:spawn(function() while arg[2] do client:queue("plans"):take({ wait = 1 }) end end)
loop:run()"""


def lua_sigterm(world: World) -> Probes:
    world.start(1)
    (world.folder / "service.lua").write_text(LUA)
    for name, arguments in ("worker-finishes", []), ("service-ends", ["planner"]):
        world.app("queue.publish", topic="mail", data=1)
        lua = start(world, "lua5.4", world.folder / "service.lua", world.node.rpc, *arguments,
                    stdout=subprocess.PIPE)
        lua.stdout.readline()
        lua.terminate()
        has_ended = succeeds(wait_until, lambda: lua.poll() is not None, 20)
        yield name, has_ended and (bool(arguments) or (lua.returncode, lua.stdout.read()) == (0, "true\n"))


DJANGO = """
from django.conf import settings
settings.configure(DJANGO_REDIS_IGNORE_EXCEPTIONS=True, SESSION_ENGINE="django.contrib.sessions.backends.cache",
                   CACHES={"pages": {"BACKEND": "django_redis.cache.RedisCache"}, "default": {
                       "BACKEND": "django_rukun.RukunCache", "LOCATION": address, "OPTIONS": {"deadline": 1}}})
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
"""
CELERY = """
import celery
from celery.contrib.abortable import AbortableAsyncResult
app = celery.Celery(backend=f"kombu_rukun.backend:RukunBackend+rukun://{address}")
app.conf.result_backend_transport_options = {"client": {"deadline": 1}, "retry_policy": {"max_retries": 0}}
@app.task(bind=True)
def report(task):
    task.update_state(state="PROGRESS")
"""
#: Each probe's setup, its statement, and whether that must raise while the cluster is down.
STATEMENTS = {
    "logout-raises": (DJANGO, 'SessionStore("k" * 32).flush()', True),
    "page-is-served": (DJANGO, 'cache.get_or_set("front", 1)', False),
    "abort-raises": (CELERY, 'AbortableAsyncResult("id", app=app).abort()', True),
    "task-continues": (CELERY, "report.apply(throw=True)", False),
}
PROGRAM = "import sys, rukun\naddress = sys.argv[1]\n%s\ntry:\n    %s\nexcept rukun.Error:\n    print('raised')"


def silent_failures(world: World) -> Probes:
    paths = [os.environ["PYTHONPATH"], *map(str, world.source.glob("bindings/python/*-rukun"))]
    for name, (setup, statement, must_raise) in STATEMENTS.items():
        printed = subprocess.run(
            [os.environ["RUKUN_FRAMEWORKS_PYTHON"], "-c", PROGRAM % (setup, statement),
             f"127.0.0.1:{free_ports(1)[0]}"], env=os.environ | {"PYTHONPATH": ":".join(paths)},
            stdout=subprocess.PIPE, text=True, check=True).stdout
        yield name, ("raised" in printed) == must_raise
