// Ends the waits inside a handler at its timeout, even if the handler passes no signal.

import { AsyncLocalStorage } from "node:async_hooks";
import type { CallOptions } from "./core";
import { setTimeout } from "./timers";

/** The limit of a wait that starts after the timeout, as in the cleanup of a handler. */
const LATE_WAIT_MS = 2000;

const scopes = new AsyncLocalStorage<{ signal: AbortSignal | undefined } | undefined>();

/** Work that outlives the handler leaves the scope when the handler returns. */
export async function inHandlerScope(signal: AbortSignal, handler: () => unknown): Promise<void> {
  const scope: { signal: AbortSignal | undefined } = { signal };
  try {
    await scopes.run(scope, handler);
  } finally {
    scope.signal = undefined;
  }
}

export function outsideHandlerScope(work: () => void): void {
  scopes.run(undefined, work);
}

/** Makes the timeout of the calling handler the default signal of a wait. */
export function withHandlerSignal<O extends CallOptions>(options: O): O {
  const signal = scopes.getStore()?.signal;
  if (!signal || options.signal !== undefined) return options;
  if (!signal.aborted) return { ...options, signal };
  const late = new AbortController();
  setTimeout(() => late.abort(signal.reason), LATE_WAIT_MS).unref();
  return { ...options, signal: late.signal };
}
