// One run of a worker: one long poll feeds a limited number of concurrent handlers.

import { onAbort, wait } from "../core/abort";
import { now } from "../core/clock";
import { CallOptions, ignore } from "../core/core";
import { isLateToken, isOutage } from "../core/outage";
import { clearTimeout, nextIteration, setTimeout } from "../core/timers";
import { recoveryOf } from "../core/unreceived";
import { isRukunError, RukunError } from "../errors";
import { AckBatcher } from "./acks";
import { Gate } from "./gate";
import { HungHandlers } from "./hung";
import { Job } from "./job";
import { Keepalives } from "./keepalive";
import { HandlerObserver, Route } from "./route";
import { Settler } from "./settling";
import { BATCH_MAX, Source } from "./source";
import { SLOW_TOPIC_MS } from "./visibility";
import { watch } from "./watch";

const POLL_MS = 20_000;
/** While topics are skipped, so that they are resumed soon. */
const PARTIAL_POLL_MS = 1000;
/**
 * The time after which an ack counts as held back. A call retries `busy` by itself,
 * so the rejection would be known only at the deadline.
 */
const HOLD_BACK_MS = 1000;
/** Replaces a shorter deadline, which would end before `watchAck` can take effect. */
const STALL_MIN_MS = 2 * HOLD_BACK_MS;
/** The longest time for which suspects hold back other work. */
const ISOLATION_MAX_MS = 8000;
/** How many seconds of ordinary work regain one second of isolation. */
const ISOLATION_REFILL = 10;
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 5000;
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Validated options of `run`. */
export interface RunnerSettings<T> {
  routeOf: (topic: string) => Route<T>;
  /** Runs for each topic before the first poll, and after each switch to another cluster. */
  declare: ((topic: string, options: CallOptions) => Promise<void>) | undefined;
  onError: (error: unknown, job?: Job<T>) => unknown;
  concurrency: number;
  visibilityMs: number | undefined;
  shutdownTimeoutMs: number;
  hungHandlersMax: number;
  isNonBlocking: boolean;
  signal: AbortSignal | undefined;
  deadlineMs: number | undefined;
}

export class Runner<T> implements Settler, HandlerObserver<T> {
  stoppedAt = Infinity;
  private readonly running = new Set<Job<T>>();
  /** The running jobs that take no slot. See `watchAck`. */
  private readonly heldBack = new Set<Job<T>>();
  /** Those whose batched acks are in flight. Up to `concurrency` lend their slots to the poll. */
  private readonly acking = new Set<Job<T>>();
  /** With one slot, the job whose ack must end before another handler starts. */
  private awaited: Job<T> | undefined;
  private readonly acks: AckBatcher<Job<T>>;
  private readonly hung: HungHandlers<T>;
  private readonly stopping = new AbortController();
  readonly stopSignal = this.stopping.signal;
  private readonly gate = new Gate<T>(this.heldBack, this.stopSignal);
  /** When the whole time for isolation is available again. */
  private isolationFullAt = -Infinity;
  /** Resolves the promise that `changed` returned last. */
  private wake = ignore;
  private stalledSince = -Infinity;
  private rejectedAt = -Infinity;
  private hasPolled = false;
  /** If set, the next poll takes one job from here. See `isolate`. */
  private probe: Source<T> | undefined;
  private isFinished = false;
  private failure: { error: unknown } | undefined;

  constructor(private readonly source: Source<T>, private readonly settings: RunnerSettings<T>) {
    // With one slot, no other handler can block the event loop while an ack is held.
    const mayHold = settings.isNonBlocking || settings.concurrency === 1;
    this.acks = new AckBatcher(source.core, mayHold, (job) => {
      if (!this.heldBack.has(job)) this.acking.add(job);
      this.wake();
    });
    this.hung = new HungHandlers(settings.hungHandlersMax, (job, failure) => {
      if (failure) this.fail(failure);
      this.gate.leave(job);
      this.free(job);
    });
  }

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

