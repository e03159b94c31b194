// Learns from the cluster which locks were revoked: by events, and by polling where events may be
// missing. The events come from the leader of the locks, because a follower may be partitioned.

import { Alarm, now } from "../core/clock";
import type { Dispatcher } from "../core/dispatcher";
import { isRukunError } from "../errors";
import type { Connection } from "../net/connection";
import { grantKey, Hold } from "./hold";
import type { Ledger } from "./ledger";
import type { Session } from "./session";

const LOCK_GROUP = 0;
const POLLS_PER_TTL = 3;
const POLLS_IN_FLIGHT_MAX = 64;
const EARLY_LOSSES_MAX = 64;

export const REVOKED = "the cluster revoked it";

/** Where the stream continues on another connection. */
interface Cursor {
  position?: unknown;
  ordinal?: unknown;
}

/** A cluster that starts again without data, as in tests, can repeat a fencing token. */
function lossKey(owner: string, fence: number): string {
  return `${fence} ${owner}`;
}

export class Monitor {
  private isStarted = false;
  private session: string | undefined;
  /** Set from the request to subscribe. `isLive` is set from its response. */
  private subscription: { connection: Connection; session?: string; isLive: boolean } | undefined;
  private cursor: Cursor = {};
  /** Increases with each gap in the stream. */
  private epoch = 1;
  /** The loss of a grant up to this fencing token may have been missed. */
  private unsureFence = 0;
  /** The grants that were lost before their response was processed, with their fencing tokens. */
  private readonly earlyLosses = new Map<string, number>();
  private readonly due = new Set<Hold>();
  private pollsInFlight = 0;
  private readonly periodMs: number;
  private readonly alarm = new Alarm((time) => this.sweep(time));

  /** @param ownerPrefix The common start of the generated owner names. */
  constructor(
    private readonly dispatcher: Dispatcher,
    private readonly ledger: Ledger,
    private readonly ownerPrefix: string,
    private readonly onSessionEnded: (id: unknown) => void,
  ) {
    this.periodMs = dispatcher.settings.sessionTtlMs / POLLS_PER_TTL;
  }

  /** Subscribes, before the first lock is requested and for each new session. */
  start(session = this.session): void {
    if (this.isStarted && session === this.session) return;
    this.isStarted = true;
    this.session = session;
    this.cursor = {};
    this.onChange();
  }

  stop(): void {
    this.isStarted = false;
    this.alarm.stop();
    this.due.clear();
  }

  /** Forgets the stream of a cluster that the client has left. */
  reset(): void {
    this.cursor = {};
    this.unsureFence = 0;
    this.earlyLosses.clear();
  }

  /** Called whenever a hold gets a fencing token. */
  watch(hold: Hold, time: number): void {
    if (this.earlyLosses.size > 0 && this.earlyLosses.has(lossKey(hold.owner, hold.fence))) {
      return this.ledger.lose(hold, REVOKED);
    }
    hold.epoch = hold.fence > this.unsureFence ? this.epoch : 0;
    this.alarm.set(time + this.periodMs);
  }

  onChange(): void {
    if (!this.isStarted) return;
    const leader = this.dispatcher.cluster.leaderConnection(LOCK_GROUP);
    const connection = leader?.hasEvents ? leader : undefined;
    const { session, subscription: previous } = this;
    if (previous?.connection === connection && previous?.session === session) return;
    if (previous && previous.connection !== connection) previous.connection.notify("events", {});
    this.subscription = undefined;
    if (!connection) return;
    const subscription = this.subscription = { connection, session, isLive: false as boolean };
    const fields = { owner: this.ownerPrefix, session, ...this.cursor };
    connection.ask("events", fields, (problem, result) => {
      if (subscription !== this.subscription) return;
      if (problem) {
        connection.hasEvents = false;
        this.subscription = undefined;
        return;
      }
      const response = result as Record<string, unknown>;
      this.advance(response);
      subscription.isLive = true;
      if (response.gap) this.onGap(Number(response.fence ?? 0));
    });
  }

