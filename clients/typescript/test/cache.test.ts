import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { failRequests, gate, until, useNode } from "./fixture";

describe("caches", () => {
  const fixture = useNode();
  /** A stranded token would block other callers for a minute, and so time the test out. */
  const options = { ttlMs: 60_000, waitMs: Infinity };
  const prompt = { timeout: 30_000 };
  const unexpected = (): never => assert.fail("the function must not run");

  it("tells null from a missing entry, and sends the conditions of a write", async () => {
    const cache = fixture.client.cache("plain");
    const version = await cache.put("k", null, { ifVersion: 0 });
    await cache.put("{t}a", 1, { fence: 2, fenceName: "f" });
    assert.deepEqual([await cache.get("k"), await cache.get("other")], [null, undefined]);
    assert.deepEqual(await cache.entry("k"), { value: null, version, isStale: false });
    await assert.rejects(cache.put("k", 1, { ifAbsent: true }), { code: "exists" });
    await assert.rejects(cache.put("{t}b", 1, { fence: 1, fenceName: "f" }), { code: "stale_fence" });
    await assert.rejects(cache.delete("k", { ifVersion: 0 }), { code: "version_mismatch" });
    assert.deepEqual([await cache.touch("k", 1), await cache.touch("other", 1)], [true, false]);
    await until(async () => await cache.entry("k") === undefined);
    assert.equal(await cache.add("n", 1, { initial: Number.MAX_SAFE_INTEGER }), 2n ** 53n);
    await cache.configure({ policy: "lru" });
    assert.equal((await cache.stats()).policy, "lru");
    assert.equal((await fixture.client.cache().stats()).entries, 0, "not the total of all caches");
  });

  it("reads and writes many keys", async () => {
    const cache = fixture.client.cache<number>("many");
    const entries = new Map(Array.from({ length: 300 }, (_, i) => [`k${i}`, i]));
    assert.deepEqual([...(await cache.putMany(entries)).keys()], [...entries.keys()]);
    await cache.putMany({ ["__proto__"]: 1 });
    assert.deepEqual(await cache.getMany(["k299", ...Array<string>(1000).fill("none"), "__proto__"]),
      new Map([["k299", 299], ["__proto__", 1]]));
    assert.deepEqual([await cache.deleteMany(["k0", "none"]), await cache.deleteMany([])], [1, 0]);
    assert.equal(await cache.invalidate({ prefix: "k" }), 299);
    await assert.rejects(cache.putMany({ a: 1, b: NaN }), { code: "invalid", outcome: "not_done" });
    assert.equal(await cache.get("a"), undefined);
    const valid = Array.from({ length: 1000 }, (_, i) => [`k${i}`, i] as const);
    await assert.rejects(cache.putMany(new Map<string, number>([...valid, ["", 2]])),
      { code: "out_of_bounds", outcome: "unknown" });
  });

  it("gives the caller that fills the value as it is stored", async () => {
    const cache = fixture.client.cache();
    const expected = { at: "1970-01-01T00:00:00.000Z" };
    assert.deepEqual(await cache.getOrFill("date", () => ({ at: new Date(0) }), options), expected);
    assert.deepEqual(await cache.getOrFill("date", unexpected, options), expected);
  });

  it("passes the token on if the function fails or ignores an abort", prompt, async () => {
    const cache = fixture.client.cache();
    const onError = unexpected;
    await assert.rejects(cache.getOrFill("k", () => cache.get(""), { ...options, onError }),
      { code: "out_of_bounds" });
    await assert.rejects(cache.getOrFill("k", () => undefined, { ...options, onError }), /use null/);
    const controller = new AbortController();
    await assert.rejects(cache.getOrFill("k", () => new Promise(() => controller.abort()),
      { ...options, onError, signal: controller.signal }), { name: "AbortError" });
    assert.equal(await cache.getOrFill("k", () => 1, options), 1);
  });

  it("fails a function at its timeout, and aborts its signal", prompt, async () => {
    const cache = fixture.client.cache("timeouts");
    const signals: AbortSignal[] = [];
    const hang = (signal: AbortSignal): Promise<never> => new Promise(() => signals.push(signal));
    await assert.rejects(cache.getOrFill("k", hang, { ...options, timeoutMs: 10 }),
      { name: "TimeoutError" });
    assert.deepEqual(signals.map((signal) => signal.aborted), [true]);

    const errors: Error[] = [];
    const covered = { ttlMs: 1, staleIfErrorMs: 600_000, onError: (error: Error) => errors.push(error) };
    assert.equal(await cache.getOrFill("k", (...given) => given.length, covered), 0);
    while (errors.length === 0) {
      assert.equal(await cache.getOrFill("k", hang, { ...covered, timeoutMs: 10 }), 0);
    }
  });

  it("passes on a token that arrives after the abort", prompt, async () => {
    const client = await fixture.node.connect();
    const cache = client.cache("aborts");
    const controller = new AbortController();
    const sent = failRequests(client, "cache.get", []);
    const ended = assert.rejects(
      cache.getOrFill("k", () => new Promise(() => {}), { ...options, signal: controller.signal }),
      { code: "cancelled" });
    while (sent.length < 2) await nextTurn();
    // Blocks the event loop, so that the node responds and the client does not read it yet.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    controller.abort();
    await ended;
    assert.equal(await cache.getOrFill("k", () => 1, options), 1);
    await client.close();
  });

  it("runs the function again after an invalidation, up to four times", prompt, async () => {
    const cache = fixture.client.cache();
    for (const [invalidations, runs, cached] of [[1, 2, 2], [9, 4, undefined]] as const) {
      const key = `void${invalidations}`;
      let count = 0;
      assert.equal(await cache.getOrFill(key, async () => {
        if (++count <= invalidations) await cache.delete(key);
        return count;
      }, options), runs);
      assert.equal(await cache.get(key), cached);
    }
  });

  it("serves the stale value while one caller refreshes it", async () => {
    const cache = fixture.client.cache();
    const stale = { ttlMs: 1, staleMs: 60_000 };
    await cache.getOrFill("stale", () => "old", stale);
    await until(async () => (await cache.entry("stale"))?.isStale === true);
    const [started, finish] = [gate(), gate()];
    const refreshed = cache.getOrFill("stale", () => {
      started.open();
      return finish.opened.then(() => "new");
    }, stale);
    await started.opened;
    assert.equal(await cache.getOrFill("stale", unexpected, stale), "old");
    finish.open();
    assert.equal(await refreshed, "new");
  });

  it("reports a failure of the cache to onError, and runs the function once", async () => {
    const cache = fixture.client.cache<string>();
    const codes: string[] = [];
    let runs = 0;
    for (const [key, value] of [["", "unread"], ["large", "x".repeat(2 << 20)]]) {
      const result = await cache.getOrFill(key, () => (runs++, value),
        { ...options, onError: (error) => codes.push(error.code) });
      assert.ok(result === value);
    }
    assert.deepEqual([codes, runs], [["out_of_bounds", "too_large"], 2]);
  });
});
