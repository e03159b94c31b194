// Wakes a job that is snoozed until a job set ends. See `Job.waitFor`.

import { onAbort } from "../core/abort";
import { now } from "../core/clock";
import { Core, ignore } from "../core/core";
import { isRukunError } from "../errors";
import { awaitEnd } from "./awaited";

/** The job runs again after this time even if its worker has died, and then waits again. */
export const NESTING_SNOOZE_MS = 300_000;

let hasWarned = false;

/**
 * @internal Makes the job ready when the set has ended. A stopping worker does so at once, and
 * another one takes over the waiting. Never rejects.
 *
 * @param until The end of the snooze. A later redrive could hit another delivery of the job.
 */
export async function wakeAfter(core: Core, job: { topic: string; messageId: string },
  { topic, name }: { topic: string; name: string }, until: number,
  stop: AbortSignal | undefined): Promise<void> {
  const waiting = new AbortController();
  const removeListener = stop ? onAbort(stop, () => waiting.abort()) : ignore;
  if (!stop?.aborted) {
    // After an error, the job's next run finds out more.
    await awaitEnd(core, "jobset.info", { topic, name },
      { timeoutMs: Math.max(Math.ceil(until - now()), 0), signal: waiting.signal }).catch(ignore);
  }
  removeListener();
  if (now() >= until) return;
  try {
    await core.request("queue.redrive", { topic: job.topic, ids: [job.messageId] },
      { background: true });
  } catch (error) {
    if (!isRukunError(error, "forbidden") || hasWarned) return;
    hasWarned = true;
    console.warn(`rukun: ${job.topic}: without the permission queue.redrive, a job notices the ` +
      "end of a job set up to 5 minutes late");
  }
}
