// The connection model: states, leaving a node and changing clusters, against scripted nodes.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { AddressInfo, createServer, Server } from "node:net";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { StateChange } from "../src";
import { ClusterDocument } from "../src/core/document";
import { Succession } from "../src/core/succession";
import { timing } from "../src/core/timing";
import { Topology } from "../src/core/topology";
import { Dialer } from "../src/net/dialer";
import { FakeNode, TestContext, until } from "./fake-node";

Object.assign(timing, { unavailableMs: 100, leaveFirstMs: 50, leaveMaxMs: 200, switchMs: 100 });

const PUT = { key: "k", value: 1 };
const LINEAGE = "0123456789abcdef";

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function serve(...nodes: FakeNode[]): void {
  for (const node of nodes) node.handlers["cache.put"] = ({ reply }) => reply({ node: node.name });
}

describe("connections", { concurrency: true }, () => {
  it("starts while the cluster is down, and reports each state without calls", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    node.down();
    const changes: StateChange[] = [];
    const client = await node.connect(t, { lazy: true, onStateChange: (c) => changes.push(c) });
    assert.equal(client.state, "connecting");
    const steps = [
      () => node.up(),
      () => Object.assign(node, { quorum: false }).disconnect(),
      () => Object.assign(node, { quorum: true }),
      () => client.close(),
    ];
    for (const [index, step] of steps.entries()) {
      await until(() => changes.length > index && (index !== 2 || node.sockets.size > 0));
      await step();
    }
    assert.deepEqual(changes.map(({ state, clusterId }) => `${state} ${clusterId}`), [
      "unavailable undefined", "connected fake", "unavailable fake", "connected fake",
      "closed fake",
    ]);
    assert.deepEqual([changes[1].reason, client.state], ["n1 is serving requests", "closed"]);
  });

  it("leaves a node without a quorum behind a load balancer", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    let backend = n1;
    const address = await listen(t, createServer((socket) => backend.accept(socket)));
    n1.members = n2.members = { n1: address, n2: address };
    const client = await n1.connect(t, { endpoints: address });
    Object.assign(n2, { leader: "n2", term: 2 });
    n1.quorum = false;
    n1.handlers["cache.put"] = ({ fail }) => fail("unavailable");
    serve(backend = n2);
    assert.deepEqual(await client.call("cache.put", PUT), { node: "n2" });
  });

  it("keeps the connection to a node's own address while it has no quorum", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    node.quorum = false;
    const client = await node.connect(t);
    await node.next("cluster.info", 3);
    assert.deepEqual([client.state, node.received("hello").length], ["unavailable", 1]);
  });

  it("uses the leader's connection whatever address led to it", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    n1.members = n2.members = { n1: n2.address, n2: n2.address };
    serve(n1, n2);
    assert.deepEqual(await (await n1.connect(t)).call("cache.put", PUT), { node: "n1" });
    assert.equal(n1.received("cache.put")[0].fields.forward, false);
  });

  it("asks its HTTP endpoint again, and forgets the old address", async (t) => {
    const [[old], [moved]] = [await FakeNode.start(t, 1), await FakeNode.start(t, 1)];
    let node = old;
    const http = createHttpServer((_, response) => response.end(JSON.stringify(node.document())));
    const client = await old.connect(t, { endpoints: `http://${await listen(t, http)}` });
    await until(() => client.state === "connected");
    node = moved;
    old.down();
    await until(() => moved.sockets.size > 0 && client.state === "connected");
    moved.down();
    await until(() => moved.dropped >= 2);
    const { dropped } = old;
    await until(() => moved.dropped >= 5);
    assert.equal(old.dropped, dropped);
  });

  it("dials the next address of a name after the one that it has left", async (t) => {
    const server = createServer((socket) => socket.destroy());
    const address = await listen(t, server);
    const other = createServer((socket) => socket.destroy());
    await once(other.listen((server.address() as AddressInfo).port, "127.0.0.2"), "listening");
    const dialer = new Dialer(undefined, async () => ["127.0.0.1", "127.0.0.2"]);
    t.after(() => dialer.close().then(() => other.close()));
    const dial = (last?: string): Promise<unknown> => dialer.dial(
      address.replace("127.0.0.1", "name"), false, async (socket) => socket.remoteAddress, last);
    assert.deepEqual([await dial(), await dial("127.0.0.1"), await dial("127.0.0.2")],
      ["127.0.0.1", "127.0.0.2", "127.0.0.1"]);
  });

  it("stays with its cluster while a member is connected", async (t) => {
    const [n1, n2] = await FakeNode.start(t, 2);
    const client = await n2.connect(t);
    n1.cluster = "other";
    n1.disconnect();
    serve(n1, n2);
    assert.deepEqual(await client.call("cache.put", PUT), { node: "n2" });
    assert.deepEqual(n1.received("cache.put"), []);
  });

  it("loses its locks and its read position at a switch", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    node.cluster = `${LINEAGE}old`;
    node.handlers["lock.acquire"] = ({ reply }) =>
      reply({ fence: 7, lease_ms: 600_000, position: "a:1=9" });
    node.handlers["lock.renew"] = ({ reply }) => reply({ lease_ms: 600_000 });
    node.handlers["cache.get"] = ({ fields, reply }) => reply({ value: fields.position ?? "none" });
    const switches: StateChange[] = [];
    const client = await node.connect(t, {
      sessionTtlMs: 600_000, onStateChange: (change) => change.isSwitch && switches.push(change),
    });
    const locks = [await client.lock("a"), await client.lock("b", { leaseMs: 600_000 })];
    const releasing =
      assert.rejects((await client.lock("c")).release(), { code: "session_expired" });
    await node.next("lock.release");
    Object.assign(node, { cluster: `${LINEAGE}new`, restoredAt: 5 }).disconnect();
    await until(() => switches.length > 0);
    assert.equal(switches[0].clusterId, node.cluster);
    assert.match(switches[0].reason, /was restored from a backup/);
    assert.deepEqual(locks.map(({ state }) => state), ["lost", "lost"]);
    assert.equal((await client.call("cache.get", { key: "k" })).value, "none");
    await releasing;
    await client.lock("a");
    assert.equal(node.received("lock.acquire")[3].fields.session, "s2");
  });

  it("lets the process exit while attempts to connect are slow", async () => {
    // Like a TCP handshake, these lookups keep the process alive. Their ends never coincide.
    const program = `
      require("node:dns/promises").lookup = (host) => new Promise((_, reject) =>
        setTimeout(reject, host === "a.invalid" ? 700 : 1100, { code: "ETIMEOUT" }));
      const { connect } = require(${JSON.stringify(require.resolve("../src"))});
      let attempts = 0;
      connect({ endpoints: "a.invalid:1,b.invalid:1", lazy: true, tokenProvider: () => {
        attempts++;
        return "app.secret";
      } });
      process.on("exit", () => console.log(attempts));`;
    const { stdout } = await promisify(execFile)(process.execPath, ["-e", program],
      { env: {}, timeout: 30_000 });
    assert.equal(stdout, "1\n");
  });
});

