// Validates arguments, because JavaScript callers have no type checker.

import { RukunError } from "../errors";

export const CALL_OPTIONS: ReadonlySet<string> = new Set(["signal", "deadlineMs"]);

export function invalid(field: string, why: string): RukunError {
  return new RukunError("invalid", `${field}: ${why}`, { field });
}

export function outOfBounds(field: string, why: string): RukunError {
  return new RukunError("out_of_bounds", `${field}: ${why}`, { field });
}

/** The flags that the SDK itself interprets. A text such as "false" would count as true. */
const FLAGS = new Set(
  ["shared", "reentrant", "keepalive", "nonBlocking", "vacancies", "verify", "keyByData",
    "replace"]);

/** Rejects unknown options. A misspelled `waitMs` would otherwise wait forever. */
export function checkOptions(options: unknown, known: ReadonlySet<string>): void {
  if (typeof options !== "object" || options === null) {
    throw invalid("options", `expected an object, got ${describe(options)}`);
  }
  if (options instanceof AbortSignal) throw invalid("options", "pass a signal as { signal }");
  for (const name in options) {
    if (!known.has(name)) throw invalid(name, `unknown option; use ${[...known].join(", ")}`);
    if (!FLAGS.has(name)) continue;
    const flag = (options as Record<string, unknown>)[name] ?? false;
    if (typeof flag !== "boolean") throw invalid(name, `expected a boolean, got ${describe(flag)}`);
  }
}

/**
 * Rejects a condition, filter or selector that is present without a value. With
 * `{ ifVersion: entry?.version }`, the write would otherwise be unconditional.
 */
export function checkDefined<T extends object>(options: T, ...names: (keyof T & string)[]): void {
  for (const name of names) {
    if (name in options && (options[name] === undefined || options[name] === null)) {
      const remedy = name === "ifVersion" ? "0 to require that the entry does not exist" : "a value";
      throw invalid(name, `is ${String(options[name])}; pass ${remedy}, or omit the option`);
    }
  }
}

/** Returns a duration, rounded up to whole milliseconds. `max` may be Infinity. */
export function milliseconds(name: string, value: unknown, min: number, max: number): number {
  if (typeof value !== "number" || Number.isNaN(value)) {
    throw invalid(name, `expected a number of milliseconds, got ${describe(value)}`);
  }
  if (value < min || value > max) {
    throw outOfBounds(name, `${value} is out of range (${min} to ${max})`);
  }
  return Math.ceil(value);
}

/** Returns a string whose size in UTF-8 is within the limits. */
export function text(name: string, value: unknown, bytesMin: number, bytesMax: number): string {
  if (typeof value !== "string") throw invalid(name, `expected a string, got ${describe(value)}`);
  if (value.length < bytesMin ||
      (value.length * 3 > bytesMax && Buffer.byteLength(value) > bytesMax)) {
    throw outOfBounds(name,
      `has ${Buffer.byteLength(value)} bytes; use ${bytesMin} to ${bytesMax}`);
  }
  return value;
}

export function checkSignal(signal: unknown): void {
  if (signal !== undefined && typeof (signal as AbortSignal)?.addEventListener !== "function") {
    throw invalid("signal", `expected an AbortSignal, got ${describe(signal)}`);
  }
}

export function describe(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 64));
  if (typeof value === "function") return "a function";
  return typeof value === "object" && value !== null ? "an object" : String(value);
}
