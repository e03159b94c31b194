"""An HTTP client that checks every exchange with a node against the node's OpenAPI document."""

import http.client
import itertools
import json
import re
import urllib.parse

import jsonschema
import msgpack

from harness.rukun_cluster import JSON, SLOW, Answer

TOKEN = "root." + "5a" * 32
# Response headers of HTTP itself, which the document does not describe.
PLAIN_HEADERS = re.compile(r"(?!rukun-|etag|retry-after|www-authenticate)|rukun-header-")


def admin_flags(folder):
    """Flags for a node that requires credentials and accepts TOKEN."""
    path = folder / "token"
    path.touch(0o600)
    path.write_text(TOKEN)
    (folder / "sqs.key").write_text("0123456789abcdef" * 4)
    return ["--admin-token-file", str(path), "--sqs-key-file", str(folder / "sqs.key")]


def inline(part, root):
    """The part without references. Each referenced object exists once, and is shared."""
    if isinstance(part, dict) and "$ref" in part:
        _, _, kind, name = part["$ref"].split("/")
        return inline(root["components"][kind][name], root)
    if isinstance(part, (dict, list)):
        for key in part if isinstance(part, dict) else range(len(part)):
            part[key] = inline(part[key], root)
    return part


def properties(schema):
    return schema.get("properties", {})


def is_valid(schema, value):
    return jsonschema.Draft202012Validator(schema).is_valid(value)


def validate(schema, value):
    jsonschema.Draft202012Validator(schema).validate(value)


def of_text(schema, text):
    """A header or a query parameter as the type that its schema has."""
    return json.loads(text) if schema["type"] in ("integer", "boolean") else text


class Api:
    def __init__(self, node):
        self.node = node
        document = node.get("/openapi.json").data
        self.document = inline(document, document)
        self.routes = {route["operationId"]: (method.upper(), path, route)
                       for path, item in self.document["paths"].items()
                       for method, route in item.items()}
        # The routes that are named after their path take a body of fields.
        self.bodies = {name: route["requestBody"]["content"][JSON]["schema"]
                       for name, (_, path, route) in self.routes.items()
                       if path == "/" + name.replace(".", "/") and name in
                       self.document["components"]["schemas"]}
        self.seen = set()  # (route, status) and (id of a schema, name of a member)
        self.names = (f"name{n:06}" for n in itertools.count())

    def request(self, name, body=None, headers=None, token=TOKEN, **parameters):
        """Sends a request to a route, by its operationId, and checks the response."""
        method, path, route = self.routes[name]
        headers = dict(headers or {}) | ({"Authorization": f"Bearer {token}"} if token else {})
        for key in re.findall(r"{(\w+)}", path):
            path = path.replace(f"{{{key}}}", urllib.parse.quote(parameters.pop(key, "x")))
        query = urllib.parse.urlencode(parameters, doseq=True)
        connection = http.client.HTTPConnection(self.node.http, timeout=30 * SLOW)
        try:
            connection.request(method, path + ("?" + query if query else ""), body, headers)
            response = connection.getresponse()
            is_stream = response.headers["Content-Type"] == "text/event-stream"
            answer = Answer(response.status, response.headers,
                            response.readline() if is_stream else response.read())
        finally:
            connection.close()
        self.check(name, answer)
        if answer.status < 400:
            described = {one["name"]: one["schema"] for one in route.get("parameters", [])}
            for key, value in (parameters | headers).items():
                if key in parameters or re.match(r"Rukun-(?!Header-)|If-|Idem|trace", key):
                    validate(described[key], value)
        return answer

    def call(self, name, fields, encoding=JSON, **options):
        """An operation. A request that the node accepts must match its schema."""
        body = json.dumps(fields).encode() if encoding == JSON else msgpack.packb(fields)
        headers = {"Content-Type": encoding} | options.pop("headers", {})
        answer = self.request(name, body, headers, **options)
        if answer.status == 200:
            validate(self.bodies[name], fields)
        return answer

    def do(self, name, /, **fields):
        answer = self.call(name, fields)
        assert answer.status == 200, (name, fields, answer)
        return answer.data

    def check(self, name, answer):
        method, _, route = self.routes[name]
        status = str(answer.status) if str(answer.status) in route["responses"] else "default"
        assert status != "default" or answer.status >= 400, (name, answer)
        response = route["responses"][status]
        self.seen.add((name, status))
        if method == "HEAD" and status == "default":
            return
        headers = {key.lower(): one for key, one in response.get("headers", {}).items()}
        for key, text in answer.headers.items():
            if not PLAIN_HEADERS.match(key.lower()):
                assert key.lower() in headers, f"{name}: the header {key} is not described"
                schema = headers[key.lower()]["schema"]
                validate(schema, of_text(schema, text))
        if "content" not in response:
            assert answer.body == b"", (name, answer)
            return
        assert answer.type in response["content"], (name, answer)
        schema = response["content"][answer.type]["schema"]
        if schema.get("type") == "object":
            validate(schema, answer.data)
            self.note(name, schema, answer.data)

    def note(self, place, schema, value):
        """The schemas allow unknown members, for later versions. This version may send none."""
        if "items" in schema:
            for item in value:
                self.note(place, schema["items"], item)
        for key in value if "properties" in schema else ():
            assert key in schema["properties"], f"{place}.{key} is not described"
            self.seen.add((id(schema), key))
            self.note(f"{place}.{key}", schema["properties"][key], value[key])

    def unseen(self):
        """The described responses, and members of responses, that no request has produced."""
        visited = set()

        def members(place, schema):
            schema = schema.get("items", schema)
            if id(schema) in visited:
                return
            visited.add(id(schema))
            for key, inner in schema.get("properties", {}).items():
                if (id(schema), key) not in self.seen:
                    yield f"{place}:{key}"
                else:
                    yield from members(f"{place}:{key}", inner)

        found = set(members("Problem", self.document["components"]["schemas"]["Problem"]))
        for name, (_, _, route) in self.routes.items():
            for status, response in route["responses"].items():
                if status != "default" and (name, status) not in self.seen:
                    found.add(f"{name} {status}")
                elif JSON in response.get("content", {}):
                    found |= set(members(name, response["content"][JSON]["schema"]))
        return found
