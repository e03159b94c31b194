"""Splits a proxied connection into requests and responses, for RPC and HTTP."""

from __future__ import annotations

import asyncio
import dataclasses
import json
import re
import urllib.parse
from collections.abc import AsyncIterator

import msgpack

from .drivers import Fields


@dataclasses.dataclass
class Frame:
    """`key` pairs a response with its request. It is None for a notification."""

    data: bytes
    key: int | None
    method: str = ""
    fields: Fields = dataclasses.field(default_factory=dict)
    is_error: bool = False


class RpcFraming:
    @staticmethod
    async def read(reader: asyncio.StreamReader) -> AsyncIterator[Frame]:
        unpacker = msgpack.Unpacker(strict_map_key=False, unicode_errors="replace")
        buffer, offset = bytearray(), 0
        while chunk := await reader.read(1 << 18):
            if not buffer and not 0x93 <= chunk[0] <= 0x94:
                return  # an SDK that gets no response may try HTTP on this port
            buffer += chunk
            unpacker.feed(chunk)
            for kind, *rest in unpacker:
                size, offset = unpacker.tell() - offset, unpacker.tell()
                data = bytes(buffer[:size])
                del buffer[:size]
                if kind == 0:
                    yield Frame(data, rest[0], rest[1], rest[2][0] if rest[2] else {})
                elif kind == 1:
                    yield Frame(data, rest[0], "", rest[1] or rest[2], rest[1] is not None)
                else:
                    yield Frame(data, None, rest[0])

    @staticmethod
    def result(request: Frame, fields: Fields) -> bytes:
        return bytes(msgpack.packb([1, request.key, None, fields]))

    @staticmethod
    def error(request: Frame, problem: Fields) -> bytes:
        return bytes(msgpack.packb([1, request.key, problem, None]))


class HttpFraming:
    """Handles what the SDKs send: one request at a time, with JSON bodies of known length."""

    @staticmethod
    async def read(reader: asyncio.StreamReader) -> AsyncIterator[Frame]:
        while True:
            head = await reader.readexactly(1)
            if not head.isalpha():
                return  # an SDK may try RPC on this port
            head += await reader.readuntil(b"\r\n\r\n")
            length = re.search(rb"(?i)\ncontent-length: *(\d+)", head)
            body = await reader.readexactly(int(length[1]) if length else 0)
            fields = json.loads(body) if body.startswith(b"{") else {}
            first, second = head.decode().split()[:2]
            if first.startswith("HTTP/"):
                is_miss = second == "404" and fields.get("field") == "key"  # of a /raw read
                yield Frame(head + body, 0, "", fields, int(second) >= 400 and not is_miss)
            elif first == "GET" and second.startswith("/raw/cache/"):
                cache, key = map(urllib.parse.unquote, second.split("/", 4)[3:])
                yield Frame(head + body, 0, "cache.get", {"cache": cache, "key": key})
            else:
                yield Frame(head + body, 0, second.strip("/").replace("/", "."), fields)

    @staticmethod
    def result(_: Frame, fields: Fields) -> bytes:
        body = json.dumps(fields)
        return ("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}").encode()

    @staticmethod
    def error(_: Frame, problem: Fields) -> bytes:
        body = json.dumps(problem)
        return (f"HTTP/1.1 {problem['status']} Error\r\nContent-Type: application/problem+json\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}").encode()
