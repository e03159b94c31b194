// The client's view of the cluster: its nodes, the leader of each group, and the slot map.

import type { ClusterInfoResponse } from "../generated/api";
import { SLOT_COUNT } from "./slots";

const GROUP_MAX = 256;
const NODES_MAX = 16;

export interface Member {
  name: string;
  rpc: string;
  isUp: boolean;
}

/** The address that a cluster document came from. */
export interface Source {
  isEndpoint: boolean;
  wasMember: boolean;
}

function isIndex(value: unknown, min: number, max: number): boolean {
  return Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
}

function isDocument({ nodes, groups, slots }: ClusterInfoResponse): boolean {
  return Array.isArray(nodes) && nodes.length <= NODES_MAX &&
    Array.isArray(groups) && groups.length > 0 &&
    groups.every((group) => isIndex(group?.id, 0, GROUP_MAX)) &&
    Array.isArray(slots) && slots.every((range) => isIndex(range?.[0], 0, range?.[1]) &&
      isIndex(range[1], 0, SLOT_COUNT - 1) && isIndex(range[2], 1, GROUP_MAX));
}

export class Topology {
  members = new Map<string, Member>();
  private cluster = "";
  private membersVersion = 0;
  private groups: ({ term: number; leader: string | undefined } | undefined)[] = [];
  private readonly groupBySlot = new Uint16Array(SLOT_COUNT);

  get isKnown(): boolean {
    return this.cluster !== "";
  }

  /** Merges the response of a node. Returns undefined, or why the response is unusable. */
  update(response: unknown, from: Source): string | undefined {
    const document = (response ?? {}) as ClusterInfoResponse;
    if (!document.cluster && Array.isArray(document.nodes)) {
      return "a node responds, but has not bootstrapped or joined a cluster yet; run rukun doctor";
    }
    if (typeof document.cluster !== "string" || !isDocument(document)) {
      return "the response is not a Rukun cluster document";
    }
    // A node that is about to join has not advertised its addresses yet.
    const nodes = document.nodes.filter((node) => node?.name && String(node.rpc).includes(":"));
    if (nodes.length === 0) return "the cluster document has no RPC addresses";
    if (document.cluster !== this.cluster) {
      // A restore creates a new cluster, which the client must follow. But an advertised address
      // can lead anywhere, for example behind NAT or after it was reassigned.
      const hasAllAddresses = [...this.members.values()]
        .every(({ rpc }) => nodes.some((node) => node.rpc === rpc));
      if (!from.isEndpoint && !(from.wasMember && hasAllAddresses)) {
        return "the node belongs to another cluster";
      }
      this.cluster = document.cluster;
      this.membersVersion = 0;
      this.groups = [];
    }
    // A node that lags or was removed reports old members and leaders, so the newest data wins.
    const version = document.members_version ?? 0;
    if (version >= this.membersVersion) {
      this.membersVersion = version;
      this.members = new Map(nodes.map(({ name, rpc, up }) =>
        [name, { name, rpc: String(rpc), isUp: up === true }]));
    }
    for (const { id, term = 0, leader } of document.groups) {
      const knownTerm = this.groups[id]?.term ?? -1;
      if (term > knownTerm || (term === knownTerm && leader)) {
        this.groups[id] = { term, leader: leader || undefined };
      }
    }
    for (const [first, last, group] of document.slots) {
      this.groupBySlot.fill(group, first, last + 1);
    }
    return undefined;
  }

  /** The group that serves all of these slots, if there is one. */
  groupOf(slots: readonly number[]): number | undefined {
    const group = this.groupBySlot[slots[0]];
    for (let i = 1; i < slots.length; i++) {
      if (this.groupBySlot[slots[i]] !== group) return undefined;
    }
    return group;
  }

  leaderOf(group: number): Member | undefined {
    const name = this.groups[group]?.leader;
    return name === undefined ? undefined : this.members.get(name);
  }

  /** Records the leader that a `not_leader` error names. Returns whether it has changed. */
  redirect(group: number, nameOrAddress: string): boolean {
    const state = this.groups[group];
    const member = [...this.members.values()]
      .find(({ name, rpc }) => name === nameOrAddress || rpc === nameOrAddress);
    if (!state || !member || state.leader === member.name) return false;
    state.leader = member.name;
    return true;
  }
}
