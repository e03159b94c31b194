// The locks of one client. Every request that can change a grant goes through here.

import type { Call } from "../core/call";
import { now } from "../core/clock";
import { CallOptions, Fields, ignore, RequestOptions, Response } from "../core/core";
import type { Dispatcher } from "../core/dispatcher";
import { Opaque } from "../core/opaque";
import { isRukunError } from "../errors";
import type { LockAcquireRequest, LockReleaseRequest, Method } from "../generated/api";
import { grantKey, Hold } from "./hold";
import { Change, Ledger } from "./ledger";
import { Monitor, REVOKED } from "./monitor";
import { resourcesOf } from "./options";
import { Owners } from "./owners";
import { Reissue, Reissues } from "./reissue";
import { Sessions } from "./session";

/** The lease of `lock.acquire` without `session` and `lease_ms`. */
const DEFAULT_LEASE_MS = 30_000;

/** The fields of lock.acquire, lock.renew and lock.release that matter to other holds. */
type GrantFields = Pick<
  LockAcquireRequest, "resource" | "resources" | "owner" | "session" | "fence" | "lease_ms"
> & { ttl_ms?: number };

/** The fields that identify the grant of a hold. */
export function grantOf(hold: Hold): LockReleaseRequest {
  return {
    resource: hold.resources[0], owner: hold.owner, session: hold.session?.id, fence: hold.fence,
  };
}

export class Locks extends Opaque {
  readonly ledger = new Ledger();
  readonly owners: Owners;
  readonly sessions: Sessions;
  readonly monitor: Monitor;
  readonly reissues: Reissues;
  /** How long cleanup is retried. An outage that lasts longer ends the session anyway. */
  readonly cleanupMs: number;
  /** The grants of `request`, which no hold tracks, less their releases. */
  private rawGrants = 0;

  constructor(readonly dispatcher: Dispatcher) {
    super();
    const { name, id, deadlineMs, sessionTtlMs } = dispatcher.settings;
    this.cleanupMs = deadlineMs + sessionTtlMs;
    this.owners = new Owners(`${name}/${id}`);
    this.sessions = new Sessions(dispatcher, {
      onSessionOpened: (session) => this.monitor.start(session.id),
      onSessionEnded: (session, why) => this.ledger.loseSession(session.id, why),
      onLocksListed: (...list) => this.monitor.onLocksListed(...list),
    });
    this.monitor = new Monitor(dispatcher, this.ledger, this.owners.prefix,
      (session) => this.sessions.end(session, "its session ended"));
    this.reissues = new Reissues(this.ledger, this.monitor, (grant) => {
      this.sendRelease(grant, true, { background: true, deadlineMs: this.cleanupMs }).catch(ignore);
    });
    dispatcher.holdsLock = () => this.rawGrants > 0 || this.ledger.holds.size > 0;
    dispatcher.cluster.events = {
      onEvent: (event, from) => this.monitor.onEvent(event, from),
      onChange: () => this.monitor.onChange(),
      onSwitch: (why) => {
        this.monitor.reset();
        this.sessions.forget(why);
        this.ledger.loseAll(why);
      },
    };
  }

  /** Sends any request, after lowering the safe time of the holds that it can affect. */
  request<M extends Method>(
    method: M, fields: Fields<M>, options: CallOptions,
  ): Promise<Response<M>> {
    const call = this.dispatcher.prepare(method, fields, options);
    if (options.signal?.aborted) return this.dispatcher.submit(call);
    const grant = fields as GrantFields;
    if (method === "session.close" && typeof grant.session === "string") {
      this.ledger.loseSession(grant.session, "its session was closed");
      this.sessions.end(grant.session, "its session was closed");
    }
    if (method !== "lock.acquire" && method !== "lock.renew" && method !== "lock.release") {
      return this.dispatcher.submit(call);
    }
    const change = this.beginChange(call, grant);
    return this.dispatcher.submit(call).then((response) => {
      if (method === "lock.acquire") this.rawGrants++;
      if (method === "lock.release" && this.rawGrants > 0) this.rawGrants--;
      return response;
    }).finally(() => this.ledger.end(change));
  }

