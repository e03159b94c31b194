// The callbacks through which an application observes its client.

import type { RukunError } from "../errors";
import type { Method } from "../generated/api";

/**
 * - `connecting`: the first two seconds, until the cluster serves requests.
 * - `connected`: the cluster serves requests, or has failed to for less than two seconds.
 * - `unavailable`: the cluster has failed to serve requests for two seconds or longer.
 * - `closed`: the application has closed the client.
 */
export type ClientState = "connecting" | "connected" | "unavailable" | "closed";

export interface StateChange {
  state: ClientState;
  /** The cause, for logs. */
  reason: string;
  /** The ID of the client's cluster. Undefined until a node has responded. */
  clusterId: string | undefined;
  /**
   * Whether the client has switched to a restored, replacement or larger cluster, and lost all its
   * locks. A switch is reported even if the state stays the same.
   */
  isSwitch: boolean;
}

export interface CallReport {
  /** The name in the API reference, such as `queue.publish`. */
  operation: Method;
  /** Includes all retries and any wait. */
  durationMs: number;
  /** Undefined if the call succeeded. */
  error: RukunError | undefined;
}

export type Hook<T> = (event: T) => unknown;

/** Logs what the hook throws or rejects with, so that it cannot affect the client. */
export function callHook<T>(name: string, hook: Hook<T>, event: T): void {
  const log = (error: unknown): void => console.error("rukun: %s failed:", name, error);
  try {
    const result = hook(event);
    if (result !== undefined) Promise.resolve(result).catch(log);
  } catch (error) {
    log(error);
  }
}
