// Keeps a job from starting beside a handler that it must not overlap with.

import { wait } from "../core/abort";
import { now } from "../core/clock";
import { ignore } from "../core/core";
import { isRukunError } from "../errors";
import { isAwaited, jobSetKey } from "./awaited";
import type { Job } from "./job";

/** How long a job waits in its slot for a handler that should be about to return. */
const WAIT_MS = 2000;
/** The range of the delay with which a blocked job is returned. */
const POSTPONE_MIN_MS = 1000;
const POSTPONE_MAX_MS = 10_000;
/** The time between two warnings about one blocking handler. */
const LOG_INTERVAL_MS = 60_000;

/** See `extraSuspects`. */
const RAMP_STEP = 2;
/** Running shorter suspects one by one costs little, and protects them from each other. */
const RAMP_RUN_MIN_MS = 8000;
const RAMP_RESET_MS = 30_000;

const SAME_JOB = "its previous handler is still running";
const SAME_GROUP = "a handler of its ordering group is still running";
const OTHER_SUSPECT = "another job that may crash the worker is running";

/** A handler that has not returned, even if its job has timed out or is lost. */
interface LiveHandler<T> {
  readonly job: Job<T>;
  readonly startedAt: number;
  /** It has exceeded its timeout. */
  isAbandoned: boolean;
  loggedAt: number;
}

interface Blockage<T> {
  by: LiveHandler<T>;
  why: string;
}

function keyOf({ topic }: { topic: string }, name: string | undefined): string {
  return `${topic}\0${name ?? ""}`;
}

/** Whether a single timeout has made it a suspect, because it has one attempt left. */
function isFirstTimeout(job: Pick<Job, "mustRunAlone" | "failures">): boolean {
  return job.mustRunAlone && job.failures === 1;
}

/** @internal The live handlers of one worker. */
export class Gate<T> {
  private readonly byMessage = new Map<string, LiveHandler<T>>();
  private readonly byGroup = new Map<string, LiveHandler<T>>();
  /** Without the abandoned ones. */
  private readonly suspects = new Set<LiveHandler<T>>();
  private readonly abandonedByTopic = new Map<string, number>();
  private readonly waiters = new Set<() => void>();
  /**
   * How many suspects with a single timeout may run besides one. One kill of a worker makes
   * suspects of all its jobs, and each one that returns makes an innocent cause more likely.
   */
  private extraSuspects = 0;
  private rampedAt = -Infinity;

  constructor(private readonly heldBack: ReadonlySet<Job<T>>,
    private readonly stopping: AbortSignal) {}

  abandonedCount(topic: string): number {
    return this.abandonedByTopic.get(topic) ?? 0;
  }

  has(job: Job<T>): boolean {
    return this.handlerOf(job) !== undefined;
  }

  /** Whether the job is a suspect whose turn has come. */
  mayIsolate(job: Job<T>): boolean {
    return job.mustRunAlone && !this.liveSuspect() && !this.blockage(job);
  }

  /** Registers the job's handler unless it is blocked. The caller then has to call `leave`. */
  tryEnter(job: Job<T>): boolean {
    if (this.blockage(job)) return false;
    const handler = { job, startedAt: now(), isAbandoned: false, loggedAt: -Infinity };
    this.byMessage.set(keyOf(job, job.messageId), handler);
    if (job.group) this.byGroup.set(keyOf(job, job.group), handler);
    if (!job.mustRunAlone) return true;
    if (this.suspects.size === 0 && now() - this.rampedAt > RAMP_RESET_MS) this.extraSuspects = 0;
    this.suspects.add(handler);
    return true;
  }

  /** Call this before `leave` if the handler has returned. */
  noteReturn(job: Job<T>): void {
    const handler = this.handlerOf(job);
    if (!isFirstTimeout(job) || handler?.isAbandoned !== false) return;
    if (now() - handler.startedAt < RAMP_RUN_MIN_MS) return;
    this.extraSuspects += RAMP_STEP;
    this.rampedAt = now();
  }