  /**
   * Frees the job's slot while its ack is held back. Only its topic may have an outage, or this
   * worker may be the only one that can drain the topic of the follow-ups.
   */
  watchAck(job: Job<T>, ack: Promise<unknown>): Promise<unknown> {
    const timer = setTimeout(() => {
      if (this.running.has(job)) this.heldBack.add(job);
      this.acking.delete(job);
      this.gate.notify();
      this.wake();
    }, HOLD_BACK_MS);
    return ack.finally(() => {
      clearTimeout(timer);
      if (this.heldBack.delete(job)) this.wake();
    });
  }

  batchAck(job: Job<T>, result?: string): Promise<boolean> {
    if (this.settings.concurrency === 1) {
      if (result !== undefined) return Promise.resolve(false); // No consume would join it.
      this.awaited = job;
    }
    return this.acks.add(job, result);
  }

  /** The follow-ups can never fit, or rejections have continued for a deadline without progress. */
  isWaitFutile(rejection: RukunError): boolean {
    if (rejection.field === "publish" || rejection.field === "value") return true;
    const [time, spanMs] = [now(), Math.max(this.source.core.deadlineMs, STALL_MIN_MS)];
    if (time - this.rejectedAt > spanMs) this.stalledSince = time;
    this.rejectedAt = time;
    return time - this.stalledSince >= spanMs;
  }

  noteProgress(): void {
    this.stalledSince = now();
  }

  noteSettled(job: Job<T>): void {
    this.gate.noteSettled(job);
  }

  noteCancelled(job: Job<T>): void {
    if (this.gate.has(job)) this.hung.noteOverdue(job);
  }

  onReturn(job: Job<T>): void {
    this.hung.noteReturn(job);
    this.gate.noteReturn(job);
    this.gate.leave(job);
    if (!this.running.has(job)) this.wake();
  }

  onTimeout(job: Job<T>): void {
    const count = this.settings.concurrency + 1;
    if (!this.gate.abandon(job)) return;
    this.hung.noteOverdue(job);
    if (this.gate.abandonedCount(job.topic) === count) {
      console.warn(`rukun: ${job.topic}: ${count} handlers are still running after their ` +
        "timeout; taking no jobs from this topic until some return or are written off");
    }
  }

  private get slotsInUse(): number {
    return this.running.size - this.heldBack.size;
  }

  /**
   * Leaves out the topics that have more than `concurrency` held-back acks and abandoned handlers.
   * That limits a topic's live handlers to twice the concurrency, apart from written-off ones.
   */
  private unsaturated(source: Source<T>): Source<T> | undefined {
    const held = [...this.heldBack];
    return source.filter((name) => this.gate.abandonedCount(name) +
      held.filter((job) => job.topic === name).length <= this.settings.concurrency);
  }