  onEvent(event: Record<string, unknown>, from: Connection): void {
    if (from === this.subscription?.connection) this.advance(event);
    if (event.kind === "session.ended") this.onSessionEnded(event.session);
    else if (event.kind === "lock.lost") this.onLost(event);
    else if (event.kind === "gap") this.onGap(Number(event.fence ?? 0));
  }

  /** A keepalive lists the session's locks while polls wait for a stalled Redis. */
  onLocksListed(session: Session, fences: ReadonlySet<number>, lastFence: number): void {
    for (const hold of this.ledger.holds) {
      if (hold.session === session && hold.fence <= lastFence && !fences.has(hold.fence)) {
        this.ledger.lose(hold, REVOKED);
      }
    }
  }

  private advance({ position, ordinal }: Cursor): void {
    if (position !== undefined) this.cursor = { position, ordinal };
  }

  /** The owner's earlier grants are gone too, because an upgrade turned them into this one. */
  private onLost(event: Record<string, unknown>): void {
    const fence = Number(event.fence);
    let isKnown = false;
    for (const hold of this.ledger.find(grantKey(String(event.owner), String(event.resource)))) {
      if (hold.fence > fence || hold.session?.id !== (event.session || undefined)) continue;
      isKnown ||= hold.fence === fence;
      this.ledger.lose(hold, REVOKED);
    }
    if (isKnown) return;
    this.earlyLosses.set(lossKey(String(event.owner), fence), fence);
    if (this.earlyLosses.size <= EARLY_LOSSES_MAX) return;
    const [[key, oldest]] = this.earlyLosses;
    this.earlyLosses.delete(key);
    this.unsureFence = Math.max(this.unsureFence, oldest);
  }

  private onGap(fence: number): void {
    this.epoch++;
    this.unsureFence = fence;
    for (const hold of this.ledger.holds) hold.epoch = hold.fence > fence ? this.epoch : 0;
    this.alarm.set(now());
  }

  /** Whether `maxHoldMs` may elapse soon, and a renewal can show that it lasts longer. */
  private needsRenewal(hold: Hold, time: number): boolean {
    return hold.endsAt < hold.endsAtLatest && hold.endsAt < time + POLLS_PER_TTL * this.periodMs;
  }

  private sweep(time: number): void {
    for (const hold of this.ledger.holds) {
      const isCovered = this.subscription?.isLive && hold.isReported && hold.epoch === this.epoch;
      if (!isCovered || this.needsRenewal(hold, time)) this.due.add(hold);
    }
    if (this.ledger.holds.size > 0) this.alarm.set(time + this.periodMs);
    this.startPolls();
  }

  private startPolls(): void {
    for (const hold of this.due) {
      if (this.pollsInFlight >= POLLS_IN_FLIGHT_MAX) return;
      this.due.delete(hold);
      if (!hold.isOpen || !hold.isActive) continue;
      this.pollsInFlight++;
      void this.poll(hold).then(() => {
        this.pollsInFlight--;
        this.startPolls();
      });
    }
  }

  private async poll(hold: Hold): Promise<void> {
    const startedAt = now();
    const { fence } = hold;
    const epoch = this.subscription?.isLive ? this.epoch : 0;
    // The request has no fencing token, because an upgrade in flight can change it.
    const fields = { resource: hold.resources[0], owner: hold.owner, session: hold.session?.id };
    const options = { background: true, linearizable: true, deadlineMs: this.periodMs };
    let isHeld = true;
    try {
      if (this.needsRenewal(hold, startedAt)) {
        const { lease_ms: leftMs } = await this.dispatcher.request("lock.renew", fields, options);
        this.ledger.expire(hold, now());
        hold.endsAt = Math.min(Math.max(hold.endsAt, startedAt + leftMs), hold.endsAtLatest);
      } else {
        isHeld = (await this.dispatcher.request("lock.check", fields, options)).held;
      }
    } catch (error) {
      // After any other error, the next sweep tries again.
      if (!isRukunError(error, "not_owner")) return;
      isHeld = false;
    }
    if (hold.fence !== fence) return;
    if (!isHeld) this.ledger.lose(hold, REVOKED);
    else if (epoch === this.epoch) hold.epoch = epoch;
  }
}
