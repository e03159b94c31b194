// The commands for queues and jobs.

import type { Job } from "rukun";
import { Handlers, lookUp } from "./command";
import { decode, encode } from "./values";

const jobs = new Map<string, Job>();

/** Registers a job for later commands and describes it. */
function keep(job: Job): object {
  const { id, attempt, topic, headers, tenant } = job;
  jobs.set(id, job);
  return { id, attempt, topic, headers, tenant, message_id: job.messageId, data: encode(job.data) };
}

export const queueHandlers: Handlers = {
  async "queue.publish"({ priority, group, tenant, headers, unique, fence, ...c }, task) {
    const id = await task.client.queue(c.topic).publish(decode(c.data), {
      priority, group, tenant, headers, unique, fence,
      id: c.publish_id, delayMs: c.delay_ms, signal: task.signal,
    });
    return { message_id: id };
  },

  async "queue.publish_many"({ topic, items }, { client, signal }) {
    return { message_ids: await client.queue(topic).publishMany(items.map(decode), { signal }) };
  },

  async "queue.take"({ topic, topics, max, keepalive, ...c }, { client, signal }) {
    const batch = await (topics ? client.queues(topics) : client.queue(topic)).take({
      max, keepalive, signal, waitMs: c.wait_ms ?? Infinity, visibilityMs: c.visibility_ms,
    });
    return { jobs: batch.map(keep) };
  },

  async "queue.consume"({ topic, max, count }, { client, signal }) {
    const acked = [];
    for await (const job of client.queue(topic).consume({ max, signal })) {
      await job.ack({ signal });
      if (acked.push(keep(job)) === count) break;
    }
    return { jobs: acked };
  },

  async "queue.run"(c, task) {
    await task.client.queue(c.topic).run(async (job) => {
      await task.callback(keep(job), job.id);
    }, { concurrency: c.concurrency, visibilityMs: c.visibility_ms, signal: task.signal });
  },

  "job.ack"(c, { signal }) {
    const publish = c.publish?.map(({ topic, data }) => ({ topic, data: decode(data) }));
    return lookUp(jobs, c.job).ack({ publish, signal });
  },

  "job.nack": (c, { signal }) =>
    lookUp(jobs, c.job).nack({ delayMs: c.delay_ms, reason: c.reason, signal }),

  "job.reject": ({ job, reason }, { signal }) => lookUp(jobs, job).reject({ reason, signal }),

  "job.release": ({ job }, { signal }) => lookUp(jobs, job).release({ signal }),

  "job.extend": (c, { signal }) => lookUp(jobs, c.job).extend(c.visibility_ms, { signal }),

  "job.state": async ({ job }) => ({ lost: lookUp(jobs, job).signal.aborted }),

  async "queue.redrive"({ topic }, { client, signal }) {
    return { moved: await client.queue(topic).redrive({ signal }) };
  },

  "queue.subscribe": ({ topic, to, filter }, { client, signal }) =>
    client.queue(topic).subscribe(to, { filter, signal }),

  async "queue.unsubscribe"({ topic, to }, { client, signal }) {
    return { deleted: await client.queue(topic).unsubscribe(to, { signal }) };
  },

  async "queue.subscriptions"({ topic }, { client, signal }) {
    const topics = [];
    for await (const { to } of client.queue(topic).subscriptions({ signal })) topics.push(to);
    return { to: topics };
  },
};
