"""What rukun.resty gained in 39b9cda1. Without nginx and its Lua module, it checks nothing.

    resty.py RUKUND SOURCE_FOLDER"""

import contextlib
import glob
import shutil
import subprocess
import sys

import forerunner  # noqa: F401
from common import ask, done
from kit import Checks, Cluster, free_ports, wait_until

check = Checks()
MODULES = [path for name in ("ndk_http", "ngx_http_lua")
           for path in glob.glob(f"/usr/lib/nginx/modules/{name}_module.so")]
CONFIGURATION = """%s daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t;
  uwsgi_temp_path t; scgi_temp_path t; lua_package_path "%s/bindings/lua/?.lua;;";
  server { listen %s; location / { content_by_lua_block {
    local client = require("rukun.resty").new({ endpoints = "%s" })
    ngx.say(client:with_lock("l", { wait = 5, lease = 60 }, function(lock) return lock.fence > 0, 2 end))
    ngx.say((pcall(client.with_lock, client, "l", function() error("failed") end)))
    ngx.say(#client:lock_info("l").holders)
    ngx.say((select(3, client:with_lock("l", function() client:call("lock.break", { resource = "l" }) end))))
    local election = client:election("boss")
    local change, leadership = election:observe(30, { vacancies = true }), election:campaign("ada")
    ngx.say((election:leader()), (change()))
    assert(leadership:resign())
    ngx.say(change())
    assert(election:campaign("bob", { lease = 600 }):extend())
  } } } }"""


def resty(rukund, source):
    with Cluster(rukund, size=1) as cluster:
        file, address = cluster.start().folder / "nginx.conf", f"127.0.0.1:{free_ports(1)[0]}"
        loads = " ".join(f"load_module {path};" for path in MODULES)
        file.write_text(CONFIGURATION % (loads, source, address, cluster.http))
        nginx = subprocess.Popen(["nginx", "-p", cluster.folder, "-e", "stderr", "-c", file])

        def page():
            with contextlib.suppress(ConnectionRefusedError):
                return ask(address, "GET", "/")
        try:
            lines = wait_until(page).body.decode().split()
        finally:
            nginx.kill()
            nginx.wait()
        check.same("with_lock", lines[:4], ["true2", "false", "0", "lost"])
        check.same("an election", lines[4:], ["adaada", "false0"])
        check.has("which the SDKs share", done(cluster.http, "lock.info", resource="election/boss"),
                  {"holders": [{"owner": lambda text: text.endswith("=bob")}]})


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    if shutil.which("nginx") and len(MODULES) == 2:
        check.part(resty, *sys.argv[1:])
    check.end()
