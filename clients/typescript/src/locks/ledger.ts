// Keeps the safe time of all holds right while time passes and requests change their grants.
//
// A renewal or a repeated acquire replaces the lease of a grant, and a release ends it. Such a
// request may take effect as soon as it is sent, and in any order with other requests in flight.
// The affected holds are therefore lowered before it is sent. A response extends a hold only by
// the shortest lease among the requests that may still be applied after it.

import { Alarm, now } from "../core/clock";
import type { Hold } from "./hold";
import { LEASE_EXPIRED, safeMs } from "./session";

/** How long a lost hold still supplies its `maxHoldMs` to a repeated acquire of the same grant. */
const REMEMBER_LOST_MS = 60_000;

/** The call that carries a change. */
interface Request {
  readonly seq: number;
  readonly startedAt: number;
  readonly isResolved: boolean;
}

/** A request that may change a grant. */
export class Change {
  /** The same as `leaseMs` and `fence`, over all requests that may be applied after this one. */
  rivalLeaseMs = Infinity;
  rivalFence = 0;

  /**
   * @param leaseMs The lease that the request sets, or Infinity.
   * @param fence A release ends the grants up to this fencing token. Otherwise 0.
   */
  constructor(
    readonly request: Request,
    readonly keys: readonly string[],
    readonly leaseMs: number,
    readonly fence: number,
  ) {}

  addRival(rival: Change): void {
    this.rivalLeaseMs = Math.min(this.rivalLeaseMs, rival.leaseMs);
    this.rivalFence = Math.max(this.rivalFence, rival.fence);
  }
}

const NONE: readonly never[] = [];

/** A multimap whose lists are immutable, so that abort listeners cannot disturb an iteration. */
class Index<T extends { readonly keys: readonly string[] }> {
  private readonly lists = new Map<string, readonly T[]>();

  get(key: string): readonly T[] {
    return this.lists.get(key) ?? NONE;
  }

  add(item: T): void {
    for (const key of item.keys) {
      const list = this.lists.get(key);
      this.lists.set(key, list ? [...list, item] : [item]);
    }
  }

  delete(item: T): void {
    for (const key of item.keys) {
      const list = this.get(key);
      if (list.every((other) => other === item)) this.lists.delete(key);
      else this.lists.set(key, list.filter((other) => other !== item));
    }
  }
}

export class Ledger {
  /** The holds that are not lost. */
  readonly holds = new Set<Hold>();
  private readonly holdIndex = new Index<Hold>();
  private readonly changeIndex = new Index<Change>();
  /** The changes whose outcome is unknown. */
  private readonly unresolved = new Set<Change>();
  /** The lost holds that stay in the index, and until when. */
  private readonly remembered = new Map<Hold, number>();
  private readonly alarm = new Alarm(() => this.expireAll());

  /** The holds of one owner and resource. Some may be lost. */
  find(key: string): readonly Hold[] {
    return this.holdIndex.get(key);
  }

  /** The holds of one owner and resource that are held in this session, or without one. */
  findHeld(key: string, session: string | undefined): readonly Hold[] {
    const holds = this.find(key);
    if (holds.length === 0) return holds;
    const time = now();
    return holds.filter((hold) =>
      hold.isOpen && hold.session?.id === session && hold.safeUntil > time);
  }

  /**
   * Records a grant.
   *
   * @param change Its request, unless the owner is new.
   * @param isNamed Whether the request named an existing grant by its fencing token.
   */
  add(hold: Hold, change: Change | undefined, isReentrant: boolean, isNamed: boolean): void {
    const same = change && this.find(hold.keys[0]).find(({ fence }) => fence === hold.fence);
    if (same) {
      // A repeated acquire does not restart the maximum hold time.
      hold.endsAt = same.endsAt;
      hold.endsAtLatest = same.endsAtLatest;
    }
    // An upgrade repeats a grant too, under a new fencing token.
    hold.isCounted = isReentrant || !change ||
      (!same && !isNamed && this.findHeld(hold.keys[0], hold.session?.id).length === 0);
    this.holds.add(hold);
    this.holdIndex.add(hold);
    if (change && !isReentrant && hold.fence <= change.rivalFence) {
      this.lose(hold, "its owner released it");
    }
  }