  /**
   * Waits for a blocked job's turn, or disposes of the job. It is not held for long, because a
   * crash would use its attempt.
   *
   * @returns Whether the job has entered. If not, the caller requeues a job that is still open.
   */
  async enter(job: Job<T>, report: (error: unknown) => Promise<void>): Promise<boolean> {
    const blockage = this.blockage(job);
    if (!blockage) return this.tryEnter(job);
    const { by, why } = blockage;
    const isBrief = why !== OTHER_SUSPECT && !by.isAbandoned && !job.isLastAttempt;
    if (isBrief && await this.awaitEntry(job, now() + WAIT_MS)) return true;
    if (this.isOver(job)) return false;
    if (now() - by.loggedAt >= LOG_INTERVAL_MS) {
      by.loggedAt = now();
      console.warn(`rukun: ${job.topic}: postponing job ${job.messageId}: ${why}`);
    }
    const delayMs = Math.max(Math.round((now() - by.startedAt) / 4), POSTPONE_MIN_MS);
    const error = await job.giveBack(this.stopping, Math.min(delayMs, POSTPONE_MAX_MS));
    if (this.isOver(job)) return false;
    await report(error);
    return await this.awaitEntry(job, Infinity);
  }

  /** Records that the job's handler has returned, will not start, or is written off. */
  leave(job: Job<T>): void {
    const handler = this.handlerOf(job);
    if (!handler) return;
    this.byMessage.delete(keyOf(job, job.messageId));
    this.suspects.delete(handler);
    if (handler.isAbandoned) {
      this.abandonedByTopic.set(job.topic, this.abandonedCount(job.topic) - 1);
    }
    this.freeGroup(handler);
  }

  /** Lets the ordering group continue if a live handler has settled its job itself. */
  noteSettled(job: Job<T>): void {
    const handler = this.handlerOf(job);
    if (handler?.isAbandoned === false) this.freeGroup(handler);
  }

  /** Records that the worker no longer waits for the handler. Returns whether that is live. */
  abandon(job: Job<T>): boolean {
    const handler = this.handlerOf(job);
    if (!handler) return false;
    handler.isAbandoned = true;
    this.suspects.delete(handler);
    this.abandonedByTopic.set(job.topic, this.abandonedCount(job.topic) + 1);
    // A handler that hangs forever must not stop its group. A cancelled one could overwrite the
    // output of the job that replaces it.
    if (!isRukunError(job.signal.reason, "gone")) this.freeGroup(handler);
    this.notify();
    return true;
  }

  /** Makes the waiting jobs try again. */
  notify(): void {
    for (const wake of this.waiters) wake();
  }

  private handlerOf(job: Job<T>): LiveHandler<T> | undefined {
    const handler = this.byMessage.get(keyOf(job, job.messageId));
    return handler?.job === job ? handler : undefined;
  }

  private freeGroup(handler: LiveHandler<T>): void {
    const key = keyOf(handler.job, handler.job.group);
    if (this.byGroup.get(key) === handler) this.byGroup.delete(key);
    this.notify();
  }

  private liveSuspect(): LiveHandler<T> | undefined {
    return [...this.suspects].find(({ job }) => !this.heldBack.has(job));
  }

  private fitsRamp(job: Job<T>): boolean {
    return this.suspects.size <= this.extraSuspects && isFirstTimeout(job) &&
      [...this.suspects].every((handler) => isFirstTimeout(handler.job));
  }

  private blockage(job: Job<T>): Blockage<T> | undefined {
    const twin = this.byMessage.get(keyOf(job, job.messageId));
    if (twin) return { by: twin, why: SAME_JOB };
    const predecessor = this.byGroup.get(keyOf(job, job.group));
    if (predecessor) return { by: predecessor, why: SAME_GROUP };
    // If the running suspect waits for this one, postponing it would be a deadlock.
    const mustWait = job.mustRunAlone && !this.fitsRamp(job) && !isAwaited(job.messageId) &&
      !isAwaited(jobSetKey(job.topic, job.jobSet));
    const suspect = mustWait ? this.liveSuspect() : undefined;
    return suspect && { by: suspect, why: OTHER_SUSPECT };
  }

  private isOver(job: Job<T>): boolean {
    return job.isLost || this.stopping.aborted;
  }

  private async awaitEntry(job: Job<T>, until: number): Promise<boolean> {
    while (!this.isOver(job) && now() < until) {
      if (this.tryEnter(job)) return true;
      let wake = ignore;
      const changed = new Promise<void>((resolve) => this.waiters.add(wake = resolve));
      await wait(until - now(), job.signal, this.stopping, changed).catch(ignore);
      this.waiters.delete(wake);
    }
    return false;
  }
}
