// The async iterator of `consume`. However a loop ends, it leaves no job unaccounted for.

import { onAbort } from "../core/abort";
import { now } from "../core/clock";
import { CallOptions } from "../core/core";
import { outlast } from "../core/outage";
import { Job } from "./job";
import { Poll, Source } from "./source";

const UNSETTLED = "the consumer's loop continued or ended without settling the job";

export class JobIterator<T> implements AsyncIterableIterator<Job<T>> {
  private readonly jobs = this.generate();
  /** Ends the pending request: on the user's signal, or when `return` is called during a `next`. */
  private readonly interrupt = new AbortController();
  private isReturning = false;
  /** Received, but not yet yielded. The next job is last. */
  private buffered: Job<T>[] = [];
  private requeued: Promise<unknown> | undefined;

  constructor(private readonly source: Source<T>, private readonly poll: Poll,
    private readonly deadlineMs: number | undefined) {}

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Job<T>>> {
    return this.jobs.next();
  }

  return(): Promise<IteratorResult<Job<T>>> {
    this.isReturning = true;
    this.interrupt.abort();
    return this.jobs.return();
  }

  private async* generate(): AsyncGenerator<Job<T>, void> {
    const { stop } = this.poll;
    const { closing } = this.source.core;
    const abort = (): void => {
      this.interrupt.abort(stop?.reason);
      this.requeueBuffered();
    };
    if (stop?.aborted) abort();
    const removeListeners = [onAbort(closing, () => this.requeueBuffered())];
    if (stop) removeListeners.push(onAbort(stop, abort));
    try {
      yield* this.receive({ signal: this.interrupt.signal, deadlineMs: this.deadlineMs });
    } catch (error) {
      if (!this.isReturning) throw error;
    } finally {
      for (const remove of removeListeners) remove();
      this.requeueBuffered();
      await this.requeued;
    }
  }

  private async* receive(call: CallOptions): AsyncGenerator<Job<T>, void> {
    const { source } = this;
    let { poll } = this;
    let until = now() + poll.waitMs;
    if (poll.keepalive === undefined && poll.visibilityMs === undefined) {
      poll = await source.keptAlive(poll, call, until);
    }
    for (; ; until = now() + poll.waitMs) {
      const visibilityMs = poll.max === 1 || poll.keepalive ? undefined
        : poll.visibilityMs ?? await source.visibilityMs(call, until);
      this.buffered = (await source.take(poll, call, until)).reverse();
      if (this.buffered.length === 0) return;
      const receivedAt = now();
      while (this.buffered.length > 0) {
        const job = this.buffered[this.buffered.length - 1];
        if (visibilityMs !== undefined && now() - receivedAt >= visibilityMs / 4) {
          const extend = (): Promise<void> => job.extend(visibilityMs, call);
          await outlast(source.core, now() + poll.waitMs, call.signal, extend).catch((error) => {
            if (!job.isLost) throw error;
          });
        }
        if (call.signal?.aborted || source.core.closing.aborted) {
          this.requeueBuffered(); // The next request reports why the loop ends.
          break;
        }
        this.buffered.pop();
        if (job.isLost) continue;
        try {
          yield job;
        } finally {
          // This counts as a failure, or a message that makes every loop throw would never go away.
          if (job.isUnclaimed) {
            await job.giveUp(poll.stop?.aborted ? undefined : { delay_ms: 0, reason: UNSETTLED });
          }
        }
      }
    }
  }

  private requeueBuffered(): void {
    if (this.buffered.length === 0) return;
    this.requeued = this.source.requeue(this.buffered.splice(0).reverse());
  }
}
