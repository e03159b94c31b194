// Follows the job sets of a handler, which needs them all when it runs again. See `Job.waitFor`.

import { AsyncLocalStorage } from "node:async_hooks";
import type { CallOptions, Core } from "../core/core";
import { isRukunError } from "../errors";
import { jobSetKey } from "./awaited";

/** @internal */
export interface SetName { topic: string; name: string }

const TTL_MIN_MS = 100;
const RELEASE_DEADLINE_MS = 2000;
/** Nodes before 0.5.0 lack the operation, and evict no sets. */
const IGNORED = ["not_found", "unsupported", "forbidden"] as const;

let hasWarned = false;

/** @internal The job whose handler is running. */
export const currentJob = new AsyncLocalStorage<{ handlerSets(): HandlerSets }>();

/** @internal The sets that one run of a job has submitted or waited for. */
export class HandlerSets {
  /** The job's ack then releases the sets. */
  hasWaited = false;
  private readonly sets = new Map<string, SetName>();

  /** @param isRerun An earlier delivery has ended without a failure, as a wait does. */
  constructor(private readonly core: Core, private readonly owner: string,
    private readonly isRerun: boolean) {}

  add({ topic, name }: SetName): void {
    this.sets.set(jobSetKey(topic, name), { topic, name });
  }

  /** Whether a set of this name that is no longer open comes from an earlier run. */
  hasSubmitted(name: string): boolean {
    return this.isRerun && name.includes(this.owner);
  }

  async retain(options: CallOptions): Promise<void> {
    for (const set of this.sets.values()) {
      try {
        await this.core.request("jobset.retain", { ...set, owner: this.owner }, options);
      } catch (error) {
        if (isRukunError(error, "forbidden") && !hasWarned) {
          hasWarned = true;
          console.warn(`rukun: ${set.topic}: without the permission jobset.retain, a set can be ` +
            "evicted while a job waits");
        }
        if (!IGNORED.some((code) => isRukunError(error, code))) throw error;
      }
    }
  }

  /** Ends the protection of an acked job's sets. After an error, it expires by itself. */
  async release(): Promise<void> {
    for (const set of this.sets.values()) {
      try {
        await this.core.request("jobset.retain", { ...set, owner: this.owner, ttl_ms: TTL_MIN_MS },
          { deadlineMs: RELEASE_DEADLINE_MS });
      } catch (error) {
        if (!isRukunError(error, "not_found")) return;
      }
    }
  }
}
