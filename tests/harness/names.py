"""The DNS server of an IPv6-only Kubernetes cluster. It has no A records, and it does not answer
for names outside the cluster, like a server whose upstream is unreachable."""

import socket
import struct

AAAA, NXDOMAIN = 28, 3
RESOLV_CONF = ("search default.svc.cluster.local svc.cluster.local cluster.local\n"
               "nameserver {}\noptions ndots:5\n")


def response(query, records):
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
        at += 1 + query[at]
    name = ".".join(labels)
    if not name.endswith(".cluster.local"):
        return None
    is_aaaa = struct.unpack_from("!H", query, at + 1)[0] == AAAA
    answers = [struct.pack("!HHHIH", 0xC00C, AAAA, 1, 30, 16)
               + socket.inet_pton(socket.AF_INET6, address)
               for address in records.get(name, []) if is_aaaa]
    flags = 0x8580 | (0 if name in records else NXDOMAIN)
    return (query[:2] + struct.pack("!HHHHH", flags, 1, len(answers), 0, 0) + query[12:at + 5]
            + b"".join(answers))


def serve(address, records):
    with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as server:
        server.bind((address, 53))
        while True:
            query, sender = server.recvfrom(512)
            if answer := response(query, records):
                server.sendto(answer, sender)
