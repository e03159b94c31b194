// The operations on one cache.

import { checkDefined, checkOptions, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { RukunError, withUnknownOutcome } from "../errors";
import {
  callOptions, lifetimeMs, list, optionalMs, optionNames, requiredName, tagBatches, tagList,
} from "../fields";
import { CachePutEntry, CacheStatsResponse } from "../generated/api";
import { ErrorCode } from "../generated/errors";
import { FenceOptions, fenceOf } from "../queue/publish";
import { encodeValue } from "../values";
import { Fill, FillOptions } from "./fill";
import { putMany } from "./put-many";

export interface CacheEntry<T = unknown> {
  value: T;
  /** Increases with every write. Pass it as `ifVersion` for a compare-and-set. */
  version: number;
  /** Whether the soft TTL has expired. */
  isStale: boolean;
  /** Present if the entry has any. */
  tags?: string[];
}

export interface ExpiryOptions extends CallOptions {
  /** The entry expires after this time. Default: the cache's TTL. */
  ttlMs?: number | undefined;
  /** The entry counts as stale after this time. */
  softTtlMs?: number | undefined;
  /** Up to 16 names by which `invalidate` can delete the entry. They need a TTL. */
  tags?: readonly string[] | undefined;
}

export interface DeleteOptions extends CallOptions {
  /** Fails with `version_mismatch` unless the entry has this version. 0 means no entry. */
  ifVersion?: number;
}

export interface PutOptions extends ExpiryOptions, DeleteOptions, FenceOptions {
  /** Fails with `exists` if the key has an entry. */
  ifAbsent?: boolean;
}

export interface AddOptions extends CallOptions {
  /** The value of a new counter before the addition. Default: 0. */
  initial?: number | bigint | undefined;
  /** The TTL of a new counter. An existing counter keeps its expiry time. */
  ttlMs?: number | undefined;
}

export interface InvalidateOptions extends CallOptions {
  /** Deletes only the keys that start with this text. */
  prefix?: string;
  /** Deletes only the entries with any of these tags. It takes one request per 16 tags. */
  tags?: readonly string[];
}

/** Omitted settings keep their values. */
export interface CacheSettings extends CallOptions {
  /** The size of the whole cache. 0 restores the default. */
  bytesMax?: number | undefined;
  /** With `none`, a full cache rejects writes instead of evicting. */
  policy?: "s3fifo" | "lru" | "none" | undefined;
  /** The TTL of entries that have none of their own. 0 means no expiry. */
  ttlMs?: number | undefined;
}

const EXPIRY_OPTIONS = optionNames<ExpiryOptions>("ttlMs", "softTtlMs", "tags");
const DELETE_OPTIONS = optionNames<DeleteOptions>("ifVersion");
/** Of one read. */
const KEYS_MAX = 1000;
const PUT_OPTIONS = optionNames<PutOptions>(
  "ttlMs", "softTtlMs", "ifVersion", "ifAbsent", "fence", "fenceName", "tags");
const ADD_OPTIONS = optionNames<AddOptions>("initial", "ttlMs");
const INVALIDATE_OPTIONS = optionNames<InvalidateOptions>("prefix", "tags");
const SETTINGS = optionNames<CacheSettings>("bytesMax", "policy", "ttlMs");

function expiryFields(options: ExpiryOptions): Omit<CachePutEntry, "key" | "value"> {
  return {
    ttl_ms: lifetimeMs("ttlMs", options.ttlMs),
    soft_ttl_ms: lifetimeMs("softTtlMs", options.softTtlMs),
    tags: tagList(options.tags),
  };
}

/**
 * A named cache. A client never reads a value older than one that it has written or read. `T` is
 * the type of the values, which is not checked at run time.
 */
export class Cache<T = unknown> {
  readonly name: string;

  /** @internal */
  constructor(private readonly core: Core, name: string) {
    this.name = requiredName("cache", name);
  }

  /** Returns the value, or undefined if the key has none. */
  async get(key: string, options: CallOptions = {}): Promise<T | undefined> {
    const fields = { cache: this.name, key };
    const { found, value } = await this.core.request("cache.get", fields, callOptions(options));
    return found ? value as T : undefined;
  }

  /** Returns the value with its version, or undefined if the key has none. */
  async entry(key: string, options: CallOptions = {}): Promise<CacheEntry<T> | undefined> {
    const { found, value, version = 0, stale = false, tags } =
      await this.core.request("cache.get", { cache: this.name, key }, callOptions(options));
    return found ? { value: value as T, version, isStale: stale, ...tags && { tags } } : undefined;
  }

  /** Returns the values of those keys that have one. It sends one request per 1,000 keys. */
  async getMany(keys: Iterable<string>, options: CallOptions = {}): Promise<Map<string, T>> {
    const [wanted, values] = [list("keys", keys), new Map<string, T>()];
    for (let at = 0; at < wanted.length; at += KEYS_MAX) {
      const fields = { cache: this.name, keys: wanted.slice(at, at + KEYS_MAX) };
      const { entries = [] } = await this.core.request("cache.get", fields, callOptions(options));
      for (const { key, found, value } of entries) if (found) values.set(key, value as T);
    }
    return values;
  }

  /**
   * Returns the cached value, or calls `fill` and caches its result. On a miss, one caller in the
   * cluster runs its function while the others wait. If the function throws or the caller aborts,
   * the next caller runs its own. If the key is written or invalidated meanwhile, the function runs
   * again. Every caller gets the value as it is stored.
   */
  getOrFill(key: string, fill: (signal: AbortSignal) => T | Promise<T>,
    options: FillOptions & { timeoutMs: number }): Promise<T>;
  getOrFill(key: string, fill: () => T | Promise<T>, options: FillOptions): Promise<T>;
  async getOrFill(key: string, fill: (signal: AbortSignal) => T | Promise<T>,
    options: FillOptions): Promise<T> {
    const compute = fill as (signal?: AbortSignal) => unknown;
    return await new Fill(this.core, { cache: this.name, key }, compute, options).run() as T;
  }

  /** Creates or replaces an entry, and returns its version. */
  async put(key: string, value: T, options: PutOptions = {}): Promise<number> {
    checkOptions(options, PUT_OPTIONS);
    checkDefined(options, "ifVersion", "ifAbsent");
    return (await this.core.request("cache.put", {
      cache: this.name,
      key,
      value: encodeValue(value, "value"),
      ...expiryFields(options),
      if_version: options.ifVersion,
      if_absent: options.ifAbsent === false ? undefined : options.ifAbsent,
      fence: fenceOf(options),
      fence_name: options.fenceName,
    }, options)).version ?? 0;
  }

  /**
   * Stores any number of entries with one request per 1,000, and returns their versions. This is
   * not atomic: after an error, the outcome is `unknown` if other entries may be stored.
   */
  async putMany(entries: Iterable<readonly [string, T]> | Readonly<Record<string, T>>,
    options: ExpiryOptions = {}): Promise<Map<string, number>> {
    checkOptions(options, EXPIRY_OPTIONS);
    if (typeof entries !== "object" || entries === null) {
      throw invalid("entries", `expected an object or a Map, got ${typeof entries}`);
    }
    const pairs = Symbol.iterator in entries
      ? [...entries as Iterable<readonly [string, T]>] : Object.entries(entries);
    const encoded = new Map(
      pairs.map(([key, value]) => [key, encodeValue(value, `entries.${key}`)]));
    return await putMany(this.core, this.name, encoded, expiryFields(options), options);
  }

  /** Returns whether the entry existed. */
  async delete(key: string, options: DeleteOptions = {}): Promise<boolean> {
    checkOptions(options, DELETE_OPTIONS);
    checkDefined(options, "ifVersion");
    const fields = { cache: this.name, key, if_version: options.ifVersion };
    return (await this.core.request("cache.delete", fields, options)).deleted === true;
  }

  /** Deletes up to 1,000 keys, and returns how many of them had an entry. */
  async deleteMany(keys: Iterable<string>, options: CallOptions = {}): Promise<number> {
    const fields = { cache: this.name, keys: list("keys", keys) };
    if (fields.keys.length === 0) return 0;
    const { results = [] } = await this.core.request("cache.delete", fields, callOptions(options));
    const failed = results.find(({ code }) => code !== undefined);
    if (failed !== undefined) {
      throw new RukunError(failed.code as ErrorCode,
        `cannot delete key "${failed.key}" (${failed.code}); it is safe to repeat the call`,
        { outcome: "unknown" });
    }
    return results.filter(({ deleted }) => deleted).length;
  }

  /** Adds to a signed 64-bit counter atomically. Beyond 2^53 - 1, the result is a bigint. */
  async add(key: string, delta: number | bigint = 1,
    options: AddOptions = {}): Promise<number | bigint> {
    checkOptions(options, ADD_OPTIONS);
    return (await this.core.request("cache.add", {
      cache: this.name,
      key,
      delta,
      initial: options.initial,
      ttl_ms: lifetimeMs("ttlMs", options.ttlMs),
    }, options)).value;
  }

  /** Sets a new TTL, and returns whether the entry exists. */
  async touch(key: string, ttlMs: number, options: CallOptions = {}): Promise<boolean> {
    const fields = { cache: this.name, key, ttl_ms: optionalMs("ttlMs", ttlMs) ?? 0 };
    return (await this.core.request("cache.touch", fields, callOptions(options))).touched;
  }

  /**
   * Deletes all entries, or those with a key prefix or a tag, and returns their number. With `tags`
   * it is 0, because they are not counted.
   */
  async invalidate(options: InvalidateOptions = {}): Promise<number> {
    checkOptions(options, INVALIDATE_OPTIONS);
    checkDefined(options, "prefix", "tags");
    const { prefix, tags } = options;
    if (tags === undefined) {
      const fields = { cache: this.name, prefix };
      return (await this.core.request("cache.invalidate", fields, options)).count ?? 0;
    }
    if (prefix !== undefined) throw invalid("tags", "cannot be used with prefix");
    for (const [index, batch] of tagBatches(tags).entries()) {
      await this.core.request("cache.invalidate", { cache: this.name, tags: batch }, options)
        .catch((error: unknown) => {
          throw index > 0 ? withUnknownOutcome(error) : error;
        });
    }
    return 0;
  }

  /** Changes the cache's settings, and creates the cache if necessary. */
  async configure(settings: CacheSettings): Promise<void> {
    checkOptions(settings, SETTINGS);
    await this.core.request("cache.configure", {
      cache: this.name,
      bytes_max: settings.bytesMax,
      policy: settings.policy,
      ttl_ms: optionalMs("ttlMs", settings.ttlMs),
    }, settings);
  }

  /** Returns the cache's counters. */
  async stats(options: CallOptions = {}): Promise<CacheStatsResponse> {
    return await this.core.request("cache.stats", { cache: this.name }, callOptions(options));
  }
}
