// The state of one request across its attempts.

import { RukunError } from "../errors";
import { Method, OperationInfo, operations } from "../generated/api";
import type { ErrorCode } from "../generated/errors";
import { encode, Encoded } from "../msgpack/encode";
import type { Connection } from "../net/connection";
import { decodeValue } from "../values";
import { checkSignal, invalid, milliseconds } from "./arguments";
import { now } from "./clock";
import { ignore, RequestOptions, WAIT_MAX_MS } from "./core";
import type { Mergeable } from "./merge";
import type { Turn } from "./order";
import { slotsOf } from "./slots";

const ENCODING = { name: "request" };

/** These errors come from applying a request, so every attempt under its ID gets the same one. */
const FINAL_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "exists", "held", "wait_timeout", "deadlock", "not_owner", "stale_delivery", "gone",
  "session_expired", "version_mismatch", "stale_fence", "void_token", "paused",
]);

function encodeFields(fields: unknown): Encoded {
  try {
    return encode(fields, ENCODING);
  } catch (cause) {
    throw new RukunError("invalid", (cause as Error).message, { cause });
  }
}

export class Call<R = unknown> {
  readonly info: OperationInfo;
  /** Whether the request changes data, and so must not be applied twice. */
  readonly isWrite: boolean;
  /** Whether the node may hold the response back until something happens. */
  readonly isWait: boolean;
  /** The fields as a msgpack map. */
  body: Encoded;
  private readonly waitMs: number;
  readonly slots: readonly number[] | undefined;
  readonly sendsPosition: boolean;
  /** Whether it is a cache read that must reflect the client's grants. See `Positions`. */
  readonly obeysBarrier: boolean;
  /** Whether it is a cache read that leaves its consistency to the client's options. */
  readonly isDefaultRead: boolean;
  /** The barrier that the latest attempt passes, or 0. */
  barrier = 0;
  /** Whether the request names a session, which means nothing in another cluster. */
  readonly hasSession: boolean;
  readonly hasFallback: boolean;
  readonly isPart: boolean;
  readonly signal: AbortSignal | undefined;
  readonly undo: ((response: R) => void) | undefined;
  readonly startedAt = now();
  deadlineAt: number;
  isBackground: boolean;
  /** If above 0, the request continues for this long in the background when its caller leaves. */
  lingerMs = 0;
  /** Whether the cluster must remember the request ID after the call, until `Dispatcher.forget`. */
  keepsSeq = false;
  /** Whether it uses the request ID of an earlier call, to learn the outcome of that one. */
  isRepeat = false;
  /** Set when an attempt is cancelled. Resolves with whether the node has confirmed its end. */
  isUndone: Promise<boolean> | undefined = undefined;
  confirmUndo: (isUndone: boolean) => void = ignore;

  /** Its places in the lanes of order.ts, and how many of them are not granted yet. */
  readonly turns: Turn[] = [];
  missingTurns = 0;
  /** Set if it was held, and may share a request. See merge.ts. */
  mergeable: Mergeable | undefined = undefined;
  /** Of a merged call: the request that it shares. */
  carrier: Call | undefined = undefined;
  /** Of a carrier: all its calls, and how many of them have not ended. */
  members: readonly Call[] | undefined = undefined;
  membersLeft = 0;

  /** The number in the request ID. 0 for a read. */
  seq = 0;
  attempts = 0;
  /** The number of attempts that no node has reported as not done. */
  unsureCount = 0;
  /** Whether the call has ended, and cannot take effect later. */
  isResolved = false;
  retryAt = 0;
  lastCode: ErrorCode | undefined = undefined;
  lastFailure = "";

  // The latest attempt.
  connection: Connection | undefined = undefined;
  rpcId = 0;
  sentAt = 0;
  group: number | undefined = undefined;
  mayForward = false;

  resolve: (response: R) => void = ignore;
  reject: (error: RukunError) => void = ignore;
  stopListening: (() => void) | undefined = undefined;

  /** @throws if an argument is invalid. */
  constructor(
    readonly method: Method, request: object, options: RequestOptions<R>, deadlineMs: number,
  ) {
    if (!Object.hasOwn(operations, method)) {
      throw new RukunError("not_found", `unknown operation "${String(method).slice(0, 80)}"; ` +
        "see the API reference for the list");
    }
    const fields = request as Record<string, unknown>;
    this.info = operations[method];
    this.body = encodeFields(fields ?? null);
    const type = this.body.bytes[0];
    if (type >> 4 !== 0x8 && type !== 0xde) {
      throw invalid("fields", `expected an object with the fields of ${method}`);
    }
    // A rate limiter writes no log entry, but must charge a retry only once.
    this.isWrite = this.info.isWrite || method === "limit.take";
    this.waitMs = Math.min(Math.max(Number(fields.wait_ms ?? 0) || 0, 0), WAIT_MAX_MS);
    this.isWait = this.waitMs > 0 || Boolean(fields.fill_ms);
    this.slots = slotsOf(this.info.route, fields);
    this.sendsPosition = !this.isWrite && !options.linearizable && fields.position === undefined;
    this.obeysBarrier =
      this.sendsPosition && method === "cache.get" && fields.consistency !== "local";
    this.isDefaultRead = this.obeysBarrier && fields.consistency === undefined;
    this.hasSession = fields.session !== undefined;
    this.hasFallback = options.hasFallback === true;
    this.isPart = options.isPart === true;
    checkSignal(options.signal);
    this.signal = options.signal;
    this.undo = options.undo;
    this.isBackground = options.background === true;
    this.deadlineAt = this.startedAt + this.waitMs + (options.deadlineMs === undefined ?
      deadlineMs : milliseconds("deadlineMs", options.deadlineMs, 1, Infinity));
  }

  /** Makes the next attempt wait only for the rest of the time, so that it ends by the deadline. */
  shortenWait(time: number): void {
    if (this.waitMs === 0) return;
    const fields = decodeValue(this.body) as object;
    const leftMs = Math.max(Math.ceil(this.startedAt + this.waitMs - time), 1);
    this.body = encode({ ...fields, wait_ms: leftMs });
  }

  /** Whether an attempt may have been applied, given that the call ends with this code. */
  mayBeApplied(code: ErrorCode): boolean {
    return this.isWrite && this.unsureCount > 0 && !FINAL_ERRORS.has(code);
  }

  /** Whether this write has had no effect so far, and was last rejected as busy. */
  get isThrottled(): boolean {
    return this.isWrite && this.lingerMs === 0 && this.lastCode === "busy" &&
      this.unsureCount === 0;
  }
}
