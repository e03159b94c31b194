// The options of outgoing messages, and their request fields.

import { checkDefined, checkOptions, invalid, outOfBounds } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { withUnknownOutcome } from "../errors";
import { lifetimeMs, list, optionalMs, optionNames } from "../fields";
import type * as api from "../generated/api";
import type { Encoded } from "../msgpack/encode";
import { encodeValue } from "../values";
import { type TenantName, tenantOf } from "./tenancy";

/** The options that all outgoing messages have, including those of schedules. */
export interface MessageOptions {
  /** The messages of one group are delivered one at a time, in order. */
  group?: string | undefined;
  /** 0 (default) to 9. Higher priorities are delivered first. */
  priority?: number | undefined;
  /**
   * Within a priority, tenants take turns. IDs and unique keys are separate for each tenant. A
   * follow-up's default is the tenant of its job, and a next step's that of its set.
   */
  tenant?: TenantName | undefined;
  /** The message is discarded after this time. Default: the topic's TTL. */
  ttlMs?: number | undefined;
  /** Metadata that is delivered as `job.headers`. */
  headers?: Readonly<Record<string, string>> | undefined;
}

export interface DeliveryOptions extends MessageOptions {
  /** Within the topic's deduplication window, a repeat returns the ID of the first message. */
  id?: string | undefined;
  /** The message is not delivered before this time has passed. Not allowed with `deliverAt`. */
  delayMs?: number | undefined;
  /** The message is not delivered before this date, or Unix time in milliseconds. */
  deliverAt?: Date | number | undefined;
}

export interface UniqueOptions {
  /** The topic has one message with this key at a time. A duplicate returns that message's ID. */
  unique?: string | undefined;
  /** How long the key is reserved: until the ack (default), the first delivery, or `dedupMs`. */
  uniqueUntil?: "acked" | "queued" | "window" | undefined;
  /**
   * Debounces: a job with the key `unique` that was never delivered takes this data and these
   * options. Otherwise this message is a new job, which waits while the earlier one is in flight or
   * waits for a job set, and else removes it.
   */
  replace?: boolean | undefined;
  /** With `replace`, the longest delay after the first undelivered publish. */
  delayMaxMs?: number | undefined;
}

export interface FenceOptions {
  /** A lock's fencing token. The write fails with `stale_fence` if a higher one has been seen. */
  fence?: number;
  /** The name under which fencing tokens are compared, usually that of the lock. */
  fenceName?: string | undefined;
}

export interface MemberOptions extends DeliveryOptions {
  /** The name of an open job set of the topic, which the message joins. */
  jobSet?: string | undefined;
}

export interface PublishOptions extends MemberOptions, UniqueOptions, FenceOptions, CallOptions {}

export interface PublishMessagesOptions extends Pick<MemberOptions, "jobSet">, FenceOptions,
  CallOptions {
  /**
   * With false, the call takes any number of messages, and sends them in several requests. After
   * an error, some may be stored, so give them IDs and repeat the call. Default: true.
   */
  atomic?: boolean | undefined;
}

/** A message of `publishMessages`. Its `topic` can only be the queue's. */
export interface BatchMessage<T = unknown> extends DeliveryOptions, UniqueOptions {
  topic?: string | undefined;
  data: T;
}

export interface PublishManyOptions extends DeliveryOptions, PublishMessagesOptions {
  /** One deduplication ID per message, instead of `id` for the whole batch. */
  ids?: readonly string[] | undefined;
}

/** A message that is published if and only if an ack is accepted. */
export interface FollowUp extends NextStep, MemberOptions {}

/** A message that is published when a job set ends. */
export interface NextStep extends DeliveryOptions, UniqueOptions {
  topic: string;
  data: unknown;
}

