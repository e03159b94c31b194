// The commands for queues and jobs.

import type { api, FollowUp, Job, Limiter, RukunError } from "rukun";
import { CallbackError, Command, defined, FollowUps, Handlers, lookUp } from "./command";
import { layer, scope } from "./middleware";
import { tenantOf } from "./tenants";
import { decode, encode, Value } from "./values";

const jobs = new Map<string, Job>();

/** Registers a job for later commands and describes it. */
function keep(job: Job): object {
  const { id, attempt, failures, topic, headers, tenant, messageId, data, group, priority } = job;
  jobs.set(id, job);
  return {
    id, attempt, failures, topic, headers, tenant, message_id: messageId, data: encode(data),
    group, priority, published_at: job.publishedAt, is_final: job.isFinal,
  };
}

function* followUps(items: FollowUps): Generator<FollowUp> {
  for (const { topic, data, jobset, unique, replace, tenant } of items) {
    yield { topic, data: decode(data), jobSet: jobset, unique, replace, tenant: tenantOf(tenant) };
  }
}

function statusFields(status: api.QueueJobResponse): object {
  const { state, attempts, failures, reason, result, id, replaced_by, waiting_for } = status;
  return {
    state, attempts, failures, reason, result: encode(result ?? null), successor: id, replaced_by,
    waiting_for,
  };
}

function logError(error: unknown): void {
  const code = error instanceof CallbackError ? "callback" : (error as RukunError).code;
  console.error(`on_error: ${code} ${String(error)}`);
}

