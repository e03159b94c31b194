"""A CLI keeps a backup from newer nodes, even if its own rukund is too old to verify it.

    backups.py OLD_RUKUND NEW_RUKUND OLD_TOOL NEW_TOOL

The backups of future nodes are those of NEW_RUKUND with a higher version number and valid checksums.
core/storage/backup/backup.h has the layout."""

import http.server
import json
import os
import pathlib
import struct
import subprocess
import sys
import threading

from kit import SLOW, Checks, Cluster, ask, call, wait_until

SNAPSHOT_HEADER, RECORDS, BACKUP_HEADER, BACKUP_INDEX = 1, 2, 4, 5
HEAD_SIZE = 24
FUTURE = 100
check = Checks()


def crc32c(data: bytes, crc: int) -> int:
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def with_future_version(backup: bytes, version: str) -> bytes:
    """Raises one kind of version in a backup without segments."""
    result, snapshot_crcs = b"", []
    backup_chain = snapshot_chain = 0
    while len(result) < len(backup):
        kind, size, _, number = struct.unpack_from("<4I", backup, len(result) + 8)
        block = bytearray(backup[len(result):][:HEAD_SIZE + size])
        if (kind, version) in ((BACKUP_HEADER, "backup"), (SNAPSHOT_HEADER, "snapshot")):
            block[HEAD_SIZE] = FUTURE
        elif (kind, number) == (RECORDS, 1) and version in ("record", "machine"):
            record = next(at for at in range(HEAD_SIZE, len(block)) if block[at] < 0x80) + 1
            block[record + (1 if version == "record" else 2)] = FUTURE
        if kind == SNAPSHOT_HEADER:
            snapshot_chain = 0
            snapshot_crcs.append(0)
        elif kind == BACKUP_INDEX:
            for group, crc in enumerate(snapshot_crcs):
                struct.pack_into("<I", block, HEAD_SIZE + 20 + 28 * group + 24, crc)
        if kind in (BACKUP_HEADER, BACKUP_INDEX):
            backup_chain = crc32c(block[8:], backup_chain)
            struct.pack_into("<I", block, 4, backup_chain)
        else:
            snapshot_chain = crc32c(block[8:], snapshot_chain)
            struct.pack_into("<I", block, 4, snapshot_chain)
            snapshot_crcs[-1] = crc32c(block, snapshot_crcs[-1])
        result += block
    return result


def save(tool: str, rukund: str, file: pathlib.Path, *source: str) -> dict[str, object]:
    file.unlink(missing_ok=True)
    done = subprocess.run([tool, "snapshot", "save", file, "-o", "json", *source], text=True,
                          env=os.environ | {"RUKUN_RUKUND": rukund}, capture_output=True,
                          timeout=120 * SLOW)
    check(f"{tool} saves {file.name}", done.returncode == 0 and file.exists(), done.stderr)
    return json.loads(done.stdout or "{}")


def save_from_future_node(tool: str, rukund: str, file: pathlib.Path, backup: bytes) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(backup), backup))

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        report = save(tool, rukund, file, "--http", f"127.0.0.1:{server.server_port}")
    check.has(f"{file.name} is reported as too new", report,
              {"verified": False, "reason": lambda text: f"version {FUTURE}" in text})
    check(f"{file.name} is intact", file.exists() and file.read_bytes() == backup)


def main(old_rukund: str, new_rukund: str, old_tool: str, new_tool: str) -> None:
    with Cluster(new_rukund, 1, ["--memory-bytes", "64MiB", "--groups", "1"]) as cluster, \
            Cluster(new_rukund, 1, ["--groups", "1"]) as restored:
        node, copy = cluster.start().nodes[0], restored.nodes[0]
        small = ask(node.http, "GET", "/snapshot").body
        for version in "backup", "snapshot", "record", "machine":
            for tool, rukund in (old_tool, old_rukund), (new_tool, new_rukund):
                save_from_future_node(tool, rukund, cluster.folder / f"newer-{version}",
                                      with_future_version(small, version))

        for _ in range(24):
            call(node.http, "queue.publish", topic="t", data="x" * 500_000)
        wait_until(lambda: ask(node.http, "GET", "/health").json["backlog"]["disk_messages"], 60,
                   "a backlog on disk")
        file = cluster.folder / "backup"
        for tool in new_tool, old_tool:
            save(tool, old_rukund, file, "--endpoints", node.rpc)
        subprocess.run([new_rukund, "restore", file, "--data", copy.data], check=True)
        restored.start()
        check.has("the restored topic", call(copy.http, "queue.info", topic="t")[1], {"ready": 24})


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    check.part(main, *sys.argv[1:])
    check.end()
