// A handler with its timeout and rate limit.

import { describe, invalid, milliseconds } from "../core/arguments";
import { now } from "../core/clock";
import { clearTimeout, nextIteration, setTimeout } from "../core/timers";
import { RukunError } from "../errors";
import { requireFunction } from "../fields";
import { Limiter } from "../limiter";
import { Job } from "./job";

/** The options that a worker has for all handlers, and that each handler can replace. */
export interface RouteOptions {
  /**
   * Limits the run time of a handler, up to 24 days. The worker then aborts `job.signal`, nacks the
   * job and frees the slot, even if the handler continues. Default: Infinity.
   */
  timeoutMs?: number | undefined;
  /** Must grant one token before a job starts. Otherwise, the job is snoozed. */
  limiter?: Limiter | undefined;
}

const EXPIRED = Symbol("expired");
const TIMER_MAX_MS = 2 ** 31 - 1;
/** The snooze of a job whose limiter cannot be asked. */
const LIMITER_ERROR_MS = 1000;
const RETRY_AFTER_MAX_MS = 86_400_000;
/** The longest time over which the jobs that a limiter denies are spread. */
const SPREAD_MAX_MS = 300_000;

/** @internal */
export class Route<T> {
  private readonly timeoutMs: number;
  private readonly limiter: Limiter | undefined;
  /** For the next job that the limiter denies. */
  private nextWakeUp = -Infinity;

  constructor(private readonly handler: (job: Job<T>) => unknown, own: RouteOptions,
    defaults: RouteOptions = {}) {
    requireFunction("handler", handler);
    const timeoutMs = own.timeoutMs ?? defaults.timeoutMs ?? Infinity;
    this.timeoutMs =
      timeoutMs === Infinity ? timeoutMs : milliseconds("timeoutMs", timeoutMs, 1, TIMER_MAX_MS);
    this.limiter = own.limiter ?? defaults.limiter;
    if (this.limiter !== undefined && !(this.limiter instanceof Limiter)) {
      throw invalid("limiter", `expected a Limiter, got ${describe(this.limiter)}`);
    }
  }

  /** Calls the handler, or snoozes the job. At the timeout, it leaves the handler behind. */
  async run(job: Job<T>, report: (error: unknown) => Promise<void>): Promise<unknown> {
    const { handler, limiter, timeoutMs } = this;
    if (limiter) {
      const delayMs = await this.admit(limiter, report);
      if (!job.isOpen) return; // The worker has reached its shutdown timeout.
      if (delayMs !== undefined) return await job.snooze(delayMs);
    }
    if (timeoutMs === Infinity) return await handler(job);

    let timer: ReturnType<typeof setTimeout> | undefined;
    // Backpressure on the handler's own ack is not a failure, so the timeout waits for the ack, and
    // then lets the handler return.
    const expired = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, timeoutMs).unref();
    }).then(() => job.untilQuiet()).then(() => nextIteration(EXPIRED));
    try {
      if (await Promise.race([handler(job), expired]) !== EXPIRED) return;
    } finally {
      clearTimeout(timer);
    }
    const error =
      new RukunError("cancelled", `the handler exceeded its timeout of ${timeoutMs} ms`);
    error.name = "TimeoutError";
    job.interrupt(error);
    throw error;
  }

  /** Takes a token, or returns for how long to snooze the job. */
  private async admit(limiter: Limiter,
    report: (error: unknown) => Promise<void>): Promise<number | undefined> {
    let retryAfterMs: number;
    try {
      const decision = await limiter.take();
      if (decision.allowed) return undefined;
      retryAfterMs = Math.min(decision.retryAfterMs, RETRY_AFTER_MAX_MS);
    } catch (error) {
      await report(error);
      return LIMITER_ERROR_MS; // That is not the job's failure.
    }
    // A backlog wakes up at twice the limiter's rate. Otherwise, all of its jobs would be delivered
    // and snoozed again for each token.
    const time = now();
    let delayMs = this.nextWakeUp - time;
    if (delayMs < retryAfterMs || delayMs > retryAfterMs + SPREAD_MAX_MS) delayMs = retryAfterMs;
    this.nextWakeUp = time + delayMs + limiter.intervalMs / 2;
    return delayMs;
  }
}
