// Schedules: messages that the cluster publishes periodically.

import { checkOptions, invalid } from "./core/arguments";
import { CallOptions, Core } from "./core/core";
import { RukunError } from "./errors";
import { callOptions, lifetimeMs, optionalMs, optionNames, requiredName } from "./fields";
import type * as api from "./generated/api";
import { MESSAGE_OPTIONS, MessageOptions } from "./queue/publish";
import { tenantOf } from "./queue/tenancy";
import { encodeValue } from "./values";

/** Pass exactly one of `cron` and `everyMs`. */
export interface ScheduleOptions extends MessageOptions, CallOptions {
  /** The topic that receives the messages. */
  topic: string;
  /** The message. Default: null. */
  data?: unknown;
  /** Five fields, six with the second first, or a shortcut such as `@daily`. */
  cron?: string | undefined;
  /** The interval between firings. */
  everyMs?: number | undefined;
  /** The IANA time zone of `cron`. Default: UTC. */
  timezone?: string | undefined;
  /** What to publish for the firings that an outage prevented. Default: `once`. */
  missed?: "once" | "skip" | "all" | undefined;
  /** `skip` omits a firing while the previous message is not acked. Default: `allow`. */
  overlap?: "allow" | "skip" | undefined;
}

const SCHEDULE_OPTIONS = optionNames<ScheduleOptions>(
  ...MESSAGE_OPTIONS, "topic", "data", "cron", "everyMs", "timezone", "missed", "overlap");

/** A named schedule. It exists in the cluster once `set` has been called. */
export class Schedule {
  readonly name: string;

  /** @internal */
  constructor(private readonly core: Core, name: string) {
    this.name = requiredName("name", name);
  }

  /** Creates or replaces the schedule. Returns its next firing time, unless it is paused. */
  async set(options: ScheduleOptions): Promise<Date | undefined> {
    checkOptions(options, SCHEDULE_OPTIONS);
    if ((options.cron === undefined) === (options.everyMs === undefined)) {
      throw invalid("cron", "pass exactly one of cron and everyMs");
    }
    const response = await this.core.request("schedule.set", {
      name: this.name,
      topic: options.topic,
      data: encodeValue(options.data ?? null, "data"),
      cron: options.cron,
      every_ms: optionalMs("everyMs", options.everyMs),
      timezone: options.timezone,
      missed: options.missed,
      overlap: options.overlap,
      headers: options.headers,
      priority: options.priority,
      group: options.group,
      tenant: tenantOf(options.tenant),
      ttl_ms: lifetimeMs("ttlMs", options.ttlMs),
    }, options);
    return response.next_at ? new Date(response.next_at) : undefined;
  }

  /** Returns the definition and state. Rejects with `not_found` if the schedule does not exist. */
  async info(options: CallOptions = {}): Promise<api.Schedule> {
    const { schedules: [first] } = await this.core.request("schedule.list",
      { prefix: this.name, limit: 1 }, callOptions(options));
    if (first?.name === this.name) return first;
    throw new RukunError("not_found", `schedule "${this.name}" does not exist`, { field: "name" });
  }

  async pause(options: CallOptions = {}): Promise<void> {
    await this.core.request("schedule.pause", { name: this.name }, callOptions(options));
  }

  /** Continues with the next firing time in the future. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.core.request("schedule.resume", { name: this.name }, callOptions(options));
  }

  /** Publishes the message now, in addition to the firings, and returns its ID. */
  async run(options: CallOptions = {}): Promise<string> {
    const fields = { name: this.name };
    return (await this.core.request("schedule.run", fields, callOptions(options))).id as string;
  }

  /** Returns whether the schedule existed. */
  async delete(options: CallOptions = {}): Promise<boolean> {
    const fields = { name: this.name };
    return (await this.core.request("schedule.delete", fields, callOptions(options))).deleted;
  }
}
