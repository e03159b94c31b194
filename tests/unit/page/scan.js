/* The search of server/ui/scan.js, against scripted responses. */
"use strict";

const assert = require("node:assert");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");

const source = fs.readFileSync(path.join(__dirname, "../../../server/ui/scan.js"), "utf8");
const { Scan, reasonGroup } = new Function(`${source}; return { Scan, reasonGroup };`)();

const letter = (id, reason, failedAt) =>
  ({ message_id: id, state: "dead", failed_at: failedAt, headers: { "rukun-reason": reason } });
const failure = code => Object.assign(new Error(code), { code });

/* Returns a scan that gets these responses, and the cursors that it sends. */
function scripted(responses, group) {
  const cursors = [];
  const peek = async ({ after }) => {
    cursors.push(after);
    const response = responses.shift();
    if (response instanceof Error) throw response;
    return response;
  };
  return [new Scan(peek, { topic: "t" }, group), cursors];
}

test("a search continues through empty pages, and starts again if its cursor is gone", async () => {
  const [scan, cursors] = scripted([
    { messages: [], examined: 9, after: "a" }, { messages: [letter("1")], after: "b" },
    failure("gone"), { messages: [letter("1"), letter("2")], examined: 12 }]);
  await scan.run(() => {});
  assert.deepStrictEqual(cursors, [undefined, "a", "b", undefined]);
  assert.deepStrictEqual(scan.messages.map(one => one.message_id), ["1", "2"]);
  assert.deepStrictEqual([scan.status, scan.examined], ["done", 12]);
});

test("a search that was stopped or has failed continues at its cursor", async () => {
  const [scan, cursors] = scripted(
    [{ messages: [], after: "a" }, failure("unavailable"), { messages: [letter("1")] }]);
  await scan.run(() => scan.stop());
  assert.deepStrictEqual([scan.status, cursors.length], ["stopped", 1]);
  await scan.run(() => {});
  assert.deepStrictEqual([scan.status, scan.error], ["stopped", "unavailable"]);
  await scan.run(() => {});
  assert.deepStrictEqual([scan.status, scan.error, scan.matches.size], ["done", undefined, 1]);
  assert.deepStrictEqual(cursors, [undefined, "a", "a"]);
});

test("groups ignore IDs and later lines, and have the times that were recorded", async () => {
  const messages = [letter("1", "HTTP 503"), letter("2", "no order A-1234\n  at x", 30),
    letter("3", "no order 98765", 10), letter("4", "no order 5555")];
  const [scan] = scripted([{ messages }]);
  await scan.run(() => {});
  assert.deepStrictEqual(scan.groups(), [
    { reason: "no order *", size: 3, hasDead: true, first: 10, last: 30 },
    { reason: "HTTP 503", size: 1, hasDead: true }]);
  assert.strictEqual(reasonGroup({}), "(no reason)");
  const [one] = scripted([{ messages }], "HTTP 503");
  await one.run(() => {});
  assert.deepStrictEqual([...one.matches.keys()], ["1"]);
});
