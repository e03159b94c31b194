// Handlers per topic, their timeouts and rate limits, and handlers that block the event loop.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Job, Queue, RukunError, RunOptions } from "../src/index";
import { collect, counts, failRequests, gate, until, untilCounts, useNode } from "./fixture";

function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

describe("handlers", () => {
  const fixture = useNode();
  const onError = (error: unknown): never => {
    throw error;
  };

  it("rejects an unknown order at once, even for one topic", () => {
    const options = { order: "roundRobin" as "round_robin" };
    const expected = { code: "invalid", field: "order", message: /round_robin.*"roundRobin"/ };
    assert.throws(() => fixture.client.queues(["a"], options), expected);
    assert.throws(() => fixture.client.worker(options), expected);
  });

  it("declares its topics, also after a switch, and routes their jobs", async () => {
    const [first, second, stop] = [fixture.queue(), fixture.queue(), new AbortController()];
    await first.publish(1);
    const received: unknown[] = [];
    const running = fixture.client.worker()
      .handle(first.topic, (job) => job.ack({ publish: { topic: second.topic, data: job.data } }),
        { deliveriesMax: 3, retryMs: 600_000, deadTopic: "failed", retryJitterMs: 5, keepMs: 9000 })
      .handle(second.topic, (job) => received.push(job.data), { schedule: { everyMs: 3_600_000 } })
      .run({ signal: stop.signal, onError });
    await until(() => received.length === 1);
    const info = await first.info();
    assert.deepEqual([info.deliveries_max, info.retry_ms, info.retry_max_ms, info.dead_topic],
      [3, 600_000, 600_000, "failed"]);
    assert.deepEqual([info.retry_jitter_ms, info.keep_ms], [5, 9000]);
    assert.ok(await fixture.client.schedule(second.topic).delete());

    (fixture.client as unknown as { core: { onSwitch(why: string): void } }).core.onSwitch("test");
    await until(() => fixture.client.schedule(second.topic).delete());
    stop.abort();
    await running;
  });

  it("does not start if it is misconfigured", async () => {
    const worker = fixture.client.worker();
    await assert.rejects(worker.run(), /no handlers/);
    assert.throws(() => worker.handle("a", String, { retries: 1 } as object), /unknown option/);
    worker.handle("a", String, { deliveriesMax: 2 ** 30 });
    assert.throws(() => worker.handle("a", String), /already has a handler/);
    await assert.rejects(worker.run({ timeoutMs: 0 }), { field: "timeoutMs" });
    await assert.rejects(worker.run({ limiter: {} as never }), { field: "limiter" });
    await assert.rejects(worker.run(), { field: "deliveries_max" });
  });

  it("lets a handler replace the timeout and the limiter of the worker", async () => {
    const [hung, limited, stop] = [fixture.queue(), fixture.queue(), new AbortController()];
    await hung.publish(1);
    await limited.publishMany([1, 2, 3, 4]);
    const limiter = fixture.client.limiter(limited.topic, { rate: 1, perMs: 120_000 });
    const errors: unknown[] = [];
    const running = fixture.client.worker()
      .handle(hung.topic, ({ signal }) => once(new EventTarget(), "never", { signal }),
        { deliveriesMax: 1 })
      .handle(limited.topic, () => sleep(20), { timeoutMs: Infinity, limiter })
      .run({ timeoutMs: 1, signal: stop.signal, onError: (error) => errors.push(String(error)) });
    await until(async () => (await limited.stats()).acked === 1 && errors.length > 0);
    stop.abort();
    await running;
    assert.deepEqual(errors, ["TimeoutError: the handler exceeded its timeout of 1 ms"]);
    assert.equal((await collect(hung.peek({ dead: true, search: "timeout of" }))).length, 1);
    assert.equal((await collect(hung.peek({ dead: true, search: "other" }))).length, 0);
    assert.equal((await limited.stats()).ready, 3);
  });

  /** Runs one job in a client whose requests of one method fail. */
  async function runOne(method: Parameters<typeof failRequests>[1],
    codes: Parameters<typeof failRequests>[2], handler: (job: Job) => unknown,
    options: RunOptions = {}): Promise<{ queue: Queue; id: string; errors: RukunError[] }> {
    const [queue, stop, errors] = [fixture.queue(), new AbortController(), [] as RukunError[]];
    await queue.configure({ retryMs: 60_000 });
    const id = await queue.publish(1);
    const client = await fixture.node.connect();
    failRequests(client, method, codes);
    await client.queue(queue.topic).run((job) => {
      stop.abort();
      return handler(job);
    }, { ...options, signal: stop.signal, onError: (error) => errors.push(error as RukunError) });
    await client.close();
    return { queue, id, errors };
  }

  it("fails the attempt with the reason for which its ack was rejected", async () => {
    const { queue, id } = await runOne("queue.ack", ["forbidden"], String);
    assert.match((await queue.status(id)).reason ?? "", /injected/);
  });

  it("fails the attempt if an ack that the handler did not await is rejected", async () => {
    const { queue } = await runOne("queue.ack", ["busy", "forbidden"],
      (job) => void job.ack({ publish: new Set([{ topic: "next", data: 1 }]) }).catch(String));
    assert.deepEqual(await counts(queue), [0, 0, 1]);
  });

  it("does not count backpressure on the handler's ack toward its timeout", async () => {
    const { queue, errors } =
      await runOne("queue.ack", ["full", "full", "full"], (job) => job.ack(), { timeoutMs: 1 });
    assert.deepEqual([errors, (await queue.stats()).acked], [[], 1]);
  });

  it("stops repeating an ack when an extension finds that the job is gone", async () => {
    const { errors } = await runOne("queue.ack", [...Array(40).fill("full"), "forbidden"],
      (job) => Promise.all([job.ack(), fixture.client.queue(job.topic).cancel(job.messageId)]),
      { visibilityMs: 300 });
    assert.deepEqual(errors.map(({ code }) => code), ["gone"]);
  });

  it("ends the waits of a handler at its timeout, but lets it clean up", async () => {
    const [{ client }, idle, returned] = [fixture, fixture.queue(), gate()];
    const limiter = client.limiter(idle.topic, { rate: 1, perMs: 600_000 });
    await limiter.take();
    let later: Promise<Job[]> | undefined;
    let codes: unknown[] = [];
    await client.withLock(idle.topic, { holder: {} }, async () => {
      await runOne("queue.ack", [], async () => {
        later = returned.opened.then(() => idle.take({ waitMs: 1 }));
        const waits = [limiter.acquire(), idle.take({ waitMs: Infinity }), idle.consume().next(),
          client.lock(idle.topic, { holder: {} })];
        const ends = await Promise.all(waits.map((wait) => wait.catch(({ code }) => code)));
        codes = await client.withLock(`${idle.topic}/cleanup`, () => ends);
      }, { timeoutMs: 50 });
      await until(() => codes.length > 0);
    });
    assert.deepEqual(codes, Array(4).fill("cancelled"));
    returned.open();
    assert.deepEqual(await later, []);
  });

  it("snoozes a job whose limiter fails", async () => {
    const [queue, stop] = [fixture.queue(), new AbortController()];
    await queue.publish(1);
    const limiter = fixture.client.limiter("x".repeat(600), { rate: 1 });
    await queue.run(() => assert.fail(),
      { limiter, signal: stop.signal, onError: () => stop.abort() });
    const { acked, failed, in_flight: inFlight } = await queue.stats();
    assert.deepEqual([acked, failed, inFlight], [0, 0, 0]);
  });

  it("sends the ack of a blocking handler before it starts the next one", async () => {
    const client = await fixture.node.connect();
    const [queue, stop] = [client.queue(fixture.queue().topic), new AbortController()];
    await queue.publishMany([0, 1, 2]);
    const acks = failRequests(client, "queue.ack", []);
    const sentBefore: number[] = [];
    const running = queue.run(() => sentBefore.push(acks.length), { signal: stop.signal, onError });
    await untilCounts(queue, [0, 0, 0]);
    stop.abort();
    await running;
    assert.deepEqual(sentBefore, [0, 1, 2]);
    await client.close();
  });

  /** Runs 64 jobs, and returns the ack requests. The handler receives the number of sent acks. */
  async function acksOf(handle: (job: Job, sent: number) => unknown): Promise<object[]> {
    const client = await fixture.node.connect();
    const [queue, stop] = [client.queue(fixture.queue().topic), new AbortController()];
    await queue.publishMany([...Array(64).keys()]);
    const acks: { ids?: string[] }[] = failRequests(client, "queue.ack", []);
    await queue.run(async (job) => {
      if (job.data === 63) stop.abort();
      await handle(job, acks.reduce((sum, { ids }) => sum + (ids?.length ?? 1), 0));
    }, { concurrency: 64, signal: stop.signal, onError });
    await client.close();
    return acks;
  }

  it("sends each ack before the next handler starts, however many were quick", async () => {
    const sentBefore: number[] = [];
    await acksOf((_, sent) => sentBefore.push(sent));
    assert.deepEqual(sentBefore, [...Array(64).keys()]);
  });

  it("merges the acks of handlers that return together", async () => {
    const { open, opened } = gate();
    const acks = await acksOf(({ data }) => {
      if (data === 63) setImmediate(open);
      return opened;
    });
    assert.equal(acks.length, 1);
  });

  it("extends jobs between handlers that resume together and block", async () => {
    const client = await fixture.node.connect();
    const [queue, stop] = [client.queue(fixture.queue().topic), new AbortController()];
    await queue.publishMany([0, 1, 2]);
    const extensions = failRequests(client, "queue.extend", []);
    const [gates, sentBefore] = [[gate(), gate(), gate()], [] as number[]];
    await queue.run(async ({ data }) => {
      if (data === 2) {
        stop.abort();
        for (const { open } of gates) setImmediate(open);
      }
      await gates[data as number].opened;
      sentBefore.push(extensions.length);
      if (data !== 2) block(150);
    }, { visibilityMs: 300, signal: stop.signal, onError });
    assert.ok(sentBefore[0] < sentBefore[1] && sentBefore[1] < sentBefore[2], String(sentBefore));
    await client.close();
  });
});
