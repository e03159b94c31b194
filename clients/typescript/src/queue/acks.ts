// Merges a worker's plain acks into one request per topic.

import type { Core } from "../core/core";
import { nextTick, setImmediate } from "../core/timers";
import type { Held } from "./keepalive";
import { isTransient } from "./settling";

const BATCH_MAX = 256;

interface Member<J> {
  job: J;
  resolve: (isConfirmed: boolean) => void;
  reject: (error: unknown) => void;
}

/**
 * Acks leave as soon as the pending promise callbacks have run, because no ack can leave while a
 * handler blocks the event loop. If no handler does that, they leave after the current iteration,
 * or with the consume that follows the start of new jobs.
 */
export class AckBatcher<J extends Held> {
  private readonly held = new Map<string, Member<J>[]>();
  private isStarting = false;

  constructor(private readonly core: Core, private readonly isNonBlocking: boolean,
    private readonly onSent: (job: J) => void) {}

  /** Resolves with false if the job must send its ack by itself, to get its own error. */
  add(job: J): Promise<boolean> {
    if (this.held.size === 0 && !this.isStarting) {
      if (this.isNonBlocking) setImmediate(() => this.flush());
      else nextTick(() => this.flush());
    }
    return new Promise((resolve, reject) => {
      const members = this.held.get(job.topic) ?? [];
      this.held.set(job.topic, members);
      if (members.push({ job, resolve, reject }) === BATCH_MAX) this.flush();
    });
  }

  /** Holds the acks of non-blocking handlers that return while `start` runs. */
  async whileStarting(start: () => Promise<void>): Promise<void> {
    this.isStarting = this.isNonBlocking;
    await start();
    this.isStarting = false;
    this.flush();
  }

  private flush(): void {
    for (const members of this.held.values()) void this.send(members);
    this.held.clear();
  }

  private async send(members: Member<J>[]): Promise<void> {
    const ids = members.map(({ job }) => job.id);
    const isSingle = ids.length === 1;
    const response =
      this.core.request("queue.ack", isSingle ? { id: ids[0] } : { ids }, { isPart: true });
    for (const { job } of members) this.onSent(job);
    try {
      const { results } = await response;
      members.forEach(({ resolve }, i) => resolve(isSingle || results?.[i]?.ack === true));
    } catch (error) {
      for (const { resolve, reject } of members) {
        if (isSingle || isTransient(error)) reject(error);
        else resolve(false);
      }
    }
  }
}
