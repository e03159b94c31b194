// Peek and redrive, which can each take many requests.

import { checkDefined, checkOptions, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { isRukunError, withUnknownOutcome } from "../errors";
import { optionNames, positiveInteger } from "../fields";
import { QueuePeekMessage, QueuePeekRequest, QueuePeekResponse } from "../generated/api";
import { encodeValue } from "../values";
import { BATCH_MAX } from "./source";

export interface PeekOptions extends CallOptions {
  /** Lists the topic's dead-letter queue instead. */
  dead?: boolean;
  /** Lists only the messages in this state. */
  state?: "ready" | "delayed" | "in_flight";
  /** Lists only messages whose payload or failure reason contains this text, in any ASCII case. */
  search?: string;
}

export interface RedriveOptions extends CallOptions {
  /** The destination. Default: the topic that each dead letter came from. */
  to?: string | undefined;
  /** Moves only the oldest dead letters, up to this number. */
  limit?: number | undefined;
  /** Moves only this job, if it is a dead letter. A delayed job becomes ready at once. */
  id?: string;
  /** Replaces the data of that job, which keeps its ID and its job set. */
  data?: unknown;
}

const PEEK_OPTIONS = optionNames<PeekOptions>("dead", "state", "search");
const REDRIVE_OPTIONS = optionNames<RedriveOptions>("to", "limit", "id", "data");

/** @internal */
export async function* peek(core: Core, key: Pick<QueuePeekRequest, "topic" | "tenant" | "group">,
  options: PeekOptions): AsyncIterableIterator<QueuePeekMessage> {
  checkOptions(options, PEEK_OPTIONS);
  checkDefined(options, "dead", "state", "search");
  const { dead, state, search } = options;
  const seen = new Set<string>();
  let after: string | undefined;
  for (;;) {
    let page: QueuePeekResponse;
    try {
      page = await core.request("queue.peek", { ...key, dead, state, search, after }, options);
    } catch (error) {
      if (after === undefined || !isRukunError(error, "gone")) throw error;
      after = undefined; // The message at the cursor was removed.
      continue;
    }
    for (const message of page.messages) {
      if (seen.has(message.message_id)) continue;
      seen.add(message.message_id);
      yield message;
    }
    after = page.after;
    if (!after) return;
  }
}

/** A `dead_topic` holds the dead letters of other topics as its own messages. */
async function countDeadLetters(core: Core, topic: string, options: CallOptions): Promise<number> {
  try {
    const info = await core.request("queue.info", { topic: topic.replace(/\/dead$/, "") }, options);
    return info.dead + info.ready + info.delayed;
  } catch (error) {
    if (isRukunError(error, "forbidden") || isRukunError(error, "not_found")) return Infinity;
    throw error;
  }
}

async function redriveOne(core: Core, topic: string, options: RedriveOptions): Promise<number> {
  const { id, to, limit } = options;
  if (id === undefined || limit !== undefined) {
    throw invalid("id", "it is required with data, and cannot be combined with limit");
  }
  const data = options.data === undefined ? undefined : encodeValue(options.data, "data");
  return (await core.request("queue.redrive", { topic, to, ids: [id], data }, options)).count;
}

/** @internal Counts first, or messages that fail again immediately would keep it going forever. */
export async function redrive(core: Core, topic: string, options: RedriveOptions): Promise<number> {
  checkOptions(options, REDRIVE_OPTIONS);
  checkDefined(options, "id");
  if (options.id !== undefined || options.data !== undefined) {
    return await redriveOne(core, topic, options);
  }
  const wanted = Math.min(
    options.limit === undefined ? Infinity : positiveInteger("limit", options.limit),
    await countDeadLetters(core, topic, options));
  let moved = 0;
  try {
    for (;;) {
      // At least one request is sent, so that the node validates the destination.
      const limit = Math.min(wanted - moved, BATCH_MAX) || 1;
      const page = await core.request("queue.redrive", { topic, to: options.to, limit }, options);
      moved += page.count;
      if (moved >= wanted || (page.count < limit && !page.more)) return moved;
    }
  } catch (error) {
    throw moved > 0 ? withUnknownOutcome(error) : error;
  }
}
