// The messages of one tenant or one ordering group of a topic.

import { checkDefined, checkOptions, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { withUnknownOutcome } from "../errors";
import { callOptions, lifetimeMs, optionNames } from "../fields";
import type * as api from "../generated/api";
import { peek, PeekOptions } from "./browse";
import { cancelByKey, statusByKey } from "./by-key";

export interface PauseOptions extends CallOptions {
  /** The pause ends after this time. Default: at `resume`. */
  forMs?: number | undefined;
}

export interface SelectionRedriveOptions extends CallOptions {
  /** The destination. Default: the topic that each dead letter came from. */
  to?: string | undefined;
}

export interface RemoveOptions extends CallOptions {
  /** Deletes from the topic's dead-letter queue instead. */
  dead?: boolean;
  /** Deletes only the messages in this state. */
  state?: "ready" | "delayed" | "in_flight";
  /** Deletes the records and results of a tenant's ended jobs instead. */
  finished?: boolean;
}

/** An omitted limit is the topic's default for tenants. */
export interface PlanOptions extends CallOptions {
  /** The most messages of the tenant in flight. */
  inFlightMax?: number | undefined;
  /** The most deliveries per `ratePeriodMs`. */
  rateMax?: number | undefined;
  /** A second (default) to a day. */
  ratePeriodMs?: number | undefined;
}

const PAUSE_OPTIONS = optionNames<PauseOptions>("forMs");
const REDRIVE_OPTIONS = optionNames<SelectionRedriveOptions>("to");
const REMOVE_OPTIONS = optionNames<RemoveOptions>("dead", "state", "finished");
const PLAN_OPTIONS = optionNames<PlanOptions>("inFlightMax", "rateMax", "ratePeriodMs");

/** @internal */
export async function pause(core: Core, key: api.QueueResumeRequest,
  options: PauseOptions): Promise<void> {
  checkOptions(options, PAUSE_OPTIONS);
  await core.request("queue.pause", { ...key, for_ms: lifetimeMs("forMs", options.forMs) }, options);
}

/** Repeats a redrive or a removal to the end, and adds up its counts. */
async function changeAll(
  request: (after?: string) => Promise<{ count: number; after?: string }>): Promise<number> {
  let total = 0;
  let after: string | undefined;
  try {
    do {
      const page = await request(after);
      total += page.count;
      after = page.after;
    } while (after);
  } catch (error) {
    throw total > 0 ? withUnknownOutcome(error) : error;
  }
  return total;
}

/** The messages of one ordering group or tenant; made by `queue.group` and `queue.tenant`. */
export class Selection {
  /** @internal */
  protected readonly core: Core;
  /** @internal */
  protected readonly key: api.QueueResumeRequest;

  /** @internal */
  constructor(core: Core, key: api.QueueResumeRequest) {
    this.core = core;
    this.key = key;
  }

  /**
   * Stops their delivery. Running jobs finish, and the others wait in order without using an
   * attempt. No pause shortens an earlier one.
   */
  pause(options: PauseOptions = {}): Promise<void> {
    return pause(this.core, this.key, options);
  }

  /** Ends this pause, and no other. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.core.request("queue.resume", { ...this.key }, callOptions(options));
  }

  /** Yields the messages in publish order, without delivering them. */
  peek(options: PeekOptions = {}): AsyncIterableIterator<api.QueuePeekMessage> {
    return peek(this.core, this.key, options);
  }

  /**
   * Requeues the dead letters that exist now, and returns their number. It fails with `busy` if the
   * destination is full.
   */
  async redrive(options: SelectionRedriveOptions = {}): Promise<number> {
    checkOptions(options, REDRIVE_OPTIONS);
    return await changeAll((after) =>
      this.core.request("queue.redrive", { ...this.key, to: options.to, after }, options));
  }

  /** Deletes the messages that exist now, as `queue.cancel` does, and returns their number. */
  async remove(options: RemoveOptions = {}): Promise<number> {
    checkOptions(options, REMOVE_OPTIONS);
    checkDefined(options, "dead", "state", "finished");
    const { dead, state, finished } = options;
    return await changeAll((after) =>
      this.core.request("queue.remove", { ...this.key, dead, state, finished, after }, options));
  }
}

/** What `queue.tenant(NO_TENANT)` supports. */
export type TenantKeys = Pick<Tenant, "statusByKey" | "cancelByKey">;

/** One tenant of a topic; made by `queue.tenant`. */
export class Tenant extends Selection {
  /** Like `queue.statusByKey`, for a key of this tenant. */
  statusByKey(key: string, options: CallOptions = {}): Promise<api.QueueJobResponse> {
    return statusByKey(this.core, this.key, key, options);
  }

  /** Like `queue.cancelByKey`, for a key of this tenant. */
  cancelByKey(key: string, options: CallOptions = {}): Promise<boolean> {
    return cancelByKey(this.core, this.key, key, options);
  }

  /** Replaces the tenant's whole plan, which needs at least one limit. */
  async setPlan(plan: PlanOptions): Promise<void> {
    checkOptions(plan, PLAN_OPTIONS);
    if ((plan.inFlightMax ?? plan.rateMax ?? null) === null) {
      throw invalid("plan", "pass inFlightMax or rateMax, or call removePlan");
    }
    await this.core.request("queue.plan", {
      ...this.key as api.QueuePlanRequest, in_flight_max: plan.inFlightMax, rate_max: plan.rateMax,
      rate_period_ms: lifetimeMs("ratePeriodMs", plan.ratePeriodMs),
    }, plan);
  }

  /** From now on, the topic's defaults for tenants apply. */
  async removePlan(options: CallOptions = {}): Promise<void> {
    await this.core.request("queue.plan", { ...this.key as api.QueuePlanRequest },
      callOptions(options));
  }

  /** Returns the tenant's numbers of messages, which are 0 if it has none. */
  async counts(options: CallOptions = {}): Promise<api.Tenant> {
    const { tenants } =
      await this.core.request("queue.tenants", { ...this.key }, callOptions(options));
    const tenant = this.key.tenant as string;
    return tenants[0] ?? { tenant, ready: 0, delayed: 0, in_flight: 0, bytes: 0 };
  }
}
