"""The SQS port: HTTP, both protocols, errors, limits and queue URLs."""

import http.client
import json
import socket
import ssl
import subprocess
import urllib.parse

import pytest

from harness.authority import Authority
from harness.rukun_cluster import RUKUND, SLOW, wait_until
from harness.sqs_client import Client, SqsError

MIB = 1 << 20
LIST = b"Action=ListQueues&QueueNamePrefix=none"


class Raw:
    """A connection on which a test writes the HTTP requests itself."""

    def __init__(self, node):
        host, port = node.sqs.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=10 * SLOW)
        self.node = node
        self.file = self.socket.makefile("rb")

    def post(self, body, headers=b"", size=None):
        self.socket.sendall(b"POST / HTTP/1.1\r\nHost: h\r\n%sContent-Length: %d\r\n\r\n%s"
                            % (headers, size or len(body), body))

    def poll(self, queue):
        """Starts a long poll, and returns once it waits."""
        self.post(b"Action=ReceiveMessage&WaitTimeSeconds=20&QueueUrl=" + queue.encode())
        wait_until(lambda: any(line["waiting"] for line in self.node.post(
            "/queue/consumers", {"topic": queue})["consumers"]), 5, "a long poll", 0.01)

    def read(self):
        """Returns the status and the body of the next response."""
        status = int(self.file.readline().split()[1])
        headers = http.client.parse_headers(self.file)
        return status, self.file.read(int(headers.get("Content-Length", 0)))

    def close(self):
        self.file.close()
        self.socket.close()


@pytest.fixture
def open_node(cluster):
    if cluster["n1"].context is not None:
        pytest.skip("needs a cluster without TLS and tokens")
    return cluster["n1"]


@pytest.fixture
def raw(open_node):
    connection = Raw(open_node)
    yield connection
    connection.close()


@pytest.fixture
def url(cluster, name):
    with Client(cluster["n1"].sqs) as client:
        return client.CreateQueue(QueueName=name)["QueueUrl"]


def test_errors_have_the_codes_shapes_and_headers_of_aws(sqs, name):
    error = sqs.error("GetQueueUrl", QueueName=name)
    assert (error.status, error.code, error.fault) == (
        400, "AWS.SimpleQueueService.NonExistentQueue", "Sender")
    assert error.shape == ("QueueDoesNotExist" if sqs.protocol == "json" else None)
    assert error.headers["Date"]
    missing = sqs.error("GetQueueUrl")
    assert (missing.code, missing.message) == (
        "MissingParameter", "The request must contain the parameter QueueName.")
    assert missing.headers["x-amzn-RequestId"] != error.headers["x-amzn-RequestId"]


def test_an_unknown_action_is_an_error_that_names_it(sqs):
    error = sqs.error("<Fly>&")
    assert (error.status, error.code, error.message) == (
        400, "InvalidAction", "The action <Fly>& is not valid for this endpoint.")


@pytest.mark.parametrize("action", ["CreatePlatformEndpoint", "AddPermission"])
def test_other_sns_actions_are_not_supported(sns, action):
    error = sns.error(action)
    assert error.code == "UnsupportedOperation" and f"{action} is not supported" in error.message


def test_get_requests_on_a_queue_path(sqs, url):
    path = urllib.parse.urlsplit(url).path
    assert sqs.http("GET", path + "?Action=SendMessage&MessageBody=a%20b").status == 200
    assert sqs.ReceiveMessage(QueueUrl=url)["Messages"][0]["Body"] == "a b"
    assert SqsError(sqs.http("GET", path + "?Action=ListQueues")).code == "InvalidAction"
    response = sqs.http("GET", path)
    assert response.status == 404 and b"<UnknownOperationException" in response.body
    assert sqs.http("PUT", path).status == 405


def test_a_query_request_can_accept_json(sqs, url, name):
    def get(queue):
        return json.loads(sqs.http("GET", f"/?Action=GetQueueUrl&QueueName={queue}",
                                   headers={"Accept": "application/json"}).body)

    assert get(name)["GetQueueUrlResponse"]["GetQueueUrlResult"] == {"QueueUrl": url}
    assert get("absent")["Error"]["Code"] == "AWS.SimpleQueueService.NonExistentQueue"


def test_message_text_stays_text(sqs, url):
    body = "</Body>]]>&amp; \"\\\r\n\r\t\u2013 \U0001f600 %41+"
    sqs.SendMessage(QueueUrl=url, MessageBody=body)
    assert sqs.ReceiveMessage(QueueUrl=url)["Messages"][0]["Body"] == body
    assert sqs.error("SendMessage", QueueUrl=url, MessageBody="\0").code == "InvalidMessageContents"


