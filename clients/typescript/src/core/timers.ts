// The real timers. Fake timers that a user's test installs later must not stop requests, retries
// or keepalives, because the cluster's time keeps running.

import * as timers from "node:timers";
import * as promises from "node:timers/promises";

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
export const { setImmediate: nextIteration, setTimeout: delay } = promises;
export const { nextTick } = process;