  /**
   * Finds the topics whose limiters have a token, how many of their jobs can start, and how soon
   * to look at skipped topics again.
   */
  private throttle(): { hasToken: (topic: string) => boolean; tokens: number; resumeMs: number } {
    const skipped = new Set<string>();
    let [tokens, resumeMs] = [BATCH_MAX, PARTIAL_POLL_MS];
    for (const topic of this.source.topics) {
      const { admission } = this.settings.routeOf(topic);
      if (!admission) continue;
      const own = Math.floor(admission.tokens);
      if (own > 0) {
        tokens = Math.min(tokens, own);
      } else {
        skipped.add(topic);
        resumeMs = Math.min(resumeMs, Math.max(Math.ceil(admission.msUntilToken), 1));
      }
    }
    return { hasToken: (topic) => !skipped.has(topic), tokens, resumeMs };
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

  /** Resolves when a handler ends, `heldBack` changes or the worker stops. */
  private changed(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  /** Also resolves at the time `end`, and when the worker stops. */
  private async waitWhile(end: number, condition: () => boolean): Promise<void> {
    while (condition() && now() < end && !this.stopping.signal.aborted) {
      const timer = setTimeout(() => this.wake(), end - now());
      await this.changed();
      clearTimeout(timer);
    }
  }

  /** Once one topic is ready, the others get a short time, and then continue in the background. */
  private async poll(): Promise<void> {
    const { declare, deadlineMs } = this.settings;
    const { signal } = this.stopping;
    const { topics, core: { switchListeners } } = this.source;
    const unready = new Set(declare && topics);
    const declareTopic = async (topic: string): Promise<void> => {
      const noteReady = (): void => {
        if (unready.delete(topic)) this.wake();
      };
      await declare?.(topic, { signal, deadlineMs }).then(noteReady, (error: unknown) => {
        if (isRukunError(error, "full")) noteReady(); // Only a running worker can free space.
        throw error;
      });
    };
    // A restored cluster may lack the settings and schedules.
    let declared = topics.map(() => Promise.resolve());
    const redeclare = (): void => {
      declared = declared.map((last, at) =>
        last.then(() => this.retry(() => declareTopic(topics[at]))));
    };
    switchListeners.add(redeclare);
    redeclare();
    while (unready.size === topics.length && !signal.aborted) await this.changed();
    await this.waitWhile(now() + SLOW_TOPIC_MS, () => unready.size > 0);
    while (!signal.aborted) await this.retry(() => this.receive());
    switchListeners.delete(redeclare);
    await Promise.all(declared);
  }

  /** Repeats a step until it succeeds or the worker stops. */
  private async retry(step: () => Promise<void>): Promise<void> {
    const { signal } = this.stopping;
    for (let pauseMs = RETRY_FIRST_MS; !signal.aborted;) {
      try {
        return await step();
      } catch (error) {
        if (signal.aborted) return;
        // At first, such an error means a wrong argument or a missing permission.
        const mayPass = isLateToken(error) || (isRukunError(error) && error.retryable);
        if (!this.hasPolled && !mayPass) return this.fail(error);
        void this.report(error);
        // The step has waited already, and a long pause would delay the recovery.
        if (isOutage(error) && !isLateToken(error)) pauseMs = RETRY_FIRST_MS;
        await this.source.core.sleep(pauseMs, signal).catch(ignore);
        // Another consume could hide further jobs in the same way.
        const [recovery, { closing }] = [recoveryOf(error), this.source.core];
        if (recovery) await wait(Infinity, signal, closing, recovery).catch(ignore);
        pauseMs = Math.min(pauseMs * 2, RETRY_MAX_MS);
      }
    }
  }

  private async receive(): Promise<void> {
    const { concurrency, visibilityMs, deadlineMs, signal: stop } = this.settings;
    const { signal } = this.stopping;
    const { hasToken, tokens, resumeMs } = this.throttle();
    const probe = this.probe && this.unsaturated(this.probe)?.filter(hasToken);
    const source = probe ?? this.unsaturated(this.source)?.filter(hasToken);
    const free = concurrency - this.slotsInUse + Math.min(this.acking.size, concurrency);
    if (free <= 0) return this.changed();
    if (!source) {
      const timer = setTimeout(() => this.wake(), resumeMs);
      return this.changed().finally(() => clearTimeout(timer));
    }
    const max = probe ? 1 : Math.min(free, tokens);
    const pollMs = source === this.source ? POLL_MS : resumeMs;
    const waitMs = this.hasPolled && !probe ? pollMs : 0;
    let jobs = await source.take(
      { max, waitMs, visibilityMs, keepalive: true, stop }, { signal, deadlineMs });
    this.hasPolled = true;
    for (const job of jobs) job.worker = this;
    if (this.awaited && jobs.length > 0) jobs = await this.afterAck(jobs);
    const suspect = jobs.find((job) => this.gate.mayIsolate(job));
    this.probe = undefined;
    if (suspect) await this.isolate(suspect, jobs, probe !== undefined);
    else await this.acks.whileStarting(() => this.start(jobs));
  }

  /**
   * Keeps a worker with one slot serial. Waits for the previous job's ack, and returns the jobs
   * that the worker still has. If that ack is slow, they go to other workers.
   */
  private async afterAck(jobs: Job<T>[]): Promise<Job<T>[]> {
    const { signal } = this.stopping;
    const mustWait = (): boolean => this.awaited !== undefined && !signal.aborted;
    await this.waitWhile(now() + HOLD_BACK_MS, mustWait);
    // After an error, the job stays alive and waits here.
    if (mustWait()) await Promise.all(jobs.map((job) => job.giveBack(signal)));
    while (mustWait()) await this.changed();
    return jobs.filter((job) => job.isOpen);
  }

  /** Whether the job's ack can leave with the next consume. */
  private mayBatch(job: Job<T>, route: Route<T>): boolean {
    // A consume from several topics chooses one before the ack frees the group's next job.
    if (this.settings.concurrency === 1 && job.group && this.source.topics.length > 1) return false;
    // No consume follows a suspect, and perhaps none follows a job with a rate limit.
    return !job.mustRunAlone && !route.admission;
  }

  /**
   * Runs a job that may have killed earlier workers with no other job in this worker, so that
   * another crash uses up only its own attempts. When the time for isolation is spent, the job
   * continues beside ordinary ones. Its former neighbors are usually next in its topic, so the
   * following polls take one job at a time from there.
   */
  private async isolate(suspect: Job<T>, batch: Job<T>[], hasDrained: boolean): Promise<void> {
    const budgetMs =
      ISOLATION_MAX_MS - Math.max(this.isolationFullAt - now(), 0) / ISOLATION_REFILL;
    const end = now() + budgetMs;
    // A running job that kills the process would turn a held last attempt into a dead letter.
    const mayHold = !suspect.isLastAttempt || hasDrained || this.slotsInUse === 0;
    if (mayHold) {
      console.warn(`rukun: ${suspect.topic}: job ${suspect.messageId} may have crashed earlier ` +
        `workers; pausing other work for up to ${Math.ceil(budgetMs / 1000)} s to run it alone`);
    }
    await Promise.all(batch.filter((job) => job !== suspect || !mayHold)
      .map((job) => job.giveBack(this.stopping.signal)));
    if (!hasDrained) await this.waitWhile(end - budgetMs / 2, () => this.slotsInUse > 0);
    // Jobs remain besides the suspect if the worker is stopping, or may not return them.
    const held = batch.filter((job) => job.isOpen);
    const finished = (): Promise<void> => this.waitWhile(end,
      () => held.some((job) => this.running.has(job) && !this.heldBack.has(job)));
    await this.start(held, () => finished().then(nextIteration));
    const leftMs = Math.max(end - now(), 0);
    this.isolationFullAt = now() + (ISOLATION_MAX_MS - leftMs) * ISOLATION_REFILL;
    if (leftMs > 0 || !mayHold) this.probe = this.source.filter((topic) => topic === suspect.topic);
  }

  /**
   * Starts the jobs with a pause after each, or requeues them if the worker stops. Without a
   * pause, handlers that block the event loop would hold back all acks and extensions until the
   * last of them has finished.
   */
  private async start(jobs: Job<T>[], pause: () => Promise<void> = nextIteration): Promise<void> {
    for (const [at, job] of jobs.entries()) {
      if (this.stopping.signal.aborted) return void await this.source.requeue(jobs.slice(at));
      if (!job.isLost) void this.process(job);
      await pause();
    }
  }

  private async process(job: Job<T>): Promise<void> {
    this.running.add(job);
    job.endWatch = watch(this.source.core, job);
    const report = (error: unknown): Promise<void> => this.report(error, job);
    const pause = (ms: number): Promise<boolean> =>
      this.source.core.sleep(ms, this.stopping.signal).then(() => true, () => false);
    const route = this.settings.routeOf(job.topic);
    let hasStarted = false;
    try {
      if (!(this.gate.tryEnter(job) || await this.gate.enter(job, report)) ||
          (route.admission && !await route.admission.admit(job, report, pause))) {
        if (job.isOpen && !job.isLost) await this.source.requeue([job]);
      } else if (job.isOpen) { // Otherwise, the worker has reached its shutdown timeout.
        hasStarted = true;
        job.mayBatch = this.mayBatch(job, route);
        await job.process(async () => {
          try {
            await route.run(job, this);
          } catch (error) {
            if (!job.keepsAck(error) && !job.isWaitError(error)) throw error;
          } finally {
            // Timers do not fire between handlers that resume and block in the same iteration.
            Keepalives.of(this.source.core).catchUp();
          }
          await job.resumeAck(report);
        });
      }
    } catch (error) {
      if (!this.isFinished && !job.isStopError(error)) await report(error);
    }
    if (!hasStarted) this.onReturn(job);
    this.free(job);
  }

  /** Frees the job's slot. After a write-off, this is called again when the handler returns. */
  private free(job: Job<T>): void {
    job.detach();
    this.running.delete(job);
    this.acking.delete(job);
    this.heldBack.delete(job);
    if (this.awaited === job) this.awaited = undefined;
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
