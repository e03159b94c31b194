// The client, and the function that connects it.

import { Cache } from "./cache/cache";
import { wait } from "./core/abort";
import { CALL_OPTIONS, checkDefined, checkOptions, invalid } from "./core/arguments";
import type { CallOptions, Core, Fields, Response } from "./core/core";
import { Dispatcher } from "./core/dispatcher";
import { callHook, ClientState, StateChange } from "./core/hooks";
import { beforeExit } from "./core/lifetime";
import { ConnectOptions, readSettings } from "./core/options";
import { setImmediate } from "./core/timers";
import { abortError, RukunError } from "./errors";
import type {
  ClusterInfoResponse, JobsetSummary, LockInfoHolder, Method, Quota, Schedule as ScheduleRecord,
  Subscription,
} from "./generated/api";
import { Limiter, LimiterSettings } from "./limiter";
import {
  JobSetListOptions, listJobSets, ListOptions, listQuotas, listSchedules, listSubscriptions,
} from "./listing";
import { Acquisition } from "./locks/acquire";
import { Election } from "./locks/election";
import { Lock } from "./locks/lock";
import { Locks } from "./locks/locks";
import type { LockOptions, LockTarget } from "./locks/options";
import { outsideScopes } from "./locks/owners";
import { withLock } from "./locks/scoped";
import { defaultEndpoints } from "./net/endpoints";
import { Consumer, ConsumerOptions } from "./queue/consumer";
import { Queue } from "./queue/queue";
import { Worker, WorkerOptions } from "./queue/worker";
import { QuotaLimits, setQuota } from "./quota";
import { Schedule } from "./schedule";

/** The client sets these fields itself. */
const RESERVED_FIELDS = ["client", "seq", "first_unanswered", "deadline_ms", "forward"];

/**
 * Connects to a cluster. Keeps trying unreachable endpoints until `deadlineMs`, but fails at once
 * if a node rejects the token or the TLS settings do not fit. With `lazy`, it does not wait, and
 * calls report these errors instead.
 */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  const settings = readSettings(options, process.env);
  const hint = settings.endpoints.length === 0 && process.env.RUKUN_ENDPOINTS === "" ?
    "; RUKUN_ENDPOINTS is empty, so the client tried the default ports" : "";
  if (settings.endpoints.length === 0) settings.endpoints = await defaultEndpoints();
  if (options.signal?.aborted) throw abortError(options.signal);
  const { onStateChange } = settings;
  const dispatcher = new Dispatcher(settings, (change: StateChange) => {
    // The callback runs once the client has finished the change, so it can use the client.
    if (!onStateChange) return;
    outsideScopes(() => setImmediate(() => callHook("onStateChange", onStateChange, change)));
  });
  const { cluster, closing, deadlineMs } = dispatcher;
  if (settings.isLazy) {
    cluster.start();
    return new Client(dispatcher);
  }
  try {
    await wait(deadlineMs, options.signal, closing, cluster.open());
    if (!cluster.topology.isKnown) {
      throw new RukunError("connect", `cannot connect within ${deadlineMs} ms: ` +
        (cluster.lastFailure ?? `${settings.endpoints[0].address}: no response`) + hint);
    }
  } catch (error) {
    await dispatcher.close();
    throw error;
  }
  return new Client(dispatcher);
}

// The published declarations must also compile in a project whose libraries lack this symbol.
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/**
 * A connection to a cluster. Create one per process with {@link connect}, and share it.
 *
 * An idle client does not keep the process alive. When the process runs out of work, the client
 * releases the locks of its session.
 */
export class Client {
  private readonly core: Core;
  private readonly dispatcher: Dispatcher;
  private readonly locks: Locks;
  private readonly stopWatchingExit: () => void;
  private closed: Promise<void> | undefined;

  /** @internal */
  constructor(dispatcher: Dispatcher) {
    this.core = this.dispatcher = dispatcher;
    this.locks = new Locks(dispatcher);
    let hasTimedOut = false;
    this.stopWatchingExit = beforeExit(() => {
      this.locks.sessions.close("the process is exiting");
      if (hasTimedOut || !dispatcher.hasBackgroundWork) return;
      void dispatcher.drain().then((isDrained) => { hasTimedOut = !isDrained; });
    });
  }

  /** The name that identifies this client to operators. */
  get name(): string {
    return this.core.name;
  }

  /** The state of the connection to the cluster. Sends no request. */
  get state(): ClientState {
    return this.dispatcher.cluster.health.state;
  }

  /**
   * Acquires a lock, or several locks at once. Waits forever unless `waitMs` is set. The lock is
   * held until you release it or close the client.
   */
  async lock(target: LockTarget, options: LockOptions = {}): Promise<Lock> {
    return new Lock(this.locks, await new Acquisition(this.locks, target, options, false).run());
  }

