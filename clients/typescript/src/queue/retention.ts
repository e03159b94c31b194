// Keeps the job sets that a snoozed job needs from being evicted. See `Job.waitFor`.

import type { CallOptions, Core } from "../core/core";
import { isRukunError } from "../errors";
import { jobSetKey } from "./awaited";

/** @internal */
export interface SetName { topic: string; name: string }

const SETS_MAX = 256;
const TTL_MIN_MS = 100;
const ANY_OWNER = "*";
const RELEASE_DEADLINE_MS = 2000;
/** Nodes before 0.5.0 lack the operation, and evict no sets. */
const IGNORED = ["not_found", "unsupported", "forbidden"] as const;

let hasWarned = false;

/**
 * The sets that a client has submitted or waited for since a job last snoozed for one. A handler
 * runs again from the start, so it needs all its sets, also those that it has not waited for yet.
 * Retaining some sets of other handlers too is cheaper than following each handler.
 */
const recentSets = new WeakMap<Core, Map<string, SetName>>();

/** @internal */
export function addRecentSet(core: Core, { topic, name }: SetName): void {
  const [sets, key] = [recentSets.get(core) ?? new Map<string, SetName>(), jobSetKey(topic, name)];
  recentSets.set(core, sets);
  sets.delete(key);
  sets.set(key, { topic, name });
  for (const oldest of sets.keys()) {
    if (sets.size <= SETS_MAX) break;
    sets.delete(oldest);
  }
}

async function retain(core: Core, { topic, name }: SetName, owner: string,
  options: CallOptions): Promise<void> {
  try {
    await core.request("jobset.retain", { topic, name, owner }, options);
  } catch (error) {
    if (isRukunError(error, "forbidden") && !hasWarned) {
      hasWarned = true;
      console.warn(`rukun: ${topic}: without the permission jobset.retain, a set can be ` +
        "evicted while a job waits");
    }
    if (IGNORED.some((code) => isRukunError(error, code))) return;
    addRecentSet(core, { topic, name });
    throw error;
  }
}

/** @internal The other sets may belong to other jobs, so any job can release them. */
export async function retainRecentSets(core: Core, owner: string, awaited: SetName[],
  options: CallOptions): Promise<void> {
  const sets = recentSets.get(core) ?? new Map<string, SetName>();
  for (const set of awaited) {
    sets.delete(jobSetKey(set.topic, set.name));
    await retain(core, set, owner, options);
  }
  for (const [key, set] of [...sets].reverse()) {
    // Another job may have taken it.
    if (sets.delete(key)) await retain(core, set, ANY_OWNER, options);
  }
}

/** @internal Ends the protection of an acked job's sets. After an error, it expires by itself. */
export async function releaseSets(core: Core, owner: string, sets: SetName[]): Promise<void> {
  for (const { topic, name } of sets) recentSets.get(core)?.delete(jobSetKey(topic, name));
  for (const { topic, name } of sets) {
    try {
      await core.request("jobset.retain", { topic, name, owner, ttl_ms: TTL_MIN_MS },
        { deadlineMs: RELEASE_DEADLINE_MS });
    } catch (error) {
      if (!isRukunError(error, "not_found")) return;
    }
  }
}