export const queueHandlers: Handlers = {
  async "queue.publish"({ priority, group, tenant, headers, unique, fence, ...c }, task) {
    const [queue, data] = [task.client.queue(c.topic), decode(c.data)];
    const options = {
      priority, group, tenant, headers, unique, ...defined({ fence }),
      replace: c.replace, delayMaxMs: c.delay_max_ms,
      id: c.publish_id, jobSet: c.jobset, delayMs: c.delay_ms, signal: task.signal,
    };
    if (!c.detailed) return { message_id: await queue.publish(data, options) };
    const { id, duplicate, replaced = false } = await queue.publishDetailed(data, options);
    return { message_id: id, duplicate, replaced };
  },

  async "queue.publish_many"({ topic, items, own, atomic }, { client, signal }) {
    const [queue, data] = [client.queue(topic), items.map(decode)];
    const messages = own?.map((options, i) => ({ ...options, data: data[i] }));
    return {
      message_ids: await (messages ? queue.publishMessages(messages, { signal, atomic })
        : queue.publishMany(data, { signal, atomic })),
    };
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
    const limit = c.limit as Pick<Command, "name" | "rate" | "per_ms"> | undefined;
    const consumer = c.topics ? task.client.queues(c.topics) : task.client.queue(c.topic);
    const handle = async (job: Job): Promise<unknown> => {
      if (c.quick) return undefined;
      if (c.echo) return job.ack({ result: job.data });
      const { snooze_ms: snoozeMs, publish, lazy, on_full: onFull, wait_for: other,
        wait_for_set: set, crash, deferred, unawaited } =
        await task.untilResumed({ ...keep(job), scope: scope.getStore() }, job.id);
      const later = (): Promise<unknown> => task.untilResumed(keep(job), job.id);
      if (deferred === "promises") return [later()];
      if (deferred === "iterator") return (function* () { yield later(); })();
      if (unawaited === "snooze") void job.snooze(600_000);
      else if (unawaited === "nack") void job.nack({ delayMs: 600_000 });
      else if (unawaited) void job[unawaited]();
      if (crash) throw Object.create(null); // It cannot be converted to a string.
      if (set) {
        const parts = task.client.queue(set.topic);
        for (const { name, count } of set.submit ?? []) {
          await parts.jobSet(name).submit(Array<null>(count).fill(null));
        }
        if (set.name !== undefined) {
          await job.waitFor(parts.jobSet(set.name)).catch((error: unknown) => {
            if (!set.optional || (error as RukunError).code !== "deadlock") throw error;
          });
        }
      }
      if (other) {
        const { state } = await task.client.queue(other.topic).wait(other.message_id)
          .catch(() => ({ state: "interrupted" }));
        task.emit({ waited: job.id, state });
      }
      if (snoozeMs !== undefined) await job.snooze(snoozeMs);
      if (publish === undefined) return undefined;
      try {
        await job.ack({ publish: lazy ? followUps(publish) : [...followUps(publish)] });
      } catch (error) {
        if ((error as RukunError).code !== "full") return undefined;
        if (onFull === "ack") await job.ack();
        if (onFull === "raise") throw error;
        if (onFull === "wrap") throw new Error("wrapped", { cause: error });
        if (onFull === "fail") throw new Error("another error");
      }
      return undefined;
    };
    const options = {
      concurrency: c.concurrency, visibilityMs: c.visibility_ms,
      timeoutMs: c.timeout_ms === -1 ? Infinity : c.timeout_ms,
      limiter: c.bad_options ? {} as Limiter
        : limit && task.client.limiter(limit.name, { rate: limit.rate, perMs: limit.per_ms }),
      hungHandlersMax: c.hung_handlers_max, shutdownTimeoutMs: c.shutdown_ms,
      nonBlocking: c.quick === true || c.echo === true,
      signal: c.stopped ? AbortSignal.abort() : task.signal,
      onError: c.on_error ? logError : undefined,
    };
    const worker = task.client.worker();
    c.middleware?.forEach((behavior, number) => worker.use(layer(task, number, behavior)));
    for (const topic of consumer.topics) {
      worker.handle(topic, handle, { deliveriesMax: c.deliveries_max });
    }
    const { unfinished } = await (c.deliveries_max === undefined && !c.middleware ?
      consumer.run(handle, options) : worker.run(options));
    return { unfinished: unfinished > 0 };
  },

  "job.ack": (c, { signal }) =>
    lookUp(jobs, c.job).ack({
      publish: c.publish && [...followUps(c.publish)], result: c.value && decode(c.value as Value),
      signal,
    }),

  "job.snooze": (c, { signal }) => lookUp(jobs, c.job).snooze(c.delay_ms ?? 0, { signal }),

  "job.nack": (c, { signal }) =>
    lookUp(jobs, c.job).nack({ delayMs: c.delay_ms, reason: c.reason, signal }),

  "job.reject": ({ job, reason }, { signal }) => lookUp(jobs, job).reject({ reason, signal }),

  "job.release": ({ job }, { signal }) => lookUp(jobs, job).release({ signal }),

  "job.extend": (c, { signal }) => lookUp(jobs, c.job).extend(c.visibility_ms, { signal }),

  "job.progress": (c, { signal }) =>
    lookUp(jobs, c.job).progress(decode(c.value as Value), { signal }),

  async "job.state"({ job }) {
    const { signal: { aborted, reason }, stopping } = lookUp(jobs, job);
    return { lost: aborted, cancelled: reason?.code === "gone", stopping: stopping.aborted };
  },

  async "queue.cancel"(c, { client, signal }) {
    return { existed: await client.queue(c.topic).cancel(c.message_id, { signal }) };
  },

  "queue.status": (c, { client, signal }) =>
    client.queue(c.topic).status(c.message_id, { signal }).then(statusFields),

  "queue.wait": (c, { client, signal }) =>
    client.queue(c.topic).wait(c.message_id, { timeoutMs: c.wait_ms, signal }).then(statusFields),

  async "queue.updates"(c, task) {
    const updates = task.client.queue(c.topic).updates(c.message_id, { signal: task.signal });
    for await (const { state, attempts, progress } of updates) {
      task.emit({ state, attempts, progress: encode(progress ?? null) });
    }
  },

  async "queue.redrive"({ topic }, { client, signal }) {
    return { moved: await client.queue(topic).redrive({ signal }) };
  },

  "queue.subscribe": ({ topic, to, filter, force }, { client, signal }) =>
    client.queue(topic).subscribe(to, { ...defined({ filter }), force, signal }),

  async "queue.unsubscribe"({ topic, to }, { client, signal }) {
    return { deleted: await client.queue(topic).unsubscribe(to, { signal }) };
  },

  async "queue.subscriptions"({ topic }, { client, signal }) {
    const topics = [];
    for await (const { to } of client.queue(topic).subscriptions({ signal })) topics.push(to);
    return { to: topics };
  },
};
