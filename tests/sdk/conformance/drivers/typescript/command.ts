// The commands of the driver protocol, and a command that is running.

import type { Client } from "rukun";
import { decode, Value } from "./values";

export type FollowUps = {
  topic: string; data: Value; jobset?: string; unique?: string; replace?: boolean; tenant?: string;
}[];

/** The fields of all commands. One that is not optional here is present where it is needed. */
export interface Command {
  id: number; op: string; client: number; name: string;
  endpoints?: string; token?: string; ca?: string; cert?: string; key: string;
  cluster?: string;
  token_file?: string;
  deadline_ms?: number; session_ttl_ms?: number; stale_reads?: boolean;
  method: string; fields: string;
  lock: number; names: string[]; shared_names?: string[]; election: string; to: string;
  vacancies?: boolean; force?: boolean;
  shared?: boolean; reentrant?: boolean; owner?: string; limit?: number; priority?: number;
  stale_ms?: number; stale_if_error_ms?: number;
  wait_ms?: number; lease_ms?: number; max_hold_ms?: number;
  topic: string; topics?: string[]; data: Value; items: Value[]; publish_id?: string;
  delay_ms?: number; group?: string; tenant?: string; headers?: Record<string, string>;
  detailed?: boolean; unique?: string; fence?: number; filter?: Record<string, string>;
  max?: number; count: number; concurrency: number; visibility_ms: number; keepalive?: boolean;
  job: string; reason?: string; publish?: FollowUps; message_id: string; timeout_ms?: number;
  on_error?: boolean; bad_options?: boolean; stopped?: boolean;
  shutdown_ms?: number; deliveries_max?: number;
  hung_handlers_max?: number; middleware?: string[];
  atomic?: boolean; own?: { topic?: string; id?: string; priority?: number }[];
  quick?: boolean; jobset?: string; verify?: boolean; echo?: boolean;
  key_field?: string; key_by_data?: boolean; abort_to?: string; state?: "running";
  by?: "tenant" | "group"; dead?: boolean; replace?: boolean; delay_max_ms?: number;
  finished?: boolean;
  for_ms?: number; in_flight_max?: number; rate_max?: number; rate_period_ms?: number;
  every_ms?: number; cron?: string; timezone?: string; prefix: string;
  rate: number; per_ms: number; burst?: number; cost?: number;
  cache: string; value: Value | string; delta: Value;
  ttl_ms: number; if_version?: number; if_absent?: boolean; keys?: string[]; tags?: string[];
}

export interface Control {
  op: "cancel" | "resume" | "stop";
  target: number;
  job?: string;
  value?: Value;
  fail?: string;
  crash?: boolean;
  deferred?: "iterator" | "promises";
  unawaited?: "snooze" | "nack" | "reject" | "release";
  snooze_ms?: number;
  publish?: FollowUps;
  lazy?: boolean;
  wait_for?: { topic: string; message_id: string };
  wait_for_set?: {
    topic: string; name?: string; submit?: { name: string; count: number }[]; optional?: boolean;
  };
  on_full?: string;
}

export type Handlers = Record<string, (command: Command, task: Task) => Promise<object | void>>;

/** The failure that a `resume` asked for. */
export class CallbackError extends Error {}

export const clients = new Map<number, Client>();

export function lookUp<K, V>(handles: ReadonlyMap<K, V>, key: K): V {
  const found = handles.get(key);
  if (found === undefined) throw new Error(`unknown handle or command ${key}`);
  return found;
}

export function write(message: object): void {
  process.stdout.write(JSON.stringify(message) + "\n");
}

/** A command that is running. */
export class Task {
  private readonly controller = new AbortController();
  private readonly callbacks = new Map<string | undefined, (message: Control) => void>();
  readonly signal = this.controller.signal;

  constructor(private readonly command: Command) {}

  get client(): Client {
    return lookUp(clients, this.command.client);
  }

  /** An abort also stops a worker gracefully. */
  control(message: Control): void {
    if (message.op === "resume") this.callbacks.get(message.job)?.(message);
    else this.controller.abort();
  }

  emit(event: object): void {
    write({ id: this.command.id, event });
  }

  /** Writes an event, and returns the value that the matching `resume` asks for. */
  async callback(event: object): Promise<unknown> {
    const { value } = await this.untilResumed(event);
    return value && decode(value);
  }

  async untilResumed(event: object, job?: string): Promise<Control> {
    const message = await new Promise<Control>((resolve) => {
      this.callbacks.set(job, resolve);
      this.emit(event);
    });
    if (message.fail !== undefined) throw new CallbackError(message.fail);
    return message;
  }

  /** Rejects if the command is cancelled first. */
  unlessCancelled<T>(promise: Promise<T>): Promise<T> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      if (signal.aborted) reject(signal.reason);
      signal.addEventListener("abort", () => reject(signal.reason));
      promise.then(resolve, reject);
    });
  }
}

/** Omits the absent fields, because the SDK rejects a condition or filter that is undefined. */
export function defined<T extends object>(options: T): Partial<T> {
  return Object.fromEntries(
    Object.entries(options).filter(([, value]) => value !== undefined)) as Partial<T>;
}
