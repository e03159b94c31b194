// Handlers that never return.

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Job, Queue, RunOptions, RunResult } from "../src/index";
import { HungHandlers } from "../src/queue/hung";
import { until, useNode } from "./fixture";

HungHandlers.writeOffMs = 100;

/** The first attempt of the job "hangs" never returns. */
function run(queue: Queue, options: RunOptions, hung: Job[] = []): Promise<RunResult> {
  return queue.run(async (job) => {
    if (job.data === "hangs" && job.failures === 0) await new Promise(() => hung.push(job));
  }, { concurrency: 1, onError: String, ...options });
}

describe("hung handlers", () => {
  const fixture = useNode();

  it("runs their retries", async () => {
    const [queue, stop] = [fixture.queue(), new AbortController()];
    await queue.configure({ deliveriesMax: 2, retryMs: 1 });
    await queue.publishMany(["hangs", "hangs", "hangs"]);
    const running = run(queue, { timeoutMs: 100, signal: stop.signal });
    await until(async () => (await queue.stats()).acked === 3).finally(() => stop.abort());
    await running;
    assert.equal((await queue.stats()).failed, 3);
  });

  it("frees the slot and the group of a cancelled one", async () => {
    const [queue, stop, hung] = [fixture.queue(), new AbortController(), new Array<Job>()];
    for (const data of ["hangs", "next"]) await queue.publish(data, { group: "a" });
    const running = run(queue, { signal: stop.signal }, hung);
    await until(() => hung.length === 1);
    await queue.cancel(hung[0].messageId);
    await until(async () => (await queue.stats()).acked === 1).finally(() => stop.abort());
    assert.equal((await running).unfinished, 0);
  });

  it("ends the run if there are too many", async () => {
    const [queue, hung] = [fixture.queue(), new Array<Job>()];
    await queue.configure({ deliveriesMax: 1 });
    await queue.publishMany(["hangs", "hangs"]);
    await assert.rejects(run(queue, { hungHandlersMax: 0 }), { field: "hungHandlersMax" });
    await assert.rejects(run(queue, { timeoutMs: 100, hungHandlersMax: 2 }, hung),
      { name: "HungHandlersError", code: "limit" });
    assert.equal(hung.length, 2);
  });
});
