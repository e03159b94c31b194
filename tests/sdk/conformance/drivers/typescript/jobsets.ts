// The commands for job sets.

import type { JobSet } from "rukun";
import { Command, defined, Handlers, Task } from "./command";
import { tenantOf } from "./tenants";
import { decode, encode } from "./values";

function setOf({ topic, name }: Command, { client }: Task): JobSet {
  return client.queue(topic).jobSet(name);
}

export const jobSetHandlers: Handlers = {
  async "jobset.submit"(c, task) {
    const field = c.key_field;
    const { state, total, created } = await setOf(c, task).submit(c.items.map(decode), {
      onComplete: { topic: c.to, data: decode(c.data) }, verify: c.verify,
      onAbort: c.abort_to ? { topic: c.abort_to, data: null } : undefined,
      keyByData: c.key_by_data, tenant: tenantOf(c.tenant),
      ...c.bad_options && { unknown: true }, ...c.unique !== undefined && { unique: c.unique },
      key: field ? (job) => (job as Record<string, number>)[field] ?? "" : undefined,
    });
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

  async "jobset.pending"(c, task) {
    const indexes = [];
    for await (const { index } of setOf(c, task).pending()) indexes.push(index);
    return { indexes };
  },

  async "jobset.repair"({ topic, message_id: id, data }, { client }) {
    return { moved: await client.queue(topic).redrive({ id, data: decode(data) }) };
  },

  "jobset.redrive": async (c, task) => ({ moved: await setOf(c, task).redrive() }),

  async "jobset.list"({ topic, state }, { client }) {
    const names = [];
    for await (const { name } of client.jobSets(defined({ prefix: topic, state }))) {
      names.push(name);
    }
    return { names };
  },
};
