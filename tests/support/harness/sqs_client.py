"""A small SQS and SNS client for tests, in the JSON and Query protocols.

    sqs = Client(node.sqs, "query")
    url = sqs.CreateQueue(QueueName="jobs")["QueueUrl"]
    assert sqs.error("DeleteQueue", QueueUrl="x").code.endswith("NonExistentQueue")

Inputs and outputs have the shape of the JSON protocol, with blobs as base64 strings. An empty
list or map is absent in SQS's XML. The client validates nothing and never retries.
Debian's boto3 cannot do this job: it speaks only Query and lacks the move tasks."""

import hashlib
import hmac
import http.client
import json
import time
import urllib.parse
from xml.etree import ElementTree

from harness.rukun_cluster import SLOW, Cluster, free_ports, wait_until

DUMMY = ("test", "test")

# The item names of SQS's flattened lists and maps.
ITEMS = {"AWSAccountIds": "AWSAccountId", "Actions": "ActionName", "TagKeys": "TagKey",
         "AttributeNames": "AttributeName", "MessageAttributeNames": "MessageAttributeName",
         "MessageSystemAttributeNames": "MessageSystemAttributeName",
         "StringListValues": "StringListValue", "BinaryListValues": "BinaryListValue"}
MAPS = {"Attributes": "Attribute", "MessageAttributes": "MessageAttribute", "tags": "Tag",
        "MessageSystemAttributes": "MessageSystemAttribute", "Tags": "Tag"}
SNS_LISTS = {"Topics", "Subscriptions", "Tags", "Successful", "Failed"}
INTEGERS = {"MaxNumberOfMessagesPerSecond", "ApproximateNumberOfMessagesMoved",
            "ApproximateNumberOfMessagesToMove", "StartedTimestamp"}


class SqsCluster(Cluster):
    """A cluster whose nodes serve SQS at `node.sqs`."""

    def __init__(self, start=True, **options):
        super().__init__(start=False, **options)
        used = {int(address.rsplit(":", 1)[1]) for node in self.nodes
                for address in (node.http, node.rpc, node.peer)}
        ports = [port for port in free_ports(4 * len(self.nodes)) if port not in used]
        for node, port in zip(self.nodes, ports):
            node.sqs = f"127.0.0.1:{port}"
            node.credentials, node.ca = DUMMY, None
            node.extra += ["--sqs", node.sqs]
        if start:
            self.start()

    def wait_ready(self, nodes=None, timeout=30.0):
        super().wait_ready(nodes, timeout)
        for node in nodes or self.running():
            with Client(node.sqs, context=node.context) as client:
                wait_until(lambda: client.http("GET", "/health").status == 200, timeout,
                           "the SQS port")
        return self


class SqsError(Exception):
    """`code` is the Query code in both protocols. `shape` is None in the Query protocol."""

    def __init__(self, response):
        self.status, self.headers, self.shape = response.status, response.headers, None
        if response.body.startswith(b"{"):
            document = json.loads(response.body)
            self.code, self.fault = response.headers["x-amzn-query-error"].split(";")
            self.shape, self.message = document["__type"].split("#")[1], document["message"]
        else:
            root = ElementTree.fromstring(response.body)
            self.code, self.fault, self.message = (
                root.findtext(f".//{{*}}{name}") for name in ("Code", "Type", "Message"))
        super().__init__(f"{self.status} {self.code}: {self.message}")


def flatten(fields, action, is_sns, prefix=""):
    """Yields the Query parameters of a structure."""

    def item(name, value):
        if isinstance(value, dict):
            yield from flatten(value, action, is_sns, name + ".")
        else:
            yield name, str(value).lower() if isinstance(value, bool) else value

    for name, value in fields.items():
        if isinstance(value, list):
            base = f"{name}.member" if is_sns else ITEMS.get(name, f"{action}RequestEntry")
            if not value:
                yield prefix + name, ""
            for index, entry in enumerate(value, 1):
                yield from item(f"{prefix}{base}.{index}", entry)
        elif isinstance(value, dict):
            base = f"{name}.entry" if is_sns else MAPS[name]
            labels = ("key", "value") if is_sns and name == "Attributes" else (
                "Key" if base == "Tag" else "Name", "Value")
            for index, (key, entry) in enumerate(value.items(), 1):
                yield f"{prefix}{base}.{index}.{labels[0]}", key
                yield from item(f"{prefix}{base}.{index}.{labels[1]}", entry)
        else:
            yield from item(prefix + name, value)


def list_name(tag, action):
    """The member that a flattened XML element is an item of, or None."""
    if tag.endswith("BatchResultEntry"):
        return "Successful"
    return {("ReceiveMessage", "Message"): "Messages", ("ListQueues", "QueueUrl"): "QueueUrls",
            ("ListDeadLetterSourceQueues", "QueueUrl"): "queueUrls"}.get((action, tag)) or {
        "BatchResultErrorEntry": "Failed", "ListMessageMoveTasksResultEntry": "Results"}.get(tag)


