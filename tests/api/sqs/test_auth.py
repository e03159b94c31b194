"""Signatures and access keys. botocore's signer is the reference."""

import concurrent.futures
import re
import ssl
import subprocess
import time

import pytest
from botocore.awsrequest import AWSRequest

from harness.authority import Authority
from harness.rukun_cluster import BUILD, RUKUND, SPREAD, Rpc, RpcError, wait_until
from harness.signing import (KEY, OTHER_KEY, ROOT_TOKEN, Signed, admin, make_token, native, pair_of,
                             secure_flags, sign, start, write)

MISMATCH, UNKNOWN = "SignatureDoesNotMatch", "InvalidClientTokenId"
INCOMPLETE, UNSIGNED = "IncompleteSignature", "MissingAuthenticationToken"
DUMMY = ("test", "test")
LIST = "Action=ListQueues&Version=2012-11-05"
slow = pytest.mark.slow


def at_once(function, items):
    """Each failed login is delayed by up to 0.6 s, so failures are sent side by side."""
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


def login_failures(node):
    page = node.request("GET", "/metrics", headers={"Authorization": f"Bearer {ROOT_TOKEN}"})
    return int(re.search(rb"^rukun_login_failures_total\S* (\d+)", page.body, re.M)[1])


@pytest.fixture
def node(secured):
    return secured["n1"]


@pytest.fixture
def root(node):
    return Signed(node, pair_of(node))


def test_what_botocore_signs_is_accepted(root):
    def get(target, *headers, **options):
        request = AWSRequest("GET", f"http://{root.address}{target}")
        for name, value in headers:
            request.headers[name] = value  # adds a line
        return sign(request, root.pair, **options)

    requests = [get(f"{path}?{LIST}") for path in (
        "/", "//", "/./", "/a/../", "/a/b/..", "/../a", "/a//b/", "/a%20b/%E1%88%B4", "/-._~$:@=")]
    requests += [get(f"/?{LIST}&{more}") for more in (
        "b=2&a=2&a=1", "a", "a=", "a-b=1&a=1&a.b=1&A=1", "a=%E1%88%B4%20%2B%2F~")]
    requests += [get(f"/?{LIST}", *headers) for headers in (
        [("My-Header", 'a   b \t "c  d"')], [("A", "2"), ("a", "1"), ("A", "2")], [("Empty", "")],
        [("Date", "replaced by the signer")], [("Host", "queues.example.com")])]
    requests += [get(f"/?{LIST}", **options) for options in (
        {"region": "local"}, {"service": "sns"}, {"skew_s": 800}, {"skew_s": -800},
        {"expires": 60}, {"expires": 7 * 86400, "skew_s": -6 * 86400})]
    # Other spellings of one canonical query.
    for spelling in ("a=x+y%7e%2f", "a=%78%20y~/"):
        requests.append(get(f"/?{LIST}&a=x%20y~%2F"))
        requests[-1].url = f"http://{root.address}/?{spelling}&{LIST}"
    for request in requests:
        response = root.send(request)
        assert response.status != 403 and response.code != INCOMPLETE, (request.url, response)
    assert root.send(requests[0]).code == root.code == "ok"


