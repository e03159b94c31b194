// Sends the writes that wait in one lane of order.ts as one request, the carrier.
//
// Publishes with equal request options become a batch. Of unconditional puts with equal options,
// only the last is sent, and the others report its version minus one.

import type { CachePutResponse, Method, QueuePublishResponse } from "../generated/api";
import { encode, Encoded } from "../msgpack/encode";
import { Call } from "./call";
import { objectsOf } from "./order";

type Fields = Readonly<Record<string, unknown>>;

const BATCH_MESSAGES = 1000;
const BATCH_BYTES = 1 << 20;
const PUTS_MAX = 4096;
/** Every node accepts a value of this size and depth. */
const ACCEPTED_BYTES = 1024;
const ACCEPTED_DEPTH = 16;

/** A copy of what a held write contributes to a carrier. */
export interface Mergeable {
  /** Neighbors merge if they have the same shape. */
  readonly shape: string;
  /** The carrier's fields, apart from its messages or value. */
  readonly shared: Fields;
  readonly messages: readonly Encoded[];
  readonly isBulk: boolean;
  readonly valueBytes: number;
}

function shapeOf(method: Method, shared: Fields): string {
  return method + Buffer.from(encode(shared).bytes).toString("latin1");
}

function isUnset(value: unknown): boolean {
  return value === undefined;
}

function mergeablePut(fields: Fields): Mergeable | undefined {
  const { cache, key, value, ttl_ms, soft_ttl_ms, tags, ...rest } = fields;
  if (!(value instanceof Encoded) || value.depth > ACCEPTED_DEPTH) return undefined;
  if (!Object.values(rest).every(isUnset)) return undefined;
  const shape = shapeOf("cache.put", { ttl_ms, soft_ttl_ms, tags });
  return { shape, shared: { cache, key }, messages: [], isBulk: false, valueBytes: value.bytes.length };
}

function mergeablePublish(fields: Fields): Mergeable | undefined {
  const { topic, fence, fence_name, jobset, report_duplicates, use_reserve, messages, ...rest } = fields;
  const isBulk = messages !== undefined;
  const items = isBulk ? objectsOf(messages) : [rest];
  if (isBulk && !Object.values(rest).every(isUnset)) return undefined;
  if (items.some((item) => item.group === undefined)) return undefined;
  const shared = { topic, fence, fence_name, jobset, report_duplicates, use_reserve };
  const shape = shapeOf("queue.publish", shared);
  return { shape, shared, messages: items.map((item) => encode(item)), isBulk, valueBytes: 0 };
}

/** Describes a held call with these fields. Returns undefined if it must go alone. */
export function mergeable(call: Call, fields: Fields): Mergeable | undefined {
  if (call.turns.length !== 1 || call.isBackground) return undefined;
  if (call.method === "cache.put") return mergeablePut(fields);
  return call.method === "queue.publish" ? mergeablePublish(fields) : undefined;
}

function* alike(first: Call): Generator<[Call, Mergeable]> {
  const shape = first.mergeable?.shape;
  for (let call: Call | undefined = first; call?.mergeable && call.mergeable.shape === shape;
    call = call.turns[0].after?.call) yield [call, call.mergeable];
}

/** A put absorbs only values that a node would accept if it accepts this one. */
function mergingPuts(first: Call): Call[] {
  const members: Call[] = [];
  let [count, largest] = [0, 0];
  for (const [call, { valueBytes }] of alike(first)) {
    members.push(call);
    if (valueBytes >= largest || largest <= ACCEPTED_BYTES) count = members.length;
    largest = Math.max(largest, valueBytes);
    if (members.length === PUTS_MAX) break;
  }
  return members.slice(0, count);
}

function mergingPublishes(first: Call): Call[] {
  const members: Call[] = [];
  let [count, bytes] = [0, 0];
  for (const [call, { messages }] of alike(first)) {
    count += messages.length;
    bytes += call.body.bytes.length;
    if (count > BATCH_MESSAGES || bytes > BATCH_BYTES) break;
    members.push(call);
  }
  return members;
}

/** Returns a carrier for this call and those behind it, or undefined if it must go alone. */
export function carrierOf(first: Call): Call | undefined {
  const isPut = first.method === "cache.put";
  const members = isPut ? mergingPuts(first) : mergingPublishes(first);
  if (members.length < 2) return undefined;
  const messages = members.flatMap((member) => member.mergeable?.messages ?? []);
  const carrier = new Call(first.method, { ...first.mergeable?.shared, messages }, {}, 0);
  if (isPut) carrier.body = members[members.length - 1].body;
  carrier.deadlineAt = Math.max(...members.map((member) => member.deadlineAt));
  carrier.members = members;
  return carrier;
}

/** Returns each member's part of the carrier's response. */
export function divide(members: readonly Call[], response: unknown): unknown[] {
  if (members[0].method === "cache.put") {
    const put = response as CachePutResponse;
    const absorbed = { ...put, version: (put.version ?? 1) - 1 };
    return members.map((_, i) => i === members.length - 1 ? put : absorbed);
  }
  const { ids = [], results, ...rest } = response as QueuePublishResponse;
  let end = 0;
  return members.map(({ mergeable: own }) => {
    const start = end;
    end += own?.messages.length ?? 0;
    if (!own?.isBulk) return { ...rest, id: ids[start], ...results?.[start] };
    return { ...rest, ids: ids.slice(start, end), ...results && { results: results.slice(start, end) } };
  });
}
