// Follows a grant while an acquire may give it a new fencing token, as an upgrade does.
//
// A higher token alone does not show that: the grant may have been revoked, and replaced by a new
// one. The acquire therefore names the grant's token, and the cluster rejects it if that grant has
// ended. If it succeeds, all holds with the old token get the new one. A release that is sent
// meanwhile can reach the cluster after the change. It is rejected, and sent again.

import { now } from "../core/clock";
import type { LockReleaseRequest } from "../generated/api";
import { grantKey, Hold } from "./hold";
import type { Ledger } from "./ledger";
import { Monitor, REVOKED } from "./monitor";

/** Shared by the requests that name one token. */
export interface Reissue {
  readonly key: string;
  readonly grant: LockReleaseRequest;
  acquireCount: number;
  /** The releases that were rejected, and not yet repeated. */
  missedCount: number;
  newFence?: number;
}

export class Reissues {
  private readonly open = new Set<Reissue>();

  constructor(
    private readonly ledger: Ledger,
    private readonly monitor: Monitor,
    private readonly release: (grant: LockReleaseRequest) => void,
  ) {}

  /** The reissue of a token that an acquire in flight names. */
  find(key: string, fence: number | undefined): Reissue | undefined {
    for (const reissue of this.open) {
      if (reissue.key === key && reissue.grant.fence === fence) return reissue;
    }
    return undefined;
  }

  /** Called for an acquire that names this grant. Call `end` once its result is known. */
  begin(grant: LockReleaseRequest): Reissue {
    const key = grantKey(grant.owner, grant.resource);
    const reissue = this.find(key, grant.fence) ?? { key, grant, acquireCount: 0, missedCount: 0 };
    reissue.acquireCount++;
    this.open.add(reissue);
    return reissue;
  }

  end(reissue: Reissue): void {
    if (--reissue.acquireCount === 0) this.open.delete(reissue);
  }

  /** The acquire has succeeded. A lost hold stays lost. */
  granted(reissue: Reissue, fence: number): void {
    if (fence === reissue.grant.fence) return;
    for (const hold of this.holdsOf(reissue)) {
      hold.fence = fence;
      this.monitor.watch(hold, now());
    }
    reissue.newFence = fence;
    this.repeatMissed(reissue);
  }

  /** The acquire has failed with `not_owner`. Another one may have changed the token. */
  rejected(reissue: Reissue): void {
    if (reissue.acquireCount > 1) return;
    for (const hold of this.holdsOf(reissue)) {
      if (!hold.isFenceUncertain) this.ledger.lose(hold, REVOKED);
    }
  }

  /** The release of a counted hold has failed with `not_owner`. */
  missed(reissue: Reissue): void {
    reissue.missedCount++;
    this.repeatMissed(reissue);
  }

  holdsOf({ key, grant }: Reissue): Hold[] {
    return this.ledger.find(key).filter((hold) => hold.fence === grant.fence);
  }

  private repeatMissed(reissue: Reissue): void {
    for (; reissue.newFence !== undefined && reissue.missedCount > 0; reissue.missedCount--) {
      this.release({ ...reissue.grant, fence: reissue.newFence });
    }
  }
}