  /** Starts to apply the clock to a hold. */
  activate(hold: Hold): void {
    hold.isActive = true;
    this.alarm.set(Math.min(hold.safeUntil, hold.endsAt));
  }

  /** Records that `request` has started a lease. */
  confirm(hold: Hold, leaseMs: number, request: Request, change: Change | undefined): void {
    if (hold.session) return;
    hold.leaseMs = leaseMs;
    hold.safeUntil = request.startedAt + safeMs(Math.min(leaseMs, change?.rivalLeaseMs ?? leaseMs));
    if (hold.isActive) this.alarm.set(hold.safeUntil);
  }

  remove(hold: Hold): void {
    this.holds.delete(hold);
    this.holdIndex.delete(hold);
  }

  /** A lost hold stays lost, whatever responses arrive later. */
  lose(hold: Hold, why: string): void {
    if (hold.loss) return;
    hold.loss = hold.error(`lost: ${why}`);
    if (this.holds.delete(hold) && hold.endsAt < Infinity) {
      const forgetAt = now() + REMEMBER_LOST_MS;
      this.remembered.set(hold, forgetAt);
      this.alarm.set(forgetAt);
    } else {
      this.holdIndex.delete(hold);
    }
    hold.announceLoss();
  }

  loseSession(session: string, why: string): void {
    for (const hold of this.holds) if (hold.session?.id === session) this.lose(hold, why);
  }

  /** Loses the hold if its own time is over. */
  expire(hold: Hold, time: number): void {
    if (!hold.isActive) return;
    if (time >= hold.endsAt) this.lose(hold, "maxHoldMs elapsed");
    else if (time >= hold.safeUntil) this.lose(hold, LEASE_EXPIRED);
  }

  /**
   * Called before the request is sent.
   *
   * @param firstUnanswered The request tells the cluster to reject all numbers below this one.
   */
  begin(change: Change, firstUnanswered: number): void {
    for (const old of this.unresolved) {
      if (old.request.isResolved || old.request.seq < firstUnanswered) this.discard(old);
    }
    for (const key of change.keys) {
      for (const other of this.changeIndex.get(key)) {
        other.addRival(change);
        if (!other.request.isResolved) change.addRival(other);
      }
    }
    this.changeIndex.add(change);
    if (change.fence > 0 || change.leaseMs < Infinity) this.lower(change);
  }

  /** Called once the result of the request has been applied to the holds. */
  end(change: Change): void {
    if (change.request.isResolved) this.changeIndex.delete(change);
    else this.unresolved.add(change);
  }

  loseAll(why: string): void {
    for (const hold of this.holds) this.lose(hold, why);
  }

  close(): void {
    this.alarm.stop();
    this.loseAll("its client is closed");
  }

  private discard(change: Change): void {
    this.unresolved.delete(change);
    this.changeIndex.delete(change);
  }

  private lower(change: Change): void {
    if (change.keys.every((key) => this.find(key).length === 0)) return;
    const safeUntil = change.request.startedAt + safeMs(Math.min(change.leaseMs, 2 ** 53));
    // A grant of several resources changes as a whole, so the walk follows all of them.
    const keys = new Set(change.keys);
    const visited = new Set<Hold>();
    for (const key of keys) {
      for (const hold of this.find(key)) {
        if (visited.has(hold)) continue;
        visited.add(hold);
        for (const other of hold.keys) keys.add(other);
        if (!hold.isOpen) continue;
        if (hold.fence <= change.fence) this.lose(hold, "its owner released it");
        if (!hold.session && safeUntil < hold.safeUntil) {
          hold.safeUntil = safeUntil;
          this.alarm.set(safeUntil);
        }
      }
    }
  }

  private expireAll(): void {
    const time = now();
    let next = Infinity;
    for (const hold of this.holds) {
      this.expire(hold, time);
      if (hold.isActive && !hold.loss) next = Math.min(next, hold.safeUntil, hold.endsAt);
    }
    for (const [hold, forgetAt] of this.remembered) {
      if (forgetAt > time) {
        next = Math.min(next, forgetAt);
        break;
      }
      this.remembered.delete(hold);
      this.holdIndex.delete(hold);
    }
    this.alarm.set(next);
  }
}
