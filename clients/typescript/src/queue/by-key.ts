// Finds and cancels single jobs, for a queue and for a tenant.

import type { CallOptions, Core } from "../core/core";
import { isRukunError } from "../errors";
import { callOptions, requiredName } from "../fields";
import type * as api from "../generated/api";

/** Where a unique key is looked up. A `tenant` of "" stands for the messages without one. */
export type KeyScope = Pick<api.QueueDeleteRequest, "topic" | "tenant">;

/** @internal Returns whether the job existed. */
export async function cancel(core: Core, job: api.QueueDeleteRequest,
  options: CallOptions): Promise<boolean> {
  try {
    return (await core.request("queue.delete", job, callOptions(options))).deleted;
  } catch (error) {
    if (isRukunError(error, "gone")) return false;
    throw error;
  }
}

/** @internal */
export async function cancelByKey(core: Core, scope: KeyScope, key: string,
  options: CallOptions): Promise<boolean> {
  return await cancel(core, { ...scope, unique_key: requiredName("key", key) }, options);
}

/** @internal */
export async function statusByKey(core: Core, scope: KeyScope, key: string,
  options: CallOptions): Promise<api.QueueJobResponse> {
  const fields = { ...scope, unique_key: requiredName("key", key) };
  return await core.request("queue.job", fields, callOptions(options));
}
