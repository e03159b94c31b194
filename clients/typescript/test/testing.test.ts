import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { startNode } from "../src/testing";
import { until } from "./fixture";

function isListening(address: string): Promise<boolean> {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
  return once(socket, "connect").then(() => true, () => false).finally(() => socket.destroy());
}

test("clean empties the node, whatever the shell's variables say", async () => {
  Object.assign(process.env,
    { RUKUN_CA: "/missing", RUKUN_CERT: "/missing", RUKUN_TOKEN: "x", RUKUND_GROUPS: "x" });
  const node = await startNode();
  const client = await node.connect();
  await client.cache().put("k", 1);
  await node.clean();
  assert.equal(await client.cache().get("k"), undefined);
  await client.close();
  await node.close();
  assert.equal(await isListening(node.rpc), false);
});

test("a node and its data disappear when the process exits or is killed", async () => {
  for (const end of ["", 'process.kill(process.pid, "SIGKILL")']) {
    const directory = mkdtempSync(join(tmpdir(), "rukun-test-"));
    const script = `require(${JSON.stringify(require.resolve("../src/testing"))}).startNode()
      .then((node) => process.stdout.write(node.rpc, () => { ${end} }))`;
    const child = spawn(process.execPath, ["-e", script],
      { env: { ...process.env, TMPDIR: directory }, stdio: ["ignore", "pipe", "inherit"] });
    const [[address]] = await Promise.all([once(child.stdout, "data"), once(child, "exit")]);
    await until(async () => readdirSync(directory).length === 0 && !await isListening(`${address}`));
    rmSync(directory, { recursive: true });
  }
});

test("a node that cannot start says why", async () => {
  await assert.rejects(startNode({ program: "/missing/rukund" }), /ENOENT.*set RUKUND/);
  await assert.rejects(startNode({ program: process.execPath }), /failed to start:\n.*--data/);
});
