import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { onAbort, wait } from "../src/core/abort";
import { createClock } from "../src/core/clock";

test("the clock counts a suspend, but not a change of the date", () => {
  const time = { monotonic: 100, wall: 5000, sinceBoot: 900 };
  const now = createClock({
    monotonic: () => time.monotonic, wall: () => time.wall, sinceBoot: () => time.sinceBoot,
  });
  time.wall += 3_600_000;
  assert.equal(now(), 100);
  time.wall += 60_000;
  time.sinceBoot += 60_000;
  assert.equal(now(), 60_100);
  time.wall -= 7_200_000;
  assert.equal(now(), 60_100);
});

test("all subscribers of a signal share one listener, which the last one removes", () => {
  const controller = new AbortController();
  const called: number[] = [];
  const stops = [0, 1, 2].map((i) => onAbort(controller.signal, () => called.push(i)));
  assert.equal(getEventListeners(controller.signal, "abort").length, 1);
  stops.forEach((stop) => stop());
  assert.equal(getEventListeners(controller.signal, "abort").length, 0);
  onAbort(controller.signal, () => called.push(3));
  controller.abort();
  assert.deepEqual(called, [3]);
});

test("an endless wait ends only with a signal", async () => {
  const [caller, closer] = [new AbortController(), new AbortController()];
  const aborted = wait(Infinity, caller.signal, closer.signal);
  const closed = wait(Infinity, undefined, closer.signal);
  await wait(5, undefined, closer.signal);
  caller.abort("enough");
  await assert.rejects(aborted, { name: "AbortError", code: "cancelled", cause: "enough" });
  closer.abort();
  await assert.rejects(closed, { name: "RukunError", code: "closed" });
});
