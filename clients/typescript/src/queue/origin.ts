// The `origin` of a job set: a hash of the data of the job that has created it.

import { createHash } from "node:crypto";
import { encode } from "../msgpack/encode";

/** The two lowest bits name the SDK, because each hashes its own form of the data. */
const SDK_MASK = 3;
const SDK = 3;

function flatten(value: unknown, parts: unknown[]): void {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) {
    parts.push(value);
  } else if (Array.isArray(value) || value instanceof Map) {
    for (const item of value as Iterable<unknown>) flatten(item, parts);
    parts.push("]");
  } else {
    for (const name of Object.keys(value)) {
      parts.push(name);
      flatten((value as Record<string, unknown>)[name], parts);
    }
    parts.push("}");
  }
}

/** @internal Notes the data on arrival, because a handler may modify it. Hashing waits for a use. */
export class Origin {
  private readonly parts: unknown[] = [];

  constructor(data: unknown) {
    flatten(data, this.parts);
  }

  get value(): number {
    const hash = createHash("sha256");
    for (const part of this.parts) hash.update(encode(part).bytes);
    return (hash.digest().readUInt32BE() & ~SDK_MASK | SDK) >>> 0;
  }

  /** Whether the job had other data when it created a set with this origin. */
  differsFrom(stored = 0): boolean {
    return (stored & SDK_MASK) === SDK && stored !== this.value;
  }
}
