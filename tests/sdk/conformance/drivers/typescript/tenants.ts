// The commands for plans, pauses, selections, and jobs by their unique key.

import { type Client, NO_TENANT, type Selection, type TenantKeys, type TenantName } from "rukun";
import { Command, defined, Handlers } from "./command";

export function tenantOf(name: string | undefined): TenantName | undefined {
  return name === "-" ? NO_TENANT : name;
}

function keys(c: Command, client: Client): TenantKeys {
  const queue = client.queue(c.topic);
  const tenant = tenantOf(c.tenant);
  return tenant === undefined ? queue : queue.tenant(tenant);
}

function selection({ topic, by = "tenant", name }: Command, client: Client): Selection {
  return client.queue(topic)[by](name);
}

function pausable(c: Command, client: Client): Pick<Selection, "pause" | "resume"> {
  return c.by ? selection(c, client) : client.queue(c.topic);
}

async function collect<T>(items: AsyncIterable<T>, count = Infinity): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) if (all.push(item) === count) break;
  return all;
}

export const tenantHandlers: Handlers = {
  "queue.set_rates": (c, { client }) => client.queue(c.topic).configure({
    rateMax: c.rate_max, ratePeriodMs: c.rate_period_ms,
    tenantRateMax: c.rate_max, tenantRatePeriodMs: c.rate_period_ms,
  }),

  "queue.pause": (c, { client }) => pausable(c, client).pause({ forMs: c.for_ms }),

  "queue.resume": (c, { client }) => pausable(c, client).resume(),

  async "selection.peek"(c, { client }) {
    const messages = await collect(selection(c, client).peek(defined({ dead: c.dead })), c.count);
    return { message_ids: messages.map((message) => message.message_id) };
  },

  "selection.redrive": async (c, { client }) =>
    ({ count: await selection(c, client).redrive({ to: c.to }) }),

  async "selection.remove"(c, { client }) {
    const state = c.state as "delayed" | undefined;
    const options = defined({ dead: c.dead, finished: c.finished, state });
    return { count: await selection(c, client).remove(options) };
  },

  "tenant.set_plan": (c, { client }) => client.queue(c.topic).tenant(c.name).setPlan(
    { inFlightMax: c.in_flight_max, rateMax: c.rate_max, ratePeriodMs: c.rate_period_ms }),

  "tenant.remove_plan": (c, { client }) => client.queue(c.topic).tenant(c.name).removePlan(),

  async "tenant.counts"(c, { client }) {
    const counts = await client.queue(c.topic).tenant(c.name).counts();
    return { ready: counts.ready, in_flight: counts.in_flight };
  },

  "queue.controls": async (c, { client }) =>
    ({ items: await collect(client.queue(c.topic).controls()) }),

  "queue.blocked_groups": async (c, { client }) =>
    ({ items: await collect(client.queue(c.topic).blockedGroups()) }),

  async "queue.status_by_key"(c, { client }) {
    const { id, state } = await keys(c, client).statusByKey(c.unique as string);
    return { message_id: id, state };
  },

  "queue.cancel_by_key": async (c, { client }) =>
    ({ existed: await keys(c, client).cancelByKey(c.unique as string) }),
};
