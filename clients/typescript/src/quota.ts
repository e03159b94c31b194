// Quotas: limits on everything whose name starts with a prefix.

import { checkOptions } from "./core/arguments";
import { CallOptions, Core } from "./core/core";
import { optionNames } from "./fields";

/** An omitted limit, or 0, means no limit. */
export interface QuotaLimits extends CallOptions {
  /** The limit on the total size. */
  bytesMax?: number | undefined;
  /** The limit on the total number of messages, cache entries and locks. */
  objectsMax?: number | undefined;
}

const LIMITS = optionNames<QuotaLimits>("bytesMax", "objectsMax");

/** @internal */
export async function setQuota(core: Core, prefix: string, limits: QuotaLimits): Promise<void> {
  checkOptions(limits, LIMITS);
  await core.request("quota.set",
    { prefix, bytes_max: limits.bytesMax, objects_max: limits.objectsMax }, limits);
}
