"""Where things are, and which frameworks are tried."""

import os
import pathlib

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BUILD = pathlib.Path(os.environ.get("RUKUN_BUILD", ROOT / "build/release"))
VERSIONS = {"django": "5.2.20", "kombu": "5.7.0", "celery": "5.7.0", "limits": "5.8.0"}
