"""librukun's blocking API, compiled and linked as an application would."""

import pathlib
import subprocess

from harness.rukun_cluster import BUILD, ROOT

PROTOCOL = "rpc"
LACKS = {
    "fill_timeout": "a cached function has no option timeout",
    "consume": "C has no iterators",
    "decoded_jobs": "a delivery has its data as it is stored",
    "handler_timeout": "C cannot abandon a function that runs in the caller's thread",
    "worker_slots": "a slot is the caller's thread, which waits for its own ack",
    "suspect_probe": "a pool always polls for all of its idle threads",
    "skipping_middleware": "the handler runs unless `before` fails or settles the job",
    "own_topic": "librukun has no queue handle, so it looks a job up by its ID",
    "zero_options": "0 in an option struct means unset",
}
OFFERS = {"bad_options", "thread_pools", "write_order", "start_functions"}


def build(directory: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    sources = sorted(pathlib.Path(__file__).parent.glob("*.c"))
    program, libraries = directory / "driver", BUILD / "clients/c"
    subprocess.run(["gcc", "-std=gnu11", "-Wall", "-Wextra", "-Werror", "-pthread", *sources,
                    "-o", program, "-I", ROOT / "clients/c/include", "-L", libraries,
                    "-lrukun", "-ljansson"], check=True)
    # glibc then overwrites all freed memory, so that a use of it is likely to crash.
    tunables = "glibc.malloc.perturb=165:glibc.malloc.tcache_count=0"
    return [str(program)], {"LD_LIBRARY_PATH": str(libraries), "GLIBC_TUNABLES": tunables}
