// The keys of a job set's members. All SDKs compute the same: see docs/internals/sdk-formats.md.

import { createHash } from "node:crypto";
import { describe, invalid } from "../core/arguments";
import { Encoded, isBytes } from "../msgpack/encode";
import { decodeValue } from "../values";

const HASH_DIGITS = 24;
const DIGEST_BYTES = 6;
const MEMBER_HASH_DIGITS = 16;

function canonical(value: unknown): string {
  if (typeof value === "number" && !Number.isSafeInteger(value)) {
    const bits = Buffer.alloc(8); // Languages print floats differently.
    bits.writeDoubleBE(value);
    return `"\\u0000${bits.toString("hex")}"`;
  }
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  const members = Object.entries(value)
    .sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map(([name, item]) => `${JSON.stringify(name)}:${canonical(item)}`);
  return `{${members.join(",")}}`;
}

/** @internal What a job's own set stores for the item with this key. */
export function memberHash(key: string): string {
  return createHash("sha256").update(key).digest("hex").slice(0, MEMBER_HASH_DIGITS);
}

/** @internal The keys of one list of jobs, in order. */
export class MemberKeys<T> {
  private readonly occurrences = new Map<string, number>();
  private sum = 0;

  constructor(private readonly key: ((job: T) => unknown) | undefined) {}

  /** Identifies the keys so far, in any order. */
  get digest(): number {
    return this.sum + 1;
  }

  add(job: T, encoded: Encoded): string {
    const own = this.key ? this.key(job) : this.hashed(decodeValue(encoded));
    if (typeof own !== "string" && typeof own !== "bigint" && !Number.isSafeInteger(own)) {
      throw invalid("key", `expected it to return a string or an integer, got ${describe(own)}`);
    }
    const key = String(own);
    const hash = createHash("sha256").update(key).digest().readUIntBE(0, DIGEST_BYTES);
    this.sum = (this.sum + hash) % 2 ** (8 * DIGEST_BYTES);
    return key;
  }

  private hashed(value: unknown): string {
    const hash = createHash("sha256");
    if (isBytes(value)) hash.update("b").update(value);
    else hash.update(`j${canonical(value)}`);
    const text = hash.digest("hex").slice(0, HASH_DIGITS);
    const count = (this.occurrences.get(text) ?? 0) + 1;
    this.occurrences.set(text, count);
    return `${text}-${count}`;
  }
}
