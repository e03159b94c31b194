// A worker with a handler for each topic.

import { checkOptions, invalid } from "../core/arguments";
import { CallOptions, Core } from "../core/core";
import { requiredName, requireFunction } from "../fields";
import type { TopicSettings } from "../generated/api";
import { Schedule, ScheduleOptions } from "../schedule";
import {
  checkConsumerOptions, Consumer, ConsumerOptions, RUN_OPTIONS, RunOptions, RunResult,
} from "./consumer";
import { Job } from "./job";
import { Middleware, withMiddleware } from "./middleware";
import { Queue } from "./queue";
import { Route, RouteOptions } from "./route";

export interface WorkerOptions extends ConsumerOptions {
  /** With `strict`, the topics that were registered first go first. Default: `round_robin`. */
  order?: "strict" | "round_robin" | "rotate" | undefined;
}

/**
 * The topic settings are applied whenever the worker starts, so they affect all consumers of the
 * topic. An omitted one keeps its value, except that `retryMs` alone sets `retryMaxMs` to 5 minutes
 * or `retryMs`, whichever is longer.
 */
export interface HandlerOptions extends RouteOptions,
  Pick<TopicSettings,
    "deliveriesMax" | "retryMs" | "retryMaxMs" | "retryJitterMs" | "keepMs" | "deadTopic"> {
  /** Declares a schedule with the topic's name that publishes to the topic. */
  schedule?: Omit<ScheduleOptions, "topic" | keyof CallOptions> | undefined;
}

const HANDLER_OPTIONS = new Set<keyof HandlerOptions>(["timeoutMs", "limiter", "deliveriesMax",
  "retryMs", "retryMaxMs", "retryJitterMs", "keepMs", "deadTopic", "schedule"]);
/** That of a new topic. */
const RETRY_MAX_MS = 300_000;

interface Registration {
  handler: (job: Job) => unknown;
  options: HandlerOptions;
}

/** Serves up to 64 topics with one long poll and a handler for each topic. */
export class Worker {
  private readonly handlers = new Map<string, Registration>();
  private readonly middleware: Middleware[] = [];

  /** @internal */
  constructor(private readonly core: Core, private readonly options: WorkerOptions) {
    checkConsumerOptions(options);
  }

  /** Adds middleware for all handlers. The first is outermost. Call it before `run`. */
  use(middleware: Middleware): this {
    requireFunction("middleware", middleware);
    this.middleware.push(middleware);
    return this;
  }

  /** Registers the handler of a topic, whose messages have the type `T`. Call it before `run`. */
  handle<T = unknown>(topic: string, handler: (job: Job<T>) => unknown,
    options: HandlerOptions = {}): this {
    checkOptions(options, HANDLER_OPTIONS);
    requireFunction("handler", handler);
    if (this.handlers.has(requiredName("topic", topic))) {
      throw invalid("topic", `"${topic}" already has a handler; register only one`);
    }
    this.handlers.set(topic, { handler: handler as Registration["handler"], options });
    return this;
  }

  /**
   * Applies the settings and schedules of the topics, and then works as `queue.run` does. It
   * applies them again whenever the client switches to another cluster.
   */
  async run(options: RunOptions = {}): Promise<RunResult> {
    checkOptions(options, RUN_OPTIONS);
    if (this.handlers.size === 0) throw invalid("worker", "has no handlers; add one with handle");
    const handlers = [...this.handlers];
    const consumer = new Consumer(this.core, this.handlers.keys(),
      { ...this.options, order: this.options.order ?? "round_robin" });
    const routes = new Map(handlers.map(([topic, { handler, options: own }]) =>
      [topic, new Route(withMiddleware(handler, this.middleware), own, options)]));
    return await consumer.serve((topic) => routes.get(topic) as Route<unknown>, options,
      (topic, call) => this.declare(topic, call));
  }

  private async declare(topic: string, call: CallOptions): Promise<void> {
    const { options } = this.handlers.get(topic) as Registration;
    const { deliveriesMax, retryMs, retryJitterMs, keepMs, deadTopic, schedule } = options;
    const retryMaxMs = options.retryMaxMs ??
      (retryMs === undefined ? undefined : Math.max(retryMs, RETRY_MAX_MS));
    const settings = { deliveriesMax, retryMs, retryMaxMs, retryJitterMs, keepMs, deadTopic };
    if (Object.values(settings).some((value) => value !== undefined)) {
      await new Queue(this.core, topic).configure({ ...settings, ...call });
    }
    if (schedule === undefined) return;
    await new Schedule(this.core, topic).set({ ...schedule, ...call, topic });
  }
}
