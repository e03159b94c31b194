// Safe time, loss detection and cleanup of locks, against a scripted node.

import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { describe, it } from "node:test";
import { Client, ConnectOptions } from "../src";
import { block, FakeNode, TestContext, until } from "./fake-node";
import { RACES_TIMER } from "./timers";

async function granting(t: TestContext, options?: ConnectOptions): Promise<[FakeNode, Client]> {
  const [node] = await FakeNode.start(t, 1);
  node.handlers["lock.acquire"] = node.handlers["lock.renew"] = ({ fields, reply }) =>
    reply({ fence: 7, lease_ms: fields.lease_ms ?? 10_000 });
  node.handlers["lock.release"] = ({ reply }) => reply({ released: true });
  return [node, await node.connect(t, options)];
}

describe("locks", { concurrency: true }, () => {
  it("releases a grant that an aborted acquire never saw", async (t) => {
    const [node, client] = await granting(t);
    node.handlers["lock.acquire"] = undefined;
    const controller = new AbortController();
    const acquiring = client.lock("a", { signal: controller.signal });
    const { fields: { seq, owner } } = await node.next("lock.acquire");
    controller.abort();
    await assert.rejects(acquiring, { name: "AbortError", outcome: "unknown" });

    const cancel = await node.next("lock.cancel");
    assert.equal(cancel.fields.seq, seq);
    node.handlers["cache.put"] = ({ fields, reply }) => reply({ version: fields.first_unanswered });
    assert.equal((await client.call("cache.put", { key: "k", value: 1 })).version, seq);
    cancel.reply({ granted: true, fence: 9 });
    const { fields } = await node.next("lock.release");
    assert.deepEqual([fields.resource, fields.owner, fields.fence], ["a", owner, 9]);
  });

  it("keeps the grant of another hold when a repeated acquire is aborted", async (t) => {
    const [node, client] = await granting(t);
    const first = await client.lock("a", { owner: "me" });
    node.handlers["lock.acquire"] = undefined;
    node.handlers["lock.cancel"] = ({ reply }) => reply({ granted: true, fence: first.fence });
    await assert.rejects(client.lock("a", { owner: "me", waitMs: 0, deadlineMs: 10 }),
      { code: "unknown_outcome" });
    await node.next("lock.cancel");
    // Two round trips, so that a release in response to the cancellation would have arrived.
    await client.cluster();
    await client.cluster();
    assert.equal(node.received("lock.release").length, 0);
  });

  it("requests nothing if it is aborted while the session opens", async (t) => {
    const [node, client] = await granting(t);
    node.handlers["session.open"] = undefined;
    const controller = new AbortController();
    const acquiring = client.lock("a", { signal: controller.signal });
    const opening = await node.next("session.open");
    controller.abort();
    await assert.rejects(acquiring, { code: "cancelled", outcome: "not_done" });
    const closed = client.close();
    opening.reply({ session: "late", ttl_ms: 10_000 });
    await closed;
    assert.equal((await node.next("session.close")).fields.session, "late");
    assert.deepEqual(node.received("lock.acquire"), []);
  });

  it("renews a lease after a wait, and releases it if that is aborted", async (t) => {
    const [node, client] = await granting(t);
    node.handlers["lock.acquire"] = ({ reply }) =>
      setTimeout(reply, 120, { fence: 7, lease_ms: 2000 });
    node.handlers["lock.renew"] = undefined;
    const controller = new AbortController();
    const acquiring = client.lock("a", { leaseMs: 2000, signal: controller.signal });
    await node.next("lock.renew");
    controller.abort();
    await assert.rejects(acquiring, { code: "cancelled", outcome: "unknown" });
    assert.equal((await node.next("lock.release")).fields.fence, 7);
  });

  it("continues a release after its caller has left", async (t) => {
    const [node, client] = await granting(t);
    const lock = await client.lock("a");
    node.handlers["lock.release"] = undefined;
    await assert.rejects(lock.release({ signal: AbortSignal.abort() }), { outcome: "unknown" });
    const first = await node.next("lock.release");
    first.socket.destroy();
    const second = await node.next("lock.release", 1);
    assert.equal(second.fields.seq, first.fields.seq);
    second.reply({ released: true });
    assert.deepEqual([lock.state, lock.signal.aborted], ["released", false]);
  });

  it("counts only the shorter lease while a request for it may be applied", async (t) => {
    const [node, client] = await granting(t);
    const lock = await client.lock("a", { leaseMs: 600_000 });
    node.handlers["lock.renew"] = undefined;
    const shorter = client.call("lock.renew",
      { resource: "a", owner: lock.owner, lease_ms: 60_000 });
    assert.ok(lock.leftMs <= 54_000);
    const longer = lock.extend(900_000);
    (await node.next("lock.renew", 1)).reply({ lease_ms: 900_000 });
    await longer;
    assert.ok(lock.leftMs <= 54_000);
    (await node.next("lock.renew", 0)).reply({ lease_ms: 60_000 });
    await shorter;
    const again = lock.extend(900_000);
    (await node.next("lock.renew", 2)).reply({ lease_ms: 900_000 });
    await again;
    assert.ok(lock.leftMs > 700_000);
  });

  it("notices a loss that is reported before the grant", async (t) => {
    const [node, client] = await granting(t);
    node.handlers["lock.acquire"] = ({ fields, reply }) => {
      node.emit({ kind: "lock.lost", fence: 7, ...fields });
      reply({ fence: 7, lease_ms: 10_000 });
    };
    await assert.rejects(client.withLock("a", () => assert.fail("ran without the lock")),
      { code: "lost", outcome: "not_done", message: /the cluster revoked it/ });
  });

  it("keeps a lock whose fencing token an earlier cluster gave to a lost one", async (t) => {
    const [node, client] = await granting(t);
    node.emit({ kind: "lock.lost", fence: 7, resource: "a", owner: "earlier" });
    await client.cluster();
    assert.notEqual((await client.lock("a")).state, "lost");
  });

  it("resumes the event stream, and checks its locks after a gap", async (t) => {
    const [node, client] = await granting(t, { sessionTtlMs: 3_600_000 });
    const { signal } = await client.lock("a");
    node.handlers["lock.check"] = ({ reply }) => reply({ held: false });
    node.handlers.events = undefined;
    node.emit({ kind: "lock.lost", fence: 3, position: "a:0=5", ordinal: 2 });
    await client.cluster();
    node.disconnect();
    await client.cluster();
    const { fields, reply } = await node.next("events", 1);
    assert.deepEqual([fields.session, fields.position, fields.ordinal], ["s1", "a:0=5", 2]);
    assert.equal(signal.aborted, false);
    reply({ gap: true, fence: 7 });
    await until(() => signal.aborted);
  });

  it("loses the locks of an ended session, and opens a new one", async (t) => {
    const [node, client] = await granting(t);
    const { signal } = await client.lock("a");
    node.emit({ kind: "session.ended", session: "s1" });
    await until(() => signal.aborted);
    assert.equal((await client.lock("a")).state, "safe");
    assert.equal(node.received("lock.acquire")[1].fields.session, "s2");
  });

  it("keeps the leadership after a transfer only if nothing was done", async (t) => {
    const [node, client] = await granting(t);
    const leadership = await client.election("e").campaign("me");
    node.handlers["lock.info"] = ({ reply }) => reply({ waiters: [{ owner: "c1.1=you" }] });
    const states: string[] = [];
    for (const outcome of ["not_done", "unknown"]) {
      node.handlers["lock.release"] = ({ fields, fail }) => {
        if (fields.to) states.push(leadership.state);
        fail("not_found", { outcome });
      };
      await assert.rejects(leadership.resign({ to: "you" }), { outcome });
      states.push(leadership.state);
    }
    assert.deepEqual(states, ["released", "safe", "released", "lost"]);
    assert.equal(leadership.signal.aborted, true);
    assert.equal((await node.next("lock.release", 2)).fields.to, undefined);
  });

  it("loses the locks that a keepalive leaves out", RACES_TIMER, async (t) => {
    const [node, client] = await granting(t, { sessionTtlMs: 3000 });
    const locks = [];
    for (const fence of [7, 8, 10]) {
      node.handlers["lock.acquire"] = ({ reply }) => reply({ fence, lease_ms: 10_000 });
      locks.push(await client.lock(`lock ${fence}`));
    }
    node.handlers["session.keepalive"] = ({ reply }) =>
      reply({ ok: true, last_fence: 9, locks: [{ fence: 7 }] });
    const signals = locks.map(({ signal }) => signal);
    await until(() => signals[1].aborted);
    assert.match(signals[1].reason.message, /the cluster revoked it/);
    assert.deepEqual(signals.map(({ aborted }) => aborted), [false, true, false]);
  });

  it("aborts the signals of a lease and a session by its own clock", RACES_TIMER, async (t) => {
    const [node, client] = await granting(t, { sessionTtlMs: 1000 });
    const signals = [(await client.lock("a", { leaseMs: 300 })).signal];
    signals.push((await client.lock("b")).signal);
    node.handlers["session.keepalive"] = undefined;
    await until(() => signals.every(({ aborted }) => aborted));
    assert.match(signals[1].reason.message, /lock b with fence 7 is lost: its lease expired/);
    await node.next("session.close");
  });
});