def test_what_is_wrong_is_rejected_with_the_error_of_aws(node, root):
    def signed(pair=root.pair, **options):
        return sign(root.request("ListQueues"), pair, **options)

    def changed(**members):
        request = signed()
        vars(request).update(members)
        return request

    def header(name, pattern, replacement):
        request = signed()
        value = re.sub(pattern, replacement, request.headers.get(name, ""), count=1)
        del request.headers[name]
        request.headers[name] = value
        return request

    def presigned(old="", new="", **options):
        request = sign(AWSRequest("GET", f"http://{root.address}/?{LIST}"), root.pair,
                       **{"expires": 60} | options)
        request.url = request.url.replace(old, new)
        return request

    unsigned_body = root.request("ListQueues")
    unsigned_body.headers["X-Amz-Content-SHA256"] = "UNSIGNED-PAYLOAD"
    unsigned_target = root.request("ListQueues")
    del unsigned_target.headers["X-Amz-Target"]
    sign(unsigned_target, root.pair).headers["X-Amz-Target"] = "AmazonSQS.ListQueues"
    key_id, secret = root.pair
    assert root.code == "ok"  # the signing key is now cached
    cases = [
        (root.request("ListQueues"), UNSIGNED, "missing Authentication Token"),
        (signed(DUMMY), UNKNOWN, "rukun token aws-credentials"),
        (signed((key_id[:10] + "0" * 16 + "-first", secret)), UNKNOWN, "is invalid"),
        (signed((key_id.replace("admin-token", "first"), secret)), UNKNOWN, "is invalid"),
        (signed((key_id, "wrong")), MISMATCH, "does not match"),
        (changed(data=b'{"MaxResults": 1}'), MISMATCH, "does not match"),
        (changed(url=f"http://{root.address}/other"), MISMATCH, "does not match"),
        (changed(url=f"http://{root.address}/?a=1"), MISMATCH, "does not match"),
        (header("X-Amz-Target", "ListQueues", "PurgeQueue"), MISMATCH, "does not match"),
        (header("Host", "", "other.example.com"), MISMATCH, "does not match"),
        (header("Authorization", ".$", ""), MISMATCH, "does not match"),
        (sign(unsigned_body, root.pair), MISMATCH, "does not match"),
        (unsigned_target, MISMATCH, "X-Amz-Target"),
        (header("Authorization", "host;", ""), MISMATCH, "Host"),
        (header("Authorization", r"/\d{8}/", "/20150830/"), MISMATCH, "Date in Credential"),
        (signed(service="s3"), MISMATCH, "correct service"),
        (signed(region="<x>"), MISMATCH, "valid region"),
        (signed(skew_s=-1000), MISMATCH, r"Signature expired: \w+ is now earlier .* - 15 min\."),
        (signed(skew_s=1000), MISMATCH, r"not yet current: \w+ is still later .* \+ 15 min\."),
        (header("Authorization", ".*", f"Bearer {ROOT_TOKEN}"), INCOMPLETE, "algorithm"),
        (header("Authorization", ", Signature=.*", ""), INCOMPLETE, "Signature"),
        (header("Authorization", "/aws4_request", ""), INCOMPLETE, "5 slash-delimited"),
        (header("Authorization", "host;", "host;host;"), INCOMPLETE, "sorted list"),
        (header("X-Amz-Date", ".*", "today"), INCOMPLETE, "ISO-8601"),
        (header("X-Amz-Date", ".*", ""), INCOMPLETE, "requires existence"),
        (presigned(skew_s=-90), MISMATCH, "Signature expired"),
        (presigned("Expires=60", "Expires=600"), MISMATCH, "does not match"),
        (presigned("ListQueues", "PurgeQueue"), MISMATCH, "does not match"),
        (presigned(expires=8 * 86400), INCOMPLETE, "X-Amz-Expires"),
        (presigned("X-Amz-Credential", "Other"), INCOMPLETE, "X-Amz-Credential"),
    ]
    failures = login_failures(node)
    for response, (_, code, text) in zip(at_once(root.send, [case[0] for case in cases]), cases):
        assert response.code == code and re.search(text, response.text), (code, text, response)
        assert response.status == (400 if code == INCOMPLETE else 403) and response.headers["Date"]
        assert secret not in response.text and ROOT_TOKEN not in response.text
    assert login_failures(node) == failures + len(cases) - 1


def test_a_new_pair_works_on_every_node_with_a_large_message(secured, root, name):
    url = root("CreateQueue", QueueName=name)["QueueUrl"]
    pair = pair_of(secured["n2"], make_token(secured["n1"], name))
    for node in secured:
        assert Signed(node, pair)("SendMessage", QueueUrl=url, MessageBody="x").code == "ok"
        assert Signed(node, pair)("SendMessage", QueueUrl=url, MessageBody="x" * 10**5).code == "ok"
        assert pair_of(node, name=name) == pair


def test_a_large_request_gets_the_error_of_a_small_one(node, root):
    def codes(pair):
        return [Signed(node, pair)("ListQueues", Padding="x" * size).code for size in (1, 10**5)]

    assert at_once(codes, [None, DUMMY, (root.pair[0], "wrong"), root.pair]) == [
        [code, code] for code in (UNSIGNED, UNKNOWN, MISMATCH, "ok")]


