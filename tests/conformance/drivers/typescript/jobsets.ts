// The commands for job sets.

import type { JobSet } from "rukun";
import { Command, Handlers, Task } from "./command";
import { decode, encode } from "./values";

function setOf({ topic, name }: Command, { client }: Task): JobSet {
  return client.queue(topic).jobSet(name);
}

export const jobSetHandlers: Handlers = {
  async "jobset.submit"(c, task) {
    const { state, total, created } = await setOf(c, task).submit(c.items.map(decode),
      { onComplete: { topic: c.to, data: decode(c.data) }, verify: c.verify });
    return { state, total, created };
  },

  "jobset.wait": (c, task) => setOf(c, task).wait({ timeoutMs: c.wait_ms }),

  "jobset.cancel": (c, task) => setOf(c, task).cancel({ keepMs: c.ttl_ms }),

  async "jobset.results"(c, task) {
    const rows = [];
    for await (const { index = -1, state, reason = "", result } of setOf(c, task).results()) {
      rows.push({ index, state, reason, result: encode(result ?? null) });
    }
    return { rows };
  },

  "jobset.redrive": async (c, task) => ({ moved: await setOf(c, task).redrive() }),

  async "jobset.list"({ topic }, { client }) {
    const names = [];
    for await (const { name } of client.jobSets({ prefix: topic })) names.push(name);
    return { names };
  },
};
