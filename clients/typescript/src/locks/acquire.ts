// Acquires a lock. A failed acquisition leaves no grant behind, whatever became of its request.

import { wait } from "../core/abort";
import { checkOptions, checkSignal, milliseconds } from "../core/arguments";
import type { Call } from "../core/call";
import { now } from "../core/clock";
import { WAIT_MAX_MS } from "../core/core";
import { closedError, isRukunError, RukunError, withUnknownOutcome } from "../errors";
import type { LockAcquireRequest, LockAcquireResponse } from "../generated/api";
import { grantKey, Hold } from "./hold";
import type { Change } from "./ledger";
import type { Locks } from "./locks";
import {
  acquireRequest, LOCK_OPTIONS, LockOptions, LockTarget, readWaitMs, resourcesOf,
} from "./options";
import type { Claim } from "./owners";
import { driftMs, safeMs, Session } from "./session";
import { nextTurn } from "./turns";

/** How often an acquisition is repeated because the same owner is releasing its grant. */
const REPEATS_MAX = 3;

export class Acquisition {
  readonly claim: Claim;
  private readonly request: LockAcquireRequest;
  private readonly resources: string[];
  private readonly waitMs: number;
  private readonly deadlineMs: number;
  private session: Session | undefined = undefined;
  /** How much of the wait was counted against `maxHoldMs`, because a renewal was forbidden. */
  private unmeasuredMs = 0;

  /**
   * @param isScope Whether the acquisition is for `withLock`.
   * @throws RukunError if an argument is invalid.
   */
  constructor(
    private readonly locks: Locks, target: LockTarget, private readonly options: LockOptions,
    private readonly isScope: boolean,
  ) {
    checkOptions(options, LOCK_OPTIONS);
    checkSignal(options.signal);
    this.waitMs = readWaitMs(options);
    this.deadlineMs =
      milliseconds("deadlineMs", options.deadlineMs ?? locks.dispatcher.deadlineMs, 1, Infinity);
    this.request = acquireRequest(target, options);
    this.resources = resourcesOf(this.request);
    this.claim = locks.owners.claim(this.resources, options, isScope);
    this.request.owner = this.claim.owner;
  }

  async run(): Promise<Hold> {
    const { locks, request, claim } = this;
    const { dispatcher, ledger } = locks;
    try {
      let spentMs = 0;
      if (request.lease_ms === undefined) {
        const startedAt = now();
        this.session = locks.sessions.current(startedAt);
        if (!this.session) {
          this.session = await locks.sessions.open(this.deadlineMs, this.options.signal);
          spentMs = now() - startedAt;
        }
        request.session = this.session.id;
      } else {
        locks.monitor.start();
      }
      // One request waits for a limited time, so a longer wait takes several.
      for (let leftMs = this.waitMs, repeats = 0; ; spentMs = 0) {
        request.wait_ms = Math.min(leftMs, WAIT_MAX_MS) || undefined;
        const call = dispatcher.prepare("lock.acquire", request, this.options);
        call.deadlineAt -= spentMs;
        call.keepsSeq = true;
        const isSent = !this.options.signal?.aborted;
        const change = isSent && !claim.isNewOwner ? locks.beginChange(call, request) : undefined;
        let hold: Hold;
        try {
          hold = this.granted(call, await dispatcher.submit(call), change);
        } catch (error) {
          const cleanup = this.cleanUp(call, error);
          leftMs -= WAIT_MAX_MS;
          if (leftMs > 0 && await this.canWaitAgain(error, cleanup)) continue;
          throw error;
        } finally {
          if (change) ledger.end(change);
        }
        if (hold.loss && change && hold.fence <= change.rivalFence && repeats++ < REPEATS_MAX) {
          continue;
        }
        if (!hold.isActive) await this.measure(hold, call);
        if (!this.isScope) await nextTurn(); // withLock checks again right before its work
        this.checkUsable(hold);
        return claim.hold = hold;
      }
    } catch (error) {
      claim.hasFailed = true;
      throw error;
    }
  }

  /** Returns an inactive hold if the request's start says too little about the grant's time. */
  private granted(
    call: Call<LockAcquireResponse>, response: LockAcquireResponse, change: Change | undefined,
  ): Hold {
    const { dispatcher, ledger, monitor } = this.locks;
    const { request, session } = this;
    const time = now();
    dispatcher.forget(call);
    const hold = new Hold(this.resources, request.owner, session, response.fence);
    hold.isReported = session !== undefined || request.owner.startsWith(this.locks.owners.prefix);
    ledger.add(hold, change, request.reentrant === true);
    ledger.confirm(hold, response.lease_ms, call, change);
    monitor.watch(hold, time);
    const hasWaited = time - call.startedAt > driftMs(response.lease_ms) / 2;
    if (!hasWaited || (session && request.max_hold_ms === undefined)) {
      const endsAt = call.startedAt + (request.max_hold_ms ?? Infinity);
      this.activate(hold, endsAt, endsAt);
    }
    return hold;
  }