it("follows only a restore or a replacement of a silent cluster, and never returns", () => {
  const document = (cluster: string, hosts: string, restoredAt?: number): ClusterDocument => ({
    cluster, restoredAt, membersVersion: 1, groups: [], slots: [],
    members: [...hosts].map((rpc, index) => ({ name: `n${index}`, rpc })),
  });
  const original = document(`${LINEAGE}0`, "abc", 5);
  const own = new Topology();
  own.merge(original);
  const cases: [string, ClusterDocument, string, boolean][] = [
    ["a later restore", document(`${LINEAGE}1`, "x", 5), "", true],
    ["an earlier restore", document(`${LINEAGE}1`, "x", 4), "a", false],
    ["the source of the restore", document(`${LINEAGE}1`, "x"), "a", false],
    ["a restore of another cluster", document("other", "x", 9), "a", false],
    ["an empty node at every endpoint", document("other", "a"), "ab", false],
    ["all old addresses", document("other", "cbad"), "", true],
    ["new addresses at every endpoint", document("other", "xyz"), "ab", true],
    ["new addresses at one endpoint", document("other", "xyz"), "a", false],
  ];
  for (const [name, other, endpoints, isFollowed] of cases) {
    const succession = new Succession(["a", "b"]);
    succession.contactAt = 0;
    for (const endpoint of endpoints) succession.onResponder(endpoint, other);
    assert.equal(succession.follow(own, other, timing.switchMs - 1), undefined, name);
    assert.equal(succession.follow(own, other, timing.switchMs) !== undefined, isFollowed, name);
  }
  const succession = new Succession(["a"]);
  const replacement = document("other", "abc");
  assert.match(succession.follow(own, replacement, 0) ?? "", /has replaced/);
  own.merge(replacement);
  assert.equal(succession.follow(own, original, Infinity), undefined);
});

it("leaves only a small first cluster for a larger one", () => {
  const document = (cluster: string, hosts: string): ClusterDocument => ({
    cluster, restoredAt: undefined, membersVersion: 1, groups: [], slots: [],
    members: [...hosts].map((rpc) => ({ name: rpc, rpc })),
  });
  const own = new Topology();
  own.merge(document("first", "a"));
  const [small, shrunk] = [new Succession([..."abc"]), new Succession([..."abc"])];
  shrunk.onMembers(3);
  for (const succession of [small, shrunk]) succession.onMembers(1);
  assert.equal(shrunk.preferLarger(own, document("larger", "bc")), undefined);
  assert.equal(small.preferLarger(own, document("equal", "b")), undefined);
  assert.match(small.preferLarger(own, document("larger", "bc")) ?? "", /has more nodes than/);
  assert.equal(small.preferLarger(own, document("largest", "xyz")), undefined);
});
