// The client's session: one lease for all of its locks, opened on first use and kept alive.

import { wait } from "../core/abort";
import type { Call } from "../core/call";
import { Alarm, now } from "../core/clock";
import { ignore } from "../core/core";
import type { Dispatcher } from "../core/dispatcher";
import { isLateToken, isOutage, markLateToken } from "../core/outage";
import { isRukunError, RukunError } from "../errors";
import type { SessionKeepaliveResponse } from "../generated/api";

/** A keepalive is sent this many times per TTL. */
const KEEPALIVES_PER_TTL = 3;
const KEEPALIVE_RETRY_MS = 50;

export const LEASE_EXPIRED = "its lease expired";

/** How far the clocks of the client and the leader may diverge during a lease. */
export function driftMs(leaseMs: number): number {
  return Math.max(leaseMs / 10, 200);
}

/** How long the client relies on a lease, counted from when it sent the request. */
export function safeMs(leaseMs: number): number {
  return Math.max(leaseMs - driftMs(leaseMs), 0);
}

export interface Session {
  readonly id: string;
  readonly ttlMs: number;
  safeUntil: number;
  keepaliveAt: number;
  /** The acquires in flight. They fail when the session ends. */
  readonly acquires: Set<Call>;
}

export interface SessionHandler {
  onSessionOpened(session: Session): void;
  onSessionEnded(session: Session, why: string): void;
  /** Up to `lastFence`, the session holds only the locks with these fencing tokens. */
  onLocksListed(session: Session, fences: ReadonlySet<number>, lastFence: number): void;
}

export class Sessions {
  private session: Session | undefined;
  private opening: Promise<void> | undefined;
  /** Resolves when the cluster has closed the previous session. */
  private closing: Promise<unknown> | undefined;
  private openFailure: string | undefined;
  private readonly alarm = new Alarm(() => this.keepAlive());

  constructor(private readonly dispatcher: Dispatcher, private readonly handler: SessionHandler) {}

  /** The session, unless it has expired by this clock. An expired session never comes back. */
  current(time: number): Session | undefined {
    if (this.session && time >= this.session.safeUntil) this.close(LEASE_EXPIRED);
    return this.session;
  }

  /** Waits for a session. Concurrent callers share one request, but each has its own deadline. */
  async open(deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { closing, cluster } = this.dispatcher;
    const deadlineAt = now() + deadlineMs;
    for (let leftMs = deadlineMs; leftMs > 0; leftMs = deadlineAt - now()) {
      if (!signal?.aborted && !closing.aborted) this.opening ??= this.request();
      await wait(leftMs, signal, closing, this.opening);
      if (this.current(now())) return;
    }
    const why = this.openFailure ?? cluster.lastFailure ?? "no response";
    throw new RukunError(cluster.connections.length > 0 ? "unavailable" : "connect",
      `cannot open a session within ${Math.round(deadlineMs)} ms: ${why}`);
  }

  /** Records that the session with this ID no longer exists in the cluster. */
  end(id: unknown, why: string): void {
    const { session } = this;
    if (!session || session.id !== id) return;
    this.session = undefined;
    for (const call of session.acquires) {
      this.dispatcher.interrupt(call,
        new RukunError("session_expired", `the session expired (${why}); acquire the lock again`));
    }
    this.handler.onSessionEnded(session, why);
  }

  /** Ends the session without a request, because the client has left its cluster. */
  forget(why: string): void {
    this.end(this.session?.id, why);
  }

  /** Gives the session up, and asks the cluster to release its locks. */
  close(why: string): void {
    if (!this.session) return;
    const { id } = this.session;
    // Ending the session runs abort listeners, which can open the next one.
    this.closeInCluster(id);
    this.end(id, why);
  }

  stop(): void {
    this.alarm.stop();
  }

  /** Sessions do not expire while the cluster is down, so this request outlasts any outage. */
  private closeInCluster(session: string): void {
    this.closing = this.dispatcher
      .request("session.close", { session }, { background: true, deadlineMs: Infinity })
      .catch(ignore);
  }

  private async request(): Promise<void> {
    const { dispatcher } = this;
    const { sessionTtlMs, sessionName } = dispatcher.settings;
    // A waiter that starts again must not meet the grant or the wait of its earlier request.
    if (this.closing) await this.closing;
    // A retry is served from the first attempt's record, so the lease counts from now.
    const startedAt = now();
    try {
      const { session: id, ttl_ms: ttlMs } = await dispatcher.request("session.open",
        { ttl_ms: sessionTtlMs, name: sessionName }, { background: true });
      this.openFailure = undefined;
      if (dispatcher.closing.aborted) return this.closeInCluster(id);
      const keepaliveAt = startedAt + ttlMs / KEEPALIVES_PER_TTL;
      const safeUntil = startedAt + safeMs(ttlMs);
      this.session = { id, ttlMs, safeUntil, keepaliveAt, acquires: new Set() };
      this.alarm.set(keepaliveAt);
      this.handler.onSessionOpened(this.session);
    } catch (error) {
      if (!isRukunError(error)) throw error;
      const { code, message, node } = error;
      this.openFailure = message;
      if (isOutage(error) && !isLateToken(error)) return;
      // The outcome is "not_done" in any case, because the callers have not requested their locks.
      const failure = new RukunError(code, message, { node });
      if (isLateToken(error)) markLateToken(failure);
      throw failure;
    } finally {
      this.opening = undefined;
    }
  }

  private keepAlive(): void {
    const time = now();
    const session = this.current(time);
    if (!session) return;
    if (time >= session.keepaliveAt) {
      session.keepaliveAt = Infinity;
      void this.renew(session);
    }
    this.alarm.set(Math.min(session.keepaliveAt, session.safeUntil));
  }

  private async renew(session: Session): Promise<void> {
    const periodMs = session.ttlMs / KEEPALIVES_PER_TTL;
    const call = this.dispatcher.prepare("session.keepalive", { session: session.id },
      { background: true, deadlineMs: periodMs });
    try {
      const { last_fence: lastFence, locks = [] } =
        await this.dispatcher.submit(call) as SessionKeepaliveResponse;
      if (this.current(now()) !== session) return;
      session.safeUntil = Math.max(session.safeUntil, call.sentAt + safeMs(session.ttlMs));
      session.keepaliveAt = call.sentAt + periodMs;
      if (lastFence) {
        this.handler.onLocksListed(session, new Set(locks.map(({ fence }) => fence)), lastFence);
      }
    } catch (error) {
      if (isRukunError(error, "session_expired")) {
        return this.end(session.id, "its session expired");
      }
      session.keepaliveAt = now() + KEEPALIVE_RETRY_MS;
    }
    this.alarm.set(session.keepaliveAt);
  }
}
