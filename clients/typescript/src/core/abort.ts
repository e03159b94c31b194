// Listens to abort signals and waits under them.

import { abortError, closedError } from "../errors";
import { clearTimeout, setTimeout } from "./timers";

const TIMER_MAX_MS = 2 ** 31 - 1;

class Listeners extends Set<() => void> {
  readonly notify = (): void => {
    for (const listener of this) listener();
  };
}

const listenersBySignal = new WeakMap<AbortSignal, Listeners>();

/**
 * Calls `listener` when the signal aborts, and returns a function that unsubscribes. All
 * subscribers share one event listener, because Node warns about a leak above ten.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = listenersBySignal.get(signal) ?? new Listeners();
  if (listeners.size === 0) {
    listenersBySignal.set(signal, listeners);
    signal.addEventListener("abort", listeners.notify, { once: true });
  }
  listeners.add(listener);
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) {
      signal.removeEventListener("abort", listeners.notify);
    }
  };
}

/**
 * Waits for `ms`, or until the promise `until` settles. Rejects with `cancelled` when `signal`
 * aborts, and with `closed` when `closing` does. Keeps the process alive.
 */
export function wait(
  ms: number, signal: AbortSignal | undefined, closing: AbortSignal, until?: Promise<unknown>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw abortError(signal);
    if (closing.aborted) throw closedError();
    let timer: NodeJS.Timeout;
    const finish = (error?: unknown): void => {
      clearTimeout(timer);
      stopClosing();
      stopAborting?.();
      if (error === undefined) resolve();
      else reject(error);
    };
    const arm = (leftMs: number): void => {
      timer = leftMs > TIMER_MAX_MS ?
        setTimeout(arm, TIMER_MAX_MS, leftMs - TIMER_MAX_MS) : setTimeout(finish, leftMs);
    };
    const stopAborting = signal && onAbort(signal, () => finish(abortError(signal)));
    const stopClosing = onAbort(closing, () => finish(closedError()));
    arm(Math.max(0, ms));
    until?.then(() => finish(), finish);
  });
}
