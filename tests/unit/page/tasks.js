/* Look-alikes of tasks for server/ui/tasks.js. tests/api/sqs/external/test_task_names.py has the
 * messages of the real producers. */
"use strict";

const assert = require("node:assert");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");

const source = ["text", "tasks"].map(part =>
  fs.readFileSync(path.join(__dirname, `../../../server/ui/${part}.js`), "utf8")).join("");
const ui =
  new Function(`${source}; return { parseJson, plain, taskOf, taskTitle, taskSummary };`)();

const base64 = text => Buffer.from(text).toString("base64");
const envelope = changes => ({
  body: base64('[[9007199254740993], {"to": "Zoë"}, {}]'), "content-type": "application/json",
  headers: { task: "send" }, properties: { body_encoding: "base64" }, ...changes });
const record = changes =>
  ({ id: "1", task: "send", arguments: "[[1], {}]", enqueued_at: 1, ...changes });

function shown(payload, field = "message") {
  const task = ui.taskOf(ui.plain(ui.parseJson(JSON.stringify({ [field]: payload }))));
  return task && [ui.taskTitle(task), ui.taskSummary(task)];
}

test("an envelope is read in each of its stored forms, with all digits", () => {
  const text = JSON.stringify(envelope());
  for (const form of [[envelope()], [text], [base64(text)], [base64(text), "message_base64"]])
    assert.deepStrictEqual(shown(...form), ["send", '9007199254740993, to="Zoë"']);
});

test("a list shows the description that the producer chose", () => {
  const headers = { task: "send", argsrepr: "(<secret>,)", kwargsrepr: "{}" };
  assert.deepStrictEqual(shown(envelope({ headers })), ["send", "<secret>"]);
});

test("a shadow name replaces the task's", () => {
  for (const [shadow, name] of [["alias", "alias"], [null, "send"]])
    assert.strictEqual(shown(envelope({ headers: { task: "send", shadow } }))[0], name);
});

test("a corrupt body leaves the name", () => {
  for (const body of ["", "%", "/w==", ...["null", "[1, 2]", "[[", "[".repeat(1e5)].map(base64)])
    assert.deepStrictEqual(shown(envelope({ body })), ["send", "not decoded: application/json"]);
  assert.deepStrictEqual(shown(record({ arguments: "[[NaN], {}]" })), ["send", "[[NaN], {}]"]);
});

test("other payloads are not tasks", () => {
  for (const payload of [null, 1, [], "", "{", "eyJ", "eyJhIjoxfQ.x.y", { task: "send", id: "1" }])
    assert.strictEqual(shown(payload), undefined);
  for (const wrong of [undefined, null, 1, true, [], {}]) {
    for (const key of Object.keys(envelope()))
      assert.strictEqual(shown(envelope({ [key]: wrong })), undefined);
    for (const key of ["id", "task", "arguments"])
      assert.strictEqual(shown(record({ [key]: wrong })), undefined);
    assert.strictEqual(shown(envelope({ headers: { task: wrong } })), undefined);
  }
});
