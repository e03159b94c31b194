// Trouble, empty nodes, late tokens and waits that outlast them, against scripted nodes.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Client, ConnectOptions, StateChange } from "../src";
import { timing } from "../src/core/timing";
import { FakeNode, Fields, TestContext, until } from "./fake-node";
import { RACES_TIMER } from "./timers";

Object.assign(timing, { unavailableMs: 100, switchMs: 1000, refreshMs: 100 });

const PUT = { key: "k", value: 1 };
const DELIVERY = { id: "d1", message_id: "m1", message: 1, attempt: 1 };
const UNCHANGED_TOKEN = { token: undefined, tokenProvider: () => "old" };

async function watch(
  t: TestContext, node: FakeNode, options?: ConnectOptions,
): Promise<[Client, StateChange[]]> {
  const changes: StateChange[] = [];
  const client = await node.connect(t,
    { lazy: true, onStateChange: (change) => changes.push(change), ...options });
  await until(() => changes.some(({ state }) => state === "connected"));
  changes.length = 0;
  return [client, changes];
}

/** Makes a node reject the token for the next two requests of a method. */
function rejectTwice(node: FakeNode, method: string, result: Fields): void {
  let count = 0;
  node.handlers[method] = ({ fail, reply }) => count++ < 2 ? fail("unauthorized") : reply(result);
}

/** Returns an empty node, a node of a larger cluster that is down, and the endpoints of both. */
async function emptyAndReal(t: TestContext): Promise<[FakeNode, FakeNode, string[]]> {
  const [empty, real] = await FakeNode.start(t, 2);
  Object.assign(empty, { cluster: "empty", members: { n1: empty.address } });
  real.down();
  return [empty, real, [empty.address, real.address]];
}

describe("trouble and switches", { concurrency: true }, () => {
  for (const [method, fields] of [
    ["cache.get", { key: "k" }], ["limit.take", { name: "l", rate: 1 }],
  ] as const) {
    it(`a response to ${method} does not end trouble`, async (t) => {
      const [node] = await FakeNode.start(t, 1);
      node.quorum = false;
      node.handlers[method] = node.handlers["cache.put"] = ({ reply }) => reply({});
      const client = await node.connect(t);
      await until(() => client.state === "unavailable");
      await client.call(method, fields);
      assert.equal(client.state, "unavailable");
      await client.call("cache.put", PUT);
      assert.equal(client.state, "connected");
    });
  }

  it("a client leaves an empty node for a larger cluster", async (t) => {
    const [empty, real, endpoints] = await emptyAndReal(t);
    empty.handlers["lock.acquire"] = ({ reply }) => reply({ fence: 1, lease_ms: 600_000 });
    const [client, changes] = await watch(t, empty, { endpoints, sessionTtlMs: 600_000 });
    const lock = await client.lock("a");
    const { dropped } = real;
    await until(() => real.dropped >= dropped + 2);
    assert.equal(changes.length, 0);
    real.up();
    await until(() => changes.length > 0);
    assert.deepEqual([changes[0].state, changes[0].clusterId, changes[0].isSwitch, lock.state],
      ["connected", "fake", true, "lost"]);
  });

  it("checking the other endpoints lets the process exit", async (t) => {
    const [, real, endpoints] = await emptyAndReal(t);
    const program = `
      require(${JSON.stringify(require.resolve("../src/core/timing"))}).timing.refreshMs = 100;
      require(${JSON.stringify(require.resolve("../src"))})
        .connect({ endpoints: ${JSON.stringify(endpoints)} }).then(() => setTimeout(() => {}, 2000));`;
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ["-e", program],
      { env: {}, timeout: 30_000 });
    assert.deepEqual([stdout, stderr, real.dropped > 3], ["", "", true]);
  });

  it("a switch is reported once the new cluster serves", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [client, changes] = await watch(t, node);
    Object.assign(node, { cluster: "new", quorum: false }).disconnect();
    await node.next("cluster.info", node.received("cluster.info").length + 1);
    node.quorum = true;
    await until(() => client.state === "connected" && changes.length >= 2);
    assert.deepEqual(changes.map(({ state, clusterId, isSwitch }) => [state, clusterId, isSwitch]),
      [["unavailable", "fake", false], ["connected", "new", true]]);
  });
});

