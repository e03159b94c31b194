"""Who may include whom. CMake's links say the same; this also sees what a link does not."""

import posixpath
import re
from collections.abc import Iterator

from tree import Finding, Tree

# Headers of the C library that know no clock, thread, socket, signal or locale.
PURE = {"errno.h", "float.h", "inttypes.h", "limits.h", "stdalign.h", "stdarg.h",
        "stdbool.h", "stddef.h", "stdint.h", "stdio.h", "stdlib.h", "stdnoreturn.h",
        "string.h", "strings.h"}
FILES = {"dirent.h", "fcntl.h", "linux/falloc.h", "linux/fs.h", "sys/file.h", "sys/ioctl.h",
         "sys/stat.h", "sys/statvfs.h", "sys/types.h", "sys/uio.h", "unistd.h"}

# The interface of the state machine, and the subdirectories that each subdirectory uses.
STATE = {f"core/state/{name}" for name in (
    "backlog.h", "calendar.h", "command.h", "contents.h", "definitions.h", "error_texts.def",
    "error_texts.h", "figures.h", "machine.h", "members.h", "outbox.h", "quotas.h",
    "record_sizes.h", "resources.h",
    "routes.h", "schedules.h", "search.h", "tokens.h", "defrag.h", "durations.h", "limiters.h")}
STATE_USES = {
    "kernel": "", "members": "kernel", "auth": "kernel", "idempotency": "kernel",
    "fences": "kernel", "limiters": "kernel", "outbox": "kernel", "queues": "kernel fences outbox",
    "caches": "kernel idempotency fences",
    "locks": "kernel idempotency", "schedules": "kernel", "routes": "kernel",
    "definitions": "kernel", "jobsets": "kernel outbox queues",
    "quotas": "kernel fences outbox queues jobsets caches locks routes schedules",
    "machine": "kernel quotas routes schedules members auth idempotency fences outbox queues "
               "jobsets caches locks definitions limiters",
}

CORE = {"core/base", "core/api", "core/policy", "core/cron", "core/ring", "core/raft",
        "core/storage"} | STATE

# What the rest of the server sees of the host, and the doors of its rooms: a shard knows
# neither nodes nor files, the node no files, and nobody the inside of another room.
HOST = {f"server/host/{name}" for name in ("host.h", "host_metrics.def", "feed.h", "restore.h",
                                           "replay.h", "store.h", "consumers.h",
                                           "permissions.h", "claims.h", "hello.h")}
SHARD_DOOR = {"server/host/shard/shard.h", "server/host/shard/requests/call.h"}
NODE_DOOR = {"server/host/node/node.h", "server/host/node/member.h",
             "server/host/node/permissions.h", "server/host/node/misplaced.h",
             "server/host/node/duplicate.h", "server/host/node/incumbent.h"}
FILES_DOOR = {"server/host/files/files.h"}
ROOM = HOST | {"server/host/loop/loop.h", "server/host/backlog/backlog.h"}

# The SQS adapter. Handlers see neither HTTP nor the wire formats.
SQS = "server/rukund/sqs"
SQS_HANDLERS = {"server/rukund/sys", "server/rukund/auth", "server/rukund/config",
                f"{SQS}/exchange/exchange.h", f"{SQS}/wire/errors.h", f"{SQS}/queues"}
SQS_HTTP = {"server/rukund/sys", "server/rukund/auth", "server/rukund/runtime",
            "server/rukund/http/parser.h", f"{SQS}/wire/errors.h"}
SQS_USES = {
    "wire": set(),
    "auth": SQS_HTTP | {"server/rukund/listener/listener.h"},
    "exchange": SQS_HTTP,
    "queues": SQS_HANDLERS,
    "messages": SQS_HANDLERS,
    "sns": SQS_HANDLERS | {f"{SQS}/messages"},
}

