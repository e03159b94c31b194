// The idioms of locks in TypeScript, against a real node.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect, promisify } from "node:util";
import { Client, connect, Lock } from "../src";
import { startNode, TestNode } from "../src/testing";
import { RACES_TIMER } from "./timers";

describe("locks", () => {
  let node: TestNode;
  let client: Client;
  before(async () => {
    node = await startNode();
    client = await connect({ endpoints: node.endpoint });
  });
  after(() => client.close().then(() => node.close()));

  async function waiters(resource: string, count: number): Promise<void> {
    while ((await client.call("lock.info", { resource })).waiters.length < count) await sleep(2);
  }

  // TypeScript 4.8 cannot compile `await using`, so these tests call what it calls.
  it("disposing of a lock releases it once", async () => {
    const lock = await client.lock("disposed");
    await lock[Symbol.asyncDispose]();
    assert.deepEqual((await client.call("lock.info", { resource: "disposed" })).holders, []);
    await lock[Symbol.asyncDispose]();
  });

  it("disposing of a lock reports its loss", async () => {
    const lock = await client.lock("revoked before its disposal");
    await client.call("lock.break", { resource: lock.resource });
    await assert.rejects(lock[Symbol.asyncDispose](), { code: "lost", outcome: "unknown" });
  });

  it("disposing of a client releases its locks", async () => {
    const other = await node.connect();
    await other.lock("of a disposed client");
    await other[Symbol.asyncDispose]();
    await assert.rejects(other.lock("another"), { code: "closed" });
    await (await client.lock("of a disposed client", { waitMs: 0 })).release();
  });

  /** Runs a program to its natural end, and returns its output. */
  async function run(body: string): Promise<string> {
    const program = `(async () => {
      const { connect } = require(${JSON.stringify(require.resolve("../src"))});
      ${body}
    })()`;
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ["-e", program],
      { env: { RUKUN_ENDPOINTS: node.endpoint }, timeout: 30_000 });
    assert.equal(stderr, "");
    return stdout.trim();
  }

  it("withLock returns the result or the error of its work, and releases either way", async () => {
    const failure = new Error("the work failed");
    assert.equal(await client.withLock("work", (lock) => lock.state), "safe");
    await assert.rejects(
      client.withLock("work", { waitMs: 0 }, () => Promise.reject(failure)), failure);
    await client.withLock("work", { waitMs: 0 }, (lock) => lock.release());
    assert.deepEqual(await client.holders("work"), []);
  });

  it("withLock reports an unknown outcome if the lock is lost after its work started", async () => {
    for (const end of [String, (lock: Lock) => lock.check()]) {
      await assert.rejects(client.withLock("started", async (lock) => {
        await Promise.all(
          [once(lock.signal, "abort"), client.call("lock.break", { resource: "started" })]);
        end(lock);
      }), { code: "lost", outcome: "unknown" });
    }
  });

  it("an error's stack names the function that awaited the call", async () => {
    async function checkout(): Promise<void> {
      await client.lock("stack", { waitMs: 0 });
    }
    await client.withLock("stack", () => assert.rejects(checkout(), { stack: /async checkout/ }));
  });

  it("works while a test has replaced the timers", RACES_TIMER, async () => {
    assert.equal(await run(`
      for (const name of ["setTimeout", "setInterval", "setImmediate"]) {
        globalThis[name] = require("node:timers")[name] = () => ({ ref() {}, unref() {} });
        require("node:timers/promises")[name] = () => new Promise(() => {});
      }
      const client = await connect();
      const lock = await client.lock("timers", { leaseMs: 300 });
      await client.withLock("timers", () => console.log(lock.state));
      await client.close();
      console.log("closed");`), "lost\nclosed");
  });

  it("withLock rejects with the loss that aborted its work", async () => {
    await assert.rejects(client.withLock("broken", async ({ signal }) => {
      await client.call("lock.break", { resource: "broken" });
      await sleep(60_000, undefined, { signal });
    }), { code: "lost", message: /lock broken with fence \d+ is lost: the cluster revoked it/ });
  });

  it("a nested reentrant lock re-enters, but concurrent ones exclude each other", async () => {
    const options = { reentrant: true, waitMs: 0 };
    const done = new AbortController();
    await client.withLock("outer", async (outer) => {
      assert.equal(await client.withLock("outer", options, (inner) => inner.fence), outer.fence);
      outer.check();
      const sibling = await new Promise<Lock>((resolve) => {
        void client.withLock("inner", options, (lock) => {
          resolve(lock);
          return once(done.signal, "abort");
        });
      });
      await assert.rejects(client.withLock("inner", options, String), { code: "held" });
      sibling.check();
      done.abort();
    });
    await assert.rejects(client.lock("outer", options), /use withLock, or pass holder/);
  });

  it("a holder re-enters its lock, and needs as many releases", async () => {
    const options = { reentrant: true, holder: {}, waitMs: 0 };
    const [first, second] = [await client.lock("h", options), await client.lock("h", options)];
    await assert.rejects(client.lock("h", { ...options, holder: {} }), { code: "held" });
    await second.release();
    assert.deepEqual([first.state, (await client.holders("h")).length], ["safe", 1]);
    await first.release();
    assert.deepEqual(await client.holders("h"), []);
  });

  it("nested withLock calls in opposite order are a deadlock", async () => {
    const start = new AbortController();
    const other = once(start.signal, "abort").then(() =>
      client.withLock("y", () => client.withLock("x", () => "done")));
    await client.withLock("x", async () => {
      start.abort();
      await waiters("x", 1);
      await assert.rejects(client.withLock("y", { priority: -1 }, String), { code: "deadlock" });
    });
    assert.equal(await other, "done");
  });

  it("concurrent locks within one withLock are not mistaken for a deadlock", async () => {
    const holder = {};
    const q = await client.lock("q", { holder });
    await client.withLock("scope", async () => {
      const p = await client.lock("p");
      const branch = client.withLock("q", String);
      await waiters("q", 1);
      const other = client.withLock("p", { holder }, String);
      await Promise.race([other, branch, waiters("p", 1)]);
      await p.release();
      await other;
      await q.release();
      await branch;
    });
  });

  it("an abort at any moment of an acquire leaves the lock free", async () => {
    for (let turns = 0; turns < 40; turns++) {
      const controller = new AbortController();
      const leaseMs = turns % 2 === 0 ? undefined : 600_000;
      const acquired = client.lock("raced", { leaseMs, signal: controller.signal })
        .then((lock) => lock.release(), (error) => assert.equal(error.code, "cancelled"));
      for (let i = 0; i < turns ** 2 / 4; i++) await new Promise(setImmediate);
      controller.abort();
      await acquired;
      await client.withLock("raced", { waitMs: 20_000 }, String);
    }
  });

  it("several locks, an upgrade and an election work through their options", async () => {
    const both = await client.lock(["m1", { resource: "m2", shared: true }]);
    const reader = await client.lock("m2", { shared: true, waitMs: 0 });
    await assert.rejects(reader.upgrade({ waitMs: 0 }), { code: "held" });
    await both.release();
    await reader.upgrade();
    assert.ok(reader.fence > both.fence);
    assert.match(inspect(reader), /resources: \[ 'm2' \],[^]*fence: \d+,\s+state: 'safe'/);

    const election = client.election("e");
    assert.equal(await election.leader(), undefined);
    const first = await election.campaign("a=1");
    const second = election.campaign("b");
    await waiters("election/e", 1);
    const seen: string[] = [];
    for await (const { value } of election.observe({ waitMs: 0 })) {
      if (seen.push(value) === 1) await first.resign({ to: "b" });
    }
    assert.deepEqual([seen, first.state, (await second).state], [["a=1", "b"], "released", "safe"]);
  });

  it("bad arguments reject instead of throwing or waiting", async () => {
    await assert.rejects(client.lock("a", { wait: 5 } as never), /wait: unknown option/);
    await assert.rejects(client.lock("a", { waitMs: -1 }), { code: "out_of_bounds" });
    await assert.rejects(client.lock([]), { code: "out_of_bounds" });
    await assert.rejects(client.lock(7 as never), { code: "invalid" });
    await assert.rejects(client.withLock("a", {} as never), /expected \(name, work\)/);
  });

  it("a process exits without close, and releases the locks of its session", async () => {
    assert.equal(await run(`
      const client = await connect({ sessionTtlMs: 3600000 });
      await client.withLock("brief", { maxHoldMs: 100 }, (lock) => lock.signal.aborted ||
        require("events").once(lock.signal, "abort")).catch(() => console.log("lost"));
      await client.lock("exit");`), "lost");
    await client.withLock("exit", { waitMs: 20_000 }, String);
  });

  it("close aborts the locks, and leaves no socket, timer or listener", async () => {
    assert.equal(await run(`
      const live = new Map();
      require("async_hooks").createHook({
        init: (id, type) => /^(Timeout|TCPWRAP)$/.test(type) && live.set(id, type),
        destroy: (id) => live.delete(id),
      }).enable();
      const other = await connect();
      const locks = [await other.lock("c1"), await other.lock("c2", { leaseMs: 60000 })];
      const signals = locks.map((lock) => lock.signal);
      const waiting = other.lock("c1").catch((error) => error.code);
      await Promise.all([other.close(), other.close()]);
      for (let i = 0; i < 5; i++) await new Promise(setImmediate);
      console.log(await waiting, signals.map((signal) => signal.aborted).join(),
        process.listenerCount("beforeExit"), [...live.values()].join());`), "closed true,true 0");
  });
});
