// A granted lock, as its holder sees it.

import { CALL_OPTIONS, checkOptions } from "../core/arguments";
import { now } from "../core/clock";
import { CallOptions, WAIT_MAX_MS } from "../core/core";
import { isRukunError, RukunError, withUnknownOutcome } from "../errors";
import type { Hold } from "./hold";
import { grantOf, Locks } from "./locks";
import { REVOKED } from "./monitor";
import { readLeaseMs, readWaitMs, WAIT_OPTIONS, WaitOptions } from "./options";

/** `jeopardy` means that less than a third of the lease or session TTL remains. */
export type LockState = "safe" | "jeopardy" | "lost" | "released";

/** @internal The work has started, so it may have had effects. */
export function lostDuringWork({ message }: RukunError, cause?: unknown): RukunError {
  return new RukunError("lost", message, { outcome: "unknown", cause });
}

/** @internal Releases the hold, and rejects if it did not last until now. */
export function finish(locks: Locks, hold: Hold): Promise<void> | undefined {
  if (hold.isReleased) return undefined;
  if (locks.leftMs(hold, now()) === 0) {
    // The cluster may be unreachable, so the caller does not wait for it.
    locks.releaseInBackground(hold);
    return Promise.reject(lostDuringWork(hold.loss ?? hold.error("lost")));
  }
  return locks.release(hold, {}).catch((error) => {
    if (isRukunError(error, "not_owner") || isRukunError(error, "session_expired")) {
      throw lostDuringWork(hold.error(`lost: ${REVOKED}`));
    }
    // The work is done and was protected. The release continues in the background.
    if (!isRukunError(error) || error.outcome !== "unknown") throw error;
  });
}

/**
 * A granted lock. `signal`, `state`, `leftMs` and `check` send no request and read the clock, so
 * they are accurate right after a pause. A pause can also start right after them, so send `fence`
 * with every write that the lock protects.
 */
export class Lock {
  /** @internal */
  protected readonly locks: Locks;
  /** @internal */
  protected readonly hold: Hold;

  /** @internal */
  constructor(locks: Locks, hold: Hold) {
    this.locks = locks;
    this.hold = hold;
  }

  /** The name of the lock, or of the first one if there are several. */
  get resource(): string {
    return this.hold.resources[0];
  }

  get resources(): readonly string[] {
    return this.hold.resources;
  }

  /** The owner's name in the cluster. */
  get owner(): string {
    return this.hold.owner;
  }

  /** The fencing token. It is higher than that of every earlier grant. */
  get fence(): number {
    return this.hold.fence;
  }

  /**
   * Aborts when the lock is lost or the client closes, but not when you release the lock. The
   * reason is a RukunError with the code `lost`.
   */
  get signal(): AbortSignal {
    this.locks.leftMs(this.hold, now());
    return this.hold.signal;
  }

  /** For how long the lock is certainly held. 0 if it is lost or released. */
  get leftMs(): number {
    return Math.ceil(this.locks.leftMs(this.hold, now()));
  }

  get state(): LockState {
    const { hold } = this;
    const time = now();
    if (this.locks.leftMs(hold, time) === 0) return hold.isReleased ? "released" : "lost";
    const leftMs = (hold.session ?? hold).safeUntil - time;
    return leftMs < (hold.session?.ttlMs ?? hold.leaseMs) / 3 ? "jeopardy" : "safe";
  }

  /** @throws RukunError with the code `lost`, unless the lock is certainly held. */
  check(): void {
    this.locks.check(this.hold);
  }

  /** Restarts the lease of a lock that has `leaseMs`. By default, it keeps its length. */
  async extend(leaseMs?: number, options: CallOptions = {}): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    this.check();
    await this.locks.renew(this.hold, readLeaseMs(leaseMs), options);
    if (this.hold.loss) throw withUnknownOutcome(this.hold.error("lost: it was extended too late"));
  }

  /**
   * Makes a shared lock exclusive once the other holders are gone, under a new `fence`. Rejects
   * with the code `deadlock` if another holder is upgrading too. The lock stays held if the
   * upgrade fails. If the outcome is unknown, treat it as shared. `release` frees it either way.
   */
  async upgrade(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS);
    const waitMs = readWaitMs(options);
    if (this.hold.resources.length > 1) {
      throw new RukunError("unsupported", "cannot upgrade a lock on multiple resources");
    }
    for (let leftMs = waitMs; ; leftMs -= WAIT_MAX_MS) {
      this.check();
      try {
        await this.requestUpgrade(Math.min(leftMs, WAIT_MAX_MS), options);
        break;
      } catch (error) {
        if (!isRukunError(error, "wait_timeout") || leftMs <= WAIT_MAX_MS) throw error;
      }
    }
    try {
      // The lease restarted with the grant, at an unknown time. A renewal gives it a known start.
      if (!this.hold.session) await this.locks.renew(this.hold, undefined, options);
      if (this.leftMs === 0) throw this.hold.error("no longer held after its upgrade");
    } catch (error) {
      throw withUnknownOutcome(error);
    }
  }

  /**
   * Releases the lock. It no longer counts as held from this call on. If the call times out or is
   * aborted, the release continues in the background. Rejects with the code `not_owner` if the
   * lock was lost or is already released.
   */
  release(options: CallOptions = {}): Promise<void> {
    try {
      checkOptions(options, CALL_OPTIONS);
      if (this.hold.isReleased) {
        throw new RukunError("not_owner", `lock ${this.resource} is already released`);
      }
      return this.locks.release(this.hold, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Ends an `await using` block as `withLock` ends its function: releases the lock unless it is
   * already released, and rejects with the code `lost` if it was lost meanwhile.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await finish(this.locks, this.hold);
  }

  /** What `JSON.stringify` and `console.log` show. */
  toJSON(): { resources: readonly string[]; owner: string; fence: number; state: LockState } {
    const { resources, owner, fence, state } = this;
    return { resources, owner, fence, state };
  }

  /** @internal */
  [Symbol.for("nodejs.util.inspect.custom")](): unknown {
    return this.toJSON();
  }

  private async requestUpgrade(waitMs: number, options: CallOptions): Promise<void> {
    const { hold, locks } = this;
    const { dispatcher, ledger, reissues } = locks;
    const fields = {
      ...grantOf(hold), wait_ms: waitMs, lease_ms: hold.session ? undefined : hold.leaseMs,
    };
    const call = dispatcher.prepare("lock.acquire", fields, options);
    const change = locks.beginChange(call, fields);
    const reissue = reissues.begin(grantOf(hold));
    // A release can overtake the response, and must then free the lock under either token.
    const wasUncertain = hold.isFenceUncertain;
    hold.isFenceUncertain = true;
    try {
      reissues.granted(reissue, (await dispatcher.submit(call)).fence);
      hold.isFenceUncertain = false;
    } catch (error) {
      if (call.isResolved) hold.isFenceUncertain = wasUncertain;
      else for (const other of reissues.holdsOf(reissue)) other.isFenceUncertain = true;
      if (isRukunError(error, "not_owner") && hold.fence === fields.fence) {
        ledger.lose(hold, REVOKED);
      }
      throw error;
    } finally {
      reissues.end(reissue);
      ledger.end(change);
    }
  }
}
