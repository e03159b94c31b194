// One msgpack-rpc connection: pipelines requests, matches responses and notices a silent node.

import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Call } from "../core/call";
import { Alarm, now } from "../core/clock";
import { ignore } from "../core/core";
import type { Settings } from "../core/options";
import { stretched } from "../core/stretch";
import { nextTick } from "../core/timers";
import { problemText, RukunError } from "../errors";
import type { Problem } from "../generated/api";
import { FrameError, FrameReader } from "../msgpack/frames";
import { Batch, CommonFields } from "./batch";
import { describeSocketError, DialError, reset } from "./dialer";
import { TLS_REQUIRED } from "./tls";

/** The silence after which the node is pinged: in general, and if all calls are long polls. */
const PING_AFTER_MS = 400;
const PING_AFTER_WAITS_MS = 2000;
const PING_TIMEOUT_MS = 1000;
/** A ping waits behind the bytes sent before it. This is the slowest network to allow for. */
const BYTES_PER_MS_MIN = 64;
/** With this many requests in flight, a node may stop reading, and so responds to a ping late. */
const BACKLOG_CALLS = 1000;
const BACKLOG_MS = 3000;
/**
 * A ping queues behind the long polls before it, which get no response. Beyond this number, each
 * gives the node more time, because reconnecting would only send a busy node all of them again.
 */
const BURST_WAITS = 128;
const WAIT_READ_MS = 20;
/** The array of the message and the array of its parameters. */
const ENVELOPE_DEPTH = 2;

/** Any running node responds to `lock.info` with these fields at once. */
const PING = { resource: "-", consistency: "local" };
/** The ID of `hello` is a newline, so an HTTP port rejects it without waiting for one. */
const FIRST_ID = 0x0a;

export const FROZEN = "the node stopped responding";

export type Responder = (problem: Problem | undefined, result: unknown) => void;

export interface ConnectionHandler {
  /** Either `problem` or `result` is set. */
  onResponse(call: Call, problem: Problem | undefined, result: unknown, from: Connection): void;
  onEvent(event: Record<string, unknown>, from: Connection): void;
  /** The node is being pinged. */
  onSilence(): void;
  /** `calls` were in flight. */
  onClose(why: string, calls: Call[]): void;
}

interface Hello {
  node?: string;
  events?: boolean;
  message_bytes?: number;
  message_depth?: number;
}

/** Reads the ID from the first bytes of `[1, id, ...]`. */
function responseId(head: Uint8Array): number {
  const width = head[2] >= 0xcc && head[2] <= 0xcf ? 1 << head[2] - 0xcc : 0;
  return head.subarray(3, 3 + width).reduce((id, byte) => id * 256 + byte, width ? 0 : head[2]);
}

export class Connection {
  /** Receives everything after the handshake. */
  handler: ConnectionHandler | undefined;
  /** The name of the node. */
  node = "";
  /** Whether the node can report lost locks. */
  hasEvents = false;
  isClosed = false;
  /** The number of long polls in flight. */
  waitCount = 0;

  private readonly reader = new FrameReader();
  private readonly batch: Batch;
  private readonly calls = new Map<number, Call>();
  /** The client's own requests, which are never retried. */
  private readonly questions = new Map<number, Responder>();
  /** Cancelled calls. The node may have completed them before it read the cancellation. */
  private readonly cancelled = new Map<number, Call>();
  private readonly watchdog = new Alarm((time) => this.watch(time));
  private nextId = FIRST_ID;
  private isConfirming = false;
  private isFlushScheduled = false;
  private bytesMax = 64 * 1024 * 1024;
  private depthMax = 64;
  private silentSince = 0;
  private pingedAt: number | undefined;
  /** Until when the node may still be reading a burst of long polls. */
  private readingUntil = 0;
  /** The sizes of the requests in flight, on a connection for large ones. */
  private readonly sizes = new Map<number, number>();
  private failHandshake: (error: DialError) => void = ignore;

  /** @param isForLarge Whether sending a request can take longer than a ping may. */
  constructor(
    private readonly socket: Socket,
    private readonly settings: Settings,
    readonly token: string | undefined,
    private readonly isForLarge: boolean,
  ) {
    this.batch = new Batch(settings.id);
    socket.on("data", (chunk: Buffer) => this.read(chunk))
      .on("error", (error) => this.close(describeSocketError(error)))
      .on("close", () => this.close("connection closed by the node"));
  }

