// The distributed rate limiter.

import { checkOptions } from "./core/arguments";
import { now } from "./core/clock";
import { CallOptions, Core } from "./core/core";
import { withHandlerSignal } from "./core/handler-scope";
import { outlast } from "./core/outage";
import { RukunError } from "./errors";
import { optionalMs, optionNames, positiveInteger, requiredName, waitMs } from "./fields";
import { LimitTakeRequest } from "./generated/api";

/** All users of a limiter should pass the same settings. */
export interface LimiterSettings {
  /** The number of tokens that the limiter regains in each period. */
  rate: number;
  /** The length of the period. Default: 1,000. */
  perMs?: number | undefined;
  /** The number of tokens in a full limiter. Default: `rate`. */
  burst?: number | undefined;
}

export interface LimiterTakeOptions extends CallOptions {
  /** The number of tokens to take. Default: 1. */
  cost?: number | undefined;
}

export interface LimiterAcquireOptions extends LimiterTakeOptions {
  /** How long to wait for the tokens. Default: Infinity. */
  waitMs?: number | undefined;
}

export interface Decision {
  allowed: boolean;
  /** The number of whole tokens left. */
  remaining: number;
  /** After a denial, the time until the same cost can be allowed. */
  retryAfterMs: number;
}

const SETTINGS = new Set<keyof LimiterSettings>(["rate", "perMs", "burst"]);
const TAKE_OPTIONS = optionNames<LimiterTakeOptions>("cost");
const ACQUIRE_OPTIONS = optionNames<LimiterAcquireOptions>("cost", "waitMs");
/** Keeps the waiter with the lowest latency from winning every time. */
const JITTER_MS = 10;

/** A token bucket that all clients with its name share. */
export class Limiter {
  readonly name: string;
  private readonly fields: LimitTakeRequest;

  /** @internal */
  constructor(private readonly core: Core, name: string, settings: LimiterSettings) {
    checkOptions(settings, SETTINGS);
    this.name = requiredName("name", name);
    this.fields = {
      name,
      rate: positiveInteger("rate", settings.rate),
      per_ms: optionalMs("perMs", settings.perMs),
      burst: settings.burst,
    };
  }

  /** @internal The time in which the limiter regains one token. */
  get intervalMs(): number {
    return (this.fields.per_ms ?? 1000) / this.fields.rate;
  }

  /** @internal */
  get burst(): number {
    return this.fields.burst || this.fields.rate;
  }

  /** Takes tokens if they are available. A denial takes nothing, and is not an error. */
  async take(options: LimiterTakeOptions = {}): Promise<Decision> {
    checkOptions(options, TAKE_OPTIONS);
    return await this.request(options);
  }

  /**
   * Waits until it can take the tokens. Rejects with `busy` as soon as `waitMs` cannot be enough.
   * Waiters are served in no particular order. The wait outlasts an outage.
   */
  async acquire(options: LimiterAcquireOptions = {}): Promise<Decision> {
    checkOptions(options, ACQUIRE_OPTIONS);
    const until = now() + waitMs("waitMs", options.waitMs, Infinity);
    const call = withHandlerSignal(options);
    for (;;) {
      const decision = await outlast(this.core, until, call.signal, () => this.request(call));
      if (decision.allowed) return decision;
      const { retryAfterMs } = decision;
      const leftMs = until - now();
      if (retryAfterMs > leftMs) {
        throw new RukunError("busy",
          `rate limit "${this.name}" is reached; retry in ${retryAfterMs} ms, or raise waitMs`,
          { retryAfterMs });
      }
      await this.core.sleep(Math.min(retryAfterMs + 1 + Math.random() * JITTER_MS, leftMs),
        call.signal);
    }
  }

  private async request(options: LimiterTakeOptions): Promise<Decision> {
    const { allowed, remaining, retry_after_ms: retryAfterMs } =
      await this.core.request("limit.take", { ...this.fields, cost: options.cost }, options);
    return { allowed, remaining, retryAfterMs };
  }
}
