// Converts the arguments of queues, caches and schedules to request fields. The node checks their
// ranges, so that each limit is defined in one place.

import {
  CALL_OPTIONS, checkOptions, describe, invalid, milliseconds, outOfBounds,
} from "./core/arguments";
import { CallOptions } from "./core/core";

const TAGS_MAX = 16;
const TAG_BYTES_MAX = 512;

/** The names that `checkOptions` accepts: these, `signal` and `deadlineMs`. */
export function optionNames<T extends CallOptions>(...names: (keyof T & string)[]): Set<string> {
  return new Set([...names, ...CALL_OPTIONS]);
}

/** Validates the options of a method that has none of its own. */
export function callOptions(options: CallOptions): CallOptions {
  checkOptions(options, CALL_OPTIONS);
  return options;
}

export function optionalMs(name: string, value: number | undefined): number | undefined {
  return value === undefined ? undefined : milliseconds(name, value, 0, Number.MAX_SAFE_INTEGER);
}

/** For a TTL or a similar limit, which the cluster would not apply if it were 0. */
export function lifetimeMs(name: string, value: number | undefined): number | undefined {
  const ms = optionalMs(name, value);
  if (ms === 0) throw outOfBounds(name, "must be above 0; omit it for the default");
  return ms;
}

/** Validates a time limit, which may be Infinity. */
export function waitMs(name: string, value: number | undefined, fallback: number): number {
  return value === undefined ? fallback : milliseconds(name, value, 0, Infinity);
}

export function positiveInteger(name: string, value: number): number {
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw invalid(name, `expected an integer of at least 1, got ${describe(value)}`);
}

/** Without its name, some operations would apply to all topics, or to the default cache. */
export function requiredName(name: string, value: string): string {
  if (typeof value === "string" && value !== "") return value;
  throw invalid(name, `expected a non-empty string, got ${value === "" ? '""' : typeof value}`);
}

/** A string is iterable too, but nobody means its characters. */
export function list<T>(name: string, items: Iterable<T>): T[] {
  if (typeof items === "object" && items !== null && Symbol.iterator in items &&
      !ArrayBuffer.isView(items)) return [...items];
  const type = ArrayBuffer.isView(items) ? "bytes" : typeof items;
  throw invalid(name, `expected an array, got ${type}`);
}

/** The tags of a cache entry, or undefined if it has none. */
export function tagList(tags: Iterable<string> | undefined): string[] | undefined {
  const names = tags === undefined ? [] : [...new Set(list("tags", tags))];
  for (const name of names) requiredName("tags", name);
  if (names.length > TAGS_MAX) {
    throw outOfBounds("tags", `the limit is ${TAGS_MAX}, got ${names.length}`);
  }
  return names.length > 0 ? names : undefined;
}

/** Splits any number of tags into requests. All are checked first, so an error changes nothing. */
export function tagBatches(tags: Iterable<string>): string[][] {
  const names = [...new Set(list("tags", tags))];
  if (names.some((name) => Buffer.byteLength(requiredName("tags", name)) > TAG_BYTES_MAX)) {
    throw outOfBounds("tags", `a tag can have at most ${TAG_BYTES_MAX} bytes`);
  }
  return Array.from({ length: Math.ceil(names.length / TAGS_MAX) },
    (_, index) => names.slice(index * TAGS_MAX, (index + 1) * TAGS_MAX));
}

export function requireFunction(name: string, value: unknown): void {
  if (typeof value !== "function") throw invalid(name, `expected a function, got ${typeof value}`);
}
