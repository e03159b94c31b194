// Receives jobs from one or several topics. The iterator and the worker build on this.

import { now } from "../core/clock";
import { CallOptions, Core } from "../core/core";
import { pauseOrThrow } from "../core/outage";
import { isRukunError } from "../errors";
import { QueueConsumeRequest, QueueConsumeResponse } from "../generated/api";
import { Job } from "./job";
import { Keepalives } from "./keepalive";
import { cleanUp, requeue, returnUnclaimed } from "./requeue";
import { VISIBILITY_DEFAULT_MS, VisibilityCache } from "./visibility";

/** The most messages or IDs in one request. */
export const BATCH_MAX = 1000;
/** Longer waits take several requests. */
export const POLL_MAX_MS = 300_000;

/** Validated options of a consume. */
export interface Poll {
  max: number;
  waitMs: number;
  visibilityMs: number | undefined;
  /** If it is undefined, `consume` uses a keepalive and `take` does not. */
  keepalive: boolean | undefined;
  /** The user's signal, which jobs use to recognize an interrupted handler. */
  stop: AbortSignal | undefined;
}

export class Source<T> {
  constructor(readonly core: Core, readonly topics: readonly string[],
    private readonly order?: QueueConsumeRequest["order"], private readonly consumer?: string,
    private readonly visibility = new VisibilityCache(core, topics.length > 1)) {}

  /**
   * The shortest visibility timeout of the topics.
   *
   * @param until The time until which the lookup of a single topic outlasts an outage.
   */
  visibilityMs(call: CallOptions, until: number): Promise<number> {
    return this.visibility.shortestMs(this.topics, call, until);
  }

  /**
   * The poll with a keepalive, as far as the token's role allows. If the role cannot extend a job,
   * a keepalive must not replace a topic's own visibility timeout, which may be longer.
   */
  async keptAlive(poll: Poll, call: CallOptions, until: number): Promise<Poll> {
    let visibilityMs: number | undefined;
    try {
      await this.visibilityMs(call, until);
    } catch (error) {
      if (!isRukunError(error, "forbidden")) throw error;
      visibilityMs = VISIBILITY_DEFAULT_MS;
    }
    const isExact = visibilityMs === undefined && this.topics.length === 1;
    const probe = { id: "none", visibility_ms: 1000 }; // The ID matches no delivery.
    const isForbidden = !isExact &&
      await this.core.request("queue.extend", probe, { ...call, isPart: true })
        .then(() => false, (error: unknown) => isRukunError(error, "forbidden"));
    return isForbidden ? poll : { ...poll, visibilityMs, keepalive: true };
  }

  /** The same consumer, for those of its topics that pass the test, if any do. */
  filter(test: (topic: string) => boolean): Source<T> | undefined {
    const topics = this.topics.filter(test);
    if (topics.length === this.topics.length) return this;
    return topics.length === 0 ? undefined
      : new Source(this.core, topics, this.order, this.consumer, this.visibility);
  }

  forgetVisibility(): void {
    this.visibility.forget();
  }

  /** Waits until the time `until`. Deliveries that arrive after an abort are requeued. */
  take(poll: Poll, call: CallOptions, until = now() + poll.waitMs): Promise<Job<T>[]> {
    return this.core.observe("queue.consume", this.receive(poll, call, until));
  }

  /** Requeues jobs without counting them as deliveries. Never rejects. */
  requeue(jobs: Job<T>[]): Promise<unknown> {
    for (const job of jobs) job.stopKeepalive();
    const { core } = this;
    const requests = [];
    for (let at = 0; at < jobs.length; at += BATCH_MAX) {
      const ids = jobs.slice(at, at + BATCH_MAX).map(({ id }) => id);
      requests.push(cleanUp(core, (options) => requeue(core, { ids }, options)));
    }
    return Promise.all(requests);
  }

  private async receive(poll: Poll, call: CallOptions, until: number): Promise<Job<T>[]> {
    const { core, topics, undo } = this;
    const options = { signal: call.signal, deadlineMs: call.deadlineMs, undo, isPart: true };
    for (;;) {
      const visibilityMs = poll.visibilityMs ??
        (poll.keepalive ? await this.visibilityMs(call, until) : undefined);
      const requestedAt = now();
      const leftMs = Math.max(Math.ceil(until - requestedAt), 0);
      let response: QueueConsumeResponse;
      try {
        response = await core.request("queue.consume", {
          topic: topics.length === 1 ? topics[0] : undefined,
          topics: topics.length === 1 ? undefined : topics,
          order: topics.length === 1 ? undefined : this.order,
          consumer: this.consumer ?? core.name,
          max: poll.max,
          report_failures: true,
          wait_ms: Math.min(leftMs, POLL_MAX_MS) || undefined,
          visibility_ms: visibilityMs,
        }, options);
      } catch (error) {
        await pauseOrThrow(core, error, until, call.signal);
        continue;
      }
      const { messages = [] } = response;
      if (messages.length === 0 && leftMs > POLL_MAX_MS) continue;
      return messages.map((delivery) => {
        const job = new Job<T>(core, delivery, topics[0], poll.stop);
        this.visibility.noteDelivery(job.topic);
        if (poll.keepalive && visibilityMs !== undefined) {
          job.keepalive = Keepalives.of(core).start(job, visibilityMs, requestedAt);
        }
        return job;
      });
    }
  }

  private readonly undo = ({ messages = [] }: QueueConsumeResponse): void => {
    if (messages.length > 0) void returnUnclaimed(this.core, messages.map(({ id }) => id));
  };
}