  /**
   * Runs `work` while holding a lock, and returns its result. Rejects with the code `lost` if the
   * lock was lost before `work` finished. The outcome is `unknown` if `work` had started.
   */
  withLock<T>(target: LockTarget, work: (lock: Lock) => T | PromiseLike<T>): Promise<T>;
  withLock<T>(
    target: LockTarget, options: LockOptions, work: (lock: Lock) => T | PromiseLike<T>): Promise<T>;
  withLock<T>(
    target: LockTarget,
    second: LockOptions | ((lock: Lock) => T | PromiseLike<T>),
    third?: (lock: Lock) => T | PromiseLike<T>,
  ): Promise<T> {
    if (typeof second === "function" && third === undefined) {
      return withLock(this.locks, target, {}, second);
    }
    if (typeof second !== "function" && typeof third === "function") {
      return withLock(this.locks, target, second, third);
    }
    return Promise.reject(invalid("withLock", "expected (name, work) or (name, options, work)"));
  }

  /** Returns the current holders of a lock. */
  async holders(resource: string, options: CallOptions = {}): Promise<LockInfoHolder[]> {
    return (await this.call("lock.info", { resource }, options)).holders;
  }

  /** Returns a leader election. Sends no request. */
  election(name: string): Election {
    return new Election(this.locks, name);
  }

  /** Returns the queue of a topic, whose messages have the type `T`. Sends no request. */
  queue<T = unknown>(topic: string): Queue<T> {
    return new Queue(this.core, topic);
  }

  /** Returns a consumer of up to 64 topics. Sends no request. */
  queues<T = unknown>(topics: readonly string[], options: ConsumerOptions = {}): Consumer<T> {
    return new Consumer(this.core, topics, options);
  }

  /** Returns a worker, to which `handle` adds a handler for each topic. Sends no request. */
  worker(options: WorkerOptions = {}): Worker {
    return new Worker(this.core, options);
  }

  /** Yields the subscriptions of all topics. */
  subscriptions(options: CallOptions = {}): AsyncIterableIterator<Subscription> {
    return listSubscriptions(this.core, undefined, options);
  }

  /** Returns the schedule of that name, which `set` creates. Sends no request. */
  schedule(name: string): Schedule {
    return new Schedule(this.core, name);
  }

  /** Yields the definitions and states of schedules. */
  schedules(options: ListOptions = {}): AsyncIterableIterator<ScheduleRecord> {
    return listSchedules(this.core, options);
  }

  /** Yields the job sets of all topics. `prefix` selects topics. */
  jobSets(options: ListOptions | JobSetListOptions = {}): AsyncIterableIterator<JobsetSummary> {
    return listJobSets(this.core, undefined, options);
  }

  /** Returns a rate limiter. Sends no request. */
  limiter(name: string, settings: LimiterSettings): Limiter {
    return new Limiter(this.core, name, settings);
  }

  /** Returns a cache, whose values have the type `T`. Sends no request. */
  cache<T = unknown>(name = "default"): Cache<T> {
    return new Cache(this.core, name);
  }

  /** Limits what all topics, caches and locks whose names start with `prefix` hold. */
  setQuota(prefix: string, limits: QuotaLimits): Promise<void> {
    return setQuota(this.core, prefix, limits);
  }

  /** Returns whether the quota existed. */
  async deleteQuota(prefix: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.call("quota.delete", { prefix }, options)).deleted;
  }

  /** Yields the quotas and their current usage. */
  quotas(options: ListOptions = {}): AsyncIterableIterator<Quota> {
    return listQuotas(this.core, options);
  }

  /** Returns the nodes of the cluster and the leaders of its groups. */
  cluster(options: CallOptions = {}): Promise<ClusterInfoResponse> {
    return this.call("cluster.info", {}, options);
  }

  /** Sends any operation of the API reference, with the field names listed there. */
  async call<M extends Method>(
    method: M, fields: Fields<M>, options: CallOptions = {},
  ): Promise<Response<M>> {
    checkOptions(options, CALL_OPTIONS);
    for (const name of RESERVED_FIELDS) {
      const isOwnField = method === "lock.cancel" && (name === "client" || name === "seq");
      if (!isOwnField && (fields as Record<string, unknown>)?.[name] !== undefined) {
        throw invalid(name, "the client sets this field itself; remove it");
      }
    }
    if (method === "cache.invalidate") checkDefined((fields ?? {}) as { tags?: unknown }, "tags");
    return this.locks.request(method, fields, options);
  }

  /**
   * Releases the locks of the session and closes the connections. Calls in flight reject with the
   * code `closed`. Takes at most a second, never rejects, and can be called again.
   */
  close(): Promise<void> {
    if (!this.closed) {
      // Abort listeners run during the next steps, and may call this method.
      this.closed = Promise.resolve().then(() => this.dispatcher.close());
      this.stopWatchingExit();
      this.dispatcher.beginClosing();
      this.locks.close();
    }
    return this.closed;
  }

  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
