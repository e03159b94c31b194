// Token sources and the application's callbacks, against a scripted node.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { ConnectOptions } from "../src";
import { readSettings } from "../src/core/options";
import { currentToken } from "../src/core/token";
import { FakeNode, TestContext, until } from "./fake-node";

const PUT = { key: "k", value: 1 };

function tokenFile(t: TestContext, content: string | Buffer): string {
  const directory = mkdtempSync(join(tmpdir(), "rukun-token-"));
  t.after(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "token"), content);
  return join(directory, "token");
}

describe("tokens", { concurrency: true }, () => {
  it("a token file is trimmed, and RUKUN_TOKEN_FILE is the last choice", async (t) => {
    const file = { RUKUN_TOKEN_FILE: tokenFile(t, "\ufeffapp.file\r\n") };
    const both = { ...file, RUKUN_TOKEN: "app.variable" };
    const cases: [ConnectOptions, Record<string, string>, string | undefined][] = [
      [{}, file, "app.file"],
      [{}, both, "app.variable"],
      [{ token: "" }, file, undefined],
      [{ tokenFile: "" }, file, undefined],
      [{ tokenFile: tokenFile(t, "app.option") }, both, "app.option"],
      [{ tokenProvider: async () => " app.callback\n" }, both, "app.callback"],
    ];
    for (const [options, environment, token] of cases) {
      assert.equal(await currentToken(readSettings(options, environment).token), token);
    }
  });

  it("connecting names the cause if there is no token to read", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const empty = tokenFile(t, "\r\n");
    const cases: [ConnectOptions, RegExp][] = [
      [{ tokenFile: empty }, /the token file ".*token" is empty/],
      [{ tokenFile: `${empty}.missing` }, /cannot read the token file ".*missing": ENOENT/],
      [{ tokenProvider: () => Promise.reject(new Error("sealed")) }, /the callback failed: sealed/],
      [{ tokenProvider: () => undefined as never }, /expected a string/],
    ];
    for (const [options, message] of cases) {
      await assert.rejects(node.connect(t, options), { code: "invalid", message });
    }
  });

  it("no part of the error shows a token that was given as the file", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const secret = "abcdefghij234".repeat(4);
    await assert.rejects(node.connect(t, { tokenFile: `app.${secret}` }),
      (error) => /ENOENT/.test(inspect(error)) && !inspect(error).includes(secret));
    await assert.rejects(node.connect(t, { tokenFile: [...secret].join("\0") }),
      (error) => !/b\W+x00c/.test(inspect(error)));
  });

  it("a callback that hangs once is called again", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const tokens = [new Promise<string>(() => {})];
    await node.connect(t, { lazy: true, deadlineMs: 20, tokenProvider: () => tokens.pop() ?? "b" });
    assert.equal((await node.next("hello")).fields.token, "b");
  });

  it("a rejected request is repeated only if the token has changed", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const path = tokenFile(t, "old");
    const client = await node.connect(t, { tokenFile: path });
    node.handlers["cache.put"] = ({ socket, fail, reply }) =>
      node.received("hello").find((hello) => hello.socket === socket)?.fields.token === "new" ?
        reply({ ok: true }) : fail("unauthorized");
    await assert.rejects(client.call("cache.put", PUT), { code: "unauthorized" });
    writeFileSync(path, "new");
    assert.deepEqual(await client.call("cache.put", PUT), { ok: true });
    assert.equal(node.received("cache.put").length, 3);
  });

  it("calls fail once most nodes reject the token, but not because of one", async (t) => {
    const nodes = await FakeNode.start(t, 3);
    const [n1, n2, n3] = nodes;
    const client = await n1.connect(t, { endpoints: nodes.map(({ address }) => address) });
    const hellos = n3.received("hello").length;
    n3.handlers.hello = ({ fail }) => fail("unauthorized");
    for (const node of nodes) node.down();
    n3.up();
    let code: string | undefined;
    const get = client.call("cache.get", { key: "k" }).catch((error) => code = error.code);
    await n3.next("hello", hellos + 3);
    assert.equal(code, undefined);
    n2.handlers.hello = n3.handlers.hello;
    n2.up();
    assert.equal(await get, "unauthorized");
  });

  it("a rejected hello is repeated if the token has changed", async (t) => {
    const [node] = await FakeNode.start(t, 1);
    const { hello } = node.handlers;
    node.handlers.hello = (request) =>
      request.fields.token === "new" ? hello?.(request) : request.fail("unauthorized");
    const tokens = ["new", "old"];
    const client = await node.connect(t, { tokenProvider: () => tokens.pop() ?? "new" });
    assert.equal(client.state, "connected");
  });
});

it("onCall runs once per call, in the context of the caller", async (t) => {
  const [node] = await FakeNode.start(t, 1);
  const context = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const client = await node.connect(t, {
    onCall: ({ operation, error, durationMs }) =>
      seen.push([context.getStore(), operation, error?.code, durationMs > 0]),
  });
  const put = context.run("a", () => client.cache().put("k", 1));
  (await node.next("cache.put", 0)).fail("unavailable");
  (await node.next("cache.put", 1)).reply({});
  await put;
  node.handlers["lock.acquire"] = ({ fail }) => fail("held");
  await assert.rejects(context.run("b", () => client.lock("l", { waitMs: 0 })), { code: "held" });
  await client.close();
  assert.deepEqual(seen,
    [["a", "cache.put", undefined, true], ["b", "lock.acquire", "held", true]]);
});

it("a callback that throws or rejects is logged, and does not affect the client", async (t) => {
  const [node] = await FakeNode.start(t, 1);
  const { error: log } = console;
  const logged: unknown[] = [];
  console.error = (_, name) => logged.push(name);
  const client = await node.connect(t, {
    onStateChange: () => Promise.reject(new Error("rejected")), onCall: () => assert.fail("thrown"),
  });
  t.after(() => Object.assign(console, { error: log }));
  await until(() => logged.length === 1);
  assert.equal((await client.cluster()).cluster, "fake");
  assert.deepEqual(logged, ["onStateChange", "onCall"]);
});
