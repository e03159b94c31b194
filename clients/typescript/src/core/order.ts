// Keeps a client's writes to one ordering group or cache key in the order of their calls.
//
// Requests can overtake each other through redirects, retries and a second connection, so only one
// such write is in flight, through all its retries. Each group or key has a lane, which is a FIFO
// queue of turns. A write is held until its turns in all of its lanes are granted. Adjacent calls
// of cache.add commute, so their turns are granted together.

import type { Method } from "../generated/api";
import type { Call } from "./call";

type Fields = Readonly<Record<string, unknown>>;

interface Lane {
  readonly name: string;
  first: Turn | undefined;
  last: Turn | undefined;
}

export interface Turn {
  readonly call: Call;
  readonly lane: Lane;
  before: Turn | undefined;
  after: Turn | undefined;
  isGranted: boolean;
}

/** The items of a list of objects. The node rejects a field that is anything else. */
export function objectsOf(list: unknown): Fields[] {
  return Array.isArray(list) ? list.map((item) => Object(item) as Fields) : [];
}

function laneNames(kind: string, scopeOf: (item: Fields) => unknown, items: Fields[],
  field: string): string[] {
  return items.filter((item) => typeof item[field] === "string")
    .map((item) => `${kind}${String(scopeOf(item))}\0${item[field] as string}`);
}

/** The names of the lanes that a request writes to. They can repeat. */
export function lanesOf(method: Method, fields: Fields): string[] {
  switch (method) {
    case "queue.publish":
      return laneNames("q", () => fields.topic, [fields, ...objectsOf(fields.messages)], "group");
    case "queue.ack":
      return laneNames("q", (item) => item.topic, objectsOf(fields.publish), "group");
    case "cache.put":
    case "cache.delete":
    case "cache.touch":
    case "cache.add": {
      const keys = Array.isArray(fields.keys) ? fields.keys.map((key: unknown) => ({ key })) : [];
      return laneNames("c", () => fields.cache ?? "default",
        [fields, ...keys, ...objectsOf(fields.entries)], "key");
    }
    default:
      return [];
  }
}

function mayGrant({ before, call }: Turn): boolean {
  return before === undefined ||
    (before.isGranted && before.call.method === "cache.add" && call.method === "cache.add");
}

export class Lanes {
  private readonly lanes = new Map<string, Lane>();

  /** Appends the call to its lanes. It is held if it then has `missingTurns`. */
  enter(call: Call, names: readonly string[]): void {
    for (const name of names) {
      let lane = this.lanes.get(name);
      if (!lane) this.lanes.set(name, lane = { name, first: undefined, last: undefined });
      if (lane.last?.call === call) continue;
      const turn: Turn = { call, lane, before: lane.last, after: undefined, isGranted: false };
      if (lane.last) lane.last.after = turn;
      else lane.first = turn;
      lane.last = turn;
      turn.isGranted = mayGrant(turn);
      if (!turn.isGranted) call.missingTurns++;
      call.turns.push(turn);
    }
  }

  /** Removes a call that has ended, and releases the calls that waited only for it. */
  leave(call: Call, release: (call: Call) => void): void {
    for (const { lane, before, after } of call.turns.splice(0)) {
      if (before) before.after = after;
      else lane.first = after;
      if (after) after.before = before;
      else lane.last = before;
      if (!lane.first) this.lanes.delete(lane.name);
      for (let next = after; next && !next.isGranted && mayGrant(next); next = next.after) {
        next.isGranted = true;
        if (--next.call.missingTurns === 0) release(next.call);
      }
    }
  }
}

/** The write in flight that a held call waits for. */
export function blockerOf(call: Call): Call | undefined {
  return call.turns.find((turn) => !turn.isGranted)?.lane.first?.call;
}
