// Finishes the work that a handler has returned instead of doing, before its job is acked.

/** The built-in iterators whose items are computed on demand. A database cursor is not one. */
const LAZY_ITERATORS = new Set<unknown>(["Generator", "AsyncGenerator", "Iterator Helper"]);

function isLazy(value: unknown): value is Iterable<unknown> | AsyncIterable<unknown> {
  return LAZY_ITERATORS.has((value as Generator | undefined)?.[Symbol.toStringTag as never]);
}

/** Whether the value is, or may contain, work that has not ended. */
export function mayBeUnfinished(value: unknown): boolean {
  return typeof value === "object" && value !== null &&
    (Array.isArray(value) || value instanceof Set || isLazy(value) ||
     typeof (value as PromiseLike<unknown>).then === "function");
}

/**
 * Awaits promises and drains generators, also inside arrays and sets. It throws the first failure
 * only after all the other items have ended, so that a retry does not run beside them.
 */
export async function finish(work: unknown, seen = new Set<unknown>()): Promise<void> {
  const value: unknown = await work;
  if (!mayBeUnfinished(value) || seen.has(value)) return;
  seen.add(value);
  if (isLazy(value)) {
    for await (const item of value) await finish(item, seen);
    return;
  }
  const items = [...value as Iterable<unknown>].filter(mayBeUnfinished);
  for (const result of await Promise.allSettled(items.map((item) => finish(item, seen)))) {
    if (result.status === "rejected") throw result.reason;
  }
}
