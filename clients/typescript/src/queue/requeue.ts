// Sends nacks and returns, in forms that a cluster with older nodes also accepts.

import { Core, ignore } from "../core/core";
import { isOutage, isReturnTooNew } from "../core/outage";
import { isRukunError, RukunError, withUnknownOutcome } from "../errors";
import { QueueNackRequest, QueueReturnRequest } from "../generated/api";
import { ErrorCode } from "../generated/errors";
import { SendOptions as Options } from "./settling";

/** A consumer that requeues a job is usually about to exit. */
const RETURN_DEADLINE_MS = 2000;
/** How nodes reject an operation that they, or other nodes of the cluster, do not have. */
const UNSUPPORTED = new Set<ErrorCode>(
  ["not_found", "invalid", "method_not_allowed", "unavailable", "unsupported"]);

async function fallBack(first: RukunError, second: Promise<unknown>): Promise<void> {
  try {
    await second;
  } catch (error) {
    throw first.outcome === "unknown" ? withUnknownOutcome(error) : error;
  }
}

/** Omits the reason if the cluster cannot store it. */
export async function nack(core: Core, fields: QueueNackRequest, options: Options): Promise<void> {
  try {
    await core.request("queue.nack", fields, options);
  } catch (error) {
    if (fields.reason === undefined || !isRukunError(error)) throw error;
    const isTooNew = error.code === "unavailable" && error.message.includes("queue.nack: ");
    if (error.code !== "invalid" && !isTooNew) throw error;
    await fallBack(error, core.request("queue.nack", { ...fields, reason: undefined }, options));
  }
}

/** Requeues deliveries without counting them, or else nacks them without a delay. */
export async function requeue(core: Core, fields: QueueReturnRequest,
  options: Options): Promise<void> {
  const deadlineMs = options.deadlineMs ?? Math.min(core.deadlineMs, RETURN_DEADLINE_MS);
  try {
    await core.request("queue.return", fields, { ...options, deadlineMs });
  } catch (error) {
    if (!isRukunError(error) || !UNSUPPORTED.has(error.code)) throw error;
    await fallBack(error, core.request("queue.nack", { ...fields, delay_ms: 0 }, options));
  }
}

/** Requeues deliveries that no caller has received, also after an outage. Never rejects. */
export async function returnUnclaimed(core: Core, ids: string[]): Promise<void> {
  const options = { background: true };
  for (;;) {
    try {
      return void await core.request("queue.return", { ids }, options);
    } catch (error) {
      const { code, message } = error as RukunError;
      if (isOutage(error) && !isReturnTooNew(code, message)) continue;
      if (!UNSUPPORTED.has(code)) return;
      return void await core.request("queue.nack", { ids, delay_ms: 0 }, options).catch(ignore);
    }
  }
}

/**
 * Runs a nack or return that the SDK sends by itself. Closing the client waits for the request
 * instead of cancelling it. Never rejects: after a failure, the visibility timeout takes over.
 */
export async function cleanUp(core: Core,
  send: (options: Options) => Promise<void>): Promise<void> {
  core.anchor.retain(); // The caller may be awaiting this, so the process is not out of work.
  await send({ background: true }).catch(ignore);
  core.anchor.release();
}
