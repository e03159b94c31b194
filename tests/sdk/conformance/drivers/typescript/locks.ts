// The commands for locks and elections.

import { once } from "node:events";
import { isRukunError, Leadership, Lock, LockTarget } from "rukun";
import { Command, Handlers, lookUp, Task } from "./command";

const locks = new Map<number, Lock>();
const losses = new Map<number, Promise<unknown>>();

function hold(id: number, lock: Lock): object {
  locks.set(id, lock);
  losses.set(id, lock.signal.aborted ? Promise.resolve() : once(lock.signal, "abort"));
  return { fence: lock.fence, owner: lock.owner };
}

async function acquire(target: LockTarget, c: Command, { client, signal }: Task): Promise<object> {
  const { shared, reentrant, limit, owner, priority } = c;
  return hold(c.id, await client.lock(target, {
    shared, reentrant, limit, owner, priority, signal,
    waitMs: c.wait_ms, leaseMs: c.lease_ms, maxHoldMs: c.max_hold_ms,
  }));
}

function isHeld(lock: Lock): boolean {
  try {
    lock.check();
    return true;
  } catch (error) {
    if (isRukunError(error)) return false;
    throw error;
  }
}

export const lockHandlers: Handlers = {
  "lock.acquire": (c, task) => acquire(c.name, c, task),

  "lock.semaphore": (c, task) => acquire(c.name, c, task),

  "lock.many"(c, task) {
    const shared = (c.shared_names ?? []).map((resource) => ({ resource, shared: true }));
    return acquire([...c.names, ...shared], c, task);
  },

  "lock.release": (c, { signal }) => lookUp(locks, c.lock).release({ signal }),

  "lock.extend": (c, { signal }) => lookUp(locks, c.lock).extend(c.lease_ms, { signal }),

  async "lock.upgrade"(c, { signal }) {
    const lock = lookUp(locks, c.lock);
    await lock.upgrade({ waitMs: c.wait_ms, signal });
    return { fence: lock.fence };
  },

  async "lock.state"(c) {
    const lock = lookUp(locks, c.lock);
    return { fence: lock.fence, held: isHeld(lock), left_ms: lock.leftMs };
  },

  async "lock.wait_lost"(c, task) {
    await task.unlessCancelled(lookUp(losses, c.lock));
  },

  async "election.campaign"(c, { client, signal }) {
    const options = { waitMs: c.wait_ms, signal };
    return hold(c.id, await client.election(c.election).campaign(c.value as string, options));
  },

  "election.resign": ({ lock, to }, { signal }) =>
    (lookUp(locks, lock) as Leadership).resign({ to, signal }),

  async "election.leader"(c, { client, signal }) {
    const leader = await client.election(c.election).leader({ signal });
    return { found: leader !== undefined, ...leader };
  },

  async "election.observe"(c, task) {
    const options = { signal: task.signal, vacancies: c.vacancies };
    const leaders = task.client.election(c.election).observe(options);
    for await (const leader of leaders) task.emit(leader ?? { value: "", fence: 0 });
  },
};
