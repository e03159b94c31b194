// Merges a worker's plain acks into one request per topic.

import { now } from "../core/clock";
import type { Core } from "../core/core";
import { clearTimeout, setTimeout } from "../core/timers";
import type { Held } from "./keepalive";
import { isTransient } from "./settling";

const BATCH_MAX = 256;
/** Limits the hold of an ack if neither a consume nor a response ends it. */
const HOLD_MAX_MS = 5;
/** After this many handlers in a row that did not block the event loop, acks can be held. */
const QUICK_STARTS_MIN = 16;

interface Member<J> {
  job: J;
  resolve: (isConfirmed: boolean) => void;
  reject: (error: unknown) => void;
}

/**
 * An ack is sent at once, unless the worker is starting jobs or has just sent other acks. It then
 * leaves with the next consume, or when those acks are confirmed.
 */
export class AckBatcher<J extends Held> {
  private readonly held = new Map<string, Member<J>[]>();
  private heldUntil = -Infinity;
  private limit: ReturnType<typeof setTimeout> | undefined;
  private isStarting = false;
  private quickStarts = 0;

  constructor(private readonly core: Core, private readonly onSent: (job: J) => void) {}

  /** Resolves with false if the job must send its ack by itself, to get its own error. */
  add(job: J): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const members = this.held.get(job.topic) ?? [];
      this.held.set(job.topic, members);
      const mayHold = now() < this.heldUntil && this.quickStarts >= QUICK_STARTS_MIN;
      if (members.push({ job, resolve, reject }) === BATCH_MAX || !mayHold) this.flush();
      else this.limit ??= setTimeout(() => this.flush(), HOLD_MAX_MS);
    });
  }

  /** Holds the acks of handlers that return while `start` runs. */
  async whileStarting(start: () => Promise<void>): Promise<void> {
    this.isStarting = true;
    this.heldUntil = now() + HOLD_MAX_MS;
    await start();
    this.isStarting = false;
    this.heldUntil = -Infinity;
    this.flush();
  }

  /** Records how long the start of a handler took. No ack can leave while one blocks the loop. */
  noteStart(durationMs: number): void {
    this.quickStarts = durationMs < HOLD_MAX_MS ? this.quickStarts + 1 : 0;
  }

  private flush(): void {
    clearTimeout(this.limit);
    this.limit = undefined;
    for (const members of this.held.values()) void this.send(members);
    this.held.clear();
  }

  private async send(members: Member<J>[]): Promise<void> {
    const ids = members.map(({ job }) => job.id);
    const isSingle = ids.length === 1;
    const response =
      this.core.request("queue.ack", isSingle ? { id: ids[0] } : { ids }, { isPart: true });
    this.heldUntil = now() + HOLD_MAX_MS;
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
    if (this.isStarting) return;
    this.heldUntil = -Infinity;
    this.flush();
  }
}
