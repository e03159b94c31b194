// Sends the progress reports of a worker's job in order, so that an outage does not fail the job.

import { wait } from "../core/abort";
import { now } from "../core/clock";
import { CallOptions, Core, ignore } from "../core/core";
import { pauseOrThrow } from "../core/outage";
import { isRukunError } from "../errors";
import { QueueProgressRequest } from "../generated/api";

/** How long a handler waits for a report before it continues in the background. */
const WAIT_MS = 2000;

let hasWarned = false;

export class ProgressSender {
  private latest: QueueProgressRequest | undefined;
  /** Undefined if nothing is left to send. */
  private flush: { startedAt: number; done: Promise<void> } | undefined;
  private readonly ending = new AbortController();

  constructor(private readonly core: Core) {}

  /** Replaces a report that has not been sent. */
  report(fields: QueueProgressRequest, { signal, deadlineMs }: CallOptions): Promise<void> {
    this.latest = fields;
    if (!this.flush) {
      this.flush = { startedAt: now(), done: this.send(deadlineMs) };
      this.flush.done.catch(ignore);
    }
    const leftMs = this.flush.startedAt + Math.min(WAIT_MS, deadlineMs ?? Infinity) - now();
    // The timer lets the event loop run, even if the handler does nothing but report.
    return wait(leftMs, signal, this.core.closing, leftMs > 0 ? this.flush.done : undefined);
  }

  /** Waits for the last report, if any, which the cluster would reject once the job is settled. */
  untilSent({ signal, deadlineMs }: CallOptions, stopping: AbortSignal): Promise<void> | undefined {
    const done = this.flush?.done;
    return done && wait(deadlineMs ?? Infinity, signal, stopping, done).catch(ignore);
  }

  stop(): void {
    this.ending.abort();
  }

  private async send(deadlineMs: number | undefined): Promise<void> {
    const { core, ending: { signal } } = this;
    try {
      for (let fields = this.latest; fields; fields = this.latest) {
        try {
          await core.request("queue.progress", fields, { signal, deadlineMs });
        } catch (error) {
          // A report that does not fit is dropped, because only finished jobs free memory.
          if (!isRukunError(error, "full")) {
            await pauseOrThrow(core, error, Infinity, signal);
            continue;
          }
          if (!hasWarned) {
            console.warn(`rukun: dropping the progress reports that do not fit: ${error.message}`);
          }
          hasWarned = true;
        }
        if (this.latest === fields) this.latest = undefined;
      }
    } catch (error) {
      // A handler need not await its report, so the end of the job must not reject it.
      if (!signal.aborted) throw error;
    } finally {
      this.flush = undefined;
    }
  }
}
