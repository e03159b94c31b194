// The commands for schedules.

import type { Handlers } from "./command";
import { decode } from "./values";

export const scheduleHandlers: Handlers = {
  async "schedule.set"({ name, topic, cron, timezone, ...c }, { client, signal }) {
    const next = await client.schedule(name).set({
      topic, cron, timezone, signal, data: decode(c.data), everyMs: c.every_ms,
    });
    return { next_at_ms: next?.getTime() };
  },

  "schedule.pause": ({ name }, { client, signal }) => client.schedule(name).pause({ signal }),

  "schedule.resume": ({ name }, { client, signal }) => client.schedule(name).resume({ signal }),

  async "schedule.run"({ name }, { client, signal }) {
    await client.schedule(name).run({ signal });
  },

  async "schedule.delete"({ name }, { client, signal }) {
    return { deleted: await client.schedule(name).delete({ signal }) };
  },

  async "schedule.list"({ prefix }, { client, signal }) {
    const schedules = [];
    for await (const { name, paused } of client.schedules({ prefix, signal })) {
      schedules.push({ name, paused });
    }
    return { schedules };
  },
};
