"""Points the programs of ../bb09a4f at this folder's lists, and adds nodes with an SQS port.

Import it before any module of that folder."""

import hashlib
import hmac
import json
import pathlib
import time
import urllib.parse
import xml.etree.ElementTree

import common
from kit import free_ports

HERE = pathlib.Path(__file__).resolve().parent
EARLIER = HERE.parent / "bb09a4f"

common.HERE, common.RECORDED = HERE, HERE / "recorded"


def with_sqs(cluster):
    """Gives each node an SQS port, `node.sqs`. The key is made up and protects nothing."""
    key = cluster.folder / "sqs.key"
    key.touch(0o600)
    key.write_text("compat" * 8 + "\n")
    cluster.flags += ["--sqs-key-file", str(key)]
    for node, port in zip(cluster.nodes, free_ports(len(cluster.nodes))):
        def start(node=node, start=node.start):
            cluster.environment["RUKUND_SQS"] = node.sqs
            start()
        node.sqs, node.start = f"127.0.0.1:{port}", start
    return cluster


def aws(node, pair, action, fields, now=None):
    """Sends a signed request, and returns the response's fields with its `status`.

    `SendMessage` uses the JSON protocol. `sqs:SendMessage` and `sns:Publish` use the Query
    protocol, whose XML is flattened. `pair` is a response of token.access_key."""
    service, is_query, action = action.rpartition(":")
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now))
    headers = {"content-type": "application/x-amz-json-1.0", "host": node.sqs, "x-amz-date": stamp}
    if is_query:
        headers["content-type"] = "application/x-www-form-urlencoded"
        version = {"sqs": "2012-11-05", "sns": "2010-03-31"}[service]
        body = urllib.parse.urlencode({"Action": action, "Version": version} | fields)
    else:
        headers["x-amz-target"], body = f"AmazonSQS.{action}", json.dumps(fields)

    def digest(text):
        return hashlib.sha256(text.encode()).hexdigest()
    scope, names = f"{stamp[:8]}/us-east-1/{service or 'sqs'}/aws4_request", ";".join(headers)
    request = "\n".join(["POST", "/", "", *map(":".join, headers.items()), "", names, digest(body)])
    key = f"AWS4{pair['secret_access_key']}".encode()
    for text in *scope.split("/"), f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{digest(request)}":
        key = hmac.digest(key, text.encode(), "sha256")
    headers["Authorization"] = (f"AWS4-HMAC-SHA256 Credential={pair['access_key_id']}/{scope}, "
                                f"SignedHeaders={names}, Signature={key.hex()}")
    answer = common.ask(node.sqs, "POST", "/", body.encode(), headers)
    if is_query:
        found = {element.tag.rpartition("}")[2]: element.text
                 for element in xml.etree.ElementTree.fromstring(answer.body).iter()}
    else:
        found = answer.json
        if "__type" in found:
            found["Code"] = found["__type"].rpartition("#")[2]
    return found | {"status": answer.status}


def queue_arn(name):
    return f"arn:aws:sqs:us-east-1:000000000000:{name}"


def subscription(topic, queue, **attributes):
    """The fields of sns:Subscribe."""
    fields = {"TopicArn": topic, "Protocol": "sqs", "Endpoint": queue_arn(queue)}
    for number, (name, value) in enumerate(attributes.items(), 1):
        fields |= {f"Attributes.entry.{number}.key": name,
                   f"Attributes.entry.{number}.value": value}
    return fields


def notification(topic, kind):
    """The fields of sns:Publish. `kind` is both the body and an attribute."""
    entry = "MessageAttributes.entry.1."
    return {"TopicArn": topic, "Message": kind, entry + "Name": "kind",
            entry + "Value.DataType": "String", entry + "Value.StringValue": kind}
