// Waiters, workers and fallbacks during an outage, against a scripted node.

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CallReport, Client, ConnectOptions, Job, RukunError, RunOptions } from "../src";
import { timing } from "../src/core/timing";
import { FakeNode, Request, TestContext, until } from "./fake-node";
import { RACES_TIMER } from "./timers";

timing.unavailableMs = 100;

const DELIVERY = { id: "d1", message_id: "m1", message: 1, attempt: 1 };

async function single(t: TestContext, options?: ConnectOptions): Promise<[FakeNode, Client]> {
  const [node] = await FakeNode.start(t, 1);
  const client = await node.connect(t, { lazy: true, ...options });
  await until(() => client.state === "connected");
  return [node, client];
}

/** Keeps the node down for several attempts to connect, which outlast a deadline of 100 ms. */
async function outage(node: FakeNode): Promise<void> {
  const { dropped } = node;
  node.down();
  await until(() => node.dropped >= dropped + 6);
  node.up();
}

describe("waiters", { concurrency: true }, () => {
  it("a waiter closes its expired session, and then waits in a new one", RACES_TIMER, async (t) => {
    const calls: CallReport[] = [];
    const [node, client] = await single(t,
      { sessionTtlMs: 1000, deadlineMs: 100, onCall: (call) => calls.push(call) });
    node.handlers["lock.acquire"] = () => {
      node.handlers["session.close"] = undefined;
      node.down();
    };
    const campaign = client.election("e").campaign("me");
    const first = await node.next("lock.acquire");
    await until(() => node.dropped >= 8);
    node.handlers["session.open"] = ({ reply }) => reply({ session: "next", ttl_ms: 600_000 });
    node.handlers["lock.acquire"] = ({ fields, reply }) =>
      fields.session === "next" && reply({ fence: 8, lease_ms: 600_000 });
    const opens = node.received("session.open").length;
    node.up();
    const close = (): Request | undefined => node.received("session.close").find(
      ({ fields, socket }) => fields.session === first.fields.session && !socket.destroyed);
    await until(() => close() !== undefined);
    assert.equal(node.received("session.open").length, opens);
    close()?.reply({ closed: true });
    const { fence, state } = await campaign;
    assert.deepEqual([fence, state], [8, "safe"]);
    assert.deepEqual(calls.map(({ operation, error }) => [operation, error]),
      [["lock.acquire", undefined]]);
  });

  it("a waiter asks again if its lease expired before the grant arrived", async (t) => {
    const [node, client] = await single(t);
    const acquiring = client.lock("a", { leaseMs: 1000 });
    await node.next("lock.acquire");
    node.handlers["lock.release"] = ({ fail }) => fail("not_owner");
    node.handlers["lock.acquire"] = ({ fields, reply }) =>
      reply({ fence: fields.seq, lease_ms: 1000 });
    node.handlers["lock.renew"] = ({ fields, fail, reply }) =>
      fields.fence === 1 ? fail("not_owner") : reply({ lease_ms: 1000 });
    await outage(node);
    assert.ok((await acquiring).fence > 1);
  });

  it("waits that start during an outage continue, and finite ones end", async (t) => {
    const [node, client] = await single(t, { deadlineMs: 100 });
    node.down();
    await until(() => client.state === "unavailable");
    const queue = client.queue("q");
    const waits = Promise.all([
      client.lock("a").then(({ fence }) => fence),
      client.election("e").observe().next().then(({ value }) => value?.value),
      queue.consume({ max: 2 }).next().then(({ value }) => value.id),
    ]);
    await Promise.all([
      client.lock("b", { waitMs: 150 }), queue.take({ waitMs: 150, keepalive: true }),
      client.election("e").observe({ waitMs: 150 }).next(),
    ].map((wait) => assert.rejects(wait, { code: "connect", outcome: "not_done" })));
    Object.assign(node.handlers, {
      "lock.acquire": ({ reply }: Request) => reply({ fence: 3, lease_ms: 10_000 }),
      "lock.info": ({ reply }: Request) => reply({ holders: [{ owner: "c.1=ada", fence: 2 }] }),
      "queue.info": ({ reply }: Request) => reply({ visibility_ms: 600_000 }),
      "queue.consume": ({ reply }: Request) => reply({ messages: [DELIVERY] }),
    });
    node.up();
    assert.deepEqual(await waits, [3, "ada", "d1"]);
  });

  it("a fallback runs as soon as the client is unavailable", { timeout: 30_000 }, async (t) => {
    const [node, client] = await single(t, { deadlineMs: 600_000 });
    const codes: string[] = [];
    const options = { ttlMs: 1000, onError: ({ code }: RukunError) => codes.push(code) };
    const waiting = client.cache().getOrFill("k", () => "first", options);
    const plain = client.cache().getOrFill("k", () => "never", { ttlMs: 1000 });
    await node.next("cache.get", 1);
    node.down();
    assert.equal(await waiting, "first");
    assert.equal(await client.cache().getOrFill("k", () => "second", options), "second");
    assert.deepEqual(codes, ["connect", "connect"]);
    node.handlers["cache.get"] = ({ reply }) => reply({ found: true, value: "cached" });
    node.up();
    assert.equal(await plain, "cached");
    assert.equal(await client.cache().getOrFill("k", () => "never", options), "cached");
  });
});

