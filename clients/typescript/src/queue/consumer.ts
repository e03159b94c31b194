// The three ways to receive jobs, for one topic or several: take, consume and run.

import { checkOptions, checkSignal, describe, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { withHandlerSignal } from "../core/handler-scope";
import {
  list, optionNames, positiveInteger, requiredName, requireFunction, waitMs,
} from "../fields";
import { JobIterator } from "./iterator";
import { checkVisibility, Job } from "./job";
import { Route, RouteOptions } from "./route";
import { Runner } from "./runner";
import { Poll, Source } from "./source";

export interface TakeOptions extends CallOptions {
  /** The most jobs to receive with one request: 1 (default) to 1,000. */
  max?: number | undefined;
  /** How long to wait for a message. Default: 0 for `take`, and Infinity for `consume`. */
  waitMs?: number | undefined;
  /** How long a job is hidden from other consumers. Default: the topic's visibility timeout. */
  visibilityMs?: number | undefined;
  /**
   * Extends each job in the background until it is settled or lost. See `job.signal`. Default: true
   * for `consume` without `visibilityMs`, and otherwise false.
   */
  keepalive?: boolean | undefined;
}

export interface RunOptions<T = unknown> extends RouteOptions, CallOptions {
  /** Stops the worker gracefully: it takes no more jobs, and waits for the running handlers. */
  signal?: AbortSignal | undefined;
  /** The most handlers that run at once. Default: 8. */
  concurrency?: number | undefined;
  /** The time until the jobs of a dead worker are redelivered. Default: that of the topic. */
  visibilityMs?: number | undefined;
  /**
   * How long a stopping worker waits for its handlers. It then requeues their jobs and aborts each
   * `job.signal`. Default: Infinity.
   */
  shutdownTimeoutMs?: number | undefined;
  /**
   * Stops the worker when this many handlers are still running 30 s after their timeout or the
   * cancellation of their job. `run` then rejects with a `HungHandlersError`. Default: Infinity.
   */
  hungHandlersMax?: number | undefined;
  /**
   * Set this if no handler blocks the event loop. More acks then share a request, but a handler
   * that does block delays the acks of finished jobs. Default: false.
   */
  nonBlocking?: boolean | undefined;
  /**
   * Receives the errors of handlers and acks with their job, and those of polls without one. If it
   * throws, the worker stops and `run` rejects. Default: `console.error`.
   */
  onError?: ((error: unknown, job?: Job<T>) => unknown) | undefined;
}

export interface RunResult {
  /** The number of jobs that were still running at the shutdown timeout. */
  unfinished: number;
}

export interface ConsumerOptions {
  /** `strict` (default) uses a topic only if those before it have no ready message. */
  order?: "strict" | "round_robin" | "rotate" | undefined;
  /** The name that `queue.consumers` and `queue.job` show. Default: the client's name. */
  consumer?: string | undefined;
}

const TOPICS_MAX = 64;
const TAKE_OPTIONS = optionNames<TakeOptions>("max", "waitMs", "visibilityMs", "keepalive");
/** @internal */
export const RUN_OPTIONS = optionNames<RunOptions>(
  "concurrency", "visibilityMs", "shutdownTimeoutMs", "onError", "timeoutMs", "limiter",
  "nonBlocking", "hungHandlersMax");
const CONSUMER_OPTIONS = new Set<keyof ConsumerOptions>(["order", "consumer"]);

/** @internal */
export function checkConsumerOptions(options: ConsumerOptions): void {
  checkOptions(options, CONSUMER_OPTIONS);
  if (!["strict", "round_robin", "rotate"].includes(options.order ?? "strict")) {
    throw invalid("order",
      `expected strict, round_robin or rotate, got ${describe(options.order)}`);
  }
}

function visibilityOf({ visibilityMs }: { visibilityMs?: number }): number | undefined {
  return visibilityMs === undefined ? undefined : checkVisibility(visibilityMs);
}

function pollOf(options: TakeOptions, defaultWaitMs: number): Poll {
  checkOptions(options, TAKE_OPTIONS);
  checkSignal(options.signal);
  return {
    max: positiveInteger("max", options.max ?? 1),
    waitMs: waitMs("waitMs", options.waitMs, defaultWaitMs),
    visibilityMs: visibilityOf(options),
    keepalive: options.keepalive,
    stop: withHandlerSignal(options).signal,
  };
}

/** Receives messages from up to 64 topics with one long poll. `T` is the type of their data. */
export class Consumer<T = unknown> {
  /** @internal */
  protected readonly source: Source<T>;

  /** @internal */
  constructor(core: Core, topics: Iterable<string>, options: ConsumerOptions) {
    checkConsumerOptions(options);
    const names = [...new Set(list("topics", topics))].map((name) => requiredName("topic", name));
    if (names.length < 1 || names.length > TOPICS_MAX) {
      throw invalid("topics", `got ${names.length}; pass 1 to ${TOPICS_MAX}`);
    }
    this.source = new Source(core, names, options.order, options.consumer);
  }

  get topics(): readonly string[] {
    return this.source.topics;
  }

  /** Returns up to `max` jobs, or none after `waitMs`. The caller must settle them. */
  async take(options: TakeOptions = {}): Promise<Job<T>[]> {
    return await this.source.take(pollOf(options, 0), withHandlerSignal(options));
  }

  /**
   * Yields jobs until none has arrived for `waitMs`. An abort makes the loop throw.
   *
   * A job that is not settled when its iteration ends is nacked, unless `job.keep()` was called.
   * When the loop ends, jobs that were received but not yet yielded are released.
   */
  consume(options: TakeOptions = {}): AsyncIterableIterator<Job<T>> {
    return new JobIterator(this.source, pollOf(options, Infinity), options.deadlineMs);
  }

  /**
   * Runs a worker, which passes each job to the handler as `job.process` does and keeps the job
   * alive meanwhile. It retries during an outage. It resolves once `signal` is aborted or the
   * client is closed, and the running handlers have finished.
   */
  async run(handler: (job: Job<T>) => unknown, options: RunOptions<T> = {}): Promise<RunResult> {
    checkOptions(options, RUN_OPTIONS);
    const route = new Route(handler, options);
    return await this.serve(() => route, options);
  }

  /** @internal */
  async serve(routeOf: (topic: string) => Route<T>, options: RunOptions<T>,
    declare?: (topic: string, options: CallOptions) => Promise<void>): Promise<RunResult> {
    checkSignal(options.signal);
    const onError = options.onError ?? ((error: unknown, job?: Job<T>): void => {
      const what = job === undefined ? `cannot consume from ${this.topics.join(", ")}`
        : `job ${job.messageId} of ${job.topic} failed`;
      console.error("rukun: %s:", what, error);
    });
    requireFunction("onError", onError);
    const hungMax = options.hungHandlersMax ?? Infinity;
    const runner = new Runner(this.source, {
      routeOf,
      declare,
      onError,
      concurrency: positiveInteger("concurrency", options.concurrency ?? 8),
      visibilityMs: visibilityOf(options),
      shutdownTimeoutMs: waitMs("shutdownTimeoutMs", options.shutdownTimeoutMs, Infinity),
      hungHandlersMax:
        hungMax === Infinity ? hungMax : positiveInteger("hungHandlersMax", hungMax),
      isNonBlocking: options.nonBlocking === true,
      signal: options.signal,
      deadlineMs: options.deadlineMs,
    });
    return { unfinished: await runner.run() };
  }
}
