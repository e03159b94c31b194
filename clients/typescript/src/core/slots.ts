// Finds the slots that a request addresses. The topology maps slots to Raft groups.

import type { Route } from "../generated/api";
import { xxh3 } from "./xxh3";

export const SLOT_COUNT = 4096;

const DEAD_SUFFIX = "/dead";
const BASE32 = "abcdefghijklmnopqrstuvwxyz234567";
const ID_VERSION = 1;
const TOPIC_CACHE_MAX = 1024;
/** Longer than any valid name. The node rejects such a name, so hashing it is wasted time. */
const NAME_LENGTH_MAX = 4096;

/** Programs use few topics, many times each. */
const topicSlots = new Map<string, number>();

/** The slot of a cache key or a rate limiter. Of `a{tag}b`, only `tag` counts. */
export function slotOfName(name: string): number {
  const open = name.indexOf("{");
  const close = open < 0 ? -1 : name.indexOf("}", open);
  return Number(BigInt.asUintN(12, xxh3(close > open + 1 ? name.slice(open + 1, close) : name)));
}

/** A dead-letter queue has the slot of its topic. */
export function slotOfTopic(topic: string): number {
  let slot = topicSlots.get(topic);
  if (slot !== undefined) return slot;
  let base = topic;
  while (base.length > DEAD_SUFFIX.length && base.endsWith(DEAD_SUFFIX)) {
    base = base.slice(0, -DEAD_SUFFIX.length);
  }
  slot = slotOfName(base);
  if (topicSlots.size === TOPIC_CACHE_MAX) topicSlots.clear();
  topicSlots.set(topic, slot);
  return slot;
}

/** A message or delivery ID is a letter, then base32 of a version byte and the slot as a varint. */
export function slotOfId(id: string): number | undefined {
  if (id.length < 6 || (id[0] !== "m" && id[0] !== "d")) return undefined;
  let bits = 0;
  for (let i = 1; i <= 5; i++) {
    const digit = BASE32.indexOf(id[i]);
    if (digit < 0) return undefined;
    bits = bits << 5 | digit;
  }
  const low = bits >> 9 & 0xff;
  const slot = low < 0x80 ? low : low & 0x7f | (bits >> 1 & 0xff) << 7;
  return bits >> 17 === ID_VERSION && slot < SLOT_COUNT ? slot : undefined;
}

function slotsOfAll(
  one: unknown, many: unknown, slotOf: (name: string) => number | undefined,
): number[] | undefined {
  const names: unknown[] = Array.isArray(many) ? many : [one];
  const slots: number[] = [];
  for (const name of names) {
    const isName = typeof name === "string" && name.length <= NAME_LENGTH_MAX;
    const slot = isName ? slotOf(name) : undefined;
    if (slot === undefined) return undefined;
    slots.push(slot);
  }
  return slots.length > 0 ? slots : undefined;
}

/** Returns undefined if the request does not address slots, or is malformed. */
export function slotsOf(route: Route, fields: Record<string, unknown>): number[] | undefined {
  switch (route) {
    case "topic": return slotsOfAll(fields.topic, fields.topics, slotOfTopic);
    case "name": return slotsOfAll(fields.name, undefined, slotOfName);
    case "id":
      return fields.topic === undefined ?
        slotsOfAll(fields.id, fields.ids, slotOfId) : slotsOf("topic", fields);
    case "key":
      // Several keys rarely share a group, and any node can split the batch.
      return Array.isArray(fields.keys) && fields.keys.length > 1 ?
        undefined : slotsOfAll(fields.key, fields.keys, slotOfName);
    default: return undefined;
  }
}
