import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";

import { Job, RukunError } from "../src/index";
import { counts, failRequests, gate, until, untilCounts, untilPolling, useNode } from "./fixture";

describe("worker", () => {
  const fixture = useNode();
  const onError = (error: unknown): never => {
    throw error;
  };

  it("takes only as many jobs as it has slots, and finishes them after a stop", async () => {
    const queue = fixture.queue();
    const [stop, finish] = [new AbortController(), gate()];
    await queue.publishMany([1, 2, 3, 4, 5]);
    const jobs: Job[] = [];
    const running = queue.run(async (job) => {
      if (jobs.push(job) > 1) await finish.opened;
    }, { concurrency: 2, signal: stop.signal, onError });
    await until(() => jobs.length === 3);
    assert.deepEqual(await counts(queue), [2, 2, 0]);
    stop.abort();
    assert.ok(jobs.every((job) => !job.signal.aborted));
    finish.open();
    assert.deepEqual(await running, { unfinished: 0 });
    assert.deepEqual(await counts(queue), [2, 0, 0]);
  });

  it("requeues the rest of a batch when a handler stops it", async () => {
    const queue = fixture.queue();
    const stop = new AbortController();
    await queue.publishMany([1, 2, 3]);
    await queue.run(() => stop.abort(), { signal: stop.signal, onError });
    assert.deepEqual(await counts(queue), [2, 0, 0]);
  });

  it("nacks with the error as the reason, unless the handler has settled the job", async () => {
    const queue = fixture.queue();
    const stop = new AbortController();
    await queue.configure({ retryMs: 60_000 });
    const ids = await queue.publishMany(["throw", "reject"]);
    const failed: unknown[] = [];
    const running = queue.run((job) => {
      if (job.data === "throw") throw new RangeError("boom");
      return job.reject();
    }, { signal: stop.signal, onError: (error, job) => failed.push([String(error), job?.data]) });
    await untilCounts(queue, [0, 0, 2]);
    stop.abort();
    await running;
    assert.deepEqual(failed, [["RangeError: boom", "throw"]]);
    assert.match((await queue.status(ids[0])).reason ?? "", /^RangeError: boom\n.*worker\.test/);
    assert.equal((await queue.status(ids[1])).state, "dead");
  });

  it("does not ack a job whose handler has caught the failure of a nack or an ack", async () => {
    const attempts = [
      (job: Job) => job.nack({ signal: AbortSignal.abort() }),
      (job: Job) => job.ack({ publish: { topic: "next", data: NaN } }),
    ];
    for (const attempt of attempts) {
      const queue = fixture.queue();
      await queue.configure({ retryMs: 60_000 });
      await queue.publish(1);
      const [job] = await queue.take();
      await assert.rejects(job.process(() => attempt(job).catch(String)), RukunError);
      assert.deepEqual(await counts(queue), [0, 0, 1]);
    }
  });

  it("does not count a handler that its stop signal interrupts as failed", async () => {
    const queue = fixture.queue();
    const stop = new AbortController();
    await queue.publish(1);
    const running = queue.run(() => once(new EventTarget(), "never", { signal: stop.signal }),
      { signal: stop.signal, onError });
    await untilPolling(queue);
    stop.abort();
    await running;
    assert.deepEqual(await counts(queue), [1, 0, 0]);
  });

  it("requeues and aborts unfinished jobs at the shutdown timeout", async () => {
    const queue = fixture.queue();
    const [stop, finish] = [new AbortController(), gate()];
    await queue.publish(1);
    const jobs: Job[] = [];
    const result = await queue.run((job) => {
      jobs.push(job);
      stop.abort();
      return finish.opened;
    }, { signal: stop.signal, shutdownTimeoutMs: 10, onError });
    assert.deepEqual([result, jobs[0].signal.aborted], [{ unfinished: 1 }, true]);
    const acks = failRequests(fixture.client, "queue.ack", []);
    finish.open();
    assert.deepEqual(await counts(queue), [1, 0, 0]);
    assert.deepEqual(acks, [], "a handler that returns late must not ack");
  });

  it("rejects if its first poll is invalid, or if onError throws", async () => {
    await assert.rejects(fixture.client.queue("x".repeat(600)).run(() => {}),
      { code: "out_of_bounds" });
    const queue = fixture.queue();
    await queue.publish(1);
    await assert.rejects(queue.run(() => Promise.reject(new Error("fatal")), { onError }), /fatal/);
  });

  it("reports and retries failed polls, and ends when the client closes", async () => {
    const client = await fixture.node.connect();
    const queue = fixture.queue();
    await queue.publish(1);
    const polls = failRequests(client, "queue.consume", ["unavailable", undefined, "forbidden"]);
    const codes: string[] = [];
    const running = client.queue(queue.topic)
      .run(() => {}, { onError: (error) => codes.push((error as RukunError).code) });
    await until(() => polls.length === 4);
    await untilCounts(queue, [0, 0, 0]);
    await client.close();
    assert.deepEqual([await running, codes], [{ unfinished: 0 }, ["unavailable", "forbidden"]]);
  });

  it("keeps a job alive although an extension fails", async () => {
    const client = await fixture.node.connect();
    const queue = client.queue(fixture.queue().topic);
    const stop = new AbortController();
    await queue.publish(1);
    const sent = failRequests(client, "queue.extend", ["unavailable", "forbidden"]);
    await queue.run(async () => {
      stop.abort();
      await until(() => sent.length > 3);
    }, { visibilityMs: 300, signal: stop.signal, onError });
    assert.equal((await queue.stats()).acked, 1);
    await client.close();
  });
});
