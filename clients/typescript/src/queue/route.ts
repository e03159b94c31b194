// A handler with its timeout and rate limit.

import { AsyncResource } from "node:async_hooks";
import { describe, invalid, milliseconds } from "../core/arguments";
import { ignore } from "../core/core";
import { inHandlerScope } from "../core/handler-scope";
import { clearTimeout, nextIteration, setTimeout } from "../core/timers";
import { RukunError } from "../errors";
import { requireFunction } from "../fields";
import { Limiter } from "../limiter";
import { Admission } from "./admission";
import { Job } from "./job";
import { currentJob } from "./retention";
import { finish, mayBeUnfinished } from "./returned-work";

/** The options that a worker has for all handlers, and that each handler can replace. */
export interface RouteOptions {
  /**
   * Limits the run time of a handler, up to 24 days. The worker then aborts `job.signal`, nacks the
   * job and frees the slot. It skips a topic while more than `concurrency` of its handlers continue
   * after their timeout, for up to 30 s each. Default: Infinity.
   */
  timeoutMs?: number | undefined;
  /** Must grant one token before a job starts. Otherwise, the job is snoozed. */
  limiter?: Limiter | undefined;
}

export interface HandlerObserver<T> {
  /** The handler has returned or thrown, possibly long after its timeout. */
  onReturn(job: Job<T>): void;
  onTimeout(job: Job<T>): void;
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
  async run(job: Job<T>, observer: HandlerObserver<T>): Promise<void> {
    const { handler, timeoutMs } = this;
    const work = async (): Promise<void> => {
      const result = await handler(job);
      if (mayBeUnfinished(result)) await finish(result);
    };
    const call = async (): Promise<void> => {
      try {
        // In its own resource, a handler's `enterWith` cannot reach the context of later jobs.
        await new AsyncResource("RukunJob").runInAsyncScope(() => currentJob.run(job, work));
      } finally {
        observer.onReturn(job);
      }
    };
    if (timeoutMs === Infinity) return await call();

    const waits = new AbortController();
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
      if (await Promise.race([inHandlerScope(waits.signal, call), expired]) !== EXPIRED) return;
    } finally {
      job.onPending = ignore;
      clearTimeout(timer);
    }
    const error =
      new RukunError("cancelled", `the handler exceeded its timeout of ${timeoutMs} ms`);
    error.name = "TimeoutError";
    observer.onTimeout(job);
    job.interrupt(error);
    waits.abort(error);
    throw error;
  }
}
