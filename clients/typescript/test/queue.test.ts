import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { reasonText } from "../src/queue/reason";
import { collect, counts, until, useNode } from "./fixture";

describe("queues, schedules, limiters and quotas", () => {
  const fixture = useNode();

  it("sends every publish option", async () => {
    const queue = fixture.queue();
    const options = { priority: 3, group: "g", tenant: "t", headers: { a: "b" } };
    const messageId = await queue.publish(null, { ...options, id: "once", fence: 5, fenceName: "f" });
    assert.equal(await queue.publish(1, { id: "once", tenant: "t" }), messageId);
    await assert.rejects(queue.publish(1, { fence: 4, fenceName: "f" }), { code: "stale_fence" });
    const [job] = await queue.take();
    for (const [name, value] of Object.entries({ ...options, messageId, data: null, attempt: 1 })) {
      assert.deepEqual(job[name as keyof typeof job], value, name);
    }
    assert.deepEqual((await queue.tenants({ limit: 1 })).map(({ tenant }) => tenant), ["t"]);

    const deliverAt = new Date(Date.now() + 3_600_000);
    await queue.publish("at", { deliverAt });
    await queue.publish("after", { delayMs: 59_999.5 });
    const [at, after] = await collect(queue.peek({ state: "delayed" }));
    assert.equal(at.due_at, deliverAt.getTime());
    assert.equal(after.due_at, (after.published_at as number) + 60_000);
    await queue.publish("expires", { ttlMs: 1 });
    await until(async () => (await queue.stats()).expired === 1);
  });

  it("reserves a unique key until the ack, unless told otherwise", async () => {
    for (const uniqueUntil of [undefined, "queued"] as const) {
      const queue = fixture.queue();
      const first = await queue.publish(1, { unique: "k", uniqueUntil });
      await queue.take();
      assert.equal(await queue.publish(2, { unique: "k" }) === first, uniqueUntil === undefined);
    }
  });

  it("deduplicates a batch by one ID or by one per message", async () => {
    const queue = fixture.queue();
    const ids = await queue.publishMany(new Set([1, 2]), { id: "batch" });
    assert.deepEqual(await queue.publishMany([1, 2], { ids: ["batch", "batch\x1f1"] }), ids);
    assert.deepEqual(await counts(queue), [2, 0, 0]);
  });

  it("rejects bad arguments before it sends anything", async () => {
    const queue = fixture.queue();
    const calls: [() => Promise<unknown>, RegExp][] = [
      [() => queue.publish(1, { delay: 5 } as object), /delay/],
      [() => queue.publish(1, { deliverAt: new Date(NaN) }), /deliverAt/],
      [() => queue.publish(undefined), /data: is undefined/],
      [() => queue.publishMany([1, { a: NaN }]), /data\[1\]\.a: NaN/],
      [() => queue.publishMany("abc"), /expected an array/],
      [() => queue.publishMany([1], { ids: [] }), /one per message/],
      [() => queue.publishMany([1], { id: "a", ids: ["b"] }), /not both/],
      [() => queue.take({ max: 0 }), /max/],
      [() => queue.run(() => {}, { concurrency: 1.5 }), /concurrency/],
      [async () => fixture.client.queue(undefined as never), /topic/],
      [async () => fixture.client.queues([]), /1 to 64/],
      [() => fixture.client.schedule("s").set({ topic: "t" }), /cron and everyMs/],
    ];
    for (const [call, message] of calls) await assert.rejects(call, { code: "invalid", message });
    await assert.rejects(queue.info(), { code: "not_found" });
  });

  it("maps every setting to its field", async () => {
    const queue = fixture.queue();
    const names = ["visibilityMs", "deliveriesMax", "retryMs", "retryMaxMs", "dedupMs", "ttlMs",
      "messagesMax", "bytesMax", "keepMs", "inFlightMax", "rateMax", "tenantInFlightMax",
      "tenantRateMax"];
    const settings = { ...Object.fromEntries(names.map((name, i) => [name, 1000 + i])), deadTopic: "d" };
    await queue.configure(settings);
    await queue.pause();
    const info = new Map(Object.entries(await queue.info()));
    for (const [name, value] of Object.entries({ ...settings, paused: true })) {
      assert.equal(info.get(name.replace(/[A-Z]/g, "_$&").toLowerCase()), value, name);
    }
    await queue.resume();
    assert.equal((await queue.info()).paused, false);
  });

  it("records progress and a result, and publishes with the ack", async () => {
    const [queue, next] = [fixture.queue(), fixture.queue()];
    await queue.configure({ keepMs: 60_000 });
    const id = await queue.publish(1);
    const [job] = await queue.take();
    await job.progress(0.5);
    assert.equal((await queue.status(id)).progress, 0.5);
    await assert.rejects(job.ack({ result: NaN }), { code: "invalid" });
    await job.ack({ result: false, publish: { topic: next.topic, data: 2n ** 63n, priority: 4 } });
    assert.equal((await queue.status(id)).result, false);
    const [followUp] = await next.take({ waitMs: 8000 });
    assert.deepEqual([followUp.data, followUp.priority], [2n ** 63n, 4]);
  });

  it("peeks past a removed cursor, and purges", async () => {
    const queue = fixture.queue();
    const numbers = Array.from({ length: 150 }, (_, i) => i);
    await queue.publishMany(numbers);
    const seen = [];
    for await (const { message, message_id: id } of queue.peek()) {
      seen.push(message);
      if (message === 99) await fixture.client.call("queue.delete", { id });
    }
    assert.deepEqual(seen, numbers);
    assert.equal(await queue.purge({ dead: true }), 0);
    assert.equal(await queue.purge(), 149);
  });

  it("redrives a limited number of dead letters to another topic", async () => {
    const [queue, other] = [fixture.queue(), fixture.queue()];
    await queue.publishMany([1, 2, 3]);
    for (const job of await queue.take({ max: 3 })) await job.reject({ reason: "bad\0" });
    const [dead] = await collect(queue.peek({ dead: true }));
    assert.equal(dead.headers?.["rukun-reason"], "bad\\x00");
    assert.equal(await queue.redrive({ limit: 2, to: other.topic }), 2);
    assert.equal((await other.take({ waitMs: 8000 }))[0].data, 1);
    assert.deepEqual([await queue.redrive(), await queue.redrive()], [1, 0]);
    await until(async () => (await collect(queue.outbox())).length === 0);
  });

  it("formats anything that is thrown as a valid reason", () => {
    const error = new TypeError("😀".repeat(500), { cause: new Error("root") });
    assert.match(reasonText(error) ?? "", /^TypeError: (😀)+\.\.\.\nCaused by Error: root\n {4}at /u);
    const unreadable = Object.defineProperty(new Error(), "message", { get: () => assert.fail() });
    for (const thrown of [error, unreadable, null, 7n, Object.create(null), "é".repeat(600), "\ud800"]) {
      const text = reasonText(thrown) ?? "";
      assert.ok(text.length > 0 && Buffer.byteLength(text) <= 1024, text);
      assert.equal(Buffer.from(text).toString(), text);
    }
  });

  it("reads values that were written over HTTP, and the reverse", async () => {
    const post = async (path: string, body: string): Promise<string> => {
      const { fetch } = globalThis as unknown as
        { fetch(url: string, init: object): Promise<{ text(): Promise<string> }> };
      const url = `http://${fixture.node.http}/${path}`;
      const headers = { "Content-Type": "application/json" };
      return await (await fetch(url, { method: "POST", headers, body })).text();
    };
    const json = '{"__proto__":[18446744073709551615,-9007199254740993,1.10,"\\u0000\\ud83d\\ude00"]}';
    assert.match(await post("cache/put", `{"key":"http","value":${json}}`), /"ok":true/);
    const cache = fixture.client.cache();
    const value = await cache.get("http");
    assert.deepEqual(value, { ["__proto__"]: [2n ** 64n - 1n, -(2n ** 53n) - 1n, 1.1, "\0😀"] });
    await cache.put("http", value);
    assert.match(await post("cache/get", '{"key":"http"}'),
      /"value":\{"__proto__":\[18446744073709551615,-9007199254740993,1\.1,"\\u0000😀"\]\}/);
  });

  it("sends every schedule option, and finds a schedule by its exact name", async () => {
    const schedule = fixture.client.schedule("nightly");
    const same = { topic: "reports", data: [1], cron: "0 3 * * *", timezone: "Europe/Berlin",
      missed: "all", overlap: "skip", headers: { a: "b" }, priority: 2, group: "g", tenant: "t" } as const;
    const next = await schedule.set({ ...same, ttlMs: 5000 });
    const info = await schedule.info();
    assert.deepEqual(info, { ...info, ...same, ttl_ms: 5000, next_at: next?.getTime() });
    await assert.rejects(fixture.client.schedule("night").info(), { code: "not_found" });
    await schedule.pause();
    assert.equal(await schedule.set({ topic: "reports", everyMs: 60_000 }), undefined);
  });

  it("gives up on a rate limit that the wait cannot outlast", async () => {
    const limiter = fixture.client.limiter("api", { rate: 1, perMs: 3_600_000, burst: 3 });
    assert.deepEqual(await limiter.acquire({ cost: 2 }), { allowed: true, remaining: 1, retryAfterMs: 0 });
    await assert.rejects(limiter.acquire({ cost: 2, waitMs: 60_000 }),
      (error: { code: string; retryAfterMs: number }) =>
        error.code === "busy" && error.retryAfterMs > 60_000);
  });

  it("sets, lists and deletes quotas", async () => {
    const { client } = fixture;
    await client.setQuota("team/", { bytesMax: 1 << 20, objectsMax: 7 });
    const [quota] = await collect(client.quotas({ prefix: "te" }));
    assert.deepEqual([quota.prefix, quota.bytes_max, quota.objects_max], ["team/", 1 << 20, 7]);
    assert.deepEqual([await client.deleteQuota("team/"), await client.deleteQuota("team/")], [true, false]);
  });
});