def test_a_fully_escaped_message_of_the_maximum_size_passes(sqs, url):
    def send(size):
        body, headers = sqs.encode("SendMessage", {"QueueUrl": url, "MessageBody": "<" * size})
        return sqs.http("POST", "/", body.replace(b"<", b"\\u003c"), headers)

    assert send(MIB).status == 200
    assert SqsError(send(MIB + 1)).code == "InvalidParameterValue"


def test_an_oversized_request_is_rejected_before_its_body(raw):
    raw.post(b"", b"Expect: 100-continue\r\n", size=7 * MIB)
    status, body = raw.read()
    assert status == 413 and b"<Code>RequestEntityTooLarge</Code>" in body
    assert raw.file.read() == b""


def test_the_number_of_parameters_is_limited(sqs, url):
    error = sqs.error("GetQueueAttributes", QueueUrl=url, AttributeNames=["All"] * 10001)
    assert error.code == "InvalidParameterValue" and "more than 10000" in error.message


def test_a_deeply_nested_parameter_is_ignored(sqs):
    response = sqs.http("GET", "/?Action=GetQueueUrl&QueueName" + ".a" * 10 + "=q")
    assert SqsError(response).code == "MissingParameter"


@pytest.mark.parametrize("request_bytes", [b"nonsense\r\n\r\n", b"POST / HTTP/1.1\r\nX-Amz-Target"
                                           b": a\r\nb c: d\r\n\r\n", b"GET /" + b"a" * 20000])
def test_malformed_http_gets_an_error_and_closes(raw, request_bytes):
    raw.socket.sendall(request_bytes)
    status, body = raw.read()
    assert status == 400 and b"<Code>MalformedInput</Code>" in body
    assert raw.file.read() == b""


def test_continue_chunks_pipelining_and_http_1_0(raw):
    raw.socket.sendall(b"POST / HTTP/1.1\r\nExpect: 100-continue\r\n"
                       b"Transfer-Encoding: chunked\r\n\r\n")
    assert raw.read() == (100, b"")
    raw.socket.sendall(b"3\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n" % (LIST[:3], len(LIST) - 3, LIST[3:])
                       + b"GET /?Action=Fly HTTP/1.1\r\n\r\nGET /?%s HTTP/1.0\r\n\r\n" % LIST)
    assert [raw.read()[0] for _ in range(3)] == [200, 400, 200]
    assert raw.file.read() == b""


def test_a_client_that_stops_sending_gets_its_responses(raw):
    raw.socket.sendall(b"GET /?%s HTTP/1.1\r\n\r\n" % LIST * 3)
    raw.socket.shutdown(socket.SHUT_WR)
    assert [raw.read()[0] for _ in range(3)] == [200] * 3
    assert raw.file.read() == b""


def test_a_disconnected_long_poll_takes_no_message(cluster, raw, url, name):
    node = cluster["n1"]
    dropped = node.metric("rukun_calls_dropped_total")
    raw.poll(name)
    raw.close()
    wait_until(lambda: node.metric("rukun_calls_dropped_total") > dropped, 5, pause=0.01)
    with Client(node.sqs) as sqs:
        sqs.SendMessage(QueueUrl=url, MessageBody="m")
        assert sqs.ReceiveMessage(QueueUrl=url, WaitTimeSeconds=2)["Messages"][0]["Body"] == "m"


def test_a_retry_with_the_same_invocation_id_is_applied_once(cluster, sqs, url):
    def send(node, body):
        client = sqs.at(cluster[node], headers={"amz-sdk-invocation-id": "one"})
        return client.SendMessage(QueueUrl=url, MessageBody=body)["MessageId"]

    assert send("n1", "a") == send("n2", "a") != send("n2", "b")


@pytest.mark.parametrize("headers, base", [
    ({"Host": "queues.example:81"}, "http://queues.example:81"),
    ({"X-Forwarded-Host": "[::1]:8, inner", "X-Forwarded-Proto": "https"}, "https://[::1]:8"),
    ({"Host": "a</QueueUrl>\"@b/"}, None), ({"Host": "a" * 400}, None)])
@pytest.mark.usefixtures("open_node")
def test_queue_urls_have_the_host_of_the_request(sqs, url, name, headers, base):
    given = sqs.at(headers=headers).GetQueueUrl(QueueName=name)["QueueUrl"]
    assert given == (f"{base}/000000000000/{name}" if base else url)
    assert sqs.GetQueueAttributes(QueueUrl=given, AttributeNames=["QueueArn"])["Attributes"]


@pytest.mark.parametrize("headers", [{"Origin": "http://evil.example"}, {"Accept-Language": "en"},
                                     {"Sec-Fetch-Site": "same-origin"}])
@pytest.mark.usefixtures("open_node")
def test_web_pages_cannot_use_an_open_cluster(sqs, name, headers):
    assert sqs.at(headers=headers).error("CreateQueue", QueueName=name).code == "AccessDenied"
    assert sqs.error("GetQueueUrl", QueueName=name).status == 400


