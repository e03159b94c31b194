// Wakes a job that is snoozed until a job set ends. See `Job.waitFor`.

import { onAbort } from "../core/abort";
import { now } from "../core/clock";
import { Core, ignore } from "../core/core";
import { nextIteration } from "../core/timers";
import { isRukunError } from "../errors";
import { awaitEnd } from "./awaited";
import { BATCH_MAX } from "./source";

const SNOOZE_MIN_MS = 20_000;
const SNOOZE_MAX_MS = 300_000;

let hasWarned = false;

/** The IDs of each topic's next redrive. */
const pendingWakes = new WeakMap<Core, Map<string, string[]>>();

/** The job runs again after this time even if its worker has died, and then waits again. */
export function nestingSnoozeMs(set: { created_at: number }): number {
  const quarter = Math.ceil((Date.now() - set.created_at) / 4);
  return Math.min(Math.max(quarter, SNOOZE_MIN_MS), SNOOZE_MAX_MS);
}

async function redrive(core: Core, topic: string, ids: string[]): Promise<void> {
  try {
    await core.request("queue.redrive", { topic, ids }, { background: true });
  } catch (error) {
    if (!isRukunError(error, "forbidden") || hasWarned) return;
    hasWarned = true;
    console.warn(`rukun: ${topic}: without the permission queue.redrive, a job notices the ` +
      "end of a job set up to 5 minutes late");
  }
}

/** The jobs that become due in one event loop iteration share a request. */
async function wake(core: Core, topic: string, id: string): Promise<void> {
  const topics = pendingWakes.get(core) ?? new Map<string, string[]>();
  pendingWakes.set(core, topics);
  const others = topics.get(topic);
  if (others) return void others.push(id);
  const ids = [id];
  topics.set(topic, ids);
  await nextIteration();
  topics.delete(topic);
  while (ids.length > 0) void redrive(core, topic, ids.splice(0, BATCH_MAX));
}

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
  if (now() < until) await wake(core, job.topic, job.messageId);
}
