// The messages for which this process is in `queue.wait`.

const counts = new Map<string, number>();

export function isAwaited(messageId: string): boolean {
  return counts.has(messageId);
}

export function whileAwaited<R>(messageId: string, result: Promise<R>): Promise<R> {
  const add = (delta: number): void => {
    const count = (counts.get(messageId) ?? 0) + delta;
    if (count > 0) counts.set(messageId, count);
    else counts.delete(messageId);
  };
  add(1);
  return result.finally(() => add(-1));
}
