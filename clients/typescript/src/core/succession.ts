// Decides whether a client may leave its cluster for another one.

import type { ClusterDocument } from "./document";
import { timing } from "./timing";
import type { Topology } from "./topology";

/** A restored cluster keeps this many digits of its source's ID. */
const LINEAGE_DIGITS = 16;

type Own = Pick<Topology, "cluster" | "restoredAt" | "members">;

export class Succession {
  /** When a member of the client's cluster last had a connection or responded. */
  contactAt = -Infinity;
  /** The cluster that responded last at each endpoint. */
  private readonly responders: Map<string, string | undefined>;
  private readonly left = new Set<string>();

  constructor(endpoints: readonly string[]) {
    this.responders = new Map(endpoints.map((address) => [address, undefined]));
  }

  onResponder(address: string, cluster: string): void {
    if (this.responders.has(address)) this.responders.set(address, cluster);
  }

  /**
   * Returns why the client follows the other cluster, and then never accepts its own again.
   * Returns undefined if it stays.
   */
  follow(own: Own, other: ClusterDocument, time: number): string | undefined {
    if (time - this.contactAt < timing.switchMs || this.left.has(other.cluster)) return undefined;
    const relation = isRestore(own, other) ? "was restored from a backup of" :
      this.isReplacement(own, other) ? "has replaced" : undefined;
    if (relation === undefined) return undefined;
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