def parse(element, action):
    """An XML element as the value that the JSON protocol would have."""
    name = element.tag.split("}")[1]
    if name in SNS_LISTS:
        return [parse(child, action) for child in element]
    if name == "Attributes":
        return {entry[0].text: entry[1].text or "" for entry in element}
    if len(element) == 0 and name != f"{action}Result":
        text = element.text or ""
        return int(text) if name in INTEGERS else text == "true" if name == "SenderFault" else text
    result = {}
    for child in element:
        tag = child.tag.split("}")[1]
        if tag in MAPS.values():
            result.setdefault(tag + "s", {})[child[0].text] = parse(child[1], action)
        elif list_name(tag, action):
            result.setdefault(list_name(tag, action), []).append(parse(child, action))
        else:
            result[tag] = parse(child, action)
    return result


class Client:
    """One keep-alive connection. `credentials` is (access key ID, secret), or None to send
    unsigned requests. `headers` go with every request. `context` enables TLS."""

    secure_nodes = {}  # by address; see secure_cluster.py

    def __init__(self, address, protocol="json", service="sqs", credentials=DUMMY,
                 region="us-east-1", context=None, headers=None, timeout=30.0):
        if node := self.secure_nodes.get(address):
            credentials = node.credentials if credentials is DUMMY else credentials
            context = context or node.context
        self.address, self.protocol, self.service = address, protocol, service
        self.credentials, self.region, self.context = credentials, region, context
        self.headers, self.timeout = dict(headers or {}), timeout
        self.others = []
        if context is None:
            self.connection = http.client.HTTPConnection(address, timeout=timeout * SLOW)
        else:
            self.connection = http.client.HTTPSConnection(address, timeout=timeout * SLOW,
                                                          context=context)

    def at(self, node=None, **changes):
        """A client with its own connection, for another node or thread. It closes with this."""
        options = {name: getattr(self, name) for name in (
            "protocol", "service", "credentials", "region", "context", "headers", "timeout")}
        self.others.append(Client(node.sqs if node else self.address, **options | changes))
        return self.others[-1]

    def sign(self, method, target, body, headers):
        """Adds a Signature Version 4 to the headers."""
        stamp = headers.setdefault("X-Amz-Date", time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()))
        path, _, query = target.partition("?")
        signed = sorted((name.lower(), value) for name, value in headers.items())
        names = ";".join(name for name, _ in signed)
        pairs = sorted(pair.split("=", 1) for pair in query.split("&") if pair)
        canonical = "\n".join([
            method, urllib.parse.quote(path), "&".join("=".join(pair) for pair in pairs),
            *(f"{name}:{value}" for name, value in signed), "", names,
            hashlib.sha256(body).hexdigest()])
        scope = [stamp[:8], self.region, self.service, "aws4_request"]
        text = "\n".join(["AWS4-HMAC-SHA256", stamp, "/".join(scope),
                          hashlib.sha256(canonical.encode()).hexdigest()])
        key = b"AWS4" + self.credentials[1].encode()
        for part in [*scope, text]:
            key = hmac.digest(key, part.encode(), "sha256")
        headers["Authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={self.credentials[0]}/{'/'.join(scope)}, "
            f"SignedHeaders={names}, Signature={key.hex()}")

    def http(self, method, target, body=b"", headers=None):
        """Sends a signed HTTP request. The response has `status`, `headers` and `body`."""
        headers = {"Host": self.address, **self.headers, **(headers or {})}
        if self.credentials is not None:
            self.sign(method, target, body, headers)
        try:
            self.connection.request(method, target, body or None, headers)
            response = self.connection.getresponse()
            response.body = response.read()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise
        return response

    def encode(self, action, fields):
        """Returns the body and the headers of a request."""
        if self.protocol == "json":
            return json.dumps(fields).encode(), {"Content-Type": "application/x-amz-json-1.0",
                                                 "X-Amz-Target": f"AmazonSQS.{action}"}
        is_sns = self.service == "sns"
        form = [("Action", action), ("Version", "2010-03-31" if is_sns else "2012-11-05"),
                *flatten(fields, action, is_sns)]
        return (urllib.parse.urlencode(form, errors="surrogatepass").encode(),
                {"Content-Type": "application/x-www-form-urlencoded"})

    def call(self, action, /, **fields):
        """Returns the output, or raises SqsError."""
        response = self.http("POST", "/", *self.encode(action, fields))
        if response.status != 200:
            raise SqsError(response)
        if self.protocol == "json":
            return json.loads(response.body)
        result = ElementTree.fromstring(response.body).find(f"{{*}}{action}Result")
        return {} if result is None else parse(result, action)

    def error(self, action, /, **fields):
        """Returns the SqsError of a request that must fail."""
        try:
            output = self.call(action, **fields)
        except SqsError as error:
            return error
        raise AssertionError(f"{action} succeeded: {output}")

    def __getattr__(self, action):
        if not action[0].isupper():
            raise AttributeError(action)
        return lambda **fields: self.call(action, **fields)

    def close(self):
        for client in [self.connection, *self.others]:
            client.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