/** @internal */
export const MESSAGE_OPTIONS = ["group", "priority", "tenant", "ttlMs", "headers"] as const;
const DELIVERY_OPTIONS = [...MESSAGE_OPTIONS, "id", "delayMs", "deliverAt"] as const;
const UNIQUE_OPTIONS = ["unique", "uniqueUntil", "replace", "delayMaxMs"] as const;
const PUBLISH_OPTIONS = optionNames<PublishOptions>(
  ...DELIVERY_OPTIONS, ...UNIQUE_OPTIONS, "fence", "fenceName", "jobSet");
const PUBLISH_MANY_OPTIONS = optionNames<PublishManyOptions>(
  ...DELIVERY_OPTIONS, "ids", "fence", "fenceName", "jobSet", "atomic");
const PUBLISH_MESSAGES_OPTIONS =
  optionNames<PublishMessagesOptions>("fence", "fenceName", "jobSet", "atomic");
/** The cluster ignores these when it compares next steps. Other injected headers would differ. */
const TRACE_HEADERS = new Set(["traceparent", "tracestate", "baggage"]);
const CHUNK_MESSAGES = 1000;
const CHUNK_BYTES = 512 << 10;
const NEXT_STEP_FIELDS = new Set<keyof NextStep>(
  [...DELIVERY_OPTIONS, ...UNIQUE_OPTIONS, "topic", "data"]);
const FOLLOW_UP_FIELDS = new Set<keyof FollowUp>([...NEXT_STEP_FIELDS, "jobSet"]);

/** @internal */
export function fenceOf(options: FenceOptions): number | undefined {
  checkDefined(options, "fence");
  if (options.fence === 0) throw outOfBounds("fence", "must be at least 1; pass lock.fence");
  return options.fence;
}

/** @internal The options with the headers that the client's `injectHeaders` adds. */
export function withInjected<O extends MessageOptions>(core: Core, options: O,
  names?: ReadonlySet<string>): O {
  const { injectHeaders } = core;
  if (injectHeaders === undefined) return options;
  const all: Record<string, string> = {};
  injectHeaders(all);
  const injected = Object.entries(all).filter(([name]) => names?.has(name) ?? true);
  if (injected.length === 0) return options;
  return { ...options, headers: { ...Object.fromEntries(injected), ...options.headers } };
}

function uniqueOf(options: UniqueOptions): api.Message["unique"] {
  const { unique: key, uniqueUntil: scope = "acked" } = options;
  const replace = options.replace || undefined;
  const limit = lifetimeMs("delayMaxMs", options.delayMaxMs);
  if (replace && !key) throw invalid("replace", "requires a key in unique");
  if (limit !== undefined && !replace) throw invalid("delayMaxMs", "requires replace");
  return key === undefined ? undefined : { key, scope, replace, delay_max_ms: limit };
}

/** @internal */
export function messageFields(data: unknown, name: string,
  options: DeliveryOptions & UniqueOptions, inherited?: string): api.Message {
  const { deliverAt } = options;
  return {
    data: encodeValue(data, name),
    publish_id: options.id,
    unique: uniqueOf(options),
    delay_ms: optionalMs("delayMs", options.delayMs),
    deliver_at: optionalMs("deliverAt", deliverAt?.valueOf()),
    priority: options.priority,
    group: options.group,
    tenant: tenantOf(options.tenant, inherited),
    ttl_ms: lifetimeMs("ttlMs", options.ttlMs),
    headers: options.headers,
  };
}

/** @internal */
export function publishRequest(core: Core, topic: string, data: unknown,
  options: PublishOptions): api.QueuePublishRequest {
  checkOptions(options, PUBLISH_OPTIONS);
  const request = messageFields(data, "data", withInjected(core, options)) as api.QueuePublishRequest;
  request.topic = topic;
  request.fence = fenceOf(options);
  request.fence_name = options.fenceName;
  request.jobset = options.jobSet;
  return request;
}

/** Derives a message's ID from that of its batch, in the same way as the other SDKs. */
function batchMemberId(id: string | undefined, index: number): string | undefined {
  return id === undefined || index === 0 ? id : `${id}\x1f${index}`;
}

