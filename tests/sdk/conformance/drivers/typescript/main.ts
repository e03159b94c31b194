// The conformance driver of the TypeScript SDK. The protocol is in tests/sdk/conformance/README.md.

import { createInterface } from "node:readline";
import { isRukunError } from "rukun";
import { cacheHandlers } from "./caches";
import { clientHandlers } from "./client";
import { CallbackError, Command, Control, lookUp, Task, write } from "./command";
import { jobSetHandlers } from "./jobsets";
import { limiterHandlers } from "./limiter";
import { lockHandlers } from "./locks";
import { queueHandlers } from "./queues";
import { scheduleHandlers } from "./schedules";
import { tenantHandlers } from "./tenants";

const handlers = new Map(Object.entries({
  ...clientHandlers, ...lockHandlers, ...queueHandlers, ...scheduleHandlers, ...limiterHandlers,
  ...cacheHandlers, ...jobSetHandlers, ...tenantHandlers,
}));
const tasks = new Map<number, Task>();

function errorFields(error: unknown, { signal }: Task): object {
  if (isRukunError(error)) {
    const { code, outcome, retryable, message } = error;
    return { code, outcome, retryable, message };
  }
  let code = "driver";
  if (error instanceof CallbackError) code = "callback";
  else if (signal.aborted && error === signal.reason) code = "cancelled";
  else console.error(error);
  return { code, outcome: "not_done", retryable: false, message: String(error) };
}

async function execute(command: Command): Promise<void> {
  const { id, op } = command;
  const task = new Task(command);
  tasks.set(id, task);
  try {
    write({ id, result: await lookUp(handlers, op)(command, task) ?? {} });
  } catch (error) {
    write({ id, error: errorFields(error, task) });
  }
  tasks.delete(id);
}

createInterface({ input: process.stdin }).on("line", (line) => {
  const message: Command | Control = JSON.parse(line);
  if ("id" in message) void execute(message);
  else tasks.get(message.target)?.control(message);
}).on("close", () => process.exit());
