// The visibility timeouts of a consumer's topics.

import { now } from "../core/clock";
import { CallOptions, Core } from "../core/core";
import { isOutage, outlast } from "../core/outage";
import { isRukunError } from "../errors";

/** That of a new topic, and of one that has not responded. */
export const VISIBILITY_DEFAULT_MS = 30_000;
/** How long the other topics of a consumer wait for a request about one. */
export const SLOW_TOPIC_MS = 2000;
const CACHE_MS = 10_000;

/**
 * One of several topics can be unavailable, and must not hold up the others. They are therefore
 * read until the first one does not respond, and afterwards only when they have delivered a job.
 */
export class VisibilityCache {
  private readonly known = new Map<string, { ms: number; expiresAt: number; isDue: boolean }>();

  /** @param isShared Whether the consumer has several topics. */
  constructor(private readonly core: Core, private readonly isShared: boolean) {}

  async shortestMs(topics: readonly string[], call: CallOptions, until: number): Promise<number> {
    let [shortestMs, hasOutage] = [Infinity, false];
    for (const topic of topics) {
      const entry = this.known.get(topic) ??
        { ms: VISIBILITY_DEFAULT_MS, expiresAt: -Infinity, isDue: true };
      if (this.isShared ? entry.isDue && !hasOutage : now() >= entry.expiresAt) {
        const ms = await this.read(topic, call, until);
        hasOutage = ms === undefined;
        entry.ms = ms ?? entry.ms;
        entry.expiresAt = now() + CACHE_MS;
      }
      entry.isDue = false;
      this.known.set(topic, entry);
      shortestMs = Math.min(shortestMs, entry.ms);
    }
    return shortestMs;
  }

  noteDelivery(topic: string): void {
    const entry = this.isShared && this.known.get(topic);
    if (entry) entry.isDue = now() >= entry.expiresAt;
  }

  forget(): void {
    for (const entry of this.known.values()) entry.expiresAt = -Infinity;
  }

  /** Returns undefined if one of several topics does not respond. */
  private async read(topic: string, call: CallOptions, until: number): Promise<number | undefined> {
    const { core, isShared } = this;
    const { signal } = call;
    const deadlineMs =
      isShared ? Math.min(call.deadlineMs ?? core.deadlineMs, SLOW_TOPIC_MS) : call.deadlineMs;
    try {
      const info = await outlast(core, isShared ? -Infinity : until, signal,
        () => core.request("queue.info", { topic }, { signal, deadlineMs, isPart: true }));
      return info.visibility_ms;
    } catch (error) {
      if (isRukunError(error, "not_found")) return VISIBILITY_DEFAULT_MS;
      if (isShared && isOutage(error)) return undefined;
      throw error;
    }
  }
}