  /** Resolves with the cluster document. Rejects with a DialError if the node objects. */
  hello(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const { settings: { name }, token } = this;
      this.failHandshake = reject;
      this.ask("hello", { protocol: 1, client: name, token }, (problem, result) => {
        if (problem) return this.rejected(problem);
        const hello = (result ?? {}) as Hello;
        this.node = hello.node ?? "";
        this.hasEvents = hello.events === true;
        this.bytesMax = hello.message_bytes || this.bytesMax;
        this.depthMax = hello.message_depth || this.depthMax;
        resolve(result);
      });
    });
  }

  /** Whether a response may still arrive that has to be undone. */
  get awaitsUndo(): boolean {
    for (const call of this.cancelled.values()) if (call.undo) return true;
    return false;
  }

  /** Sends an attempt. Returns an error instead if the node would close the connection on it. */
  send(call: Call, common: CommonFields, time: number): RukunError | undefined {
    const depth = call.body.depth + ENVELOPE_DEPTH;
    if (depth > this.depthMax) {
      return new RukunError("invalid", `value is nested too deeply: the request has ${depth} ` +
        `levels, ${this.node} accepts at most ${this.depthMax}`);
    }
    const id = this.nextId++;
    const size = this.batch.request(id, call.method, call.body.bytes, common, this.bytesMax);
    if (size > this.bytesMax) {
      return new RukunError("too_large", `request of ${size} bytes is too large: ` +
        `${this.node} accepts at most ${this.bytesMax}; send less at once`);
    }
    this.expect(call.isWait, time);
    if (call.isWait && ++this.waitCount > BURST_WAITS) {
      this.readingUntil = time + (this.waitCount - BURST_WAITS) * WAIT_READ_MS;
    }
    if (this.isForLarge) this.sizes.set(id, size);
    this.calls.set(id, call);
    call.connection = this;
    call.rpcId = id;
    return undefined;
  }

  /** Sends a request outside of any call. Nothing is reported if the connection closes. */
  ask(method: string, fields: object, respond: Responder): void {
    const id = this.nextId++;
    this.batch.message([0, id, method, [fields]]);
    this.expect(false, now());
    this.questions.set(id, respond);
  }

  notify(method: string, parameter: unknown): void {
    this.batch.message([2, method, [parameter]]);
    this.scheduleFlush();
  }

  /** Tells the node that the caller has left. A late result goes to the call's `undo`. */
  cancel(call: Call): void {
    this.notify("cancel", call.rpcId);
    this.cancelled.set(call.rpcId, call);
    call.isUndone = new Promise((resolve) => {
      call.confirmUndo = resolve;
    });
    if (!this.isConfirming) this.confirmCancellations();
    this.detach(call);
  }

  /** Closes the connection unless the node shows soon that it is running. */
  ping(): void {
    if (this.pingedAt !== undefined) return;
    this.ask("lock.info", PING, ignore);
    this.flush();
    this.pingedAt = now();
    this.handler?.onSilence();
  }

  flush(): void {
    this.isFlushScheduled = false;
    for (const chunk of this.batch.take()) {
      if (!this.isClosed) this.socket.write(chunk);
    }
  }

  close(why: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.watchdog.stop();
    // Unsent requests must not reach the node long after their retries, when a partition ends.
    if (why === FROZEN) reset(this.socket);
    else this.socket.destroy();
    const calls = [...this.calls.values()];
    for (const call of calls) this.detach(call);
    for (const call of this.cancelled.values()) call.confirmUndo(false);
    this.handler?.onClose(why, calls);
  }

  /** The number of responses that are due at once. */
  private get dueCount(): number {
    return this.calls.size - this.waitCount + this.questions.size;
  }

  /** Called for each new request before it is recorded. Silence counts once a response is due. */
  private expect(isWait: boolean, time: number): void {
    if (this.dueCount === 0 && (!isWait || this.waitCount === 0)) {
      this.silentSince = time;
      this.watchdog.set(time + (isWait ? PING_AFTER_WAITS_MS : PING_AFTER_MS));
    }
    this.scheduleFlush();
  }

  /** A cancelled request gets no response. A later ping shows that none is on its way either. */
  private confirmCancellations(): void {
    const ids = [...this.cancelled.keys()];
    this.isConfirming = ids.length > 0;
    if (!this.isConfirming) return;
    this.ask("lock.info", PING, () => {
      for (const id of ids) {
        this.cancelled.get(id)?.confirmUndo(true);
        this.cancelled.delete(id);
        this.sizes.delete(id);
      }
      this.confirmCancellations();
    });
  }

  private scheduleFlush(): void {
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    // This runs after the pending promise callbacks, which may each start another call.
    nextTick(flushConnection, this);
  }

  private watch(time: number): void {
    // The dialer limits the time of the handshake.
    if (!this.handler || this.dueCount + this.waitCount === 0) return;
    if (this.pingedAt === undefined) {
      const pingAt = this.silentSince + (this.dueCount > 0 ? PING_AFTER_MS : PING_AFTER_WAITS_MS);
      if (time < pingAt) return this.watchdog.set(pingAt);
      this.ping();
    }
    let closeAt = Math.max(this.pingedAt ?? time, this.readingUntil) + stretched(PING_TIMEOUT_MS);
    for (const size of this.sizes.values()) closeAt += size / BYTES_PER_MS_MIN;
    if (this.calls.size + this.cancelled.size >= BACKLOG_CALLS) closeAt += BACKLOG_MS;
    if (time >= closeAt) this.close(FROZEN);
    else this.watchdog.set(Math.min(closeAt, time + PING_AFTER_MS));
  }

  private detach(call: Call): void {
    this.calls.delete(call.rpcId);
    if (call.isWait) this.waitCount--;
    call.connection = undefined;
  }

  private read(chunk: Buffer): void {
    this.silentSince = now();
    this.pingedAt = undefined;
    try {
      this.reader.push(chunk, this.receive);
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      const isTooLarge = error.reason === "too_large" && this.handler !== undefined;
      const call = isTooLarge ? this.calls.get(responseId(error.head)) : undefined;
      if (!call) return this.malformed();
      const detail = "response exceeds 64 MiB; request fewer items at once";
      const outcome = call.isWrite ? "unknown" : "not_done";
      this.receive([1, call.rpcId, { code: "too_large", detail, outcome }, null]);
      this.close(detail);
    }
  }

  private readonly receive = (message: unknown): void => {
    if (this.isClosed) return;
    if (!Array.isArray(message)) return this.malformed();
    if (message[0] === 2) return this.notified(message[1], message[2]?.[0]);
    const id = message[1];
    const problem: Problem | undefined = message[2] ?? undefined;
    const result: unknown = message[3];
    const isValid = problem === undefined ?
      typeof result === "object" && result !== null : typeof problem.code === "string";
    if (message[0] !== 1 || !isValid) return this.malformed();
    if (this.isForLarge) this.sizes.delete(id);
    const call = this.calls.get(id);
    if (call) {
      this.detach(call);
      this.handler?.onResponse(call, problem, result, this);
    } else if (id === null && problem) {
      this.rejected(problem);
    } else {
      const respond = this.questions.get(id);
      const cancelled = this.cancelled.get(id);
      this.questions.delete(id);
      this.cancelled.delete(id);
      respond?.(problem, result);
      if (!problem) cancelled?.undo?.(result);
      cancelled?.confirmUndo(problem?.outcome !== "unknown");
    }
  };

  /** Notifications other than events are for later versions of the client. */
  private notified(method: unknown, parameter: unknown): void {
    if (method === "event" && typeof parameter === "object" && parameter !== null) {
      this.handler?.onEvent(parameter as Record<string, unknown>, this);
    }
  }

  private malformed(): void {
    const why = "the response is not msgpack-rpc";
    this.failHandshake(new DialError("other_protocol", why));
    this.close(why);
  }

  /** The node has rejected the connection as a whole. */
  private rejected(problem: Problem): void {
    const { code } = problem;
    const why = problemText(problem);
    if (code === "protocol" && !(this.socket instanceof TLSSocket) && why.includes("TLS")) {
      this.failHandshake(new DialError("tls_mismatch", TLS_REQUIRED));
    } else {
      const isFinal = code === "unauthorized" || code === "protocol";
      this.failHandshake(new DialError(isFinal ? code : "unreachable", why));
    }
    this.close(why);
  }
}

function flushConnection(connection: Connection): void {
  connection.flush();
}
