// The worker behind `run`: one long poll feeds a limited number of concurrent handlers.

import { onAbort } from "../core/abort";
import { now } from "../core/clock";
import { ignore } from "../core/core";
import { isLateToken, isOutage } from "../core/outage";
import { clearTimeout, setTimeout } from "../core/timers";
import { isRukunError } from "../errors";
import { Job } from "./job";
import { Settler } from "./settling";
import { BATCH_MAX, Source } from "./source";

const POLL_MS = 20_000;
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5000;
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Validated options of `run`. */
export interface WorkerSettings<T> {
  handler: (job: Job<T>) => unknown;
  onError: (error: unknown, job?: Job<T>) => unknown;
  concurrency: number;
  visibilityMs: number | undefined;
  shutdownTimeoutMs: number;
  signal: AbortSignal | undefined;
  deadlineMs: number | undefined;
}

export class Worker<T> implements Settler {
  stoppedAt = Infinity;
  private readonly running = new Set<Job<T>>();
  private readonly stopping = new AbortController();
  /** Resolves the promise that `changed` returned last. */
  private wake = ignore;
  private hasPolled = false;
  private isFinished = false;
  private failure: { error: unknown } | undefined;

  constructor(private readonly source: Source<T>, private readonly settings: WorkerSettings<T>) {}

  /** Returns the number of jobs that were requeued at the shutdown timeout. */
  async run(): Promise<number> {
    const { anchor, closing } = this.source.core;
    const signals = this.settings.signal ? [this.settings.signal, closing] : [closing];
    if (signals.some((signal) => signal.aborted)) return 0;
    const removeListeners = signals.map((signal) => onAbort(signal, () => this.stop()));
    anchor.retain(); // While all slots are busy, no poll keeps the process alive.
    try {
      await this.poll();
      const unfinished = await this.drain();
      if (this.failure !== undefined) throw this.failure.error;
      return unfinished;
    } finally {
      anchor.release();
      for (const remove of removeListeners) remove();
    }
  }

  private stop(): void {
    this.stoppedAt = Math.min(this.stoppedAt, now());
    this.stopping.abort();
    this.wake();
  }

  private fail(error: unknown): void {
    this.failure ??= { error };
    this.stop();
  }

  /** Resolves when a handler ends or the worker stops. */
  private changed(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  private async poll(): Promise<void> {
    const { signal } = this.stopping;
    let pauseMs = RETRY_FIRST_MS;
    while (!signal.aborted) {
      const free = this.settings.concurrency - this.running.size;
      try {
        await (free === 0 ? this.changed() : this.receive(Math.min(free, BATCH_MAX)));
        pauseMs = RETRY_FIRST_MS;
      } catch (error) {
        if (signal.aborted) return;
        // At first, such an error means a wrong argument or a missing permission.
        const mayPass = isLateToken(error) || (isRukunError(error) && error.retryable);
        if (!this.hasPolled && !mayPass) return this.fail(error);
        void this.report(error);
        // The poll has waited already, and a long pause would delay the recovery.
        if (isOutage(error) && !isLateToken(error)) pauseMs = RETRY_FIRST_MS;
        await this.source.core.sleep(pauseMs, signal).catch(ignore);
        pauseMs = Math.min(pauseMs * 2, RETRY_MAX_MS);
      }
    }
  }

  private async receive(max: number): Promise<void> {
    const { visibilityMs, deadlineMs, signal: stop } = this.settings;
    const { signal } = this.stopping;
    const jobs = await this.source.take(
      { max, waitMs: this.hasPolled ? POLL_MS : 0, visibilityMs, keepalive: true, stop },
      { signal, deadlineMs });
    this.hasPolled = true;
    let started = 0;
    while (started < jobs.length && !signal.aborted) void this.process(jobs[started++]);
    if (started < jobs.length) await this.source.requeue(jobs.slice(started));
  }

  private async process(job: Job<T>): Promise<void> {
    this.running.add(job);
    job.worker = this;
    try {
      await job.process(this.settings.handler);
    } catch (error) {
      if (!this.isFinished && !job.isStopError(error)) await this.report(error, job);
    }
    this.running.delete(job);
    this.wake();
  }

  private async report(error: unknown, job?: Job<T>): Promise<void> {
    try {
      await this.settings.onError(error, job);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  private async drain(): Promise<number> {
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.wake();
    }, Math.min(this.settings.shutdownTimeoutMs, TIMER_MAX_MS));
    while (this.running.size > 0 && !isLate) await this.changed();
    clearTimeout(timer);
    this.isFinished = true;
    const unfinished = [...this.running].filter((job) => job.isOpen);
    for (const job of unfinished) job.abandon("the worker reached its shutdown timeout");
    await this.source.requeue(unfinished);
    return unfinished.length;
  }
}
