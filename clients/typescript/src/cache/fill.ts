// The single-flight read: on a miss, one caller in the cluster computes the value.

import { onAbort } from "../core/abort";
import { checkOptions, milliseconds } from "../core/arguments";
import { now } from "../core/clock";
import { CallOptions, Core, ignore, RequestOptions, WAIT_MAX_MS } from "../core/core";
import { withHandlerSignal } from "../core/handler-scope";
import { abortError, isRukunError, RukunError } from "../errors";
import { optionalMs, optionNames, requireFunction, waitMs } from "../fields";
import { CacheGetResponse } from "../generated/api";
import { Encoded } from "../msgpack/encode";
import { decodeValue, encodeValue } from "../values";

export interface FillOptions extends CallOptions {
  /** How long the value is fresh. */
  ttlMs: number;
  /** For this long after the TTL, other callers get the old value while one refreshes it. */
  staleMs?: number | undefined;
  /** How long to wait for another caller before one waiter computes too. Default: 30,000. */
  waitMs?: number | undefined;
  /**
   * If the cache fails, this receives the error, and the call returns the function's result. While
   * the client is unavailable, that happens at once.
   */
  onError?: ((error: RukunError) => unknown) | undefined;
}

const FILL_OPTIONS = optionNames<FillOptions>("ttlMs", "staleMs", "waitMs", "onError");
/** If the key is invalidated during each of these runs, the last result is not cached. */
const RUNS_MAX = 4;
/** The range of how long one caller may compute before the next one starts too. */
const FILL_MIN_MS = 10_000;
const FILL_MAX_MS = 60_000;
/** The machine version that added `takeover_ms`. */
const TAKEOVER_VERSION = 16;

/** @internal One call of `getOrFill`. */
export class Fill {
  private readonly ttlMs: number;
  private readonly staleMs: number;
  private readonly waitMs: number;
  private readonly call: RequestOptions<unknown>;
  private result: Encoded | undefined;
  /** Stays true if the function fails, whose errors are not those of the cache. */
  private isComputing = false;

  constructor(private readonly core: Core, private readonly entry: { cache: string; key: string },
    private readonly fill: () => unknown, private readonly options: FillOptions) {
    requireFunction("fill", fill);
    checkOptions(options, FILL_OPTIONS);
    this.ttlMs = milliseconds("ttlMs", options.ttlMs, 1, Number.MAX_SAFE_INTEGER);
    this.staleMs = optionalMs("staleMs", options.staleMs) ?? 0;
    this.waitMs = Math.min(waitMs("waitMs", options.waitMs, 30_000), WAIT_MAX_MS);
    const { signal, deadlineMs, onError } = withHandlerSignal(options);
    this.call = { signal, deadlineMs, hasFallback: onError !== undefined };
  }

  async run(): Promise<unknown> {
    const { onError } = this.options;
    try {
      return await this.read();
    } catch (error) {
      if (onError === undefined || this.isComputing || !isRukunError(error) ||
          error.code === "cancelled" || error.code === "closed") throw error;
      await onError(error);
    }
    return decodeValue(this.result ?? await this.compute());
  }

  private async read(): Promise<unknown> {
    const { core, entry, call } = this;
    const cached = await core.request("cache.get", entry, call);
    if (cached.found && !cached.stale) return cached.value;
    for (let runs = 1; ; runs++) {
      const { found, value, fill_token: token } = await this.waitForTurn();
      if (token === undefined) return found ? value : decodeValue(await this.compute());
      if (await this.store(token) || runs === RUNS_MAX) return decodeValue(this.result as Encoded);
    }
  }

  /** Returns a response with the value, a fill token or neither. */
  private async waitForTurn(): Promise<CacheGetResponse> {
    const fillMs = Math.min(Math.max(this.waitMs, FILL_MIN_MS), FILL_MAX_MS);
    const undo = (late: CacheGetResponse): void => this.release(late.fill_token);
    for (let takeoverMs: number | undefined; ;) {
      const began = now();
      const response = await this.core.request("cache.get",
        { ...this.entry, fill_ms: fillMs, wait_ms: this.waitMs, takeover_ms: takeoverMs },
        { ...this.call, undo });
      // A node that cannot issue tokens responds at once.
      const hasWaited = this.waitMs > 0 && now() - began >= this.waitMs / 2;
      if (response.found || response.fill_token !== undefined || !hasWaited) return response;
      // After a long wait, the token has passed to another waiter. A short one has to ask for that.
      if (this.waitMs >= FILL_MIN_MS) continue;
      if (!this.core.hasVersion(TAKEOVER_VERSION)) return response;
      takeoverMs = this.waitMs;
    }
  }

  /** Returns false if the key has changed meanwhile, so the result may come from older data. */
  private async store(token: string): Promise<boolean> {
    try {
      await this.core.request("cache.put", {
        ...this.entry,
        value: await this.compute(),
        fill_token: token,
        ttl_ms: this.ttlMs + this.staleMs,
        soft_ttl_ms: this.staleMs > 0 ? this.ttlMs : undefined,
      }, this.call);
      return true;
    } catch (error) {
      if (!this.isComputing && isRukunError(error, "void_token")) return false;
      this.release(token);
      throw error;
    }
  }

  /** An abort rejects immediately, so that the next caller need not wait for the function. */
  private async compute(): Promise<Encoded> {
    const { signal } = this.options;
    if (signal?.aborted) throw abortError(signal);
    this.isComputing = true;
    let removeListener = ignore;
    try {
      this.result = encodeValue(await new Promise((resolve, reject) => {
        if (signal) removeListener = onAbort(signal, () => reject(abortError(signal)));
        Promise.resolve(this.fill()).then(resolve, reject);
      }), "value");
    } finally {
      removeListener();
    }
    this.isComputing = false;
    return this.result;
  }

  /** Passes a token to the next caller. If the request fails, the token expires instead. */
  private release(token: string | undefined): void {
    if (token === undefined) return;
    this.core.request("cache.get", { ...this.entry, fill_token: token }, { background: true })
      .catch(ignore);
  }
}
