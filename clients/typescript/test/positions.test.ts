import assert from "node:assert/strict";
import { test } from "node:test";

import { Positions } from "../src/core/positions";

test("a malformed read position does not replace the known one", () => {
  for (const malformed of ["1=9", `${"f".repeat(17)}:1=9`]) {
    const positions = new Positions();
    positions.merge("ab:1=5");
    positions.merge(malformed);
    assert.equal(positions.of(1), "ab:1=5");
  }
});
