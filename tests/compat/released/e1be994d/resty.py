"""What the OpenResty client gained in e1be994d: memoized functions.

    python3 -m e1be994d.resty RUKUND SOURCE"""

import sys

from fixtures.nginx import run_in_nginx
from kit import Checks, Cluster, done

PROGRAM = """
    local cache, runs = client:cache("prices"), 0
    local price = cache:memoize(function(item)
        runs = runs + 1
        return { item, runs }
    end, { name = "price", ttl = 3600 })
    ngx.say(price("tea")[2], price("tea")[2], cache:forget(price, "tea"), price("tea")[2])
    ngx.say(price("shared")[2])
"""
check = Checks()


def resty(rukund: str, source: str) -> None:
    with Cluster(rukund, size=1) as cluster:
        done(cluster.start().http, "cache.put", cache="prices", key='price/["shared"]',
             value=["shared", 77])
        lines = run_in_nginx(cluster, source, PROGRAM)
        check.same("memoize and forget", lines[:1], ["11true2"])
        check.same("an entry of the Lua SDK", lines[1:], ["77"])


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    check.part(resty, *sys.argv[1:])
    check.end()
