// Writes off the handlers that never return, so that they brake a worker but do not stop it.

import { clearTimeout, setTimeout } from "../core/timers";
import { RukunError } from "../errors";
import type { Job } from "./job";

/** @internal The handlers of one worker that have outlived their timeout or their job. */
export class HungHandlers<T> {
  /** How long such a handler can continue before it is written off. */
  static writeOffMs = 30_000;

  private readonly overdue = new Map<Job<T>, ReturnType<typeof setTimeout>>();
  private readonly writtenOff = new Set<Job<T>>();

  /** `onWriteOff` receives an error if `max` handlers are hung. */
  constructor(private readonly max: number,
    private readonly onWriteOff: (job: Job<T>, failure?: RukunError) => void) {}

  /** The job's handler is running, although it has timed out or the job was cancelled. */
  noteOverdue(job: Job<T>): void {
    if (this.overdue.has(job)) return;
    this.overdue.set(job, setTimeout(() => this.writeOff(job), HungHandlers.writeOffMs).unref());
  }

  noteReturn(job: Job<T>): void {
    clearTimeout(this.overdue.get(job));
    this.overdue.delete(job);
    this.writtenOff.delete(job);
  }

  private writeOff(job: Job<T>): void {
    const count = this.writtenOff.add(job).size;
    console.warn(`rukun: ${job.topic}: writing off the handler of job ${job.messageId}, which is ` +
      `still running ${HungHandlers.writeOffMs / 1000} s after its timeout or cancellation; ` +
      `hung handlers: ${count}`);
    this.onWriteOff(job, count < this.max ? undefined : Object.assign(new RukunError("limit",
      `too many handlers are hung: ${count}, and hungHandlersMax is ${this.max}; restart the ` +
      "process"), { name: "HungHandlersError" }));
  }
}