def test_who_gets_a_pair(node, name):
    def status(token, **fields):
        return native(node, "token.access_key", as_token=token, **fields).status

    weak = make_token(node, f"{name}-weak", f"queue.publish {name}")
    lead = make_token(node, f"{name}-lead", "token.rotate", f"queue.* {name}")
    limited = make_token(node, f"{name}-limited", "*", limits="calls=100")
    expiring = make_token(node, f"{name}-expiring", "*", ttl_ms=600000)
    assert pair_of(node, weak) == pair_of(node, weak, name=f"{name}-weak") == \
        pair_of(node, lead, name=f"{name}-weak")
    assert status(weak, name=f"{name}-lead") == status(weak, name="absent") == 403
    assert status(lead, name="first") == 403 and status(lead, name="absent") == 404
    for token in limited, expiring:
        assert status(token) == 200 and status(token, name=f"{name}-weak") == 403
    assert status(None) == 401 and status(ROOT_TOKEN, name="admin-token") == 404

    wait_until(lambda: (f"{name}-lead", f"{name}-weak") in {
        (note["token"], note["name"])
        for note in admin(node, "audit.list", prefix="token.access_key")["notes"]})
    assert pair_of(node, weak)[1] not in node.log_text() and KEY not in node.log_text()


def test_the_command_prints_variables(node, name):
    token = make_token(node, name)
    script = 'eval "$("$0" token aws-credentials)"; ' \
        'printenv AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY'
    done = subprocess.run(["sh", "-ec", script, BUILD / "clients/cli/rukun"], text=True,
                          env={"RUKUN_ENDPOINTS": node.rpc, "RUKUN_TOKEN": token,
                               "PATH": "/usr/bin:/bin"}, capture_output=True, check=True)
    assert tuple(done.stdout.split()) == pair_of(node, token)