# Folder: (folders and files it may include, system headers it may include; None is any).
LAYERS = {
    "core/base": ({"core/base"}, PURE | {"errno.h", "execinfo.h", "iconv.h", "malloc.h",
                                         "sys/auxv.h", "unistd.h", "xxhash.h"}),
    "core/pem": ({"core/base", "core/pem"}, PURE | FILES | {"openssl/*"}),
    "core/api": ({"core/base", "core/api"},
                 PURE | {"jansson.h", "locale.h", "math.h", "msgpack.h", "msgpack/*",
                         "openssl/evp.h", "xlocale.h"}),
    # Of time.h only the formatting of dates.
    "core/diagnosis": ({"core/base", "core/api", "core/diagnosis"},
                       PURE | {"jansson.h", "math.h", "time.h"}),
    "core/policy": ({"core/base", "core/policy"}, PURE),
    "core/cron": ({"core/base", "core/cron"}, PURE),
    "core/ring": ({"core/base", "core/ring"}, PURE),
    "core/raft": ({"core/base", "core/raft"}, PURE),
    # Of storage only the type that names a segment.
    "core/state": ({"core/base", "core/api", "core/policy", "core/storage/snapshot/segment_id.h"}
                   | STATE, PURE),
    **{f"core/state/{name}": ({"core/base", "core/api", "core/policy/bucket.h"} | STATE
                              | {f"core/state/{used}" for used in (name, *uses.split())}, PURE)
       for name, uses in STATE_USES.items()},
    "core/state/kernel": ({"core/base", "core/api", "core/state/kernel"} | STATE,
                          PURE | {"openssl/sha.h"}),
    # Of raft only the types that are stored: what is called goes through the host.
    "core/storage": ({"core/base", "core/raft", "core/storage"}, PURE | FILES),
    "server/host": (CORE | HOST, PURE),
    "server/host/loop": (CORE | HOST | {"server/host/loop"}, PURE),
    "server/host/backlog": (CORE | ROOM | {"server/host/backlog"}, PURE),
    "server/host/shard": (CORE - {"core/ring", "core/storage"} | ROOM
                          | {"core/storage/wal/entry_log.h", "server/host/shard"}, PURE),
    "server/host/node": (CORE - {"core/storage"} | ROOM | SHARD_DOOR
                         | {"server/host/node"}, PURE),
    "server/host/files": (CORE | ROOM | SHARD_DOOR | NODE_DOOR | {"server/host/files"}, PURE),
    "server/host/driver": (CORE | ROOM | SHARD_DOOR | NODE_DOOR | FILES_DOOR
                           | {"server/host/driver"}, PURE),
    "server/broker": ({"core/base", "core/api", "core/policy", "core/cron", "server/broker"}
                      | STATE | HOST, PURE),
    "server/redis": ({"core/base", "core/pem", "core/api", "core/policy", "core/ring",
                      "server/dns", "server/redis"}, None),
    "server/dns": ({"core/base", "server/dns"}, None),
    "server": (CORE | HOST | {"core/pem", "server/broker/broker.h", "server/redis",
                              "core/diagnosis", "server/dns", "server/rukund"}, None),
    **{f"{SQS}/{name}": (CORE | HOST | uses | {f"{SQS}/{name}"}, None)
       for name, uses in SQS_USES.items()},
    "clients/c": ({"core/base", "core/pem", "core/api", "clients/c"}, None),
    # Commands that contact single nodes use librukun's code for endpoints, HTTP and msgpack.
    "clients/cli": ({"core/base", "core/pem", "clients/c/include", "clients/c/src/net",
                     "core/api/api.h", "core/api/topic_settings.h", "core/diagnosis",
                     "clients/cli"}, None),
    "bindings": ({"clients/c/include", "clients/c/private", "bindings"}, None),
}

# storage may name raft's types, not call it.
RAFT_CALLS_OF_STORAGE = re.compile(
    r"\brk_raft_(?:new|init|free|fini|tick|step|propose\w*|read_index|transfer|ready|"
    r"persisted|applied)\s*\(")

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"]+)[>"]', re.MULTILINE)
SEARCHED = ("core", "server", "clients/c/include", "clients/c/private", "clients", "clients/c",
            "clients/c/src")


def layer_of(path: str) -> str | None:
    """The longest folder of LAYERS that holds the path."""
    best = None
    for folder in LAYERS:
        if path.startswith(folder + "/") and (best is None or len(folder) > len(best)):
            best = folder
    return best


def resolve(path: str, included: str, known: set[str]) -> str | None:
    """The file of the project that an include in quotes means."""
    for folder in (posixpath.dirname(path), *SEARCHED):
        candidate = posixpath.normpath(posixpath.join(folder, included))
        if candidate in known:
            return candidate
    return None


def may_include(layer: str, target: str) -> bool:
    return any(target == name or target.startswith(name + "/") for name in LAYERS[layer][0])


def may_include_system(layer: str, header: str) -> bool:
    allowed = LAYERS[layer][1]
    if allowed is None:
        return True
    return header in allowed or posixpath.dirname(header) + "/*" in allowed


def check_includes(tree: Tree) -> Iterator[Finding]:
    known = set(tree.paths)
    for path in tree.select(".c", ".h", ".i", ".def", under=("core/", "server/", "clients/",
                                                             "bindings/")):
        layer = layer_of(path)
        if layer is None:
            yield Finding(path, 1, "lies in no layer: see LAYERS in tests/check/layers.py")
            continue
        text = tree.text(path)
        for match in INCLUDE.finditer(text):
            line = text.count("\n", 0, match.start()) + 1
            quote, included = match.groups()
            if quote == "<":
                if not may_include_system(layer, included):
                    yield Finding(path, line, f"{layer} may not include <{included}>")
                continue
            target = resolve(path, included, known)
            if target is None:
                # Generated headers are in no layer; what they include was checked there.
                if not included.endswith((".inc", "_generated.h")):
                    yield Finding(path, line, f'"{included}" is no file of the project')
            elif not may_include(layer, target):
                yield Finding(path, line, f"{layer} may not include {target}")
        if layer == "core/storage":
            for match in RAFT_CALLS_OF_STORAGE.finditer(tree.code(path)):
                line = text.count("\n", 0, match.start()) + 1
                yield Finding(path, line, "core/storage may not call raft")
