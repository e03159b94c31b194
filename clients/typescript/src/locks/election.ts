// Leader election. The leader holds a lock, and its value is part of its owner name, so the two
// change together and one read returns both.

import { CALL_OPTIONS, checkOptions, text } from "../core/arguments";
import { now } from "../core/clock";
import type { CallOptions } from "../core/core";
import { withHandlerSignal } from "../core/handler-scope";
import { outlast } from "../core/outage";
import { abortError, isRukunError, RukunError } from "../errors";
import type { LockInfoResponse } from "../generated/api";
import { Acquisition } from "./acquire";
import { Lock } from "./lock";
import { grantOf, Locks } from "./locks";
import { REVOKED } from "./monitor";
import { NAME_BYTES_MAX, readWaitMs, WAIT_OPTIONS, LockOptions, WaitOptions } from "./options";

const PREFIX = "election/";
const VALUE_BYTES_MAX = 400;
const POLL_MS = 200;
const CAMPAIGN_OPTIONS =
  new Set([...WAIT_OPTIONS, "priority", "minHoldMs", "maxHoldMs", "lockDelayMs"]);
const OBSERVE_OPTIONS = new Set([...WAIT_OPTIONS, "vacancies"]);
const RESIGN_OPTIONS = new Set([...CALL_OPTIONS, "to"]);

export interface Leader {
  /** The value that the leader campaigned with. */
  value: string;
  fence: number;
}

export type CampaignOptions =
  WaitOptions & Pick<LockOptions, "priority" | "minHoldMs" | "maxHoldMs" | "lockDelayMs">;

export interface ObserveOptions extends WaitOptions {
  /** Also yield undefined when there is no leader, at the start or after one. */
  vacancies: boolean | undefined;
}

export interface ResignOptions extends CallOptions {
  /** The value of the candidate that leads next. Default: the one that has waited longest. */
  to?: string | undefined;
}

/** The owner name of a candidate is `ID.NUMBER=VALUE`. */
function valueOf(owner: string): string {
  const sign = owner.indexOf("=");
  return sign < 0 ? "" : owner.slice(sign + 1);
}

function inspect(
  locks: Locks, resource: string, { signal, deadlineMs }: CallOptions,
): Promise<LockInfoResponse> {
  return locks.dispatcher.request("lock.info", { resource },
    { signal, deadlineMs, linearizable: true });
}

/** The lock of an elected leader. Its `signal` aborts when the leadership is lost. */
export class Leadership extends Lock {
  /**
   * Gives up the leadership. Rejects with the code `not_found`, and keeps the leadership, if no
   * candidate has the value `to`. After an error with an unknown outcome, the leadership is lost.
   */
  async resign(options: ResignOptions = {}): Promise<void> {
    checkOptions(options, RESIGN_OPTIONS);
    const { to, ...callOptions } = options;
    if (to === undefined) return this.release(callOptions);
    text("to", to, 0, VALUE_BYTES_MAX);
    this.check();
    const { waiters } = await inspect(this.locks, this.resource, callOptions);
    const successor = waiters.find(({ owner }) => valueOf(owner) === to);
    if (!successor) throw new RukunError("not_found", `no candidate has the value "${to}"`);
    if (options.signal?.aborted) throw abortError(options.signal);
    this.check();
    return this.transfer(successor.owner, callOptions);
  }

  private async transfer(to: string, options: CallOptions): Promise<void> {
    const { hold, locks } = this;
    // The successor may lead as soon as the request is sent.
    hold.isReleased = true;
    try {
      await locks.sendRelease({ ...grantOf(hold), to }, true, options);
      locks.ledger.remove(hold);
    } catch (error) {
      if (isRukunError(error) && error.outcome === "unknown") {
        // If the request never arrived, the session would keep a lock that nobody uses.
        locks.releaseInBackground(hold);
        locks.ledger.lose(hold, "the outcome of its transfer is unknown");
      } else if (isRukunError(error, "not_owner")) {
        locks.ledger.lose(hold, REVOKED);
      }
      hold.isReleased = false;
      hold.announceLoss();
      throw error;
    }
  }
}

/** An election of one leader among the clients that campaign under its name. */
export class Election {
  readonly name: string;
  private readonly locks: Locks;

  /** @internal */
  constructor(locks: Locks, name: string) {
    this.locks = locks;
    this.name = text("election", name, 1, NAME_BYTES_MAX - PREFIX.length);
  }

  /**
   * Waits until this candidate is the leader. Candidates take over in FIFO order.
   *
   * @param value What observers see, such as an address. Up to 400 bytes.
   */
  async campaign(value = "", options: CampaignOptions = {}): Promise<Leadership> {
    checkOptions(options, CAMPAIGN_OPTIONS);
    const { locks } = this;
    const owner = `${locks.dispatcher.settings.id}.${locks.owners.nextNumber()}=` +
      text("value", value, 0, VALUE_BYTES_MAX);
    const acquisition = new Acquisition(locks, PREFIX + this.name, { ...options, owner }, false);
    return new Leadership(locks, await acquisition.run());
  }

  /** Returns the current leader, or undefined if there is none. */
  async leader(options: CallOptions = {}): Promise<Leader | undefined> {
    checkOptions(options, CALL_OPTIONS);
    const [holder] = (await inspect(this.locks, PREFIX + this.name, options)).holders;
    return holder && { value: valueOf(holder.owner), fence: holder.fence };
  }

  /**
   * Yields the current leader, then each new one. Ends after `waitMs` without a change. It
   * polls five times per second, so it can miss a shorter term. It continues after an outage.
   */
  observe(options: ObserveOptions): AsyncGenerator<Leader | undefined, void, undefined>;
  observe(options?: WaitOptions): AsyncGenerator<Leader, void, undefined>;
  async *observe(
    options: Partial<ObserveOptions> = {},
  ): AsyncGenerator<Leader | undefined, void, undefined> {
    checkOptions(options, OBSERVE_OPTIONS);
    const { signal, deadlineMs } = withHandlerSignal(options);
    const waitMs = readWaitMs(options);
    const { dispatcher } = this.locks;
    let last: string | undefined;
    let endsAt = now() + waitMs;
    for (;;) {
      const leader =
        await outlast(dispatcher, endsAt, signal, () => this.leader({ signal, deadlineMs }));
      // Another cluster can repeat a fencing token.
      const current = leader ? `${leader.fence} ${leader.value}` : "";
      if ((leader || options.vacancies) && current !== last) {
        last = current;
        yield leader;
        endsAt = now() + waitMs;
      } else if (now() >= endsAt) {
        return;
      } else {
        await dispatcher.sleep(Math.min(POLL_MS, endsAt - now()), signal);
      }
    }
  }
}
