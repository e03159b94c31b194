"""With RUKUN_TEST_SECURE=1, the shared cluster requires TLS and tokens. Clients then trust its CA
and act as its admin, unless a test gives them other credentials."""

import ssl

from harness.authority import Authority
from harness.signing import ROOT_TOKEN, pair_of, secure_flags, start
from harness.sqs_client import Client, SqsCluster


def with_token(request):
    def send(method, path, body=None, headers=None, timeout=20.0):
        headers = {"Authorization": f"Bearer {ROOT_TOKEN}", **(headers or {})}
        return request(method, path, body, headers, timeout)

    return send


class SecureCluster(SqsCluster):
    def __init__(self, directory, flags):
        super().__init__(flags=[*flags, *secure_flags(directory)], start=False)
        authority = Authority(directory / "ca")
        for node in self:
            node.extra += authority.node(node.name).flags
            node.ca = str(authority.ca)
            node.context = ssl.create_default_context(cafile=node.ca)
            node.request = with_token(node.request)

    def __enter__(self):
        try:
            self.start()
            credentials = pair_of(start(self)["n1"])
        except BaseException:
            self.close()
            raise
        for node in self:
            node.credentials = credentials
            Client.secure_nodes[node.sqs] = node
        return self

    def close(self):
        """A later cluster without TLS can get the same ports."""
        for node in self:
            Client.secure_nodes.pop(node.sqs, None)
        super().close()
