// Extends the visibility timeouts of held jobs in the background, many per request.

import { onAbort } from "../core/abort";
import { now } from "../core/clock";
import { Core } from "../core/core";
import { clearTimeout, setTimeout } from "../core/timers";

export type Loss = "stale_delivery" | "gone" | "closed";

/** The part of a job that its keepalive uses. */
export interface Held {
  readonly id: string;
  readonly topic: string;
  lose(loss: Loss): void;
}

const BATCH_MAX = 256;
const RETRY_MAX_MS = 500;
const DEADLINE_MIN_MS = 1000;
const DEADLINE_MAX_MS = 5000;
/** The least time before a first extension. Most jobs are settled by then and need none. */
const FIRST_DELAY_MS = 100;
/** `catchUp` looks at all keepalives, at most this often. */
const CATCH_UP_MS = 10;

/** The keepalives that are due together and can share a request. */
interface Batch {
  readonly key: string;
  readonly dueAt: number;
  readonly members: Set<Keepalive>;
  readonly timer: ReturnType<typeof setTimeout>;
}

/**
 * At most a third of the timeout after `since`. Rounding down to a multiple of a sixth gives jobs
 * that arrived at different times the same due time.
 */
function dueAfter(since: number, visibilityMs: number): number {
  const step = visibilityMs / 6;
  return (Math.floor(since / step) + 2) * step;
}

export class Keepalive {
  readonly id: string;
  readonly topic: string;
  /** Weak, so that a job which nobody can settle any more is redelivered. */
  readonly job: WeakRef<Held>;
  /** Undefined while an extension is in flight. */
  batch: Batch | undefined;
  /** When the next extension is due, also while one is in flight. */
  dueAt = Infinity;

  constructor(private readonly owner: Keepalives, job: Held, public visibilityMs: number) {
    this.id = job.id;
    this.topic = job.topic;
    this.job = new WeakRef(job);
  }

  stop(): void {
    this.owner.stop(this);
  }

  /** The next extension is never later than before, because the caller's own request may fail. */
  setVisibility(visibilityMs: number): void {
    this.visibilityMs = visibilityMs;
    if (this.batch === undefined) return;
    this.owner.schedule(this, Math.min(this.batch.dueAt, dueAfter(now(), visibilityMs)));
  }
}

/** The keepalives of one client. Their timers do not keep the process alive. */
export class Keepalives {
  private static readonly byCore = new WeakMap<Core, Keepalives>();
  private readonly active = new Set<Keepalive>();
  private readonly batches = new Map<string, Batch>();
  private caughtUpAt = -Infinity;

  private constructor(private readonly core: Core) {
    onAbort(core.closing, () => {
      for (const keepalive of this.active) this.lose(keepalive, "closed");
    });
  }

  static of(core: Core): Keepalives {
    const keepalives = Keepalives.byCore.get(core) ?? new Keepalives(core);
    Keepalives.byCore.set(core, keepalives);
    return keepalives;
  }

  /**
   * @param requestedAt When the job was requested. Its timeout may have started that early, because
   *   the response to a retry repeats the first response.
   */
  start(job: Held, visibilityMs: number, requestedAt: number): Keepalive {
    const keepalive = new Keepalive(this, job, visibilityMs);
    if (this.core.closing.aborted) {
      job.lose("closed");
      return keepalive;
    }
    this.active.add(keepalive);
    const earliest = dueAfter(now(), Math.min(visibilityMs, 6 * FIRST_DELAY_MS));
    this.schedule(keepalive, Math.max(earliest, dueAfter(requestedAt, visibilityMs)));
    return keepalive;
  }

  stop(keepalive: Keepalive): void {
    this.active.delete(keepalive);
    this.unschedule(keepalive);
  }

  schedule(keepalive: Keepalive, dueAt: number): void {
    this.unschedule(keepalive);
    const key = `${dueAt} ${keepalive.visibilityMs} ${keepalive.topic}`;
    let batch = this.batches.get(key);
    if (batch === undefined) {
      const timer = setTimeout(() => this.send(batch as Batch), Math.max(dueAt - now(), 0)).unref();
      batch = { key, dueAt, members: new Set(), timer };
      this.batches.set(key, batch);
    }
    batch.members.add(keepalive);
    keepalive.batch = batch;
    keepalive.dueAt = dueAt;
  }

  /** Sends the extensions that are due, without waiting for timers or for earlier responses. */
  catchUp(): void {
    const time = now();
    if (time < this.caughtUpAt + CATCH_UP_MS) return;
    this.caughtUpAt = time;
    const overdue = [...this.active].filter(({ dueAt }) => dueAt <= time);
    for (const keepalive of overdue) this.schedule(keepalive, time);
    for (const { batch } of overdue) if (batch) this.send(batch);
  }

  private unschedule(keepalive: Keepalive): void {
    const batch = keepalive.batch;
    if (batch === undefined) return;
    keepalive.batch = undefined;
    batch.members.delete(keepalive);
    if (batch.members.size > 0) return;
    clearTimeout(batch.timer);
    this.batches.delete(batch.key);
  }

  private lose(keepalive: Keepalive, loss: Loss): void {
    this.stop(keepalive);
    keepalive.job.deref()?.lose(loss);
  }

  private send(batch: Batch): void {
    const members: Keepalive[] = [];
    for (const keepalive of batch.members) {
      this.unschedule(keepalive);
      if (keepalive.job.deref() === undefined) this.stop(keepalive);
      else members.push(keepalive);
    }
    while (members.length > 0) void this.extend(members.splice(0, BATCH_MAX));
  }

  /** Retries every failure: the node accepts a late extension until it redelivers the message. */
  private async extend(members: Keepalive[]): Promise<void> {
    const { topic, visibilityMs } = members[0];
    const sentAt = now();
    for (const keepalive of members) keepalive.dueAt = dueAfter(sentAt, visibilityMs);
    const response = await this.core.request("queue.extend",
      { topic, ids: members.map(({ id }) => id), visibility_ms: visibilityMs },
      {
        signal: this.core.closing,
        background: true,
        deadlineMs: Math.max(DEADLINE_MIN_MS, Math.min(visibilityMs / 3, DEADLINE_MAX_MS)),
      }).catch(() => undefined);
    const retryAt = now() + Math.min(visibilityMs / 6, RETRY_MAX_MS);
    members.forEach((keepalive, i) => {
      if (!this.active.has(keepalive)) return;
      const code = response === undefined ? "unknown_outcome" : response.results?.[i]?.code;
      const dueAt = dueAfter(sentAt, Math.min(visibilityMs, keepalive.visibilityMs));
      if (code === "stale_delivery" || code === "gone") this.lose(keepalive, code);
      else this.schedule(keepalive, code === undefined ? dueAt : retryAt);
    });
  }
}
