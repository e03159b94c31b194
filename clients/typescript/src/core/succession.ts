// Decides which cluster a client joins, and whether it may leave that for another one.

import type { ClusterDocument } from "./document";
import { timing } from "./timing";
import type { Topology } from "./topology";

/** A restored cluster keeps this many digits of its source's ID. */
const LINEAGE_DIGITS = 16;

/** How long a new client waits for a silent endpoint. */
const JOIN_MS = 500;
/** The same if the cluster covers no majority of the endpoints. */
const MINORITY_JOIN_MS = 5000;

type Own = Pick<Topology, "cluster" | "restoredAt" | "members">;

export class Succession {
  /** When a member of the client's cluster last had a connection or responded. */
  contactAt = -Infinity;
  /**
   * Whether the cluster is the client's first, and has always had a single node although there are
   * several endpoints. It may then be an empty node at one of them.
   */
  isProvisional: boolean;
  /** The cluster that responded last at each endpoint. */
  private readonly responders: Map<string, string | undefined>;
  /** The number of its nodes; 0 if the endpoint has only refused connections. */
  private readonly sizes = new Map<string, number>();
  private readonly timedOut = new Set<string>();
  private joiningSince: number | undefined;
  private readonly left = new Set<string>();

  /** @param pin The ID of the only cluster to use, apart from its restores. */
  constructor(endpoints: readonly string[], private readonly pin?: string) {
    this.isProvisional = pin === undefined;
    this.responders = new Map(endpoints.map((address) => [address, undefined]));
  }

  isAllowed(document: ClusterDocument): boolean {
    const { pin } = this;
    return pin === undefined || document.cluster === pin ||
      isRestore({ cluster: pin, restoredAt: undefined }, document);
  }

  onResponder(address: string, { cluster, members }: ClusterDocument): void {
    if (!this.responders.has(address)) return;
    this.responders.set(address, cluster);
    this.sizes.set(address, members.length);
  }

  onFailure(address: string, isTimeout: boolean): void {
    if (!this.responders.has(address) || this.responders.get(address) !== undefined) return;
    if (isTimeout) this.timedOut.add(address);
    if (this.timedOut.has(address)) this.sizes.delete(address);
    else this.sizes.set(address, 0);
  }

  /** Records the number of nodes in the client's cluster. */
  onMembers(count: number): void {
    if (count > 1 || this.responders.size === 1) this.isProvisional = false;
  }

  /**
   * Whether a new client takes this cluster. One with fewer nodes than the client has endpoints may
   * be an empty node at one of them, so the others get the chance to show a larger one.
   */
  mayJoin({ cluster, members }: ClusterDocument, time: number, deadlineMs: number): boolean {
    if (this.pin !== undefined || members.length >= this.responders.size) return true;
    if (Math.max(...this.sizes.values()) > members.length) return false;
    const covered = [...this.responders.values()].filter((id) => id === cluster).length;
    // A stale endpoint may stay silent, so half of the deadline is left for connecting.
    const waitMs = 2 * Math.max(covered, members.length) > this.responders.size ?
      JOIN_MS : Math.max(JOIN_MS, Math.min(MINORITY_JOIN_MS, deadlineMs / 2));
    return this.sizes.size === this.responders.size || time - (this.joiningSince ??= time) >= waitMs;
  }

  /**
   * Returns why the client follows the other cluster, and then never accepts its own again.
   * Returns undefined if it stays.
   */
  follow(own: Own, other: ClusterDocument, time: number): string | undefined {
    if (time - this.contactAt < timing.switchMs || this.left.has(other.cluster)) return undefined;
    const relation = isRestore(own, other) ? "was restored from a backup of" :
      this.isReplacement(own, other) ? "has replaced" : undefined;
    return relation && this.leave(own, other, relation);
  }

  /** Like `follow`, for a larger cluster at an endpoint. The client's own need not be silent. */
  preferLarger(own: Own, other: ClusterDocument): string | undefined {
    const isLarger = this.isProvisional && other.members.length > own.members.size;
    return isLarger ? this.leave(own, other, "has more nodes than") : undefined;
  }

  private leave(own: Own, other: ClusterDocument, relation: string): string {
    this.isProvisional = false;
    this.left.add(own.cluster);
    return `cluster ${other.cluster} ${relation} cluster ${own.cluster}`;
  }

  private isReplacement(own: Own, { cluster, members }: ClusterDocument): boolean {
    if (members.length < own.members.size) return false;
    const addresses = new Set(members.map(({ rpc }) => rpc));
    return [...own.members.values()].every(({ rpc }) => addresses.has(rpc)) ||
      [...this.responders.values()].every((responder) => responder === cluster);
  }
}

function isRestore(own: Omit<Own, "members">, { cluster, restoredAt }: ClusterDocument): boolean {
  return cluster.slice(0, LINEAGE_DIGITS) === own.cluster.slice(0, LINEAGE_DIGITS) &&
    restoredAt !== undefined && restoredAt >= (own.restoredAt ?? 0);
}
