"""What the commands `rukun-worker` and `rukun-outbox` have in common."""

from __future__ import annotations

import argparse
import logging
import math
import signal


def parser(program: str, description: str) -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(
        program, description=description,
        epilog="The client reads RUKUN_ENDPOINTS, RUKUN_TOKEN, RUKUN_CA, RUKUN_CERT and RUKUN_KEY.")
    made.add_argument("--log-level", choices=["debug", "info", "warning", "error"], default="info",
                      help="the least severe messages to log (default: info)")
    return made


def seconds(text: str) -> float:
    """An argument type. argparse shows this function's name in its error message."""
    value = float(text)
    if not 0 <= value < math.inf:
        raise ValueError(text)
    return value


def prepare(arguments: argparse.Namespace) -> None:
    """Sets up logging, unless the application has done so, and Ctrl-C."""
    logging.basicConfig(level=arguments.log_level.upper(),
                        format="%(asctime)s %(levelname)s %(message)s")
    # A shell starts background commands with SIGINT ignored.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
