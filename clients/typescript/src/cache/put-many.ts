// Stores many cache entries with few requests.

import { CallOptions, Core } from "../core/core";
import { isRukunError, withUnknownOutcome } from "../errors";
import { CachePutEntry } from "../generated/api";
import { Encoded } from "../msgpack/encode";

type Entry = CachePutEntry & { value: Encoded };

const BATCH_ENTRIES = 1000;
const BATCH_BYTES = 1 << 20;
/** The requests that are in flight at once, and so share an fsync. */
const WINDOW_REQUESTS = 256;
const WINDOW_BYTES = 8 << 20;

/** Splits the items. A part exceeds `bytesMax` only if it has one item. */
function split<T>(items: T[], countMax: number, bytesMax: number, sizeOf: (item: T) => number): T[][] {
  const parts: T[][] = [];
  let bytes = 0;
  for (const item of items) {
    const size = sizeOf(item);
    bytes += size;
    if (parts.length === 0 || parts[parts.length - 1].length === countMax || bytes > bytesMax) {
      parts.push([]);
      bytes = size;
    }
    parts[parts.length - 1].push(item);
  }
  return parts;
}

/** @internal */
export async function putMany(core: Core, cache: string, values: Map<string, Encoded>,
  shared: Omit<CachePutEntry, "key" | "value">, options: CallOptions): Promise<Map<string, number>> {
  const versions = new Map<string, number>();
  const tagBytes = Buffer.byteLength(shared.tags?.join() ?? "");
  const sizeOf = ({ key, value }: Entry): number =>
    String(key).length + value.bytes.length + tagBytes;

  async function send(entries: Entry[]): Promise<void> {
    const fields = entries.length === 1 ? { cache, ...entries[0] } : { cache, entries };
    const response = await core.request("cache.put", fields, options);
    (response.results ?? [response]).forEach(({ version }, i) => {
      if (version !== undefined) versions.set(entries[i].key, version);
    });
  }

  async function sendAll(requests: Entry[][]): Promise<void> {
    const sum = (entries: Entry[]): number => entries.reduce((all, entry) => all + sizeOf(entry), 0);
    for (const window of split(requests, WINDOW_REQUESTS, WINDOW_BYTES, sum)) {
      const errors = (await Promise.allSettled(window.map(send)))
        .flatMap((result) => result.status === "rejected" ? [result.reason as unknown] : []);
      if (errors.length === 0) continue;
      const isPartial = versions.size > 0 ||
        errors.some((error) => isRukunError(error) && error.outcome === "unknown");
      throw isPartial ? withUnknownOutcome(errors[0]) : errors[0];
    }
  }

  const entries = [...values].map(([key, value]) => ({ key, value, ...shared }));
  await sendAll(split(entries, BATCH_ENTRIES, BATCH_BYTES, sizeOf));
  // An entry that no batch has stored gets its own request, whose error explains why.
  await sendAll(entries.filter(({ key }) => !versions.has(key)).map((entry) => [entry]));
  return new Map(entries.map(({ key }) => [key, versions.get(key) ?? 0]));
}
