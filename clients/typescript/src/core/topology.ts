// The client's view of the cluster: its nodes, the leader of each group, and the slot map.

import { ClusterDocument, Member, readDocument } from "./document";
import { SLOT_COUNT } from "./slots";

/** Returns why a valid document must not be merged, or undefined. */
type Gate<Source> = (document: ClusterDocument, from: Source) => string | undefined;

export class Topology<Source = unknown> {
  /** The ID of the cluster. */
  cluster = "";
  restoredAt: number | undefined;
  members = new Map<string, Member>();
  private membersVersion = 0;
  private groups: ({ term: number; leader: string | undefined } | undefined)[] = [];
  private readonly groupBySlot = new Uint16Array(SLOT_COUNT);

  constructor(private readonly gate?: Gate<Source>) {}

  get isKnown(): boolean {
    return this.cluster !== "";
  }

  /** Merges the response of a node. Returns undefined, or why the response is unusable. */
  update(response: unknown, from: Source): string | undefined {
    const document = readDocument(response);
    if (typeof document === "string") return document;
    const problem = this.gate?.(document, from);
    if (problem === undefined) this.merge(document);
    return problem;
  }

  /** The document of another cluster replaces everything. */
  merge(document: ClusterDocument): void {
    if (document.cluster !== this.cluster) {
      this.cluster = document.cluster;
      this.restoredAt = undefined;
      this.membersVersion = 0;
      this.groups = [];
    }
    this.restoredAt ??= document.restoredAt;
    // A node that lags or was removed reports old members and leaders, so the newest data wins.
    if (document.membersVersion >= this.membersVersion) {
      this.membersVersion = document.membersVersion;
      this.members = new Map(document.members.map((member) => [member.name, member]));
    }
    for (const { id, term = 0, leader } of document.groups) {
      const knownTerm = this.groups[id]?.term ?? -1;
      if (term > knownTerm || (term === knownTerm && leader)) {
        // Only a leader's term is kept. The others may never reach that of a cut-off candidate.
        this.groups[id] = leader ? { term, leader } : { term: knownTerm, leader: undefined };
      }
    }
    for (const [first, last, group] of document.slots) {
      this.groupBySlot.fill(group, first, last + 1);
    }
  }

  /** The names of the nodes that advertise this address. */
  advertisers(address: string): string[] {
    return [...this.members.values()].filter(({ rpc }) => rpc === address).map(({ name }) => name);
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