describe("a late token", { concurrency: true }, () => {
  it("does not end waits", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [client] = await watch(t, node, UNCHANGED_TOKEN);
    rejectTwice(node, "session.open", { session: "s", ttl_ms: 600_000 });
    rejectTwice(node, "lock.acquire", { fence: 3, lease_ms: 600_000 });
    rejectTwice(node, "lock.info", { holders: [{ owner: "c.1=ada", fence: 2 }] });
    rejectTwice(node, "queue.consume", { messages: [DELIVERY] });
    rejectTwice(node, "limit.take", { allowed: true });
    const began = performance.now();
    assert.deepEqual(await Promise.all([
      client.lock("a", { waitMs: 60_000 }).then(({ fence }) => fence),
      client.election("e").observe().next().then(({ value }) => value?.value),
      client.queue("q").take({ waitMs: 60_000 }).then(() => "taken"),
      client.limiter("l", { rate: 1 }).acquire().then(({ allowed }) => allowed),
    ]), [3, "ada", "taken", true]);
    assert.ok(performance.now() - began > 600, "the client pauses between attempts");
  });

  it("does not end a wait while the node rejects each hello", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    let token = "old";
    const [client] = await watch(t, node, { token: undefined, tokenProvider: () => token });
    const { hello } = node.handlers;
    node.handlers.hello = (request) =>
      request.fields.token === "new" ? hello?.(request) : request.fail("unauthorized");
    const campaign = client.election("e").campaign("me");
    await node.next("lock.acquire");
    node.handlers["lock.cancel"] = ({ reply }) => reply({ granted: false });
    node.handlers["lock.acquire"] = ({ reply }) => reply({ fence: 3, lease_ms: 10_000 });
    node.disconnect();
    for (let i = 0; i < 3; i++) {
      await assert.rejects(client.call("cache.get", { key: "k" }), { code: "unauthorized" });
    }
    token = "new";
    assert.equal((await campaign).fence, 3);
  });

  it("ends other calls, and the waits of other clients", { timeout: 20_000 }, async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [[fixed], [client]] = [await watch(t, node), await watch(t, node, UNCHANGED_TOKEN)];
    node.handlers["lock.acquire"] = node.handlers.hello = ({ fail }) => fail("unauthorized");
    const unconnected = await node.connect(t, { ...UNCHANGED_TOKEN, lazy: true });
    await Promise.all([
      fixed.lock("a"), unconnected.lock("a"),
      client.lock("a", { waitMs: 0 }), client.lock("b", { waitMs: 300 }),
    ].map((call) => assert.rejects(call, { code: "unauthorized" })));
  });

  for (const method of ["queue.ack", "queue.nack"]) {
    it(`does not end a worker or its ${method}`, async (t) => {
      const [node] = await FakeNode.start(t, 1);
      const [client] = await watch(t, node, UNCHANGED_TOKEN);
      const stop = new AbortController();
      rejectTwice(node, "queue.consume", { messages: [DELIVERY] });
      rejectTwice(node, method, { ok: true });
      await Promise.all([
        client.queue("q").run(() => {
          node.handlers["queue.consume"] = undefined;
          assert.equal(method, "queue.ack");
        }, { concurrency: 1, visibilityMs: 600_000, signal: stop.signal, onError: () => undefined }),
        node.next(method, 2).finally(() => stop.abort()),
      ]);
    });
  }

  it("does not end a release", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [client] = await watch(t, node, { ...UNCHANGED_TOKEN, sessionTtlMs: 600_000 });
    node.handlers["lock.acquire"] = ({ reply }) => reply({ fence: 3, lease_ms: 600_000 });
    rejectTwice(node, "lock.release", {});
    await assert.rejects((await client.lock("a")).release(), { code: "unauthorized" });
    await node.next("lock.release", 2);
  });
});

describe("waits", { concurrency: true }, () => {
  it("a limiter's wait outlasts an outage", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [client] = await watch(t, node, { deadlineMs: 100 });
    const limiter = client.limiter("l", { rate: 1 });
    node.handlers["limit.take"] = ({ reply }) => reply({ allowed: true });
    node.down();
    const began = performance.now();
    const [{ allowed }] = await Promise.all([
      limiter.acquire(), assert.rejects(limiter.acquire({ waitMs: 600 })).then(() => node.up()),
    ]);
    assert.deepEqual([allowed, performance.now() - began > 500], [true, true]);
  });

  it("a waiter keeps waiting for a slow fill", RACES_TIMER, async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const [client] = await watch(t, node);
    const value = client.cache().getOrFill("k", () => "own", { ttlMs: 1000, waitMs: 10_000 });
    (await node.next("cache.get", 0)).reply({ found: false });
    const waiting = await node.next("cache.get", 1);
    await sleep(5100); // More than half of the wait.
    node.handlers["cache.get"] = ({ reply }) => reply({ found: true, value: "other" });
    waiting.reply({ found: false });
    assert.equal(await value, "other");
  });
});

it("one refresh finds a larger cluster at an endpoint that had stalled", RACES_TIMER, async (t) => {
  timing.refreshMs = 4000;
  const [empty, real, endpoints] = await emptyAndReal(t);
  Object.assign(real, { isFrozen: true }).up();
  const [, changes] = await watch(t, empty, { endpoints });
  const joined = performance.now();
  await sleep(1500); // The first attempt ends, and the client suspects an HTTP port.
  real.isFrozen = false;
  await until(() => changes.length > 0);
  assert.deepEqual([changes[0].isSwitch, performance.now() - joined < 7500], [true, true]);
});
