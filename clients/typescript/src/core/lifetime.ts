// Decides when the process may exit. Sockets and timers never keep it alive, only unfinished work.

import { clearInterval, setInterval } from "./timers";

const NEVER_MS = 2 ** 31 - 1;

/** Keeps the process alive while it has been retained more often than released. */
export class ProcessAnchor {
  private count = 0;
  private readonly timer = setInterval(() => undefined, NEVER_MS).unref();

  get isRetained(): boolean {
    return this.count > 0;
  }

  retain(): void {
    if (this.count++ === 0) this.timer.ref();
  }

  release(): void {
    if (--this.count === 0) this.timer.unref();
  }

  stop(): void {
    clearInterval(this.timer);
  }
}

const exitHandlers = new Set<() => void>();

function runExitHandlers(): void {
  for (const handler of exitHandlers) handler();
}

/** Calls `handler` when the process runs out of work. Returns a function that unsubscribes. */
export function beforeExit(handler: () => void): () => void {
  if (exitHandlers.size === 0) process.on("beforeExit", runExitHandlers);
  exitHandlers.add(handler);
  return () => {
    exitHandlers.delete(handler);
    if (exitHandlers.size === 0) process.off("beforeExit", runExitHandlers);
  };
}
