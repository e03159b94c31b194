"""The table of 3c74fb4, the first build of 0.1.0. It has its own programs instead of shared checks."""

from tables import Program, Release, c, lua, python


def protocol(name: str, variable: str) -> Program:
    """A program that takes the nodes' addresses as its argument."""
    return Program(name, ["sh", "-c", f'exec "$@" "${variable}"', "sh", *python(name, name).command],
                   needs_cluster=True)


RELEASE = Release(
    commit="3c74fb4",
    clients=[
        # The CLI passes backups to the rukund in PATH, which must know the nodes' format.
        Program("tool", ["sh", "-c", 'PATH=$(dirname "$1"):$PATH exec "$0"',
                         "{kit}/{commit}/use.sh", "{rukund}"], needs_cluster=True),
        python("python", "use", needs_cluster=True),
        lua(),
        c("c", "-DRUKUN_HEADER=<rukun.h>"),
    ],
    parts=[
        Program("data", ["{python}", "-P", "{kit}/open_data.py", "{kit}/{commit}/data", "{rukund}",
                         "{tool}"]),
        protocol("http", "RUKUN_HTTP"),
        protocol("rpc", "RUKUN_ENDPOINTS"),
        c("c-released", '-DRUKUN_HEADER="rukun-0.1.0.h"'),
        Program("flags", ["{kit}/{commit}/flags.sh", "{rukund}"]),
        python("abi", "abi", "{library}", "{include}"),
    ],
)
