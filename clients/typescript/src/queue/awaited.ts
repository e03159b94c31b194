// Waits for the end of a job or a job set, and knows which ones this process is waiting for.

import { checkOptions } from "../core/arguments";
import { now } from "../core/clock";
import type { CallOptions, Core, Fields, Response } from "../core/core";
import { withHandlerSignal } from "../core/handler-scope";
import { outlast } from "../core/outage";
import { isRukunError } from "../errors";
import { callOptions, optionNames, waitMs } from "../fields";
import { POLL_MAX_MS } from "./source";

export interface JobWaitOptions extends CallOptions {
  /** How long to wait for the end. Default: Infinity. */
  timeoutMs?: number | undefined;
}

const WAIT_OPTIONS = optionNames<JobWaitOptions>("timeoutMs");
const FINAL_STATES = new Set(["done", "dead", "removed", "complete", "cancelled", "expired"]);

/** By message ID or `jobSetKey`. */
const counts = new Map<string, number>();

export function jobSetKey(topic: string, name = ""): string {
  return `${topic}\0${name}`;
}

export function isAwaited(key: string): boolean {
  return counts.has(key);
}

export function whileAwaited<R>(key: string, result: Promise<R>): Promise<R> {
  const add = (delta: number): void => {
    const count = (counts.get(key) ?? 0) + delta;
    if (count > 0) counts.set(key, count);
    else counts.delete(key);
  };
  add(1);
  return result.finally(() => add(-1));
}

function endOf(options: JobWaitOptions): number {
  checkOptions(options, WAIT_OPTIONS);
  return now() + waitMs("timeoutMs", options.timeoutMs, Infinity);
}

/** @internal */
export function awaitEnd<M extends "queue.job" | "jobset.info">(core: Core, method: M,
  fields: Fields<M>, options: JobWaitOptions, until = endOf(options)): Promise<Response<M>> {
  const { signal, deadlineMs } = withHandlerSignal(options);
  const poll = async (): Promise<Response<M>> => {
    for (;;) {
      const status = await outlast(core, until, signal, () => {
        const leftMs = Math.min(Math.max(Math.ceil(until - now()), 0), POLL_MAX_MS);
        return core.request(method, { ...fields, wait_ms: leftMs || undefined },
          { signal, deadlineMs, isPart: true });
      });
      if (FINAL_STATES.has(status.state) || now() >= until) return status;
    }
  };
  return core.observe(method, poll());
}

/** @internal See `Queue.wait`. */
export async function awaitJob(core: Core, { topic, id }: { topic: string; id: string },
  options: JobWaitOptions): Promise<Response<"queue.job">> {
  const until = endOf(options);
  const wait = (id: string): Promise<Response<"queue.job">> =>
    whileAwaited(id, awaitEnd(core, "queue.job", { topic, id }, options, until));
  let status = await wait(id);
  while (status.replaced_by !== undefined) {
    status = { ...await wait(status.replaced_by), id: status.replaced_by };
  }
  return status;
}

/** @internal See `Queue.updates`. */
export async function* updates(core: Core, key: { topic: string; id: string },
  options: CallOptions): AsyncGenerator<Response<"queue.job">, void> {
  const { signal, deadlineMs } = withHandlerSignal(callOptions(options));
  let status = await core.request("queue.job", key, { signal, deadlineMs });
  for (let successor = {}; ;) {
    while (status.replaced_by !== undefined) {
      successor = { id: status.replaced_by };
      key = { ...key, ...successor };
      status = await core.request("queue.job", key, { signal, deadlineMs });
    }
    yield { ...status, ...successor };
    if (FINAL_STATES.has(status.state)) return;
    const { revision } = status;
    const fields = { ...key, after_revision: revision, wait_ms: POLL_MAX_MS };
    try {
      while (status.revision === revision) {
        status = await whileAwaited(key.id, outlast(core, Infinity, signal,
          () => core.request("queue.job", fields, { signal, deadlineMs })));
      }
    } catch (error) {
      if (isRukunError(error, "not_found")) return;
      throw error;
    }
  }
}