  /**
   * Announces a call to the ledger. Pass the result to `ledger.end` afterwards.
   *
   * @param isCounted Whether this releases an acquisition that the cluster counted on its own.
   */
  beginChange<R>(
    call: Call<R>, fields: GrantFields, isCounted = false,
    keys = resourcesOf(fields).map((resource) => grantKey(fields.owner, resource)),
  ): Change {
    let leaseMs = Infinity;
    let fence = 0;
    if (call.method === "lock.release") {
      // A reentrant grant outlives the release while another counted hold remains.
      const survives = isCounted &&
        this.ledger.findHeld(keys[0], fields.session).some((hold) => hold.isCounted);
      if (!survives) fence = Number(fields.fence) || Infinity;
    } else if (fields.session === undefined) {
      leaseMs = Number(fields.lease_ms ?? fields.ttl_ms) ||
        (call.method === "lock.acquire" ? DEFAULT_LEASE_MS : Infinity);
    }
    const change = new Change(call, keys, leaseMs, fence);
    this.ledger.begin(change, this.dispatcher.firstUnanswered);
    return change;
  }

  /** Applies the clock to a hold, and returns for how long it is certainly held. */
  leftMs(hold: Hold, time: number): number {
    if (hold.session) this.sessions.current(time);
    if (hold.isOpen) this.ledger.expire(hold, time);
    if (!hold.isOpen) return 0;
    return Math.min(hold.session?.safeUntil ?? hold.safeUntil, hold.endsAt) - time;
  }

  /** @throws RukunError with the code `lost`, unless the hold is certainly held. */
  check(hold: Hold): void {
    if (this.leftMs(hold, now()) > 0) return;
    throw hold.isReleased || !hold.loss ? hold.error("released") : hold.loss;
  }

  /** Restarts the lease. Returns until when the renewal shows the grant to last. */
  async renew(
    hold: Hold, leaseMs: number | undefined, options: RequestOptions<unknown>,
  ): Promise<number> {
    const fields = {
      ...grantOf(hold), lease_ms: leaseMs ?? (hold.session ? undefined : hold.leaseMs),
    };
    const call = this.dispatcher.prepare("lock.renew", fields, options);
    if (options.signal?.aborted) await this.dispatcher.submit(call);
    const change = this.beginChange(call, fields, false, hold.keys);
    try {
      const response = await this.dispatcher.submit(call);
      this.ledger.expire(hold, now());
      this.ledger.confirm(hold, response.lease_ms, call, change);
      return call.startedAt + response.lease_ms;
    } catch (error) {
      if (isRukunError(error, "not_owner") && hold.fence === fields.fence) {
        this.ledger.lose(hold, REVOKED);
      }
      throw error;
    } finally {
      this.ledger.end(change);
    }
  }

  /** Releases a hold. The request continues in the background if the caller stops waiting. */
  release(hold: Hold, options: RequestOptions<unknown>): Promise<void> {
    const fields = grantOf(hold);
    if (hold.isFenceUncertain) fields.fence = undefined;
    const call = this.dispatcher.prepare("lock.release", fields, options);
    call.lingerMs = this.cleanupMs;
    hold.isReleased = true;
    this.ledger.remove(hold);
    const reissue = hold.isCounted ? this.reissues.find(hold.keys[0], fields.fence) : undefined;
    const change = this.beginChange(call, fields, hold.isCounted, hold.keys);
    return this.submitRelease(call, change, reissue);
  }

  releaseInBackground(hold: Hold): void {
    this.release(hold, { background: true, deadlineMs: this.cleanupMs }).catch(ignore);
  }

  /** Sends a release that does not remove a hold from the ledger. */
  sendRelease(
    fields: LockReleaseRequest, isCounted: boolean, options: RequestOptions<unknown>,
  ): Promise<void> {
    const call = this.dispatcher.prepare("lock.release", fields, options);
    return this.submitRelease(call, this.beginChange(call, fields, isCounted));
  }

  close(): void {
    this.monitor.stop();
    this.sessions.stop();
    this.sessions.close("its client is closed");
    this.ledger.close();
  }

  private async submitRelease<R>(call: Call<R>, change: Change, reissue?: Reissue): Promise<void> {
    try {
      await this.dispatcher.submit(call);
    } catch (error) {
      if (reissue && isRukunError(error, "not_owner")) this.reissues.missed(reissue);
      throw error;
    } finally {
      this.ledger.end(change);
    }
  }
}
