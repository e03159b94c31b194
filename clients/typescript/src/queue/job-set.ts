// A set of jobs with next steps that follow their end.

import { checkDefined, checkOptions, describe, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { isRukunError, withUnknownOutcome } from "../errors";
import { callOptions, lifetimeMs, optionalMs, optionNames, requireFunction } from "../fields";
import type * as api from "../generated/api";
import { pages } from "../listing";
import { awaitEnd, jobSetKey, JobWaitOptions, whileAwaited } from "./awaited";
import { MemberKeys } from "./member-keys";
import { DeliveryOptions, NextStep, nextStepFields, withInjected } from "./publish";
import { currentJob } from "./retention";
import { Submission } from "./submission";
import { type TenantName, tenantOf } from "./tenancy";

export interface JobSetOptions extends CallOptions {
  /** Published once, when the set is sealed and no job is pending. */
  onComplete?: NextStep | undefined;
  /** Published once, when the set is sealed and every job is done. */
  onSuccess?: NextStep | undefined;
  /** Published once, if the set is cancelled or expires. */
  onAbort?: NextStep | undefined;
  /** An unsealed set expires this long after its last addition. Default: 7 days. */
  ttlMs?: number | undefined;
  /** How long the set and its results last after its end. Default: 7 days. */
  keepMs?: number | undefined;
  /**
   * The tenant of the set and of the jobs that `submit` adds, and the default of its next steps. A
   * `submit` whose name contains the calling job's `messageId` inherits that job's tenant.
   */
  tenant?: TenantName | undefined;
}

/** The publish options apply to each job. */
export interface SubmitOptions<T = unknown> extends JobSetOptions,
  Pick<DeliveryOptions, "group" | "priority" | "headers" | "delayMs"> {
  /**
   * Identifies an item, for example by its row ID. A repeat can then have other items, in any
   * order. Items with the same key are one job.
   */
  key?: ((job: T) => string | number | bigint) | undefined;
  /** Uses an item's data and its occurrence as its key. */
  keyByData?: boolean | undefined;
  /**
   * With false, a repeat compares neither the jobs nor the next steps. Without keys, it skips as
   * many items as the set has jobs, so the list must not change.
   */
  verify?: boolean | undefined;
}

export interface JobSetResult<R = unknown> {
  id: string;
  /** The position among the jobs that `submit` has added. Undefined for any other job. */
  index: number | undefined;
  state: "done" | "dead" | "removed";
  result?: R;
  reason?: string;
}

export interface ResultsOptions extends CallOptions {
  state?: JobSetResult["state"];
}

export interface JobSetCancelOptions extends CallOptions {
  /** Deletes the set and its results after this time, even if it had already ended. */
  keepMs?: number | undefined;
}

const CANCEL_OPTIONS = optionNames<JobSetCancelOptions>("keepMs");
const OPEN_NAMES = ["onComplete", "onSuccess", "onAbort", "ttlMs", "keepMs", "tenant"] as const;
const OPEN_OPTIONS = optionNames<JobSetOptions>(...OPEN_NAMES);
const SUBMIT_OPTIONS = optionNames<SubmitOptions>(
  ...OPEN_NAMES, "key", "keyByData", "verify", "group", "priority", "headers", "delayMs");
const RESULTS_OPTIONS = optionNames<ResultsOptions>("state");

/** `T` is the type of the jobs' data and `R` that of their results. Neither is checked. */
export class JobSet<T = unknown, R = unknown> {
  readonly topic: string;
  readonly name: string;

  /** @internal */
  constructor(private readonly core: Core, private readonly key: { topic: string; name: string }) {
    this.topic = key.topic;
    this.name = key.name;
  }

  /**
   * Opens the set, adds a job for each item and seals it. Until the seal, a repeat adds the jobs
   * that are missing. Without keys, it rejects unless the list begins with the set's jobs. After
   * the seal, it rejects unless it has the same jobs. It rejects with `gone` if the set was
   * cancelled or has expired. A job's repeated submit of a sealed set whose name contains its
   * `messageId` returns the state, and rejects only if the list has a new item.
   */
  async submit(jobs: Iterable<T> | AsyncIterable<T>,
    options: SubmitOptions<T> = {}): Promise<api.JobsetOpenResponse> {
    checkOptions(options, SUBMIT_OPTIONS);
    if (typeof jobs !== "object" || jobs === null || ArrayBuffer.isView(jobs) ||
        !(Symbol.iterator in jobs || Symbol.asyncIterator in jobs)) {
      throw invalid("jobs", `expected an array or an iterator, got ${describe(jobs)}`);
    }
    if (options.key !== undefined) requireFunction("key", options.key);
    const { verify = true, key, keyByData, group, priority, headers, delayMs } = options;
    if (key && keyByData) throw invalid("keyByData", "pass either key or keyByData, not both");
    const keys = key || keyByData ? new MemberKeys(key) : undefined;
    const job = currentJob.getStore();
    const isOwned = job?.handlerSets().owns(this.name);
    const tenant = tenantOf(options.tenant, isOwned ? job?.tenant : undefined);
    return await new Submission(this.core, this.opening(options, tenant), verify, keys, options)
      .run(jobs, withInjected(this.core, { group, priority, tenant, headers, delayMs }));
  }

  /**
   * Creates the set, or returns the existing one. It rejects with `exists` if the set has other
   * next steps or another tenant. Add jobs with the publish option `jobSet`.
   */
  async open(options: JobSetOptions = {}): Promise<api.JobsetOpenResponse> {
    checkOptions(options, OPEN_OPTIONS);
    const fields = this.opening(options, tenantOf(options.tenant));
    return await this.core.request("jobset.open", fields, options);
  }

  /** Ends the adding. Only the follow-ups of a member can still join. */
  async seal(options: CallOptions = {}): Promise<api.JobsetInfoResponse> {
    return await this.core.request("jobset.seal", this.key, callOptions(options));
  }

  /** Removes the pending jobs. Of the next steps, only `onAbort` is published afterwards. */
  async cancel(options: JobSetCancelOptions = {}): Promise<api.JobsetInfoResponse> {
    checkOptions(options, CANCEL_OPTIONS);
    const fields = { ...this.key, keep_ms: optionalMs("keepMs", options.keepMs) };
    return await this.core.request("jobset.cancel", fields, options);
  }

  /** Returns the state and progress. */
  async info(options: CallOptions = {}): Promise<api.JobsetInfoResponse> {
    return await this.core.request("jobset.info", this.key, callOptions(options));
  }

  /**
   * Resolves when the set is `complete`, `cancelled` or `expired`, or with its current state after
   * `timeoutMs`. The wait outlasts an outage.
   */
  async wait(options: JobWaitOptions = {}): Promise<api.JobsetInfoResponse> {
    return await whileAwaited(jobSetKey(this.topic, this.name),
      awaitEnd(this.core, "jobset.info", this.key, options));
  }

  /**
   * Yields the jobs that have ended, in the order in which they were added. Rejects with `gone` if
   * the set is `shrunk`.
   */
  async *results(options: ResultsOptions = {}): AsyncIterableIterator<JobSetResult<R>> {
    checkOptions(options, RESULTS_OPTIONS);
    checkDefined(options, "state");
    for await (const page of this.pages(options)) {
      for (const row of page) {
        yield { ...row, index: row.index < 0 ? undefined : row.index } as JobSetResult<R>;
      }
    }
  }

  /** Yields the jobs that have not ended, in the order in which they were added. */
  async *pending(
    options: CallOptions = {}): AsyncIterableIterator<Pick<JobSetResult, "id" | "index">> {
    for await (const page of this.pages({ ...callOptions(options), state: "pending" })) {
      for (const { id, index } of page) yield { id, index: index < 0 ? undefined : index };
    }
  }

  /** Requeues the dead jobs, and returns their number. */
  async redrive(options: CallOptions = {}): Promise<number> {
    const info = await this.core.request("queue.info", { topic: this.topic }, callOptions(options))
      .catch(ignoring("forbidden"));
    // Jobs that died before a `deadTopic` was set are in the topic's own dead-letter queue.
    const topics = info?.dead_topic ? [info.dead_topic, this.topic] : [this.topic];
    let moved = 0;
    try {
      for await (const page of this.pages({ ...options, state: "dead" })) {
        const [ids, wanted] = [page.map(({ id }) => id), moved + page.length];
        for (let at = 0; at < topics.length && moved < wanted;) {
          const response = await this.core.request("queue.redrive", { topic: topics[at], ids },
            options).catch(ignoring("not_found"));
          moved += response?.count ?? 0;
          if (!response?.more) at++;
        }
      }
    } catch (error) {
      throw moved > 0 ? withUnknownOutcome(error) : error;
    }
    return moved;
  }

  private pages(options: CallOptions & Pick<api.JobsetResultsRequest, "state">,
  ): AsyncIterableIterator<api.JobsetResult[]> {
    const fields = { ...this.key, state: options.state };
    return pages((cursor) => this.core.request("jobset.results", { ...fields, ...cursor }, options),
      (page) => [page.results]);
  }

  private opening(options: JobSetOptions, tenant: string | undefined): api.JobsetOpenRequest {
    return {
      ...this.key,
      tenant,
      on_complete: nextStepFields(this.core, options.onComplete, "onComplete", tenant),
      on_success: nextStepFields(this.core, options.onSuccess, "onSuccess", tenant),
      on_abort: nextStepFields(this.core, options.onAbort, "onAbort", tenant),
      ttl_ms: lifetimeMs("ttlMs", options.ttlMs),
      keep_ms: optionalMs("keepMs", options.keepMs),
    };
  }
}

function ignoring(code: "forbidden" | "not_found"): (error: unknown) => undefined {
  return (error) => {
    if (!isRukunError(error, code)) throw error;
    return undefined;
  };
}
