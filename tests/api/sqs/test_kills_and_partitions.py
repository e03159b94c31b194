"""boto3 clients work while nodes are killed and partitioned. No acknowledged message is lost, and
FIFO queues keep their order and deduplicate."""

import collections
import concurrent.futures
import contextlib
import itertools
import threading
import time

import boto3
import botocore.config
import botocore.exceptions
import botocore.parsers
import pytest

from harness import faults
from harness.aws_setup import load_balancer
from harness.redis_server import Redis
from harness.rukun_cluster import SPREAD, wait_until
from harness.sqs_client import SqsCluster
from harness.stores import ENGINE

GROUPS = ("a", "b", "c")
Receipt = collections.namedtuple("Receipt", "began body id")


class Workload:
    """Producers and consumers of a standard queue and a FIFO queue, and all that they observed.

    A body is (group, number). The group "standard" is in the standard queue."""

    def __init__(self, address):
        self.sqs = boto3.client(
            "sqs", endpoint_url=f"http://{address}", region_name="us-east-1",
            aws_access_key_id="test", aws_secret_access_key="test",
            config=botocore.config.Config(connect_timeout=2, read_timeout=3, proxies={},
                                          retries={"total_max_attempts": 1}))
        self.standard = self.create("work")
        self.fifo = self.create("work.fifo", FifoQueue="true")
        self.stop_sending, self.stop = threading.Event(), threading.Event()
        self.failures = 0
        self.sent = collections.defaultdict(set)  # body -> acknowledged message IDs
        self.received = []
        self.deleted = {}  # body -> when its deletion was first acknowledged

    def create(self, name, **attributes):
        return self.sqs.create_queue(
            QueueName=name, Attributes={"VisibilityTimeout": "2", **attributes})["QueueUrl"]

    def attempt(self, action, **fields):
        """The response, or None after an error that a fault can cause."""
        try:
            return action(**fields)
        except botocore.exceptions.ClientError as error:
            is_expired = "ReceiptHandle" in fields and "expired" in str(error)
            if error.response["ResponseMetadata"]["HTTPStatusCode"] < 500 and not is_expired:
                raise
        except (botocore.exceptions.ConnectionError, botocore.exceptions.HTTPClientError,
                botocore.parsers.ResponseParserError):
            pass
        self.failures += 1
        time.sleep(0.1)
        return None

    def send(self, group, number):
        """Each retry is a new request, which only the deduplication ID can recognize."""
        text = f"{group}-{number}"
        fields = {"QueueUrl": self.standard} if group == "standard" else {
            "QueueUrl": self.fifo, "MessageGroupId": group, "MessageDeduplicationId": text}
        response = wait_until(
            lambda: self.attempt(self.sqs.send_message, MessageBody=text, **fields),
            60, f"{text} is sent")
        self.sent[group, number].add(response["MessageId"])

    def produce(self, group):
        for number in itertools.count():
            self.send(group, number)
            if group != "standard" and number % 2:
                self.send(group, max(0, number - 15))  # usually deleted by now
            if self.stop_sending.wait(0.05):
                return

    def consume(self, url):
        while not self.stop.is_set():
            began = time.monotonic()
            response = self.attempt(self.sqs.receive_message, QueueUrl=url, WaitTimeSeconds=1,
                                    MaxNumberOfMessages=5) or {}
            for message in response.get("Messages", []):
                group, number = message["Body"].split("-")
                body = group, int(number)
                self.received.append(Receipt(began, body, message["MessageId"]))
                if not self.attempt(self.sqs.delete_message, QueueUrl=url,
                                    ReceiptHandle=message["ReceiptHandle"]):
                    break
                self.deleted.setdefault(body, time.monotonic())

    def is_empty(self, url):
        response = self.attempt(self.sqs.get_queue_attributes, QueueUrl=url, AttributeNames=[
            "ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"])
        return response and set(response["Attributes"].values()) == {"0"}

    def run(self, disturb):
        """Works while `disturb` runs, and then until the queues are empty."""
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            producers = [pool.submit(self.produce, group) for group in ("standard", *GROUPS)]
            consumers = [pool.submit(self.consume, url) for url in [self.standard, self.fifo] * 2]
            try:
                disturb()
                self.stop_sending.set()
                for producer in producers:
                    producer.result()
                wait_until(lambda: any(consumer.done() for consumer in consumers) or
                           self.is_empty(self.standard) and self.is_empty(self.fifo),
                           60, "the queues are empty")
            finally:
                self.stop_sending.set()
                self.stop.set()
            for consumer in consumers:
                consumer.result()

    def check(self):
        print(f"{len(self.sent)} sent, {len(self.received)} received, {self.failures} failures")
        assert self.failures > 0, "no client noticed a fault"
        assert {receipt.body for receipt in self.received} == set(self.sent)
        for group in GROUPS:
            receipts = [receipt for receipt in self.received if receipt.body[0] == group]
            first_seen = list(dict.fromkeys(receipt.body[1] for receipt in receipts))
            assert first_seen
            assert first_seen == sorted(first_seen), f"group {group} is out of order"
            for began, body, message_id in receipts:
                assert self.sent[body] == {message_id}, f"{body} was not deduplicated"
                assert began <= self.deleted.get(body, began), f"{body} came back after a delete"


