// The arguments of lock operations.

import { invalid, milliseconds, outOfBounds, text } from "../core/arguments";
import type { CallOptions } from "../core/core";
import type { LockAcquireRequest } from "../generated/api";

export const NAME_BYTES_MAX = 512;
const RESOURCES_MAX = 1000;
const DAY_MS = 86_400_000;
const WEEK_MS = 7 * DAY_MS;

export interface LockResource {
  resource: string;
  /** Whether other shared holders may hold this resource too. */
  shared?: boolean | undefined;
}

/** One lock, or several that are granted together or not at all, under one fencing token. */
export type LockTarget = string | readonly (string | LockResource)[];

export interface WaitOptions extends CallOptions {
  /** How long to wait. 0 does not wait. Default: forever. */
  waitMs?: number | undefined;
}

export interface LockOptions extends WaitOptions {
  /** Acquires a read lock, which other shared holders may hold at the same time. */
  shared?: boolean | undefined;
  /** Makes the lock a semaphore with this many permits, and acquires one. */
  limit?: number | undefined;
  /**
   * The lock expires after this time unless you call `extend`. By default, the client's session
   * keeps the lock alive.
   */
  leaseMs?: number | undefined;
  /**
   * Succeeds at once inside a `withLock` of the same lock, or if the same `holder` or `owner` has
   * the lock. Each acquisition needs its own release.
   */
  reentrant?: boolean | undefined;
  /**
   * Any object that stands for one sequential task. Reentrancy and deadlock detection attribute
   * all locks with the same holder to that task. Nested `withLock` calls do not need it.
   */
  holder?: object | undefined;
  /**
   * The owner's name in the cluster. Acquisitions with the same owner share one grant, so they do
   * not exclude each other. Default: a unique name.
   */
  owner?: string | undefined;
  /** In a deadlock, the waiter with the lowest priority fails. -1000 to 1000. Default: 0. */
  priority?: number | undefined;
  /** The lock stays unavailable for this time after the grant, even if it is released sooner. */
  minHoldMs?: number | undefined;
  /** The holder loses the lock this long after the grant. */
  maxHoldMs?: number | undefined;
  /** The lock stays unavailable for this time if it expires or is broken. */
  lockDelayMs?: number | undefined;
}

export const WAIT_OPTIONS: ReadonlySet<string> = new Set(["waitMs", "signal", "deadlineMs"]);
export const LOCK_OPTIONS: ReadonlySet<string> = new Set([
  ...WAIT_OPTIONS, "shared", "limit", "leaseMs", "reentrant", "holder", "owner", "priority",
  "minHoldMs", "maxHoldMs", "lockDelayMs",
]);

export function readWaitMs({ waitMs }: WaitOptions): number {
  return waitMs === undefined ? Infinity : milliseconds("waitMs", waitMs, 0, Infinity);
}

export function readLeaseMs(leaseMs: number | undefined): number | undefined {
  return leaseMs === undefined ? undefined : milliseconds("leaseMs", leaseMs, 100, DAY_MS);
}

function readLimitMs(name: string, value: number | undefined, max: number,
  min = 0): number | undefined {
  return value === undefined ? undefined : milliseconds(name, value, min, max) || undefined;
}

function readResources(
  target: LockTarget, shared: boolean | undefined,
): NonNullable<LockAcquireRequest["resources"]> {
  if (!Array.isArray(target)) throw invalid("name", "expected a string or an array");
  if (target.length === 0 || target.length > RESOURCES_MAX) {
    throw outOfBounds("resources", `${target.length} is out of range (1 to ${RESOURCES_MAX})`);
  }
  return target.map((item: string | LockResource, index) => {
    const entry = typeof item === "string" ? { resource: item, shared } : item;
    return {
      resource: text(`resources[${index}]`, entry?.resource, 1, NAME_BYTES_MAX),
      mode: entry.shared ?? shared ? "shared" : "exclusive",
    };
  });
}

/** Returns the request without its owner, session and wait. The node checks the other limits. */
export function acquireRequest(target: LockTarget, options: LockOptions): LockAcquireRequest {
  const isSingle = typeof target === "string";
  return {
    resource: isSingle ? text("name", target, 1, NAME_BYTES_MAX) : undefined,
    resources: isSingle ? undefined : readResources(target, options.shared),
    owner: "",
    session: undefined,
    wait_ms: undefined,
    mode: isSingle && options.shared ? "shared" : undefined,
    lease_ms: readLeaseMs(options.leaseMs),
    limit: options.limit,
    reentrant: options.reentrant || undefined,
    priority: options.priority,
    min_hold_ms: readLimitMs("minHoldMs", options.minHoldMs, WEEK_MS),
    max_hold_ms: readLimitMs("maxHoldMs", options.maxHoldMs, WEEK_MS, 1),
    lock_delay_ms: readLimitMs("lockDelayMs", options.lockDelayMs, DAY_MS),
  };
}

export function resourcesOf(request: Pick<LockAcquireRequest, "resource" | "resources">): string[] {
  return Array.isArray(request.resources) ?
    request.resources.map((item) => item?.resource) : [request.resource ?? ""];
}
