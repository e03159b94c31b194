// What a worker does before it acks, and what it keeps apart between jobs.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { Job } from "../src";
import { readSettings } from "../src/core/options";
import { finish } from "../src/queue/returned-work";
import { FakeNode, TestContext } from "./fake-node";

/** Runs the handler for two jobs, and returns the methods that have settled them. */
async function settlements(t: TestContext, handler: (job: Job) => unknown): Promise<string[]> {
  const [node] = await FakeNode.start(t, 1);
  const [stop, methods, ids] = [new AbortController(), [] as string[], ["d1", "d2"]];
  node.handlers["queue.consume"] = ({ reply }) => {
    const id = ids.shift();
    if (id) reply({ messages: [{ id, message_id: id, message: 1, attempt: 1 }] });
  };
  for (const method of ["queue.ack", "queue.nack", "queue.return"]) {
    node.handlers[method] = ({ reply }) => {
      reply({ ok: true });
      if (methods.push(method) === 2) stop.abort();
    };
  }
  const queue = (await node.connect(t)).queue("t");
  await queue.run(handler,
    { concurrency: 1, visibilityMs: 600_000, signal: stop.signal, onError: () => undefined });
  return methods;
}

test("a failure is thrown only after all returned work has ended", async () => {
  let ended = 0;
  const slow = async (): Promise<number> => await nextIteration(++ended);
  async function* lazy(): AsyncGenerator<number> {
    yield await slow();
    yield await slow();
  }
  const cycle: unknown[] = [1, null];
  cycle.push(cycle);
  const cursor = { [Symbol.iterator]: () => assert.fail("another iterable is ignored") };
  await assert.rejects(
    finish([Promise.reject(new Error("no paper")), new Set([lazy()]), cycle, cursor]), /no paper/);
  assert.equal(ended, 2);
});

test("a job does not see the context that an earlier one has entered", async (t) => {
  const [tenant, seen] = [new AsyncLocalStorage<string>(), [] as unknown[]];
  await tenant.run("worker", () => settlements(t, (job) => {
    seen.push(tenant.getStore());
    tenant.enterWith(job.id);
  }));
  assert.deepEqual(seen, ["worker", "worker"]);
});

test("a waitFor counts without being awaited", async (t) => {
  const info = async (): Promise<never> => {
    await nextIteration();
    throw new Error("no such set");
  };
  const methods = await settlements(t, (job) => void job.waitFor({ topic: "t", name: "s", info }));
  assert.deepEqual(methods, ["queue.nack", "queue.nack"]);
});

test("an undefined condition of a filter, and empty endpoints, are rejected", async (t) => {
  const [node] = await FakeNode.start(t, 1);
  const queue = (await node.connect(t)).queue("t");
  for (const region of [undefined, { prefix: undefined }, ["eu", undefined]]) {
    await assert.rejects(queue.subscribe("u", { filter: { region } as never }), { code: "invalid" });
  }
  assert.throws(() => readSettings({ endpoints: "" }, {}), { code: "invalid" });
});