it("a lock is lost right after a pause, before any timer has run", RACES_TIMER, async (t) => {
  const [, client] = await granting(t, { sessionTtlMs: 1000 });
  const leased = await client.lock("b", { leaseMs: 900 });
  const limited = await client.lock("c", { leaseMs: 60_000, maxHoldMs: 700 });
  await assert.rejects(client.withLock("a", (lock) => {
    block(810);
    assert.deepEqual([lock.signal.aborted, leased.state, limited.leftMs], [true, "lost", 0]);
  }), { code: "lost" });
  assert.throws(() => limited.check(), /maxHoldMs elapsed/);
});

it("a grant is rejected if an earlier caller blocks the event loop past its limit", async (t) => {
  const [node, client] = await granting(t);
  node.handlers["lock.acquire"] = undefined;
  const first = client.lock("a", { leaseMs: 60_000 }).then(() => block(1000));
  const second = assert.rejects(client.lock("b", { leaseMs: 60_000, maxHoldMs: 900 }), { code: "lost" });
  const requests = [await node.next("lock.acquire", 0), await node.next("lock.acquire", 1)];
  for (const { reply } of requests) reply({ fence: 7, lease_ms: 60_000 });
  await Promise.all([first, second]);
});

it("an endless wait continues after a request times out or outlasts its deadline", async (t) => {
  const [node, client] = await granting(t);
  node.handlers["lock.acquire"] = undefined;
  node.handlers["lock.cancel"] = ({ reply }) => reply({ cancelled: true });
  const acquiring = client.lock("a", { leaseMs: 60_000 });
  (await node.next("lock.acquire", 0)).fail("wait_timeout");
  const second = await node.next("lock.acquire", 1);
  // The clock must not go back, so this is the last test of the file.
  const realNow = performance.now.bind(performance);
  Object.defineProperty(performance, "now", { value: () => realNow() + 700_000 });
  (await node.next("lock.acquire", 2)).reply({ fence: 8, lease_ms: 60_000 });
  assert.equal((await acquiring).fence, 8);
  assert.equal(node.received("lock.cancel")[0].fields.seq, second.fields.seq);
});