def test_revocation_ends_a_long_poll_and_the_pair(secured, root, name):
    node = secured["n2"]
    url = root("CreateQueue", QueueName=name)["QueueUrl"]
    admin(node, "token.create", name=name, role="app", hash="ab" * 32)
    client = Signed(node, pair_of(node, name=name))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = pool.submit(client, "ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)
        wait_until(lambda: admin(node, "queue.consumers", topic=name)["consumers"])
        admin(node, "token.revoke", name=name)
        assert poll.result(10).status == 403
    admin(node, "token.create", name=name, role="app", hash="ab" * 32)  # even with the same secret
    assert client.code == UNKNOWN
    assert client("SendMessage", QueueUrl=url, MessageBody="x" * 10**5).code == UNKNOWN
    assert Signed(node, pair_of(node, name=name)).code == "ok"


def test_a_role_change_ends_only_the_long_polls_that_it_forbids(node, root, name):
    topics = [f"{name}-kept", f"{name}-lost"]
    urls = [root("CreateQueue", QueueName=topic)["QueueUrl"] for topic in topics]
    client = Signed(node, pair_of(node, make_token(node, name, f"queue.* {name}-")))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        kept, lost = (pool.submit(client, "ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)
                      for url in urls)
        wait_until(lambda: all(admin(node, "queue.consumers", topic=topic)["consumers"]
                               for topic in topics))
        admin(node, "role.set", name=name, rules=[f"queue.* {topics[0]}", "cache.*"])
        assert lost.result().code == "AccessDenied"
        root("SendMessage", QueueUrl=urls[0], MessageBody="x")
        assert [message["Body"] for message in kept.result()["Messages"]] == ["x"]


@slow
def test_a_pair_follows_its_secret_through_rotation_and_expiry(node, name):
    old_token = make_token(node, name)
    old = Signed(node, pair_of(node, old_token))
    assert old.code == "ok"
    new = Signed(node, pair_of(node, admin(node, "token.rotate", name=name, ttl_ms=2000)["token"]))
    assert old.code == new.code == "ok" and old.pair != new.pair
    assert pair_of(node, old_token) == pair_of(node, old_token, name=name) == old.pair
    wait_until(lambda: old.code == UNKNOWN, what="the end of the grace period")
    assert new.code == "ok"
    admin(node, "token.rotate", name=name, ttl_ms=0)
    wait_until(lambda: new.code == UNKNOWN, timeout=3)

    brief = Signed(node, pair_of(node, make_token(node, f"{name}-brief", ttl_ms=2000)))
    assert brief.code == "ok"
    wait_until(lambda: brief.code == UNKNOWN, what="the expiry")


def test_limits_quotas_and_the_audit_log_apply(node, root, name):
    client = Signed(node, pair_of(node, make_token(node, name)))
    url = client("CreateQueue", QueueName=name)["QueueUrl"]
    make_token(node, f"{name}-slow", limits="calls=2")
    limited = Signed(node, pair_of(node, name=f"{name}-slow"))
    for action, fields in [("SendMessage", {"QueueUrl": url, "MessageBody": "x"}),
                           ("GetQueueUrl", {"QueueName": name}), ("ListQueues", {})]:
        wait_until(lambda: limited(action, **fields).code == "RequestThrottled", 5, action, 0)

    admin(node, "quota.set", prefix=name, bytes_max=1)
    wait_until(lambda: "quota" in client("SendMessage", QueueUrl=url, MessageBody="x").text)
    for action in "PurgeQueue", "DeleteQueue":
        assert client(action, QueueUrl=url).code == "ok"
    wait_until(lambda: {"queue.configure", "queue.purge", "queue.drop"} <= {
        note["operation"] for note in admin(node, "audit.list", prefix="queue.")["notes"]
        if (note["token"], note["name"]) == (name, name)}, what="the audit entries")


def test_a_change_of_a_subscription_is_audited(node, root, name):
    root("CreateQueue", QueueName=name)
    topic = root.sns("CreateTopic", Name=name).element("TopicArn")
    arn = root.sns("Subscribe", TopicArn=topic, Protocol="sqs",
                   Endpoint=topic.replace(":sns:", ":sqs:")).element("SubscriptionArn")
    editor = Signed(node, pair_of(node, make_token(node, name, f"queue.* {name}")))
    assert editor.sns("SetSubscriptionAttributes", SubscriptionArn=arn,
                      AttributeName="RawMessageDelivery", AttributeValue="true").code == "ok"
    wait_until(lambda: (name, f"{name}/sns") in {
        (note["token"], note["name"])
        for note in admin(node, "audit.list", prefix="queue.subscribe")["notes"]}, 5, "the entry")


@slow
def test_a_penalty_delays_only_wrong_credentials(node, root):
    at_once(lambda client: client.code, [Signed(node, DUMMY)] * 10)
    started = time.monotonic()
    assert Signed(node, (root.pair[0], "wrong")).code == MISMATCH
    assert time.monotonic() - started > 0.3 and root.code == "ok"


def test_an_open_cluster_accepts_any_credentials_or_none(cluster, root):
    node = cluster["n1"]
    if node.ca:
        pytest.skip("the shared cluster requires tokens in this run")
    for pair in None, DUMMY, root.pair:
        assert Signed(node, pair).code == "ok"
    client = Signed(node, DUMMY)
    assert client.send(sign(client.request("ListQueues"), DUMMY, skew_s=-5000)).code == "ok"
    assert "any credentials" in native(node, "token.access_key", as_token=None)["detail"]


@slow
def test_optional_mode_applies_the_role_of_a_valid_pair(fresh, tmp_path):
    node = start(fresh(size=1, flags=[*secure_flags(tmp_path), "--auth-mode", "optional"]))["n1"]
    key_id, secret = pair_of(node, make_token(node, "reader", "queue.peek"))
    codes = [Signed(node, pair)("CreateQueue", QueueName="q").code
             for pair in (None, DUMMY, (key_id, "wrong"), (key_id, secret))]
    assert codes == ["ok", "ok", "ok", "AccessDenied"]
    assert login_failures(node) == 1


@slow
def test_key_files_that_differ_and_key_rotation(fresh, tmp_path):
    nodes = fresh(flags=[*SPREAD, *secure_flags(tmp_path)[:2]], start=False)
    n1, n2, n3 = nodes
    n1.extra += ["--sqs-key-file", write(tmp_path / "1", KEY)]
    n2.extra += ["--sqs-key-file", write(tmp_path / "2", OTHER_KEY)]
    nodes.start()
    token = make_token(start(nodes)["n1"], "shop")
    old, new = pair_of(n1, token), pair_of(n2, token)
    assert "not in this node" in Signed(n2, old)("ListQueues").text
    assert re.search(f"same --sqs-key-file.*{old[0][2:10]}", n2.log_text())
    assert "has no --sqs-key-file" in Signed(n3, old)("ListQueues").text
    assert "cannot verify access keys" in n3.log_text()
    assert "--sqs-key-file" in native(n3, "token.access_key")["detail"]

    write(tmp_path / "2", f"{OTHER_KEY}\n{KEY}\n")
    n2.restart()
    nodes.wait_ready()
    assert Signed(n2, old).code == Signed(n2, new).code == "ok" and pair_of(n2, token) == new

    # Without a quorum, a node cannot tell a wrong key from one of a new token.
    n2.kill()
    n3.kill()
    unknown = Signed(n1, (old[0][:10] + "0" * 16 + "-new", old[1]))
    assert unknown.code == unknown("ListQueues", Padding="x" * 10**5).code == "ServiceUnavailable"
    assert Signed(n1, (old[0], "wrong")).code == MISMATCH


@pytest.mark.parametrize("flags, text", [
    (["--sqs-key-file", "short"], "at least 32 characters"),
    (["--sqs-key-file", "absent"], "cannot load the SQS key file"),
    (["--check-config", "--sqs", "0.0.0.0:7700"], "sqs: .* must be secured"),
])
def test_a_node_does_not_start_with(tmp_path, flags, text):
    write(tmp_path / "short", "secret\n")
    ports = [word for name in ("http", "rpc", "peer") for word in (f"--{name}", "127.0.0.1:0")]
    done = subprocess.run([RUKUND, "--data", "data", "--disk-reserve-bytes", "1048576", *ports,
                           *flags], cwd=tmp_path, text=True, capture_output=True, timeout=20)
    assert done.returncode != 0 and re.search(text, done.stderr), done.stderr


@slow
@pytest.mark.embedded("only the embedded engine has backups")
def test_a_restored_cluster_needs_the_key_file(fresh, tmp_path):
    flags = secure_flags(tmp_path)
    node = start(fresh(size=1, flags=flags))["n1"]
    pair = pair_of(node, make_token(node, "shop"))
    backup = node.request("GET", "/snapshot", headers={"Authorization": f"Bearer {ROOT_TOKEN}"})
    assert b"shop" in backup.body
    assert pair[1].encode() not in backup.body and KEY.encode() not in backup.body
    (tmp_path / "backup").write_bytes(backup.body)
    restored = fresh(size=1, flags=flags, start=False)
    subprocess.run([RUKUND, "restore", tmp_path / "backup", "--data", restored["n1"].data],
                   check=True, capture_output=True)
    restored.start()
    assert Signed(restored.wait_ready()["n1"], pair).code == "ok"
    write(tmp_path / "sqs.key", OTHER_KEY)
    restored["n1"].restart()
    assert Signed(restored.wait_ready()["n1"], pair).code == UNKNOWN


@slow
def test_tls_and_client_certificates(fresh, tmp_path):
    authority = Authority(tmp_path / "ca")
    nodes = start(fresh(size=1, flags=secure_flags(tmp_path)))
    node = nodes["n1"]
    make_token(node, "shop", "queue.* shop-")
    pair = pair_of(node)
    node.extra += authority.node("n1").flags
    node.restart()

    def context(client=None):
        made = ssl.create_default_context(cafile=str(authority.ca))
        if client:
            certificate = authority.client(client)
            made.load_cert_chain(certificate.cert, certificate.key)
        return made

    def create(name, *client):
        return Signed(node, *client)("CreateQueue", QueueName=name)

    node.context = context()
    nodes.wait_ready()
    assert create("a", pair, context())["QueueUrl"].startswith("https://")
    assert create("a", pair).status in (400, 403)
    shop = context("shop")
    assert create("shop-a", DUMMY, shop).code == create("shop-a", None, shop).code == "ok"
    assert create("a", DUMMY, shop).code == "AccessDenied" and create("a", pair, shop).code == "ok"
    assert create("shop-a", (pair[0], "wrong"), shop).code == MISMATCH
    assert create("shop-a", DUMMY, context("nobody")).code == UNKNOWN

    def from_page(pair):
        request = AWSRequest("GET", f"http://{node.sqs}/?{LIST}",
                             headers={"Referer": "https://other.example/"})
        return Signed(node, None, shop).send(sign(request, pair, expires=60)).code

    # A browser presents its certificate for any page, so only an access key counts.
    assert (from_page(DUMMY), from_page(pair)) == ("AccessDenied", "ok")
    # A pair would outlast the revocation of the certificate.
    with Rpc(node.rpc, context=shop) as rpc, pytest.raises(RpcError, match="token.rotate"):
        rpc.call("token.access_key")
