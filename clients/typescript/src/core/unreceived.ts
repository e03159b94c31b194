// Finds the deliveries of a consume that has failed with an unknown outcome, so that they neither
// stay hidden nor use an attempt.

import { isRukunError, RukunError } from "../errors";
import type { QueueConsumeRequest } from "../generated/api";
import { decodeValue } from "../values";
import type { Call } from "./call";
import type { Dispatcher } from "./dispatcher";
import { isOutage } from "./outage";

const recoveries = new WeakMap<RukunError, Promise<void>>();

async function collect(dispatcher: Dispatcher, call: Call, failure: RukunError): Promise<void> {
  // The node undoes the attempt that a caller has cancelled, but knows nothing of earlier ones.
  if (call.unsureCount === 1 && !isOutage(failure) && await call.isUndone) return;
  const fields = { ...decodeValue(call.body) as QueueConsumeRequest, wait_ms: undefined };
  for (;;) {
    const repeat =
      dispatcher.prepare("queue.consume", fields, { background: true, undo: call.undo });
    repeat.seq = call.seq;
    repeat.unsureCount = 1;
    repeat.isRepeat = repeat.keepsSeq = true;
    try {
      const response = await dispatcher.submit(repeat);
      return call.undo?.(response);
    } catch (error) {
      if (!isOutage(error)) return;
    }
  }
}

/** Repeats the consume under its request ID in the background, and passes the result to `undo`. */
export function recoverConsume(dispatcher: Dispatcher, call: Call, failure: RukunError): void {
  call.keepsSeq = true;
  recoveries.set(failure,
    collect(dispatcher, call, failure).finally(() => dispatcher.forget(call)));
}

/** If a consume has failed with this error, the promise resolves once its outcome is known. */
export function recoveryOf(error: unknown): Promise<void> | undefined {
  return isRukunError(error) ? recoveries.get(error) : undefined;
}
