// The behaviors of a worker's `middleware`.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Middleware } from "rukun";
import { CallbackError, Task } from "./command";

export const scope = new AsyncLocalStorage<string>();

export function layer(task: Task, number: number, behavior: string): Middleware {
  const failure = new CallbackError(`middleware ${number} failed`);
  return async (job, next) => {
    task.emit({ enters: number });
    if (behavior === "fail_before") throw failure;
    if (behavior === "hang") await new Promise(() => undefined);
    if (behavior === "ack_before") void job.ack();
    if (behavior === "ack_before" || behavior === "skip") return;
    const inner = scope.run(`${scope.getStore() ?? ""}${number}`, next);
    task.emit({ leaves: number, failed: await inner.then(() => false, () => true) });
    if (behavior === "fail_after") throw failure;
    if (behavior === "ack_after") await job.ack();
    if (behavior === "pass") await inner;
  };
}
