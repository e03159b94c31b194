// Rejects a wait for a job set that cannot end before the waiting job. See `Job.waitFor`.

import type { CallOptions, Core } from "../core/core";
import { isRukunError, RukunError } from "../errors";
import type { Job } from "./job";
import type { SetName } from "./retention";

let hasWarned = false;

/** Later jobs are checked after later snoozes, when those before them have ended. */
async function firstPendingGroup(core: Core, { topic, name }: SetName,
  options: CallOptions): Promise<string | undefined> {
  let after: string | undefined;
  do {
    const page = await core.request("jobset.results",
      { topic, name, state: "pending", limit: 1, after }, options);
    const id = page.results[0]?.id;
    if (id !== undefined) {
      return (await core.request("queue.peek", { topic, id }, options)).messages[0]?.group;
    }
    after = page.after;
  } while (after !== undefined);
  return undefined;
}

/** @internal */
export async function checkDeadlock(core: Core, job: Pick<Job, "topic" | "group" | "jobSet">,
  set: SetName, options: CallOptions): Promise<void> {
  if (job.topic !== set.topic) return;
  if (job.jobSet === set.name) {
    throw new RukunError("deadlock", `the job cannot wait for its own job set "${set.name}"`);
  }
  if (job.group === undefined) return;
  // After an error, the next snooze checks again. The pending job may be gone by now.
  const group = await firstPendingGroup(core, set, options).catch((error: unknown) => {
    if (!isRukunError(error, "forbidden") || hasWarned) return;
    hasWarned = true;
    console.warn(`rukun: ${set.topic}: without the permissions jobset.results and queue.peek, a ` +
      "job can wait forever for its own group");
  });
  if (job.group === group) {
    throw new RukunError("deadlock", `job set "${set.name}" has a job behind this one in group ` +
      `"${job.group}"; give the set's jobs another group or topic`);
  }
}
