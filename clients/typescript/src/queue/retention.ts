// Follows the job sets of a handler, which needs them all when it runs again. See `Job.waitFor`.

import { AsyncLocalStorage } from "node:async_hooks";
import type { CallOptions, Core } from "../core/core";
import { isRukunError } from "../errors";
import { jobSetKey } from "./awaited";
import { BATCH_MAX } from "./source";

/** @internal */
export interface SetName { topic: string; name: string }

const TTL_MIN_MS = 100;
const RELEASE_DEADLINE_MS = 2000;
const UNOWNED_MAX = 256;
const ANY_OWNER = "*";
const IGNORED = ["not_found", "forbidden"] as const;

let hasWarned = false;

/** @internal The job whose handler is running. */
export const currentJob =
  new AsyncLocalStorage<{ tenant: string | undefined; handlerSets(): HandlerSets }>();

/**
 * The sets that a client has submitted outside any handler since a job last waited, oldest first.
 * A job that was taken without a worker may need them.
 */
const unownedSets = new WeakMap<Core, Map<string, SetName>>();

/** @internal */
export function noteSubmit(core: Core, { topic, name }: SetName): void {
  if (currentJob.getStore()) return;
  const [sets, key] = [unownedSets.get(core) ?? new Map<string, SetName>(), jobSetKey(topic, name)];
  unownedSets.set(core, sets);
  sets.delete(key);
  sets.set(key, { topic, name });
  for (const oldest of sets.keys()) {
    if (sets.size <= UNOWNED_MAX) break;
    sets.delete(oldest);
  }
}

async function retain(core: Core, set: SetName, owner: string, options: CallOptions): Promise<void> {
  try {
    await core.request("jobset.retain", { ...set, owner }, options);
  } catch (error) {
    if (isRukunError(error, "forbidden") && !hasWarned) {
      hasWarned = true;
      console.warn(`rukun: ${set.topic}: without the permission jobset.retain, a set can be ` +
        "evicted while a job waits");
    }
    if (!IGNORED.some((code) => isRukunError(error, code))) throw error;
  }
}

/** The sets may belong to other jobs, so any job can release them. */
async function retainUnowned(core: Core, options: CallOptions): Promise<void> {
  const sets = unownedSets.get(core) ?? new Map<string, SetName>();
  for (const [key, set] of [...sets]) {
    if (!sets.delete(key)) continue; // Another job has taken it.
    await retain(core, set, ANY_OWNER, options).catch((error: unknown) => {
      sets.set(key, set);
      throw error;
    });
  }
}

/** @internal The sets that one run of a job has submitted or waited for. */
export class HandlerSets {
  /** The job's ack then releases the sets. */
  hasWaited = false;
  /** One of the job's own sets has met backpressure. */
  lacksSpace = false;
  private readonly sets = new Map<string, SetName>();

  constructor(private readonly core: Core, private readonly owner: string) {}

  add({ topic, name }: SetName): void {
    this.sets.set(jobSetKey(topic, name), { topic, name });
    unownedSets.get(this.core)?.delete(jobSetKey(topic, name));
  }

  /** Whether a set of this name can only come from a run of this job. */
  owns(name: string): boolean {
    return name.includes(this.owner);
  }

  /** Returns the fields of `queue.wait_for` for the other sets. Retains those that it cannot name. */
  async retain(awaited: SetName,
    options: CallOptions): Promise<{ other_topics?: string[]; other_jobsets?: string[] }> {
    const others = [...this.sets.values()]
      .filter(({ topic, name }) => topic !== awaited.topic || name !== awaited.name);
    for (const set of others.splice(BATCH_MAX)) await retain(this.core, set, this.owner, options);
    await retainUnowned(this.core, options);
    return others.length === 0 ? {} :
      { other_topics: others.map((set) => set.topic), other_jobsets: others.map((set) => set.name) };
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
