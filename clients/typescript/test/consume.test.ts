import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import { counts, until, untilCounts, untilPolling, useNode } from "./fixture";
import { RACES_TIMER } from "./timers";

describe("consume and keepalive", () => {
  const fixture = useNode();

  /** Returns once the node has expired a visibility timeout that starts now. */
  async function outlast(visibilityMs: number): Promise<void> {
    const clock = fixture.queue();
    await clock.publish(null);
    await clock.take({ visibilityMs });
    await clock.take({ waitMs: 8000 });
  }

  it("nacks the unsettled job and releases the rest when the loop throws", async () => {
    const queue = fixture.queue();
    const { signal } = new AbortController();
    await queue.publishMany([1, 2, 3, 4]);
    await assert.rejects(async () => {
      for await (const job of queue.consume({ max: 4, signal })) {
        if (job.data === 2) throw new Error("boom");
        await job.ack();
      }
    }, /boom/);
    assert.deepEqual(await counts(queue), [3, 0, 1]);
    assert.equal(getEventListeners(signal, "abort").length, 0);
  });

  it("leaves alone a job that is kept, being processed or being acked", async () => {
    const queue = fixture.queue();
    await queue.publishMany(["keep", "process", "ack"]);
    const acks = [];
    for await (const job of queue.consume({ max: 3, waitMs: 0 })) {
      if (job.data === "keep") job.keep();
      else if (job.data === "process") void job.process(() => new Promise(() => {}));
      else acks.push(job.ack());
    }
    await Promise.all(acks);
    assert.deepEqual(await counts(queue), [0, 2, 0]);
  });

  it("releases buffered jobs at an abort, and counts no failure", async () => {
    const queue = fixture.queue();
    const controller = new AbortController();
    await queue.publishMany([1, 2, 3]);
    const jobs = queue.consume({ max: 3, signal: controller.signal });
    await jobs.next();
    controller.abort("enough");
    await untilCounts(queue, [2, 1, 0]);
    await assert.rejects(jobs.next(), { name: "AbortError", cause: "enough" });
    assert.deepEqual(await counts(queue), [3, 0, 0]);
  });

  it("releases buffered jobs when the client closes", async () => {
    const queue = fixture.queue();
    await queue.publishMany([1, 2, 3]);
    const client = await fixture.node.connect();
    const jobs = client.queue(queue.topic).consume({ max: 3, keepalive: true });
    const { value: job } = await jobs.next();
    await client.close();
    assert.equal(job.signal.reason.code, "closed");
    assert.deepEqual(await counts(queue), [2, 1, 0]);
    await assert.rejects(jobs.next(), { code: "closed" });
  });

  it("releases every job if the client closes right after the abort", async () => {
    const queue = fixture.queue();
    const controller = new AbortController();
    await queue.publishMany([1, 2, 3]);
    const client = await fixture.node.connect();
    for await (const job of client.queue(queue.topic).consume({ max: 3, signal: controller.signal })) {
      assert.equal(job.data, 1);
      controller.abort();
      void client.close();
      break;
    }
    await client.close();
    assert.deepEqual(await counts(queue), [3, 0, 0]);
  });

  it("ends a pending next when return is called", async () => {
    const queue = fixture.queue();
    const jobs = queue.consume();
    const pending = jobs.next();
    await untilPolling(queue);
    await jobs.return?.();
    assert.equal((await pending).done, true);
    await queue.publish(1);
    await untilCounts(queue, [1, 0, 0]);
  });

  it("strands no message, whenever the abort comes", async () => {
    const queue = fixture.queue();
    await queue.publishMany([1, 2]);
    for (let turns = 0; turns < 16; turns++) {
      const controller = new AbortController();
      const jobs = queue.consume({ max: 2, visibilityMs: 60_000, signal: controller.signal });
      const aborted = once(controller.signal, "abort");
      const ended = assert.rejects(jobs.next().then(() => aborted).then(() => jobs.next()),
        { code: "cancelled" });
      for (let i = 0; i < turns ** 2; i++) await nextTurn();
      controller.abort();
      await ended;
      await untilCounts(queue, [2, 0, 0]);
    }
  });

  it("skips a buffered job that was redelivered while it waited", async () => {
    const queue = fixture.queue();
    await queue.publishMany([1, 2, 3]);
    const seen = [];
    for await (const job of queue.consume({ max: 3, visibilityMs: 100, waitMs: 0 })) {
      seen.push(job.data);
      await job.ack();
      if (job.data !== 1) continue;
      const [redelivered] = await queue.take({ waitMs: 8000, visibilityMs: 60_000 });
      seen.push(redelivered.data);
    }
    assert.deepEqual(seen.sort(), [1, 2, 3]);
  });

  it("keeps jobs of several topics alive, and aborts the signal of a lost one", RACES_TIMER, async () => {
    const [first, second] = [fixture.queue(), fixture.queue()];
    await first.publishMany([1, 2]);
    await second.publish(3);
    await (await second.take())[0].reject();
    const consumer = fixture.client.queues([first.topic, `${second.topic}/dead`]);
    const jobs = [];
    for await (const job of consumer.consume({ keepalive: true, visibilityMs: 600 })) {
      if (jobs.push(job.keep()) === 3) break;
    }
    const [removed, ...kept] = jobs;
    await fixture.client.call("queue.delete", { id: removed.id });
    await until(() => removed.signal.aborted);
    assert.throws(() => removed.check(), { code: "gone" });
    await outlast(700);
    // A late extension is accepted too, so a stalled process only delays this.
    await until(async () => (await first.info()).in_flight === 1 &&
      (await fixture.client.call("queue.job", { id: kept[1].id })).state === "in_flight");
    assert.deepEqual(kept.map((job) => job.isLost), [false, false]);
    kept[0].stopKeepalive();
    await kept[0].extend(100);
    assert.equal((await first.take({ waitMs: 8000 }))[0].attempt, 2);
    await assert.rejects(kept[0].extend(100), { code: "stale_delivery" });
    assert.ok(kept[0].signal.aborted);
  });

  it("stops extending a job that has been garbage collected", async () => {
    setFlagsFromString("--expose-gc");
    const collectGarbage = runInNewContext("gc") as () => void;
    const queue = fixture.queue();
    await queue.configure({ visibilityMs: 150 });
    await queue.publish(1);
    await queue.take({ keepalive: true }).then(() => {});
    await until(async () => {
      collectGarbage();
      return (await queue.take({ waitMs: 200 })).length === 1;
    });
  });
});