def kill_redis(run):
    redis = run.cluster.redis.own
    redis.kill()
    run.sleep(0.5, 1)
    redis.start()
    run.cluster.wait_ready()


def cut_each_node(run):
    """On the Redis engine, this separates a node from its peers but not from its data."""
    for node in run.cluster:
        with faults.cut_off(run, f"{node} from the others"):
            for other in run.cluster:
                if other is not node:
                    run.cluster.cut(node, other)


def cut_from_redis(run):
    """Redis executes the node's commands, but the replies are lost."""
    node = run.rng.choice(run.cluster.nodes)
    with faults.cut_off(run, f"{node} from Redis"):
        run.cluster.iptables(node, "-A", "INPUT", "-p", "tcp", "--sport", run.cluster.redis_port,
                             "-j", "DROP")


def check_under(cluster, directory, *kinds):
    with load_balancer(cluster.wait_ready(), directory) as address:
        workload = Workload(address)
        workload.run(lambda: faults.Run(cluster).repeat(40, *kinds))
    workload.check()


def test_a_restart_of_all_nodes():
    """The short form, without a load balancer."""
    def restart():
        wait_until(lambda: len(workload.deleted) > 10, what="messages before the restart")
        faults.kill_all(faults.Run(cluster))
        count = len(workload.sent)
        wait_until(lambda: len(workload.sent) > count + 20, what="messages after the restart")

    with SqsCluster(flags=["--election-timeout-ms", "300", "--heartbeat-ms", "30"]) as cluster:
        workload = Workload(cluster.wait_ready()["n1"].sqs)
        workload.run(restart)
    workload.check()


@pytest.mark.slow
def test_kills(fresh, tmp_path):
    cluster = fresh(flags=SPREAD)
    of_redis = [kill_redis] if cluster.redis and cluster.redis.own else []
    check_under(cluster, tmp_path, faults.kill_leader, faults.kill_all, faults.pause_leader,
                faults.kill_one, faults.stop_one, *of_redis)


@pytest.mark.slow
@pytest.mark.engines("embedded", "redis", reason="it starts its own Redis server")
def test_partitions(tmp_path):
    faults.need_network()
    kinds = [cut_each_node, faults.kill_leader, faults.cut_hearing, faults.cut_bridge]
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(
            faults.NetCluster(flags=[*SPREAD, "--engine", ENGINE], start=False))
        if ENGINE == "redis":
            host = f"{cluster.net}.254"
            redis = stack.enter_context(
                Redis(aof=True, bind=f"{host} 127.0.0.1", protected_mode="no"))
            cluster.flags += ["--redis-url", f"redis://{host}:{redis.port}"]
            cluster.redis_port = redis.port
            kinds.insert(0, cut_from_redis)
        for number, node in enumerate(cluster):
            node.sqs = f"{cluster.address(number)}:7700"
            node.extra += ["--sqs", node.sqs]
        cluster.start()
        check_under(cluster, tmp_path, *kinds)