describe("settling", { concurrency: true }, () => {
  /** Runs a worker that gets one job. Resolves with the codes of its errors once it has stopped. */
  async function work(
    node: FakeNode, client: Client, handler: (job: Job) => unknown, options: RunOptions,
  ): Promise<unknown[]> {
    const codes: unknown[] = [];
    node.handlers["queue.extend"] = node.handlers["queue.return"] = ({ reply }) => reply({});
    node.handlers["queue.consume"] = ({ reply }) => reply({ messages: [DELIVERY] });
    await client.queue("q").run((job) => {
      node.handlers["queue.consume"] = undefined;
      return handler(job);
    }, {
      concurrency: 1, visibilityMs: 300, deadlineMs: 20_000, ...options,
      onError: (error) => codes.push((error as RukunError).code),
    });
    return codes;
  }

  it("an ack outlasts an outage and backpressure, and the job is extended", async (t) => {
    const calls: CallReport[] = [];
    const [node, client] = await single(t, { deadlineMs: 100, onCall: (call) => calls.push(call) });
    const stop = new AbortController();
    let ack: Promise<void> | undefined;
    let back: Promise<void> | undefined;
    node.handlers["queue.ack"] = ({ fail }) => fail("full");
    const running = work(node, client, (job) => {
      back = outage(node);
      return ack = job.ack({ publish: { topic: "next", data: 1 } });
    }, { signal: stop.signal });
    await node.next("queue.ack", 1);
    await back;
    await node.next("queue.extend", node.received("queue.extend").length + 1);
    node.handlers["queue.ack"] = ({ reply }) => reply({ ok: true });
    await ack;
    stop.abort();
    assert.deepEqual([await running, node.received("queue.nack")], [[], []]);
    assert.equal(calls.filter(({ operation }) => operation === "queue.ack").length, 1);
  });

  it("a nack is repeated until the delivery is stale", async (t) => {
    const [node, client] = await single(t);
    const stop = new AbortController();
    const running = work(node, client, () => assert.fail("the job fails"), { signal: stop.signal });
    (await node.next("queue.nack", 0)).fail("io", { outcome: "unknown" });
    (await node.next("queue.nack", 1)).fail("stale_delivery");
    await node.next("queue.consume", 1);
    stop.abort();
    assert.deepEqual([await running, node.received("queue.nack").length], [["ERR_ASSERTION"], 2]);
  });

  it("a stopping worker gives up, and releases the job instead of failing it", async (t) => {
    const [node, client] = await single(t, { deadlineMs: 1000 });
    const stop = new AbortController();
    node.handlers["queue.ack"] = ({ fail }) => fail("full");
    const running = work(node, client, (job) => job.ack(), { signal: stop.signal });
    await node.next("queue.ack", 1);
    stop.abort();
    const [code] = await running;
    // On a slow machine, the last attempt can time out before its rejection arrives.
    assert.equal(node.received("queue.return").length, code === "full" ? 1 : 0);
    assert.deepEqual(node.received("queue.nack"), []);
  });
});
