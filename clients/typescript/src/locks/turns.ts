// Passes grants that arrive together to their callers one at a time.
//
// Promises that settle together resume their callers back to back. If the first caller blocks the
// event loop, the others would get locks that were checked before that pause.

import { nextTick } from "../core/timers";

const waiting: (() => void)[] = [];

function resumeNext(): void {
  waiting.shift()?.();
  // A tick that a microtask schedules runs after all microtasks, and so after that caller.
  if (waiting.length > 0) void Promise.resolve().then(() => nextTick(resumeNext));
}

/** Resolves once the callers of earlier turns have run up to their next wait. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (waiting.push(resolve) === 1) nextTick(resumeNext);
  });
}
