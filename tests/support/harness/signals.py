"""A pytest plugin that lets tests send Ctrl-C and other terminal signals, however pytest started.

A shell starts a background job with SIGINT and SIGQUIT ignored, and nohup ignores SIGHUP. Child
processes inherit an ignored signal, but get the default action for one that has a handler."""

import signal


def pytest_configure() -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in (signal.SIGQUIT, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
