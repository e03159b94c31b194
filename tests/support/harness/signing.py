"""A client whose requests botocore signs, and that can change them after signing."""

import datetime
import http.client
import json
import re
import urllib.parse
from unittest import mock

import botocore.auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from harness.rukun_cluster import wait_until

KEY = "0123456789abcdef" * 4
OTHER_KEY = "fedcba9876543210" * 4
ROOT_TOKEN = "root." + "r00t" * 16


def write(path, text):
    path.write_text(text)
    return str(path)


def secure_flags(directory):
    return ["--admin-token-file", write(directory / "admin.token", ROOT_TOKEN),
            "--sqs-key-file", write(directory / "sqs.key", KEY + "\r\n")]


def native(node, operation, as_token=ROOT_TOKEN, **fields):
    headers = {"Authorization": f"Bearer {as_token}"} if as_token else {}

    def ask():  # a new cluster is unavailable until it has the newest machine version
        response = node.post("/" + operation.replace(".", "/"), fields, headers=headers)
        return response if response.status != 503 else None
    return wait_until(ask, what=operation)


def admin(node, operation, **fields):
    response = native(node, operation, **fields)
    assert response.status == 200, response
    return response


def start(nodes):
    """Waits for a cluster with `secure_flags`, and creates its first token."""
    admin(nodes.wait_ready()["n1"], "token.create", name="first", role="admin")
    return nodes


def pair_of(node, token=ROOT_TOKEN, **fields):
    response = admin(node, "token.access_key", as_token=token, **fields)
    return response["access_key_id"], response["secret_access_key"]


def make_token(node, name, *rules, **fields):
    if rules:
        admin(node, "role.set", name=name, rules=list(rules))
    return admin(node, "token.create", name=name, role=name if rules else "app", **fields)["token"]


def sign(request, pair, service="sqs", region="eu-west-1", skew_s=0, expires=None):
    """With `expires`, the request becomes a presigned URL."""
    arguments = Credentials(*pair), service, region
    signer = botocore.auth.SigV4Auth(*arguments) if expires is None \
        else botocore.auth.SigV4QueryAuth(*arguments, expires)
    moment = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=skew_s)
    # The format of the timestamp is the one input that all versions of botocore share.
    stamp = moment.strftime(botocore.auth.SIGV4_TIMESTAMP) if skew_s \
        else botocore.auth.SIGV4_TIMESTAMP
    with mock.patch.object(botocore.auth, "SIGV4_TIMESTAMP", stamp):
        signer.add_auth(request)
    return request


class Response:
    def __init__(self, raw):
        self.status, self.headers, self.text = raw.status, raw.headers, raw.read().decode()
        found = re.search("<Code>(.*?)</Code>", self.text)
        self.code = "ok" if raw.status == 200 else found[1] if found \
            else raw.headers["x-amzn-query-error"].split(";")[0]

    def __getitem__(self, name):
        assert self.code == "ok", self
        return json.loads(self.text)[name]

    def element(self, name):
        assert self.code == "ok", self
        return re.search(f"<{name}>(.*?)</{name}>", self.text)[1]

    def __repr__(self):
        return f"<{self.status} {self.text[:400]}>"


class Signed:
    """Sends requests to one node. Without a pair they are not signed."""

    def __init__(self, node, pair, context=None):
        self.address, self.pair, self.context = node.sqs, pair, context

    def request(self, action, /, **fields):
        return AWSRequest("POST", f"http://{self.address}/", data=json.dumps(fields).encode(),
                          headers={"X-Amz-Target": f"AmazonSQS.{action}",
                                   "Content-Type": "application/x-amz-json-1.0"})

    def send(self, request):
        connection = http.client.HTTPSConnection(self.address, timeout=30, context=self.context) \
            if self.context else http.client.HTTPConnection(self.address, timeout=30)
        body = request.data or b""
        try:
            connection.putrequest(request.method, request.url.partition(self.address)[2],
                                  skip_host="Host" in request.headers)
            for name, value in [*request.headers.items(), ("Content-Length", len(body))]:
                connection.putheader(name, value)
            connection.endheaders(body)
            return Response(connection.getresponse())
        finally:
            connection.close()

    def __call__(self, action, /, **fields):
        request = self.request(action, **fields)
        return self.send(sign(request, self.pair) if self.pair else request)

    def sns(self, action, /, **fields):
        form = urllib.parse.urlencode({"Action": action, "Version": "2010-03-31", **fields})
        request = AWSRequest("POST", f"http://{self.address}/", data=form.encode(),
                             headers={"Content-Type": "application/x-www-form-urlencoded"})
        return self.send(sign(request, self.pair, service="sns"))

    @property
    def code(self):
        """The result of a harmless request."""
        return self("ListQueues").code
