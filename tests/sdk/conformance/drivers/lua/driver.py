"""The Lua SDK in Lua 5.4. Each command is a task of rukun.async."""

import pathlib
import subprocess

from harness.rukun_cluster import BUILD

PROTOCOL = "rpc"
LACKS = {
    "fill_timeout": "a function in the caller's thread cannot be cancelled",
    "consume_batches": "the loop sees no break, so it could not requeue the rest of a batch",
    "uint64": "Lua integers are signed",
    "worker_concurrency": "Lua has no threads, so queue:run handles one job at a time",
    "handler_timeout": "a timeout interrupts Lua code, but not a handler that waits",
    "stop_notice": "only SIGTERM stops queue:run from outside, and the driver shares its process",
}
OFFERS = {"memoize", "main_thread", "declarations", "write_order"}


def build(directory: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    here, sdk = pathlib.Path(__file__).parent, BUILD / "bindings/lua"
    flags = subprocess.check_output(["pkg-config", "--cflags", "lua5.4"], text=True).split()
    subprocess.run(["gcc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", *flags,
                    here / "read_input.c", "-o", directory / "read_input.so"], check=True)
    return ["lua5.4", str(here / "main.lua")], {
        "LUA_PATH": f"{here}/?.lua;{sdk}/?.lua;{sdk}/?/init.lua",
        "LUA_CPATH": f"{directory}/?.so;{sdk}/?.so",
    }
