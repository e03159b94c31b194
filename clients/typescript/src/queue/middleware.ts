// Runs a handler inside middleware.

import { ignore } from "../core/core";
import type { Job } from "./job";
import { finish, mayBeUnfinished } from "./returned-work";

/**
 * Runs around a worker's handlers, in their async context and within their timeout. `next` runs the
 * inner middleware and the handler, and rejects with their error, or with that of the timeout if
 * they end late. A snooze is no error.
 *
 * The job is acked only if the handler has succeeded. So the attempt fails if the middleware
 * throws, catches the error of `next`, or does not call `next`. To skip a job or to handle an error,
 * settle the job.
 */
export type Middleware = (job: Job, next: () => Promise<void>) => unknown;

type Handler = (job: Job) => unknown;

async function runInside(handler: Handler, job: Job): Promise<void> {
  try {
    const result = await handler(job);
    if (mayBeUnfinished(result)) await finish(result);
  } catch (error) {
    if (!job.isWaitError(error)) throw error;
  }
  if (job.isLost && (job.signal.reason as Error).name === "TimeoutError") job.check();
}

/** @internal The first middleware is outermost. */
export function withMiddleware(handler: Handler, middleware: readonly Middleware[]): Handler {
  return middleware.reduceRight<Handler>((inner, outer) => async (job) => {
    let outcome: Promise<void> | undefined;
    try {
      await outer(job, () => {
        outcome = runInside(inner, job);
        outcome.catch(ignore);
        return outcome;
      });
    } finally {
      // The middleware may not have awaited it, and a retry must not run beside the handler.
      await outcome?.catch(ignore);
      await job.untilQuiet();
    }
    if (job.isSettled) return;
    if (outcome === undefined) {
      throw new Error("a middleware neither ran the handler nor settled the job; to skip a job, " +
        "call job.ack()");
    }
    await outcome;
  }, handler);
}
