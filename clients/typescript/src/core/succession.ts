// Decides which cluster a client joins, and whether it may leave that for another one.

import type { ClusterDocument } from "./document";
import { timing } from "./timing";
import type { Topology } from "./topology";

/** A restored cluster keeps this many digits of its source's ID. */
const LINEAGE_DIGITS = 16;

/** How long a new client waits for a silent endpoint. */
const JOIN_MS = 500;

type Own = Pick<Topology, "cluster" | "restoredAt" | "members">;

export class Succession {
  /** When a member of the client's cluster last had a connection or responded. */
  contactAt = -Infinity;
  /**
   * Whether the cluster is the client's first, and has always had a single node although there are
   * several endpoints. It may then be an empty node at one of them.
   */
  isProvisional = true;
  /** The cluster that responded last at each endpoint. */
  private readonly responders: Map<string, string | undefined>;
  /** The number of its nodes; 0 if the endpoint has only failed. */
  private readonly sizes = new Map<string, number>();
  private joiningSince: number | undefined;
  private readonly left = new Set<string>();

  constructor(endpoints: readonly string[]) {
    this.responders = new Map(endpoints.map((address) => [address, undefined]));
  }

  onResponder(address: string, { cluster, members }: ClusterDocument): void {
    if (!this.responders.has(address)) return;
    this.responders.set(address, cluster);
    this.sizes.set(address, members.length);
  }

  onFailure(address: string): void {
    if (this.responders.has(address) && !this.sizes.has(address)) this.sizes.set(address, 0);
  }

  /** Records the number of nodes in the client's cluster. */
  onMembers(count: number): void {
    if (count > 1 || this.responders.size === 1) this.isProvisional = false;
  }

  /**
   * Whether a new client takes this cluster. One with fewer nodes than the client has endpoints may
   * be an empty node at one of them, so the others get the chance to show a larger one.
   */
  mayJoin({ members }: ClusterDocument, time: number): boolean {
    if (members.length >= this.responders.size) return true;
    if (Math.max(...this.sizes.values()) > members.length) return false;
    return this.sizes.size === this.responders.size || time - (this.joiningSince ??= time) >= JOIN_MS;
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

function isRestore(own: Own, { cluster, restoredAt }: ClusterDocument): boolean {
  return cluster.slice(0, LINEAGE_DIGITS) === own.cluster.slice(0, LINEAGE_DIGITS) &&
    restoredAt !== undefined && restoredAt >= (own.restoredAt ?? 0);
}
