// Retries, outcomes and connections, against scripted nodes.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { Client, connect, isRukunError } from "../src";
import type { Core } from "../src/core/core";
import { Dialer, DialError } from "../src/net/dialer";
import { block, FakeNode, TestContext, until } from "./fake-node";

const PUT = { key: "k", value: 1 };

async function single(t: TestContext): Promise<[FakeNode, Client]> {
  const [node] = await FakeNode.start(t, 1);
  return [node, await node.connect(t)];
}

describe("calls", { concurrency: true }, () => {
  it("retries under one request ID, with the fields as they were at the call", async (t) => {
    const [node, client] = await single(t);
    const fields = { key: "k", value: [1] };
    const put = client.call("cache.put", fields);
    fields.value.push(2);
    (await node.next("cache.put", 0)).socket.destroy();
    (await node.next("cache.put", 1)).fail("unavailable");
    (await node.next("cache.put", 2)).reply({ ok: true, position: "ab:1=9" });
    await put;
    assert.deepEqual(node.received("cache.put").map(({ fields }) => [fields.seq, fields.value]),
      [[1, [1]], [1, [1]], [1, [1]]]);
    node.handlers["cache.get"] = ({ fields, reply }) => reply({ value: fields.position });
    assert.equal((await client.call("cache.get", { key: "k" })).value, "ab:1=9");
  });

  it("reports the lowest open request number", async (t) => {
    const [node, client] = await single(t);
    const slow = client.call("cache.delete", { key: "k" });
    node.handlers["cache.put"] = ({ fields, reply }) => reply({ version: fields.first_unanswered });
    assert.equal((await client.call("cache.put", PUT)).version, 1);
    (await node.next("cache.delete")).reply({});
    await slow;
    assert.equal((await client.call("cache.put", PUT)).version, 3);
  });

  it("reports an unknown outcome unless the rejection covers the lost attempt", async (t) => {
    const [node, client] = await single(t);
    for (const [code, outcome] of [["forbidden", "unknown"], ["version_mismatch", "not_done"]]) {
      node.handlers["cache.put"] = ({ socket }) => {
        node.handlers["cache.put"] = ({ fail }) => fail(code, { version: 4 });
        socket.destroy();
      };
      await assert.rejects(client.call("cache.put", PUT),
        { code, outcome, version: 4, node: "n1" });
    }
  });

  it("tells a timed-out write from a timed-out read", async (t) => {
    const [node, client] = await single(t);
    await assert.rejects(client.call("cache.put", PUT, { deadlineMs: 20 }),
      { code: "unknown_outcome", outcome: "unknown", retryable: true });
    await assert.rejects(client.call("cache.get", { key: "k" }, { deadlineMs: 20 }),
      { code: "unavailable", outcome: "not_done" });
    await until(() => node.notifications.filter(({ method }) => method === "cancel").length === 2);
  });

  it("retries a busy write and a broken wait as new requests", async (t) => {
    const [node, client] = await single(t);
    const consume = client.call("queue.consume", { topic: "t", wait_ms: 60_000 });
    (await node.next("queue.consume", 0)).fail("busy");
    (await node.next("queue.consume", 1)).socket.destroy();
    (await node.next("queue.consume", 2)).fail("cancelled");
    (await node.next("queue.consume", 3)).reply({});
    await consume;
    assert.deepEqual(node.received("queue.consume").map(({ fields }) => fields.seq), [1, 2, 2, 3]);
    assert.ok(Number(node.received("queue.consume")[3].fields.wait_ms) < 60_000);
  });

  it("follows a redirect", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    const client = await n1.connect(t);
    n1.handlers["cache.put"] = ({ fail }) => {
      for (const node of [n1, n2]) Object.assign(node, { leader: "n2", term: 2 });
      fail("not_leader", { leader: n2.address });
    };
    n2.handlers["cache.put"] = ({ reply }) => reply({ ok: true });
    await client.call("cache.put", PUT);
    assert.equal(n2.received("cache.put")[0].fields.forward, false);
  });

  it("leaves a partitioned node that still reports itself as the leader", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    const client = await n1.connect(t);
    Object.assign(n2, { leader: "n2", term: 2 });
    n1.handlers["cache.put"] = ({ fail }) => fail("unavailable");
    n2.handlers["cache.put"] = ({ reply }) => reply({ ok: true });
    assert.deepEqual(await client.call("cache.put", PUT), { ok: true });
  });

  it("lets its endpoint forward if the advertised address is unusable", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    n1.handlers.hello = ({ socket }) => socket.destroy();
    n2.handlers["cache.put"] = ({ reply }) => reply({ ok: true });
    await (await n2.connect(t)).call("cache.put", PUT);
    assert.equal(n2.received("cache.put")[0].fields.forward, undefined);
  });

  it("allows forwarding if the leader's address leads to another node", async (t) => {
    const [, n2] = await FakeNode.start(t, 2);
    n2.members = { n1: n2.address, n2: n2.address };
    n2.handlers["cache.put"] = ({ reply }) => reply({ ok: true });
    await (await n2.connect(t)).call("cache.put", PUT);
    assert.equal(n2.received("cache.put")[0].fields.forward, undefined);
  });

  it("keeps the token out of logs", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const client = await node.connect(t, { token: "app.hidden" });
    node.handlers["lock.acquire"] = ({ reply }) => reply({ fence: 1, lease_ms: 10_000 });
    const objects = [client, client.queue("q"), client.election("e"), await client.lock("a")];
    assert.equal(node.received("hello")[0].fields.token, "app.hidden");
    assert.doesNotMatch(inspect(objects, { depth: null }) + JSON.stringify(objects), /hidden/);
  });

  it("leaves a frozen node, even if each call gives up before a ping is due", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    const client = await n1.connect(t);
    n1.isFrozen = true;
    Object.assign(n2, { leader: "n2", term: 2 });
    n2.handlers["cache.get"] = ({ reply }) => reply({ found: true });
    for (let i = 0; i < 100 && n2.received("cache.get").length === 0; i++) {
      await client.call("cache.get", { key: "k" }, { deadlineMs: 150 }).catch(isRukunError);
    }
    assert.notEqual(n2.received("cache.get").length, 0);
  });

  it("sends large requests and many long polls on other connections", async (t) => {
    const [node, client] = await single(t);
    const calls = Array.from({ length: 130 },
      () => client.call("queue.consume", { topic: "t", wait_ms: 60_000 }));
    calls.push(client.call("queue.publish", { topic: "t", data: new Uint8Array(70_000) }));
    const requests = [await node.next("queue.consume", 0), await node.next("queue.consume", 129),
      await node.next("queue.publish")];
    assert.equal(new Set(requests.map(({ socket }) => socket)).size, 3);
    const results = Promise.allSettled(calls);
    await client.close();
    assert.ok((await results).every((result) => result.status === "rejected" &&
      isRukunError(result.reason, "closed") && result.reason.outcome === "unknown"));
    await until(() => node.sockets.size === 0);
  });

  it("rejects what the node would close the connection for", async (t) => {
    const [node, client] = await single(t);
    await assert.rejects(client.call("cache.put", { key: "k", value: new Uint8Array(1 << 20) }),
      { code: "too_large", outcome: "not_done", message: /n1 accepts at most 1048576/ });
    await assert.rejects(
      client.call("cache.put", { key: "k", value: JSON.parse("[".repeat(63) + "]".repeat(63)) }),
      { code: "invalid", message: /nested too deeply/ });
    await assert.rejects(client.call("constructor" as "cache.put", PUT), { code: "not_found" });
    await assert.rejects(client.call("cache.put", { ...PUT, seq: 1 } as never), { field: "seq" });
    await assert.rejects(client.call("cache.put", { key: "k", value: NaN }), { code: "invalid" });
    await assert.rejects(client.call("cache.put", "k" as never), { field: "fields" });
    assert.deepEqual(node.received("cache.put"), []);
  });

  it("fails only the call whose response is too large", async (t) => {
    const [node, client] = await single(t);
    const [get, put] = [client.call("cache.get", { key: "k" }), client.call("cache.put", PUT)];
    await node.next("cache.put");
    const { socket, id } = await node.next("cache.get");
    socket.write(Uint8Array.of(0x94, 1, 0xcd, 0, id, 0xc0, 0xc6, 0x7f, 0, 0, 0));
    await assert.rejects(get, { code: "too_large" });
    (await node.next("cache.put", 1)).reply({});
    await put;
  });

  it("reconnects after a malformed response", async (t) => {
    const [node, client] = await single(t);
    const get = client.call("cache.get", { key: "k" });
    const garbage = [[0xc1], [0x07], [0x90], [0x94, 1, 11, 5, 0xc0], [0x94, 1, 11, 0xc0, 0xc0]];
    for (const [index, bytes] of garbage.entries()) {
      (await node.next("cache.get", index)).socket.write(Uint8Array.from(bytes));
    }
    (await node.next("cache.get", garbage.length)).reply({ found: false });
    assert.deepEqual(await get, { found: false });
  });

  it("passes a response that crosses the cancellation to undo", async (t) => {
    const [node, client] = await single(t);
    const { core } = client as unknown as { core: Core };
    const controller = new AbortController();
    const undone: unknown[] = [];
    const consume = core.request("queue.consume", { topic: "t" },
      { signal: controller.signal, undo: (response) => undone.push(response) });
    (await node.next("queue.consume")).reply({ id: "d1" });
    controller.abort();
    await assert.rejects(consume, { name: "AbortError", code: "cancelled", outcome: "unknown" });
    await client.close();
    assert.deepEqual(undone, [{ id: "d1" }]);
  });

  it("sends nothing under an aborted signal, and leaves no listener on a live one", async (t) => {
    const [node, client] = await single(t);
    await assert.rejects(client.call("cache.delete", { key: "k" }, { signal: AbortSignal.abort() }),
      { code: "cancelled", outcome: "not_done" });
    const { signal } = new AbortController();
    node.handlers["cache.put"] = ({ reply }) => reply({});
    await Promise.all(
      Array.from({ length: 2000 }, () => client.call("cache.put", PUT, { signal })));
    assert.equal(getEventListeners(signal, "abort").length, 0);
    assert.deepEqual(node.received("cache.delete"), []);
  });

  it("fails calls when the node stops accepting the token", async (t) => {
    const [node, client] = await single(t);
    node.handlers.hello = ({ fail }) => fail("unauthorized", { detail: "token revoked" });
    node.disconnect();
    await assert.rejects(client.call("cache.get", { key: "k" }),
      { code: "unauthorized", message: /token revoked; set RUKUN_TOKEN/ });
  });

  it("closes its sockets when connecting is aborted or times out", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const endpoints = `tcp://${node.address}`;
    node.isFrozen = true;
    const controller = new AbortController();
    const connecting = connect({ endpoints, signal: controller.signal });
    await node.next("hello");
    controller.abort();
    await assert.rejects(connecting, { name: "AbortError" });
    await assert.rejects(connect({ endpoints, deadlineMs: 30 }),
      { code: "connect", message: /cannot connect within 30 ms: 127.0.0.1:\d+: no response/ });
    await until(() => node.sockets.size === 0);
  });

  it("tries every address of a name", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const dialer = new Dialer(undefined, async () => ["127.0.0.1", "127.0.0.1"]);
    t.after(() => dialer.close());
    let attempts = 0;
    const result = await dialer.dial(node.address.replace("127.0.0.1", "name"), true, async () => {
      if (++attempts === 1) throw new DialError("unreachable", "not bootstrapped");
      return attempts;
    });
    assert.equal(result, 2);
  });
});

it("a blocked event loop does not make the node look frozen", async (t) => {
  const [node, client] = await single(t);
  node.handlers["lock.info"] = ({ reply }) => {
    reply({});
    node.received("cache.get")[0].reply({ found: true });
    block(1300);
  };
  assert.deepEqual(await client.call("cache.get", { key: "k" }), { found: true });
  assert.equal(node.received("hello").length, 1);
});