def test_metrics_count_actions_by_code(cluster, sqs):
    def count():
        series = 'rukun_sqs_requests_total{action="PurgeQueue",code="MissingParameter"} '
        lines = cluster["n1"].get("/metrics").body.decode().splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith(series))

    before = count()
    sqs.error("PurgeQueue")
    assert count() == before + 1


def test_boto3(open_node, name, monkeypatch):
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    import boto3
    sqs = boto3.client("sqs", endpoint_url=f"http://{open_node.sqs}", region_name="eu-west-1",
                       aws_access_key_id="test", aws_secret_access_key="test")
    queue = sqs.create_queue(QueueName=name, tags={"team": "a"})["QueueUrl"]
    attributes = {"raw": {"DataType": "Binary", "BinaryValue": b"\0\xff"}}
    sqs.send_message_batch(QueueUrl=queue, Entries=[
        {"Id": "1", "MessageBody": "a\r<", "MessageAttributes": attributes}])
    message, = sqs.receive_message(QueueUrl=queue, MessageAttributeNames=["All"])["Messages"]
    assert (message["Body"], message["MessageAttributes"]) == ("a\r<", attributes)
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    assert sqs.list_queue_tags(QueueUrl=queue)["Tags"] == {"team": "a"}
    with pytest.raises(sqs.exceptions.QueueDoesNotExist):
        sqs.get_queue_url(QueueName=name + "x")
    sqs.close()


def test_a_node_that_is_not_ready_asks_for_a_retry(fresh, protocol):
    node = fresh(start=False)["n1"]
    node.start()
    wait_until(lambda: "for=sqs" in node.log_text(), pause=0.01)
    with Client(node.sqs, protocol) as sqs:
        error = sqs.error("ListQueues")
        assert (error.status, error.code, error.fault) == (503, "ServiceUnavailable", "Receiver")
        assert "upgraded" in error.message and sqs.http("GET", "/health").status == 503


def test_advertised_url_and_debug_log(fresh, name):
    cluster = fresh(size=1, flags=["--advertise-sqs", "https://sqs.example/", "--log-level",
                                   "debug", "--log-format", "json"])
    node = cluster.wait_ready()["n1"]
    with Client(node.sqs) as sqs:
        assert sqs.CreateQueue(QueueName=name)["QueueUrl"] == (
            f"https://sqs.example/000000000000/{name}")
    wait_until(lambda: '"action":"CreateQueue","protocol":"json"' in node.log_text(), 5)


@pytest.mark.slow
def test_a_stopping_node_responds_to_a_long_poll(fresh, name):
    node = fresh(size=1).wait_ready()["n1"]
    with Client(node.sqs) as sqs:
        sqs.CreateQueue(QueueName=name)
    raw = Raw(node)
    raw.poll(name)
    assert node.stop() == 0
    assert raw.read()[0] in (200, 503)
    raw.close()


def test_tls(fresh, tmp_path, name):
    authority = Authority(tmp_path / "ca")
    cluster = fresh(size=1, flags=authority.node("n1").flags, start=False)
    node = cluster["n1"]
    node.context = ssl.create_default_context(cafile=authority.ca)
    cluster.start()
    cluster.wait_ready()
    with Client(node.sqs, context=node.context) as sqs:
        assert sqs.CreateQueue(QueueName=name)["QueueUrl"].startswith(f"https://{node.sqs}/")
        error = sqs.at(context=None, protocol="query").error("ListQueues")
        assert error.code == "InvalidSecurity" and "use https://" in error.message


@pytest.mark.parametrize("flags, text", [
    (["--sqs", "9324"], "not a valid HOST:PORT"), (["--sqs", "0.0.0.0:9324"], "must be secured"),
    (["--advertise-sqs", "sqs.example:80"], "not a valid base URL")])
def test_bad_settings_are_rejected(flags, text):
    result = subprocess.run([RUKUND, "--check-config", *flags], capture_output=True, text=True)
    assert result.returncode != 0 and text in result.stderr


def test_the_body_decides_the_protocol_if_there_is_a_target(raw):
    headers = b"Content-Type: application/x-www-form-urlencoded\r\nX-Amz-Target: %s\r\n"
    for body in (LIST, b"Version=2012-11-05&" + LIST):
        raw.post(body, headers % b"AmazonSQSv20121105.ListQueues")
        status, response = raw.read()
        assert status == 200 and b"<ListQueuesResponse" in response
    raw.socket.sendall(b"GET /?%s HTTP/1.1\r\nHost: h\r\n%s\r\n"
                       % (LIST, headers % b"AmazonSQS.ListQueues"))
    assert b"<ListQueuesResponse" in raw.read()[1]
    raw.post(b'{"QueueNamePrefix": "x&Action=y"}', headers % b"AmazonSQS.ListQueues")
    status, response = raw.read()
    assert (status, json.loads(response).get("QueueUrls", [])) == (200, [])
