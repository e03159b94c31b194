// Runs a function while a lock is held.

import { ignore } from "../core/core";
import { Acquisition } from "./acquire";
import { finish, Lock, lostDuringWork } from "./lock";
import type { Locks } from "./locks";
import type { LockOptions, LockTarget } from "./options";
import { inScope } from "./owners";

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