/** @internal */
export function publishMany(core: Core, topic: string, data: Iterable<unknown>,
  options: PublishManyOptions): Promise<string[]> {
  checkOptions(options, PUBLISH_MANY_OPTIONS);
  const items = list("data", data);
  const ids = options.ids === undefined ? undefined : list("ids", options.ids);
  if (ids && options.id !== undefined) throw invalid("ids", "pass either id or ids, not both");
  if (ids && ids.length !== items.length) {
    throw invalid("ids", `got ${ids.length} for ${items.length} messages; pass one per message`);
  }
  const each = withInjected(core, options);
  const messages = items.map((item, i) => {
    const fields = messageFields(item, `data[${i}]`, each);
    fields.publish_id = ids ? ids[i] : batchMemberId(options.id, i);
    return fields;
  });
  return sendBatch(core, topic, messages, options);
}

/** @internal */
export function publishMessages(core: Core, topic: string, given: Iterable<BatchMessage>,
  options: PublishMessagesOptions): Promise<string[]> {
  checkOptions(options, PUBLISH_MESSAGES_OPTIONS);
  return sendBatch(core, topic, list("messages", given).map((item, i) => {
    checkOptions(item, NEXT_STEP_FIELDS);
    if ((item.topic ?? topic) !== topic) {
      throw invalid(`messages[${i}].topic`, "is not the queue's; publish the message separately");
    }
    return messageFields(item.data, `messages[${i}].data`, withInjected(core, item));
  }), options);
}

function* chunksOf(messages: api.Message[]): Generator<api.Message[]> {
  let [first, size] = [0, 0];
  for (const [at, { data, headers }] of messages.entries()) {
    const own = (data as Encoded).bytes.length + JSON.stringify(headers ?? {}).length;
    if (at - first === CHUNK_MESSAGES || (at > first && size + own > CHUNK_BYTES)) {
      yield messages.slice(first, at);
      [first, size] = [at, 0];
    }
    size += own;
  }
  if (first < messages.length) yield messages.slice(first);
}

async function sendBatch(core: Core, topic: string, all: api.Message[],
  options: PublishMessagesOptions): Promise<string[]> {
  const { fenceName, jobSet, atomic = true } = options;
  if (typeof atomic !== "boolean") throw invalid("atomic", "expected a boolean");
  if (atomic && all.length > CHUNK_MESSAGES) {
    throw outOfBounds("messages", `got ${all.length}, and an atomic batch has at most ` +
      `${CHUNK_MESSAGES}; pass atomic: false`);
  }
  const shared = { topic, fence: fenceOf(options), fence_name: fenceName, jobset: jobSet };
  const ids: string[] = [];
  try {
    for (const messages of atomic ? [all] : chunksOf(all)) {
      const response = await core.request("queue.publish", { ...shared, messages }, options);
      ids.push(...response.ids as string[]);
    }
  } catch (error) {
    throw ids.length > 0 ? withUnknownOutcome(error) : error;
  }
  return ids;
}

/** @internal */
export function followUpFields(core: Core, followUps: FollowUp | Iterable<FollowUp> | undefined,
  tenant: string | undefined): api.FollowUp[] | undefined {
  const given = followUps ?? [];
  const items = Symbol.iterator in Object(given) ?
    list("publish", given as Iterable<FollowUp>) : [given as FollowUp];
  return items.length === 0 ? undefined : items.map((item, i) => {
    checkOptions(item, FOLLOW_UP_FIELDS);
    const { topic, jobSet, data } = item;
    const fields = messageFields(data, `publish[${i}].data`, withInjected(core, item), tenant);
    return { topic, jobset: jobSet, ...fields };
  });
}

/** @internal */
export function nextStepFields(core: Core, step: NextStep | undefined, name: string,
  tenant: string | undefined): api.NextStep | undefined {
  if (step === undefined) return undefined;
  checkOptions(step, NEXT_STEP_FIELDS);
  const fields =
    messageFields(step.data, `${name}.data`, withInjected(core, step, TRACE_HEADERS), tenant);
  return { topic: step.topic, ...fields };
}
