"""Sends requests with http.client. test_http_clients.py describes the input and output."""

import http.client
import json
import os
import pathlib
import socket
import ssl
import sys
import threading
import urllib.parse


def cancel(connection):
    os.read(0, 1)
    connection.sock.shutdown(socket.SHUT_RDWR)


def main(job):
    url = urllib.parse.urlsplit(job["url"])
    if url.scheme == "https":
        context = ssl.create_default_context(cafile=job["ca"])
        connection = http.client.HTTPSConnection(url.netloc, context=context)
    else:
        connection = http.client.HTTPConnection(url.netloc)
    threading.Thread(target=cancel, args=[connection], daemon=True).start()
    for request in job["requests"]:
        body = pathlib.Path(request["input"]).read_bytes() if request["input"] else None
        if request["chunked"]:
            body = [body[at:at + 65536] for at in range(0, len(body), 65536)]
        headers = {"Expect": "100-continue"} if request["expect"] else {}
        connection.request(request["method"], request["path"], body, headers)
        response = connection.getresponse()
        with open(request["output"], "wb", buffering=0) as output:
            while part := response.read1():
                output.write(part)
        response.close()
        print(response.status, response.getheader("Content-Length", ""),
              response.getheader("Content-Type", ""))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
