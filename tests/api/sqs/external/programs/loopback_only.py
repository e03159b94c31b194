"""A pytest plugin that keeps a third-party suite from resolving or contacting any other host."""

import sys


def check(event, arguments):
    if event == "socket.connect" and isinstance(arguments[1], tuple):
        host = arguments[1][0]
    elif event in ("socket.getaddrinfo", "socket.gethostbyname"):
        host = arguments[0]
    else:
        return
    if host not in ("127.0.0.1", "::1", "localhost"):
        raise PermissionError(f"{host} is not a loopback address")


sys.addaudithook(check)