  private activate(hold: Hold, endsAt: number, endsAtLatest: number): void {
    hold.endsAt = Math.min(hold.endsAt, endsAt);
    hold.endsAtLatest = Math.min(hold.endsAtLatest, endsAtLatest);
    this.locks.ledger.activate(hold);
  }

  /** The lease and `maxHoldMs` began during the wait. A renewal shows how much of them is left. */
  private async measure(hold: Hold, call: Call<LockAcquireResponse>): Promise<void> {
    const maxHoldMs = this.request.max_hold_ms ?? Infinity;
    const endsAtLatest = now() + maxHoldMs;
    let confirmedUntil = 0;
    try {
      confirmedUntil = await this.locks.renew(hold, undefined, this.options);
      // The lock's own lease never extends beyond the maximum hold time.
      if (!hold.session) confirmedUntil = endsAtLatest;
    } catch (error) {
      // A token that may not renew still gets its lock, but the wait counts against the limit.
      if (!hold.session || !isRukunError(error, "forbidden")) {
        this.locks.releaseInBackground(hold);
        throw withUnknownOutcome(error);
      }
      this.unmeasuredMs = endsAtLatest - maxHoldMs - call.startedAt;
    }
    const endsAt = Math.max(call.startedAt + maxHoldMs, Math.min(confirmedUntil, endsAtLatest));
    this.activate(hold, endsAt, endsAtLatest);
  }

  /** The client, the session or the lock can end between the grant and its response. */
  private checkUsable(hold: Hold): void {
    const { dispatcher, ledger, sessions } = this.locks;
    if (hold.session && sessions.current(now()) !== hold.session) {
      ledger.remove(hold);
      throw dispatcher.closing.aborted ? closedError() : new RukunError("session_expired",
        `the session expired while waiting for lock ${this.resources[0]}; acquire it again`);
    }
    if (!hold.session && dispatcher.closing.aborted) {
      this.locks.releaseInBackground(hold);
      throw withUnknownOutcome(closedError());
    }
    // The margin for clock drift leaves little or nothing of a very short lease. Such a lock is
    // returned until the lease itself may have expired.
    const { leaseMs } = hold;
    const marginMs = leaseMs <= 2 * driftMs(leaseMs) ? leaseMs - safeMs(leaseMs) : 0;
    ledger.expire(hold, now() - marginMs - this.unmeasuredMs);
    if (hold.loss) {
      this.locks.releaseInBackground(hold);
      throw hold.loss;
    }
  }

  /** Resolves with true once the failed request has certainly left no grant. Never rejects. */
  private async cleanUp(call: Call<LockAcquireResponse>, error: unknown): Promise<boolean> {
    if (isRukunError(error, "session_expired")) {
      this.locks.sessions.end(this.session?.id, "its session expired");
    }
    if (!call.isResolved) return this.undo(call).then(() => true, () => false);
    this.locks.dispatcher.forget(call);
    return true;
  }

  /** A request that an outage delayed starts its wait late, and can outlast its deadline. */
  private async canWaitAgain(error: unknown, cleanup: Promise<boolean>): Promise<boolean> {
    if (!isRukunError(error, "unknown_outcome")) return isRukunError(error, "wait_timeout");
    await wait(Infinity, this.options.signal, this.locks.dispatcher.closing, cleanup)
      .catch((interruption) => Promise.reject(withUnknownOutcome(interruption)));
    return cleanup;
  }

  /** Cancels a request with an unknown outcome, and releases what it was granted. */
  private async undo(call: Call<LockAcquireResponse>): Promise<void> {
    const { locks, request: { owner, session, reentrant } } = this;
    const { dispatcher } = locks;
    const options = { background: true, deadlineMs: locks.cleanupMs };
    const { granted, fence } = await dispatcher
      .request("lock.cancel", { client: dispatcher.settings.id, seq: call.seq }, options)
      .finally(() => dispatcher.forget(call));
    if (!granted) return;
    const [resource] = this.resources;
    // A repeated acquire that is not reentrant added nothing to the grant of another hold.
    const isInUse = !reentrant && locks.ledger.findHeld(grantKey(owner, resource), session)
      .some((hold) => hold.fence === fence);
    if (!isInUse) await locks.sendRelease({ resource, owner, session, fence }, true, options);
  }
}
