import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../src";
import { Positions } from "../src/core/positions";
import { slotOfId, slotOfTopic, slotsOf } from "../src/core/slots";
import { Topology } from "../src/core/topology";
import { xxh3 } from "../src/core/xxh3";
import { startNode } from "../src/testing";

test("the slot of a topic is the one that a node puts into its message IDs", async (t) => {
  const node = await startNode();
  const client = await connect({ endpoints: node.endpoint });
  t.after(() => client.close().then(() => node.close()));
  const topics = ["a{tag}b", "{}x", "a{b", "}a{b}c}", "grüße/日本語"];
  for (let size = 1; size <= 500; size += size < 260 ? 1 : 13) {
    topics.push(`${size}-the-quick-brown-fox-`.repeat(30).slice(0, size));
  }
  await Promise.all(topics.map(async (topic) => {
    const { id } = await client.call("queue.publish", { topic, data: 1 });
    assert.equal(slotOfTopic(topic), slotOfId(id ?? ""), topic);
  }));
  assert.equal(slotOfTopic("mail/dead/dead"), slotOfTopic("mail"));
});

test("XXH3 matches libxxhash at the sizes that no topic has", () => {
  const expected: [number, bigint][] = [
    [0, 0x2d06800538d394c2n], [1024, 0xf7158a3b78202e84n],
    [1025, 0x5133c7904c99fe38n], [2500, 0xc6dab8d0a00630e9n],
  ];
  for (const [size, hash] of expected) {
    assert.equal(xxh3("0123456789".repeat(300).slice(0, size)), hash);
  }
});

test("a malformed request has no slots, so that any node can reject it", () => {
  assert.equal(slotsOf("topic", { topic: 7 }), undefined);
  assert.equal(slotsOf("topic", { topics: [] }), undefined);
  assert.equal(slotsOf("id", { id: "delivery!" }), undefined);
});

test("positions keep the highest index of each group within one history", () => {
  const positions = new Positions();
  positions.merge("ab:0=7,12=9007199254740991");
  positions.merge("ab:0=5,3=1,999=4");
  assert.deepEqual([0, 1, 3, 12].map((group) => positions.of(group)),
    ["ab:0=7", undefined, "ab:3=1", "ab:12=9007199254740991"]);
  positions.merge("abc:3=2");
  assert.deepEqual([positions.of(0), positions.of(3)], [undefined, "abc:3=2"]);
});

test("the report of a lagging node does not replace newer leaders and members", () => {
  const report = (cluster: string, version: number, leader: string, names: string[]): object => ({
    cluster,
    members_version: version,
    nodes: names.map((name) => ({ name, rpc: `${name}:1` })),
    groups: [{ id: 0, term: version, leader }],
    slots: [],
  });
  const topology = new Topology();
  const update = (document: unknown): string | undefined =>
    topology.update(document, { isEndpoint: true, wasMember: false });
  update(report("c1", 2, "b", ["b", "c"]));
  update(report("c1", 1, "a", ["a", "b"]));
  update(report("c1", 2, "", ["b", "c"]));
  assert.deepEqual([topology.leaderOf(0)?.name, ...topology.members.keys()], ["b", "b", "c"]);
  update(report("c1", 3, "", ["b", "c"])); // a candidate that is cut off
  assert.equal(topology.leaderOf(0), undefined);
  update(report("c1", 2, "b", ["b", "c"]));
  assert.equal(topology.leaderOf(0)?.name, "b");
  update(report("c2", 1, "a", ["a"]));
  assert.equal(topology.leaderOf(0)?.name, "a");
  assert.match(update({ cluster: "", nodes: [] }) ?? "", /has not bootstrapped/);
  assert.match(update({ ...report("c3", 1, "a", ["a"]), slots: [null] }) ?? "", /not a/);
  assert.match(update("<html>") ?? "", /not a Rukun cluster document/);
});
