// A handler with its timeout and rate limit.

import { describe, invalid, milliseconds } from "../core/arguments";
import { ignore } from "../core/core";
import { clearTimeout, nextIteration, setTimeout } from "../core/timers";
import { RukunError } from "../errors";
import { requireFunction } from "../fields";
import { Limiter } from "../limiter";
import { Admission } from "./admission";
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

/** @internal */
export class Route<T> {
  readonly admission: Admission | undefined;
  private readonly timeoutMs: number;

  constructor(private readonly handler: (job: Job<T>) => unknown, own: RouteOptions,
    defaults: RouteOptions = {}) {
    requireFunction("handler", handler);
    const timeoutMs = own.timeoutMs ?? defaults.timeoutMs ?? Infinity;
    this.timeoutMs =
      timeoutMs === Infinity ? timeoutMs : milliseconds("timeoutMs", timeoutMs, 1, TIMER_MAX_MS);
    const limiter = own.limiter ?? defaults.limiter;
    if (limiter !== undefined && !(limiter instanceof Limiter)) {
      throw invalid("limiter", `expected a Limiter, got ${describe(limiter)}`);
    }
    this.admission = limiter && new Admission(limiter);
  }

  /** Calls the handler. At the timeout, it leaves the handler behind. */
  async run(job: Job<T>): Promise<unknown> {
    const { handler, timeoutMs } = this;
    if (timeoutMs === Infinity) return await handler(job);

    let timer: ReturnType<typeof setTimeout> | undefined;
    // Backpressure on the handler's own ack is not a failure, so the timeout waits for the ack, and
    // then lets the handler return. It restarts after `full`, so that the handler can react.
    const expired = new Promise<typeof EXPIRED>((resolve) => {
      const restart = (): void => {
        clearTimeout(timer);
        const own = setTimeout(() => void job.untilQuiet().then(nextIteration).then(() => {
          if (timer === own) resolve(EXPIRED);
        }), timeoutMs).unref();
        timer = own;
      };
      job.onPending = restart;
      restart();
    });
    try {
      if (await Promise.race([handler(job), expired]) !== EXPIRED) return;
    } finally {
      job.onPending = ignore;
      clearTimeout(timer);
    }
    const error =
      new RukunError("cancelled", `the handler exceeded its timeout of ${timeoutMs} ms`);
    error.name = "TimeoutError";
    job.interrupt(error);
    throw error;
  }
}
