// Runs a function while a lock is held.

import { now } from "../core/clock";
import { ignore } from "../core/core";
import { isRukunError, RukunError } from "../errors";
import { Acquisition } from "./acquire";
import type { Hold } from "./hold";
import { Lock } from "./lock";
import type { Locks } from "./locks";
import { REVOKED } from "./monitor";
import type { LockOptions, LockTarget } from "./options";
import { inScope } from "./owners";

/** The work has started, so it may have had effects. */
function lostDuringWork({ message }: RukunError, cause?: unknown): RukunError {
  return new RukunError("lost", message, { outcome: "unknown", cause });
}

/** Releases the hold, and rejects if it did not last until now. */
function finish(locks: Locks, hold: Hold): Promise<void> | undefined {
  if (hold.isReleased) return undefined;
  if (locks.leftMs(hold, now()) === 0) {
    // The cluster may be unreachable, so the caller does not wait for it.
    locks.releaseInBackground(hold);
    return Promise.reject(lostDuringWork(hold.loss ?? hold.error("lost")));
  }
  return locks.release(hold, {}).catch((error) => {
    if (isRukunError(error, "not_owner") || isRukunError(error, "session_expired")) {
      throw lostDuringWork(hold.error(`lost: ${REVOKED}`));
    }
    // The work is done and was protected. The release continues in the background.
    if (!isRukunError(error) || error.outcome !== "unknown") throw error;
  });
}

export async function withLock<T>(
  locks: Locks, target: LockTarget, options: LockOptions, work: (lock: Lock) => T | PromiseLike<T>,
): Promise<T> {
  const acquisition = new Acquisition(locks, target, options, true);
  const hold = await acquisition.run();
  const { anchor } = locks.dispatcher;
  // The work may wait for nothing but the lock's signal.
  anchor.retain();
  let result: T;
  let hasStarted = false;
  try {
    locks.check(hold);
    hasStarted = true;
    result = await inScope(acquisition.claim, work, new Lock(locks, hold));
  } catch (error) {
    await finish(locks, hold)?.catch(ignore);
    // Functions that were given the lock's signal wrap its reason in an AbortError.
    const { loss } = hold;
    const isLoss = loss && (error === loss || (error as Error | undefined)?.cause === loss);
    throw hasStarted && isLoss ? lostDuringWork(loss, error) : error;
  } finally {
    anchor.release();
  }
  await finish(locks, hold);
  return result;
}
