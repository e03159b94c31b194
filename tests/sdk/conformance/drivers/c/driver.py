"""librukun's blocking API, compiled and linked as an application would."""

import pathlib
import subprocess

from harness.rukun_cluster import BUILD, ROOT

PROTOCOL = "rpc"
LACKS = {
    "jobsets": "it has only the plain operations",
    "consume": "C applications call rukun_queue_consume in their own loop",
    **dict.fromkeys(("worker", "worker_concurrency", "handler_timeout", "handler_limit"),
                    "librukun has no worker"),
    "fill": "librukun has no single-flight read",
}


def build(directory: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    sources = sorted(pathlib.Path(__file__).parent.glob("*.c"))
    program, libraries = directory / "driver", BUILD / "clients/c"
    subprocess.run(["gcc", "-std=gnu11", "-Wall", "-Wextra", "-Werror", "-pthread", *sources,
                    "-o", program, "-I", ROOT / "clients/c/include", "-L", libraries,
                    "-lrukun", "-ljansson"], check=True)
    return [str(program)], {"LD_LIBRARY_PATH": str(libraries)}
