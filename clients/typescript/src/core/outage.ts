// Lets waits continue through an outage that is longer than the deadline of one request.

import { isRukunError, RukunError } from "../errors";
import { now } from "./clock";
import type { Core } from "./core";

const PAUSE_MS = 20;

/** Whether a request ran out of time because the cluster did not serve it. */
export function isOutage(error: unknown): error is RukunError {
  return isRukunError(error) &&
    (error.code === "unavailable" || error.code === "connect" || error.code === "unknown_outcome");
}

/** Pauses before another attempt after an outage. Throws any other error, and any at `until`. */
export async function pauseOrThrow(
  core: Core, error: unknown, until: number, signal: AbortSignal | undefined,
): Promise<void> {
  if (!isOutage(error) || now() + PAUSE_MS >= until) throw error;
  await core.sleep(PAUSE_MS, signal);
}

/** Repeats an attempt that fails because of an outage, until the time `until`. */
export async function outlast<T>(
  core: Core, until: number, signal: AbortSignal | undefined, attempt: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      await pauseOrThrow(core, error, until, signal);
    }
  }
}
