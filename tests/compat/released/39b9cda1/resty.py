"""What the OpenResty client gained in 39b9cda1.

    python3 -m 39b9cda1.resty RUKUND SOURCE"""

import sys

from fixtures.nginx import run_in_nginx
from kit import Checks, Cluster, done

PROGRAM = """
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
"""
check = Checks()


def resty(rukund: str, source: str) -> None:
    with Cluster(rukund, size=1) as cluster:
        lines = run_in_nginx(cluster.start(), source, PROGRAM)
        check.same("with_lock", lines[:4], ["true2", "false", "0", "lost"])
        check.same("an election", lines[4:], ["adaada", "false0"])
        check.has("which the SDKs share", done(cluster.http, "lock.info", resource="election/boss"),
                  {"holders": [{"owner": lambda text: text.endswith("=bob")}]})


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    check.part(resty, *sys.argv[1:])
    check.end()
