import assert from "node:assert/strict";
import { test } from "node:test";

import { MemberKeys } from "../src/queue/member-keys";
import { encodeValue } from "../src/values";

test("the key of a job is a string or an integer", () => {
  const keys = new MemberKeys((job: unknown) => job);
  const add = (key: unknown) => keys.add(key, encodeValue(1, "job"));
  assert.deepEqual(["a", 7, BigInt(8)].map(add), ["a", "7", "8"]);
  for (const key of [undefined, null, 1.5, {}]) {
    assert.throws(() => add(key), /expected it to return a string or an integer/);
  }
});
